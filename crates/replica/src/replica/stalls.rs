//! Finds the followers that answer the leader but store nothing, as one with a hung disk does.

use std::collections::BTreeMap;

use raft::{Index, MemberId, Status};

/// A follower that lacks committed entries is stalled if it stores none for this long, in
/// milliseconds.
const STALL_MILLIS: u64 = 5_000;

/// The followers that lack committed entries.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// The last index that each has stored, and for how many milliseconds it has not changed.
    behind: BTreeMap<MemberId, (Index, u64)>,
}

impl Stalls {
    pub(super) fn on_tick(&mut self, status: &Status, tick_millis: u64) {
        let behind = status.members.iter().filter(|member| member.matched < status.committed);
        let aged = behind.map(|member| {
            let same = self.behind.get(&member.id).filter(|(stored, _)| *stored == member.matched);
            (member.id, (member.matched, same.map_or(0, |(_, millis)| millis + tick_millis)))
        });
        self.behind = aged.collect();
    }

    pub(super) fn is_stalled(&self, id: MemberId) -> bool {
        self.behind.get(&id).is_some_and(|(_, millis)| STALL_MILLIS <= *millis)
    }
}
