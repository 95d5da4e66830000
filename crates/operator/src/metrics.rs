//! Metrics of the operator in Prometheus' text format.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use metrics::{Counter, Histogram, Page, Type, Unit};
use parking_lot::Mutex;
use planner::crd::{
    ConditionStatus, ConditionType, MemberStatus, RaftClusterSpec, RaftClusterStatus, Reason,
    Rehearsal,
};

/// Upper bounds of the buckets for durations, in seconds.
const BOUNDS: [f64; 8] = [0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0];

/// Number of clusters in one part of the page.
const PART_CLUSTERS: usize = 200;

/// Namespace and name of a cluster.
type Key = (String, String);

/// All metrics.
#[derive(Debug, Default)]
pub struct Metrics {
    is_leader: AtomicBool,
    reconciles: Counter,
    steps: Counter,
    errors: Mutex<BTreeMap<&'static str, u64>>,
    refusals: Mutex<BTreeMap<Refusal, u64>>,
    durations: Durations,
    clusters: Mutex<BTreeMap<Key, ClusterMetrics>>,
    /// Whether the last reconciliation of each cluster failed.
    failed: Mutex<BTreeMap<Key, bool>>,
}

/// A temporary refusal, which is retried and does not count as an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    /// The object had changed when the status was written.
    StatusConflict,
    /// An object had changed when a step was executed.
    StepConflict,
    /// A learner has not caught up enough to vote.
    TooEarly,
    /// The namespace is being deleted, and accepts no new objects.
    NamespaceTerminating,
}

impl Refusal {
    fn name(self) -> &'static str {
        match self {
            Refusal::StatusConflict => "status_conflict",
            Refusal::StepConflict => "step_conflict",
            Refusal::TooEarly => "too_early",
            Refusal::NamespaceTerminating => "namespace_terminating",
        }
    }
}

#[derive(Debug)]
struct Durations(Histogram);

impl Default for Durations {
    fn default() -> Durations {
        Durations(Histogram::with_bounds(Unit::Seconds, &BOUNDS))
    }
}

impl Metrics {
    /// Records whether this replica is active.
    pub fn lead(&self, is_leader: bool) {
        self.is_leader.store(is_leader, Ordering::Relaxed);
    }

    /// Records the duration of a reconciliation.
    pub(crate) fn reconciled(&self, took: Duration) {
        self.reconciles.increment();
        self.durations.0.observe(took);
    }

    /// Counts an executed step.
    pub(crate) fn stepped(&self) {
        self.steps.increment();
    }

    /// Records that a reconciliation succeeded.
    pub(crate) fn succeeded(&self, namespace: &str, name: &str) {
        self.failed.lock().insert((namespace.to_owned(), name.to_owned()), false);
    }

    /// Records that a reconciliation failed.
    pub(crate) fn failed(&self, namespace: &str, name: &str, kind: &'static str) {
        *self.errors.lock().entry(kind).or_default() += 1;
        self.failed.lock().insert((namespace.to_owned(), name.to_owned()), true);
    }

    /// Counts a temporary refusal.
    pub(crate) fn refused(&self, refusal: Refusal) {
        *self.refusals.lock().entry(refusal).or_default() += 1;
    }

    /// Updates the metrics of a cluster from its status.
    pub(crate) fn show(
        &self,
        namespace: &str,
        name: &str,
        spec: &RaftClusterSpec,
        status: &RaftClusterStatus,
    ) {
        let key = (namespace.to_owned(), name.to_owned());
        self.clusters.lock().insert(key, ClusterMetrics::of(spec, status));
    }

    /// Removes the metrics of a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        let key = (namespace.to_owned(), name.to_owned());
        self.clusters.lock().remove(&key);
        self.failed.lock().remove(&key);
    }

    /// Returns all metrics as text, in parts that are built one at a time. The page of a large
    /// fleet has tens of megabytes.
    pub fn parts(self: Arc<Self>) -> impl Iterator<Item = String> + Send {
        let mut page = Page::default();
        self.describe_operator(&mut page);
        let help = "1 if the last reconciliation of the cluster failed, else 0.";
        let failed = Arc::clone(&self).gauge(
            ("holdfast_cluster_reconcile_failed", help),
            |metrics| &metrics.failed,
            |failed| single(Some(*failed)),
        );
        let gauges = CLUSTER_GAUGES.iter().flat_map(move |(name, help, samples)| {
            Arc::clone(&self).gauge((name, help), |metrics| &metrics.clusters, *samples)
        });
        std::iter::once(page.into_text()).chain(gauges).chain(failed)
    }

    /// Returns the parts of one gauge with series for each cluster in a table.
    fn gauge<T: 'static>(
        self: Arc<Self>,
        (name, help): (&'static str, &'static str),
        table: fn(&Metrics) -> &Mutex<BTreeMap<Key, T>>,
        samples: fn(&T) -> Vec<Series>,
    ) -> impl Iterator<Item = String> + Send {
        let (mut after, mut help) = (Bound::Unbounded, Some(help));
        std::iter::from_fn(move || {
            let table = table(&self).lock();
            let rows = table.range((after.clone(), Bound::Unbounded)).take(PART_CLUSTERS);
            after = Bound::Excluded(rows.clone().last()?.0.clone());
            let series = rows.flat_map(|(key, row)| {
                let samples = samples(row).into_iter();
                samples.map(|(labels, value)| ([cluster_labels(key), labels].concat(), value))
            });
            let mut page = Page::default();
            family(&mut page, name, Type::Gauge, &mut help, series);
            Some(page.into_text())
        })
    }

    /// Writes the metrics that are not about a single cluster.
    fn describe_operator(&self, page: &mut Page) {
        let is_leader = u64::from(self.is_leader.load(Ordering::Relaxed));
        let help = "1 if this replica is the active one, else 0.";
        page.value("holdfast_operator_is_leader", help, is_leader);
        let help = "Reconciliations of clusters.";
        page.counter("holdfast_operator_reconciles_total", help, &self.reconciles);
        let help = "Duration of reconciliations.";
        page.histogram("holdfast_operator_reconcile_duration_seconds", help, &self.durations.0);
        page.counter("holdfast_operator_steps_total", "Executed steps.", &self.steps);

        let by_kind = |kind: &str, count: &u64| (vec![("kind", kind.to_owned())], *count);
        let errors = self.errors.lock();
        let series = errors.iter().map(|(kind, count)| by_kind(kind, count));
        let help = "Failed reconciliations, by what failed: observe, status or step.";
        family(
            page,
            "holdfast_operator_reconcile_errors_total",
            Type::Counter,
            &mut Some(help),
            series,
        );
        let refusals = self.refusals.lock();
        let series = refusals.iter().map(|(refusal, count)| by_kind(refusal.name(), count));
        let help = "Writes that were refused temporarily, and retried: status_conflict, \
                    step_conflict, too_early or namespace_terminating.";
        family(page, "holdfast_operator_retries_total", Type::Counter, &mut Some(help), series);
    }
}

/// Labels and value of a series.
type Series = (Vec<(&'static str, String)>, u64);

/// Name and help text of a gauge, and its series for a cluster, without the cluster's own labels.
type ClusterGauge = (&'static str, &'static str, fn(&ClusterMetrics) -> Vec<Series>);

const CLUSTER_GAUGES: &[ClusterGauge] = &[
    ("holdfast_cluster_ready", "1 if the condition Ready is true, else 0.", |cluster| {
        single(Some(cluster.is_ready))
    }),
    ("holdfast_cluster_available", "1 if the condition Available is true, else 0.", |cluster| {
        single(Some(cluster.is_available))
    }),
    ("holdfast_cluster_condition", "1 if the condition is true, else 0.", |cluster| {
        let series = cluster.conditions.iter().map(|(kind, status, reason)| {
            let labels = vec![("type", format!("{kind:?}")), ("reason", format!("{reason:?}"))];
            (labels, u64::from(*status == ConditionStatus::True))
        });
        series.collect()
    }),
    ("holdfast_cluster_members_wanted", "Number of members in spec.replicas.", |cluster| {
        single(Some(cluster.wanted))
    }),
    ("holdfast_cluster_voters", "Number of voters.", |cluster| {
        single(cluster.quorum.as_ref().map(|quorum| quorum.voters))
    }),
    ("holdfast_cluster_voters_healthy", "Number of voters that serve.", |cluster| {
        single(cluster.quorum.as_ref().map(|quorum| quorum.healthy))
    }),
    ("holdfast_cluster_quorum", "Number of voters that form a quorum.", |cluster| {
        single(cluster.quorum.as_ref().map(|quorum| quorum.required))
    }),
    ("holdfast_cluster_leader", "1 for the last known leader.", |cluster| {
        cluster.leader.iter().map(|(name, _)| (vec![("member", name.to_string())], 1)).collect()
    }),
    ("holdfast_cluster_term", "Term of the last known leader.", |cluster| {
        single(cluster.leader.as_ref().map(|(_, term)| *term))
    }),
    (
        "holdfast_cluster_lag_entries",
        "Log entries that a member is behind, rounded as in status.members.",
        |cluster| {
            let lags = cluster.lags.iter();
            lags.map(|(name, lag)| (vec![("member", name.to_string())], u64::from(*lag))).collect()
        },
    ),
    (
        "holdfast_cluster_rehearsal_timestamp_seconds",
        "End of the last successful rehearsal of a restore, in seconds since 1970.",
        |cluster| single(cluster.rehearsed_at),
    ),
    (
        "holdfast_cluster_rehearsals_off",
        "1 if spec.backup.rehearsal is Never. Absent otherwise.",
        |cluster| single(cluster.never_rehearses.then_some(true)),
    ),
    (
        "holdfast_cluster_certificate_not_after_seconds",
        "Expiry of the client, peer or ca certificate, in seconds since 1970.",
        |cluster| {
            let series = |(audience, time): (&str, Option<u64>)| {
                Some((vec![("audience", audience.to_owned())], time?))
            };
            cluster.expiries.into_iter().filter_map(series).collect()
        },
    ),
];

/// Returns one series without further labels, if there is a value.
fn single(value: Option<impl Into<u64>>) -> Vec<Series> {
    value.into_iter().map(|value| (Vec::new(), value.into())).collect()
}

fn cluster_labels((namespace, name): &Key) -> Vec<(&'static str, String)> {
    vec![("namespace", namespace.clone()), ("name", name.clone())]
}

/// Writes a metric with its series. The first one takes the help, so a metric without any is left
/// out.
fn family(
    page: &mut Page,
    name: &str,
    kind: Type,
    help: &mut Option<&str>,
    all: impl Iterator<Item = Series>,
) {
    for (labels, value) in all {
        if let Some(help) = help.take() {
            page.family(name, kind, help);
        }
        let labels: Vec<_> = labels.iter().map(|(label, text)| (*label, text.as_str())).collect();
        page.series(name, &labels, value);
    }
}

/// Metrics of one cluster.
#[derive(Debug)]
struct ClusterMetrics {
    is_ready: bool,
    is_available: bool,
    wanted: u32,
    quorum: Option<QuorumMetrics>,
    /// Name of the leader, and its term.
    leader: Option<(Box<str>, u64)>,
    /// Number of log entries that each member is behind.
    lags: Box<[(Box<str>, u32)]>,
    /// Expiry of the certificates of each audience, in seconds since 1970.
    expiries: [(&'static str, Option<u64>); 3],
    conditions: Box<[(ConditionType, ConditionStatus, Reason)]>,
    /// End of the last successful rehearsal, in seconds since 1970.
    rehearsed_at: Option<u64>,
    never_rehearses: bool,
}

#[derive(Debug)]
struct QuorumMetrics {
    voters: u32,
    healthy: u32,
    required: u32,
}

impl ClusterMetrics {
    fn of(spec: &RaftClusterSpec, status: &RaftClusterStatus) -> ClusterMetrics {
        let holds = |kind: ConditionType| {
            let found = status.conditions.iter().find(|found| found.r#type == kind);
            found.is_some_and(|found| found.status == ConditionStatus::True)
        };
        let times = &status.certificates;
        let seconds = |time: &Option<Time>| {
            time.as_ref().map(|time| u64::try_from(time.0.as_second()).unwrap_or(0))
        };
        let lag = |member: &MemberStatus| Some((member.name.as_str().into(), member.lag?));
        ClusterMetrics {
            is_ready: holds(ConditionType::Ready),
            is_available: holds(ConditionType::Available),
            wanted: spec.replicas,
            never_rehearses: spec
                .backup
                .as_ref()
                .is_some_and(|it| it.rehearsal == Rehearsal::Never),
            quorum: status.quorum.as_ref().map(|quorum| QuorumMetrics {
                voters: quorum.voters,
                healthy: quorum.healthy_voters,
                required: quorum.required,
            }),
            leader: status.leader.as_ref().map(|leader| {
                (leader.name.as_str().into(), leader.term.parse().unwrap_or_default())
            }),
            lags: status.members.iter().filter_map(lag).collect(),
            conditions: status
                .conditions
                .iter()
                .map(|it| (it.r#type, it.status, it.reason))
                .collect(),
            rehearsed_at: status.backup.as_ref().and_then(|backup| seconds(&backup.rehearsed_at)),
            expiries: [
                ("client", seconds(&times.client_not_after)),
                ("peer", seconds(&times.peer_not_after)),
                ("ca", seconds(&times.ca_not_after)),
            ],
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    impl Metrics {
        pub(crate) fn text(self) -> String {
            Arc::new(self).parts().collect()
        }
    }

    /// Returns metrics in which each one has a value.
    pub(crate) fn with_every_metric() -> Metrics {
        let time = "2026-01-01T00:00:00Z";
        let status = json!({
            "leader": {"name": "x-0", "memberID": "a", "term": "7", "since": time},
            "quorum": {"required": 2, "healthyVoters": 3, "voters": 3, "learners": 0,
                "summary": ""},
            "members": [{"name": "x-0", "ordinal": 0, "role": "Leader", "phase": "Ready",
                "ready": true, "lag": 1024}],
            "backup": {"url": "", "snapshotRevision": "1", "snapshotBytes": "1",
                "rehearsedAt": time},
            "certificates": {"peerNotAfter": time},
        });
        let status = serde_json::from_value(status).unwrap();
        let metrics = Metrics::default();
        let spec = json!({"backup": {"url": "pvc://b", "rehearsal": "Never"}});
        let spec = serde_json::from_value(spec).unwrap();
        metrics.show("a", "x", &spec, &planner::unknown(&status, 1, Default::default(), "why"));
        metrics.failed("a", "x", "step");
        metrics.refused(Refusal::TooEarly);
        metrics
    }

    #[test]
    fn status_with_every_field_sets_every_gauge() {
        let text = with_every_metric().text();
        for (name, ..) in CLUSTER_GAUGES {
            assert!(text.contains(&format!("# TYPE {name} gauge\n")), "{name} is not in\n{text}");
        }
        for line in [
            r#"holdfast_cluster_term{namespace="a",name="x"} 7"#,
            r#"holdfast_cluster_leader{namespace="a",name="x",member="x-0"} 1"#,
            r#"holdfast_cluster_lag_entries{namespace="a",name="x",member="x-0"} 1024"#,
            r#"holdfast_cluster_rehearsal_timestamp_seconds{namespace="a",name="x"} 1767225600"#,
        ] {
            assert!(text.lines().any(|it| it == line), "{line} is not in\n{text}");
        }
    }

    #[test]
    fn page_of_many_clusters_comes_in_small_parts_and_has_each_cluster_once() {
        let (metrics, clusters) = (Arc::new(Metrics::default()), 2 * PART_CLUSTERS + 1);
        let (spec, status) = (RaftClusterSpec::default(), RaftClusterStatus::default());
        (0..clusters).for_each(|at| metrics.show("a", &at.to_string(), &spec, &status));
        let parts: Vec<String> = metrics.parts().collect();
        assert!(parts.iter().all(|part| part.lines().count() <= PART_CLUSTERS + 2));
        let text = parts.concat();
        assert_eq!(text.matches("\nholdfast_cluster_ready{").count(), clusters);
        assert_eq!(text.matches("# TYPE holdfast_cluster_ready ").count(), 1);
    }

    #[test]
    fn the_page_has_each_type_once() {
        let metrics = Metrics::default();
        metrics.lead(true);
        metrics.reconciled(Duration::from_millis(20));
        metrics.failed("a", "x", "api");
        metrics.succeeded("b", "y");
        metrics.refused(Refusal::TooEarly);
        let status = RaftClusterStatus::default();
        metrics.show(
            "a",
            "x",
            &RaftClusterSpec::default(),
            &planner::unknown(&status, 1, Default::default(), "why"),
        );
        metrics.show("b", "y", &RaftClusterSpec::default(), &RaftClusterStatus::default());
        let text = metrics.text();
        for line in [
            "holdfast_operator_is_leader 1",
            "holdfast_cluster_condition{namespace=\"a\",name=\"x\",type=\"Ready\",\
             reason=\"Unreachable\"} 0",
            "holdfast_operator_reconciles_total 1",
            "holdfast_operator_reconcile_errors_total{kind=\"api\"} 1",
            "holdfast_operator_retries_total{kind=\"too_early\"} 1",
            "holdfast_operator_reconcile_duration_seconds_bucket{le=\"0.01\"} 0",
            "holdfast_operator_reconcile_duration_seconds_bucket{le=\"0.03\"} 1",
            "holdfast_cluster_reconcile_failed{namespace=\"a\",name=\"x\"} 1",
            "holdfast_cluster_reconcile_failed{namespace=\"b\",name=\"y\"} 0",
            "holdfast_cluster_members_wanted{namespace=\"b\",name=\"y\"} 3",
        ] {
            assert!(text.lines().any(|it| it == line), "{line} is not in\n{text}");
        }
        assert_eq!(text.matches("# TYPE holdfast_cluster_ready gauge").count(), 1);
    }
}
