//! Limits for connections.

use std::time::Duration;

use crate::gateway::Gateway;

/// Limits for connections. The defaults are etcd's, where etcd has such a limit.
#[derive(Clone, Debug)]
pub struct Options {
    /// Maximum number of concurrent calls on one connection.
    pub concurrent_streams_max: u32,
    /// Time without incoming data after which a connection is checked with a ping. `None` for
    /// never.
    pub keepalive_interval: Option<Duration>,
    /// Time after which a connection is closed if the ping is not answered.
    pub keepalive_timeout: Duration,
    /// Time limit for the TLS handshake and the beginning of HTTP/2. With HTTP/1, also the time
    /// limit for the headers of each request.
    pub opening_timeout: Duration,
    /// Maximum number of connections. Further ones are closed at once. `None` for no limit.
    pub connections_max: Option<usize>,
    /// Total length of the long requests in progress, in bytes. Further ones wait.
    pub request_bytes_max: usize,
    /// Maximum length of a compressed message, and of what it expands to, in bytes.
    pub message_bytes_max: usize,
    /// Maximum memory for the calls of one connection, in bytes.
    pub connection_bytes_max: usize,
    /// Maximum memory for the calls of all connections, in bytes.
    pub total_bytes_max: usize,
    /// The JSON gateway. `None` if it is off.
    pub gateway: Option<Gateway>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            concurrent_streams_max: u32::MAX,
            keepalive_interval: Some(Duration::from_secs(2 * 60 * 60)),
            keepalive_timeout: Duration::from_secs(20),
            opening_timeout: Duration::from_secs(20),
            connections_max: None,
            request_bytes_max: 64 << 20,
            message_bytes_max: 2 << 20,
            connection_bytes_max: 128 << 20,
            total_bytes_max: 1 << 30,
            gateway: None,
        }
    }
}
