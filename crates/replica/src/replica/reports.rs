//! Exchanges reports with peers, and carries out what the module `rollback` decides.

use raft::{EntryId, Index, MemberId, Message};

use super::Replica;
use crate::message::PeerMessage;
use crate::rollback::{Files, Report, Rollback, SaveMarks, Stage};
use crate::status::Behind;

/// Time between two reports to a peer, in milliseconds.
const REPORT_MILLIS: u32 = 1000;

/// Shortest time between two saves of the marks, in milliseconds.
const SAVE_MILLIS: u32 = 10_000;

/// What a replica keeps about rollbacks.
#[derive(Debug)]
pub(super) struct Reports {
    pub(super) rollback: Rollback,
    files: Files,
    /// The tick at which the marks were last taken to be saved.
    saved_at: u64,
    /// Where the log ended when this member abstained. A later entry is stored after that vote.
    abstained_at: Index,
    /// Whether the driver lets this member campaign.
    campaigns: bool,
}

impl Reports {
    /// Reads the files. `names` are all that the member's directory has.
    pub(super) fn read(files: Files, names: &[String]) -> Reports {
        let rollback = Rollback::new(files.read(names));
        Reports { rollback, files, saved_at: 0, abstained_at: Index::ZERO, campaigns: true }
    }
}

impl Replica {
    /// Sets whether this member may campaign: see [`crate::AddressFacts::may_campaign`].
    pub fn set_campaigning(&mut self, campaigns: bool) {
        self.reports.campaigns = campaigns;
        self.limit_campaigns();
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
        if sends_reports {
            self.report_to(peer);
        }
    }

    /// Sends the reports that are due at this tick.
    pub(super) fn send_reports(&mut self) {
        if self.now.is_multiple_of(self.ticks_of(REPORT_MILLIS)) {
            self.reports.rollback.forget(self.state_machine.removed());
            self.reports.rollback.peers().into_iter().for_each(|peer| self.report_to(peer));
        }
    }

    pub(super) fn on_report(&mut self, from: MemberId, report: Report) {
        let has_forgotten = report.mark.exceeds(self.core.term(), self.core.last());
        if self.reports.rollback.on_report(from, report) {
            self.core.forget_progress(from);
        }
        if has_forgotten {
            self.fall_behind();
        }
    }

    /// Returns whether a message of the core may be sent.
    pub(super) fn may_send(&mut self, message: &Message) -> bool {
        if self.reports.rollback.contradicts_mark(message) {
            self.fall_behind();
        }
        self.reports.rollback.stage != Stage::Silent
    }

    fn fall_behind(&mut self) {
        if self.reports.rollback.stage != Stage::InStep {
            return;
        }
        self.reports.rollback.stage = Stage::Silent;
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
            Stage::InStep => None,
            Stage::Silent => {
                Some(Behind::Awaits(self.reports.rollback.awaited(self.id, &self.report())))
            }
            Stage::Floor(_) => Some(Behind::CatchesUp),
        }
    }

    fn limit_campaigns(&mut self) {
        let is_safe = match self.reports.rollback.stage {
            Stage::InStep => true,
            Stage::Silent => false,
            Stage::Floor(floor) => self.core.last().is_up_to_date_with(floor.last),
        };
        self.core.set_campaigning(is_safe && self.reports.campaigns);
    }

    fn set_behind(&mut self, is_behind: bool) {
        self.publication.is_stale = true;
        if let Err(error) = self.reports.files.set_behind(is_behind) {
            self.run_state.record_fault(error.into());
        }
    }

    fn report_to(&mut self, peer: MemberId) {
        let report = Report { mark: self.reports.rollback.mark(peer), ..self.report() };
        self.send(peer, PeerMessage::Report(Box::new(report)));
    }

    /// Returns the report of this member, without a mark.
    fn report(&self) -> Report {
        Report {
            term: self.core.term(),
            last: self.core.last(),
            kept: self.kept(),
            voters: self.core.membership().voters().collect(),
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
