//! Runs the members of `holdfast dev`, and reports who leads.

use std::fs::{self, File};
use std::io::{self, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use ctl::{Forwarded, Preset, Printer, block_on};
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{StatusRequest, StatusResponse};
use serde_json::json;
use settings::escaped_path;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

/// Number of ports: one for clients and one for peers, for each member.
pub(super) const PORTS: u16 = 6;

/// Number of sets of ports that are tried if any will do.
const TRIES: u8 = 3;

/// Interval at which the members are asked who leads.
const INTERVAL: Duration = Duration::from_millis(200);

/// Time limit for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

struct Member {
    name: String,
    client: SocketAddr,
    peer: SocketAddr,
    /// `None` while it is stopped.
    process: Option<Child>,
}

/// The members. Dropping them kills them, and deletes their data.
struct Cluster {
    dir: PathBuf,
    members: Vec<Member>,
    /// Lets the supervisor ask who leads after authentication was turned on.
    token: String,
}

/// Runs the members until the standard input ends, or a signal arrives.
pub(super) fn run(parent: &Path, port: u16, out: &mut Printer<'_>) -> Result<()> {
    let (sender, closed) = oneshot::channel();
    std::thread::spawn(move || sender.send(io::copy(&mut io::stdin(), &mut io::sink())));
    let ended = block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut hangup = signal(SignalKind::hangup())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let work = async { start(parent, port).await?.supervise(out).await };
        tokio::select! {
            failed = work => failed,
            _ = closed => Ok(()),
            _ = terminate.recv() => Ok(()),
            _ = hangup.recv() => Ok(()),
            _ = interrupt.recv() => Ok(()),
        }
    });
    // The command would remove its empty directory, but it may have been killed.
    drop(fs::remove_dir(parent));
    ended
}

/// Starts the members on the ports from `port` on, and waits until all know the leader.
async fn start(parent: &Path, port: u16) -> Result<Cluster> {
    // Another program can take a free port before the member listens on it.
    let mut tries = if port == 0 { TRIES } else { 1 };
    loop {
        let mut cluster = Cluster::create(parent, &free_ports(port)?)?;
        cluster.start_stopped()?;
        tries -= 1;
        match cluster.until_ready().await {
            Err(_) if tries > 0 => {}
            ready => return ready.map(|()| cluster),
        }
    }
}

/// Returns the ports from `first` on if they are free, or any free ones for 0.
fn free_ports(first: u16) -> Result<Vec<u16>> {
    let listen = |offset| {
        let port = if first == 0 { 0 } else { first + offset };
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            anyhow!(
                "port {port} cannot be used: {error}; stop the process that uses it, or choose \
                 other ports, as in `holdfast dev --port 0`"
            )
        })
    };
    let listeners = (0..PORTS).map(listen).collect::<Result<Vec<_>>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

impl Cluster {
    fn create(parent: &Path, ports: &[u16]) -> Result<Cluster> {
        // Only a directory that is created here is ever deleted with its content.
        let dir = parent.join("members");
        let created = fs::DirBuilder::new().mode(0o700).create(&dir);
        created.with_context(|| format!("{} cannot be created", dir.display()))?;
        let member = |(number, pair): (u8, &[u16])| Member {
            name: format!("m{number}"),
            client: (Ipv4Addr::LOCALHOST, pair[0]).into(),
            peer: (Ipv4Addr::LOCALHOST, pair[1]).into(),
            process: None,
        };
        let members = (1..).zip(ports.chunks(2)).map(member).collect();
        let mut secret = [0; 16];
        File::open("/dev/urandom")?.read_exact(&mut secret)?;
        let cluster =
            Cluster { dir, members, token: format!("{:032x}", u128::from_le_bytes(secret)) };
        fs::write(cluster.dir.join("token"), &cluster.token)?;
        fs::create_dir(cluster.dir.join("backups"))?;
        Ok(cluster)
    }

    /// Reports what happens to the members. Returns only with an error.
    async fn supervise(&mut self, out: &mut Printer<'_>) -> Result<()> {
        let mut restart = signal(SignalKind::user_defined1())?;
        self.introduce(out)?;
        let mut shown = None;
        loop {
            for at in self.reap()? {
                let (name, own) = (&self.members[at].name, std::process::id());
                let text = format!("{name} has stopped. `kill -USR1 {own}` starts it again.");
                out.either(text, json!({ "event": "stopped", "name": name }))?;
            }
            let leader = leader(&self.ask().await);
            if shown.replace(leader) != Some(leader) {
                self.report(leader, out)?;
            }
            tokio::select! {
                () = sleep(INTERVAL) => {}
                _ = restart.recv() => {
                    for at in self.start_stopped()? {
                        let (name, pid) = (&self.members[at].name, self.members[at].pid());
                        let text = format!("{name} runs again, as process {pid}.");
                        out.either(text, json!({ "event": "started", "name": name, "pid": pid }))?;
                    }
                }
            }
        }
    }

    async fn until_ready(&mut self) -> Result<()> {
        let knows_leader = |answer: &Option<StatusResponse>| {
            answer.as_ref().is_some_and(|status| status.leader != 0)
        };
        while !self.ask().await.iter().all(knows_leader) {
            if let Some(at) = self.reap()?.pop() {
                let log = fs::read_to_string(self.log(at))?;
                let last = log.lines().next_back().unwrap_or_default();
                bail!(
                    "{} has stopped: {}",
                    self.members[at].name,
                    last.trim_start_matches("holdfast: ")
                );
            }
            sleep(INTERVAL).await;
        }
        Ok(())
    }

    fn backup_url(&self) -> String {
        format!("file://{}/backups", self.dir.display())
    }

    fn log(&self, at: usize) -> PathBuf {
        self.dir.join(&self.members[at].name).with_extension("log")
    }

    /// Starts the members that do not run, and returns their positions.
    fn start_stopped(&mut self) -> Result<Vec<usize>> {
        let all = self.members.iter().map(|one| format!("{}=http://{}", one.name, one.peer));
        let all = Vec::from_iter(all).join(",");
        let stopped = (0..self.members.len()).filter(|at| self.members[*at].process.is_none());
        let stopped = Vec::from_iter(stopped);
        for &at in &stopped {
            let Member { name, client, peer, .. } = &self.members[at];
            let (client, peer) = (format!("http://{client}"), format!("http://{peer}"));
            let log = File::options().create(true).append(true).open(self.log(at))?;
            let mut command = Command::new(std::env::current_exe()?);
            command
                .args(["--name", name, "--data-dir", name, "--initial-cluster", &all, "--ui"])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
                .args(["--operator-token-file", "token"])
                .args(["--backup-url", &self.backup_url()])
                .args(["--backup-max-loss=2s", "--backup-compression=zstd"])
                // Variables may describe a real member, with its data and its backups.
                .env_clear()
                .current_dir(&self.dir)
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log);
            self.members[at].process = Some(command.spawn().context("cannot start a member")?);
        }
        Ok(stopped)
    }

    /// Returns the positions of the members that have stopped since the last call.
    fn reap(&mut self) -> Result<Vec<usize>> {
        let mut stopped = Vec::new();
        for (at, member) in self.members.iter_mut().enumerate() {
            if member.process.as_mut().map(Child::try_wait).transpose()?.flatten().is_some() {
                member.process = None;
                stopped.push(at);
            }
        }
        Ok(stopped)
    }

    async fn ask(&self) -> Vec<Option<StatusResponse>> {
        let preset = Preset { token: Some(self.token.clone()), ..Preset::default() };
        let mut answers = Vec::new();
        for member in &self.members {
            let answer = async {
                member.process.as_ref()?;
                let at = Forwarded { address: member.client, server_name: "localhost".into() };
                let (channel, origin) = preset.connect(&at).await.ok()?;
                let mut service = MaintenanceClient::with_origin(channel, origin);
                Some(service.status(StatusRequest {}).await.ok()?.into_inner())
            };
            answers.push(timeout(ANSWER_MAX, answer).await.ok().flatten());
        }
        answers
    }

    fn introduce(&self, out: &mut Printer<'_>) -> io::Result<()> {
        let mut text = "Three members are running:\n\n".to_owned();
        let mut members = Vec::new();
        for member in &self.members {
            let (name, client, pid) = (&member.name, member.client, member.pid());
            let page = format!("http://{client}/ui/");
            text += &format!("  {name}  {client}  process {pid}  live page {page}\n");
            members.push(
                json!({ "name": name, "endpoint": client.to_string(), "pid": pid, "page": page }),
            );
        }
        let endpoints =
            Vec::from_iter(self.members.iter().map(|one| one.client.to_string())).join(",");
        text += &format!(
            "\nIn another terminal:\n\n  export ETCDCTL_ENDPOINTS={endpoints}\n  \
             holdfast put greeting hello\n  holdfast status\n  \
             holdfast history greeting --backup-url {}\n\n\
             Ctrl-C stops the members, and deletes their data and logs in {}.\n",
            settings::escaped(&ctl::shell_word(&self.backup_url())),
            escaped_path(&self.dir)
        );
        let json = json!({
            "event": "ready", "members": members, "endpoints": endpoints,
            "directory": self.dir.to_string_lossy(), "supervisor": std::process::id(),
            "backupUrl": self.backup_url(),
        });
        out.either(text, json)
    }

    fn report(&self, leader: Option<(u64, usize)>, out: &mut Printer<'_>) -> io::Result<()> {
        let Some((term, at)) = leader else {
            return out.either("No member leads.", json!({ "event": "leader", "name": null }));
        };
        let (name, pid) = (&self.members[at].name, self.members[at].pid());
        let text = format!("{name} leads in term {term}. `kill {pid}` stops it.");
        out.either(text, json!({ "event": "leader", "name": name, "term": term, "pid": pid }))
    }
}

impl Member {
    /// Returns the ID of the process of a member that runs.
    fn pid(&self) -> u32 {
        self.process.as_ref().map(Child::id).expect("the member runs")
    }
}

/// Returns term and position of the member that says that it leads, in the highest term.
fn leader(answers: &[Option<StatusResponse>]) -> Option<(u64, usize)> {
    let claim = |(at, answer): (usize, &Option<StatusResponse>)| {
        let status = answer.as_ref()?;
        (status.header?.member_id == status.leader).then_some((status.raft_term, at))
    };
    answers.iter().enumerate().filter_map(claim).max()
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Nothing can be done about errors here.
        for process in self.members.iter_mut().filter_map(|member| member.process.as_mut()) {
            drop(process.kill().and_then(|()| process.wait()));
        }
        drop(fs::remove_dir_all(&self.dir));
    }
}
