//! Backups on demand: for each `RaftBackup`, the leader of its cluster stores a snapshot that is
//! kept for some time.
//!
//! The leader answers a repeated request with the same snapshot, so the operator may crash at any
//! moment. When a `RaftBackup` is deleted, the leader need not keep the snapshot any longer. If the
//! operator misses the deletion, the snapshot is kept until its time is over.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use futures_util::StreamExt as _;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::{Api, PostParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::watcher::Event as Change;
use kube::runtime::{WatchStreamExt as _, reflector, watcher};
use kube::{Resource as _, ResourceExt as _};
use planner::crd::{
    BackupCondition, BackupReason, ConditionStatus, RaftBackup, RaftBackupStatus, RaftCluster,
};
use planner::observed::reported_time;
use tracing::{debug, info};

use super::Context;
use crate::cache::{PAGE_LEN, one_line};
use crate::members::Member;
use crate::names::MANAGER;
use crate::observe::observe;

/// Pause after a backup could not be made.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Pause after the status could not be written.
const CONFLICT_PAUSE: Duration = Duration::from_secs(1);

/// Longest pause before a complete backup is checked again.
const RECHECK_PAUSE_MAX: Duration = Duration::from_hours(24);

/// Makes backups on demand until the process ends.
pub(super) async fn run(context: Arc<Context>, namespace: Option<&str>) {
    let client = context.client.clone();
    let api: Api<RaftBackup> = match namespace {
        Some(namespace) => Api::namespaced(client, namespace),
        None => Api::all(client),
    };
    let (backups, writer) = reflector::store();
    let watching = context.clone();
    let changes = watcher(api, watcher::Config::default().page_size(PAGE_LEN)).default_backoff();
    let changes = changes.inspect(move |change| {
        if let Ok(Change::Delete(backup)) = change {
            tokio::spawn(release(watching.clone(), backup.clone()));
        }
    });
    Controller::for_stream(changes.reflect(writer).applied_objects(), backups)
        .run(reconcile, |_, error: &Infallible, _| match *error {}, context)
        .for_each(|_| std::future::ready(()))
        .await;
}

async fn reconcile(backup: Arc<RaftBackup>, context: Arc<Context>) -> Result<Action, Infallible> {
    let (namespace, name) = (backup.namespace().unwrap_or_default(), backup.name_any());
    if backup.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    let before = backup.status.clone().unwrap_or_default();
    let now = Timestamp::now();
    let (status, pause) = match &before.expires_at {
        Some(expires) => match u64::try_from(expires.0.duration_since(now).as_secs()) {
            Ok(left) if left > 0 => {
                return Ok(Action::requeue(Duration::from_secs(left).min(RECHECK_PAUSE_MAX)));
            }
            Ok(_) | Err(_) => {
                let text = "spec.keepDays are over: spec.backup.keep of the cluster decides now";
                (with_condition(&backup, before.clone(), BackupReason::Expired, text), None)
            }
        },
        None => match make(&context, &backup).await {
            Ok(made) => {
                info!(namespace, name, "backup made");
                // The watch shows the status next, which says until when the backup is kept.
                (
                    with_condition(&backup, made, BackupReason::Complete, "the backup is stored"),
                    None,
                )
            }
            Err(error) => {
                let text = one_line(&format!("{error:#}"));
                debug!(namespace, name, error = text, "backup not made");
                (
                    with_condition(&backup, before.clone(), BackupReason::Waiting, &text),
                    Some(RETRY_PAUSE),
                )
            }
        },
    };
    if status != before
        && let Err(error) = write(&context, &backup, &namespace, status).await
    {
        // Often the watch has not shown the last status yet, and the next try finds it complete.
        debug!(namespace, name, %error, "status of a backup not written");
        return Ok(Action::requeue(CONFLICT_PAUSE));
    }
    Ok(pause.map_or_else(Action::await_change, Action::requeue))
}

/// Has the leader store a snapshot. Returns the status that describes it.
async fn make(context: &Context, backup: &RaftBackup) -> Result<RaftBackupStatus> {
    let keep = SignedDuration::from_hours(24 * i64::from(backup.spec.keep_days));
    let (leader, url) = leader(context, backup).await?;
    let made = leader.create_backup(&stored_name(backup), keep.unsigned_abs()).await?;
    let taken = reported_time(made.taken_milliseconds).context("the backup has no time")?;
    Ok(RaftBackupStatus {
        url: Some(url),
        revision: Some(made.revision.to_string()),
        size_bytes: Some(made.size_bytes.to_string()),
        time: Some(Time(taken)),
        expires_at: Some(Time(taken + keep)),
        ..RaftBackupStatus::default()
    })
}

/// Lets the leader delete the snapshot of a deleted `RaftBackup` when the cluster's rules say so.
async fn release(context: Arc<Context>, backup: RaftBackup) {
    let (namespace, name) = (backup.namespace().unwrap_or_default(), backup.name_any());
    let released = async {
        let (leader, _) = leader(&context, &backup).await?;
        leader.release_backup(&stored_name(&backup)).await
    };
    if let Err(error) = released.await {
        let error = format!("{error:#}");
        info!(namespace, name, error, "deleted RaftBackup: its backup is kept until it expires");
    }
}

/// Returns the leader of the cluster of a backup, and the URL of the cluster's backups.
async fn leader(context: &Context, backup: &RaftBackup) -> Result<(Member, String)> {
    let namespace = backup.namespace().unwrap_or_default();
    let name = &backup.spec.cluster;
    let clusters: Api<RaftCluster> = Api::namespaced(context.client.clone(), &namespace);
    let cluster = clusters.get_opt(name).await?;
    let cluster = cluster.with_context(|| format!("there is no RaftCluster {name}: create it"))?;
    let spec = cluster.spec.backup.as_ref();
    let spec = spec.with_context(|| {
        format!(
            "RaftCluster {name} has no spec.backup, which says where backups are stored: add it"
        )
    })?;
    let site = context.site(&cluster);
    let Context { client, caches, dialer, .. } = context;
    let mut view = observe(client, caches, dialer, &cluster, &site, None).await?;
    let report = view.observed.leader_report.as_ref();
    let leader = report.and_then(|report| report.members.get(&report.leader)?.ordinal);
    let member = leader.and_then(|leader| view.members.remove(&leader));
    let member = member.with_context(|| format!("waiting for a leader of {name}"))?;
    Ok((member, spec.url.clone()))
}

/// Returns the name under which the leader stores a backup. Another `RaftBackup` of the same name
/// must not get the earlier snapshot.
fn stored_name(backup: &RaftBackup) -> String {
    let uid = backup.uid().unwrap_or_default();
    format!("{}.{}", backup.name_any(), uid.split('-').next().unwrap_or_default())
}

/// Returns the status with the condition `Complete`.
fn with_condition(
    backup: &RaftBackup,
    status: RaftBackupStatus,
    reason: BackupReason,
    message: &str,
) -> RaftBackupStatus {
    let generation = backup.metadata.generation.unwrap_or_default();
    let is_complete = reason == BackupReason::Complete;
    let state = if is_complete { ConditionStatus::True } else { ConditionStatus::False };
    let before = backup.status.iter().flat_map(|status| &status.conditions);
    let same = before.into_iter().find(|found| found.status == state);
    let since =
        same.map_or_else(|| Time(Timestamp::now()), |same| same.last_transition_time.clone());
    let condition = BackupCondition {
        r#type: "Complete".to_owned(),
        status: state,
        observed_generation: generation,
        last_transition_time: since,
        reason: format!("{reason:?}"),
        message: message.to_owned(),
    };
    RaftBackupStatus { observed_generation: generation, conditions: vec![condition], ..status }
}

async fn write(
    context: &Context,
    backup: &RaftBackup,
    namespace: &str,
    status: RaftBackupStatus,
) -> kube::Result<()> {
    let api: Api<RaftBackup> = Api::namespaced(context.client.clone(), namespace);
    let mut changed = backup.clone();
    changed.meta_mut().managed_fields = None;
    changed.status = Some(status);
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    api.replace_status(&backup.name_any(), &parameters, &changed).await.map(drop)
}
