//! Backups on a volume that all nodes can mount, and a second cluster that begins with them.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use xtask::run;

use crate::cluster::Cluster;
use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::target::{NAME, NAMESPACE, Target};

const KEY: &str = "backed-up";

/// Turns backups on, and waits until they are current.
pub(super) fn begin(target: &Target, cluster: &Cluster, loss_seconds: u64) -> Result<()> {
    target.kubectl.apply(&volume(target, cluster, NAMESPACE)?)?;
    let before = target.pods()?;
    let backup = json!({"url": "pvc://backups", "maxLossSeconds": loss_seconds});
    target.patch(&json!({"spec": {"backup": backup}}).to_string())?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    wait_for(target, &format!("raftcluster/{NAME}"), "BackupReady")
}

/// The cluster is backed up, a backup is made on demand, and another cluster begins with it. Then
/// the backups are restored on trial, and a key is put back.
pub(super) fn restored(target: &Target, cluster: &Cluster) -> Result<()> {
    begin(target, cluster, 2)?;
    let members = target.addresses()?;
    let address = members.get(&format!("{NAME}-0")).context("the first member has no address")?;
    target.etcdctl(address, &["put", KEY, "yes"])?;
    target.kubectl.apply(&format!(
        "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftBackup
metadata: {{name: now, namespace: {NAMESPACE}}}
spec: {{cluster: {NAME}, keepDays: 1}}
"
    ))?;
    wait_for(target, "raftbackup/now", "Complete")?;
    kept_longer(target)?;

    target.kubectl.apply(&copy())?;
    wait_for(target, "raftcluster/copy", "Restored")?;
    wait_for(target, "raftcluster/copy", "Ready")?;
    let members = target.addresses()?;
    let address = members.get("copy-0").context("the copy has no address")?;
    let found = target.etcdctl(address, &["get", KEY, "--print-value-only"])?;
    ensure!(found.trim() == "yes", "{KEY} is {found:?} in the copy");
    target.ask(&["delete", "raftbackup/now", "raftcluster/copy", "--timeout=60s"])?;
    target.ask(&["wait", "pod/copy-0", "--for=delete", "--timeout=60s"])?;

    target.ask(&["create", "job", "trial", &format!("--from=cronjob/{NAME}-rehearsal")])?;
    wait_for(target, "job/trial", "Complete")?;
    reverted(target, members.get(&format!("{NAME}-0")).context("a member has no address")?)
}

/// The backup on demand is kept for another day.
fn kept_longer(target: &Target) -> Result<()> {
    let expiry = || target.ask(&["get", "raftbackup/now", "-o=jsonpath={.status.expiresAt}"]);
    let before = expiry()?;
    target.ask(&["patch", "raftbackup/now", "--type=merge", r#"-p={"spec":{"keepDays":2}}"#])?;
    run::wait_for("a later expiry", LIMIT, || Ok((before < expiry()?).then_some(())))
}

/// A key is deleted by mistake, and put back. The keys of the probe client must stay, and so must a
/// key that is written after the proposal, until that is approved too.
fn reverted(target: &Target, address: &str) -> Result<()> {
    let found: Value = serde_json::from_str(&target.etcdctl(address, &["get", KEY, "-w=json"])?)?;
    let revert = json!({"revision": found["kvs"][0]["mod_revision"].to_string(), "prefix": KEY});
    let keys = || target.etcdctl(address, &["get", KEY, "--prefix", "--print-value-only"]);
    target.etcdctl(address, &["del", KEY])?;
    target.patch(&json!({"spec": {"revert": revert}}).to_string())?;
    wait_for(target, &format!("raftcluster/{NAME}"), "ApprovalNeeded")?;
    let first = target.status("revert.id")?;
    target.etcdctl(address, &["put", &format!("{KEY}-later"), "later"])?;
    target.approve(&first)?;
    let second = run::wait_for("a new proposal", LIMIT, || {
        Ok(Some(target.status("revert.id")?).filter(|id| *id != first))
    })?;
    ensure!(keys()?.trim() == "later", "keys were changed without an approval");
    target.approve(&second)?;
    wait_for(target, &format!("raftcluster/{NAME}"), "Reverted")?;
    let found = keys()?;
    ensure!(found.trim() == "yes", "the values are {found:?} after they were put back");
    Ok(())
}

pub(super) fn wait_for(target: &Target, object: &str, condition: &str) -> Result<()> {
    let timeout = format!("--timeout={}s", LIMIT.as_secs());
    target.ask(&["wait", object, &format!("--for=condition={condition}"), &timeout])?;
    Ok(())
}

/// Returns the manifest of a volume for backups, with its claim.
pub(super) fn volume(target: &Target, cluster: &Cluster, namespace: &str) -> Result<String> {
    let directory = cluster.directory("backups");
    fs::create_dir_all(&directory).context("cannot create a directory for backups")?;
    // Members have no rights on the machine.
    fs::set_permissions(&directory, Permissions::from_mode(0o777))?;
    // An earlier run may have left it, bound to a claim that is gone.
    target.kubectl.must(&["delete", "persistentvolume", "backups", "--ignore-not-found"])?;
    let path = directory.display();
    Ok(format!(
        "apiVersion: v1
kind: PersistentVolume
metadata: {{name: backups}}
spec:
  capacity: {{storage: 1Gi}}
  accessModes: [ReadWriteMany]
  storageClassName: backups
  hostPath: {{path: {path}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: backups, namespace: {namespace}}}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: backups
  resources: {{requests: {{storage: 1Gi}}}}
"
    ))
}

/// Returns a cluster that begins with the backup on demand.
fn copy() -> String {
    format!(
        "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata: {{name: copy, namespace: {NAMESPACE}}}
spec:
  replicas: 1
  storage: {{size: 1Gi, retention: {{whenDeleted: Delete}}}}
  server: {{quotaBytes: 268435456}}
  resources: {{requests: {{cpu: 20m, memory: 64Mi}}, limits: {{memory: 512Mi}}}}
  tls: {{client: {{disabled: {{}}}}}}
  backup: {{url: 'pvc://backups'}}
  restore: {{backup: now}}
"
    )
}
