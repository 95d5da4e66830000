//! A cluster of processes.

use std::ffi::OsString;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use launcher::member::{Flags, new_cluster};
use tempfile::TempDir;

use crate::address::{CLIENT_PORT, Loopback, METRICS_PORT, PEER_PORT};
use crate::alone::Turn;
use crate::options::{Storage, Wires};
use crate::process::Process;
use crate::{Client, Network, Options, Server, programs, wait};

/// Log message of a server that is ready.
pub const READY: &str = "ready to serve client requests";
/// Time limit for a server to become ready.
const START_MAX: Duration = Duration::from_secs(30);
/// Time limit for a server to end after SIGTERM.
const STOP_MAX: Duration = Duration::from_secs(15);
/// Time limit for a member to end after it learns that it does not belong to the cluster.
const END_MAX: Duration = Duration::from_secs(60);
/// Time limit until all members agree on a leader.
const LEADER_MAX: Duration = Duration::from_secs(30);

/// A member of a cluster, whether it is running or not.
#[derive(Debug)]
struct Member {
    address: IpAddr,
    directory: PathBuf,
    starts: u32,
    /// Flags with which it creates or joins a cluster.
    bootstrap: Vec<String>,
    process: Option<Process>,
}

/// A cluster of processes. They are killed and their data is deleted on drop.
#[derive(Debug)]
pub struct Cluster {
    options: Options,
    program: PathBuf,
    members: Vec<Member>,
    loopback: Option<Loopback>,
    network: Option<Network>,
    directory: TempDir,
    _turn: Turn,
}

impl Cluster {
    /// Starts all members and waits until they are ready.
    ///
    /// # Errors
    ///
    /// If a member does not become ready.
    pub fn start(options: Options) -> Result<Cluster> {
        let mut cluster = Self::prepare(options)?;
        cluster.start_all()?;
        Ok(cluster)
    }

    /// Prepares a cluster without starting members.
    ///
    /// # Errors
    ///
    /// If the program is missing, or there is no free address or directory.
    pub fn prepare(options: Options) -> Result<Cluster> {
        let program = options.server.program()?;
        let _turn = Turn::take();
        let directory = directory(options.storage)?;
        let (loopback, network) = match options.wires {
            Wires::Loopback => (Some(Loopback::claim()?), None),
            Wires::Namespaces | Wires::Names => (None, Some(Network::new(options.members)?)),
        };
        let mut cluster =
            Cluster { options, program, members: Vec::new(), loopback, network, directory, _turn };
        for at in 0..cluster.options.members {
            cluster.resolve_all_but(at, &[])?;
        }
        let all: Vec<String> = (0..cluster.options.members).map(|at| cluster.named(at)).collect();
        for _ in 0..cluster.options.members {
            cluster.add(new_cluster(&all))?;
        }
        Ok(cluster)
    }

    /// Prepares one more member, which joins a cluster of all others, without starting it. Returns
    /// its number.
    ///
    /// # Errors
    ///
    /// If its directory cannot be created.
    pub fn join(&mut self) -> Result<usize> {
        let others: Vec<usize> = (0..self.members.len()).collect();
        self.join_these(&others)
    }

    /// Prepares one more member, which joins a cluster of `others`, without starting it. Returns
    /// its number.
    ///
    /// # Errors
    ///
    /// If its directory cannot be created.
    pub fn join_these(&mut self, others: &[usize]) -> Result<usize> {
        let at = self.members.len();
        let all: Vec<String> = others.iter().chain([&at]).map(|at| self.named(*at)).collect();
        self.add(vec![
            format!("--initial-cluster={}", all.join(",")),
            "--initial-cluster-state=existing".to_owned(),
        ])?;
        Ok(at)
    }

    /// Prepares a member that asks `peers` for admission, without starting it. `peers` may include
    /// members that are not prepared yet. Returns its number.
    ///
    /// # Errors
    ///
    /// If its directory cannot be created.
    pub fn ask_for_admission(&mut self, peers: &[usize]) -> Result<usize> {
        let at = self.members.len();
        self.add(Vec::new())?;
        self.turn_to(at, peers);
        Ok(at)
    }

    /// Makes a member ask `peers` for admission from its next start on, instead of its earlier
    /// flags.
    pub fn turn_to(&mut self, at: usize, peers: &[usize]) {
        let peers = peers.iter().map(|at| self.peer_url(*at).replace("http://", ""));
        let flag = format!("--join={}", peers.collect::<Vec<_>>().join(","));
        self.members[at].bootstrap = vec![flag];
    }

    /// Makes members run another program from their next start on.
    ///
    /// # Errors
    ///
    /// If the program is missing.
    pub fn switch_to(&mut self, server: Server) -> Result<()> {
        (self.program, self.options.server) = (server.program()?, server);
        Ok(())
    }

    fn named(&self, at: usize) -> String {
        format!("m{at}={}", self.peer_url(at))
    }

    /// Makes a member resolve the names of all members except these. Does nothing in a cluster
    /// without names.
    ///
    /// # Errors
    ///
    /// If its file cannot be written.
    pub fn resolve_all_but(&self, at: usize, missing: &[usize]) -> Result<()> {
        let (Wires::Names, Some(network)) = (self.options.wires, &self.network) else {
            return Ok(());
        };
        let known = (0..self.options.members).filter(|member| !missing.contains(member));
        let names = known.map(|member| (Network::name(member), vec![network.address(member)]));
        network.resolve(at, &names.collect::<Vec<_>>())
    }

    fn add(&mut self, bootstrap: Vec<String>) -> Result<()> {
        let at = self.members.len();
        let directory = self.directory.path().join(format!("m{at}"));
        fs::create_dir(&directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let address = self.new_address(at);
        self.members.push(Member { address, directory, starts: 0, bootstrap, process: None });
        Ok(())
    }

    fn new_address(&self, at: usize) -> IpAddr {
        match (&self.loopback, &self.network) {
            (Some(loopback), _) => loopback.member(at),
            (None, Some(network)) => network.address(at),
            (None, None) => unreachable!("a cluster has one or the other"),
        }
    }

    /// Starts all members that are not running, and waits until all are ready.
    ///
    /// # Errors
    ///
    /// If a member does not become ready.
    pub fn start_all(&mut self) -> Result<()> {
        for at in 0..self.members.len() {
            if self.members[at].process.is_none() {
                self.launch(at)?;
            }
        }
        (0..self.members.len()).try_for_each(|at| self.await_ready(at))
    }

    /// Starts a member and waits until it is ready.
    ///
    /// # Errors
    ///
    /// If it does not become ready.
    pub fn start_member(&mut self, at: usize) -> Result<()> {
        self.launch(at)?;
        self.await_ready(at)
    }

    /// Starts a member without waiting.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn launch(&mut self, at: usize) -> Result<()> {
        self.launch_with(at, &[], &[])
    }

    /// Starts a member with additional flags and environment variables, without waiting.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn launch_with(
        &mut self,
        at: usize,
        flags: &[&str],
        variables: &[(String, String)],
    ) -> Result<()> {
        let mut words: Vec<OsString> = self.words(at).into_iter().map(OsString::from).collect();
        words.extend(flags.iter().map(OsString::from));
        let mut program = match &self.network {
            None => self.program.clone(),
            Some(network) => {
                let namespace = network.namespace(at);
                let inside = ["netns", "exec", &namespace].map(OsString::from);
                let inside = inside.into_iter().chain([self.program.clone().into_os_string()]);
                words.splice(0..0, inside);
                programs::on_path("ip")?
            }
        };
        if let Some(group) = self.options.groups.get(at) {
            words.splice(0..0, group.shell_words().into_iter().chain([program.into()]));
            program = programs::on_path("sh")?;
        }
        let variables = [&self.options.variables[..], variables].concat();
        let member = &mut self.members[at];
        member.starts += 1;
        let log = member.directory.with_extension(format!("log{}", member.starts));
        member.process = Some(Process::start(&program, &words, &variables, &log)?);
        Ok(())
    }

    fn words(&self, at: usize) -> Vec<String> {
        let member = &self.members[at];
        let flags = Flags {
            name: &format!("m{at}"),
            data: &self.data(at),
            client_url: &self.client_url(at),
            peer_url: &format!("http://{}:{PEER_PORT}", member.address),
            advertised_peer_url: &self.peer_url(at),
            metrics_url: &format!("http://{}:{METRICS_PORT}", member.address),
            token: "tests",
        };
        let mut words = flags.words();
        words.extend(member.bootstrap.iter().cloned());
        words.extend(self.options.flags.iter().cloned());
        words
    }

    /// Waits until a started member is ready.
    ///
    /// # Errors
    ///
    /// If it ends, or takes too long.
    pub fn await_ready(&mut self, at: usize) -> Result<()> {
        let name = self.options.server.name();
        self.process_mut(at)?
            .wait_for(READY, START_MAX)
            .with_context(|| format!("member {at} ({name}) does not become ready"))
    }

    /// Returns the process of a running member.
    ///
    /// # Errors
    ///
    /// If it is not running.
    pub fn process_mut(&mut self, at: usize) -> Result<&mut Process> {
        let process = self.members[at].process.as_mut();
        process.with_context(|| format!("member {at} is not running"))
    }

    /// Kills a member, if it is running.
    pub fn kill(&mut self, at: usize) {
        self.members[at].process = None;
    }

    /// Kills a member and deletes its data.
    ///
    /// # Errors
    ///
    /// If the data cannot be deleted.
    pub fn wipe(&mut self, at: usize) -> Result<()> {
        self.kill(at);
        let data = self.data(at);
        fs::remove_dir_all(&data).with_context(|| format!("cannot delete {}", data.display()))
    }

    /// Waits until a member ends by itself. Returns its log.
    ///
    /// # Errors
    ///
    /// If it does not end.
    pub fn await_end(&mut self, at: usize) -> Result<String> {
        let process = self.process_mut(at)?;
        let ended = wait::until("a member to end", END_MAX, || process.ended());
        ended.with_context(|| {
            format!("member {at} is still running; its log:\n{}", process.last_words())
        })?;
        let said = process.said();
        self.members[at].process = None;
        Ok(said)
    }

    /// Sends SIGTERM to a member and waits until it has ended.
    ///
    /// # Errors
    ///
    /// If it does not end, or fails.
    pub fn stop(&mut self, at: usize) -> Result<()> {
        let status = self.process_mut(at)?.terminate(STOP_MAX)?;
        // Go's runtime ends a process by the signal itself after its handlers have run.
        let by_signal = status.code().is_none();
        ensure!(status.success() || by_signal, "member {at} ended with {status}");
        self.members[at].process = None;
        Ok(())
    }

    /// Returns whether a member's process is running.
    pub fn is_running(&mut self, at: usize) -> bool {
        self.members[at].process.as_mut().is_some_and(|process| process.ended().is_none())
    }

    /// Returns the number of members, running or not.
    #[must_use]
    pub fn members_len(&self) -> usize {
        self.members.len()
    }

    /// Returns the client URL of a member.
    #[must_use]
    pub fn client_url(&self, at: usize) -> String {
        format!("http://{}:{CLIENT_PORT}", self.members[at].address)
    }

    /// Returns the peer URL of a member.
    #[must_use]
    pub fn peer_url(&self, at: usize) -> String {
        match self.options.wires {
            Wires::Names => format!("http://{}:{PEER_PORT}", Network::name(at)),
            Wires::Loopback | Wires::Namespaces => {
                format!("http://{}:{PEER_PORT}", self.new_address(at))
            }
        }
    }

    /// Returns the client URLs of all members.
    #[must_use]
    pub fn client_urls(&self) -> Vec<String> {
        (0..self.members.len()).map(|at| self.client_url(at)).collect()
    }

    /// Returns the data directory of a member.
    #[must_use]
    pub fn data(&self, at: usize) -> PathBuf {
        self.members[at].directory.join("data")
    }

    /// Returns a directory for files of the test, which is deleted with the cluster.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Returns the network of namespaces.
    ///
    /// # Errors
    ///
    /// If the cluster has none.
    pub fn network(&self) -> Result<&Network> {
        self.network.as_ref().context("the cluster was made without network namespaces")
    }

    /// Returns a client of a member.
    ///
    /// # Errors
    ///
    /// If its URL is invalid.
    pub fn client(&self, at: usize) -> Result<Client> {
        Client::new(&self.client_url(at))
    }

    /// Waits until all members in `among` agree on a leader that is one of them. Returns its
    /// number.
    ///
    /// # Errors
    ///
    /// If that takes too long.
    pub async fn leader_among(&self, among: &[usize]) -> Result<usize> {
        let clients: Vec<(usize, Client)> =
            among.iter().map(|at| Ok((*at, self.client(*at)?))).collect::<Result<_>>()?;
        wait::until_async("a leader on which members agree", LEADER_MAX, async || {
            agreed_leader(&clients).await
        })
        .await
        .inspect_err(|_| self.print_logs())
    }

    /// Prints the end of each member's log. The runner shows it if the test fails.
    fn print_logs(&self) {
        for (at, member) in self.members.iter().enumerate() {
            let words = member.process.as_ref().map(Process::last_words);
            let words = words.unwrap_or_else(|| "not running".to_owned());
            eprintln!("=== {} m{at}:\n{words}", self.options.server.name());
        }
    }

    /// Waits until all members agree on a leader. Returns its number.
    ///
    /// # Errors
    ///
    /// If that takes too long.
    pub async fn leader(&self) -> Result<usize> {
        let all: Vec<usize> = (0..self.members.len()).collect();
        self.leader_among(&all).await
    }
}

async fn agreed_leader(clients: &[(usize, Client)]) -> Option<usize> {
    let mut leaders = Vec::new();
    let mut identities = Vec::new();
    for (at, client) in clients {
        let asked = tokio::time::timeout(Duration::from_secs(1), client.status()).await;
        let status = asked.ok()?.ok()?;
        identities.push((*at, status.header.as_ref()?.member_id));
        leaders.push(status.leader);
    }
    let first = *leaders.first()?;
    if leaders.iter().any(|leader| *leader != first) {
        return None;
    }
    identities.iter().find(|(_, identity)| *identity == first).map(|(at, _)| *at)
}

fn directory(storage: Storage) -> Result<TempDir> {
    let memory = Path::new("/dev/shm");
    let made = match storage {
        Storage::Memory if memory.is_dir() => TempDir::with_prefix_in("holdfast-", memory),
        Storage::Memory | Storage::Disk => TempDir::with_prefix("holdfast-"),
    };
    made.context("cannot create a directory for the cluster")
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
        for member in &mut self.members {
            member.process = None;
        }
    }
}
