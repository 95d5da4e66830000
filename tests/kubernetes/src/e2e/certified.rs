//! A cluster with TLS for members and clients, and a probe client that always uses the current
//! certificate from its Secret.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xtask::run::wait_for;
use xtask::workspace::Workspace;

use crate::cluster::Cluster;
use crate::cluster::layout::{State, with_port};
use crate::e2e::behaviour::LIMIT;
use crate::e2e::probe_client::{ProbeClient, Seen};
use crate::e2e::target::{NAME, NAMESPACE, Target};

/// Time limit until every node has updated a changed Secret in its pods, and every member has read
/// it.
const SPREAD_LIMIT: Duration = Duration::from_secs(150);
/// Keys of a Secret with a certificate.
const FILES: [&str; 3] = ["ca.crt", "tls.crt", "tls.key"];

/// What a behaviour with its own cluster needs.
pub(super) struct TestRun<'a> {
    /// The target that other behaviours share. It does not exist at this time.
    pub(super) target: &'a Target,
    pub(super) workspace: &'a Workspace,
    pub(super) state: &'a State,
    pub(super) cluster: &'a Cluster,
    /// Path of the probe client.
    pub(super) program: &'a std::path::Path,
    /// How often a loss is repeated.
    pub(super) rounds: u64,
    /// Directory for client certificates.
    pub(super) directory: PathBuf,
}

impl TestRun<'_> {
    /// Returns a target with this `spec.tls`, which is not created yet.
    pub(super) fn target(&self, tls: String) -> Target {
        Target { tls: Some(tls), ..self.target.clone() }
    }
}

/// A cluster with a client that writes and reads.
pub(super) struct Certified<'a> {
    target: &'a Target,
    /// Secrets by the port that uses their certificate.
    secrets: BTreeMap<u16, String>,
    probe_client: ProbeClient,
    credentials: Credentials,
    /// The pods and their restart counts.
    pods: String,
}

impl<'a> Certified<'a> {
    /// Waits until all members are healthy, and starts the client.
    pub(super) fn begin(
        run: &TestRun<'_>,
        target: &'a Target,
        client_secret: &str,
        peer_secret: &str,
    ) -> Result<Certified<'a>> {
        target.wait_until_whole(3, &BTreeMap::new(), LIMIT)?;
        // Beside the servers' own Secret, there is one for their clients.
        let shared = client_secret.replace(".server-tls", "-client-tls");
        let mut credentials = Credentials::new(run.directory.clone(), &shared)?;
        credentials.refresh(target)?;
        let urls = target.urls(3);
        let mut probe_client =
            ProbeClient::start(run.program, run.state, &urls, Some(&credentials.current()))?;
        std::thread::sleep(Duration::from_secs(2));
        probe_client.mark("started")?;
        let secrets = [(2379, client_secret), (2380, peer_secret)];
        let secrets = secrets.map(|(port, secret)| (port, secret.to_owned())).into();
        Ok(Certified { target, secrets, probe_client, credentials, pods: processes(target)? })
    }

    /// Waits until every member uses the certificates in the Secrets, on both ports.
    pub(super) fn wait_until_shown(&mut self) -> Result<()> {
        wait_for("the members to use the certificates", SPREAD_LIMIT, || {
            self.credentials.refresh(self.target)?;
            std::thread::sleep(Duration::from_secs(1));
            self.are_shown().map(|are_shown| are_shown.then_some(()))
        })
    }

    fn are_shown(&self) -> Result<bool> {
        let pods = self.target.addresses()?;
        if pods.len() < 3 {
            return Ok(false);
        }
        for (port, secret) in &self.secrets {
            let wanted = field(self.target, secret, "tls.crt")?;
            for (pod, address) in &pods {
                let host = format!("{pod}.{NAME}-peers.{NAMESPACE}.svc");
                if shown(&with_port(address, *port), &host)? != first(&wanted) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Checks that no process has restarted since the beginning.
    pub(super) fn ensure_not_restarted(&self) -> Result<()> {
        let now = processes(self.target)?;
        ensure!(now == self.pods, "pods were restarted; before: {}, now: {now}", self.pods);
        Ok(())
    }

    /// Returns what the client saw since it was last asked.
    pub(super) fn mark(&mut self, name: &str) -> Result<Seen> {
        self.probe_client.mark(name)
    }

    /// Deletes the leader's pod, so that a process starts with the current certificates. Then reads
    /// back all writes, and returns what the client saw since the beginning.
    pub(super) fn end(mut self) -> Result<Seen> {
        let path = "jsonpath={.status.leader.name}";
        let leader = self.target.ask(&["get", "raftcluster", NAME, "-o", path])?;
        let mut gone = self.target.pods()?;
        gone.retain(|pod, _| *pod == leader);
        self.target.ask(&["delete", "pod", &leader, "--wait=false"])?;
        self.target.wait_until_whole(3, &gone, LIMIT)?;
        let mut seen = self.probe_client.mark("all")?;
        let end = self.probe_client.end()?;
        seen.lost += end.lost;
        seen.disordered += end.disordered;
        Ok(seen)
    }
}

/// Returns the UIDs and restart counts of the pods.
fn processes(target: &Target) -> Result<String> {
    let format = "jsonpath={range .items[*]}{.metadata.uid} \
                  {.status.containerStatuses[0].restartCount}{\"\\n\"}{end}";
    target.ask(&["get", "pods", "-o", format])
}

/// Returns a field of a Secret.
pub(super) fn field(target: &Target, secret: &str, key: &str) -> Result<String> {
    let format = format!("go-template={{{{index .data \"{key}\" | base64decode}}}}");
    target.ask(&["get", "secret", secret, "-o", &format])
}

/// Returns the certificate that a server presents, in PEM; empty if there is none.
fn shown(address: &str, host: &str) -> Result<String> {
    let output = Command::new("openssl")
        .args(["s_client", "-connect", address, "-servername", host])
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .output()
        .context("cannot run openssl; the Debian package openssl has it")?;
    // openssl fails because it has no client certificate, but only after it has printed the
    // server's.
    Ok(first(&String::from_utf8_lossy(&output.stdout)))
}

/// Returns the first certificate in a text, without its header, footer and line breaks.
fn first(text: &str) -> String {
    let lines = text.lines().skip_while(|line| !line.starts_with("-----BEGIN CERTIFICATE"));
    lines.skip(1).take_while(|line| !line.starts_with("-----END")).map(str::trim).collect()
}

/// A client's copy of its Secret: a directory for each version and a link to the newest, like a
/// volume in a pod.
struct Credentials {
    directory: PathBuf,
    secret: String,
    texts: Vec<String>,
    version: u32,
}

impl Credentials {
    fn new(directory: PathBuf, secret: &str) -> Result<Credentials> {
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory)
            .with_context(|| format!("cannot create the directory {}", directory.display()))?;
        Ok(Credentials { directory, secret: secret.to_owned(), texts: Vec::new(), version: 0 })
    }

    fn current(&self) -> PathBuf {
        self.directory.join("current")
    }

    /// Reads the Secret. If it does not exist, keeps the old files.
    fn refresh(&mut self, target: &Target) -> Result<()> {
        let text = |key: &&str| field(target, &self.secret, key);
        let Ok(texts) = FILES.iter().map(text).collect::<Result<Vec<String>>>() else {
            return Ok(());
        };
        if texts == self.texts {
            return Ok(());
        }
        self.version += 1;
        let version = self.directory.join(self.version.to_string());
        fs::create_dir_all(&version).context("cannot create a directory for certificates")?;
        for (name, text) in FILES.iter().zip(&texts) {
            fs::write(version.join(name), text).context("cannot write certificates")?;
        }
        let link = self.directory.join("next");
        std::os::unix::fs::symlink(&version, &link).context("cannot create a link")?;
        fs::rename(&link, self.current()).context("cannot replace the link")?;
        self.texts = texts;
        Ok(())
    }
}

impl Drop for Credentials {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}
