//! The follower: copies the leader's log and answers requests (paper §5.2, §5.3).

use std::collections::BTreeMap;

use crate::core::Core;
use crate::effects::{DropReason, ReadFailure, ReadId, ReadOutcome};
use crate::log::Mismatch;
use crate::member::MemberId;
use crate::message::{AppendOutcome, Body, Round};
use crate::read::READS_MAX;
use crate::types::{Entry, EntryId, Index, Snapshot};

/// The state of a member that neither leads nor campaigns.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Follower {
    /// Leader of the current term, once this member has heard from it.
    leader: Option<MemberId>,
    /// Ticks since this member last heard from the leader.
    contact_ticks: u32,
    /// Reads for which the leader was asked, by nonce.
    asked: BTreeMap<u64, Asked>,
}

/// A read for which the leader was asked.
#[derive(Clone, Copy, Debug, Hash)]
struct Asked {
    id: ReadId,
    /// Ticks since the request.
    ticks: u32,
}

impl Follower {
    /// Returns a follower that has just heard from `leader`.
    pub(crate) fn of(leader: MemberId) -> Follower {
        Follower { leader: Some(leader), ..Follower::default() }
    }

    pub(crate) fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    pub(crate) fn contact_ticks(&self) -> u32 {
        self.contact_ticks
    }

    /// Returns whether this member has heard from a leader within the shortest election timeout.
    /// Until that has passed it refuses to vote, because other members may only have lost their
    /// connection to the leader (thesis §4.2.3).
    pub(crate) fn protects_leader(&self, election_ticks: u32) -> bool {
        self.leader.is_some() && self.contact_ticks < election_ticks
    }

    /// Forgets the leader, so that this member may vote for another one at once.
    pub(crate) fn forget_leader(&mut self) {
        self.leader = None;
    }

    /// Records that a message from the leader of this term has arrived. Returns whether it is the
    /// leader that this member knows.
    pub(crate) fn hear_from(&mut self, leader: MemberId) -> bool {
        let is_known = *self.leader.get_or_insert(leader) == leader;
        if is_known {
            self.contact_ticks = 0;
        }
        is_known
    }

    /// Counts a tick.
    pub(crate) fn tick(&mut self, core: &mut Core) {
        self.contact_ticks = self.contact_ticks.saturating_add(1);
        let ticks_max = core.patience_ticks();
        self.asked.retain(|_, asked| {
            asked.ticks += 1;
            if asked.ticks >= ticks_max {
                core.fail_read(asked.id, ReadFailure::Timeout);
            }
            asked.ticks < ticks_max
        });
    }

    // === The log ===

    /// Handles an append from the leader (paper, Figure 2: AppendEntries).
    pub(crate) fn on_append(
        &mut self,
        core: &mut Core,
        from: MemberId,
        prev: EntryId,
        entries: Vec<Entry>,
        commit: Index,
        round: Round,
    ) {
        if !is_well_formed(core, prev, &entries) {
            return core.drop_message(from, DropReason::Malformed);
        }
        let is_heartbeat = entries.is_empty();
        let round = core.answer_in(round);
        match core.log.replicate(prev, entries) {
            Ok(matched) => {
                // After `matched`, the log may still differ from the leader's.
                core.log.commit_to(commit.min(matched).min(core.log.last().index));
                assert!(
                    matched <= core.log.last().index,
                    "accepted entries that are not in the log"
                );
                accept(core, from, matched, round, is_heartbeat);
            }
            Err(Mismatch::Conflict) => {
                let hint = core.log.agreement_hint(prev);
                let outcome = AppendOutcome::Rejected { prev: prev.index, hint };
                answer(core, from, round, outcome);
            }
            Err(Mismatch::Committed) => {
                core.drop_message(from, DropReason::ContradictsCommitted);
            }
        }
    }

    /// Installs a snapshot from the leader, unless the log already holds everything in it (paper,
    /// Figure 13).
    pub(crate) fn on_snapshot(&mut self, core: &mut Core, from: MemberId, snapshot: Snapshot) {
        let id = snapshot.meta.id;
        if core.log.holds(id) {
            core.log.commit_to(id.index);
        }
        if id.index > core.log.committed() {
            core.log.install(snapshot);
            let outcome = AppendOutcome::Accepted { matched: id.index };
            return core
                .send_when_durable(from, Body::AppendResponse { round: Round::ZERO, outcome });
        }
        // All committed entries are equal to the leader's.
        accept(core, from, core.log.committed(), Round::ZERO, false);
    }

    // === Reads ===

    /// Returns whether there is no room for another read.
    pub(crate) fn is_full(&self) -> bool {
        self.asked.len() >= READS_MAX
    }

    /// Asks the leader for the index of a read. Returns whether this member knows a leader.
    ///
    /// Each request gets a new random nonce, also after a restart, so that a late response to
    /// another request cannot be mistaken for the response to this one.
    pub(crate) fn read(&mut self, core: &mut Core, id: ReadId) -> bool {
        let Some(leader) = self.leader else { return false };
        let nonce = core.random.draw();
        self.asked.insert(nonce, Asked { id, ticks: 0 });
        core.send_now(leader, Body::ReadIndex { nonce });
        true
    }

    /// Handles the leader's response.
    pub(crate) fn on_read_index(
        &mut self,
        core: &mut Core,
        from: MemberId,
        nonce: u64,
        index: Index,
    ) {
        match self.asked.remove(&nonce) {
            Some(asked) => core.outbox.reads.push(ReadOutcome::Ready { id: asked.id, index }),
            None => core.drop_message(from, DropReason::Unexpected),
        }
    }

    /// Fails all reads that wait for the leader, because this member no longer follows it.
    pub(crate) fn abandon(self, core: &mut Core) {
        for asked in self.asked.into_values() {
            core.fail_read(asked.id, ReadFailure::LeaderChanged);
        }
    }
}

/// Returns whether the entries follow `prev` in order and without gaps, and no term is later than
/// the current one.
fn is_well_formed(core: &Core, prev: EntryId, entries: &[Entry]) -> bool {
    let mut before = prev;
    for entry in entries {
        let follows = before.index.0.checked_add(1) == Some(entry.index.0);
        if !follows || entry.term < before.term || entry.term > core.term() {
            return false;
        }
        before = entry.id();
    }
    prev.term <= core.term()
}

/// Tells the leader that the logs are equal up to `matched`.
///
/// Entries that are already on disk are acknowledged at once, new ones when they are on disk. A
/// heartbeat is always answered at once, with what is on disk, so that it does not wait for a slow
/// disk.
fn accept(core: &mut Core, from: MemberId, matched: Index, round: Round, is_heartbeat: bool) {
    let durable = core.log.durable().min(matched);
    if durable == matched || is_heartbeat {
        answer(core, from, round, AppendOutcome::Accepted { matched: durable });
    } else {
        let outcome = AppendOutcome::Accepted { matched };
        core.send_when_durable(from, Body::AppendResponse { round, outcome });
    }
}

/// Sends a response about entries that are on disk. It waits for the disk only if the current term
/// is not on disk yet.
fn answer(core: &mut Core, to: MemberId, round: Round, outcome: AppendOutcome) {
    let body = Body::AppendResponse { round, outcome };
    if core.is_term_durable() {
        core.send_now(to, body);
    } else {
        core.send_when_durable(to, body);
    }
}
