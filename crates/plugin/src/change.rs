//! Decides the changes of a specification that steer a cluster, and builds the one of a copy.
//!
//! A change is a merge patch for `spec`. `None` means that the specification already says so.

use anyhow::{Context as _, Result, bail, ensure};
use jiff::Timestamp;
use planner::Capability;
use planner::crd::{ConditionType, Reason};
use serde_json::{Value, json};

use crate::cluster::{Backup, Cluster, Condition};
use crate::flags::Restore;
use crate::quorum::{Downtime, Refusal};

/// The annotation that `kubectl rollout restart` sets. Tools such as Argo CD know it.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// Fields that describe the state of one cluster, and not how a cluster is run.
const NOT_COPIED: [&str; 7] =
    ["restore", "revert", "approve", "lost", "paused", "follow", "adoption"];

pub(crate) fn sleep(cluster: &Cluster) -> Result<Option<Value>> {
    cluster.ensure_not_paused()?;
    if let Some(text) = cluster.last_copy() {
        bail!("{} stays awake: {text}", cluster.name());
    }
    Ok((cluster.spec.replicas > 0).then(|| json!({"replicas": 0})))
}

/// Returns a warning if the volumes of a sleeping cluster may hold the only copy of some writes.
pub(crate) fn sleep_warning(cluster: &Cluster) -> Option<String> {
    let failing = cluster.condition(ConditionType::BackupReady).filter(|it| it.is_false())?;
    Some(format!(
        "warning: keep the volumes, because the backups may lack writes: {}",
        failing.message
    ))
}

pub(crate) fn wake(cluster: &Cluster, replicas: Option<u32>) -> Result<Option<Value>> {
    cluster.ensure_not_paused()?;
    let (name, present) = (cluster.name(), cluster.spec.replicas);
    if present > 0 {
        ensure!(
            replicas.is_none_or(|replicas| replicas == present),
            "{name} is already running with {present} members: change their number with kubectl \
             scale"
        );
        return Ok(None);
    }
    let replicas = replicas.or(cluster.voters()).with_context(|| {
        format!("the status does not say how many members {name} had: add --replicas")
    })?;
    Ok(Some(json!({"replicas": replicas})))
}

/// Changes the pod template, so that the operator restarts the members one at a time, and only
/// while the others are a quorum or nobody leads.
pub(crate) fn restart(cluster: &Cluster, downtime: Downtime, now: Timestamp) -> Result<Value> {
    cluster.ensure_not_paused()?;
    cluster.ensure_awake()?;
    let voters = cluster.status.quorum.as_ref().map(|quorum| quorum.voters);
    let is_single = cluster.spec.replicas == 1 || voters == Some(1);
    ensure!(!is_single || downtime == Downtime::Accepted, Refusal::OnlyMember);
    let available = cluster.condition(ConditionType::Available);
    let (name, ready, all) = (cluster.name(), cluster.status.ready_members, cluster.spec.replicas);
    // The change that is tried again may be what makes the others ready.
    let is_retry = cluster.is_advised(planner::crd::RemedyAction::RetryChange);
    ensure!(
        ready >= all || is_retry || available.is_some_and(|it| it.has_reason(Reason::NoLeader)),
        "only {ready} of {all} members of {name} are ready, so the restart would stop halfway: \
         restart a single member, or see {}",
        cluster.command("status")
    );
    let annotations = json!({RESTARTED_AT: format!("{now:.3}")});
    Ok(json!({"podTemplate": {"metadata": {"annotations": annotations}}}))
}

/// Fails unless the operator can replace a member of this cluster.
pub(crate) fn ensure_replaceable(cluster: &Cluster) -> Result<()> {
    cluster.ensure_not_paused()?;
    cluster.ensure_awake()?;
    let name = cluster.name();
    ensure!(
        cluster.status.volumes.when_deleted.is_some(),
        "the operator of {name} is older than 0.3.0: upgrade it, or delete the volume claim"
    );
    ensure!(
        cluster.spec.replicas > 1,
        "a single member has nowhere to copy its data from: first run {}",
        cluster.kubectl(&format!("scale raftcluster {name} --replicas 3"))
    );
    Ok(())
}

/// Returns the operator's reason for holding back its next step, if it does.
pub(crate) fn objection(cluster: &Cluster) -> Option<&str> {
    let stalled = cluster.condition(ConditionType::Stalled).filter(|_| cluster.is_observed())?;
    stalled.has_reason(Reason::Blocked).then_some(&stalled.message)
}

/// Fails if the operator may take another member away while the user restarts `pod`.
pub(crate) fn ensure_operator_rests(cluster: &Cluster, pod: &str) -> Result<()> {
    let is_busy = cluster.status.operation.as_ref().is_some_and(|it| match it.r#type.as_str() {
        "Update" => !cluster.is_supervised() || objection(cluster).is_some(),
        "Replace" => it.member.as_deref() != Some(pod),
        _ => true,
    });
    ensure!(
        cluster.spec.paused || (cluster.is_observed() && !is_busy),
        "the operator is changing {} ({}): wait for it with {} --wait",
        cluster.name(),
        cluster.activity(),
        cluster.command("status")
    );
    Ok(())
}

/// A new cluster that begins with the backups of another one.
#[derive(Debug)]
pub(crate) struct Copy {
    pub(crate) manifest: Value,
    /// What the user should know before it is created.
    pub(crate) warnings: Vec<String>,
}

/// `at` is the moment of `flags`, and `backups` are the RaftBackups of the namespace.
pub(crate) fn copy(
    source: &Cluster,
    flags: &Restore,
    at: Option<Timestamp>,
    backups: Option<&[Backup]>,
) -> Result<Copy> {
    source.ensure_backups()?;
    let (name, new) = (source.name(), &flags.new);
    let revert = source.command("revert");
    ensure!(
        name != new,
        "the new cluster needs another name; to revert keys in the running cluster, use {revert}"
    );
    ensure_version_can(source, flags, backups)?;
    let mut spec = source.object["spec"].as_object().cloned().unwrap_or_default();
    spec.retain(|field, _| !NOT_COPIED.contains(&field.as_str()));
    let mut warnings = Vec::new();
    for (field, what) in [("clients", "Secrets"), ("service", "addresses")] {
        if spec.remove(field).is_some() {
            warnings.push(format!("spec.{field} is not copied: its {what} belong to {name}"));
        }
    }
    let mut spec = Value::Object(spec);
    for side in ["client", "peer"] {
        if source.field(&format!("/tls/{side}/secretRef")).is_some() {
            spec["tls"][side] = json!({"auto": {}});
            warnings.push(format!(
                "the operator issues the {side} certificates of {new}, because your own are \
                 issued for {name}"
            ));
        }
    }
    let has_role = source.field("/backup/auth").is_some_and(|auth| auth["secretRef"].is_null());
    if has_role && source.field("/podTemplate/serviceAccountName").is_none() {
        warnings.push(format!("the cloud's role must also trust the ServiceAccount {new}"));
    }
    warnings.extend(at.and_then(|at| source.doubt_about(at)));
    warnings.extend(backups.and_then(|backups| backup_warning(source, flags, backups)));
    let history = flags.history.as_ref().or_else(|| own_history(source, flags, backups));
    let others = Vec::from_iter(source.status.backup.others.iter().map(|it| &*it.history));
    if let Some(own) = history.filter(|_| flags.history.is_none() && !others.is_empty()) {
        warnings.push(format!(
            "lineage {own} of {name} is restored; to restore another lineage in its backup \
             directory, add --history with one of {}",
            others.join(", ")
        ));
    }
    warnings.push(format!(
        "once {new} is running, change spec.restore in its manifest to {{}}, so that it restores \
         its own latest backup if it is ever lost"
    ));
    spec["replicas"] = json!(flags.replicas.or(source.size()).context("add --replicas")?);
    spec["restore"] = json!({
        "cluster": name,
        "time": at,
        "revision": flags.revision.map(|revision| revision.to_string()),
        "backup": flags.backup,
        "history": history,
        "acceptLoss": flags.accept_loss.then_some(true),
    });
    if let Some(restore) = spec["restore"].as_object_mut() {
        restore.retain(|_, value| !value.is_null());
    }
    let manifest = json!({
        "apiVersion": source.object["apiVersion"],
        "kind": source.object["kind"],
        "metadata": {"name": new, "namespace": source.metadata.namespace},
        "spec": spec,
    });
    Ok(Copy { manifest, warnings })
}

/// Returns what the user should know about the backup of `--backup`.
fn backup_warning(source: &Cluster, flags: &Restore, backups: &[Backup]) -> Option<String> {
    let (name, wanted) = (source.name(), flags.backup.as_ref()?);
    let is_it = |it: &&Backup| it.metadata.name == *wanted && it.spec.cluster == name;
    let Some(backup) = backups.iter().find(is_it) else {
        return Some(format!(
            "{name} has no RaftBackup {wanted}: the restore works only if {} lists this backup",
            source.command("backups")
        ));
    };
    match backup.complete() {
        Some(complete) if complete.is_true() => backup.former_url(source).map(|url| {
            format!("the backup {wanted} is read from {url}, the former repository of {name}")
        }),
        Some(other) => Some(format!("RaftBackup {wanted} is {}: {}", other.reason, other.message)),
        None => Some(format!("RaftBackup {wanted} is not stored yet")),
    }
}

/// Returns the RaftBackup of `--backup`, if it is complete.
fn chosen_backup<'a>(
    source: &Cluster,
    flags: &Restore,
    backups: Option<&'a [Backup]>,
) -> Option<&'a Backup> {
    let wanted = flags.backup.as_ref()?;
    let is_it = |it: &&Backup| it.metadata.name == *wanted && it.spec.cluster == source.name();
    backups?.iter().find(is_it).filter(|it| it.complete().is_some_and(Condition::is_true))
}

/// Fails if the copy's members would ignore a flag, and so restore another state.
fn ensure_version_can(source: &Cluster, flags: &Restore, backups: Option<&[Backup]>) -> Result<()> {
    let given = [
        (flags.backup.is_some(), "--backup", Capability::RestoreByName),
        (flags.history.is_some(), "--history", Capability::Histories),
        (flags.accept_loss, "--accept-loss", Capability::AcceptLoss),
    ];
    let ignored = given.iter().find(|(is_set, _, needed)| *is_set && !source.supports(*needed));
    let Some((_, flag, needed)) = ignored else {
        return Ok(());
    };
    let revision = chosen_backup(source, flags, backups).and_then(|it| it.status.revision.as_ref());
    let other = revision.map(|revision| format!("use --revision {revision}, or "));
    bail!(
        "the members of version {} ignore {flag}, so nothing is created: {}first upgrade with {}",
        source.spec.version,
        other.unwrap_or_default(),
        source.patch_command(&json!({"version": needed.since().to_string()}))
    )
}

/// Returns the history that a cluster continues. Its path may hold others too, such as that of
/// members that ran on beside a recovery.
fn own_history<'a>(
    source: &'a Cluster,
    flags: &Restore,
    backups: Option<&[Backup]>,
) -> Option<&'a String> {
    // A snapshot may be that of an earlier cluster with the same name.
    // A former repository lacks the histories that began after the move.
    let chosen = chosen_backup(source, flags, backups).filter(|it| it.former_url(source).is_none());
    let stored = chosen.and_then(|it| it.status.time);
    let is_own = flags.backup.is_none() || source.metadata.creation_timestamp <= stored;
    source
        .status
        .backup
        .history
        .as_ref()
        .filter(|_| is_own && source.supports(Capability::Histories))
}

/// Returns the path of a field in `wanted` that `stored` lacks. The API server silently drops
/// fields that its definition of the kind does not have.
pub(crate) fn dropped_field(wanted: &Value, stored: &Value) -> Option<String> {
    let mut fields = wanted.as_object()?.iter().filter(|(_, value)| !value.is_null());
    fields.find_map(|(name, value)| match stored.get(name) {
        Some(stored) => dropped_field(value, stored).map(|path| format!("{name}.{path}")),
        None => Some(name.clone()),
    })
}
