//! What is known about damaged segments, and about the requests for their records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mvcc::{Change, Segment, View};
use raft::MemberId;

use crate::segment_files::SegmentDir;
use crate::status::Replaced;

/// The maximum number of changes in a request.
pub(crate) const WANTED_MAX: usize = 1024;

/// The number of replaced segments that the status describes.
const REPLACED_MAX: usize = 64;

/// What is known about damage, as of the last tick.
#[derive(Debug, Default)]
pub(crate) struct Repair {
    lost_len: usize,
    damage: Option<Arc<str>>,
    replaced: Vec<Replaced>,
    /// The checksums of damaged segments that the store has dropped, and a checkpoint may name.
    spoiled: BTreeSet<u64>,
    /// The number of ticks for which this member has led with lost records.
    led_ticks: u32,
    /// Whether a job reads records for another member.
    is_answering: bool,
    /// The last change that each member was asked for. The next request continues after it, because
    /// a member may lack the first ones.
    asked: BTreeMap<MemberId, Change>,
}

impl Repair {
    /// Chooses the lost records to ask a member for.
    pub(crate) fn next_request(&mut self, peer: MemberId, mut lost: Vec<Change>) -> Vec<Change> {
        lost.sort_unstable();
        let asked = self.asked.get(&peer);
        let first = lost.partition_point(|change| Some(change) <= asked);
        lost.rotate_left(first);
        lost.truncate(WANTED_MAX);
        self.asked.extend(lost.last().map(|last| (peer, *last)));
        lost.sort_unstable();
        lost
    }

    pub(crate) fn lost_len(&self) -> usize {
        self.lost_len
    }

    pub(crate) fn damage(&self) -> Option<Arc<str>> {
        self.damage.clone()
    }

    pub(crate) fn replaced(&self) -> Vec<Replaced> {
        self.replaced.clone()
    }

    /// Counts a tick in which the member leads with lost records, and returns their number.
    pub(crate) fn count_led_tick(&mut self) -> u32 {
        self.led_ticks = self.led_ticks.saturating_add(1);
        self.led_ticks
    }

    /// Sets whether a job reads records for another member. Returns whether one did.
    pub(crate) fn set_answering(&mut self, is_answering: bool) -> bool {
        std::mem::replace(&mut self.is_answering, is_answering)
    }

    pub(super) fn set_damage(&mut self, damage: Option<Arc<str>>) {
        self.damage = damage;
    }

    pub(super) fn set_lost_len(&mut self, len: usize) {
        self.lost_len = len;
        if len == 0 {
            self.led_ticks = 0;
        }
    }

    pub(super) fn is_spoiled(&self, checksum: u64) -> bool {
        self.spoiled.contains(&checksum)
    }

    /// Forgets the damaged segments that no checkpoint names.
    pub(super) fn forget_spoiled(&mut self, is_named: impl Fn(&u64) -> bool) {
        self.spoiled.retain(is_named);
    }

    /// Records which of these segments the store no longer has.
    pub(super) fn note_replaced(
        &mut self,
        damaged: &[Arc<Segment>],
        view: &View,
        dir: &SegmentDir,
    ) {
        let now = view.segments();
        for old in damaged.iter().filter(|old| !now.iter().any(|it| Arc::ptr_eq(it, old))) {
            if now.iter().all(|segment| segment.checksum() != old.checksum()) {
                self.spoiled.insert(old.checksum());
            }
            let number = self.replaced.last().map_or(1, |last| last.number + 1);
            let damage = dir.describe(old);
            self.replaced.extend(damage.map(|damage| Replaced { number, damage }));
        }
        self.replaced.drain(..self.replaced.len().saturating_sub(REPLACED_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_member_is_asked_for_all_lost_records_although_none_answers() {
        let lost = Vec::from_iter((0..2500).map(|sub| Change { revision: mvcc::Revision(7), sub }));
        let (mut repair, mut asked) = (Repair::default(), BTreeSet::new());
        for peer in [1, 2, 3].repeat(3) {
            let wanted = repair.next_request(MemberId(peer), lost.clone());
            assert_eq!(wanted.len(), WANTED_MAX);
            asked.extend(wanted.into_iter().map(|change| (peer, change)));
        }
        assert_eq!(asked.len(), 3 * lost.len());
    }
}
