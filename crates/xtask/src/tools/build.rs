//! Builds a program with Go.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use crate::arch::Arch;
use crate::tools::cache;
use crate::tools::set::{Makes, PATCHED, Replaces, Set, Tool, replaced_by_directories};
use crate::workspace::output;

/// Turns off debug information, which the linker would drop anyway.
const NO_DWARF: &str = "-gcflags=all=-dwarf=false";

/// Interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Prefix of a build directory, followed by the PID of the run.
const BUILDING: &str = "building-";
/// Number of lines of Go's output in an error.
const LINES_OF_LOG: usize = 15;

/// Builds `tool`, for this machine or for Linux on `arch`, and moves it to `program` once it is
/// complete.
pub(super) fn build(set: &Set, tool: &Tool, program: &Path, arch: Option<Arch>) -> Result<()> {
    check_go()?;
    let directory = program.parent().context("a program has a parent directory")?;
    let _lock = cache::lock(directory)?;
    if program.is_file() {
        // Another run built it while this one waited for the lock.
        return Ok(());
    }
    remove_unfinished(directory)?;
    // A directory of our own, because Go processes of a killed run may still write to the old one.
    let building = directory.join(format!("{BUILDING}{}", std::process::id()));
    fs::create_dir_all(&building)
        .with_context(|| format!("cannot create the directory {}", building.display()))?;

    let began = Instant::now();
    eprintln!(
        "tools: building {} {} into {} (about {} s on two cores)",
        tool.name,
        set.version,
        directory.display(),
        tool.build_seconds
    );
    write_module(set, &building)?;
    let go = |words: &[&str]| run_go(&building, words, (tool.name, began), arch);
    go(&["mod", "tidy"])?;
    let flags = format!("-s -w {}", set.linker_flags);
    let output = ["-o", tool.name];
    let command: &[&str] = match set.makes {
        Makes::Program => &["build", NO_DWARF],
        // For each package, the last flag that matches counts. All sets share the standard library.
        Makes::Helper => &["build", "-gcflags=all=-N -l -dwarf=false", "-gcflags=std=-dwarf=false"],
        Makes::Tests => &["test", "-c", "-vet=off", NO_DWARF, "-tags", "e2e"],
        Makes::PatchedTests { .. } => {
            &["test", "-c", "-vet=off", NO_DWARF, "-gcflags=k8s.io/...=-N -l -dwarf=false"]
        }
    };
    let flags = ["-trimpath", "-ldflags", &flags];
    go(&[command, &flags, &output, &[tool.package]].concat())?;
    fs::rename(building.join(tool.name), program)
        .with_context(|| format!("cannot move the program to {}", program.display()))?;
    fs::remove_dir_all(&building)
        .with_context(|| format!("cannot remove {}", building.display()))?;
    eprintln!("tools: built {} in {} s", tool.name, began.elapsed().as_secs());
    Ok(())
}

/// Runs `go vet` on the set's own source, in a module that is written to `directory`.
pub(super) fn vet(set: &Set, directory: &Path) -> Result<()> {
    check_go()?;
    let _lock = cache::lock(directory)?;
    write_module(set, directory)?;
    let began = Instant::now();
    run_go(directory, &["mod", "tidy"], (set.name, began), None)?;
    run_go(directory, &["vet", "-trimpath", "."], (set.name, began), None)
}

/// Removes the build directories of killed runs.
fn remove_unfinished(directory: &Path) -> Result<()> {
    let entries =
        fs::read_dir(directory).with_context(|| format!("cannot list {}", directory.display()))?;
    for entry in entries {
        let entry = entry.with_context(|| format!("cannot list {}", directory.display()))?;
        if entry.file_name().to_string_lossy().starts_with(BUILDING) {
            let path = entry.path();
            fs::remove_dir_all(&path)
                .with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    Ok(())
}

/// Checks that Go is installed, in a version that can download the one that a module needs.
pub(crate) fn check_go() -> Result<()> {
    let version = output(Command::new("go").args(["env", "GOVERSION"])).unwrap_or_default();
    let mut numbers = version.split(|it: char| !it.is_ascii_digit()).flat_map(str::parse::<u32>);
    ensure!(
        (numbers.next(), numbers.next()) >= (Some(1), Some(21)),
        "there is no recent `go` on PATH; install Go 1.26 or later (https://go.dev/dl), or name \
         programs that you have by the variables that `cargo xtask tools --help` lists"
    );
    Ok(())
}

/// Writes the `go.mod` of the set into `building`, and the set's own source if it has one.
fn write_module(set: &Set, building: &Path) -> Result<()> {
    let replaced = match set.replaces {
        Replaces::None => Vec::new(),
        Replaces::Staging => {
            let text = published_go_mod(set.modules[0], set.version)?;
            let replaced = replaced_by_directories(&text);
            ensure!(!replaced.is_empty(), "the go.mod of {} has no replacements", set.modules[0]);
            replaced
        }
    };
    let path = building.join("go.mod");
    fs::write(&path, set.go_mod(&replaced))
        .with_context(|| format!("cannot write {}", path.display()))?;
    if let Makes::PatchedTests { path, text } = set.makes {
        // Go lets no overlay replace a file in its cache of modules.
        copy_directory(&download(set.modules[0], set.version)?.dir, &building.join(PATCHED))?;
        let path = building.join(PATCHED).join(path);
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    for (number, source) in set.sources.iter().enumerate() {
        let path = building.join(format!("main{number}.go"));
        fs::write(&path, source).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Copies a directory. The copies can be written, unlike the files in Go's cache.
fn copy_directory(from: &Path, to: &Path) -> Result<()> {
    let copy = || -> Result<()> {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let (from, to) = (entry.path(), to.join(entry.file_name()));
            if from.is_dir() {
                copy_directory(&from, &to)?;
            } else {
                fs::write(to, fs::read(from)?)?;
            }
        }
        Ok(())
    };
    copy().with_context(|| format!("cannot copy {}", from.display()))
}

/// Returns the `go.mod` with which `module` was published.
fn published_go_mod(module: &str, version: &str) -> Result<String> {
    let path = download(module, version)?.go_mod;
    fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))
}

/// Paths of a module in Go's cache.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Downloaded {
    go_mod: String,
    /// Source directory.
    pub(super) dir: PathBuf,
}

/// Downloads a module, unless Go's cache has it.
pub(super) fn download(module: &str, version: &str) -> Result<Downloaded> {
    let wanted = format!("{module}@v{version}");
    let output = Command::new("go")
        .args(["mod", "download", "-json", &wanted])
        .output()
        .context("cannot run `go mod download`")?;
    ensure!(
        output.status.success(),
        "cannot download {wanted}: {}",
        String::from_utf8_lossy(&output.stdout).trim()
    );
    serde_json::from_slice(&output.stdout)
        .context("cannot parse the output of `go mod download -json`")
}

/// Runs Go in `building`, and prints progress at intervals.
fn run_go(
    building: &Path,
    words: &[&str],
    (name, began): (&str, Instant),
    arch: Option<Arch>,
) -> Result<()> {
    let log = building.join("log");
    let file = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
    let stdout = file.try_clone().context("cannot open the log twice")?;
    let mut go = Command::new("go")
        .args(words)
        .current_dir(building)
        .env("CGO_ENABLED", "0")
        .envs(
            arch.into_iter().flat_map(|it| [("GOOS", "linux".into()), ("GOARCH", it.to_string())]),
        )
        // The compiler spends a third of its time collecting garbage. Its processes live briefly,
        // so they collect only what exceeds the limit.
        .env("GOGC", "off")
        .env("GOMEMLIMIT", "2GiB")
        .stdin(Stdio::null())
        .stdout(stdout)
        .stderr(file)
        .spawn()
        .context("cannot run `go`")?;
    let mut told = Instant::now();
    let status: ExitStatus = loop {
        if let Some(status) = go.try_wait().context("cannot wait for `go`")? {
            break status;
        }
        if told.elapsed() >= PROGRESS_INTERVAL {
            told = Instant::now();
            eprintln!("tools: still building {name}, {} s so far", began.elapsed().as_secs());
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    if status.success() {
        return Ok(());
    }
    let text = fs::read_to_string(&log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let end = &lines[lines.len().saturating_sub(LINES_OF_LOG)..];
    bail!(
        "`go {}` failed with {status}; the end of its output:\n{}",
        words.join(" "),
        end.join("\n")
    )
}
