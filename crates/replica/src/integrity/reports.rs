//! Exchanges reports with peers, and carries out what the module `rollback` decides.

use mvcc::Revision;
use raft::{EntryId, Index, Input, MemberId, Membership, Message, Raft, RoleKind, Term};

use super::{Context, Integrity};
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
}

impl Integrity {
    /// Records that this member has begun to lead.
    pub(crate) fn on_elected(&mut self) {
        if let Some(start) = &mut self.reports.sole_start {
            start.has_led = true;
        }
    }

    /// Records that the first entry of a term follows `before`, at this revision.
    pub(crate) fn on_new_term(&mut self, before: EntryId, revision: Revision) {
        if let Some(start) = self.reports.sole_start.as_mut().filter(|start| start.last == before) {
            start.revision = Some(revision);
        }
    }
    /// Returns whether the core may see a peer's message.
    pub(crate) fn admit(&mut self, message: &Message) -> bool {
        !self.has_forked() && self.reports.rollback.admit(message)
    }

    /// Returns the last committed entry that a peer has said it has stored.
    pub(crate) fn kept_by(&self, peer: MemberId) -> Index {
        self.reports.rollback.mark(peer).kept.index
    }

    /// Sets whether this member may campaign: see [`crate::AddressFacts::may_campaign`].
    pub(crate) fn set_campaigning(&mut self, cx: &mut Context<'_>, campaigns: bool) {
        self.reports.campaigns = campaigns;
        self.limit_campaigns(cx);
    }

    /// Makes a sole voter wait for calls of members that its disk has forgotten.
    pub(crate) fn await_calls(&mut self, cx: &mut Context<'_>) {
        let (term, last) = (cx.core.term(), cx.core.last());
        let start = SoleStart { term, last, revision: None, has_led: false };
        let may_lead = self.reports.rollback.stage == Stage::InStep && cx.is_sole_voter();
        self.reports.sole_start = may_lead.then_some(start);
        self.limit_campaigns(cx);
    }

    /// See [`crate::Published::is_starting`].
    pub(crate) fn is_starting(&self, core: &Raft, applied: EntryId) -> bool {
        self.reports.sole_start.is_some_and(|start| applied.term <= start.term)
            && self.quarantine().is_none()
            && self.now < self.ticks_of(CALL_WAIT_MILLIS) + 2 * u64::from(core.patience_ticks())
    }

    /// Returns the marks of the peers if they are due to be saved. Call it after each tick.
    pub(crate) fn take_marks(&mut self) -> Option<SaveMarks> {
        if self.now < self.reports.saved_at + self.ticks_of(SAVE_MILLIS) {
            return None;
        }
        self.reports.saved_at = self.now;
        self.unsaved_marks()
    }

    pub(crate) fn unsaved_marks(&mut self) -> Option<SaveMarks> {
        let marks = self.reports.rollback.take_unsaved()?;
        Some(SaveMarks { files: self.reports.files.clone(), marks })
    }

    pub(crate) fn on_connected(
        &mut self,
        cx: &mut Context<'_>,
        peer: MemberId,
        sends_reports: bool,
    ) {
        self.reports.rollback.on_connected(peer, sends_reports);
        self.checks.is_urgent = true;
        if sends_reports {
            self.report_to(cx, peer);
        }
    }

    /// Sends the reports that are due at this tick.
    pub(crate) fn send_reports(&mut self, cx: &mut Context<'_>) {
        if self.now.is_multiple_of(self.ticks_of(REPORT_MILLIS)) {
            self.reports.rollback.forget(cx.state.removed());
            self.reports.rollback.peers().into_iter().for_each(|peer| self.report_to(cx, peer));
            self.send_check_results(cx);
        }
    }

    /// Lets a sole voter that awaits calls campaign as soon as it may.
    pub(crate) fn campaign_alone(&mut self, cx: &mut Context<'_>) {
        if self.reports.sole_start.is_some() && cx.core.role() == RoleKind::Follower {
            self.limit_campaigns(cx);
            if cx.is_sole_voter() {
                cx.core.feed(Input::Campaign);
            }
        }
    }

    pub(crate) fn on_report(&mut self, cx: &mut Context<'_>, from: MemberId, report: Report) {
        let finding = self.judge_report(cx, from, &report);
        if self.reports.rollback.on_report(from, report) {
            cx.core.forget_progress(from);
        }
        match finding {
            Finding::Consistent => {}
            Finding::Behind => self.fall_behind(cx),
            Finding::ForkedAtStart => {
                let (start, now) = (self.reports.sole_start, cx.state.view_now());
                let is_unchanged = start.is_some_and(|start| start.last == cx.applied);
                let shared = start.and_then(|start| start.revision);
                let shared = shared.or(is_unchanged.then(|| now.revision()));
                self.enter_quarantine(cx, Quarantine::Forked { peer: from, shared });
            }
            Finding::Forked => {
                self.enter_quarantine(cx, Quarantine::Forked { peer: from, shared: None });
            }
            Finding::Conflict => self.on_rival(cx, from),
        }
    }

    fn judge_report(&self, cx: &mut Context<'_>, from: MemberId, report: &Report) -> Finding {
        let (core, is_sole_voter) = (&*cx.core, cx.is_sole_voter());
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
    pub(crate) fn on_rival(&mut self, cx: &mut Context<'_>, peer: MemberId) {
        if self.reports.rollback.stage == Stage::InStep {
            self.reports.rival = Some((peer, self.now));
        } else {
            self.enter_quarantine(cx, Quarantine::Forked { peer, shared: None });
        }
    }

    /// Returns the peer that has lately shown evidence of a second leader.
    pub(crate) fn rival(&self) -> Option<MemberId> {
        let (peer, at) = self.reports.rival?;
        (self.now < at + self.ticks_of(RIVAL_MILLIS)).then_some(peer)
    }

    /// Returns whether a message of the core may be sent.
    pub(crate) fn may_send(&mut self, cx: &mut Context<'_>, message: &Message) -> bool {
        if self.reports.rollback.contradicts_mark(message) {
            self.fall_behind(cx);
        }
        let is_too_early =
            self.reports.sole_start.is_some() && !self.reports.rollback.has_heard(message.to);
        self.reports.rollback.stage != Stage::Silent && !is_too_early
    }

    fn fall_behind(&mut self, cx: &mut Context<'_>) {
        if self.reports.rollback.stage != Stage::InStep {
            return;
        }
        self.reports.rollback.stage = Stage::Silent;
        // From now on, the floor protects it.
        self.reports.sole_start = None;
        self.limit_campaigns(cx);
        self.set_behind(cx, true);
        self.reports.rollback.peers().into_iter().for_each(|peer| self.report_to(cx, peer));
    }

    /// Continues the recovery from a rollback. The core must have no effects that wait for a flush.
    /// Returns whether it has reached another stage.
    pub(crate) fn recover_from_rollback(&mut self, cx: &mut Context<'_>) -> bool {
        let before = self.reports.rollback.stage;
        match before {
            Stage::InStep => return false,
            Stage::Silent => {
                if let Some(floor) =
                    self.reports.rollback.floor(self.id, &self.report(cx.core, cx.membership))
                {
                    cx.core.abstain(floor.term);
                    self.reports.abstained_at = cx.core.last().index;
                    self.reports.rollback.stage = Stage::Floor(floor);
                }
            }
            Stage::Floor(floor) => {
                let journal = cx.journal;
                let is_idle = !(journal.needs_sync() || journal.is_writing() || journal.is_full());
                let kept = kept(cx.core);
                let has_abstained = is_idle || self.reports.abstained_at < kept.index;
                if has_abstained && kept.is_up_to_date_with(floor.last) {
                    self.reports.rollback.stage = Stage::InStep;
                    self.set_behind(cx, false);
                }
            }
        }
        self.limit_campaigns(cx);
        self.reports.rollback.stage != before
    }

    /// Returns how far this member is in recovering from a rollback; `None` if there is none.
    pub(crate) fn behind(&self, core: &Raft, applied: &Membership) -> Option<Behind> {
        match self.reports.rollback.stage {
            _ if self.has_forked() => None,
            Stage::InStep => None,
            Stage::Silent
                if self.reports.rollback.is_alone(self.id, &self.report(core, applied)) =>
            {
                Some(Behind::Alone)
            }
            Stage::Silent => Some(Behind::Awaits(
                self.reports.rollback.awaited(self.id, &self.report(core, applied)),
            )),
            Stage::Floor(_) => Some(Behind::CatchesUp),
        }
    }

    pub(crate) fn limit_campaigns(&mut self, cx: &mut Context<'_>) {
        let is_safe = match self.reports.rollback.stage {
            Stage::InStep => true,
            Stage::Silent => false,
            Stage::Floor(floor) => cx.core.last().is_up_to_date_with(floor.last),
        };
        let awaits_calls =
            self.reports.sole_start.is_some() && self.now < self.ticks_of(CALL_WAIT_MILLIS);
        let is_held = awaits_calls || self.quarantine().is_some();
        cx.core.set_campaigning(is_safe && self.reports.campaigns && !is_held);
    }

    fn set_behind(&mut self, cx: &mut Context<'_>, is_behind: bool) {
        cx.changes.is_stale = true;
        if let Err(error) = self.reports.files.set_behind(is_behind) {
            cx.changes.fault = Some(Box::new(error.into()));
        }
    }

    fn report_to(&mut self, cx: &mut Context<'_>, peer: MemberId) {
        let mut report = Report {
            mark: self.reports.rollback.mark(peer),
            ..self.report(cx.core, cx.membership)
        };
        if !self.reports.rollback.has_heard(peer) {
            // It would replace the peer's mark, which this member has not checked yet.
            report.kept = EntryId::ZERO;
        }
        self.send(cx, peer, PeerMessage::Report(Box::new(report)));
    }

    /// Returns the report of this member, without a mark.
    fn report(&self, core: &Raft, applied: &Membership) -> Report {
        let membership = core.membership();
        let mut voters = Vec::from_iter(membership.voters());
        if voters.len() == 2 {
            voters.extend(membership.learners());
            voters.extend(applied.voters().filter(|it| !membership.contains(*it)));
        }
        Report {
            term: core.term(),
            last: core.last(),
            kept: kept(core),
            voters,
            is_behind: self.reports.rollback.stage != Stage::InStep,
            ..Report::default()
        }
    }
}

/// Returns the last committed entry that is stored; zero while it lies before the snapshot.
fn kept(core: &Raft) -> EntryId {
    let status = core.status();
    let meta = core.snapshot_meta(status.durable.min(status.applied));
    meta.map_or(EntryId::ZERO, |meta| meta.id)
}
