//! Accepts client connections, assigns them to shards, and shuts them down.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tls::ServerTls;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::connection::{self, Common, Phase};
use crate::counters::ClientMetrics;
use crate::limit::Limit;
use crate::listener::{Address, Listener, Security, Serves};
use crate::memory::{Memory, PROGRESS_BYTES, Use};
use crate::options::Options;
use crate::pages::Pages;
use crate::peer::Remote;
use crate::refusals::Refusals;
use crate::routes::Routes;
use crate::shards::{ShardId, Shards};
use crate::slices::sliced;
use crate::socket::Socket;
use crate::spans::Spans;

/// Pause after a failed accept: the system lacks a resource that ending connections free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Everything that a server needs to start.
pub struct Plan<'a> {
    /// The listening addresses, from [`crate::bind`].
    pub listeners: Vec<Listener>,
    /// The threads that serve the connections.
    pub shards: Arc<Shards>,
    /// Creates the services of a shard. Called once for each shard.
    pub routes: &'a dyn Fn(ShardId) -> Routes,
    /// The HTTP pages, for requests that are not gRPC calls.
    pub pages: Arc<Pages>,
    /// The certificates. May be `None` if no listener uses TLS.
    pub tls: Option<Arc<ServerTls>>,
    /// Metrics of connections and their traffic.
    pub metrics: Arc<ClientMetrics>,
    /// Limits for connections.
    pub options: Options,
    /// Sends spans of calls to a collector. `None` if tracing is off.
    pub spans: Option<Arc<Spans>>,
    /// Becomes true when the member can serve clients. Until then, their connections wait in the
    /// kernel's queue, as in etcd, and clients use another member. Addresses that serve only HTTP
    /// pages do not wait.
    pub opened: watch::Receiver<bool>,
}

/// A running server. Dropping it ends all connections at once.
pub struct Server {
    phase: watch::Sender<Phase>,
    accepting: Vec<JoinHandle<()>>,
    addresses: Vec<Bound>,
    /// Returns `None` when the last connection has ended.
    alive: mpsc::Receiver<()>,
    metrics: Arc<ClientMetrics>,
    /// Keeps the threads running as long as the server.
    _shards: Arc<Shards>,
}

/// An address that a server listens on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The address as configured.
    pub at: Address,
    /// The actual address. `None` for a Unix socket.
    pub address: Option<SocketAddr>,
    /// Whether it uses TLS.
    pub security: Security,
    /// The kinds of requests that it serves.
    pub serves: Serves,
}

/// How a server ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// All calls in progress were finished.
    Finished,
    /// Some calls were dropped.
    Dropped,
}

/// Accepts the connections of one listener.
struct Acceptor {
    listener: Listener,
    shards: Arc<Shards>,
    /// State for connections, by shard.
    common: Vec<Arc<Common>>,
    options: Options,
    refusals: Arc<Refusals>,
    phase: watch::Receiver<Phase>,
    opened: watch::Receiver<bool>,
    alive: mpsc::Sender<()>,
}

/// Starts to accept connections, on the current runtime.
#[must_use]
pub fn serve(plan: Plan<'_>) -> Server {
    let Plan { listeners, shards, routes, pages, tls, metrics, options, spans, opened } = plan;
    let (phase, phase_seen) = watch::channel(Phase::Serving);
    let (alive_held, alive) = mpsc::channel(1);
    let (memory, mut phases) = (Arc::clone(&options.memory), phase_seen.clone());
    tokio::spawn(async move {
        tokio::select! {
            () = memory.reclaim() => {}
            _ = phases.wait_for(|phase| *phase == Phase::Closed) => {}
        }
    });
    let routes: Vec<Arc<Routes>> = shards.ids().map(|id| Arc::new(routes(id))).collect();
    let mut addresses = Vec::new();
    let mut accepting = Vec::new();
    let refusals = Arc::new(Refusals::of_clients());
    for listener in listeners {
        addresses.push(Bound {
            at: listener.at.clone(),
            address: listener.address(),
            security: listener.security,
            serves: listener.serves,
        });
        let common = routes.iter().map(|routes| {
            Arc::new(Common {
                security: listener.security,
                serves: listener.serves,
                tls: tls.clone(),
                routes: Arc::clone(routes),
                pages: Arc::clone(&pages),
                metrics: Arc::clone(&metrics),
                options: options.clone(),
                phase: phase_seen.clone(),
                spans: spans.clone(),
                at: listener.at.clone(),
                refusals: Arc::clone(&refusals),
            })
        });
        let acceptor = Acceptor {
            common: common.collect(),
            listener,
            shards: Arc::clone(&shards),
            options: options.clone(),
            refusals: Arc::clone(&refusals),
            phase: phase_seen.clone(),
            opened: opened.clone(),
            alive: alive_held.clone(),
        };
        accepting.push(tokio::spawn(acceptor.run()));
    }
    Server { phase, accepting, addresses, alive, metrics, _shards: shards }
}

impl Acceptor {
    async fn run(mut self) {
        if matches!(self.listener.serves, Serves::All | Serves::Calls) {
            tokio::select! {
                // An error means that the member stops before it could serve clients.
                _ = self.opened.wait_for(|is_open| *is_open) => {}
                _ = self.phase.wait_for(|phase| *phase != Phase::Serving) => return,
            }
        }
        loop {
            let accepted = tokio::select! {
                accepted = accept(&self.listener, &self.options.memory) => accepted,
                _ = self.phase.wait_for(|phase| *phase != Phase::Serving) => return,
            };
            let result = match accepted {
                Ok((socket, remote)) => self.admit(socket, remote),
                Err(error) => Err(error),
            };
            if let Err(error) = result {
                warn!(place = %self.listener.at, %error, "cannot accept connections");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }

    fn admit(&self, socket: Socket, remote: Remote) -> io::Result<()> {
        let extra = match self.listener.serves {
            Serves::All | Serves::Calls => 0,
            Serves::Pages | Serves::Metrics => connection::MONITORING_CONNECTIONS,
        };
        let limit = "the limit of open files (ulimit -n, or LimitNOFILE of systemd)";
        let max = self.options.connections_max.unwrap_or(usize::MAX).saturating_add(extra);
        if max <= self.shards.connections_len() {
            Limit::OpenFiles.count();
            self.refusals.warn_full(&self.listener.at, max, limit);
            return Ok(());
        }
        let (id, assignment) = self.shards.assign();
        let common = Arc::clone(&self.common[id.0]);
        let alive = self.alive.clone();
        let socket = socket.detach()?;
        let charge =
            self.options.memory.account().count(Use::Connection, connection::OPENING_BYTES);
        self.shards.run(id, async move {
            let account = Arc::clone(charge.account());
            let serving = pin!(connection::serve(socket, remote, charge, &common));
            match Arc::clone(&account).enter(sliced(serving, &account.is_queued)).await {
                Err(error) if error.is_refusal() => {
                    common.refusals.warn(&common.at, remote, &error.to_string());
                }
                Err(error) => debug!(%remote, error = %Chain(&error), "connection ended"),
                Ok(()) => {}
            }
            drop((assignment, alive));
        });
        Ok(())
    }
}

/// Accepts the next connection. Without memory, clients wait in the kernel's queue until idle
/// connections are closed.
async fn accept(listener: &Listener, memory: &Memory) -> io::Result<(Socket, Remote)> {
    let accepted = listener.accept().await?;
    // Probes are slowed down, but never held back.
    let is_for_pages = matches!(listener.serves, Serves::Pages | Serves::Metrics);
    while !memory.admits_connection() {
        sleep(ACCEPT_PAUSE).await;
        if is_for_pages {
            break;
        }
    }
    Ok(accepted)
}

/// Displays an error with all its causes.
struct Chain<'a>(&'a dyn std::error::Error);

impl std::fmt::Display for Chain<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)?;
        let mut cause = self.0.source();
        while let Some(error) = cause {
            write!(f, ": {error}")?;
            cause = error.source();
        }
        Ok(())
    }
}

impl Server {
    /// Returns the listening addresses.
    #[must_use]
    pub fn addresses(&self) -> &[Bound] {
        &self.addresses
    }

    /// Stops accepting connections and asks clients to disconnect. When this returns, the addresses
    /// are free again. Calls in progress continue until [`Server::shutdown`].
    pub async fn close(&mut self) {
        self.phase.send_replace(Phase::Closing);
        for accepting in self.accepting.drain(..) {
            // The task ends when it sees the new phase, and closes its socket.
            let _ = accepting.await;
        }
    }

    /// Closes the server, waits up to `patience` for calls to finish, and drops the rest. It waits
    /// up to four times as long while clients still read their answers.
    pub async fn shutdown(mut self, patience: Duration) -> Shutdown {
        self.close().await;
        let mut finished = false;
        for _ in 0..4 {
            let sent = self.metrics.sent_bytes.value();
            // Nothing is ever sent: this returns when the last sender is dropped.
            finished = timeout(patience, self.alive.recv()).await.is_ok();
            if finished || self.metrics.sent_bytes.value() - sent < PROGRESS_BYTES as u64 {
                break;
            }
        }
        self.phase.send_replace(Phase::Closed);
        if finished {
            return Shutdown::Finished;
        }
        self.alive.recv().await;
        Shutdown::Dropped
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.phase.send_replace(Phase::Closed);
    }
}
