//! `cargo xtask dist`: builds the server that images, packages and benchmarks use.
//!
//! ```text
//!  instrumented ──► cargo xtask bench --profile ──► .cargo/holdfast.profdata ──► server ──► fit
//! ```
//!
//! The compiler profile names functions by their symbols. These depend on the compiler's version,
//! cargo's profile, `--target`, and the versions and features of all crates. They do not depend on
//! the compiler's flags or on the directory of the checkout. So all builds here differ only in
//! flags, and build one package alone, because a second one would change features.

mod bitcode;
mod fit;
mod profdata;

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;
use serde_json::json;

use crate::arch::Arch;
use crate::command::{cargo_command, quoted};
use crate::dist::fit::Fit;
use crate::files::sha256;
use crate::workspace::{Workspace, output};

/// Path of the compiler profile, relative to the root of the workspace.
pub const PROFILE: &str = ".cargo/holdfast.profdata";
/// Architecture on which the profile was recorded. It fits no other.
const PROFILED: Arch = Arch::Amd64;
/// Variable with the commit that the server shows.
pub(crate) const COMMIT: &str = "HOLDFAST_GIT_SHA";
/// Variables with which cargo would replace our flags.
const FLAG_VARIABLES: [&str; 2] = ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS"];

/// A program of the workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Binary {
    pub(crate) name: &'static str,
    pub(crate) package: &'static str,
    /// Cargo's profile.
    profile: &'static str,
}

pub(crate) const SERVER: Binary = Binary { name: "holdfast", package: "server", profile: "dist" };
/// It mostly waits, and link-time optimisation would double the time of its build.
pub(crate) const OPERATOR: Binary =
    Binary { name: "holdfast-operator", package: "operator", profile: "release" };
pub(crate) const PLUGIN: Binary =
    Binary { name: "kubectl-raft", package: "plugin", profile: "release" };

/// The programs of a release. Those with an image come first.
pub(crate) const RELEASED: [Binary; 3] = [SERVER, OPERATOR, PLUGIN];

/// Whether a build uses the compiler profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// The build fails if the profile does not fit.
    Required,
    /// The build only warns then, as it does with another compiler.
    Preferred,
    /// It is not used.
    Unused,
}

/// How programs are built.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Recipe<'a> {
    pub(crate) arch: Arch,
    pub(crate) profile: Profile,
    /// The commit that `holdfast --version` shows. Another one means a new build.
    pub(crate) commit: Option<&'a str>,
}

/// Build the server for images, packages and benchmarks
///
/// Builds a static, fully optimised binary with the compiler profile .cargo/holdfast.profdata, and
/// prints its path. Fails if the profile does not fit the build.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Build the server without the compiler profile; it then needs more CPU
    #[arg(long)]
    without_profile: bool,
}

/// Builds the server and prints its path.
pub(crate) fn run(workspace: &Workspace, options: &Options) -> Result<ExitCode> {
    let profile = if options.without_profile { Profile::Unused } else { Profile::Required };
    let recipe = Recipe { arch: Arch::HOST, profile, commit: None };
    println!("{}", program(workspace, SERVER, recipe)?.display());
    Ok(ExitCode::SUCCESS)
}

/// Builds the server with the compiler profile, and returns its path.
///
/// # Errors
///
/// If the build fails, or the profile does not fit it.
pub fn server(workspace: &Workspace) -> Result<PathBuf> {
    let recipe = Recipe { arch: Arch::HOST, profile: Profile::Required, commit: None };
    program(workspace, SERVER, recipe)
}

/// Builds a static, optimised program, and returns its path.
pub(crate) fn program(
    workspace: &Workspace,
    binary: Binary,
    recipe: Recipe<'_>,
) -> Result<PathBuf> {
    if binary != SERVER || recipe.profile == Profile::Unused || recipe.arch != PROFILED {
        return Ok(build(workspace, binary, recipe, &[])?.program);
    }
    let unreadable = || format!("cannot read {PROFILE}; `cargo xtask bench --profile` records it");
    let profile = fs::read(workspace.root.join(PROFILE)).with_context(unreadable)?;
    let functions = profdata::functions(&profile).with_context(unreadable)?;
    let copy = copy_by_content(workspace, &profile)?;
    // The temporary files list the functions of each crate, before any of them is inlined.
    let flags = [format!("-Cprofile-use={}", copy.display()), "-Csave-temps".to_owned()];
    let build = build(workspace, binary, recipe, &flags)?;
    let fit = Fit::measure(functions, &bitcode::units(&build)?, &build.mismatches);
    if !fit.is_enough() && recipe.profile == Profile::Preferred {
        eprintln!("dist: {PROFILE} does not fit this build ({fit}), so the server needs more CPU");
        return Ok(build.program);
    }
    ensure!(
        fit.is_enough(),
        "{PROFILE} does not fit this build: {fit}. The code, a version in Cargo.lock or the \
         compiler has changed since it was recorded. Record it again with `cargo xtask bench \
         --profile`, or build a slower server with `--without-profile`"
    );
    eprintln!("dist: {PROFILE} fits: {fit}");
    Ok(build.program)
}

/// Builds a server that writes its counts to the directory `counts` when it exits normally, and
/// returns its path.
///
/// # Errors
///
/// If the build fails.
pub fn instrumented(workspace: &Workspace, counts: &Path) -> Result<PathBuf> {
    let recipe = Recipe { arch: PROFILED, profile: Profile::Unused, commit: None };
    let flags = [format!("-Cprofile-generate={}", counts.display())];
    let build = build(workspace, SERVER, recipe, &flags)?;
    // It must not stay where people pick up the server to ship.
    let moved = build.program.with_extension("instrumented");
    remove_if_there(&moved)?;
    fs::rename(&build.program, &moved)
        .with_context(|| format!("cannot move {}", build.program.display()))?;
    Ok(moved)
}

/// Removes a file. A rename onto a hard link of the same file would leave both names.
fn remove_if_there(path: &Path) -> Result<()> {
    if path.exists() {
        fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    Ok(())
}

/// Returns a copy of the profile that is named after its content. Another profile then means other
/// flags, and cargo compiles all crates again, whatever the times of the files are.
fn copy_by_content(workspace: &Workspace, profile: &[u8]) -> Result<PathBuf> {
    let directory = workspace.target.join("profile");
    let copy = directory.join(format!("{}.profdata", sha256(profile)));
    // Writing it again would cause a rebuild.
    if !fs::read(&copy).is_ok_and(|content| content == profile) {
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(&copy, profile))
            .with_context(|| format!("cannot write {}", copy.display()))?;
    }
    Ok(copy)
}

/// What cargo reports about a build. It reports the same if it had nothing to compile.
#[derive(Debug, Default)]
struct Build {
    program: PathBuf,
    /// Output files of all crates.
    files: Vec<PathBuf>,
    /// Symbols of functions whose control flow differs from that in the profile.
    mismatches: Vec<String>,
}

/// A line of cargo's `--message-format=json`.
#[derive(Debug, Deserialize)]
#[serde(tag = "reason", rename_all = "kebab-case")]
enum Event {
    CompilerArtifact {
        filenames: Vec<PathBuf>,
        executable: Option<PathBuf>,
    },
    CompilerMessage {
        message: Diagnostic,
    },
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct Diagnostic {
    message: String,
    rendered: Option<String>,
}

/// Builds a static program with more flags for the compiler.
///
/// Because of `--target`, the flags do not apply to build scripts and procedural macros, so all
/// builds share those.
fn build(
    workspace: &Workspace,
    binary: Binary,
    recipe: Recipe<'_>,
    flags: &[String],
) -> Result<Build> {
    if let Some(missing) = recipe.arch.lacks() {
        bail!("{missing}");
    }
    // The directory of the dependencies must exist before it can be named.
    output(cargo_command().args(["fetch", "--locked"]).current_dir(&workspace.root))?;
    let (target, paths) = (recipe.arch.target(), neutral_paths(workspace));
    let mut flags = [&["-Ctarget-feature=+crt-static".to_owned()], flags].concat();
    flags.extend(paths.iter().map(|pair| format!("--remap-path-prefix={pair}")));
    let c_flags = paths.iter().map(|pair| quoted(&format!("-ffile-prefix-map={pair}")));
    let linker =
        recipe.arch.cross_linker().map(|it| format!("--config=target.{target}.linker='{it}'"));
    let mut cargo = cargo_command();
    cargo
        .args(["build", "--locked", "--profile", binary.profile, "--message-format=json"])
        .args(["--target", &target, "--package", binary.package, "--bin", binary.name])
        // An array of strings in JSON is one in TOML too.
        .args(["--config", &format!("target.{target}.rustflags={}", json!(flags))])
        .args(linker)
        .env(format!("CFLAGS_{}", target.replace('-', "_")), Vec::from_iter(c_flags).join(" "))
        .env("CC_SHELL_ESCAPED_FLAGS", "1")
        // mimalloc contains the time of its build.
        .env("SOURCE_DATE_EPOCH", "0")
        .envs(recipe.commit.map(|commit| (COMMIT, commit)))
        .current_dir(&workspace.root)
        .stdout(Stdio::piped());
    for variable in FLAG_VARIABLES {
        ensure!(
            std::env::var_os(variable).is_none(),
            "{variable} is set, and would replace the flags of this build; unset it, or move its \
             flags to `target.{target}.rustflags` in cargo's configuration"
        );
    }
    let mut process = cargo.spawn().context("cannot run cargo")?;
    let messages = process.stdout.take().expect("stdout is piped");
    let build = read_messages(BufReader::new(messages));
    let status = process.wait().context("cannot wait for cargo")?;
    ensure!(status.success(), "the build of {} failed with {status}", binary.name);
    build
}

/// Returns `FROM=TO` for each directory of this machine that would appear in a program, so that
/// other machines build the same bytes.
fn neutral_paths(workspace: &Workspace) -> Vec<String> {
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(std::env::home_dir()?.join(".cargo"))).unwrap_or_default();
    let sources = fs::read_dir(home.join("registry/src")).into_iter().flatten().flatten();
    let mut pairs: Vec<String> =
        sources.map(|entry| format!("{}=crates.io", entry.path().display())).collect();
    pairs.sort();
    pairs.push(format!("{}=.", workspace.root.display()));
    pairs.push(format!("{}=target", workspace.target.display()));
    pairs
}

/// Collects cargo's messages, and prints the compiler's, except those about the profile.
fn read_messages(messages: impl BufRead) -> Result<Build> {
    let mut build = Build::default();
    for line in messages.lines() {
        let line = line.context("cannot read cargo's output")?;
        match serde_json::from_str(&line) {
            Ok(Event::CompilerArtifact { filenames, executable }) => {
                build.files.extend(filenames);
                build.program = executable.unwrap_or(build.program);
            }
            Ok(Event::CompilerMessage { message }) => match mismatch(&message.message) {
                Some(symbol) => build.mismatches.push(symbol.to_owned()),
                None => eprint!("{}", message.rendered.unwrap_or(message.message)),
            },
            Ok(Event::Other) => {}
            // Procedural macros can print anything.
            Err(_) => eprintln!("{line}"),
        }
    }
    ensure!(build.program.is_absolute(), "cargo did not report the program that it built");
    Ok(build)
}

/// Returns the symbol in LLVM's warning that it discards the counts of a changed function.
fn mismatch(warning: &str) -> Option<&str> {
    let (_, rest) = warning.split_once("(hash mismatch) ")?;
    rest.split(' ').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_cargo_give_program_files_and_changed_functions() {
        let warning = "server.33edbce3fcd4cb7f-cgu.0: function control flow change detected (hash \
                       mismatch) _ZN6server1f17hf04a0430321c498bE Hash = 37730075492583847 up to \
                       100247 count discarded";
        let artifact = |file: &str, executable: Option<&str>| {
            let reason = "compiler-artifact";
            json!({ "reason": reason, "filenames": [file], "executable": executable })
        };
        let lines = [
            json!({ "reason": "compiler-message", "message": { "message": warning } }),
            artifact("/dist/holdfast", Some("/dist/holdfast")),
            artifact("/dist/deps/libserver-4b.rlib", None),
            json!({ "reason": "build-finished", "success": true }),
        ];
        let text = lines.map(|line| line.to_string()).join("\n");
        let build = read_messages(text.as_bytes()).unwrap();
        assert_eq!(build.program, Path::new("/dist/holdfast"));
        assert_eq!(build.files.len(), 2);
        assert_eq!(build.mismatches, ["_ZN6server1f17hf04a0430321c498bE"]);
    }
}
