//! Gets the records that this member cannot read from other members, and gives them theirs.
//!
//! The table of a segment has the CRC of each record, so any member may be asked, and a wrong
//! answer does no harm. Once all its records can be read, the next checkpoint replaces the damaged
//! file.

use std::sync::Arc;

use bytes::Bytes;
use mvcc::Change;
use raft::MemberId;

use super::Replica;
use super::upkeep::in_turn;
use crate::job::Job;
use crate::message::PeerMessage;

/// The time between two requests that nobody answers, in ticks.
const ASK_TICKS: u64 = 5;

/// The maximum number of changes in a request.
const WANTED_MAX: usize = 1024;

/// What is known about damage, as of the last tick.
#[derive(Debug, Default)]
pub(super) struct Repair {
    pub(super) lost_len: usize,
    pub(super) damage: Option<Arc<str>>,
    /// The number of ticks for which this member has led with lost records.
    led_ticks: u32,
    /// Whether a job reads records for another member.
    is_answering: bool,
}

impl Replica {
    /// Looks for damage, and asks the next member for lost records.
    pub(super) fn watch_damage(&mut self) {
        let mut segments = self.state_machine.view_now().segments().iter();
        let damaged = segments.find_map(|segment| Some((segment.checksum(), segment.finding()?)));
        let damage =
            damaged.map(|(checksum, it)| self.snapshot_store.segments.damage(checksum, it));
        self.repair.damage = damage.map(|damage| damage.finding().into());
        if self.backlog.is_executing() {
            return;
        }
        let lost = self.state_machine.store().lost();
        self.repair.lost_len = lost.len();
        if lost.is_empty() {
            self.repair.led_ticks = 0;
            return;
        }
        self.repair.led_ticks = self.repair.led_ticks.saturating_add(self.lead.is_some().into());
        if self.lead.is_some() && self.repair.led_ticks == 2 * self.options.core.election_ticks {
            // The repair takes long, and until then this member can neither feed others nor make
            // backups. It tries only once, because the others may be damaged too.
            let _no_successor = self.core.transfer(None);
        }
        let members = self.core.membership().members();
        let peers: Vec<MemberId> = members.iter().copied().filter(|id| *id != self.id).collect();
        if self.now.is_multiple_of(ASK_TICKS)
            && let Some(peer) = in_turn(&peers, self.now / ASK_TICKS)
        {
            self.ask_for_records(*peer, lost);
        }
    }

    fn ask_for_records(&mut self, peer: MemberId, mut lost: Vec<Change>) {
        lost.truncate(WANTED_MAX);
        if !lost.is_empty() {
            self.send(peer, PeerMessage::RecordsWanted(lost));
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
