//! `holdfast dev`: three members on loopback, which end with the command.
//!
//! ```text
//!   holdfast dev ── pipe ──► supervisor ──► m1, m2, m3
//!                            └── a process group of its own ──┘
//! ```
//!
//! Nothing is written to the pipe. However the command ends, even by SIGKILL, the kernel closes it,
//! and the supervisor stops the members and deletes their data. If the supervisor dies instead, the
//! command does that.

mod supervisor;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use clap::Args;
use ctl::{Format, Printer};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

use supervisor::PORTS;

#[derive(Args)]
pub(super) struct Dev {
    /// First of six consecutive ports to use. With 0, free ports are chosen.
    #[arg(long, default_value_t = 2379)]
    #[arg(value_parser = clap::value_parser!(u16).range(..=i64::from(u16::MAX - PORTS + 1)))]
    port: u16,
    /// Run as the supervisor, with the data in a new directory `members` in this one.
    #[arg(long, hide = true)]
    supervise: Option<PathBuf>,
}

impl Dev {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<u8> {
        if let Some(dir) = &self.supervise {
            return supervisor::run(dir, self.port, out).map(|()| 0);
        }
        let mut signals = Signals::new([SIGINT, SIGTERM]).context("cannot handle signals")?;
        let dir = tempfile::Builder::new().prefix("holdfast-dev-").tempdir();
        let dir = dir.context("cannot create a directory for the data: check TMPDIR")?;
        let format = if out.format() == Format::Json { "json" } else { "simple" };
        let mut supervisor = Command::new(std::env::current_exe()?)
            .args(["dev", "--port", &self.port.to_string(), "-w", format, "--supervise"])
            .arg(dir.path())
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()
            .context("cannot start the members")?;
        let pipe = supervisor.stdin.take();
        std::thread::spawn(move || {
            signals.forever().next();
            drop(pipe);
        });
        // Until the supervisor is reaped, no other process can get the number of its group.
        let group = Pid::from_child(&supervisor);
        let ended = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        rustix::io::retry_on_intr(|| waitid(WaitId::Pid(group), ended))?;
        // Usually no member is left.
        kill_process_group(group, Signal::KILL).ok();
        let code = supervisor.wait()?.code().context("the supervisor of the members was killed")?;
        // A member that is dying may still add a file, so dropping `dir` tries a second time.
        std::fs::remove_dir_all(dir.path()).ok();
        Ok(u8::try_from(code).unwrap_or(1))
    }
}
