//! Starts comparisons of users. Each runs in a task of its own, so that it delays no step for the
//! members, and only if something has changed or its time has come.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use anyhow::Result;
use kube::ResourceExt as _;
use kube::runtime::reflector::{ObjectRef, Store};

use planner::crd::{RaftCluster, UserReason, UsersStatus};
use planner::step::PublishAfter;
use planner::users::{Gate, Scope, Verdict, gate};
use tokio::task::AbortHandle;
use tracing::warn;

use super::{ClusterState, Failure, Shared, failed, publish};
use crate::cache::Caches;
use crate::members::Member;
use crate::names::{CertificateSource, ClusterContext};
use crate::observe::View;
use crate::users::{Comparison, Notes, RETRY, report_to_all};

/// Shortest time between two comparisons of a cluster. The writes of one start the next.
const SPACING: Duration = Duration::from_millis(500);

/// Time after which a comparison begins again if a `RaftUser` has changed, so that no revocation
/// waits for hundreds of new users.
const UNINTERRUPTED: Duration = Duration::from_secs(2);

/// What the comparisons of a cluster remember.
#[derive(Default)]
pub(super) struct ComparisonState {
    is_running: bool,
    /// Hash of all that the last comparison depended on.
    inputs: u64,
    /// When the next one is due with the same inputs.
    due: Option<Instant>,
    /// The task of the last one, which waits for `due`.
    task: Option<AbortHandle>,
    notes: Notes,
    /// The result of the last complete one.
    pub(super) result: Option<UsersStatus>,
}

enum Work {
    /// Tell all `RaftUser`s why nothing happens.
    Report(Verdict),
    /// Count or compare, as the gate says.
    Compare { gate: Gate, cluster: Box<RaftCluster>, member: Member, is_enforced: bool },
}

impl Drop for ComparisonState {
    fn drop(&mut self) {
        self.task.iter().for_each(AbortHandle::abort);
    }
}

/// Starts the comparison of an observed cluster, if one is due.
pub(super) fn maybe_start(
    shared: &Arc<Shared>,
    cluster: &RaftCluster,
    context: &ClusterContext,
    state: &Arc<ClusterState>,
    view: &View,
) {
    let ClusterContext { namespace, name, .. } = context;
    let caches = &shared.caches;
    let scope = Scope { namespace: namespace.clone(), cluster: name.clone() };
    let gate = match gate(&cluster.spec, &view.observed) {
        Gate::Unused => {
            *state.comparison.lock() = ComparisonState::default();
            return;
        }
        Gate::Closed(verdict) => return report(shared, state, scope, verdict),
        gate @ (Gate::Count | Gate::Open) => gate,
    };
    let (Some(member), Some(auth)) = (view.any_member(), view.observed.auth.report) else { return };
    let secrets = caches.secrets.of_cluster(context).into_iter().map(|(_, it)| it.version);
    let given = match CertificateSource::of(&cluster.spec.tls.client) {
        CertificateSource::Secret(name) => {
            caches.given.get(context, name).map(|it| it.summary.version)
        }
        CertificateSource::Auto | CertificateSource::Issuer(_) | CertificateSource::Off => None,
    };
    let objects = (caches.users.of_cluster(context), Vec::from_iter(secrets.chain(given)));
    let changing = (gate == Gate::Open).then_some((auth, cluster.metadata.generation, objects));
    let inputs = (&context.uid, &view.observed.cluster.status.cluster_id, changing);
    start(shared, state, scope, inputs, || Work::Compare {
        gate,
        cluster: Box::new(cluster.clone()),
        member: member.clone(),
        is_enforced: auth.is_enabled,
    });
}

/// Tells the `RaftUser`s of a cluster that it does not exist.
pub(super) fn on_missing_cluster(shared: &Arc<Shared>, namespace: &str, name: &str) {
    if shared.caches.users.below(namespace, name).is_empty() {
        return shared.states.remove(namespace, name);
    }
    let text = format!("waiting for RaftCluster {name}: create it in this namespace");
    let scope = Scope { namespace: namespace.to_owned(), cluster: name.to_owned() };
    let state = shared.states.of(namespace, name, "");
    report(shared, &state, scope, Verdict::new(UserReason::NoCluster, text));
}

fn report(shared: &Arc<Shared>, state: &Arc<ClusterState>, scope: Scope, verdict: Verdict) {
    let users = shared.caches.users.below(&scope.namespace, &scope.cluster);
    start(shared, state, scope, (users, verdict.reason, verdict.message.clone()), || {
        Work::Report(verdict)
    });
}

fn start(
    shared: &Arc<Shared>,
    state: &Arc<ClusterState>,
    scope: Scope,
    inputs: impl Hash,
    work: impl FnOnce() -> Work,
) {
    let inputs = BuildHasherDefault::<DefaultHasher>::default().hash_one(inputs);
    let mut entry = state.comparison.lock();
    let is_due = entry.due.is_some_and(|due| due <= Instant::now());
    if entry.is_running || (entry.inputs == inputs && !is_due) {
        return;
    }
    let mut notes = std::mem::take(&mut entry.notes);
    if std::mem::replace(&mut entry.inputs, inputs) != inputs {
        notes.due.clear();
    }
    entry.is_running = true;
    let task = tokio::spawn(run(shared.clone(), Arc::downgrade(state), scope, work(), notes));
    entry.task.replace(task.abort_handle()).iter().for_each(AbortHandle::abort);
}

/// Does the work, and has the cluster observed again: at once, and when more work is due.
async fn run(
    shared: Arc<Shared>,
    state: Weak<ClusterState>,
    scope: Scope,
    work: Work,
    mut notes: Notes,
) {
    let Scope { namespace, cluster: name } = &scope;
    let result = Box::pin(execute(&shared, &scope, &work, &mut notes)).await;
    let retry = result.is_err().then(|| Instant::now() + RETRY);
    let due = retry.or_else(|| notes.due.values().copied().min());
    let result = match result {
        Ok(result) => result,
        Err(error) => {
            let failure = Failure::Step("compare users".to_owned(), error);
            if failure.transient().is_none() {
                warn!(namespace, name, error = %failure, "users not compared");
            }
            if let (Work::Compare { cluster, .. }, None) = (&work, failure.transient()) {
                publish(&shared, cluster, &[failed(&failure)], PublishAfter::Status).await;
            }
            None
        }
    };
    // It holds a connection.
    drop(work);
    tokio::time::sleep(SPACING).await;
    if let Some(state) = state.upgrade() {
        let mut entry = state.comparison.lock();
        entry.is_running = false;
        entry.due = due;
        entry.notes = notes;
        entry.result = result.or(entry.result.take());
    }
    shared.caches.trigger(namespace, name);
    if let Some(due) = due {
        tokio::time::sleep_until(due.into()).await;
        shared.caches.trigger(namespace, name);
    }
}

async fn execute(
    shared: &Shared,
    scope: &Scope,
    work: &Work,
    notes: &mut Notes,
) -> Result<Option<UsersStatus>> {
    let Shared { client, recorder, .. } = shared;
    match work {
        Work::Report(verdict) => report_to_all(client, scope, verdict).await.map(|()| None),
        Work::Compare { gate, cluster, member, is_enforced } => {
            let deadline = Instant::now() + UNINTERRUPTED;
            let is_current = &change_check(&shared.clusters, &shared.caches, cluster, deadline);
            let (context, is_enforced) = (&shared.context(cluster), *is_enforced);
            let it =
                Comparison { client, recorder, cluster, context, member, is_enforced, is_current };
            let result = if *gate == Gate::Open { it.run(notes).await } else { it.count().await };
            result.map(Some)
        }
    }
}

/// Returns a function that says whether a comparison may continue. A change of the cluster ends it
/// at once, and a change of a `RaftUser` from `deadline` on.
fn change_check(
    clusters: &Store<RaftCluster>,
    caches: &Caches,
    cluster: &RaftCluster,
    deadline: Instant,
) -> impl Fn() -> bool + Sync {
    let version = |it: &RaftCluster| (it.metadata.uid.clone(), it.metadata.generation);
    let (namespace, name) = (cluster.namespace().unwrap_or_default(), cluster.name_any());
    let before = caches.users.below(&namespace, &name);
    move || {
        let now = clusters.get(&ObjectRef::from_obj(cluster));
        now.is_some_and(|now| version(&now) == version(cluster))
            && (Instant::now() < deadline || caches.users.below(&namespace, &name) == before)
    }
}

#[cfg(test)]
mod tests {
    use kube::runtime::{reflector, watcher};
    use planner::crd::{REVOKE, RaftClusterSpec, ours};
    use serde_json::{Value, json};

    use super::*;
    use crate::cache::fed::Feed;
    use crate::fake_api::FakeApi;

    fn user(name: &str) -> Value {
        let labels = json!({ours("cluster"): "demo"});
        json!({
            "metadata": {"name": name, "namespace": "shop", "uid": name, "labels": labels},
            "spec": {"cluster": "demo", "permissions": []},
        })
    }

    #[tokio::test]
    async fn revocation_interrupts_a_long_comparison() {
        let mut cluster = RaftCluster::new("demo", RaftClusterSpec::default());
        cluster.metadata.namespace = Some("shop".to_owned());
        let (clusters, mut writer) = reflector::store();
        writer.apply_watcher_event(&watcher::Event::Apply(cluster.clone()));
        let (mut revoked, mut edited) = (user("orders"), user("orders"));
        revoked["metadata"]["annotations"] = json!({REVOKE: "orders.k3f9x2qa"});
        edited["metadata"]["generation"] = json!(2);
        let deleted_beside_new = vec![(user("orders"), true), (user("new"), false)];
        for changes in [deleted_beside_new, vec![(revoked, false)], vec![(edited, false)]] {
            let mut feed = Feed::default();
            let caches = feed.caches(&FakeApi::default().client());
            feed.deliver("raftusers", &user("orders"), false);
            let [long, short] = [Duration::ZERO, Duration::from_hours(1)]
                .map(|left| change_check(&clusters, &caches, &cluster, Instant::now() + left));
            assert!(long(), "nothing has changed");
            changes.iter().for_each(|(user, is_gone)| feed.deliver("raftusers", user, *is_gone));
            assert_eq!((long(), short()), (false, true), "{changes:?}");
        }
    }
}
