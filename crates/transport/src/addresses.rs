//! Converts settings to the transport's addresses and options for clients.

use std::sync::Arc;
use std::time::Duration;

use settings::{Config, MemberUrls};

use crate::{Gateway, Listen, Memory, Options, Serves, Sharing, descriptors};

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
pub fn options(config: &Config, memory: Arc<Memory>) -> Options {
    let limits = &config.limits;
    let needed = descriptors::open_len() + KEPT_DESCRIPTORS + segments_max(limits.quota_bytes);
    Options {
        message_bytes_max: limits.request_bytes + GRPC_OVERHEAD_BYTES,
        memory,
        concurrent_streams_max: limits.concurrent_streams,
        keepalive_interval: limits.keepalive_interval,
        keepalive_timeout: limits.keepalive_timeout.unwrap_or(Duration::MAX),
        connections_max: Some(connections_max(descriptors::limit(), needed)),
        // Base64 needs a third more than the bytes, and each field its name.
        gateway: config
            .json_gateway
            .then(|| Gateway { document_bytes_max: 2 * limits.request_bytes + JSON_BYTES }),
        ..Options::default()
    }
}

/// Number of bytes by which a request may exceed its limit in gRPC, so that the service can refuse
/// it with etcd's text.
pub const GRPC_OVERHEAD_BYTES: usize = 512 * 1024;

/// Returns how many segments a member may have open: about 128 while they are small, or three times
/// the quota in files of 64 MiB. It has twice as many while it is fed.
fn segments_max(quota_bytes: u64) -> usize {
    // Without a quota, there is room for 100 GiB.
    let bytes = if quota_bytes == 0 { 100 << 30 } else { quota_bytes };
    usize::try_from(2 * (128 + 3 * (bytes >> 26))).unwrap_or(usize::MAX / 2)
}

/// Returns the maximum number of client connections for a process with at most `limit` descriptors,
/// of which the member itself needs `needed`.
fn connections_max(limit: u64, needed: usize) -> usize {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    // If the limit is very low, clients get a quarter of it.
    limit - needed.min(limit / 4 * 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_descriptors_for_the_log_and_for_peers() {
        assert_eq!(connections_max(1024, 180 + segments_max(2 << 30)), 396);
        assert_eq!(connections_max(128, 180), 32);
        assert_eq!(connections_max(u64::MAX, 180), usize::MAX - 180);
    }
}
