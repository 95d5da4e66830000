//! The shell of a user who follows a page at a terminal, and answers each question with yes.

use std::ffi::OsString;
use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::page::Step;

/// The ends of the questions of the plugin and of `holdfast`.
const QUESTIONS: [&str; 2] = ["Type yes to continue: ", "[y/N] "];

/// Escape sequence with which a progress bar erases its line.
const ERASE_LINE: &str = "\x1b[2K";

pub(in crate::e2e) struct Shell {
    directory: PathBuf,
    /// Value of the variable `PATH`.
    path: OsString,
}

impl Shell {
    /// Creates `directory`, with a copy of the kubeconfig that selects `namespace`.
    pub(super) fn new(
        directory: PathBuf,
        kubeconfig: &Path,
        path: OsString,
        namespace: &str,
    ) -> Result<Shell> {
        fs::create_dir_all(&directory)?;
        fs::copy(kubeconfig, directory.join("kubeconfig"))?;
        let shell = Shell { directory, path };
        shell.run(&format!("kubectl config set-context --current --namespace {namespace}"))?;
        Ok(shell)
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<()> {
        fs::write(self.directory.join(name), text).with_context(|| format!("cannot write {name}"))
    }

    /// Runs steps of a page, and compares their output.
    pub(in crate::e2e) fn follow<'a>(
        &self,
        steps: impl IntoIterator<Item = &'a Step>,
    ) -> Result<()> {
        steps.into_iter().try_for_each(|step| step.compare(&self.run(&step.commands)?))
    }

    /// Runs commands, which must all succeed, and returns what the terminal has shown.
    pub(in crate::e2e) fn run(&self, commands: &str) -> Result<String> {
        eprintln!("$ {}", commands.trim_end());
        self.write("commands.sh", commands)?;
        // The commands ask only at a terminal, which `script` provides.
        let mut child = Command::new("script")
            .args(["--quiet", "--return", "--command", "bash -euo pipefail commands.sh"])
            .arg("/dev/null")
            .current_dir(&self.directory)
            .env("KUBECONFIG", self.directory.join("kubeconfig"))
            .env("PATH", &self.path)
            .env("NO_COLOR", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot run `script` of util-linux")?;
        let mut keyboard = child.stdin.take().expect("the input is piped");
        let mut screen = child.stdout.take().expect("the output is piped");
        let (mut shown, mut buffer) = (Vec::new(), [0; 4096]);
        while let count @ 1.. = screen.read(&mut buffer)? {
            shown.extend_from_slice(&buffer[..count]);
            if QUESTIONS.iter().any(|question| shown.ends_with(question.as_bytes())) {
                keyboard.write_all(b"yes\n")?;
            }
        }
        let (status, shown) = (child.wait()?, visible(&String::from_utf8_lossy(&shown)));
        eprintln!("{shown}");
        ensure!(status.success(), "these commands failed with {status}:\n{commands}\n{shown}");
        Ok(shown)
    }
}

/// Returns the text that stays on a terminal after it has received `output`.
fn visible(output: &str) -> String {
    let lines = output.split_inclusive('\n');
    let kept = lines.map(|line| line.rsplit_once(ERASE_LINE).map_or(line, |(_, after)| after));
    kept.collect::<String>().replace('\r', "")
}
