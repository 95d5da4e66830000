//! Observes pods, and asks each process for its state.

use std::collections::{BTreeMap, BTreeSet};

use etcd_api::etcdserverpb::StatusResponse;
use etcd_api::holdfast::{ComparisonVerdict, StateResponse, Storage};
use futures_util::future::join_all;
use planner::crd::{RaftCluster, RemedyAction, RemedyTarget};
use planner::observed::{
    ClusterId, DataReport, DataVerdict, Domain, LogReport, MemberId, Membership, Needs,
    ObservedPod, Ordinal, StorageFault, StorageReport,
};

use crate::cache::{Caches, error_line, one_line};
use crate::errors::describe;
use crate::members::recover::log_report;
use crate::members::{Member, TlsFailure};
use crate::names::ClusterContext;

/// The observed pods.
#[derive(Default)]
pub(super) struct Pods {
    pub(super) observed: BTreeMap<Ordinal, ObservedPod>,
    /// Address of each pod that has one.
    pub(super) addresses: BTreeMap<Ordinal, String>,
    /// Connections to the pods that answer.
    pub(super) members: BTreeMap<Ordinal, Member>,
    /// Version of each pod.
    pub(super) versions: BTreeMap<Ordinal, String>,
    /// What members with data report about their logs.
    pub(super) reports: BTreeMap<Ordinal, LogReport>,
    /// The field `summary` of the members that give one.
    pub(super) summaries: BTreeMap<Ordinal, u64>,
    /// The pods that answer without a judgement of their storage.
    pub(super) unjudged: BTreeSet<Ordinal>,
}

impl Pods {
    /// Returns the pods as Kubernetes reports them.
    pub(super) fn listed(caches: &Caches, cluster: &RaftCluster, context: &ClusterContext) -> Pods {
        let mut pods = Pods::default();
        for (name, row) in caches.pods.of_cluster(context) {
            let Some(ordinal) = Ordinal::of_pod(&name, &context.name) else { continue };
            let domain = domain(caches, cluster, row.observed.node.as_deref());
            // A pod that is older than its cluster may come from a restore.
            let created = cluster.metadata.creation_timestamp.as_ref().map(|time| time.0);
            let is_being_filled = row.observed.is_being_filled
                || (row.awaits_foreign_container && row.observed.created < created);
            pods.observed.insert(ordinal, ObservedPod { domain, is_being_filled, ..row.observed });
            pods.versions.extend(row.version.map(|version| (ordinal, version)));
            pods.addresses.extend(row.address.map(|address| (ordinal, address)));
        }
        pods
    }

    /// Returns whether a pod has said that it serves no clients, because its data differs.
    pub(super) fn is_quarantined(&self, ordinal: Ordinal) -> bool {
        let data = self.observed.get(&ordinal).and_then(|pod| pod.data.as_ref());
        data.is_some_and(|data| data.is_quarantined)
    }

    /// Adds what the status of a member tells about its storage.
    pub(super) fn judge(&mut self, ordinal: Ordinal, status: &StatusResponse) {
        let Some(pod) = self.observed.get_mut(&ordinal) else { return };
        let live_bytes = u64::try_from(status.db_size).unwrap_or(0);
        if self.unjudged.contains(&ordinal) {
            let judged = storage(&Storage::of_older_member(status, pod.is_ready()));
            pod.storage = StorageReport { upgrade_limit: pod.storage.upgrade_limit, ..judged };
            pod.storage.unplanned_bytes = live_bytes >> 22 << 22;
        }
        let needs = pod.storage.needs.get_or_insert_default();
        needs.counted_bytes = needs.counted_bytes.max(live_bytes);
        needs.quota_bytes = u64::try_from(status.db_size_quota).unwrap_or(0);
    }

    /// Asks these pods for their state.
    pub(super) async fn ask(&mut self, reached: BTreeMap<Ordinal, Member>) {
        let asked = reached.into_iter().map(|(ordinal, member)| async move {
            let state = member.state().await;
            let is_unplanned = state.as_ref().is_ok_and(|state| state.storage.is_none());
            let store = if is_unplanned { member.unplanned_store().await } else { None };
            (ordinal, member, state, store)
        });
        for (ordinal, member, state, store) in join_all(asked).await {
            let Some(observed) = self.observed.get_mut(&ordinal) else { continue };
            match state {
                Ok(state) => {
                    observed.is_restoring = state.is_restoring;
                    self.reports.extend(log_report(&state).map(|report| (ordinal, report)));
                    self.summaries.extend((state.summary != 0).then_some((ordinal, state.summary)));
                    observed.data = data_report(&state, self.versions.get(&ordinal));
                    observed.storage = state.storage.as_ref().map(storage).unwrap_or_default();
                    observed.storage.upgrade_limit =
                        store.map(|it| it.limit_for_next_version() as u64);
                    self.unjudged.extend(state.storage.is_none().then_some(ordinal));
                    observed.membership = membership(state);
                    self.members.insert(ordinal, member);
                }
                Err(error) => {
                    tracing::debug!(error = describe(&*error), "member state request failed");
                    observed.tls_error = error.downcast_ref().map(TlsFailure::to_string);
                }
            }
        }
    }
}

fn storage(told: &Storage) -> StorageReport {
    let kind = if told.is_blocked { StorageFault::Blocked } else { StorageFault::Short };
    let lacks_space = told.lacks_space();
    // The details change with every attempt, and would change the status as often.
    let why = match lacks_space {
        true => {
            format!("the disk is full: {}", RemedyAction::GrowVolumes.text(RemedyTarget::default()))
        }
        false => one_line(&told.problem),
    };
    StorageReport {
        fault: (!why.is_empty()).then_some((kind, why)),
        has_segments: told.has_segments,
        lacks_space,
        unplanned_bytes: 0,
        upgrade_limit: None,
        needs: (told.counted_bytes > 0).then_some(Needs {
            counted_bytes: told.counted_bytes,
            pinned_bytes: told.pinned_bytes,
            quota_bytes: 0,
        }),
    }
}

fn data_report(state: &StateResponse, version: Option<&String>) -> Option<DataReport> {
    let told = state.comparison.as_ref()?;
    let verdict = match told.verdict() {
        ComparisonVerdict::Unchecked => DataVerdict::Unchecked,
        ComparisonVerdict::Alone => DataVerdict::Alone,
        ComparisonVerdict::Equal => DataVerdict::Equal(told.full_equal_index),
        ComparisonVerdict::Disputed => DataVerdict::Disputed,
        ComparisonVerdict::Diverged => DataVerdict::Diverged(told.diverged_index),
        ComparisonVerdict::Forked => DataVerdict::Forked,
    };
    let version = version.unwrap_or(&state.version).clone();
    Some(DataReport { verdict, is_quarantined: told.is_quarantined, version })
}

fn membership(state: StateResponse) -> Membership {
    if state.member_id == 0 {
        return Membership::Awaiting(error_line(&state.awaiting));
    }
    Membership::Member {
        cluster_id: ClusterId(state.cluster_id),
        member_id: MemberId(state.member_id),
    }
}

/// Returns the topology domain of a node.
fn domain(caches: &Caches, cluster: &RaftCluster, node: Option<&str>) -> Domain {
    let Some(node) = node.and_then(|node| caches.nodes.named(node)) else { return Domain::Unknown };
    match node.labels.get(&cluster.spec.scheduling.topology_key) {
        Some(value) => Domain::Is(value.clone()),
        None => Domain::Unlabelled,
    }
}
