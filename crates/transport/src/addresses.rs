//! Converts settings to the transport's addresses and options for clients.

use settings::{Config, MemberUrls};

use crate::{Gateway, Listen, Options, Serves, Sharing, descriptors};

/// Returns the addresses to listen on for clients, HTTP and metrics.
pub fn client_listeners(urls: &MemberUrls) -> Vec<Listen> {
    // With separate URLs for HTTP, the client URLs serve only gRPC.
    let at_clients = if urls.listen_client_http.is_empty() { Serves::All } else { Serves::Calls };
    let sharing = if urls.sockets.reuse_port { Sharing::Shared } else { Sharing::Alone };
    let listen = |url, serves| Listen::at(url, serves, sharing);
    let clients = urls.listen_client.iter().map(|url| listen(url, at_clients));
    let http = urls.listen_client_http.iter().map(|url| listen(url, Serves::Pages));
    let metrics = urls.listen_metrics.iter().map(|url| listen(url, Serves::Metrics));
    clients.chain(http).chain(metrics).collect()
}

/// Number of descriptors reserved for the log, snapshots and peers, as in etcd.
const KEPT_DESCRIPTORS: usize = 150;

/// Length that a JSON document may have in addition to twice the limit for requests, in bytes.
const JSON_BYTES: usize = 64 << 10;

/// Returns the options for clients' connections.
pub fn options(config: &Config) -> Options {
    let limits = &config.limits;
    let defaults = Options::default();
    let message_bytes_max = limits.request_bytes + GRPC_OVERHEAD_BYTES;
    // A request to the gateway is in memory as JSON and as a message.
    let connection_bytes_max = defaults.connection_bytes_max.max(8 * message_bytes_max);
    Options {
        message_bytes_max,
        connection_bytes_max,
        total_bytes_max: defaults.total_bytes_max.max(4 * connection_bytes_max),
        concurrent_streams_max: limits.concurrent_streams,
        keepalive_interval: limits.keepalive_interval,
        keepalive_timeout: limits.keepalive_timeout.unwrap_or(defaults.keepalive_timeout),
        connections_max: Some(connections_max(descriptors::limit(), descriptors::open_len())),
        // Base64 needs a third more than the bytes, and each field its name.
        gateway: config
            .json_gateway
            .then(|| Gateway { document_bytes_max: 2 * limits.request_bytes + JSON_BYTES }),
        ..defaults
    }
}

/// Number of bytes by which a request may exceed its limit in gRPC, so that the service can refuse
/// it with etcd's text.
pub const GRPC_OVERHEAD_BYTES: usize = 512 * 1024;

/// Returns the maximum number of client connections for a process with at most `limit` descriptors,
/// of which `open` are in use before the first client connects.
fn connections_max(limit: u64, open: usize) -> usize {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    // If the limit is very low, clients get half of it.
    limit - (open + KEPT_DESCRIPTORS).min(limit / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_descriptors_for_the_log_and_for_peers() {
        assert_eq!(connections_max(1024, 30), 844);
        assert_eq!(connections_max(128, 30), 64);
        assert_eq!(connections_max(u64::MAX, 30), usize::MAX - 180);
    }
}
