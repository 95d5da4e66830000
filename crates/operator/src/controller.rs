//! The reconciliation of each cluster: observe, plan, write the status, execute one step, repeat.
//!
//! ```text
//!  Kubernetes ─► caches ─┐                       ┌─► status ─► events
//!                        ├─► Observed ─► plan() ─┤
//!  members ──────────────┘                       └─► one step ─► events ─► look again
//! ```

mod comparisons;
mod on_demand;
mod ownership;
mod state;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, PostParams};
use kube::core::DeserializeGuard;
use kube::core::error_boundary::InvalidObject;
use kube::runtime::controller::{Action, Config, Controller, Error};
use kube::runtime::reflector::Store;
use kube::runtime::watcher::Event as Change;
use kube::runtime::{WatchStreamExt as _, reflector, watcher};
use kube::{Client, ResourceExt as _};
use planner::crd::{RaftCluster, RaftClusterSpec, RaftClusterStatus};
use planner::observed::FailedStep;
use planner::step::{Event, EventReason, PublishAfter, Severity};
use planner::{Plan, unknown};
use tokio::sync::mpsc;
use tracing::{debug, info, warn};

use crate::apply::{Executor, StaleObservation};
use crate::backoff::Retry;
use crate::cache::{Caches, PAGE_LEN, error_line, one_line};
use crate::errors::describe;
use crate::idle;
use crate::image::DefaultImage;
use crate::members::TooEarly;
use crate::metrics::{Metrics, Refusal};
use crate::names::{ClusterContext, MANAGER};
use crate::observe::{Answers, Observer, View, has_server_secret};
use crate::preflight;
use crate::recorder::Recorder;
use crate::restore_source;
use state::{ClusterState, States};

/// Pause after a step. Watch events about its result usually arrive within this time.
const AFTER_STEP: Duration = Duration::from_millis(50);

/// Pause while a written status has not come back through the watch. It usually arrives at once.
const AFTER_WRITE: Duration = Duration::from_secs(1);

/// Number of observations that may fail in a row before the status becomes `Unknown`.
const FAILURES_UNREPORTED: u32 = 3;

/// Settings of the controller.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Namespace to manage. `None` means all.
    pub namespace: Option<String>,
    /// DNS domain of the Kubernetes cluster.
    pub domain: String,
    /// Whether the platform assigns each namespace its own range of user IDs, and refuses others.
    pub assigns_users: bool,
    /// The image of clusters that name none.
    pub image: DefaultImage,
    /// Number of clusters that are reconciled concurrently.
    pub workers: u16,
    /// Name of this operator in events.
    pub identity: String,
    /// Name of all replicas of this operator: namespace and name of their Lease.
    pub installation: String,
}

/// What the reconciliations of all clusters share.
struct Shared {
    client: Client,
    caches: Caches,
    recorder: Recorder,
    states: States,
    /// Name of this operator in `status.operator`.
    installation: String,
    started: Instant,
    clusters: Store<RaftCluster>,
    metrics: Arc<Metrics>,
    domain: String,
    assigns_users: bool,
    image: DefaultImage,
}

/// An error of a reconciliation.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("the cluster cannot be observed: {}", describe(&**.0))]
    Observe(anyhow::Error),
    #[error("the status cannot be written: {}", describe(.0))]
    Status(kube::Error),
    #[error("{}: {}", .0, describe(&**.1))]
    Step(String, anyhow::Error),
}

impl Failure {
    /// Returns the kind of refusal if the error resolves itself: another writer was faster, or it
    /// is too early. The next observation is newer.
    fn transient(&self) -> Option<Refusal> {
        match self {
            Failure::Observe(_) => None,
            // The cluster was deleted.
            Failure::Status(kube::Error::Api(status)) if status.code == 404 => {
                Some(Refusal::StatusConflict)
            }
            Failure::Status(error) => refusal(error, Refusal::StatusConflict),
            Failure::Step(_, error) => {
                if error.downcast_ref::<TooEarly>().is_some() {
                    return Some(Refusal::TooEarly);
                }
                if error.downcast_ref::<StaleObservation>().is_some() {
                    return Some(Refusal::StepConflict);
                }
                error.downcast_ref().and_then(|error| refusal(error, Refusal::StepConflict))
            }
        }
    }

    fn kind(&self) -> &'static str {
        match self {
            Failure::Observe(_) => "observe",
            Failure::Status(_) => "status",
            Failure::Step(..) => "step",
        }
    }
}

/// Returns the kind of refusal if the API server's error is temporary.
fn refusal(error: &kube::Error, conflict: Refusal) -> Option<Refusal> {
    let kube::Error::Api(status) = error else { return None };
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    if causes.any(|cause| cause.reason == "NamespaceTerminating") {
        return Some(Refusal::NamespaceTerminating);
    }
    (status.code == 409).then_some(conflict)
}

/// Runs the controller for all clusters until the process ends.
pub async fn run(client: Client, settings: Settings, metrics: Arc<Metrics>) {
    let (triggers, triggered) = mpsc::unbounded_channel();
    let api: Api<DeserializeGuard<RaftCluster>> = match &settings.namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    let (clusters, writer) = reflector::store();
    let shared = Arc::new(Shared {
        caches: Caches::start(&client, settings.namespace.as_deref(), &triggers),
        recorder: Recorder::new(client.clone(), settings.identity),
        states: States::new(metrics.clone()),
        installation: settings.installation,
        started: Instant::now(),
        clusters: clusters.clone(),
        metrics,
        domain: settings.domain,
        assigns_users: settings.assigns_users,
        image: settings.image,
        client,
    });
    // This is the only waiter: if several tasks waited for one cache, only one would be woken.
    if shared.caches.ready().await.is_err() {
        return;
    }
    let triggered = stream::unfold(triggered, async |mut triggered: mpsc::UnboundedReceiver<_>| {
        triggered.recv().await.map(|notice| (notice, triggered))
    });
    let gone = shared.clone();
    let config = watcher::Config::default().page_size(PAGE_LEN);
    let changes = watcher(api, config).default_backoff();
    let changes = changes.try_filter_map(|change| std::future::ready(Ok(readable(change))));
    let changes = changes.modify(slim).reflect(writer);
    let on_demand = on_demand::run(shared.clone(), settings.namespace.as_deref());
    let clusters = Controller::for_stream(changes.applied_objects(), clusters)
        .with_config(Config::default().concurrency(settings.workers))
        .reconcile_on(triggered.boxed())
        .run(reconcile, |_, failure, _| match *failure {}, shared)
        .for_each(|outcome| {
            if let Err(Error::ObjectNotFound(cluster)) = outcome {
                let namespace = cluster.namespace.as_deref().unwrap_or_default();
                comparisons::on_missing_cluster(&gone, namespace, &cluster.name);
            }
            std::future::ready(())
        });
    tokio::select! {
        () = clusters => {}
        () = on_demand => {}
    }
}

/// Treats objects that cannot be deserialized as deleted: a cluster that was written for a later
/// version is ignored, and all others are managed.
fn readable(change: Change<DeserializeGuard<RaftCluster>>) -> Option<Change<RaftCluster>> {
    Some(match change {
        Change::Init => Change::Init,
        Change::InitDone => Change::InitDone,
        Change::InitApply(DeserializeGuard(Ok(found))) => Change::InitApply(found),
        Change::InitApply(DeserializeGuard(Err(unreadable))) => {
            left_alone(unreadable);
            return None;
        }
        Change::Apply(DeserializeGuard(Ok(found))) => Change::Apply(found),
        Change::Delete(DeserializeGuard(Ok(found))) => Change::Delete(found),
        Change::Apply(DeserializeGuard(Err(unreadable)))
        | Change::Delete(DeserializeGuard(Err(unreadable))) => {
            Change::Delete(left_alone(unreadable))
        }
    })
}

/// Logs an object that cannot be deserialized, and returns an empty one with its metadata.
fn left_alone(InvalidObject { metadata, error }: InvalidObject) -> RaftCluster {
    let mut cluster = RaftCluster::new("", RaftClusterSpec::default());
    cluster.metadata = metadata;
    let namespace = cluster.namespace().unwrap_or_default();
    let name = cluster.name_any();
    warn!(namespace, name, error, "ignoring a RaftCluster that cannot be read");
    cluster
}

/// Drops metadata that the operator does not use, to save memory.
fn slim(cluster: &mut RaftCluster) {
    cluster.metadata.managed_fields = None;
    cluster.metadata.annotations = None;
}

impl Shared {
    /// Returns names and surroundings of a cluster.
    fn context(&self, cluster: &RaftCluster) -> ClusterContext {
        let context = ClusterContext {
            name: cluster.name_any(),
            namespace: cluster.namespace().unwrap_or_default(),
            uid: cluster.uid().unwrap_or_default(),
            domain: self.domain.clone(),
            assigns_users: self.assigns_users,
            inherited: cluster.spec.inherited_metadata.clone(),
            extra_names: cluster.spec.service.extra_names.clone(),
            lifetimes: ClusterContext::lifetimes_in(&cluster.spec.tls),
            has_server_secret: false,
        };
        ClusterContext {
            has_server_secret: has_server_secret(&self.caches, cluster, &context),
            ..context
        }
    }

    fn observer<'a>(
        &'a self,
        cluster: &'a RaftCluster,
        context: &'a ClusterContext,
        state: &'a ClusterState,
    ) -> Observer<'a> {
        Observer {
            client: &self.client,
            caches: &self.caches,
            polled: &state.polled,
            default_image: &self.image,
            cluster,
            context,
            now: Timestamp::now(),
        }
    }

    /// Observes a cluster and plans. Asks all members again before a step or a new status.
    async fn plan(
        &self,
        cluster: &RaftCluster,
        context: &ClusterContext,
        state: &ClusterState,
    ) -> Result<(View, Plan)> {
        let mut earlier = state.answers.lock().take().map(|answers| *answers);
        loop {
            let observer = self.observer(cluster, context, state);
            let mut view = observer.observe(earlier.take()).await?;
            view.observed.failures = state.backoff.lock().failures();
            view.observed.platform.operator = Some(self.installation.clone());
            view.observed.auth.comparison.clone_from(&state.comparison.lock().result);
            let plan = preflight::plan(&observer, &mut view).await?;
            if plan.is_idle || !view.answers.as_ref().is_some_and(Answers::are_reused) {
                return Ok((view, plan));
            }
        }
    }

    /// Returns the delay before this process observes a cluster for the first time.
    fn first_delay(
        &self,
        cluster: &RaftCluster,
        context: &ClusterContext,
        state: &ClusterState,
    ) -> Option<Duration> {
        if state.is_known.swap(true, Ordering::Relaxed) {
            return None;
        }
        let status = cluster.status.as_ref()?;
        // While no operator ran, an adopted etcd may have returned, or a RaftUser been deleted.
        if status.adopted_source.is_some()
            || status.users.as_ref().is_some_and(|users| users.managed)
        {
            return None;
        }
        let pods = self.caches.pods.of_cluster(context).into_iter().map(|(_, pod)| pod.observed);
        let ready =
            Vec::from_iter(pods.map(|pod| if pod.is_deleting { None } else { pod.ready_since }));
        let delay = idle::first_delay(cluster, &ready, idle::pause(self.clusters.len()))?;
        self.metrics.show(&context.namespace, &context.name, &cluster.spec, status);
        Some(delay)
    }

    /// Returns the pause after a plan without a step.
    fn pause(&self, state: &ClusterState, view: View, plan: &Plan) -> Duration {
        let usual = state.backoff.lock().after_observation(view.observed.fingerprint(), plan.again);
        if !plan.is_idle {
            return usual;
        }
        *state.answers.lock() = view.answers.map(Box::new);
        let pause = idle::pause(self.clusters.len()).max(usual);
        if idle::CONNECTED_MAX < pause {
            state.polled.dialer.disconnect();
        }
        pause
    }
}

async fn reconcile(cluster: Arc<RaftCluster>, shared: Arc<Shared>) -> Result<Action, Infallible> {
    let started = Instant::now();
    let context = shared.context(&cluster);
    if cluster.metadata.deletion_timestamp.is_some() {
        shared.states.remove(&context.namespace, &context.name);
        return Ok(Action::await_change());
    }
    let state = shared.states.of(&context.namespace, &context.name, &context.uid);
    let outcome = reconcile_cluster(&cluster, &shared, &context, &state).await;
    shared.metrics.reconciled(started.elapsed());
    Ok(match outcome {
        Ok(action) => action,
        Err(failure) => retry_later(&cluster, &shared, &state, &failure).await,
    })
}

/// Reports an error, and returns when to try again. A temporary refusal that persists counts as an
/// error.
async fn retry_later(
    cluster: &RaftCluster,
    shared: &Shared,
    state: &ClusterState,
    failure: &Failure,
) -> Action {
    let namespace = cluster.namespace().unwrap_or_default();
    let name = cluster.name_any();
    let refusal = if state.backoff.lock().is_stuck() { None } else { failure.transient() };
    let has_lasted = FAILURES_UNREPORTED <= state.backoff.lock().retries();
    let retry = match refusal {
        Some(refusal) => {
            shared.metrics.refused(refusal);
            debug!(namespace, name, error = %failure, "reconcile refused, retrying");
            Retry::Refused
        }
        None => {
            shared.metrics.failed(&namespace, &name, failure.kind());
            warn!(namespace, name, error = %failure, "reconcile failed");
            match failure {
                Failure::Observe(_) if has_lasted => report_unknown(cluster, shared, failure).await,
                Failure::Observe(_) | Failure::Status(_) => {}
                Failure::Step(step, error) => {
                    let error = error_line(&describe(&**error));
                    state.backoff.lock().note_failure(FailedStep { step: step.clone(), error });
                }
            }
            // Users of the cluster see its events, but not the operator's log.
            publish(shared, cluster, &[failed(failure)], PublishAfter::Status).await;
            Retry::Failed
        }
    };
    Action::requeue(state.backoff.lock().after_failure(retry))
}

/// Marks the status as out of date once observations have failed several times in a row.
async fn report_unknown(cluster: &RaftCluster, shared: &Shared, failure: &Failure) {
    let namespace = cluster.namespace().unwrap_or_default();
    let name = cluster.name_any();

    let before = cluster.status.clone().unwrap_or_default();
    let generation = cluster.metadata.generation.unwrap_or_default();
    let text = one_line(&failure.to_string());
    let status = unknown(&before, generation, Timestamp::now(), &text);
    if status == before {
        return;
    }
    if let Err(error) = write_status(&shared.client, cluster, &namespace, status).await {
        warn!(namespace, name, %error, "status not written");
    }
}

fn failed(failure: &Failure) -> Event {
    Event {
        reason: EventReason::ReconcileFailed,
        severity: Severity::Warning,
        message: format!("{failure}; retrying"),
        publish_after: PublishAfter::Status,
    }
}

async fn reconcile_cluster(
    cluster: &RaftCluster,
    shared: &Arc<Shared>,
    context: &ClusterContext,
    state: &Arc<ClusterState>,
) -> Result<Action, Failure> {
    let client = &shared.client;
    let ClusterContext { namespace, name, .. } = context;
    let version = cluster.resource_version();
    if state.backoff.lock().is_replaced(version.as_deref()) {
        return Ok(Action::requeue(AFTER_WRITE));
    }
    let waiting = ownership::wait(shared, cluster, context, state).await?;
    if let Some(delay) = waiting.or_else(|| shared.first_delay(cluster, context, state)) {
        return Ok(Action::requeue(delay));
    }
    let resolved = restore_source::resolve(client, cluster).await;
    let resolved = resolved.map_err(|error| Failure::Observe(error.into()))?;
    let cluster = resolved.as_deref().unwrap_or(cluster);
    let (view, plan) = shared.plan(cluster, context, state).await.map_err(Failure::Observe)?;
    shared.metrics.show(namespace, name, &cluster.spec, &plan.status);

    if cluster.status.as_ref() != Some(&plan.status) {
        let written = write_status(client, cluster, namespace, plan.status.clone()).await?;
        // The API server does not store an unchanged object, so no watch event follows.
        if written != version {
            state.backoff.lock().after_write(version);
        }
    }
    publish(shared, cluster, &plan.events, PublishAfter::Status).await;
    // Steps for the members come first, but one that keeps failing must not keep a user valid.
    if plan.step.is_none() || state.backoff.lock().retries() > 0 {
        comparisons::maybe_start(shared, cluster, context, state, &view);
    }
    let Some(step) = &plan.step else {
        shared.metrics.succeeded(namespace, name);
        return Ok(Action::requeue(shared.pause(state, view, &plan)));
    };

    let executor = Executor { client, cluster, context, view: &view };
    let done = executor.execute(step).await;
    done.map_err(|error| Failure::Step(step.to_string(), error))?;
    shared.metrics.stepped();
    shared.metrics.succeeded(namespace, name);
    state.backoff.lock().after_step(&step.to_string());
    info!(namespace, name, %step, "step done");
    publish(shared, cluster, &plan.events, PublishAfter::Step).await;
    Ok(Action::requeue(AFTER_STEP))
}

/// Writes the status, on the condition that the object has not changed since it was read. Returns
/// the new resource version.
async fn write_status(
    client: &Client,
    cluster: &RaftCluster,
    namespace: &str,
    status: RaftClusterStatus,
) -> Result<Option<String>, Failure> {
    let api: Api<RaftCluster> = Api::namespaced(client.clone(), namespace);
    let mut changed = cluster.clone();
    changed.metadata.managed_fields = None;
    changed.status = Some(status);
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    let written = api.replace_status(&cluster.name_any(), &parameters, &changed).await;
    written.map(|written| written.resource_version()).map_err(Failure::Status)
}

/// Publishes events. Errors are only logged, because a lost event does no harm.
async fn publish(
    shared: &Shared,
    cluster: &RaftCluster,
    events: &[Event],
    publish_after: PublishAfter,
) {
    for event in events.iter().filter(|event| event.publish_after == publish_after) {
        if let Err(error) = shared.recorder.publish(event, cluster).await {
            warn!(%error, reason = %event.reason, "event not published");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn found(name: &str, spec: Value) -> DeserializeGuard<RaftCluster> {
        let object = json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftCluster",
            "metadata": {"name": name, "namespace": "shop"}, "spec": spec});
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn what_passes_by_itself_is_no_error() {
        let status = |code: u16, cause: &str| {
            let status = json!({"code": code, "details": {"causes": [{"reason": cause}]}});
            kube::Error::Api(serde_json::from_value(status).unwrap())
        };
        let step = |error: anyhow::Error| Failure::Step("apply".to_owned(), error).transient();
        assert_eq!(Failure::Status(status(409, "")).transient(), Some(Refusal::StatusConflict));
        assert_eq!(Failure::Status(status(404, "")).transient(), Some(Refusal::StatusConflict));
        assert_eq!(step(status(404, "").into()), None, "a kind that does not exist");
        assert_eq!(step(status(409, "").into()), Some(Refusal::StepConflict));
        let overtaken = StaleObservation("the authority was changed");
        assert_eq!(step(overtaken.into()), Some(Refusal::StepConflict));
        let going = status(403, "NamespaceTerminating");
        assert_eq!(step(going.into()), Some(Refusal::NamespaceTerminating));
        assert_eq!(step(status(403, "").into()), None);
    }

    #[test]
    fn one_that_cannot_be_read_hides_no_other() {
        let later = || found("later", json!({"replicas": "many"}));
        assert!(readable(Change::InitApply(later())).is_none());
        let taken = |change| match readable(change) {
            Some(Change::Apply(cluster)) => format!("apply {}", cluster.name_any()),
            Some(Change::Delete(cluster)) => format!("delete {}", cluster.name_any()),
            other => panic!("{other:?}"),
        };
        assert_eq!(taken(Change::Apply(found("demo", json!({})))), "apply demo");
        assert_eq!(taken(Change::Apply(later())), "delete later");
        assert_eq!(taken(Change::Delete(later())), "delete later");
    }
}
