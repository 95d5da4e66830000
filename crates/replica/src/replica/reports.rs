//! Exchanges reports with peers, and carries out what the module `rollback` decides.

use std::sync::Arc;

use mvcc::Revision;
use raft::{EntryId, Index, Input, MemberId, Message, RoleKind, Term};

use super::Replica;
use crate::message::PeerMessage;
use crate::quarantine::Quarantine;
use crate::rollback::{Files, Finding, Own, Report, Rollback, SaveMarks, Stage};
use crate::status::Behind;

/// Time between two reports to a peer, in milliseconds.
pub(super) const REPORT_MILLIS: u32 = 1000;

/// Shortest time between two saves of the marks, in milliseconds.
const SAVE_MILLIS: u32 = 10_000;

/// How long a sole voter waits for calls of peers after its start, in milliseconds.
pub const CALL_WAIT_MILLIS: u32 = 1000;

/// How long a second leader is reported after the last evidence, in milliseconds.
const RIVAL_MILLIS: u32 = 30_000;

/// What a replica keeps about rollbacks.
#[derive(Debug)]
pub(super) struct Reports {
    pub(super) rollback: Rollback,
    pub(super) files: Files,
    /// The tick at which the marks were last taken to be saved.
    saved_at: u64,
    /// Where the log ended when this member abstained. A later entry is stored after that vote.
    abstained_at: Index,
    /// Whether the driver lets this member campaign.
    campaigns: bool,
    sole_start: Option<SoleStart>,
    /// The peer that last showed evidence of a second leader, and the tick at which it did.
    rival: Option<(MemberId, u64)>,
}

/// The state in which a sole voter has started.
#[derive(Clone, Copy, Debug)]
struct SoleStart {
    term: Term,
    last: EntryId,
    /// The revision after that entry, once the next one is applied.
    revision: Option<Revision>,
    /// Whether it has elected itself on this log.
    has_led: bool,
}

impl Reports {
    /// Reads the files. `names` are all that the member's directory has.
    pub(super) fn read(files: Files, names: &[String]) -> Reports {
        let rollback = Rollback::new(files.read(names));
        Reports {
            rollback,
            files,
            saved_at: 0,
            abstained_at: Index::ZERO,
            campaigns: true,
            sole_start: None,
            rival: None,
        }
    }

    /// Records that this member has begun to lead.
    pub(super) fn on_elected(&mut self) {
        if let Some(start) = &mut self.sole_start {
            start.has_led = true;
        }
    }

    /// Records that the first entry of a term follows `before`, at this revision.
    pub(super) fn on_new_term(&mut self, before: EntryId, revision: Revision) {
        if let Some(start) = self.sole_start.as_mut().filter(|start| start.last == before) {
            start.revision = Some(revision);
        }
    }
}

impl Replica {
    /// Sets whether this member may campaign: see [`crate::AddressFacts::may_campaign`].
    pub fn set_campaigning(&mut self, campaigns: bool) {
        self.reports.campaigns = campaigns;
        self.limit_campaigns();
    }

    /// Makes a sole voter wait for calls of members that its disk has forgotten. [`Replica::open`]
    /// does that. Call it after [`Replica::create`] if the member may have lost an earlier disk.
    pub fn await_calls(&mut self) {
        let (term, last) = (self.core.term(), self.core.last());
        let start = SoleStart { term, last, revision: None, has_led: false };
        let may_lead = self.reports.rollback.stage == Stage::InStep && self.is_sole_voter();
        self.reports.sole_start = may_lead.then_some(start);
        self.limit_campaigns();
        Arc::make_mut(&mut self.publication.published).is_starting = self.is_starting();
    }

    /// See [`crate::Published::is_starting`].
    pub(super) fn is_starting(&self) -> bool {
        self.reports.sole_start.is_some_and(|start| self.applied.term <= start.term)
            && self.quarantine().is_none()
            && self.now
                < self.ticks_of(CALL_WAIT_MILLIS) + 2 * u64::from(self.core.patience_ticks())
    }

    /// Returns the marks of the peers if they are due to be saved. Call it after each tick.
    pub fn take_marks(&mut self) -> Option<SaveMarks> {
        if self.now < self.reports.saved_at + self.ticks_of(SAVE_MILLIS) {
            return None;
        }
        self.reports.saved_at = self.now;
        self.unsaved_marks()
    }

    pub(super) fn unsaved_marks(&mut self) -> Option<SaveMarks> {
        let marks = self.reports.rollback.take_unsaved()?;
        Some(SaveMarks { files: self.reports.files.clone(), marks })
    }

    pub(super) fn on_connected(&mut self, peer: MemberId, sends_reports: bool) {
        self.reports.rollback.on_connected(peer, sends_reports);
        self.checks.is_urgent = true;
        if sends_reports {
            self.report_to(peer);
        }
    }

    /// Sends the reports that are due at this tick.
    pub(super) fn send_reports(&mut self) {
        if self.now.is_multiple_of(self.ticks_of(REPORT_MILLIS)) {
            self.reports.rollback.forget(self.state_machine.removed());
            self.reports.rollback.peers().into_iter().for_each(|peer| self.report_to(peer));
            self.send_check_results();
        }
    }

    /// Lets a sole voter that awaits calls campaign as soon as it may.
    pub(super) fn campaign_alone(&mut self) {
        if self.reports.sole_start.is_some() && self.core.role() == RoleKind::Follower {
            self.limit_campaigns();
            if self.is_sole_voter() {
                self.core.feed(Input::Campaign);
            }
        }
    }

    fn is_sole_voter(&self) -> bool {
        self.core.membership().voters().eq([self.id])
    }

    pub(super) fn on_report(&mut self, from: MemberId, report: Report) {
        // The core may have won an election since the last flush.
        self.follow_role();
        let finding = self.judge_report(from, &report);
        if self.reports.rollback.on_report(from, report) {
            self.core.forget_progress(from);
        }
        match finding {
            Finding::Consistent => {}
            Finding::Behind => self.fall_behind(),
            Finding::ForkedAtStart => {
                let (start, now) = (self.reports.sole_start, self.state_machine.view_now());
                let is_unchanged = start.is_some_and(|start| start.last == self.applied);
                let shared = start.and_then(|start| start.revision);
                let shared = shared.or(is_unchanged.then(|| now.revision()));
                self.enter_quarantine(Quarantine::Forked { peer: from, shared });
            }
            Finding::Forked => {
                self.enter_quarantine(Quarantine::Forked { peer: from, shared: None });
            }
            Finding::Conflict => self.on_rival(from),
        }
    }

    fn judge_report(&self, from: MemberId, report: &Report) -> Finding {
        let (core, is_sole_voter) = (&self.core, self.is_sole_voter());
        let (first, last, committed) = (core.status().base, core.last(), core.committed());
        let committed = core.term_at(committed).map_or(first, |at| EntryId::new(committed, at));
        let start = self.reports.sole_start.filter(|_| !self.reports.rollback.has_heard(from));
        let own = Own {
            term: core.term(),
            last,
            first,
            // The commit index is stored late, and a sole voter commits all that it stores.
            settled: if is_sole_voter { last } else { committed },
            term_at: &|index| core.known_term_at(index),
            // While it catches up, it passes through old configurations.
            is_sole_voter: is_sole_voter && self.reports.rollback.stage == Stage::InStep,
            before_leading: start.filter(|it| it.has_led).map(|it| (it.term, it.last)),
        };
        own.judge(report)
    }

    /// Handles a peer that contradicts a committed entry, or is a second leader of the same term.
    pub(super) fn on_rival(&mut self, peer: MemberId) {
        if self.reports.rollback.stage == Stage::InStep {
            self.reports.rival = Some((peer, self.now));
        } else {
            self.enter_quarantine(Quarantine::Forked { peer, shared: None });
        }
    }

    /// Returns the peer that has lately shown evidence of a second leader.
    pub(super) fn rival(&self) -> Option<MemberId> {
        let (peer, at) = self.reports.rival?;
        (self.now < at + self.ticks_of(RIVAL_MILLIS)).then_some(peer)
    }

    /// Returns whether a message of the core may be sent.
    pub(super) fn may_send(&mut self, message: &Message) -> bool {
        if self.reports.rollback.contradicts_mark(message) {
            self.fall_behind();
        }
        let is_too_early =
            self.reports.sole_start.is_some() && !self.reports.rollback.has_heard(message.to);
        self.reports.rollback.stage != Stage::Silent && !is_too_early
    }

    fn fall_behind(&mut self) {
        if self.reports.rollback.stage != Stage::InStep {
            return;
        }
        self.reports.rollback.stage = Stage::Silent;
        // From now on, the floor protects it.
        self.reports.sole_start = None;
        self.limit_campaigns();
        self.set_behind(true);
        self.reports.rollback.peers().into_iter().for_each(|peer| self.report_to(peer));
    }

    /// Continues the recovery from a rollback. The core must have no effects that wait for a flush.
    /// Returns whether it has reached another stage.
    pub(super) fn recover_from_rollback(&mut self) -> bool {
        let before = self.reports.rollback.stage;
        match before {
            Stage::InStep => return false,
            Stage::Silent => {
                if let Some(floor) = self.reports.rollback.floor(self.id, &self.report()) {
                    self.core.abstain(floor.term);
                    self.reports.abstained_at = self.core.last().index;
                    self.reports.rollback.stage = Stage::Floor(floor);
                }
            }
            Stage::Floor(floor) => {
                let journal = &self.journal;
                let is_idle = !(journal.needs_sync() || journal.is_writing() || journal.is_full());
                let kept = self.kept();
                let has_abstained = is_idle || self.reports.abstained_at < kept.index;
                if has_abstained && kept.is_up_to_date_with(floor.last) {
                    self.reports.rollback.stage = Stage::InStep;
                    self.set_behind(false);
                }
            }
        }
        self.limit_campaigns();
        self.reports.rollback.stage != before
    }

    /// Returns how far this member is in recovering from a rollback; `None` if there is none.
    pub(super) fn behind(&self) -> Option<Behind> {
        match self.reports.rollback.stage {
            _ if self.has_forked() => None,
            Stage::InStep => None,
            Stage::Silent if self.reports.rollback.is_alone(self.id, &self.report()) => {
                Some(Behind::Alone)
            }
            Stage::Silent => {
                Some(Behind::Awaits(self.reports.rollback.awaited(self.id, &self.report())))
            }
            Stage::Floor(_) => Some(Behind::CatchesUp),
        }
    }

    pub(super) fn limit_campaigns(&mut self) {
        let is_safe = match self.reports.rollback.stage {
            Stage::InStep => true,
            Stage::Silent => false,
            Stage::Floor(floor) => self.core.last().is_up_to_date_with(floor.last),
        };
        let awaits_calls =
            self.reports.sole_start.is_some() && self.now < self.ticks_of(CALL_WAIT_MILLIS);
        let is_held = awaits_calls || self.quarantine().is_some();
        self.core.set_campaigning(is_safe && self.reports.campaigns && !is_held);
    }

    fn set_behind(&mut self, is_behind: bool) {
        self.publication.is_stale = true;
        if let Err(error) = self.reports.files.set_behind(is_behind) {
            self.run_state.record_fault(error.into());
        }
    }

    fn report_to(&mut self, peer: MemberId) {
        let mut report = Report { mark: self.reports.rollback.mark(peer), ..self.report() };
        if !self.reports.rollback.has_heard(peer) {
            // It would replace the peer's mark, which this member has not checked yet.
            report.kept = EntryId::ZERO;
        }
        self.send(peer, PeerMessage::Report(Box::new(report)));
    }

    /// Returns the report of this member, without a mark.
    fn report(&self) -> Report {
        let membership = self.core.membership();
        let mut voters = Vec::from_iter(membership.voters());
        if voters.len() == 2 {
            voters.extend(membership.learners());
            voters.extend(self.applied_membership.voters().filter(|it| !membership.contains(*it)));
        }
        Report {
            term: self.core.term(),
            last: self.core.last(),
            kept: self.kept(),
            voters,
            is_behind: self.reports.rollback.stage != Stage::InStep,
            ..Report::default()
        }
    }

    /// Returns the last committed entry that is stored; zero while it lies before the snapshot.
    fn kept(&self) -> EntryId {
        let status = self.core.status();
        let meta = self.core.snapshot_meta(status.durable.min(status.applied));
        meta.map_or(EntryId::ZERO, |meta| meta.id)
    }

    fn ticks_of(&self, millis: u32) -> u64 {
        millis.div_ceil(self.options.tick_millis).into()
    }
}
