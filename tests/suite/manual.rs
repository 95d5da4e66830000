//! Checks the manual against the program: runs the tutorial and the page on undo, parses all
//! commands, and looks up the flags and messages that the pages mention.

mod example;
mod precautions;
mod readme;
mod terminal;
mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use tests::process::Process;
use tests::{Network, programs, wait};

pub(crate) use self::example::Example;

/// Stands for any text in shown output and in messages.
const GAP: char = '…';

/// Time limit for the tutorial, which takes some seconds on an idle machine.
const TUTORIAL_MAX: Duration = Duration::from_secs(240);

/// Flags of xtask, Helm, kube-apiserver and k3s that pages name without their program.
const FOREIGN_FLAGS: &[&str] = &[
    "--without-profile",
    "--complete",
    "--context",
    "--fast",
    "--plain-http",
    "--pull-secret",
    "--registry",
    "--registry-ca",
    "--repository",
    "--share-credentials",
    "--reset-then-reuse-values",
    "--reuse-values",
    "--set",
    "--etcd-servers",
    "--cluster-init",
    "--datastore-cafile",
    "--datastore-certfile",
    "--datastore-endpoint",
    "--datastore-keyfile",
    "--server",
    "--token",
];

/// A Markdown file.
struct Page {
    /// Path from the root of the workspace.
    path: PathBuf,
    /// The text outside code blocks.
    prose: String,
    blocks: Vec<Block>,
}

/// A fenced code block.
struct Block {
    /// Number of the line with the opening fence.
    line: usize,
    /// The last heading before it, with its `#` signs.
    heading: String,
    language: String,
    text: String,
}

impl Page {
    fn read(path: impl Into<PathBuf>) -> Result<Page> {
        let path = path.into();
        let text = fs::read_to_string(programs::workspace().join(&path))
            .with_context(|| format!("cannot read {}", path.display()))?;
        let mut page = Page { path, prose: String::new(), blocks: Vec::new() };
        let mut lines = (1..).zip(text.lines());
        let mut heading = "";
        while let Some((number, line)) = lines.next() {
            let Some((indent, language)) = fence(line) else {
                if line.starts_with('#') {
                    heading = line;
                }
                page.prose.extend([line, "\n"]);
                continue;
            };
            let inside = lines.by_ref().take_while(|(_, line)| fence(line).is_none());
            let text = inside
                .flat_map(|(_, line)| [line.strip_prefix(indent).unwrap_or(line), "\n"])
                .collect();
            let (heading, language) = (heading.to_owned(), language.to_owned());
            page.blocks.push(Block { line: number, heading, language, text });
        }
        Ok(page)
    }

    /// Returns the README, the chart's README, and all pages below `docs`.
    fn all() -> Result<Vec<Page>> {
        let root = programs::workspace();
        let mut pages =
            vec![Page::read("README.md")?, Page::read("charts/holdfast-operator/README.md")?];
        for path in files(&root.join("docs"), "md")? {
            pages.push(Page::read(path.strip_prefix(&root)?)?);
        }
        Ok(pages)
    }

    fn shell_blocks(&self) -> impl Iterator<Item = &Block> {
        self.blocks.iter().filter(|block| block.language == "sh")
    }

    /// Returns the texts between backticks.
    fn code_spans(&self) -> impl Iterator<Item = &str> {
        self.prose.split('`').skip(1).step_by(2)
    }

    /// Returns whether a flag without a program is meant to be one of `holdfast`.
    fn is_about_the_server(&self) -> bool {
        self.path.parent() == Some(Path::new("docs"))
            && !["adopt.md", "benchmarks.md", "CONTRIBUTING.md", "kubectl-raft.md"]
                .iter()
                .any(|name| self.path.ends_with(name))
    }
}

/// Returns the indentation and the language of a line that opens or closes a code block.
fn fence(line: &str) -> Option<(&str, &str)> {
    line.split_once("```").filter(|(indent, _)| indent.trim().is_empty())
}

/// Returns the files with an extension below a directory.
fn files(directory: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path, extension)?);
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
    Ok(found)
}

/// Returns whether a line equals `pattern`, in which each [`GAP`] stands for any text.
fn fits(pattern: &str, line: &str) -> bool {
    let Some((start, rest)) = pattern.split_once(GAP) else { return pattern == line };
    line.strip_prefix(start)
        .is_some_and(|line| (0..=line.len()).filter_map(|at| line.get(at..)).any(|l| fits(rest, l)))
}

// === The tutorial ===

/// Returns a script that runs all `sh` blocks in one shell, each with its output in `LINE.out`.
fn script(examples: &[Example]) -> String {
    let mut script = "set -e\ncd \"$1\"\nip link set lo up\n".to_owned();
    for Example { place, line, command, .. } in examples {
        let command = terminal::typed(command);
        script += &format!("echo 'running {place}'\n{{\n{command}}} > \"$1/{line}.out\"\n");
    }
    script + "echo 'checking that no member is left'\ntest -z \"$(jobs -pr)\"\n"
}

/// Runs the script in `root`. A network namespace frees its fixed ports. A PID namespace ends all
/// its processes when it ends, fails or is killed.
fn run_isolated(unshare: &Path, root: &Path) -> Result<()> {
    let mut path = OsString::from("PATH=");
    path.push(root.join("bin"));
    path.push(":");
    path.push(env::var_os("PATH").unwrap_or_default());
    let mut args: Vec<OsString> =
        ["--net", "--pid", "--mount-proc", "--kill-child", "env", "-i"].map(Into::into).into();
    args.extend([path, "bash".into(), root.join("script").into(), root.into()]);
    let mut shell = Process::start(unshare, &args, &[], &root.join("shell.log"))?;
    let ended = wait::until("the tutorial to end", TUTORIAL_MAX, || shell.ended());
    shell.kill();
    if !ended.as_ref().is_ok_and(|status| status.success()) {
        for log in files(root, "log")? {
            eprintln!("=== {} ===\n{}", log.display(), fs::read_to_string(&log)?);
        }
    }
    let status = ended?;
    ensure!(status.success(), "the tutorial ended with {status}:\n{}", shell.last_words());
    Ok(())
}

// === Commands, flags and messages ===

#[test]
fn shell_blocks_can_be_pasted() -> Result<()> {
    let mut parsed = 0;
    for page in Page::all()? {
        for block in page.shell_blocks() {
            let at = format!("{}:{}", page.path.display(), block.line);
            let output = Command::new("bash").args(["-n", "-c", &block.text]).output()?;
            let errors = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success() && errors.is_empty(), "{at}: {errors}");
            for line in block.text.lines() {
                let command = line.split('#').next().unwrap_or_default().trim();
                ensure!(!command.contains(GAP), "{at}: `{command}` is incomplete");
                ensure!(!command.contains("   "), "{at}: `{command}` needs `#` before its comment");
            }
            parsed += 1;
        }
    }
    ensure!(parsed > 0, "the manual has no `sh` block");
    Ok(())
}

#[test]
fn named_flags_exist() -> Result<()> {
    let known = flags_by_command()?;
    let mut unknown = Vec::new();
    let mut checked = 0;
    for page in Page::all()? {
        let blocks: String = page.shell_blocks().map(|b| b.text.replace("\\\n", " ")).collect();
        for line in blocks.lines().chain(page.code_spans()) {
            let accepted: Vec<&BTreeSet<String>> = match call_of_holdfast(line) {
                Some(call) => vec![&known[command_of(call, &known)]],
                None if line.starts_with("--") && page.is_about_the_server() => {
                    known.values().collect()
                }
                None => continue,
            };
            let is_foreign = |flag: &&str| line.starts_with("--") && FOREIGN_FLAGS.contains(flag);
            for flag in flags(call_of_holdfast(line).unwrap_or(line)).filter(|f| !is_foreign(f)) {
                checked += 1;
                if !accepted.iter().any(|flags| flags.contains(flag)) {
                    unknown.push(format!("{}: {flag} in `{line}`", page.path.display()));
                }
            }
        }
    }
    ensure!(checked > 0, "the manual names no flag");
    ensure!(unknown.is_empty(), "`holdfast` has no such flags:\n{}", unknown.join("\n"));
    Ok(())
}

/// Returns the flags that the help of each command lists. The empty command starts a member.
fn flags_by_command() -> Result<BTreeMap<String, BTreeSet<String>>> {
    let holdfast = programs::holdfast()?;
    let (mut known, mut commands) = (BTreeMap::new(), vec![String::new()]);
    while let Some(command) = commands.pop() {
        let output =
            Command::new(&holdfast).args(command.split_whitespace()).arg("--help").output()?;
        ensure!(output.status.success(), "`holdfast {command} --help` fails");
        let help = String::from_utf8(output.stdout)?;
        let groups = help.split("\n\n").filter(|paragraph| paragraph.starts_with("Commands"));
        let below =
            groups.flat_map(|it| it.lines().skip(1)).filter_map(|it| it.split_whitespace().next());
        commands.extend(below.map(|name| format!("{command} {name}").trim().to_owned()));
        let listed = help.lines().filter(|line| line.trim_start().starts_with('-')).flat_map(flags);
        known.insert(command, listed.chain(["--help", "--version"]).map(str::to_owned).collect());
    }
    Ok(known)
}

/// Returns the arguments of `holdfast` in a line of shell, if the line calls it.
fn call_of_holdfast(line: &str) -> Option<&str> {
    let (before, arguments) = line.split_once("holdfast ")?;
    let is_call = before.trim().is_empty() || before.ends_with("$(");
    arguments.split(['|', '#']).next().filter(|_| is_call)
}

/// Returns the command that the arguments name, possibly after flags.
fn command_of<'k>(arguments: &str, known: &'k BTreeMap<String, BTreeSet<String>>) -> &'k str {
    let words = format!(" {arguments} ");
    let place = |command: &'k String| Some((words.find(&format!(" {command} "))?, command));
    let found = known.keys().filter(|command| !command.is_empty()).filter_map(place);
    found.min_by_key(|(at, command)| (*at, usize::MAX - command.len())).map_or("", |(_, name)| name)
}

/// Returns the long flags in a text, without their values.
fn flags(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
        .filter(|word| word.starts_with("--") && word.len() > 2)
}

#[test]
fn troubleshooting_quotes_messages_of_the_source() -> Result<()> {
    let source = source_lines()?;
    let page = Page::read("docs/troubleshooting.md")?;
    let headings = page.prose.lines().filter_map(|line| line.strip_prefix("### "));
    let messages: Vec<&str> = headings.map(|heading| heading.trim_matches('`')).collect();
    ensure!(!messages.is_empty(), "the page quotes no message");
    let is_in_source = |message: &str| {
        let pattern = format!("{GAP}\"{GAP}{message}{GAP}");
        let start = message.split(GAP).next().unwrap_or_default();
        source.iter().any(|line| line.contains(start) && fits(&pattern, line))
    };
    let gone: Vec<&str> = messages.into_iter().filter(|message| !is_in_source(message)).collect();
    ensure!(gone.is_empty(), "no string below `crates` has these messages:\n{}", gone.join("\n"));
    Ok(())
}

/// Returns the lines of all crates without tests and comments. Continued strings are on one line.
fn source_lines() -> Result<Vec<String>> {
    let crates = programs::workspace().join("crates");
    let mut lines = Vec::new();
    for path in files(&crates, "rs")? {
        if path.strip_prefix(&crates)?.iter().any(|part| part == "tests" || part == "tests.rs") {
            continue;
        }
        let text = fs::read_to_string(&path)?;
        let code = text.split("\nmod tests {").next().unwrap_or_default();
        let joined: String = code.split("\\\n").map(str::trim_start).collect();
        let is_code = |line: &&str| !line.trim_start().starts_with("//");
        lines.extend(joined.lines().filter(is_code).map(str::to_owned));
    }
    Ok(lines)
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    /// Each `sh` block must succeed, and print what the `text` block after it shows, or nothing.
    #[test]
    fn tutorial_runs_as_written() -> Result<()> {
        let needed = Network::check()
            .and_then(|()| Ok((programs::on_path("unshare")?, programs::on_path("ip")?)));
        let (unshare, ip) = programs::require(needed);
        programs::require(programs::on_path("script"));
        let directory = tempfile::tempdir()?;
        let root = directory.path();
        fs::create_dir(root.join("bin"))?;
        for (name, program) in [("holdfast", programs::holdfast()?), ("ip", ip)] {
            symlink(fs::canonicalize(program)?, root.join("bin").join(name))?;
        }
        let examples = Example::all("docs/start.md")?;
        fs::write(root.join("script"), script(&examples))?;
        run_isolated(&unshare, root)?;
        for example in examples {
            let printed = fs::read_to_string(root.join(format!("{}.out", example.line)))?;
            example.check(&terminal::screen(&printed))?;
        }
        Ok(())
    }
}
