//! Limits for connections.

use std::sync::Arc;
use std::time::Duration;

use crate::gateway::Gateway;
use crate::memory::Memory;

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
    /// Number of connections that there are descriptors for. Further ones are closed at once.
    pub connections_max: Option<usize>,
    /// Maximum length of a compressed message, and of what it expands to, in bytes.
    pub message_bytes_max: usize,
    /// The memory for connections and their calls.
    pub memory: Arc<Memory>,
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
            message_bytes_max: 2 << 20,
            memory: Memory::new(&::memory::Plan::default()),
            gateway: None,
        }
    }
}
