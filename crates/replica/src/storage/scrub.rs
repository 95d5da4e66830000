//! Reads segments in the background, one at a time: to find damage, and to warm their values.

use std::sync::Arc;

use mvcc::{Segment, Store, Warming};
use raft::Index;

use super::Context;
use crate::job::{BackgroundJob, Job};
use crate::proposals::spread;
use crate::snapshot_store::SnapshotStore;

/// After a start, values are loaded until this part of the budget is left.
const UNWARMED_DIVISOR: usize = 4;

/// How long to wait before a segment with lost records is read again, in ticks.
const REREAD_TICKS: u64 = 100;

/// The time between two checks that the files of all segments are still there, in ticks.
const PLACE_TICKS: u64 = 50;

/// The progress of warming and verification.
#[derive(Debug)]
pub(super) struct Scrub {
    /// The job that warms or verifies.
    reading: BackgroundJob,
    /// The number of segments that may still be warmed, from the newest of them on.
    unwarmed: usize,
    /// The warming of a segment, between two of its jobs.
    warming: Option<Box<Warming>>,
    /// The position of the next segment to verify, and the tick at which the last one was begun.
    verified: (u64, u64),
    /// The checksums of the segments that are verified next, because one was found damaged.
    suspect: Vec<u64>,
    /// The tick from which a segment with lost records is read again.
    reread_from: u64,
    /// The tick from which the next check for missing files is due.
    place_from: u64,
}

impl Scrub {
    pub(super) fn new(seed: u64) -> Scrub {
        Scrub {
            reading: BackgroundJob::READY,
            unwarmed: usize::MAX,
            warming: None,
            // A member that restarts often must not verify the same segments each time.
            verified: (spread(seed) >> 1, 0),
            suspect: Vec::new(),
            reread_from: 0,
            place_from: PLACE_TICKS,
        }
    }

    pub(super) fn on_verified(&mut self) {
        self.reading = BackgroundJob::READY;
    }

    pub(super) fn on_warmed(&mut self, rest: Option<Box<Warming>>) {
        (self.reading, self.warming) = (BackgroundJob::READY, rest);
    }

    pub(super) fn is_warming(&self) -> bool {
        self.warming.is_some()
    }

    pub(super) fn warm_again(&mut self) {
        self.unwarmed = usize::MAX;
    }

    /// Schedules all segments for verification when one is damaged, because others may be too.
    /// Otherwise a backup or a transfer would fail once for each damaged segment.
    pub(super) fn suspect(&mut self, segments: &[Arc<Segment>]) {
        if self.suspect.is_empty() {
            self.suspect = segments.iter().map(|segment| segment.checksum()).collect();
        }
    }

    /// Returns the job that is due. `damaged` has the damaged segments while records are lost.
    pub(super) fn next_job(
        &mut self,
        cx: &Context<'_>,
        damaged: Option<Vec<Arc<Segment>>>,
        (files, checkpoint): (&SnapshotStore, Index),
        budget: usize,
    ) -> Option<Job> {
        if !self.reading.may_begin(cx.now) {
            return None;
        }
        let job = (damaged.and_then(|damaged| self.reread(cx.now, &damaged)))
            .or_else(|| self.check_places(cx, files, checkpoint))
            .or_else(|| self.warm(cx.state.store(), budget))
            .or_else(|| self.verify(cx))?;
        self.reading = BackgroundJob::UnderWay;
        Some(job)
    }

    /// Verifies a damaged segment: more of it may be lost, or the failure may have passed.
    fn reread(&mut self, now: u64, damaged: &[Arc<Segment>]) -> Option<Job> {
        if now < self.reread_from {
            return None;
        }
        self.reread_from = now + REREAD_TICKS;
        Some(Job::Verification(in_turn(damaged, now / REREAD_TICKS)?.clone()))
    }

    /// Looks for files that were deleted. Reads cannot notice that, because the files are open.
    fn check_places(
        &mut self,
        cx: &Context<'_>,
        files: &SnapshotStore,
        checkpoint: Index,
    ) -> Option<Job> {
        let segments = cx.state.view_now().segments();
        if segments.is_empty() || cx.now < self.place_from {
            return None;
        }
        self.place_from = cx.now + PLACE_TICKS;
        Some(Job::Places(segments.to_vec(), files.clone(), checkpoint))
    }

    fn warm(&mut self, store: &Store, budget: usize) -> Option<Job> {
        let used = store.footprint().index_bytes + store.footprint().value_bytes;
        let room = (budget - budget / UNWARMED_DIVISOR).saturating_sub(used);
        let rest = self.warming.take();
        if let Some(rest) = rest.filter(|rest| room > 0 && rest.is_for(store.now())) {
            return Some(Job::Warming(rest));
        }
        let segments = store.now().segments();
        let at = self.unwarmed.min(segments.len()).checked_sub(1).filter(|_| room > 0);
        self.unwarmed = at.unwrap_or(0);
        let segment = segments[at?].clone();
        Some(Job::Warming(Box::new(Warming::new(store.view(), segment, room))))
    }

    fn verify(&mut self, cx: &Context<'_>) -> Option<Job> {
        let segments = cx.state.view_now().segments();
        while let Some(checksum) = self.suspect.pop() {
            if let Some(segment) = segments.iter().find(|segment| segment.checksum() == checksum) {
                return Some(Job::Verification(segment.clone()));
            }
        }
        let (next, begun) = self.verified;
        let pause = cx.options.storage.verify_ticks.checked_div(segments.len() as u64)?;
        if cx.now < begun.saturating_add(pause) {
            return None;
        }
        self.verified = (next + 1, cx.now);
        Some(Job::Verification(in_turn(segments, next)?.clone()))
    }
}

/// Returns the item whose turn it is.
pub(crate) fn in_turn<T>(items: &[T], turn: u64) -> Option<&T> {
    items.get(usize::try_from(turn.checked_rem(items.len() as u64)?).ok()?)
}
