//! Runs commands and waits for conditions.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs a command that must succeed, and returns its output.
pub fn must(words: &[&str]) -> Result<String> {
    let (program, arguments) = words.split_first().context("a command line names a program")?;
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("cannot run {program}"))?;
    checked(&words.join(" "), output)
}

/// Runs a command and ignores its failure.
pub fn may(words: &[&str]) {
    let _ = must(words);
}

/// kubectl with the options that select a cluster.
#[derive(Clone, Debug)]
pub struct Kubectl {
    program: PathBuf,
    arguments: Vec<String>,
}

impl Kubectl {
    /// Returns `program` with options for every call.
    pub fn new(program: &Path, arguments: Vec<String>) -> Kubectl {
        Kubectl { program: program.to_owned(), arguments }
    }

    /// Returns a command with the options, to which arguments can be added.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments);
        command
    }

    /// Runs kubectl, which must succeed, and returns its output.
    pub fn must(&self, arguments: &[&str]) -> Result<String> {
        self.must_with_input(arguments, "")
    }

    /// Runs kubectl with `input` on stdin. It must succeed. Returns its output.
    pub fn must_with_input(&self, arguments: &[&str], input: &str) -> Result<String> {
        let shown = format!("kubectl {}", arguments.join(" "));
        let mut child = self
            .command()
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot run {}", self.program.display()))?;
        if let Some(mut stdin) = child.stdin.take() {
            // The write fails if kubectl ended without reading its input.
            let _ = stdin.write_all(input.as_bytes());
        }
        checked(&shown, child.wait_with_output().context("cannot wait for kubectl")?)
    }

    /// Creates or changes the objects in a YAML text.
    pub fn apply(&self, text: &str) -> Result<()> {
        self.must_with_input(&["apply", "--server-side", "--force-conflicts", "-f", "-"], text)
            .map(drop)
    }
}

fn checked(shown: &str, output: Output) -> Result<String> {
    ensure!(
        output.status.success(),
        "`{shown}` failed with {}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr).trim()
    );
    String::from_utf8(output.stdout)
        .with_context(|| format!("the output of `{shown}` is not UTF-8"))
}

/// Calls `ask` until it returns an answer, and returns that.
///
/// # Errors
///
/// If `ask` fails, or returns no answer within `limit`.
pub fn wait_for<T>(
    what: &str,
    limit: Duration,
    mut ask: impl FnMut() -> Result<Option<T>>,
) -> Result<T> {
    let began = Instant::now();
    loop {
        if let Some(answer) = ask().with_context(|| format!("waiting for {what}"))? {
            return Ok(answer);
        }
        if began.elapsed() > limit {
            bail!("timed out after {} s waiting for {what}", limit.as_secs());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
