//! Runs lines of bash against a member.

use std::fs;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tests::{Cluster, Options, Server, programs};

use super::PATIENCE;

/// A member, and a shell that calls it. `$url` has its backups.
pub(super) struct Shell {
    pub(super) cluster: Cluster,
    pub(super) dir: TempDir,
}

impl Shell {
    pub(super) fn start(server: Server, flags: &[&str]) -> Result<Shell> {
        let dir = tempfile::tempdir()?;
        fs::create_dir(dir.path().join("backups"))?;
        std::os::unix::fs::symlink(
            fs::canonicalize(programs::holdfast()?)?,
            dir.path().join("holdfast"),
        )?;
        let flags = Vec::from_iter(
            flags.iter().map(|it| it.replace("$PWD", &dir.path().to_string_lossy())),
        );
        let flags = Vec::from_iter(flags.iter().map(String::as_str).chain(["--bcrypt-cost=4"]));
        Ok(Shell { cluster: Cluster::start(Options::new(server, 1).flags(&flags))?, dir })
    }

    /// Runs lines that must succeed, and returns their output with their errors.
    pub(super) fn run(&self, lines: &str) -> Result<String> {
        let script = format!("exec 2>&1; PATH=$PWD:$PATH url=file://$PWD/backups\n{lines}");
        let mut bash = Command::new("bash");
        bash.args(["-eo", "pipefail", "-c", &script]).current_dir(&self.dir).stdin(Stdio::null());
        let output =
            bash.envs(PATIENCE).env("ETCDCTL_ENDPOINTS", self.cluster.client_url(0)).output()?;
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        ensure!(output.status.success(), "`{lines}` has said: {said}");
        Ok(said)
    }

    pub(super) fn says(&self, lines: &str, text: &str) -> Result<String> {
        let said = self.run(lines)?;
        ensure!(said.contains(text), "`{lines}` does not say `{text}`, but: {said}");
        Ok(said)
    }
}
