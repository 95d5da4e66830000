//! The client at the other end of a connection.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use tls::Identity;
use tokio::sync::Notify;

/// The client at the other end of a connection. Every request has it as an `Arc<Peer>` among its
/// extensions.
#[derive(Debug)]
pub struct Peer {
    /// The client's address.
    pub remote: Remote,
    /// The identity in the client's certificate. `None` without TLS, and if no certificate was
    /// requested.
    pub identity: Option<Identity>,
    had_user: AtomicBool,
    pub(crate) reconnect: Notify,
}

impl Peer {
    /// Returns the client of a new connection.
    #[must_use]
    pub fn new(remote: Remote, identity: Option<Identity>) -> Peer {
        Peer { remote, identity, had_user: AtomicBool::new(false), reconnect: Notify::new() }
    }

    /// Returns whether its certificate has stood for an existing user in an earlier call.
    pub fn had_user(&self) -> bool {
        self.had_user.load(Ordering::Relaxed)
    }

    /// Records that its certificate stands for an existing user.
    pub fn record_user(&self) {
        self.had_user.store(true, Ordering::Relaxed);
    }

    /// Asks the client to open a new connection. Calls in progress go on.
    pub fn ask_to_reconnect(&self) {
        self.reconnect.notify_one();
    }
}

/// The address of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remote {
    /// An IP address and port.
    Tcp(SocketAddr),
    /// A Unix socket on this machine. Such clients have no address.
    Unix,
}

impl fmt::Display for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Remote::Tcp(address) => address.fmt(f),
            Remote::Unix => f.write_str("unix"),
        }
    }
}
