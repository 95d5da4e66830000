//! Metrics of the traffic with other members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metrics::{Counter, Gauge, Histogram, Page, Type, Unit};
use parking_lot::RwLock;

/// Metrics of the traffic with other members.
#[derive(Debug, Default)]
pub struct NetworkMetrics {
    peers: RwLock<BTreeMap<u64, Arc<PeerMetrics>>>,
}

/// Metrics of the traffic with one other member.
#[derive(Debug)]
pub struct PeerMetrics {
    /// Number of connections: zero or one.
    pub connected: Gauge,
    /// Number of lost connections.
    pub disconnected: Counter,
    /// Bytes sent to the member.
    pub sent_bytes: Counter,
    /// Bytes received from the member.
    pub received_bytes: Counter,
    /// Messages that could not be sent.
    pub sent_failures: Counter,
    /// Received messages that could not be decoded.
    pub received_failures: Counter,
    /// Time from sending a message to its acknowledgement.
    pub round_trip: Histogram,
    /// By how many milliseconds the member's clock differs from this one's.
    pub clock_skew_millis: Gauge,
    /// Snapshots for the member.
    pub sent_snapshots: TransferMetrics,
    /// Snapshots from the member.
    pub received_snapshots: TransferMetrics,
}

/// Metrics of the snapshots that travel in one direction.
#[derive(Debug)]
pub struct TransferMetrics {
    successes: Counter,
    failures: Counter,
    under_way: Gauge,
    /// Durations of the successful transfers.
    time: Histogram,
}

/// A transfer that is under way. If it is dropped without a success, it counts as failed.
pub(crate) struct Transfer<'m> {
    metrics: &'m TransferMetrics,
    began: Instant,
    is_success: bool,
}

impl TransferMetrics {
    fn new() -> TransferMetrics {
        let (successes, failures, under_way) = Default::default();
        let time = Histogram::doubling(Unit::Seconds, 0.1, 10);
        TransferMetrics { successes, failures, under_way, time }
    }

    /// Counts a transfer that begins now.
    pub(crate) fn begin(&self) -> Transfer<'_> {
        self.under_way.increment();
        Transfer { metrics: self, began: Instant::now(), is_success: false }
    }
}

impl Transfer<'_> {
    pub(crate) fn end(mut self, is_success: bool) {
        self.is_success = is_success;
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        self.metrics.under_way.decrement();
        if self.is_success {
            self.metrics.time.observe(self.began.elapsed());
            self.metrics.successes.increment();
        } else {
            self.metrics.failures.increment();
        }
    }
}

impl PeerMetrics {
    fn new() -> PeerMetrics {
        PeerMetrics {
            connected: Gauge::default(),
            disconnected: Counter::default(),
            sent_bytes: Counter::default(),
            received_bytes: Counter::default(),
            sent_failures: Counter::default(),
            received_failures: Counter::default(),
            round_trip: Histogram::doubling(Unit::Seconds, 0.0001, 16),
            clock_skew_millis: Gauge::default(),
            sent_snapshots: TransferMetrics::new(),
            received_snapshots: TransferMetrics::new(),
        }
    }
}

/// Labels of a series about another member.
#[derive(Clone, Copy)]
enum Direction {
    To,
    From,
    Between,
}

impl NetworkMetrics {
    /// Returns the metrics of another member, and adds them to the page. Call it once per
    /// connection, not for each message.
    #[must_use]
    pub fn peer(&self, id: u64) -> Arc<PeerMetrics> {
        if let Some(peer) = self.peers.read().get(&id) {
            return peer.clone();
        }
        self.peers.write().entry(id).or_insert_with(|| Arc::new(PeerMetrics::new())).clone()
    }

    /// Removes the metrics of a removed member from the page.
    pub fn forget_peer(&self, id: u64) {
        self.peers.write().remove(&id);
    }

    pub(super) fn describe(&self, page: &mut Page, local: u64) {
        let series = PeerSeries {
            local: format!("{local:x}"),
            peers: self
                .peers
                .read()
                .iter()
                .map(|(id, peer)| (format!("{id:x}"), peer.clone()))
                .collect(),
        };
        series.describe_traffic(page);
        series.describe_snapshots(page);
        let skews = series.peers.iter().map(|(_, peer)| peer.clock_skew_millis.value());
        page.fraction(
            "holdfast_peer_clock_skew_seconds",
            Type::Gauge,
            "Largest difference between the clock of this member and that of a peer.",
            Duration::from_millis(skews.max().unwrap_or(0)).as_secs_f64(),
        );
    }
}

/// Metrics of all other members at the time of a scrape.
struct PeerSeries {
    local: String,
    peers: Vec<(String, Arc<PeerMetrics>)>,
}

impl PeerSeries {
    fn describe_traffic(&self, page: &mut Page) {
        use Direction::{Between, From, To};
        self.gauges(page, "active_peers", "Connected members.", Between, |p| &p.connected);
        let help = "Lost connections to a member.";
        self.counters(page, "disconnected_peers_total", help, Between, |p| &p.disconnected);
        self.counters(page, "peer_sent_bytes_total", "Bytes sent to members.", To, |p| {
            &p.sent_bytes
        });
        let help = "Bytes received from members.";
        self.counters(page, "peer_received_bytes_total", help, From, |p| &p.received_bytes);
        let help = "Messages that could not be sent.";
        self.counters(page, "peer_sent_failures_total", help, To, |p| &p.sent_failures);
        let help = "Messages that could not be decoded.";
        self.counters(page, "peer_received_failures_total", help, From, |p| &p.received_failures);
        let help = "Time from sending a message to its acknowledgement, in seconds.";
        self.histograms(page, "peer_round_trip_time_seconds", help, To, |p| &p.round_trip);
    }

    fn describe_snapshots(&self, page: &mut Page) {
        use Direction::{From, To};
        let help = "Snapshots sent to members.";
        self.counters(page, "snapshot_send_success", help, To, |p| &p.sent_snapshots.successes);
        let help = "Snapshots that could not be sent.";
        self.counters(page, "snapshot_send_failures", help, To, |p| &p.sent_snapshots.failures);
        let help = "Snapshots being sent.";
        self.gauges(page, "snapshot_send_inflights_total", help, To, |p| {
            &p.sent_snapshots.under_way
        });
        let (name, help) =
            ("snapshot_send_total_duration_seconds", "Time to send a snapshot, in seconds.");
        self.histograms(page, name, help, To, |p| &p.sent_snapshots.time);
        let help = "Snapshots received from members.";
        self.counters(page, "snapshot_receive_success", help, From, |p| {
            &p.received_snapshots.successes
        });
        let help = "Snapshots that could not be received.";
        self.counters(page, "snapshot_receive_failures", help, From, |p| {
            &p.received_snapshots.failures
        });
        let help = "Snapshots being received.";
        self.gauges(page, "snapshot_receive_inflights_total", help, From, |p| {
            &p.received_snapshots.under_way
        });
        let (name, help) =
            ("snapshot_receive_total_duration_seconds", "Time to receive a snapshot, in seconds.");
        self.histograms(page, name, help, From, |p| &p.received_snapshots.time);
    }

    fn counters(
        &self,
        page: &mut Page,
        name: &str,
        help: &str,
        direction: Direction,
        counter: fn(&PeerMetrics) -> &Counter,
    ) {
        self.family(page, Type::Counter, (name, help), direction, |page, name, labels, peer| {
            page.series(name, labels, counter(peer).value());
        });
    }

    fn gauges(
        &self,
        page: &mut Page,
        name: &str,
        help: &str,
        direction: Direction,
        gauge: fn(&PeerMetrics) -> &Gauge,
    ) {
        self.family(page, Type::Gauge, (name, help), direction, |page, name, labels, peer| {
            page.series(name, labels, gauge(peer).value());
        });
    }

    fn histograms(
        &self,
        page: &mut Page,
        name: &str,
        help: &str,
        direction: Direction,
        histogram: fn(&PeerMetrics) -> &Histogram,
    ) {
        self.family(page, Type::Histogram, (name, help), direction, |page, name, labels, peer| {
            page.buckets(name, labels, histogram(peer));
        });
    }

    fn family(
        &self,
        page: &mut Page,
        metric: Type,
        (name, help): (&str, &str),
        direction: Direction,
        write: impl Fn(&mut Page, &str, &[(&str, &str)], &PeerMetrics),
    ) {
        let name = format!("etcd_network_{name}");
        page.family(&name, metric, help);
        for (id, peer) in &self.peers {
            match direction {
                Direction::To => write(page, &name, &[("To", id)], peer),
                Direction::From => write(page, &name, &[("From", id)], peer),
                Direction::Between => {
                    write(page, &name, &[("Local", &self.local), ("Remote", id)], peer);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_member_is_not_shown() {
        let network = NetworkMetrics::default();
        network.peer(7).sent_bytes.add(5);
        network.forget_peer(7);
        let mut page = Page::default();
        network.describe(&mut page, 1);
        assert!(!page.into_text().contains("\"7\""));
    }
}
