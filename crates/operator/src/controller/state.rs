//! Everything that this process remembers about a cluster. Losing it costs only time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use planner::Contest;

use super::comparisons::ComparisonState;
use crate::backoff::Backoff;
use crate::metrics::Metrics;
use crate::observe::{Answers, Polled};

/// The state of one `RaftCluster`.
#[derive(Default)]
pub(super) struct ClusterState {
    /// Empty for a cluster that `RaftUser`s name, and that does not exist.
    uid: String,
    /// Whether this process has begun to manage it.
    pub(super) is_known: AtomicBool,
    pub(super) polled: Polled,
    pub(super) backoff: Mutex<Backoff>,
    /// The answers of its members, while it is idle.
    pub(super) answers: Mutex<Option<Box<Answers>>>,
    pub(super) contest: Mutex<Contest>,
    pub(super) comparison: Mutex<ComparisonState>,
}

/// The states of all clusters, by namespace and name.
pub(super) struct States {
    all: Mutex<BTreeMap<(String, String), Arc<ClusterState>>>,
    metrics: Arc<Metrics>,
}

impl States {
    pub(super) fn new(metrics: Arc<Metrics>) -> States {
        States { all: Mutex::default(), metrics }
    }

    /// Returns the state of a cluster. That of an earlier one with the same name is removed.
    pub(super) fn of(&self, namespace: &str, name: &str, uid: &str) -> Arc<ClusterState> {
        let key = (namespace.to_owned(), name.to_owned());
        if self.all.lock().get(&key).is_some_and(|state| state.uid != uid) {
            self.remove(namespace, name);
        }
        let new = || Arc::new(ClusterState { uid: uid.to_owned(), ..ClusterState::default() });
        self.all.lock().entry(key).or_insert_with(new).clone()
    }

    /// Forgets a cluster. Kubernetes deletes its objects through their owner references.
    pub(super) fn remove(&self, namespace: &str, name: &str) {
        self.all.lock().remove(&(namespace.to_owned(), name.to_owned()));
        self.metrics.forget(namespace, name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_ends_with_its_cluster() {
        let states = States::new(Arc::default());
        let state = |name, uid| Arc::downgrade(&states.of("shop", name, uid));
        let first = state("a", "1");
        let other = state("b", "2");
        assert!(state("a", "1").ptr_eq(&first));
        let second = state("a", "3");
        assert_eq!([&first, &other, &second].map(|it| it.strong_count()), [0, 1, 1]);
        states.metrics.succeeded("shop", "a");
        states.remove("shop", "a");
        assert_eq!([&other, &second].map(|it| it.strong_count()), [1, 0]);
        assert!(!String::from_iter(states.metrics.clone().parts()).contains("shop"));
    }
}
