//! `backup`, `backups` and `restore`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use etcd_api::holdfast::NamedBackup;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::Resource as _;
use kube::api::DynamicObject;
use planner::crd::{ConditionType, RaftBackup, RaftCluster, Reason};
use serde_json::json;

use super::{status, steer};
use crate::api::{self, Kubernetes, Progress, explain, object_name, valid_name};
use crate::change::{self, Copy};
use crate::cluster::{Backup, Cluster};
use crate::flags::{self, Format, Restore};
use crate::members::Members;
use crate::output::{self, confirm, note};
use crate::summary::{self, Restorable};
use crate::text::{WARNING, or_dash, paragraph};

/// How long `restore` waits while the operator's attempts fail.
const FAILING_MAX: Duration = Duration::from_secs(30);

/// How long `restore` shows only its progress. Later, the operator's steps may explain a delay.
const QUIET_MAX: Duration = Duration::from_secs(60);

fn read(object: &DynamicObject) -> Result<Backup> {
    serde_json::from_value(serde_json::to_value(object)?).context("cannot read a RaftBackup")
}

/// Lists the RaftBackups in the namespace.
pub(super) async fn all(kubernetes: &Kubernetes) -> Result<Vec<Backup>> {
    let objects = api::list(&kubernetes.untyped::<RaftBackup>(), "").await;
    objects.map_err(|error| api::of_kind(error, "RaftBackup"))?.iter().map(read).collect()
}

pub(super) async fn take(kubernetes: &Kubernetes, flags: &flags::Backup) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    cluster.ensure_backups()?;
    cluster.ensure_awake()?;
    let timed = || format!("{}-{}", flags.name, Timestamp::now().strftime("%Y%m%d-%H%M%S"));
    let name = flags.backup.clone().unwrap_or_else(timed);
    let manifest = json!({
        "apiVersion": RaftBackup::api_version(&()),
        "kind": "RaftBackup",
        "metadata": {"name": valid_name(&name)?},
        "spec": {"cluster": flags.name, "keepDays": flags.keep},
    });
    let mut object = kubernetes.create::<RaftBackup>(&manifest).await?;
    let mut text = format!("backup {name} is requested");
    if flags.waiting.wait {
        let look = async || {
            let object = kubernetes.untyped::<RaftBackup>().get(&name).await.map_err(explain)?;
            Ok(match read(&object)?.complete() {
                Some(complete) if complete.is_true() => Progress::Done(object),
                Some(complete) => Progress::Waiting(complete.message.clone()),
                None => Progress::Waiting(format!("waiting for the operator to store {name}")),
            })
        };
        object = api::wait(flags.waiting.timeout, look).await?;
        let status = read(&object)?.status;
        let (revision, expiry) = (or_dash(status.revision), or_dash(status.expires_at));
        text = format!("backup {name} holds revision {revision}, and is kept until {expiry}");
    }
    output::result(
        flags.output.map(Into::into),
        &object,
        &[object_name("raftbackup", &name)],
        || text,
    )
}

/// Asks the leader for the named backups in the repository.
async fn stored(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<Vec<NamedBackup>> {
    let leader = cluster.status.leader.as_ref().filter(|_| cluster.has_quorum());
    let leader = leader.context("only a leader reads the repository, and there is none")?;
    Members::open(kubernetes, cluster, None, Some(&leader.name)).await?.named_backups().await
}

pub(super) async fn list(kubernetes: &Kubernetes, flags: &flags::Backups) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    cluster.ensure_backups()?;
    // `-o name` prints objects. The repository is read first, so that a new backup has its object.
    let stored = match flags.output {
        Some(Format::Name) => Vec::new(),
        Some(_) | None => stored(kubernetes, &cluster).await.unwrap_or_else(|error| {
            note(&format!("warning: named backups without a RaftBackup are not listed: {error:#}"));
            Vec::new()
        }),
    };
    let found = Restorable::of(&cluster, &all(kubernetes).await?, &stored);
    let found = found.context("spec.backup has no url")?;
    let names = found.snapshots.iter().map(|it| object_name("raftbackup", &it.name));
    let now = kubernetes.clock().await.now();
    output::result(flags.output, &found, &Vec::from_iter(names), || {
        summary::backups(&found, status::detail(flags.output), now)
    })
}

pub(super) async fn restore(kubernetes: &Kubernetes, flags: &Restore) -> Result<()> {
    let source = kubernetes.cluster(&flags.name).await?;
    let now = kubernetes.clock().await.now();
    let at = flags.at.as_ref().map(|moment| moment.at(now)).transpose()?;
    // Without the right to list them, the operator still reports a backup that is missing.
    let backups = all(kubernetes).await.ok();
    let Copy { manifest, warnings } = change::copy(&source, flags, at, backups.as_deref())?;
    let (name, new) = (source.name(), valid_name(&flags.new)?);
    kubernetes.try_create::<RaftCluster>(&manifest).await?;
    let claims = kubernetes.api::<PersistentVolumeClaim>();
    let selector = api::selector(new);
    ensure!(
        api::list(&claims, &selector).await.map_err(explain)?.is_empty(),
        "volumes of an earlier cluster {new} still exist, and a restore never overwrites volumes: \
         choose another name, or delete them with {}",
        source.kubectl(&format!("delete pvc -l {selector}"))
    );
    let (state, lacks) = match (at, flags.revision, &flags.backup) {
        (Some(time), ..) => (format!("the state of {time}"), "later writes"),
        (_, Some(revision), _) => (format!("revision {revision}"), "later writes"),
        (_, _, Some(backup)) => (format!("the backup {backup}"), "later writes"),
        (None, None, None) => ("the latest backup".to_owned(), "writes that are not backed up yet"),
    };
    let plan = format!(
        "{new} is restored from {state} of {name}, and will lack {lacks}. {name} is not changed."
    );
    note(&paragraph("", &plan));
    warnings.iter().for_each(|warning| note(&paragraph(&format!("{WARNING} "), warning)));
    if flags.dry_run {
        let format = Some(flags.output.map_or(Format::Yaml, Format::from));
        return output::result(format, &manifest, &[object_name("raftcluster", new)], String::new);
    }
    if !flags.yes {
        let answer = confirm(&format!("Create {new}?"), "yes").await?;
        let is_confirmed = answer.context("there is no terminal to ask: add --yes")?;
        ensure!(is_confirmed, "nothing is created");
    }
    let copy = kubernetes.read(&kubernetes.create::<RaftCluster>(&manifest).await?)?;
    if !flags.waiting.wait {
        return steer::show(flags.output, &copy, "is being restored");
    }
    let (began, mut failing_since) = (Instant::now(), None);
    let look = async || restored(kubernetes.again(&copy).await?, began, &mut failing_since);
    let (copy, text) = api::wait(flags.waiting.timeout, look).await?;
    steer::show(flags.output, &copy, &text)
}

fn restored(
    copy: Cluster,
    began: Instant,
    failing_since: &mut Option<Instant>,
) -> Result<Progress<(Cluster, String)>> {
    let (name, is_ready) = (copy.name(), copy.is(ConditionType::Ready));
    let text = match copy.condition(ConditionType::Restored) {
        Some(it) if it.is_true() && is_ready => format!("is ready: {}", it.message),
        // Operator 0.1.0 lacks the condition, and never begins empty with `spec.restore`.
        None if is_ready => "is ready; this operator does not report what it restored".to_owned(),
        Some(it) if it.has_reason(Reason::RestoreFailed) => {
            ensure!(
                failing_since.get_or_insert_with(Instant::now).elapsed() < FAILING_MAX,
                "{name} is not restored: {}\nThe operator keeps trying. Correct its spec.restore, \
                 or run {}",
                it.message,
                copy.kubectl(&format!("delete raftcluster {name}"))
            );
            return Ok(Progress::Waiting(it.message.clone()));
        }
        Some(it) if it.is_false() && is_ready && !it.has_reason(Reason::Restoring) => {
            bail!("{name} is not restored: {}", it.message)
        }
        Some(_) | None if began.elapsed() >= QUIET_MAX || copy.is(ConditionType::Stalled) => {
            return Ok(Progress::Waiting(copy.activity()));
        }
        Some(it) if it.has_reason(Reason::Restoring) => {
            return Ok(Progress::Waiting(it.message.clone()));
        }
        Some(_) | None => {
            let (ready, all) = (copy.status.ready_members, copy.spec.replicas);
            return Ok(Progress::Waiting(format!("{ready} of {all} members are ready")));
        }
    };
    Ok(Progress::Done((copy, text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_copy_is_awaited_while_the_operator_still_restores() {
        let progress = |reason: &str| {
            let copy = serde_json::json!({"status": {"conditions": [
                {"type": "Ready", "status": "True"},
                {"type": "Restored", "status": "False", "reason": reason},
            ]}});
            restored(serde_json::from_value(copy).unwrap(), Instant::now(), &mut None)
        };
        assert!(matches!(progress("Restoring"), Ok(Progress::Waiting(_))));
        assert!(progress("OtherBackups").is_err());
    }
}
