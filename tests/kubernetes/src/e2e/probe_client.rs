//! Controls the probe client, which writes and reads during the tests.

use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::cluster::layout::{State, addresses};

/// A running probe client. It is killed on drop.
pub(super) struct ProbeClient {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

/// What the client saw since the last report.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Seen {
    /// Number of acknowledged writes.
    pub(super) writes: u64,
    /// Number of requests that failed or had no answer within half a second.
    pub(super) failed: u64,
    /// Number of writes among them that may have reached a member.
    pub(super) failed_writes: u64,
    /// Longest time between two acknowledged writes.
    pub(super) longest_gap_ms: u64,
    pub(super) reads: u64,
    /// Number of acknowledged writes that were missing when they were read back.
    pub(super) lost: u64,
    /// Number of answers that contradict the order of the others.
    pub(super) disordered: u64,
    /// Revision of the first write that is missing at the end, or 0.
    pub(super) first_lost_revision: i64,
    /// Time from that write to the last one that is missing.
    pub(super) lost_ms: u64,
}

impl ProbeClient {
    /// Starts the client for the members at `urls`, whose names only the cluster resolves.
    /// `certificates` is the directory of the client's certificate, if it needs one.
    pub(super) fn start(
        program: &Path,
        state: &State,
        urls: &[String],
        certificates: Option<&Path>,
    ) -> Result<ProbeClient> {
        // In its own mount namespace, the client uses another resolv.conf than the host, and
        // resolves names like a pod.
        let names = state.path("resolv.conf");
        std::fs::write(&names, format!("nameserver {}\noptions timeout:1\n", addresses().host))
            .with_context(|| format!("cannot write {}", names.display()))?;
        let script = "mount --bind \"$1\" /etc/resolv.conf && shift && exec \"$@\"";
        let mut child = Command::new("unshare")
            .args(["--mount", "sh", "-c", script, "sh"])
            .arg(&names)
            .arg(program)
            .args(
                certificates.iter().flat_map(|path| [OsStr::new("--certificates"), path.as_ref()]),
            )
            .args(urls)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot start the probe client")?;
        let stdin = child.stdin.take().context("stdin is piped")?;
        let stdout = BufReader::new(child.stdout.take().context("stdout is piped")?);
        Ok(ProbeClient { child, stdin, stdout })
    }

    /// Returns what the client saw since the last mark.
    pub(super) fn mark(&mut self, name: &str) -> Result<Seen> {
        self.ask(&format!("mark {name}"))
    }

    /// Makes the client read back all acknowledged writes.
    pub(super) fn end(mut self) -> Result<Seen> {
        self.ask("end")
    }

    fn ask(&mut self, command: &str) -> Result<Seen> {
        writeln!(self.stdin, "{command}").context("the probe client has ended")?;
        let mut line = String::new();
        self.stdout.read_line(&mut line).context("cannot read from the probe client")?;
        ensure!(!line.is_empty(), "the probe client has ended without an answer");
        serde_json::from_str(&line)
            .with_context(|| format!("unexpected answer of the probe client: {line}"))
    }
}

impl Drop for ProbeClient {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
