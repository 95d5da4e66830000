//! Gets the records that this member cannot read from other members, and gives them theirs.
//!
//! The table of a segment has the CRC of each record, so any member may be asked, and a wrong
//! answer does no harm. Once all its records can be read, the next checkpoint replaces the damaged
//! file.

use bytes::Bytes;
use mvcc::{Change, Unreadable};
use raft::{EntryId, MemberId};

use super::Replica;
use crate::fault::Fault;
use crate::job::Job;
use crate::message::PeerMessage;
use crate::storage::{WANTED_MAX, in_turn};

/// The time between two requests that nobody answers, in ticks.
const ASK_TICKS: u64 = 5;

impl Replica {
    /// Looks for damage, and asks the next member for lost records.
    pub(super) fn watch_damage(&mut self) {
        let (storage, cx) = self.storage();
        let lost = storage.find_lost(&cx);
        if lost.is_empty() {
            return;
        }
        let patience = 2 * self.options.core.election_ticks;
        if self.lead.is_some() && self.storage.repair_mut().count_led_tick() == patience {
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

    /// Returns the fault for an entry that needs a value which nobody has sent.
    pub(super) fn unrepaired(&self, at: EntryId, lost: Unreadable) -> Fault {
        let place = self.state_machine.view_now().locate(lost.0).map(|(key, segment)| {
            let path = self.storage.files().segments.path_of(segment);
            format!(" (key \"{}\" in {})", key.escape_ascii(), path.display())
        });
        Fault::Unrepaired { at, lost, place: place.unwrap_or_default() }
    }

    fn ask_for_records(&mut self, peer: MemberId, lost: Vec<Change>) {
        let wanted = self.storage.repair_mut().next_request(peer, lost);
        if !wanted.is_empty() {
            self.send(peer, PeerMessage::RecordsWanted(wanted));
        }
    }

    pub(super) fn on_records_wanted(&mut self, from: MemberId, mut changes: Vec<Change>) {
        if self.storage.repair_mut().set_answering(true) {
            self.dropped += 1;
            return;
        }
        changes.truncate(WANTED_MAX);
        self.out.jobs.push(Job::Records(Box::new(self.state_machine.view()), from, changes));
    }

    pub(super) fn on_records_read(&mut self, to: MemberId, records: Vec<(Change, Bytes)>) {
        self.storage.repair_mut().set_answering(false);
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
