//! Pauses between reconciliations of a cluster, which grow while nothing changes.
//!
//! Changes of Kubernetes objects arrive as watch events. Everything else must be polled, less often
//! the longer it stays the same.

use std::time::Duration;

use planner::Pause;
use planner::observed::FailedStep;

/// Number of failed steps that are remembered.
const FAILURES_MAX: usize = 32;

/// First pause after a temporary refusal.
const REFUSED_FIRST: Duration = Duration::from_millis(100);

/// Longest pause after a temporary refusal.
const REFUSED_LONGEST: Duration = Duration::from_secs(5);

/// Number of refusals in a row after which another one counts as an error. They take about a
/// minute.
const REFUSALS_MAX: u32 = 16;

/// First pause after an error.
const FAILED_FIRST: Duration = Duration::from_secs(1);

/// Longest pause after an error.
const FAILED_LONGEST: Duration = Duration::from_secs(30);

/// Kind of a failed reconciliation, which determines the pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// A temporary refusal: another writer was faster, or it is too early.
    Refused,
    /// An error.
    Failed,
}

/// The pauses of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    /// Hash of the last observation.
    fingerprint: u64,
    /// Number of equal observations in a row.
    repeats: u32,
    /// Number of failed reconciliations in a row.
    retries: u32,
    /// Resource version that the last written status replaced.
    replaced: Option<String>,
    /// The steps whose last attempt failed, the latest last. Cleared when there is no step left.
    failures: Vec<FailedStep>,
}

impl Backoff {
    /// Returns the pause after a reconciliation without a step.
    pub(crate) fn after_observation(&mut self, fingerprint: u64, pause: Pause) -> Duration {
        self.repeats =
            if self.fingerprint == fingerprint { self.repeats.saturating_add(1) } else { 0 };
        self.fingerprint = fingerprint;
        self.retries = 0;
        self.failures = Vec::new();
        doubled(pause.first, self.repeats).min(pause.longest.max(pause.first))
    }

    /// Resets the pauses after a step, because the next observation will differ.
    pub(crate) fn after_step(&mut self, step: &str) {
        self.fingerprint = 0;
        self.retries = 0;
        self.failures.retain(|failure| failure.step != step);
    }

    /// Records the resource version that a written status replaced.
    pub(crate) fn after_write(&mut self, version: Option<String>) {
        self.replaced = version;
    }

    /// Returns whether a written status has already replaced this version of the object. A newer
    /// version is about to arrive, and writing over this one would fail.
    pub(crate) fn is_replaced(&self, version: Option<&str>) -> bool {
        version.is_some() && self.replaced.as_deref() == version
    }

    /// Records why a step failed, so that the status shows it and other steps go first.
    pub(crate) fn note_failure(&mut self, failure: FailedStep) {
        self.failures.retain(|known| known.step != failure.step);
        if self.failures.len() == FAILURES_MAX {
            self.failures.remove(0);
        }
        self.failures.push(failure);
    }

    /// Returns the steps whose last attempt failed.
    pub(crate) fn failures(&self) -> Vec<FailedStep> {
        self.failures.clone()
    }

    /// Returns whether reconciliations have been refused so often in a row that the cause is not
    /// temporary.
    pub(crate) fn is_stuck(&self) -> bool {
        self.retries >= REFUSALS_MAX
    }

    /// Returns the number of failed reconciliations in a row.
    pub(crate) fn retries(&self) -> u32 {
        self.retries
    }

    /// Returns the pause after a failed reconciliation.
    pub(crate) fn after_failure(&mut self, retry: Retry) -> Duration {
        let (first, longest) = match retry {
            Retry::Refused => (REFUSED_FIRST, REFUSED_LONGEST),
            Retry::Failed => (FAILED_FIRST, FAILED_LONGEST),
        };
        let wait = doubled(first, self.retries).min(longest);
        self.retries = self.retries.saturating_add(1);
        wait
    }
}

fn doubled(first: Duration, times: u32) -> Duration {
    first.saturating_mul(1_u32 << times.min(16))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: Pause = Pause { first: Duration::from_secs(1), longest: Duration::from_secs(30) };

    fn seconds(backoff: &mut Backoff, fingerprint: u64) -> u64 {
        backoff.after_observation(fingerprint, PAUSE).as_secs()
    }

    #[test]
    fn pauses_grow_while_the_same_is_seen_and_begin_anew_after_a_change() {
        let mut backoff = Backoff::default();
        let same: Vec<u64> = (0..7).map(|_| seconds(&mut backoff, 1)).collect();
        assert_eq!(same, [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!([seconds(&mut backoff, 2), seconds(&mut backoff, 2)], [1, 2]);
        backoff.after_step("a step");
        assert_eq!(seconds(&mut backoff, 2), 1);
    }

    #[test]
    fn what_a_status_was_written_over_is_known_until_the_next_is() {
        let mut backoff = Backoff::default();
        assert!(!backoff.is_replaced(None));
        backoff.after_write(Some("7".into()));
        backoff.after_step("a step");
        assert!(backoff.is_replaced(Some("7")));
        assert!(!backoff.is_replaced(Some("8")));
    }

    #[test]
    fn refusals_are_tried_more_and_more_rarely_until_one_look_succeeds() {
        let mut backoff = Backoff::default();
        let waits =
            Vec::from_iter((0..8).map(|_| backoff.after_failure(Retry::Refused).as_millis()));
        assert_eq!(waits, [100, 200, 400, 800, 1600, 3200, 5000, 5000]);
        seconds(&mut backoff, 1);
        let mut wait = |retry| backoff.after_failure(retry).as_millis();
        assert_eq!([wait(Retry::Refused), wait(Retry::Failed)], [100, 2000]);
    }

    #[test]
    fn what_is_refused_for_a_minute_is_stuck_until_one_look_succeeds() {
        let mut backoff = Backoff::default();
        let mut waited = Duration::ZERO;
        while !backoff.is_stuck() {
            waited += backoff.after_failure(Retry::Refused);
        }
        assert_eq!(waited.as_secs(), 56);

        seconds(&mut backoff, 1);
        assert!(!backoff.is_stuck());
    }
}
