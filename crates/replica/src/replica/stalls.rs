//! Finds the members that run but store nothing, as one with a hung disk does.

use std::collections::BTreeMap;

use raft::{Index, MemberId, Status};

/// A member that lacks committed entries is stalled if it stores none for this long, in
/// milliseconds.
const STALL_MILLIS: u64 = 5_000;

/// The members whose disks lack committed entries. The leader can be one of them.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// The last index that each has stored, and for how many milliseconds it has not changed.
    behind: BTreeMap<MemberId, (Index, u64)>,
}

impl Stalls {
    pub(super) fn on_tick(&mut self, status: &Status, tick_millis: u64) {
        let followers = status.members.iter().map(|member| (member.id, member.matched));
        let all = followers.chain([(status.id, status.durable)]);
        let aged = all.filter(|(_, stored)| *stored < status.committed).map(|(id, stored)| {
            let same = self.behind.get(&id).filter(|(before, _)| *before == stored);
            (id, (stored, same.map_or(0, |(_, millis)| millis + tick_millis)))
        });
        self.behind = aged.collect();
    }

    pub(super) fn is_stalled(&self, id: MemberId) -> bool {
        self.behind.get(&id).is_some_and(|(_, millis)| STALL_MILLIS <= *millis)
    }
}
