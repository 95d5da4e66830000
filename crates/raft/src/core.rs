//! The state that a member has in every role: log, term, vote, election timer and pending effects.

use std::time::Duration;

use crate::config::{Config, ReadConfirmation};
use crate::effects::{
    DropReason, Dropped, Durable, Effects, Persist, ReadFailure, ReadId, ReadOutcome,
};
use crate::log::Log;
use crate::member::MemberId;
use crate::message::{Body, Message, Round};
use crate::timer::{ElectionTimer, Random};
use crate::types::{DurableState, Entry, HardState, Term};

/// Maximum of `Core::disk_pace`, in election timeouts. Without a limit, one write that took an
/// hour, on a full disk for example, would delay the next elections by as much.
const DISK_PACE_MAX: u32 = 32;

/// A disk counts as hung when it has not answered for this many times the leader's patience.
const HANG_PATIENCE: u32 = 30;

/// The part of a member's state that does not depend on its role.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Core {
    pub(crate) config: Config,
    pub(crate) log: Log,
    pub(crate) timer: ElectionTimer,
    pub(crate) random: Random,
    /// Latest term that this member has seen.
    term: Term,
    /// Candidate that got this member's vote in `term`.
    vote: Option<MemberId>,
    /// The hard state in the last [`Persist`] that was returned.
    written: HardState,
    /// Whether `term` is on disk.
    term_durable: bool,
    /// Whether `vote` is on disk. It may become true too early, when an earlier write of the same
    /// term is acknowledged. Therefore only timing may depend on it.
    vote_durable: bool,
    /// Whether this member voted in this term and the election may still be undecided: since the
    /// vote it has neither heard from a leader nor started a campaign.
    awaits_winner: bool,
    /// Usual duration of recent writes, in ticks. It rises only when two successive writes take
    /// long, so that a single stall does not count, and at most halves with each later write.
    disk_pace: u32,
    /// Duration of the last write, in ticks. `None` before the first write.
    last_write_ticks: Option<u32>,
    /// Ticks that a leader waits for its quorum or for a leadership transfer.
    patience_ticks: u32,
    /// Ticks since the disk last completed a write. Zero while no write is pending.
    disk_ticks: u32,
    /// Ticks for which this member still refuses to vote, in any term, because it has heard from a
    /// leader, or may have before it restarted. Leader leases depend on it.
    guard_ticks: u32,
    /// Duration of a tick, if the driver has told it. Only compared with that of other members.
    tick_length: Option<Duration>,
    /// Whether the driver lets this member campaign.
    pub(crate) campaigns: bool,
    /// The first entry of each term that this member leads; `None` for a no-op.
    pub(crate) first_command: Option<bytes::Bytes>,
    /// Whether a new commit index alone is a reason for the next write.
    pub(crate) persists_commit: bool,
    /// Effects collected since the last flush.
    pub(crate) outbox: Effects,
}

impl Core {
    pub(crate) fn new(config: Config, durable: DurableState) -> Core {
        let mut random = Random::new(config.seed);
        let hard_state = durable.hard_state;
        // Entries or a snapshot may have reached the disk while the term in which they arrived had
        // not. This member has sent nothing in that term, so it has not voted in it.
        let last = durable.entries.last().map_or(durable.base, Entry::id);
        let term = hard_state.term.max(last.term).max(durable.snapshot.id.term);
        let is_term_durable = term == hard_state.term;
        let guard_ticks = match config.read_confirmation {
            ReadConfirmation::Quorum => 0,
            ReadConfirmation::LeaderLease { .. } => config.election_ticks,
        };
        Core {
            log: Log::restore(durable),
            timer: ElectionTimer::new(config.election_ticks, &mut random),
            random,
            term,
            vote: hard_state.vote.filter(|_| is_term_durable),
            written: hard_state,
            term_durable: is_term_durable,
            vote_durable: true,
            awaits_winner: false,
            disk_pace: 0,
            last_write_ticks: None,
            patience_ticks: config.patience_ticks(),
            disk_ticks: 0,
            guard_ticks,
            tick_length: None,
            campaigns: true,
            first_command: None,
            persists_commit: false,
            outbox: Effects::default(),
            config,
        }
    }

    pub(crate) fn id(&self) -> MemberId {
        self.config.id
    }

    pub(crate) fn term(&self) -> Term {
        self.term
    }

    pub(crate) fn vote(&self) -> Option<MemberId> {
        self.vote
    }

    /// Returns whether the current term is on disk.
    pub(crate) fn is_term_durable(&self) -> bool {
        self.term_durable
    }

    /// Returns whether the current term and the vote in it are on disk.
    pub(crate) fn is_vote_durable(&self) -> bool {
        self.term_durable && self.vote_durable
    }

    /// Returns whether leader leases are enabled.
    pub(crate) fn has_leases(&self) -> bool {
        match self.config.read_confirmation {
            ReadConfirmation::Quorum => false,
            ReadConfirmation::LeaderLease { .. } => true,
        }
    }

    /// Enters a later term, in which this member has not voted yet.
    pub(crate) fn enter_term(&mut self, term: Term) {
        assert!(term > self.term, "terms never decrease: {term} after {}", self.term);
        self.term = term;
        self.vote = None;
        self.term_durable = false;
        self.vote_durable = true;
        self.awaits_winner = false;
    }

    /// Votes for `candidate` in the current term. The vote cannot be changed.
    pub(crate) fn vote_for(&mut self, candidate: MemberId) {
        assert!(
            self.vote.is_none() || self.vote == Some(candidate),
            "a second vote in term {}: for {candidate} after {:?}",
            self.term,
            self.vote
        );
        if self.vote.is_none() {
            self.vote_durable = false;
            self.awaits_winner = true;
        }
        self.vote = Some(candidate);
        assert!(self.term > Term::ZERO, "there are no votes in term zero");
    }

    /// Stops waiting for the result of this term's election, because the winner is known or the
    /// election counts as lost.
    pub(crate) fn stop_awaiting_winner(&mut self) {
        self.awaits_winner = false;
    }

    /// Returns whether the election in which this member voted may still be won. Slow disks may
    /// delay votes, and another campaign would disturb the election.
    pub(crate) fn is_election_under_way(&self) -> bool {
        self.awaits_winner
            && (!self.is_vote_durable() || self.timer.elapsed() < self.voting_ticks())
    }

    /// Returns how many ticks voters need to write their votes, estimated from this member's own
    /// disk. A vote may have to wait for a previous write, which makes two writes; the third allows
    /// for disks that are a little slower. Zero if the disk answers within a tick.
    pub(crate) fn voting_ticks(&self) -> u32 {
        self.disk_pace * 3
    }

    pub(crate) fn patience_ticks(&self) -> u32 {
        self.patience_ticks
    }

    pub(crate) fn set_patience_ticks(&mut self, ticks: u32) {
        assert!(ticks >= self.config.election_ticks, "patience is shorter than election_ticks");
        self.patience_ticks = ticks;
    }

    /// With leases, refuses votes to other candidates for an election timeout, because this member
    /// has just heard from the leader. This holds in later terms too: the leader may not know yet
    /// that its term is over.
    pub(crate) fn promise(&mut self) {
        if self.has_leases() {
            self.refuse_votes(self.config.election_ticks);
        }
    }

    /// Refuses votes to other candidates for at least `ticks` more ticks.
    pub(crate) fn refuse_votes(&mut self, ticks: u32) {
        self.guard_ticks = self.guard_ticks.max(ticks);
    }

    /// Returns whether this member still has to refuse votes because of a lease.
    pub(crate) fn has_promised(&self) -> bool {
        self.guard_ticks > 0
    }

    pub(crate) fn set_tick_length(&mut self, length: Duration) {
        self.tick_length = Some(length);
    }

    /// Returns for how long this member refuses votes after it has heard from a leader: in
    /// milliseconds, or in ticks if their length is unknown. `None` if leases are disabled, or if
    /// the time does not fit into a message, which has the same effect.
    fn promised_time(&self) -> Option<u16> {
        if !self.has_leases() {
            return None;
        }
        let ticks = self.config.election_ticks;
        let time = match self.tick_length {
            Some(length) => length.checked_mul(ticks)?.as_millis(),
            None => u128::from(ticks),
        };
        u16::try_from(time).ok().filter(|time| *time > 0)
    }

    /// Returns a round as the leader sends it: with leases, it asks for a promise.
    pub(crate) fn ask_in(&self, round: Round) -> Round {
        match self.promised_time() {
            Some(time) if round != Round::ZERO => round.asking_for(time),
            Some(_) | None => round,
        }
    }

    /// Returns a leader's round as this member answers it: with a promise, if the leader asks for
    /// exactly the time for which this member refuses votes.
    pub(crate) fn answer_in(&self, round: Round) -> Round {
        let is_kept =
            self.promised_time().is_some_and(|time| u64::from(time) == round.asked_time());
        if is_kept { round.promised() } else { round }
    }

    /// Restarts the election timer with a new random timeout.
    pub(crate) fn reset_timer(&mut self) {
        self.timer.reset(self.config.election_ticks, 0, &mut self.random);
    }

    /// Restarts the election timer with a new random timeout, extended by the time that voters need
    /// to write their votes.
    pub(crate) fn reset_timer_for_votes(&mut self) {
        let voting_ticks = self.voting_ticks();
        self.timer.reset(self.config.election_ticks, voting_ticks, &mut self.random);
    }

    // === Sending ===

    /// Sends a message at once. It must not say anything about what is on this member's disk.
    pub(crate) fn send_now(&mut self, to: MemberId, body: Body) {
        self.send_now_in_term(to, self.term, body);
    }

    /// Sends a message at once, with a term other than the current one.
    pub(crate) fn send_now_in_term(&mut self, to: MemberId, term: Term, body: Body) {
        self.outbox.send_now.push(Message { from: self.id(), to, term, body });
    }

    /// Sends a message once everything that is in memory now is on disk.
    pub(crate) fn send_when_durable(&mut self, to: MemberId, body: Body) {
        let message = Message { from: self.id(), to, term: self.term, body };
        self.outbox.send_when_durable.push(message);
    }

    /// Reports a message that was dropped.
    pub(crate) fn drop_message(&mut self, from: MemberId, reason: DropReason) {
        self.outbox.dropped.push(Dropped { from, reason });
    }

    /// Reports a read that cannot be served.
    pub(crate) fn fail_read(&mut self, id: ReadId, reason: ReadFailure) {
        self.outbox.reads.push(ReadOutcome::Failed { id, reason });
    }

    // === The disk ===

    /// Handles the acknowledgement of a write. Returns whether the write was made in the current
    /// term.
    ///
    /// An acknowledgement from an earlier term is useless, because the log may have been rewritten
    /// since. Ignoring it loses nothing: the new term must be written too, and the acknowledgement
    /// of that write covers all earlier writes.
    pub(crate) fn on_durable(&mut self, durable: Durable) -> bool {
        let ticks = std::mem::take(&mut self.disk_ticks);
        let ticks_max = DISK_PACE_MAX * self.config.election_ticks;
        let usual = self.last_write_ticks.replace(ticks).map_or(ticks, |last| last.min(ticks));
        self.disk_pace = usual.min(ticks_max).max(self.disk_pace / 2);
        if durable.written_in != self.term {
            return false;
        }
        self.term_durable = true;
        self.vote_durable = true;
        self.log.acknowledge(durable.last);
        true
    }

    /// Counts a tick.
    pub(crate) fn tick(&mut self) {
        self.guard_ticks = self.guard_ticks.saturating_sub(1);
        if self.log.is_being_written() || !self.is_vote_durable() {
            self.disk_ticks = self.disk_ticks.saturating_add(1);
        } else {
            self.disk_ticks = 0;
        }
    }

    /// Returns whether the disk has not completed a write for longer than the leader's patience.
    /// Such a member does not campaign, because it could not write its own vote in time.
    pub(crate) fn is_disk_stalled(&self) -> bool {
        self.disk_ticks >= self.patience_ticks
    }

    /// Returns whether the disk has been silent for so long that it may never answer again.
    pub(crate) fn is_disk_hung(&self) -> bool {
        self.disk_ticks >= self.patience_ticks.saturating_mul(HANG_PATIENCE)
    }

    /// Returns all pending effects.
    pub(crate) fn take_effects(&mut self) -> Effects {
        let mut effects = std::mem::take(&mut self.outbox);
        effects.persist = self.take_persist();
        effects.apply = self.log.take_committed();
        effects
    }

    fn take_persist(&mut self) -> Option<Persist> {
        let (snapshot, entries) = self.log.take_unwritten();
        let commit = self.log.committed();
        let now = HardState { term: self.term, vote: self.vote, commit };
        let promised = (now.term, now.vote) != (self.written.term, self.written.vote);
        let is_wanted = std::mem::take(&mut self.persists_commit) && now != self.written;
        if snapshot.is_none() && entries.is_empty() && !promised && !is_wanted {
            return None;
        }
        assert!(commit >= self.written.commit, "the commit index went backwards");
        assert!(commit <= self.log.last().index, "the commit index is beyond the log");
        let hard_state = (now != self.written).then_some(now);
        self.written = now;
        let ack = Durable { written_in: self.term, last: self.log.last() };
        Some(Persist { snapshot, entries, hard_state, ack })
    }
}
