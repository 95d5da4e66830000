//! Decides when a slow client has held its view of the store for too long.
//!
//! A view keeps everything that is written after it, in memory or in segments. That costs nothing
//! until a compaction drops it from the store. A client may then keep as much again as the store
//! had when its response began.

use std::time::Duration;

use member::Handle;
use mvcc::Revision;
use replica::Published;
use tokio::time::sleep;

/// Size that a view may keep unless memory is short, in bytes.
const KEPT_BYTES_MIN: u64 = 128 << 20;

/// Size that it may keep even then, in bytes.
const SHORT_BYTES_MIN: u64 = 1 << 20;

/// Memory of a change besides its key and value, in bytes.
const CHANGE_BYTES: u64 = 200;

/// Time between two checks.
const INTERVAL: Duration = Duration::from_millis(250);

/// How much had been written at a revision.
#[derive(Clone, Copy, Debug)]
struct Mark {
    revision: Revision,
    written_bytes: u64,
}

impl Mark {
    fn of(published: &Published) -> Mark {
        let tally = published.tally;
        let written_bytes = tally.put_bytes + (tally.puts + tally.deletes) * CHANGE_BYTES;
        Mark { revision: published.view.revision(), written_bytes }
    }

    /// Estimates how many of the bytes written between this mark and `now` are compacted.
    fn compacted_bytes(self, now: Mark, compacted: Option<Revision>) -> u64 {
        let since = |revision: Revision| u128::from(revision.0.saturating_sub(self.revision.0));
        let written = u128::from(now.written_bytes.saturating_sub(self.written_bytes));
        let part = (written * compacted.map_or(0, since)).checked_div(since(now.revision));
        u64::try_from(part.unwrap_or(0)).unwrap_or(u64::MAX)
    }
}

/// Returns a future that is ready once a view of the current state keeps too much alive.
pub(crate) fn outgrown(handle: &Handle) -> impl Future<Output = ()> + Send + use<> {
    let (handle, published) = (handle.clone(), handle.published());
    let (begun, sizes) = (Mark::of(&published), published.view.sizes());
    let compacted = published.view.compacted();
    let bytes_max = KEPT_BYTES_MIN.max((sizes.live_bytes + sizes.past_bytes) as u64);
    let is_too_much = move || {
        let now = handle.published();
        let written = Mark::of(&now).written_bytes.abs_diff(begun.written_bytes);
        let is_old = SHORT_BYTES_MIN < written || now.view.compacted() != compacted;
        bytes_max < begun.compacted_bytes(Mark::of(&now), now.view.compacted())
            || (is_old && handle.bulk().clients().room().is_critical)
    };
    async move {
        while !is_too_much() {
            sleep(INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn view_keeps_only_what_is_both_later_and_compacted() {
        let mark = |revision, written_bytes| Mark { revision: Revision(revision), written_bytes };
        let (begun, now) = (mark(100, 5_000), mark(200, 6_000));
        for (compacted, bytes) in [(None, 0), (Some(90), 0), (Some(125), 250), (Some(200), 1_000)] {
            assert_eq!(begun.compacted_bytes(now, compacted.map(Revision)), bytes, "{compacted:?}");
        }
        assert_eq!(begun.compacted_bytes(begun, Some(Revision(100))), 0);
        // The counts begin again with a snapshot from the leader.
        assert_eq!(begun.compacted_bytes(mark(900, 10), Some(Revision(900))), 0);
    }
}
