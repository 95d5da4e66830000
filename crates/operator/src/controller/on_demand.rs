//! Backups on demand: for each `RaftBackup`, the leader of its cluster stores a snapshot that is
//! kept for some time.
//!
//! The leader answers a repeated request with the same snapshot, so the operator may crash at any
//! moment. When a `RaftBackup` is deleted, the leader need not keep the snapshot any longer. If the
//! operator misses the deletion, the snapshot is kept until its time is over.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::StreamExt as _;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, PostParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::watcher::Event as Change;
use kube::runtime::{WatchStreamExt as _, reflector, watcher};
use kube::{Resource as _, ResourceExt as _};
use planner::crd::{BackupSpec, RaftBackup, RaftBackupStatus, RaftCluster, SourceRepository};
use planner::observed::{BackupReport, BackupState, reported_time};
use planner::{BackupAnswer, BackupRequest, backup_request, backup_status, former_url};
use tracing::{debug, info};

use super::Shared;
use crate::cache::{PAGE_LEN, one_line};
use crate::children;
use crate::errors::describe;
use crate::members::Member;
use crate::names::{MANAGER, snapshot_name};

/// Pause after the status could not be written.
const CONFLICT_PAUSE: Duration = Duration::from_secs(1);

/// Time between the deletion of a `RaftBackup` and the release of its snapshot. If the whole
/// namespace is being deleted, the cluster is gone by then, and the snapshot stays for a restore.
const RELEASE_GRACE: Duration = Duration::from_secs(10);

/// The leader of the cluster of a backup.
struct Leader {
    member: Member,
    /// The cluster's `spec.backup`.
    spec: BackupSpec,
    /// Whether the leader still runs with the repository of an earlier `spec.backup`.
    has_former_repository: bool,
    report: Option<BackupReport>,
}

/// Makes backups on demand until the process ends.
pub(super) async fn run(shared: Arc<Shared>, namespace: Option<&str>) {
    let client = shared.client.clone();
    let api: Api<RaftBackup> = match namespace {
        Some(namespace) => Api::namespaced(client, namespace),
        None => Api::all(client),
    };
    let (backups, writer) = reflector::store();
    let watching = shared.clone();
    let changes = watcher(api, watcher::Config::default().page_size(PAGE_LEN)).default_backoff();
    let changes = changes.inspect(move |change| {
        if let Ok(Change::Delete(backup)) = change {
            tokio::spawn(release(watching.clone(), backup.clone()));
        }
    });
    Controller::for_stream(changes.reflect(writer).applied_objects(), backups)
        .run(reconcile, |_, error: &Infallible, _| match *error {}, shared)
        .for_each(|_| std::future::ready(()))
        .await;
}

async fn reconcile(backup: Arc<RaftBackup>, shared: Arc<Shared>) -> Result<Action, Infallible> {
    let (namespace, name) = (backup.namespace().unwrap_or_default(), backup.name_any());
    if backup.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    let answer = match backup_request(&backup, Timestamp::now()) {
        Some(request) => Some(ask(&shared, &backup, request).await.unwrap_or_else(|error| {
            let error = one_line(&describe(&*error));
            debug!(namespace, name, error, "request for a backup failed");
            BackupAnswer::Failed(error)
        })),
        None => None,
    };
    let (status, pause) = backup_status(&backup, answer.as_ref(), Timestamp::now());
    if backup.status.as_ref() != Some(&status)
        && let Err(error) = write(&shared, &backup, &namespace, status).await
    {
        // Often the watch has not shown the last status yet, and the next try finds it complete.
        debug!(namespace, name, %error, "status of a backup not written");
        return Ok(Action::requeue(CONFLICT_PAUSE));
    }
    Ok(Action::requeue(pause))
}

/// Sends a request to the leader.
async fn ask(shared: &Shared, backup: &RaftBackup, request: BackupRequest) -> Result<BackupAnswer> {
    let leader = leader(shared, backup).await?;
    // Otherwise the status would record a repository that the backup is not in.
    ensure!(
        !leader.has_former_repository,
        "waiting for the leader to restart with the new spec.backup.url"
    );
    let snapshot = snapshot_name(backup);
    match request {
        BackupRequest::Create(keep) => {
            let made = leader.member.create_backup(&snapshot, keep).await?;
            let taken = reported_time(made.taken_milliseconds).context("the backup has no time")?;
            info!(namespace = backup.namespace(), name = backup.name_any(), "backup made");
            Ok(BackupAnswer::Created(Box::new(RaftBackupStatus {
                url: Some(leader.spec.url.clone()),
                repository: Some(SourceRepository::of(&leader.spec)),
                snapshot: Some(snapshot),
                revision: Some(made.revision.to_string()),
                size_bytes: Some(made.size_bytes.to_string()),
                time: Some(Time(taken)),
                ..RaftBackupStatus::default()
            })))
        }
        BackupRequest::Keep(keep) => leader.keep(backup, keep).await,
        BackupRequest::Verify(keep) => Ok(match leader.keep(backup, keep).await? {
            BackupAnswer::Kept(repository, _) => {
                BackupAnswer::Kept(repository, leader.member.verify_backup(&snapshot).await?)
            }
            not_kept @ (BackupAnswer::Created(_)
            | BackupAnswer::Unsupported
            | BackupAnswer::Missing
            | BackupAnswer::Failed(_)) => not_kept,
        }),
    }
}

impl Leader {
    /// Looks for a stored backup in the leader's repository, and sets its expiry. A backup from a
    /// former repository is found there if the user has copied its files.
    async fn keep(&self, backup: &RaftBackup, keep: Duration) -> Result<BackupAnswer> {
        let answer = match &self.report {
            Some(BackupReport { history: Some(_), until: Some(_), .. }) => {
                let repository = SourceRepository::of(&self.spec);
                self.member.keep_backup(&snapshot_name(backup), keep, repository).await?
            }
            // Versions without histories would store a new snapshot if this one is gone.
            Some(report) if report.lacks_histories() => BackupAnswer::Unsupported,
            Some(_) | None => bail!("waiting for the leader to reach the repository"),
        };
        if let (BackupAnswer::Missing, Some(url)) = (&answer, former_url(backup, &self.spec)) {
            bail!(
                "it is in {url}, the cluster's former repository. A restore reads it from there, \
                 and it does not expire there"
            );
        }
        Ok(answer)
    }
}

/// Lets the leader delete the snapshot of a deleted `RaftBackup` when the cluster's rules say so.
async fn release(shared: Arc<Shared>, backup: RaftBackup) {
    let (namespace, name) = (backup.namespace().unwrap_or_default(), backup.name_any());
    tokio::time::sleep(RELEASE_GRACE).await;
    let released = async {
        leader(&shared, &backup).await?.member.release_backup(&snapshot_name(&backup)).await
    };
    if let Err(error) = released.await {
        let error = describe(&*error);
        info!(namespace, name, error, "deleted RaftBackup: its backup is kept until it expires");
    }
}

/// Returns the leader of the cluster of a backup.
async fn leader(shared: &Shared, backup: &RaftBackup) -> Result<Leader> {
    let namespace = backup.namespace().unwrap_or_default();
    let name = &backup.spec.cluster;
    let clusters: Api<RaftCluster> = Api::namespaced(shared.client.clone(), &namespace);
    let cluster = clusters.get_opt(name).await?;
    let cluster = cluster.with_context(|| format!("there is no RaftCluster {name}: create it"))?;
    ensure!(cluster.metadata.deletion_timestamp.is_none(), "RaftCluster {name} is being deleted");
    let spec = cluster.spec.backup.as_ref();
    let spec = spec.with_context(|| {
        format!(
            "RaftCluster {name} has no spec.backup, which says where backups are stored: add it"
        )
    })?;
    let context = shared.context(&cluster);
    let state = shared.states.of(&context.namespace, &context.name, &context.uid);
    let mut view = shared.observer(&cluster, &context, &state).observe(None).await?;
    let report = view.observed.leader_report.as_ref();
    let leader = report.and_then(|report| report.members.get(&report.leader)?.ordinal);
    let member = leader.and_then(|leader| view.members.remove(&leader));
    let member = member.with_context(|| format!("waiting for a leader of {name}"))?;
    let pod = leader.and_then(|leader| shared.caches.pods.get(&context, &leader.pod_name(name)));
    let claim = pod.and_then(|pod| pod.backup_claim);
    let has_former_repository = view.observed.backup.as_ref().is_some_and(|report| {
        report.state != BackupState::Off
            && !children::backup::is_in_use(spec, &report.url, claim.as_deref())
    });
    Ok(Leader { member, spec: spec.clone(), has_former_repository, report: view.observed.backup })
}

async fn write(
    shared: &Shared,
    backup: &RaftBackup,
    namespace: &str,
    status: RaftBackupStatus,
) -> kube::Result<()> {
    let api: Api<RaftBackup> = Api::namespaced(shared.client.clone(), namespace);
    let mut changed = backup.clone();
    changed.meta_mut().managed_fields = None;
    changed.status = Some(status);
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    api.replace_status(&backup.name_any(), &parameters, &changed).await.map(drop)
}
