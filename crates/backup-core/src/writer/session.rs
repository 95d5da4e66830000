//! Decides what one leader uploads and checks. It gets times and outcomes, and returns jobs.
//!
//! A session outlasts the leadership until the member has stored what it has applied, so that
//! backups go on however often the leader changes.

mod checks;
mod outcomes;

use std::sync::Arc;

use store::HistoryId;
use tracing::warn;

use self::checks::Checks;
use super::batch::{Failure, Tip, collect};
use super::jobs::{Job, Survey};
use super::marks::{Goal, Marks, Observation, Relation};
use super::{COMPACTED_KEPT, Request, Settings, Status};
use crate::clock::{Clock, MINUTE, Millis, Now, SECOND, StoreTime};
use crate::file::File;
use crate::history::Range;
use crate::pins::Pin;
use crate::store::{Cause, StoreError};

/// Size of the changes in a file above which the next one begins, in bytes.
const FILE_BYTES: usize = 8 << 20;

/// Interval of surveys, beside the one after each snapshot.
const SURVEY_EVERY: Millis = 60 * MINUTE;

/// Number of requests that can wait.
const REQUESTS_MAX: usize = 100;

type Answer = (u64, Result<Option<Pin>, StoreError>);

/// One kind of job, of which one runs at a time.
#[derive(Debug, Default)]
struct Lane {
    is_running: bool,
    /// Monotonic time before which none begins.
    due: Millis,
    /// Number of failures in a row, and the last one.
    failures: u32,
    fault: Option<StoreError>,
}

impl Lane {
    fn is_ready(&self, now: Millis) -> bool {
        !self.is_running && self.due <= now
    }

    /// Begins a job if one is due. Returns whether it has.
    fn begin(&mut self, now: Millis) -> bool {
        let is_ready = self.is_ready(now);
        self.is_running |= is_ready;
        is_ready
    }

    fn succeed(&mut self, due: Millis) {
        *self = Lane { due, ..Lane::default() };
    }

    /// Records a failure. The pause doubles each time, from `first` up to `longest`.
    fn fail(&mut self, fault: StoreError, now: Millis, (first, longest): (Millis, Millis)) {
        let due = now + (first << self.failures.min(20)).min(longest);
        *self = Lane { is_running: false, due, failures: self.failures + 1, fault: Some(fault) };
    }
}

/// The work of one leader.
#[derive(Debug)]
pub(super) struct Session {
    settings: Settings,
    /// The history; `None` until the repository is listed.
    history: Option<HistoryId>,
    store_time: Option<StoreTime>,
    /// Where the next changes begin; `None` if a snapshot must come first.
    tip: Option<Tip>,
    /// The snapshot from which the stored files lead to the tip.
    base: Option<File>,
    /// Whether a snapshot is needed before its interval is over.
    needs_snapshot: bool,
    /// The index of the last divergence of another member after which a snapshot was requested.
    peer_diverged_at: u64,
    /// Monotonic time at which the interval is over.
    snapshot_due: Millis,
    /// The observation of which a snapshot is to be taken. It is the state at the tip.
    snapshot_of: Option<Arc<Observation>>,
    /// Counts the changes of the base. Jobs that began before one have seen something else.
    generation: u64,
    snapshot_generation: u64,
    survey_generation: u64,
    /// The moments that this session has stored without a gap.
    run: Option<Range>,
    /// Monotonic times: when the last stored observation was asked for, and when the last
    /// confirmed one was made.
    stored_asked: Option<Millis>,
    stored_until: Option<Millis>,
    /// Monotonic times: of the last upload, and when this member began to lead, found its history,
    /// and ceased to lead.
    uploaded_at: Option<Millis>,
    began: Millis,
    opened_at: Millis,
    deposed: Option<Millis>,
    /// Monotonic time up to which changes are stored, even if this member no longer leads.
    overlap_until: Millis,
    /// Size limit of the next file. It shrinks after failures, which a proxy's limit may cause.
    file_bytes: usize,
    /// Requests, each with its monotonic time.
    requests: Vec<(Request, Millis)>,
    /// The name that the running snapshot gets.
    pinning: Option<String>,
    answers: Vec<Answer>,
    /// Opens the repository, and then uploads changes.
    changes: Lane,
    snapshots: Lane,
    surveys: Lane,
    naming: Lane,
    checks: Checks,
    survey: Survey,
    /// Whether the repository must be listed again, because others have written to the history.
    must_reopen: bool,
    is_over: bool,
}

impl Session {
    pub(super) fn new(settings: Settings, now: Millis) -> Session {
        Session {
            settings,
            history: None,
            store_time: None,
            tip: None,
            base: None,
            needs_snapshot: false,
            peer_diverged_at: 0,
            snapshot_due: 0,
            snapshot_of: None,
            generation: 0,
            snapshot_generation: 0,
            survey_generation: 0,
            run: None,
            stored_asked: None,
            stored_until: None,
            uploaded_at: None,
            began: now,
            opened_at: now,
            deposed: None,
            overlap_until: 0,
            file_bytes: FILE_BYTES,
            requests: Vec::new(),
            pinning: None,
            answers: Vec::new(),
            changes: Lane::default(),
            snapshots: Lane::default(),
            surveys: Lane::default(),
            naming: Lane::default(),
            checks: Checks::default(),
            survey: Survey::default(),
            must_reopen: false,
            is_over: false,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_over
    }

    pub(super) fn on_request(&mut self, request: Request, now: Millis) {
        if REQUESTS_MAX <= self.requests.len() {
            let refusal =
                StoreError::new(Cause::Other, "too many backups are waiting: try again later");
            return self.answers.push((request.number, Err(refusal)));
        }
        // Somebody waits, so the pauses after failures end.
        (self.changes.due, self.snapshots.due) = (0, 0);
        self.requests.push((request, now));
    }

    pub(super) fn take_answers(&mut self) -> impl Iterator<Item = Answer> {
        self.answers.drain(..)
    }

    /// Returns the monotonic time after which an observation must have been asked for.
    pub(super) fn observation_after(&self) -> Millis {
        let asked = self.requests.iter().map(|(_, at)| *at);
        asked.chain(self.deposed).fold(self.opened_at, Millis::max)
    }

    /// Returns the jobs that are due.
    pub(super) fn advance(
        &mut self,
        now: Now,
        leads: bool,
        can_name: bool,
        marks: &mut Marks,
    ) -> Vec<Job> {
        let at = now.monotonic;
        // After a pause, the next leader has gone on, and may have deleted the files at this tip.
        let contact = self.stored_until.unwrap_or(0).max(self.opened_at);
        let is_stale = self.history.is_some() && contact + self.settings.loss_max < at;
        self.must_reopen |= is_stale && (!leads || self.deposed.is_some());
        self.deposed = if leads { None } else { self.deposed.or(Some(at)) };
        let mut jobs = Vec::new();
        let latest = marks.latest.clone().filter(|latest| self.opened_at <= latest.asked);
        match (self.history, latest) {
            (None, _) => jobs.extend(self.changes.begin(at).then_some(Job::Open)),
            (Some(history), Some(latest)) => {
                let named = latest.capture.snapshot.lineage().id;
                let is_renamed = named.is_some_and(|named| named != history);
                if self.must_reopen || is_renamed {
                    self.snapshot_of = None;
                    if self.is_quiet() {
                        self.reopen(at);
                    }
                    return jobs;
                }
                if self.peer_diverged_at < latest.capture.peer_diverged_at.0 {
                    self.peer_diverged_at = latest.capture.peer_diverged_at.0;
                    self.needs_snapshot = true;
                }
                jobs.extend(self.next_upload(history, now, marks, &latest));
                jobs.extend(self.next_snapshot(history, now, &latest));
                // A cluster with backups of the first format stays able to go back to its release.
                let is_unnamed = named.is_none() && history.0 != self.settings.cluster_id;
                if leads && is_unnamed && can_name && self.naming.begin(at) {
                    jobs.push(Job::Name(history));
                }
                if leads {
                    jobs.extend(self.next_check(history, at));
                    jobs.extend(self.next_survey(history, at));
                }
            }
            (Some(_), None) => {}
        }
        self.answer_flushes();
        self.end_if_deposed();
        jobs
    }

    /// Returns whether no job runs whose outcome changes the tip or the base.
    fn is_quiet(&self) -> bool {
        !self.changes.is_running && !self.snapshots.is_running && !self.checks.lane.is_running
    }

    /// Begins again, with the requests that wait.
    fn reopen(&mut self, now: Millis) {
        let old = std::mem::replace(self, Session::new(self.settings, now));
        (self.requests, self.answers) = (old.requests, old.answers);
        (self.surveys.is_running, self.naming) = (old.surveys.is_running, old.naming);
        (self.began, self.generation) = (old.began, old.generation + 1);
    }

    /// Returns the request for a snapshot that is served next.
    fn next_pin(&self) -> Option<&(Request, Millis)> {
        self.requests.iter().find(|(request, _)| request.snapshot.is_some())
    }

    /// Returns whether a snapshot of this observation should begin.
    fn wants_snapshot(&self, now: Millis, latest: &Observation) -> bool {
        let is_wanted = match self.next_pin() {
            Some((_, at)) => *at <= latest.asked,
            None if self.deposed.is_some() => self.base.is_none() && !self.requests.is_empty(),
            None => self.base.is_none() || self.needs_snapshot || self.snapshot_due <= now,
        };
        // Somebody who waits does not wait for the pause after a failure.
        let is_free = self.snapshots.is_ready(now)
            || (!self.snapshots.is_running && self.next_pin().is_some());
        is_wanted && latest.mark.is_confirmed && is_free
    }

    fn next_upload(
        &mut self,
        history: HistoryId,
        now: Now,
        marks: &mut Marks,
        latest: &Arc<Observation>,
    ) -> Option<Job> {
        let (at, settings) = (now.monotonic, self.settings);
        let is_stored = self.stored_asked.is_some_and(|asked| latest.asked <= asked);
        if !self.changes.is_ready(at) || is_stored || self.snapshot_of.is_some() {
            return None;
        }
        let tip = self.tip.as_ref()?;
        marks.drop_until(tip.position, tip.marked_at);
        let own = latest.mark.position;
        if own.revision < tip.position.revision || own.index < tip.position.index {
            // Either another leader has stored more, or a copy of another cluster has begun again.
            match latest.mark.is_confirmed {
                true => self.must_reopen = true,
                false => self.stored_asked = Some(latest.asked),
            }
            return None;
        }
        let mut every = settings.loss_max / 2 - settings.mark_every(true);
        if !latest.capture.uncompacted.is_empty() {
            every = every.min(COMPACTED_KEPT / 3);
        }
        let has_passed = |span| self.uploaded_at.is_none_or(|last| last + span <= at);
        let is_asked = self.stored_asked.is_none_or(|asked| asked < self.observation_after())
            && self.observation_after() <= latest.asked;
        let is_forced = self.wants_snapshot(at, latest) || is_asked;
        let is_due = self.stored_until.is_none_or(|until| until + every <= latest.mark.at);
        let is_beat = has_passed(settings.heartbeat_every().max(every)) && latest.mark.is_confirmed;
        if !(is_forced || is_beat || (is_due && has_passed(every))) {
            return None;
        }
        if tip.holds(latest) && !is_beat && !(is_forced && latest.mark.is_confirmed) {
            self.on_stored(&latest.goal());
            return None;
        }
        let clock = Clock::new(now, self.store_time);
        match collect(settings, clock, tip, (&marks.marks, latest), self.file_bytes) {
            Ok(batch) => {
                (self.changes.is_running, self.uploaded_at) = (true, Some(at));
                let for_snapshot = self.wants_snapshot(at, latest).then(|| Arc::clone(latest));
                let goal = Goal { for_snapshot, ..latest.goal() };
                Some(Job::Upload(history, tip.position, Box::new(batch), goal))
            }
            Err(Failure::Unreadable(lost)) => {
                self.on_failure(StoreError::from(lost).context("changes cannot be stored"), at);
                None
            }
            Err(Failure::Gap) => {
                let is_compacted = latest.relation(tip.position) == Ok(Relation::Unknown);
                let revision = tip.position.revision.0;
                warn!(revision, is_compacted, "the backups have a gap, and go on with a snapshot");
                self.lose_base();
                None
            }
        }
    }

    /// Records that the tip holds an observation.
    fn on_stored(&mut self, goal: &Goal) {
        self.stored_asked = Some(goal.asked);
        self.stored_until = goal.confirmed_at.or(self.stored_until);
    }

    /// Forgets what is stored, because it does not lead to the member's state.
    fn lose_base(&mut self) {
        (self.tip, self.base, self.run, self.snapshot_of) = (None, None, None, None);
        (self.stored_asked, self.generation) = (None, self.generation + 1);
    }

    fn next_snapshot(
        &mut self,
        history: HistoryId,
        now: Now,
        latest: &Arc<Observation>,
    ) -> Option<Job> {
        let at = now.monotonic;
        if self.tip.is_none() && !self.changes.is_running && self.wants_snapshot(at, latest) {
            let time = Clock::new(now, self.store_time).time(latest.mark.at);
            // Changes follow at once: the first file with changes shows when a history began.
            (self.tip, self.uploaded_at) = (Some(Tip::at(latest, time)), None);
            self.on_stored(&latest.goal());
            self.snapshot_of = Some(Arc::clone(latest));
        }
        let (observation, tip) = (self.snapshot_of.take()?, self.tip.clone()?);
        if self.base.is_none() {
            let first = tip.position.revision;
            self.run = Some(Range { history, from: tip.time, until: tip.time, first, last: first });
        }
        let is_served = |(_, asked): &&(Request, Millis)| *asked <= observation.asked;
        let pin = self.next_pin().filter(is_served).and_then(|(one, _)| one.snapshot.clone());
        self.pinning = pin.as_ref().map(|(name, _)| name.clone());
        (self.snapshots.is_running, self.snapshot_generation) = (true, self.generation);
        self.needs_snapshot = false;
        self.snapshot_due = at.saturating_add(self.settings.snapshot_every);
        Some(Job::Snapshot(history, Box::new(tip), observation, pin))
    }

    fn next_survey(&mut self, history: HistoryId, now: Millis) -> Option<Job> {
        if self.base.is_none() || !self.surveys.begin(now) {
            return None;
        }
        (self.survey_generation, self.surveys.due) = (self.generation, now + SURVEY_EVERY);
        Some(Job::Survey(history, self.checks.damaged.clone()))
    }

    fn answer_flushes(&mut self) {
        let stored = self.stored_asked.filter(|_| self.base.is_some());
        let is_done = |(request, at): &mut (Request, Millis)| {
            request.snapshot.is_none() && stored.is_some_and(|stored| *at <= stored)
        };
        let done = self.requests.extract_if(.., is_done);
        self.answers.extend(done.map(|(request, _)| (request.number, Ok(None))));
    }

    /// Fails all requests.
    fn refuse(&mut self, why: &StoreError) {
        let refused =
            self.requests.drain(..).map(|(request, _)| (request.number, Err(why.clone())));
        self.answers.extend(refused);
    }

    fn end_if_deposed(&mut self) {
        let Some(deposed) = self.deposed else { return };
        if self.changes.is_running || self.snapshots.is_running {
            return;
        }
        let is_flushing = self.requests.iter().any(|(request, _)| request.snapshot.is_none());
        let is_stored =
            self.stored_asked.is_some_and(|asked| deposed.max(self.overlap_until) <= asked);
        // The next leader meets the same faults, and reports them.
        let is_stuck =
            self.changes.fault.is_some() || (self.history.is_some() && self.tip.is_none());
        if !is_flushing && (is_stored || is_stuck) {
            self.refuse(&StoreError::new(Cause::Other, "this member is no longer the leader"));
            self.is_over = true;
        }
    }

    pub(super) fn status(&self, now: Now) -> Status {
        let clock = Clock::new(now, self.store_time);
        let stored_until = self.stored_until.filter(|_| self.base.is_some());
        // An earlier leader may have been about to upload.
        let age = stored_until
            .map_or(now.monotonic - self.began + self.settings.loss_max / 2, |at| {
                now.monotonic - at
            });
        let lanes = [&self.changes, &self.checks.lane, &self.snapshots];
        let fault = lanes.into_iter().find_map(|lane| lane.fault.as_ref());
        let deletion = self.survey.refusal.as_ref().or(self.surveys.fault.as_ref());
        let warning = clock.warning().map(|text| format!("{text}, so no backups are deleted"));
        let has_recent_loss = self.checks.has_recent_loss(now.monotonic);
        let loss = "earlier backups or their key were lost: bring them back if you need them";
        let warning = warning.or_else(|| has_recent_loss.then(|| loss.to_owned()));
        Status {
            history: self.history,
            until: stored_until.map(|at| clock.time(at)),
            ranges: self.ranges(),
            snapshot: self.base.clone(),
            fault: fault.or(self.checks.loss.as_ref()).cloned(),
            is_late: self.settings.loss_max < age && self.deposed.is_none(),
            has_recent_loss,
            clock_offset: clock.offset,
            undeleted: self.survey.undeleted,
            warning: warning.or_else(|| deletion.map(|why| format!("old backups stay: {why}"))),
            others: self.survey.others.clone(),
        }
    }

    /// Returns the ranges of the last survey, and what was stored since.
    fn ranges(&self) -> Vec<Range> {
        let mut ranges = self.survey.ranges.clone();
        let Some(run) = self.run.filter(|_| self.base.is_some()) else { return ranges };
        let meets = |last: &&mut Range| {
            last.history == run.history && run.from <= last.until && last.from <= run.until
        };
        match ranges.last_mut().filter(meets) {
            Some(last) if last.until < run.until => (last.until, last.last) = (run.until, run.last),
            Some(_) => {}
            None => ranges.push(run),
        }
        ranges
    }

    /// Returns the pauses after failures of listings and of changes.
    fn short_pauses(&self) -> (Millis, Millis) {
        ((self.settings.loss_max / 8).min(SECOND), 5 * SECOND)
    }
}
