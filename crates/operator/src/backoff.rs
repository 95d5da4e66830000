//! Pauses between reconciliations of a cluster, which grow while nothing changes.
//!
//! Changes of Kubernetes objects arrive as watch events. Everything else must be polled, less often
//! the longer it stays the same.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use planner::Pause;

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

/// The pauses of all clusters.
#[derive(Debug, Default)]
pub(crate) struct Backoffs {
    clusters: Mutex<BTreeMap<(String, String), Backoff>>,
}

#[derive(Debug, Default)]
struct Backoff {
    /// Hash of the last observation.
    fingerprint: u64,
    /// Number of equal observations in a row.
    repeats: u32,
    /// Number of failed reconciliations in a row.
    retries: u32,
    /// Resource version that the last written status replaced.
    replaced: Option<String>,
    /// Error of the last step. Cleared when a step succeeds, or when there is no step left.
    failure: Option<String>,
}

impl Backoffs {
    /// Returns the pause after a reconciliation without a step.
    pub(crate) fn after_observation(
        &self,
        namespace: &str,
        name: &str,
        fingerprint: u64,
        pause: Pause,
    ) -> Duration {
        self.with(namespace, name, |backoff| {
            backoff.repeats = if backoff.fingerprint == fingerprint {
                backoff.repeats.saturating_add(1)
            } else {
                0
            };
            backoff.fingerprint = fingerprint;
            backoff.retries = 0;
            backoff.failure = None;
            doubled(pause.first, backoff.repeats).min(pause.longest.max(pause.first))
        })
    }

    /// Resets the pauses after a step, because the next observation will differ.
    pub(crate) fn after_step(&self, namespace: &str, name: &str) {
        self.with(namespace, name, |backoff| {
            *backoff = Backoff { replaced: backoff.replaced.take(), ..Backoff::default() };
        });
    }

    /// Records the resource version that a written status replaced.
    pub(crate) fn after_write(&self, namespace: &str, name: &str, version: Option<String>) {
        self.with(namespace, name, |backoff| backoff.replaced = version);
    }

    /// Returns whether a written status has already replaced this version of the object. A newer
    /// version is about to arrive, and writing over this one would fail.
    pub(crate) fn is_replaced(&self, namespace: &str, name: &str, version: Option<&str>) -> bool {
        self.with(namespace, name, |backoff| {
            version.is_some() && backoff.replaced.as_deref() == version
        })
    }

    /// Records why a step failed, for the status.
    pub(crate) fn note_failure(&self, namespace: &str, name: &str, failure: String) {
        self.with(namespace, name, |backoff| backoff.failure = Some(failure));
    }

    /// Returns why the last step failed.
    pub(crate) fn failure(&self, namespace: &str, name: &str) -> Option<String> {
        self.with(namespace, name, |backoff| backoff.failure.clone())
    }

    /// Returns whether reconciliations have been refused so often in a row that the cause is not
    /// temporary.
    pub(crate) fn is_stuck(&self, namespace: &str, name: &str) -> bool {
        self.with(namespace, name, |backoff| backoff.retries >= REFUSALS_MAX)
    }

    /// Returns the number of failed reconciliations in a row.
    pub(crate) fn retries(&self, namespace: &str, name: &str) -> u32 {
        self.with(namespace, name, |backoff| backoff.retries)
    }

    /// Returns the pause after a failed reconciliation.
    pub(crate) fn after_failure(&self, namespace: &str, name: &str, retry: Retry) -> Duration {
        let (first, longest) = match retry {
            Retry::Refused => (REFUSED_FIRST, REFUSED_LONGEST),
            Retry::Failed => (FAILED_FIRST, FAILED_LONGEST),
        };
        self.with(namespace, name, |backoff| {
            let wait = doubled(first, backoff.retries).min(longest);
            backoff.retries = backoff.retries.saturating_add(1);
            wait
        })
    }

    fn with<T>(&self, namespace: &str, name: &str, change: impl FnOnce(&mut Backoff) -> T) -> T {
        let mut clusters = self.clusters.lock();
        change(clusters.entry((namespace.to_owned(), name.to_owned())).or_default())
    }

    /// Forgets a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        self.clusters.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }
}

fn doubled(first: Duration, times: u32) -> Duration {
    first.saturating_mul(1_u32 << times.min(16))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: Pause = Pause { first: Duration::from_secs(1), longest: Duration::from_secs(30) };

    fn seconds(backoffs: &Backoffs, fingerprint: u64) -> u64 {
        backoffs.after_observation("n", "a", fingerprint, PAUSE).as_secs()
    }

    #[test]
    fn pauses_grow_while_the_same_is_seen_and_begin_anew_after_a_change() {
        let backoffs = Backoffs::default();
        let same: Vec<u64> = (0..7).map(|_| seconds(&backoffs, 1)).collect();
        assert_eq!(same, [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!([seconds(&backoffs, 2), seconds(&backoffs, 2)], [1, 2]);
        backoffs.after_step("n", "a");
        assert_eq!(seconds(&backoffs, 2), 1);
        assert_eq!(backoffs.after_observation("n", "b", 2, PAUSE).as_secs(), 1, "each has its own");
    }

    #[test]
    fn what_a_status_was_written_over_is_known_until_the_next_is() {
        let backoffs = Backoffs::default();
        assert!(!backoffs.is_replaced("n", "a", None));
        backoffs.after_write("n", "a", Some("7".into()));
        backoffs.after_step("n", "a");
        assert!(backoffs.is_replaced("n", "a", Some("7")));
        assert!(!backoffs.is_replaced("n", "a", Some("8")));
        assert!(!backoffs.is_replaced("n", "b", Some("7")));
    }

    #[test]
    fn refusals_are_tried_more_and_more_rarely_until_one_look_succeeds() {
        let backoffs = Backoffs::default();
        let wait = |retry| backoffs.after_failure("n", "a", retry).as_millis();
        let waits: Vec<u128> = (0..8).map(|_| wait(Retry::Refused)).collect();
        assert_eq!(waits, [100, 200, 400, 800, 1600, 3200, 5000, 5000]);
        seconds(&backoffs, 1);
        assert_eq!([wait(Retry::Refused), wait(Retry::Failed)], [100, 2000]);
    }

    #[test]
    fn what_is_refused_for_a_minute_is_stuck_until_one_look_succeeds() {
        let backoffs = Backoffs::default();
        let mut waited = Duration::ZERO;
        while !backoffs.is_stuck("n", "a") {
            waited += backoffs.after_failure("n", "a", Retry::Refused);
        }
        assert_eq!(waited.as_secs(), 56);
        assert!(!backoffs.is_stuck("n", "b"), "each has its own");
        seconds(&backoffs, 1);
        assert!(!backoffs.is_stuck("n", "a"));
    }
}
