//! Runs other programs.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};
use std::time::Instant;

use anyhow::{Context, Result};

/// A command line that can be run, and be printed so that it can be copied into a shell.
pub struct CommandLine {
    environment: Vec<(&'static str, String)>,
    words: Vec<String>,
}

impl CommandLine {
    /// Creates a command line from `words`. The first one is the program.
    pub fn new<W: Into<String>>(words: impl IntoIterator<Item = W>) -> CommandLine {
        let words: Vec<String> = words.into_iter().map(Into::into).collect();
        assert!(!words.is_empty(), "a command line names a program");
        CommandLine { environment: Vec::new(), words }
    }

    /// Appends arguments.
    pub fn with<W: Into<String>>(mut self, words: impl IntoIterator<Item = W>) -> Self {
        self.words.extend(words.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable of the program.
    pub fn with_variable(mut self, name: &'static str, value: &str) -> Self {
        self.environment.push((name, value.to_owned()));
        self
    }

    /// Runs the command in `directory` and waits for it. The program inherits stdin, stdout and
    /// stderr.
    pub fn status(&self, directory: &Path) -> Result<ExitStatus> {
        self.command(directory)?.status().with_context(|| format!("cannot run `{self}`"))
    }

    /// Returns the command that runs in `directory`.
    ///
    /// `cargo` is the cargo that runs xtask. `cargo xtask` runs this executable again, which avoids
    /// waiting for another build; programs that only use this library must not run it.
    pub(crate) fn command(&self, directory: &Path) -> Result<Command> {
        let mut command = match self.words.as_slice() {
            [cargo, xtask, args @ ..] if cargo == "cargo" && xtask == "xtask" => {
                let mut command = Command::new(own_path()?);
                command.args(args);
                command
            }
            [cargo, args @ ..] if cargo == "cargo" => {
                let mut command = cargo_command();
                command.args(args);
                command
            }
            [program, args @ ..] => {
                // It may run cargo, as cargo-deny does.
                let mut command = without_package(Command::new(program));
                command.args(args);
                command
            }
            [] => unreachable!("a command line names a program"),
        };
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command.current_dir(directory);
        Ok(command)
    }
}

impl std::fmt::Display for CommandLine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (name, value) in &self.environment {
            write!(f, "{name}={} ", quoted(value))?;
        }
        let words: Vec<String> = self.words.iter().map(|word| quoted(word)).collect();
        f.write_str(&words.join(" "))
    }
}

/// Returns the path of this executable, even if cargo has replaced the file since it started.
fn own_path() -> Result<PathBuf> {
    let path = std::env::current_exe().context("cannot find the path of xtask")?;
    // Linux marks the path of a file that was unlinked.
    Ok(path
        .to_str()
        .and_then(|path| path.strip_suffix(" (deleted)"))
        .map_or(path.clone(), Into::into))
}

/// Returns the path of a program on `PATH`.
pub fn on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(name)).find(|file| file.is_file())
}

/// Returns a command for the cargo that runs xtask, or for the one on PATH.
pub fn cargo_command() -> Command {
    without_package(Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into())))
}

/// Removes the variables in which `cargo run` describes xtask's own package. Build scripts of
/// dependencies read the same variables, and a change of them would rebuild half of the server.
fn without_package(mut command: Command) -> Command {
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(describes_a_package) {
            command.env_remove(name);
        }
    }
    command
}

/// Returns whether cargo sets this variable to describe the package that it runs or builds.
fn describes_a_package(variable: &str) -> bool {
    ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|prefix| variable.starts_with(prefix))
}

/// Returns the exit code for xtask after a program that did the whole job.
pub(crate) fn exit_code(status: ExitStatus) -> ExitCode {
    match status.code() {
        Some(code) => ExitCode::from(u8::try_from(code).unwrap_or(1)),
        // The program was ended by a signal.
        None => ExitCode::FAILURE,
    }
}

/// Prints the error of a subcommand, if it failed, and returns the exit code of the process.
pub fn conclude(result: Result<ExitCode>) -> ExitCode {
    result.unwrap_or_else(|error| {
        eprintln!("xtask: {error:#}");
        ExitCode::FAILURE
    })
}

/// Prints a step, runs it, and prints how long it took.
pub fn step<T>(what: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    eprintln!("{what} …");
    let result = work().with_context(|| format!("{what}: failed"))?;
    eprintln!("{what}: {:.1} s", began.elapsed().as_secs_f64());
    Ok(result)
}

/// Quotes a word for a shell, if necessary.
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_does_not_inherit_the_package_of_its_caller() {
        assert!(std::env::var_os("CARGO_PKG_NAME").is_some(), "cargo runs this test");
        let deny = CommandLine::new(["cargo-deny"]).command(Path::new(".")).unwrap();
        for command in [cargo_command(), deny] {
            let removed =
                |name: &str| command.get_envs().any(|(n, value)| n == name && value.is_none());
            assert!(removed("CARGO_PKG_NAME") && removed("CARGO_MANIFEST_DIR"));
            assert!(!removed("CARGO_HOME") && !removed("CARGO"), "settings are passed on");
        }
    }

    #[test]
    fn command_line_is_shown_as_one_would_type_it() {
        let line = CommandLine::new(["cargo", "doc", "it's here"])
            .with(["--no-deps"])
            .with_variable("RUSTDOCFLAGS", "-D warnings");
        assert_eq!(
            line.to_string(),
            r"RUSTDOCFLAGS='-D warnings' cargo doc 'it'\''s here' --no-deps"
        );
    }
}
