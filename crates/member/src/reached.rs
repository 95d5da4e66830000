//! How long each peer has been connected.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raft::MemberId;

/// The connected peers, and since when each is connected.
#[derive(Debug, Default)]
pub(crate) struct Reached {
    since: Mutex<BTreeMap<u64, Instant>>,
}

impl Reached {
    /// Records which peers are connected now. Called at every tick.
    pub(crate) fn update(&self, connected: impl Iterator<Item = MemberId>) {
        let mut since = self.since.lock();
        let before = std::mem::take(&mut *since);
        let now = Instant::now();
        since.extend(connected.map(|peer| (peer.0, before.get(&peer.0).copied().unwrap_or(now))));
    }

    /// Returns how long a peer has been connected. `None` if it is not.
    pub(crate) fn duration(&self, peer: u64) -> Option<Duration> {
        self.since.lock().get(&peer).map(Instant::elapsed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_that_breaks_begins_again() {
        let reached = Reached::default();
        reached.update([MemberId(1), MemberId(2)].into_iter());
        let first = reached.since.lock()[&1];
        reached.update([MemberId(1)].into_iter());
        assert_eq!(reached.since.lock()[&1], first, "the start of a lasting connection changed");
        assert!(reached.duration(1).is_some() && reached.duration(2).is_none());
        reached.update(std::iter::empty());
        reached.update([MemberId(1)].into_iter());
        assert!(
            first < reached.since.lock()[&1],
            "a new connection has the start of the previous one"
        );
    }
}
