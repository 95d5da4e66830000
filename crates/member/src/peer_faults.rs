//! Why members cannot reach each other, for the log and for probes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use settings::escaped;

/// Shortest and longest time until a persistent cause is logged again.
const REPEAT_AFTER: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(3600));

/// Maximum number of remembered peers. It is limited because strangers can call under any ID.
const PEERS_MAX: usize = 64;

/// Maximum number of causes that are distinguished for one peer.
const CAUSES_MAX: usize = 16;

/// Why peers cannot be reached at present.
#[derive(Debug, Default)]
pub struct PeerFaults {
    by_peer: Mutex<BTreeMap<u64, PeerFault>>,
}

#[derive(Debug, Default)]
struct PeerFault {
    /// The last failure.
    reason: String,
    /// When each cause is to be logged again.
    causes: BTreeMap<String, Repeat>,
}

#[derive(Debug)]
struct Repeat {
    at: Instant,
    after: Duration,
}

impl PeerFaults {
    /// Records a failure. Returns whether to log it: each cause is logged at once, then after one
    /// minute, two minutes, and so on, up to once an hour.
    pub fn record(&self, peer: u64, reason: &str) -> bool {
        self.record_at(peer, reason, Instant::now())
    }

    fn record_at(&self, peer: u64, reason: &str, now: Instant) -> bool {
        let mut by_peer = self.by_peer.lock();
        if by_peer.len() >= PEERS_MAX && !by_peer.contains_key(&peer) {
            by_peer.clear();
        }
        let fault = by_peer.entry(peer).or_default();
        fault.reason = escaped(reason).into_owned();
        if fault.causes.len() >= CAUSES_MAX {
            fault.causes.clear();
        }
        // Some reasons contain a time or a count, which does not make them a different cause.
        let cause: String = reason.chars().filter(|c| !c.is_ascii_digit()).collect();
        let (shortest, longest) = REPEAT_AFTER;
        match fault.causes.get_mut(&cause) {
            Some(repeat) if now < repeat.at => false,
            Some(repeat) => {
                repeat.after = (repeat.after * 2).min(longest);
                repeat.at = now + repeat.after;
                true
            }
            None => {
                fault.causes.insert(cause, Repeat { at: now + shortest, after: shortest });
                true
            }
        }
    }

    /// Forgets a peer that is reached again or is no longer a member.
    pub fn clear(&self, peer: u64) {
        self.by_peer.lock().remove(&peer);
    }

    /// Returns one line for each peer that cannot be reached, with the reason.
    pub fn lines(&self) -> Vec<String> {
        let by_peer = self.by_peer.lock();
        by_peer.iter().map(|(peer, fault)| format!("peer {peer:x}: {}", fault.reason)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_logged_at_once_and_then_rarely() {
        let faults = PeerFaults::default();
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        assert!(faults.record_at(7, "certificate expired 5 s ago", start));
        assert!(!faults.record_at(7, "certificate expired 6 s ago", after(1)));
        assert!(faults.record_at(7, "connection refused", after(2)), "it is another cause");
        assert!(!faults.record_at(7, "certificate expired 8 s ago", after(3)));
        assert!(faults.record_at(7, "certificate expired 65 s ago", after(60)));
        assert!(!faults.record_at(7, "certificate expired 125 s ago", after(120)));
        assert!(faults.record_at(7, "certificate expired 185 s ago", after(180)));
        assert!(faults.record_at(8, "connection refused", after(180)), "it is another peer");
    }

    #[test]
    fn reasons_are_safe_to_print() {
        let faults = PeerFaults::default();
        faults.record(1, "http://\u{1b}[31mred:1 cannot be reached");
        assert_eq!(faults.lines(), ["peer 1: http://\\u{1b}[31mred:1 cannot be reached"]);
    }

    #[test]
    fn peers_that_are_not_reached_are_listed_with_the_last_reason() {
        let faults = PeerFaults::default();
        faults.record(0xa, "connection refused");
        faults.record(0xa, "certificate expired");
        faults.record(0xb, "connection refused");
        assert_eq!(faults.lines(), ["peer a: certificate expired", "peer b: connection refused"]);
        faults.clear(0xa);
        assert_eq!(faults.lines(), ["peer b: connection refused"]);
    }
}
