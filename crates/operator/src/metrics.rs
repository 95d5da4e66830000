//! Metrics of the operator in Prometheus' text format.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use parking_lot::Mutex;
use planner::crd::{ConditionStatus, ConditionType, MemberStatus, RaftClusterStatus, Reason};

/// Upper bounds of the buckets for durations, in seconds.
const BOUNDS: [f64; 8] = [0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0];

/// All metrics.
#[derive(Debug, Default)]
pub struct Metrics {
    is_leader: AtomicBool,
    reconciles: AtomicU64,
    steps: AtomicU64,
    errors: Mutex<BTreeMap<&'static str, u64>>,
    refusals: Mutex<BTreeMap<Refusal, u64>>,
    durations: Mutex<Durations>,
    clusters: Mutex<BTreeMap<(String, String), ClusterMetrics>>,
    /// Whether the last reconciliation of each cluster failed.
    failed: Mutex<BTreeMap<(String, String), bool>>,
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

#[derive(Debug, Default)]
struct Durations {
    counts: [u64; BOUNDS.len()],
    count: u64,
    sum: f64,
}

impl Metrics {
    /// Records whether this replica is active.
    pub fn lead(&self, is_leader: bool) {
        self.is_leader.store(is_leader, Ordering::Relaxed);
    }

    /// Records the duration of a reconciliation.
    pub(crate) fn reconciled(&self, took: Duration) {
        self.reconciles.fetch_add(1, Ordering::Relaxed);
        let seconds = took.as_secs_f64();
        let mut durations = self.durations.lock();
        durations.count += 1;
        durations.sum += seconds;
        for (count, bound) in durations.counts.iter_mut().zip(BOUNDS) {
            if seconds <= bound {
                *count += 1;
            }
        }
    }

    /// Counts an executed step.
    pub(crate) fn stepped(&self) {
        self.steps.fetch_add(1, Ordering::Relaxed);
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
        wanted: u32,
        status: &RaftClusterStatus,
    ) {
        let key = (namespace.to_owned(), name.to_owned());
        self.clusters.lock().insert(key, ClusterMetrics::of(wanted, status));
    }

    /// Removes the metrics of a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        let key = (namespace.to_owned(), name.to_owned());
        self.clusters.lock().remove(&key);
        self.failed.lock().remove(&key);
    }

    /// Returns all metrics as text.
    #[must_use]
    pub fn text(&self) -> String {
        let mut page = Page::default();
        let number = |count: &AtomicU64| count.load(Ordering::Relaxed) as f64;
        let leads = f64::from(u8::from(self.is_leader.load(Ordering::Relaxed)));
        page.add("gauge", "holdfast_operator_is_leader", "", leads);
        page.add("counter", "holdfast_operator_reconciles_total", "", number(&self.reconciles));
        page.add("counter", "holdfast_operator_steps_total", "", number(&self.steps));
        for (kind, count) in &*self.errors.lock() {
            let labels = format!("kind=\"{kind}\"");
            let name = "holdfast_operator_reconcile_errors_total";
            page.add("counter", name, &labels, *count as f64);
        }
        for (refusal, count) in &*self.refusals.lock() {
            let labels = format!("kind=\"{}\"", refusal.name());
            page.add("counter", "holdfast_operator_retries_total", &labels, *count as f64);
        }
        self.durations.lock().write(&mut page);
        for ((namespace, name), cluster) in &*self.clusters.lock() {
            let labels = format!("namespace=\"{namespace}\",name=\"{name}\"");
            cluster.write(&mut page, &labels);
        }
        for ((namespace, name), has_failed) in &*self.failed.lock() {
            let labels = format!("namespace=\"{namespace}\",name=\"{name}\"");
            let value = f64::from(u8::from(*has_failed));
            page.add("gauge", "holdfast_cluster_reconcile_failed", &labels, value);
        }
        page.text()
    }
}

impl Durations {
    fn write(&self, page: &mut Page) {
        let name = "holdfast_operator_reconcile_duration_seconds";
        for (count, bound) in self.counts.iter().zip(BOUNDS) {
            page.line("histogram", name, format_args!("_bucket{{le=\"{bound}\"}} {count}"));
        }
        page.line("histogram", name, format_args!("_bucket{{le=\"+Inf\"}} {}", self.count));
        page.line("histogram", name, format_args!("_sum {}", self.sum));
        page.line("histogram", name, format_args!("_count {}", self.count));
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
    leader: Option<(Box<str>, f64)>,
    /// Number of log entries that each member is behind.
    lags: Box<[(Box<str>, u32)]>,
    /// Expiry of the certificates of each audience, in seconds since 1970.
    expiries: [(&'static str, Option<i64>); 3],
    conditions: Box<[(ConditionType, ConditionStatus, Reason)]>,
    /// End of the last successful rehearsal, in seconds since 1970.
    rehearsed_at: Option<i64>,
}

#[derive(Debug)]
struct QuorumMetrics {
    voters: u32,
    healthy: u32,
    required: u32,
}

impl ClusterMetrics {
    fn of(wanted: u32, status: &RaftClusterStatus) -> ClusterMetrics {
        let holds = |kind: ConditionType| {
            let found = status.conditions.iter().find(|found| found.r#type == kind);
            found.is_some_and(|found| found.status == ConditionStatus::True)
        };
        let times = &status.certificates;
        let seconds = |time: &Option<Time>| time.as_ref().map(|time| time.0.as_second());
        let lag = |member: &MemberStatus| Some((member.name.as_str().into(), member.lag?));
        ClusterMetrics {
            is_ready: holds(ConditionType::Ready),
            is_available: holds(ConditionType::Available),
            wanted,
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

    fn write(&self, page: &mut Page, labels: &str) {
        let mut gauge = |name: &'static str, labels: &str, value: f64| {
            page.add("gauge", name, labels, value);
        };
        gauge("holdfast_cluster_ready", labels, f64::from(u8::from(self.is_ready)));
        gauge("holdfast_cluster_available", labels, f64::from(u8::from(self.is_available)));
        gauge("holdfast_cluster_members_wanted", labels, f64::from(self.wanted));
        if let Some(quorum) = &self.quorum {
            gauge("holdfast_cluster_voters", labels, f64::from(quorum.voters));
            gauge("holdfast_cluster_voters_healthy", labels, f64::from(quorum.healthy));
            gauge("holdfast_cluster_quorum", labels, f64::from(quorum.required));
        }
        if let Some((leader, term)) = &self.leader {
            gauge("holdfast_cluster_term", labels, *term);
            gauge("holdfast_cluster_leader", &format!("{labels},member=\"{leader}\""), 1.0);
        }
        for (member, lag) in &self.lags {
            let labels = format!("{labels},member=\"{member}\"");
            gauge("holdfast_cluster_lag_entries", &labels, f64::from(*lag));
        }
        for (kind, status, reason) in &self.conditions {
            let labels = format!("{labels},type=\"{kind:?}\",reason=\"{reason:?}\"");
            let holds = *status == ConditionStatus::True;
            gauge("holdfast_cluster_condition", &labels, f64::from(u8::from(holds)));
        }
        if let Some(time) = self.rehearsed_at {
            gauge("holdfast_cluster_rehearsal_timestamp_seconds", labels, time as f64);
        }
        for (audience, time) in self.expiries {
            if let Some(time) = time {
                let labels = format!("{labels},audience=\"{audience}\"");
                let name = "holdfast_cluster_certificate_not_after_seconds";
                gauge(name, &labels, time as f64);
            }
        }
    }
}

/// Output lines, grouped by metric under its type.
#[derive(Debug, Default)]
struct Page {
    metrics: BTreeMap<&'static str, String>,
}

impl Page {
    fn line(&mut self, kind: &'static str, name: &'static str, rest: fmt::Arguments<'_>) {
        let begin = || format!("# TYPE {name} {kind}\n");
        let lines = self.metrics.entry(name).or_insert_with(begin);
        // Writing to a string does not fail.
        let _written = writeln!(lines, "{name}{rest}");
    }

    fn add(&mut self, kind: &'static str, name: &'static str, labels: &str, value: f64) {
        if labels.is_empty() {
            self.line(kind, name, format_args!(" {value}"));
        } else {
            self.line(kind, name, format_args!("{{{labels}}} {value}"));
        }
    }

    fn text(self) -> String {
        self.metrics.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_each_type_once() {
        let metrics = Metrics::default();
        metrics.lead(true);
        metrics.reconciled(Duration::from_millis(20));
        metrics.failed("a", "x", "api");
        metrics.succeeded("b", "y");
        metrics.refused(Refusal::TooEarly);
        let status = RaftClusterStatus::default();
        metrics.show("a", "x", 3, &planner::unknown(&status, 1, Default::default(), "why"));
        metrics.show("b", "y", 3, &RaftClusterStatus::default());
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
