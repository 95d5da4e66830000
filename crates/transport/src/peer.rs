//! The client at the other end of a connection.

use std::fmt;
use std::net::SocketAddr;

use tls::Identity;

/// The client at the other end of a connection. Every request has it as an `Arc<Peer>` among its
/// extensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The client's address.
    pub remote: Remote,
    /// The identity in the client's certificate. `None` without TLS, and if no certificate was
    /// requested.
    pub identity: Option<Identity>,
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
