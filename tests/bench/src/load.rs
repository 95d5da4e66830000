//! Runs our own load generator, the package `load`, and parses its output.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use xtask::command::CommandLine;
use xtask::workspace::Workspace;

use crate::cases::Loss;
use crate::cluster::Pin;
use crate::tls::Certificates;

const LEADER_TIME_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Environment variable that names a generator to use instead of building one.
const VARIABLE: &str = "HOLDFAST_LOAD_BIN";

/// Builds the generator, fully optimised, and returns its path.
pub(super) fn program(workspace: &Workspace) -> Result<PathBuf> {
    if let Some(given) = std::env::var_os(VARIABLE) {
        return Ok(PathBuf::from(given));
    }
    let command = CommandLine::new(["cargo", "build", "--profile", "dist", "--package", "load"]);
    let status = command.status(&workspace.root)?;
    ensure!(status.success(), "`{command}` failed with {status}");
    Ok(workspace.target.join("dist").join("load"))
}

/// The load generator.
#[derive(Clone)]
pub(super) struct Load {
    pub(super) program: PathBuf,
    pub(super) pin: Pin,
    pub(super) tls: Option<Certificates>,
}

/// Result of `load run`.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Summary {
    pub(super) seconds: f64,
    pub(super) rate: f64,
    pub(super) answered: u64,
    pub(super) refused: u64,
    pub(super) reset: u64,
    pub(super) unanswered: u64,
    pub(super) dropped: u64,
    pub(super) latency_ms: Latencies,
    pub(super) per_second: Vec<Second>,
}

/// Result of `load kubernetes`.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Kubernetes {
    pub(super) renewals: Summary,
    pub(super) others: Summary,
    pub(super) missing_events: u64,
}

/// Quantiles in milliseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct Latencies {
    pub(super) p50: f64,
    pub(super) p99: f64,
    pub(super) p999: f64,
    pub(super) max: f64,
}

/// Latency during one second of the run, in milliseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct Second {
    pub(super) p99: f64,
    pub(super) p999: f64,
}

/// Result of `load failover`.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct Outage {
    pub(super) outage_ms: f64,
}

/// Status that a member reports.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct MemberStatus {
    pub(super) is_leader: bool,
    pub(super) revision: u64,
}

#[derive(Deserialize)]
struct Count {
    keys: u64,
}

impl Summary {
    /// Returns the number of requests without a successful answer.
    pub(super) fn failed(&self) -> u64 {
        self.refused + self.reset + self.unanswered + self.dropped
    }
}

impl Load {
    /// Runs `load run` with these arguments.
    pub(super) fn run(&self, endpoints: &[SocketAddr], words: &[&str]) -> Result<Summary> {
        self.json(self.command("run", endpoints).args(words))
    }

    /// Starts `load run` with these arguments, without waiting.
    pub(super) fn spawn(&self, endpoints: &[SocketAddr], words: &[&str]) -> Result<Running> {
        let mut command = self.command("run", endpoints);
        command.args(words).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Ok(Running { process: command.spawn().context("cannot run `load run`")? })
    }

    /// Starts `load idle`, which holds watching connections for a given time, without waiting.
    pub(super) fn spawn_idle(&self, endpoints: &[SocketAddr], words: &[&str]) -> Result<Child> {
        let mut command = self.command("idle", endpoints);
        command.args(words).stdin(Stdio::null()).spawn().context("cannot run `load idle`")
    }

    /// Kills or stops a process. Measures how long writes to the survivors fail.
    pub(super) fn failover(
        &self,
        survivors: &[SocketAddr],
        process: u32,
        loss: Loss,
    ) -> Result<Outage> {
        let signal = match loss {
            Loss::Kill => "kill",
            Loss::Stop => "stop",
        };
        let words = ["--process", &process.to_string(), "--signal", signal];
        self.json(self.command("failover", survivors).args(words))
    }

    /// Measures for some seconds how far a copy is behind the cluster that it follows, at least
    /// once. Waits until it has caught up.
    pub(super) fn lag(
        &self,
        source: SocketAddr,
        copy: SocketAddr,
        seconds: u64,
    ) -> Result<Latencies> {
        let mut command = self.program();
        let words = [source.to_string(), copy.to_string(), seconds.to_string()];
        let words = ["--source", &words[0], "--copy", &words[1], "--seconds", &words[2]];
        self.json(command.arg("lag").args(words))
    }

    /// Returns the status of each member.
    pub(super) fn status(&self, endpoints: &[SocketAddr]) -> Result<Vec<MemberStatus>> {
        self.json(&mut self.command("status", endpoints))
    }

    /// Waits for a leader, and returns its index in `endpoints`.
    pub(super) fn leader(&self, endpoints: &[SocketAddr]) -> Result<usize> {
        let began = Instant::now();
        loop {
            let members = self.status(endpoints)?;
            if let Some(leader) = members.iter().position(|member| member.is_leader) {
                return Ok(leader);
            }
            ensure!(
                began.elapsed() < LEADER_TIME_MAX,
                "there was no leader for {} s",
                LEADER_TIME_MAX.as_secs()
            );
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the number of keys.
    pub(super) fn count(&self, endpoint: SocketAddr) -> Result<u64> {
        let count: Count = self.json(&mut self.at("count", endpoint))?;
        Ok(count.keys)
    }

    /// Writes a value of 256 bytes to `key`.
    pub(super) fn put(&self, endpoint: SocketAddr, key: &str) -> Result<()> {
        output(self.at("put", endpoint).args(["--key", key])).map(drop)
    }

    /// Compacts the history up to `revision`.
    pub(super) fn compact(&self, endpoint: SocketAddr, revision: u64) -> Result<()> {
        output(self.at("compact", endpoint).args(["--revision", &revision.to_string()])).map(drop)
    }

    /// Defragments the storage of a member.
    pub(super) fn defragment(&self, endpoint: SocketAddr) -> Result<()> {
        output(&mut self.at("defragment", endpoint)).map(drop)
    }

    /// Runs `load kubernetes` with these arguments.
    pub(super) fn kubernetes(
        &self,
        endpoints: &[SocketAddr],
        words: &[&str],
    ) -> Result<Kubernetes> {
        self.json(self.command("kubernetes", endpoints).args(words))
    }

    /// Writes a key that has 1000 watchers. Returns the events per second.
    pub(super) fn events(&self, endpoint: SocketAddr, puts: u64) -> Result<f64> {
        self.json(self.at("events", endpoint).arg(format!("--puts={puts}")))
    }

    /// Makes puts with values of `bytes` to keys of 32 bytes, in transactions.
    pub(super) fn fill(
        &self,
        endpoint: SocketAddr,
        keys: u64,
        puts: u64,
        bytes: u64,
    ) -> Result<()> {
        let words =
            [format!("--keys={keys}"), format!("--puts={puts}"), format!("--value-bytes={bytes}")];
        output(self.at("fill", endpoint).args(words)).map(drop)
    }

    /// Creates the lease that keepalives renew.
    pub(super) fn grant(&self, endpoint: SocketAddr) -> Result<()> {
        output(&mut self.at("grant", endpoint)).map(drop)
    }

    fn program(&self) -> Command {
        let mut command = self.pin.client(&self.program);
        if let Some(tls) = &self.tls {
            command.arg("--certificates").arg(&tls.directory);
        }
        command
    }

    fn command(&self, subcommand: &str, endpoints: &[SocketAddr]) -> Command {
        let mut command = self.program();
        command.args([subcommand, "--endpoints", &joined(endpoints)]);
        command
    }

    fn at(&self, subcommand: &str, endpoint: SocketAddr) -> Command {
        let mut command = self.program();
        command.args([subcommand, "--endpoint", &endpoint.to_string()]);
        command
    }

    fn json<T: DeserializeOwned>(&self, command: &mut Command) -> Result<T> {
        parse(&self.program, &output(command)?)
    }
}

/// A running `load run`.
pub(super) struct Running {
    process: Child,
}

impl Running {
    /// Waits for the run to end.
    pub(super) fn finish(self) -> Result<Summary> {
        let output = self.process.wait_with_output().context("cannot wait for `load run`")?;
        ensure!(
            output.status.success(),
            "`load run` failed with {}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        );
        parse(Path::new("load run"), &output.stdout)
    }
}

/// Formats addresses for both load generators.
pub(super) fn joined(endpoints: &[SocketAddr]) -> String {
    let endpoints: Vec<String> = endpoints.iter().map(SocketAddr::to_string).collect();
    endpoints.join(",")
}

fn parse<T: DeserializeOwned>(program: &Path, text: &[u8]) -> Result<T> {
    serde_json::from_slice(text)
        .with_context(|| format!("cannot parse the output of {}", program.display()))
}

fn output(command: &mut Command) -> Result<Vec<u8>> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    ensure!(
        output.status.success(),
        "{command:?} failed with {}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_is_read_past_what_is_not_needed() {
        let text = r#"{"op": "put", "rate_wanted": null, "seconds": 2.0, "rate": 12.5,
            "answered": 25, "refused": 1, "reset": 2, "unanswered": 3, "dropped": 4,
            "latency_ms": {"mean": 1.0, "p50": 1.0, "p90": 1.0, "p99": 2.0, "p999": 3.0,
            "max": 4.0}, "per_second": [{"answered": 25, "p50": 1.0, "p99": 2.0, "p999": 3.0,
            "max": 4.0}]}"#;
        let summary: Summary = parse(Path::new("load"), text.as_bytes()).unwrap();
        assert_eq!((summary.answered, summary.failed()), (25, 10));
        assert!((summary.per_second[0].p999 - 3.0).abs() < 1e-9, "{summary:?}");
    }
}
