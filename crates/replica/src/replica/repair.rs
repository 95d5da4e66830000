//! Gets the records that this member cannot read from other members, and gives them theirs.
//!
//! The table of a segment has the CRC of each record, so any member may be asked, and a wrong
//! answer does no harm. Once all its records can be read, the next checkpoint replaces the damaged
//! file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use mvcc::{Change, Segment, Unreadable};
use raft::{EntryId, MemberId};

use super::Replica;
use super::upkeep::in_turn;
use crate::fault::Fault;
use crate::job::Job;
use crate::message::PeerMessage;
use crate::status::Replaced;

/// The time between two requests that nobody answers, in ticks.
const ASK_TICKS: u64 = 5;

/// The maximum number of changes in a request.
const WANTED_MAX: usize = 1024;

/// The number of replaced segments that the status describes.
const REPLACED_MAX: usize = 64;

/// What is known about damage, as of the last tick.
#[derive(Debug, Default)]
pub(super) struct Repair {
    pub(super) lost_len: usize,
    pub(super) damage: Option<Arc<str>>,
    pub(super) replaced: Vec<Replaced>,
    /// The checksums of damaged segments that the store has dropped, and a checkpoint may name.
    pub(super) spoiled: BTreeSet<u64>,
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
    fn next_request(&mut self, peer: MemberId, mut lost: Vec<Change>) -> Vec<Change> {
        lost.sort_unstable();
        let asked = self.asked.get(&peer);
        let first = lost.partition_point(|change| Some(change) <= asked);
        lost.rotate_left(first);
        lost.truncate(WANTED_MAX);
        self.asked.extend(lost.last().map(|last| (peer, *last)));
        lost.sort_unstable();
        lost
    }
}

impl Replica {
    /// Looks for damage, and asks the next member for lost records.
    pub(super) fn watch_damage(&mut self) {
        let mut segments = self.state_machine.view_now().segments().iter();
        self.repair.damage = segments.find_map(|it| self.snapshot_store.segments.describe(it));
        if self.backlog.is_executing() {
            return;
        }
        let lost = self.state_machine.store().lost();
        if self.repair.lost_len == 0 && !lost.is_empty() {
            self.suspect_others();
        }
        self.repair.lost_len = lost.len();
        if lost.is_empty() {
            self.repair.led_ticks = 0;
            return;
        }
        self.repair.led_ticks = self.repair.led_ticks.saturating_add(self.lead.is_some().into());
        if self.lead.is_some() && self.repair.led_ticks == 2 * self.options.core.election_ticks {
            // The repair takes long, and until then this member can neither feed others nor make
            // backups. It tries only once, because the others may be damaged too.
            let _no_successor = self.hand_over(None);
        }
        let members = self.core.membership().members();
        let peers: Vec<MemberId> = members.iter().copied().filter(|id| *id != self.id).collect();
        if self.now.is_multiple_of(ASK_TICKS)
            && let Some(peer) = in_turn(&peers, self.now / ASK_TICKS)
        {
            self.ask_for_records(*peer, lost);
        }
    }

    /// Returns the store's segments that are known to be damaged.
    pub(super) fn damaged_segments(&self) -> Vec<Arc<Segment>> {
        let segments = self.state_machine.view_now().segments().iter();
        segments.filter(|segment| segment.finding().is_some()).cloned().collect()
    }

    /// Records which of these segments the store no longer has.
    pub(super) fn note_replaced(&mut self, damaged: Vec<Arc<Segment>>) {
        let (now, repair) = (self.state_machine.view_now().segments(), &mut self.repair);
        for old in damaged.iter().filter(|old| !now.iter().any(|it| Arc::ptr_eq(it, old))) {
            if now.iter().all(|segment| segment.checksum() != old.checksum()) {
                repair.spoiled.insert(old.checksum());
            }
            let number = repair.replaced.last().map_or(1, |last| last.number + 1);
            let damage = self.snapshot_store.segments.describe(old);
            repair.replaced.extend(damage.map(|damage| Replaced { number, damage }));
        }
        repair.replaced.drain(..repair.replaced.len().saturating_sub(REPLACED_MAX));
    }

    /// Returns the fault for an entry that needs a value which nobody has sent.
    pub(super) fn unrepaired(&self, at: EntryId, lost: Unreadable) -> Fault {
        let place = self.state_machine.view_now().locate(lost.0).map(|(key, segment)| {
            let path = self.snapshot_store.segments.path_of(segment);
            format!(" (key \"{}\" in {})", key.escape_ascii(), path.display())
        });
        Fault::Unrepaired { at, lost, place: place.unwrap_or_default() }
    }

    fn ask_for_records(&mut self, peer: MemberId, lost: Vec<Change>) {
        let wanted = self.repair.next_request(peer, lost);
        if !wanted.is_empty() {
            self.send(peer, PeerMessage::RecordsWanted(wanted));
        }
    }

    pub(super) fn on_records_wanted(&mut self, from: MemberId, mut changes: Vec<Change>) {
        if std::mem::replace(&mut self.repair.is_answering, true) {
            self.dropped += 1;
            return;
        }
        changes.truncate(WANTED_MAX);
        self.out.jobs.push(Job::Records(Box::new(self.state_machine.view()), from, changes));
    }

    pub(super) fn on_records_read(&mut self, to: MemberId, records: Vec<(Change, Bytes)>) {
        self.repair.is_answering = false;
        if !records.is_empty() {
            self.send(to, PeerMessage::Records(records));
        }
    }

    pub(super) fn on_records(&mut self, from: MemberId, records: &[(Change, Bytes)]) {
        let view = self.state_machine.view_now();
        let repaired = records.iter().filter(|(change, record)| view.repair(*change, record));
        if repaired.count() > 0 {
            self.ask_for_records(from, self.state_machine.store().lost());
        }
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
