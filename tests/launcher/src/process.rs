//! A process that can be started, paused and killed, and its log.

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};

use crate::wait;

/// Number of log lines that are printed when a test fails.
const LINES_SHOWN: usize = 30;

/// A running process. It is killed on drop.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a program. Its output goes to the file `log`, which is overwritten.
    ///
    /// # Errors
    ///
    /// If the program cannot be started, or the log cannot be created.
    pub fn start(
        program: &Path,
        args: &[OsString],
        variables: &[(String, String)],
        log: &Path,
    ) -> Result<Process> {
        let file = File::create(log).with_context(|| format!("cannot create {}", log.display()))?;
        let child = Command::new(program)
            .args(args)
            // The end of the log should contain the error, not a backtrace.
            .env("RUST_BACKTRACE", "0")
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(file.try_clone().context("cannot duplicate the log's file descriptor")?)
            .stderr(file)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        Ok(Process { child, log: log.to_path_buf() })
    }

    /// Returns its output so far.
    #[must_use]
    pub fn said(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Returns the last lines of its output.
    #[must_use]
    pub fn last_words(&self) -> String {
        let said = self.said();
        let lines: Vec<&str> = said.lines().collect();
        lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n")
    }

    /// Waits until its output contains `text`.
    ///
    /// # Errors
    ///
    /// If it ends before, or the text does not appear within `limit`.
    pub fn wait_for(&mut self, text: &str, limit: Duration) -> Result<()> {
        let ended = wait::until(format!("`{text}`"), limit, || {
            if self.said().contains(text) {
                return Some(None);
            }
            self.ended().map(Some)
        });
        match ended {
            Ok(None) => Ok(()),
            // The text may have been printed after the last check.
            Ok(Some(_)) if self.said().contains(text) => Ok(()),
            Ok(Some(status)) => {
                anyhow::bail!("the process ended with {status}; its output:\n{}", self.last_words())
            }
            Err(error) => Err(error.context(format!("its output:\n{}", self.last_words()))),
        }
    }

    /// Returns its exit status; `None` while it is running.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Sends SIGKILL and waits until it has ended.
    pub fn kill(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Sends SIGTERM and waits until it has ended.
    ///
    /// # Errors
    ///
    /// If it does not end within `limit`.
    pub fn terminate(&mut self, limit: Duration) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        wait::until("the process to end", limit, || self.ended())
    }

    /// Pauses it with SIGSTOP.
    ///
    /// # Errors
    ///
    /// If it has ended.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::STOP)
    }

    /// Continues it with SIGCONT.
    ///
    /// # Errors
    ///
    /// If it has ended.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    /// Returns its PID.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let id = i32::try_from(self.child.id()).context("a process number is small")?;
        let pid = Pid::from_raw(id).context("a process number is positive")?;
        kill_process(pid, signal).with_context(|| format!("cannot send {signal:?} to process {id}"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
