//! A cluster of local processes, of etcd or Holdfast. Both accept the same flags.

use std::ffi::OsString;
use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use launcher::member::{Flags, new_cluster};
use launcher::process::Process;
use launcher::wait;

use crate::relay::Relay;
use crate::side::Side;
use crate::tls::Certificates;
use crate::tuning;

/// Flags of all sides. The quota must be large enough for the data of each case.
/// Logs are off because they are not what we compare.
pub(super) const FLAGS: &[&str] = &["--quota-backend-bytes=8589934592", "--log-level=error"];

const START_TIME_MAX: Duration = Duration::from_secs(180);
const STOP_TIME_MAX: Duration = Duration::from_secs(30);
const HTTP_TIMEOUT: Duration = Duration::from_secs(1);

/// CPU cores on which the processes may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pin {
    /// All cores for all processes.
    None,
    /// First core for the servers, second core for the load.
    Apart,
}

impl Pin {
    /// Returns the words that come before the program of a server.
    fn server(self) -> &'static [&'static str] {
        match self {
            Pin::None => &[],
            Pin::Apart => &["taskset", "--cpu-list", "0"],
        }
    }

    /// Returns a command that runs a client.
    pub(super) fn client(self, program: &Path) -> Command {
        match self {
            Pin::None => Command::new(program),
            Pin::Apart => {
                let mut command = Command::new("taskset");
                command.args(["--cpu-list", "1"]).arg(program);
                command
            }
        }
    }
}

/// How members differ from the usual ones.
#[derive(Clone, Debug, Default)]
pub(super) struct Setup {
    pub(super) flags: Vec<String>,
    pub(super) tls: Option<Certificates>,
    /// Time that is added to every sync.
    pub(super) sync_delay: Option<Duration>,
    /// Time that is added to every round trip between members.
    pub(super) distance: Option<Duration>,
}

/// Returns the arguments with which strace delays every sync.
pub(super) fn strace_words(delay: Duration) -> Vec<String> {
    let inject = format!("--inject=fsync,fdatasync:delay_exit={}", delay.as_micros());
    ["-f", "-qq", "-o/dev/null", "--trace=fsync,fdatasync", &inject].map(str::to_owned).to_vec()
}

/// A running cluster. Drop kills the members and deletes their data.
pub(super) struct Cluster<'a> {
    side: &'a Side,
    pin: Pin,
    directory: PathBuf,
    setup: Setup,
    members: Vec<Member>,
}

struct Member {
    name: String,
    client: SocketAddr,
    peer: SocketAddr,
    relay: Option<Relay>,
    /// Address of `/health`, without TLS.
    metrics: SocketAddr,
    /// Address for HTTP requests of clients, if the side is tuned.
    http: SocketAddr,
    process: Option<Process>,
}

impl Member {
    /// Returns the address that the other members call.
    fn advertised(&self) -> SocketAddr {
        self.relay.as_ref().map_or(self.peer, |relay| relay.address)
    }
}

impl<'a> Cluster<'a> {
    /// Starts `members_len` members with empty data below `directory`, and waits until all are
    /// healthy.
    pub(super) fn start(
        side: &'a Side,
        pin: Pin,
        directory: &Path,
        members_len: usize,
        port: u16,
        setup: Setup,
    ) -> Result<Cluster<'a>> {
        if directory.exists() {
            fs::remove_dir_all(directory)
                .with_context(|| format!("cannot empty {}", directory.display()))?;
        }
        fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let mut ports = free_ports(port, 4 * members_len)?.into_iter();
        let mut next = || SocketAddr::from((Ipv4Addr::LOCALHOST, ports.next().expect("counted")));
        let members = (1..=members_len)
            .map(|number| Member {
                name: format!("m{number}"),
                client: next(),
                peer: next(),
                relay: None,
                metrics: next(),
                http: next(),
                process: None,
            })
            .collect();
        let mut cluster = Cluster { side, pin, directory: directory.to_owned(), setup, members };
        if let Some(distance) = cluster.setup.distance {
            for member in &mut cluster.members {
                member.relay = Some(Relay::start(member.peer, distance)?);
            }
        }
        for at in 0..members_len {
            cluster.spawn(at)?;
        }
        cluster.wait_healthy()?;
        Ok(cluster)
    }

    /// Starts the process of a member without waiting for it.
    fn spawn(&mut self, at: usize) -> Result<()> {
        let mut line: Vec<OsString> = self.pin.server().iter().map(OsString::from).collect();
        if let Some(delay) = self.setup.sync_delay {
            // The member stays our child, and only its syncs pass through strace.
            line.extend(["strace", "-D", "--seccomp-bpf"].map(OsString::from));
            line.extend(strace_words(delay).into_iter().map(OsString::from));
        }
        line.push(self.side.program.clone().into());
        line.extend(self.words(at).into_iter().map(OsString::from));
        let tuned = tuning::VARIABLES.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let variables: &[_] = if self.side.is_tuned { &tuned } else { &[] };
        let member = &mut self.members[at];
        let log = self.directory.join(format!("{}.log", member.name));
        member.process = Some(Process::start(line[0].as_ref(), &line[1..], variables, &log)?);
        Ok(())
    }

    /// Returns the data directory of a member.
    pub(super) fn data(&self, at: usize) -> PathBuf {
        self.directory.join(&self.members[at].name)
    }

    /// Returns the arguments of a member.
    fn words(&self, at: usize) -> Vec<String> {
        let scheme = if self.setup.tls.is_some() { "https" } else { "http" };
        let url = |address| format!("{scheme}://{address}");
        let member = &self.members[at];
        let flags = Flags {
            name: &member.name,
            data: &self.data(at),
            client_url: &url(member.client),
            peer_url: &url(member.peer),
            advertised_peer_url: &url(member.advertised()),
            metrics_url: &format!("http://{}", member.metrics),
            token: "bench",
        };
        let named = |member: &Member| format!("{}={}", member.name, url(member.advertised()));
        let mut words = flags.words();
        words.extend(new_cluster(&self.members.iter().map(named).collect::<Vec<_>>()));
        words.extend(FLAGS.iter().map(|flag| (*flag).to_owned()));
        if self.side.is_tuned {
            words.push(format!("{}={}", tuning::HTTP_URLS, url(member.http)));
            words.extend(tuning::FLAGS.iter().map(|flag| (*flag).to_owned()));
        }
        words.extend(self.setup.flags.iter().cloned());
        words.extend(self.setup.tls.iter().flat_map(Certificates::server_flags));
        words
    }

    /// Starts a stopped or killed member and waits until it is healthy. Returns how long that took.
    pub(super) fn restart(&mut self, at: usize) -> Result<Duration> {
        assert!(self.members[at].process.is_none(), "member {at} is already running");
        let began = Instant::now();
        self.spawn(at)?;
        self.wait_healthy()?;
        Ok(began.elapsed())
    }

    /// Waits until all members report that they are healthy.
    fn wait_healthy(&mut self) -> Result<()> {
        for at in 0..self.members.len() {
            let (name, address) = (self.name(at), self.members[at].metrics);
            let process = self.members[at].process.as_mut().context("the member is not running")?;
            let ended = wait::until(format!("{name} to be healthy"), START_TIME_MAX, || {
                if is_healthy(address) { Some(None) } else { process.ended().map(Some) }
            });
            match ended {
                Ok(None) => {}
                Ok(Some(status)) => bail!("{name} ended with {status}: {}", process.last_words()),
                Err(error) => bail!("{error}: {}", process.last_words()),
            }
        }
        Ok(())
    }

    /// Sends SIGTERM to a member and waits until it has ended.
    pub(super) fn stop(&mut self, at: usize) -> Result<()> {
        let mut process = self.members[at].process.take().context("the member is not running")?;
        process
            .terminate(STOP_TIME_MAX)
            .with_context(|| format!("cannot stop {}", self.name(at)))?;
        Ok(())
    }

    /// Sends SIGKILL to a member, if it is still running, and waits until it has ended.
    pub(super) fn kill(&mut self, at: usize) {
        self.members[at].process = None;
    }

    /// Returns the client address of each member, in order.
    pub(super) fn clients(&self) -> Vec<SocketAddr> {
        self.members.iter().map(|member| member.client).collect()
    }

    /// Returns the PIDs of the running members.
    pub(super) fn processes(&self) -> Vec<u32> {
        self.members.iter().filter_map(|member| Some(member.process.as_ref()?.id())).collect()
    }

    /// Returns the PID of a running member.
    pub(super) fn process(&self, at: usize) -> Result<u32> {
        Ok(self.members[at].process.as_ref().context("the member is not running")?.id())
    }

    /// Returns the side whose program the members run.
    pub(super) fn side(&self) -> &'a Side {
        self.side
    }

    /// Returns the directory with the data of all members.
    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    fn name(&self, at: usize) -> String {
        format!("member {} of {}", self.members[at].name, self.side.label)
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        self.members.clear();
        // If this fails, the next cluster empties the directory.
        let _ = fs::remove_dir_all(&self.directory);
    }
}

/// Finds ports on which no process listens, from `first` on.
pub(super) fn free_ports(first: u16, wanted: usize) -> Result<Vec<u16>> {
    let ports: Vec<u16> = (first..first.saturating_add(500))
        .filter(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok())
        .take(wanted)
        .collect();
    ensure!(
        ports.len() == wanted,
        "found only {} of {wanted} free ports from {first} on; choose another --port",
        ports.len()
    );
    Ok(ports)
}

/// Returns whether a member reports that it is healthy.
fn is_healthy(client: SocketAddr) -> bool {
    http_get(client, "/health")
        .is_ok_and(|answer| answer.replace(' ', "").contains("\"health\":\"true\""))
}

/// Gets a page, including the HTTP header.
fn http_get(address: SocketAddr, path: &str) -> std::io::Result<String> {
    let mut socket = TcpStream::connect_timeout(&address, HTTP_TIMEOUT)?;
    socket.set_read_timeout(Some(HTTP_TIMEOUT))?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    socket.write_all(request.as_bytes())?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_that_is_taken_is_not_given() {
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = taken.local_addr().unwrap().port();
        assert!(!free_ports(port, 1).unwrap().contains(&port), "a socket listens on that port");
    }

    #[test]
    fn member_is_healthy_when_it_says_so() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let server = std::thread::spawn(move || {
            for body in [r#"{"health":"false"}"#, r#"{"health": "true", "reason": ""}"#] {
                let (mut socket, _) = listener.accept().unwrap();
                let mut request = [0; 1024];
                assert!(socket.read(&mut request).unwrap() > 0, "it asks");
                write!(socket, "HTTP/1.1 200 OK\r\n\r\n{body}").unwrap();
            }
        });
        assert!(!is_healthy(address), "the member reports that it is not healthy");
        assert!(is_healthy(address), "the member reports that it is healthy");
        server.join().unwrap();
    }
}
