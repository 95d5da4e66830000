//! Runs Patroni with a `PostgreSQL` server, which does not run as root.

use std::ffi::OsString;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tempfile::TempDir;
use tests::address::Loopback;
use tests::process::Process;
use tests::{Cluster, programs};

use super::{RENEWED_MAX, shown_settings};
use crate::consumers::{PASSWORD, python_program};

/// Where Debian installs each version of the server.
const VERSIONS: &str = "/usr/lib/postgresql";
/// Ports of the database and of Patroni.
const PORTS: [u16; 2] = [25432, 25008];

/// Flags of `setpriv` for the server's user. It may read all files, because the repository may lie
/// in a directory that only root can open.
const AS_POSTGRES: [&str; 5] = [
    "--reuid=postgres",
    "--regid=postgres",
    "--init-groups",
    "--inh-caps=+dac_read_search",
    "--ambient-caps=+dac_read_search",
];

/// Patroni, the directory of the server's programs, and what runs both as another user.
pub(super) struct Programs {
    patroni: PathBuf,
    server: PathBuf,
    as_user: Vec<OsString>,
}

impl Programs {
    /// Finds the programs.
    pub(super) fn find() -> Result<Programs> {
        let versions = fs::read_dir(VERSIONS).into_iter().flatten().flatten();
        let directories = versions.map(|version| version.path().join("bin"));
        let server = directories.filter(|bin| bin.join("initdb").is_file()).max();
        let server = server.context("PostgreSQL is missing; install the package postgresql")?;
        let words: &[&str] = if rustix::process::geteuid().is_root() { &AS_POSTGRES } else { &[] };
        let setpriv = programs::on_path("setpriv")?.into_os_string();
        let as_user = [setpriv].into_iter().chain(words.iter().map(Into::into)).collect();
        let programs = Programs { patroni: python_program("patroni")?, server, as_user };
        let status = programs.command(Path::new("true")).status()?;
        ensure!(status.success(), "setpriv cannot run programs as the user postgres: {status}");
        Ok(programs)
    }

    /// Returns a command that runs as the server's user.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(&self.as_user[0]);
        command.args(&self.as_user[1..]).arg(program);
        command
    }
}

/// A place for instances of one `PostgreSQL` cluster.
pub(super) struct Site {
    programs: Programs,
    network: Loopback,
    directory: TempDir,
}

impl Site {
    /// Creates the directory.
    pub(super) fn create(programs: Programs) -> Result<Site> {
        let directory = TempDir::with_prefix("patroni-").context("cannot create a directory")?;
        if rustix::process::geteuid().is_root() {
            let status = Command::new("chown").arg("postgres").arg(directory.path()).status()?;
            ensure!(status.success(), "chown ended with {status}");
        }
        Ok(Site { programs, network: Loopback::claim()?, directory })
    }

    /// Starts an instance without waiting.
    pub(super) fn start(&self, number: usize, store: &Cluster) -> Result<Instance<'_>> {
        let name = format!("instance{number}");
        let address = self.network.member(number);
        let process = self.launch(&name, address, store)?;
        Ok(Instance { name, address, process, site: self })
    }

    pub(super) fn config_file(&self, name: &str) -> PathBuf {
        self.directory.path().join(format!("{name}.yaml"))
    }

    fn launch(&self, name: &str, address: IpAddr, store: &Cluster) -> Result<Process> {
        let hosts = store.client_urls().join(",").replace("http://", "");
        let example = "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379";
        ensure!(shown_settings().contains(example), "the page has other hosts");
        let section = shown_settings().replace(example, &hosts).replace("PASSWORD", PASSWORD);
        let config = self.config_file(name);
        fs::write(&config, format!("<<: {}{section}", self.config(name, address)))
            .context("cannot write the configuration")?;
        let mut words = self.programs.as_user[1..].to_vec();
        words.extend([self.programs.patroni.clone().into(), config.into()]);
        let log = self.directory.path().join(format!("{name}.log"));
        Process::start(Path::new(&self.programs.as_user[0]), &words, &[], &log)
    }

    /// Returns the rest of Patroni's configuration as JSON, which is YAML as well.
    fn config(&self, name: &str, address: IpAddr) -> String {
        let [database, patroni] = PORTS.map(|port| format!("{address}:{port}"));
        let directory = self.directory.path();
        json!({
            "scope": "demo",
            "name": name,
            "restapi": {"listen": patroni, "connect_address": patroni},
            "bootstrap": {
                // The default values, except for a shorter loop.
                "dcs": {"ttl": 30, "retry_timeout": 10, "loop_wait": 1},
                "initdb": ["no-sync", {"encoding": "UTF8"}, {"locale": "C"}],
            },
            "postgresql": {
                "listen": database,
                "connect_address": database,
                "data_dir": directory.join(name),
                "bin_dir": self.programs.server,
                "pgpass": directory.join(format!("{name}.pgpass")),
                "authentication": {
                    "superuser": {"username": "postgres", "password": PASSWORD},
                    "replication": {"username": "replicator", "password": PASSWORD},
                },
                "parameters": {"fsync": "off", "unix_socket_directories": ""},
                "pg_hba": ["local all all trust", "host all all 127.0.0.0/8 trust",
                    "host replication all 127.0.0.0/8 trust"],
                "basebackup": [{"checkpoint": "fast"}],
            },
        })
        .to_string()
    }
}

/// Patroni with its server. Both are killed on drop.
pub(super) struct Instance<'a> {
    pub(super) name: String,
    address: IpAddr,
    process: Process,
    site: &'a Site,
}

impl Instance<'_> {
    /// Restarts a paused Patroni with another store.
    pub(super) fn restart(&mut self, store: &Cluster) -> Result<()> {
        self.process.terminate(RENEWED_MAX)?;
        self.process = self.site.launch(&self.name, self.address, store)?;
        self.process.wait_for("PAUSE", RENEWED_MAX)
    }

    /// Returns the member that it has chosen last.
    pub(super) fn member(&self, store: &Cluster) -> Result<usize> {
        let log = self.process.said();
        let chosen =
            |at: &usize| log.rfind(&format!("Selected new etcd server {}", store.client_url(*at)));
        (0..store.members_len())
            .max_by_key(chosen)
            .filter(|at| chosen(at).is_some())
            .with_context(|| self.said())
    }

    /// Runs statements. Returns the values of the last one.
    pub(super) fn query(&self, sql: &str) -> Result<String> {
        let output = Command::new(self.site.programs.server.join("psql"))
            .args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--username=postgres"])
            .args([format!("--host={}", self.address), format!("--port={}", PORTS[0])])
            .args(["--command", sql])
            .output()
            .context("cannot run psql")?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{sql} at {}: {said}", self.name);
        Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
    }

    /// Returns the last lines of its log.
    pub(super) fn said(&self) -> String {
        format!("=== {}:\n{}\n", self.name, self.process.last_words())
    }
}

impl Drop for Instance<'_> {
    fn drop(&mut self) {
        self.process.kill();
        let data = self.site.directory.path().join(&self.name);
        let programs = &self.site.programs;
        let mut stop = programs.command(&programs.server.join("pg_ctl"));
        // It fails if the server was never started.
        let _ = stop.args(["stop", "--silent", "--mode=immediate", "--pgdata"]).arg(data).output();
    }
}
