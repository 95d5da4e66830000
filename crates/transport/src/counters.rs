//! Metrics of the traffic with clients.

use metrics::{Counter, Gauge, Page};

/// Metrics of the traffic with clients.
#[derive(Debug, Default)]
pub struct ClientMetrics {
    /// Bytes received from clients, over gRPC and JSON.
    pub(crate) received_bytes: Counter,
    /// Bytes sent to clients.
    pub(crate) sent_bytes: Counter,
    /// Open connections of clients.
    pub(crate) connections: Gauge,
}

impl ClientMetrics {
    /// Adds the metrics to the page.
    pub fn describe(&self, page: &mut Page) {
        let received = "Bytes received from clients.";
        page.counter(
            "etcd_network_client_grpc_received_bytes_total",
            received,
            &self.received_bytes,
        );
        let sent = "Bytes sent to clients.";
        page.counter("etcd_network_client_grpc_sent_bytes_total", sent, &self.sent_bytes);
        let connections = "Open connections of clients.";
        page.gauge("holdfast_client_connections", connections, &self.connections);
        crate::limit::Limit::describe(page);
    }
}
