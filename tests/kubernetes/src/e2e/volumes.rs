//! End-to-end tests of volumes. The local Kubernetes has no storage driver, so the tests do what
//! one does: they write the new capacity into the status of a claim.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use xtask::run::wait_for;

use crate::cluster::Cluster;
use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::target::{NAME, Target};

/// Requested size at the end. The local volumes have 64 GiB.
const SIZE: &str = "80Gi";

/// The other StorageClass.
const CLASS: &str = "other";

/// The volumes grow one after the other, and no member restarts.
pub(super) fn grown(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    target.patch(&format!(r#"{{"spec":{{"storage":{{"size":"{SIZE}"}}}}}}"#))?;
    for _ in 0..before.len() {
        let growing = wait_for("the next claim to ask for more", LIMIT, || {
            let growing = growing(target)?;
            ensure!(growing.len() <= 1, "several volumes grow at once: {growing:?}");
            Ok(growing.into_iter().next())
        })?;
        let status = format!(r#"{{"status":{{"capacity":{{"storage":"{SIZE}"}}}}}}"#);
        let words = ["patch", "pvc", &growing, "--subresource=status", "--type=merge", "-p"];
        target.ask(&[&words[..], &[&status]].concat())?;
    }
    wait_for("all volumes to be large", LIMIT, || {
        let words = ["get", "raftcluster", NAME, "-o", "jsonpath={.status.volumes.actual}"];
        Ok((target.ask(&words)?.matches(SIZE).count() == before.len()).then_some(()))
    })?;
    target.wait_until_whole(3, &BTreeMap::new(), LIMIT)?;
    let template = "jsonpath={.spec.volumeClaimTemplates[0].spec.resources.requests.storage}";
    let template = target.ask(&["get", "statefulset", NAME, "-o", template])?;
    ensure!(template == SIZE, "new volumes would have {template}");
    ensure!(target.pods()? == before, "members were restarted although their volumes were in use");
    Ok(())
}

/// The members move to volumes of another StorageClass, one after the other.
pub(super) fn moved(target: &Target, cluster: &Cluster) -> Result<()> {
    let before = target.pods()?;
    target.kubectl.apply(&format!(
        "apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {{name: {CLASS}}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
"
    ))?;
    let format = "jsonpath={range .items[?(@.status.phase==\"Available\")]}{.metadata.name} {end}";
    let free = target.ask(&["get", "persistentvolumes", "-o", format])?;
    let patch = format!(r#"{{"spec":{{"storageClassName":"{CLASS}"}}}}"#);
    for volume in free.split_whitespace() {
        target.ask(&["patch", "persistentvolume", volume, "--type=merge", "-p", &patch])?;
    }
    target.patch(&format!(r#"{{"spec":{{"storage":{{"storageClassName":"{CLASS}"}}}}}}"#))?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    let label = format!("raft.holdfast.dev/cluster={NAME}");
    let format = "jsonpath={.items[*].spec.storageClassName}";
    let classes = target.ask(&["get", "pvc", "-l", &label, "-o", format])?;
    ensure!(classes.split(' ').all(|class| class == CLASS), "the claims have {classes}");
    // Later behaviours need volumes of the usual class again.
    cluster.sweep()
}

/// Returns the claims that ask for the new size and do not have it.
fn growing(target: &Target) -> Result<Vec<String>> {
    let label = format!("raft.holdfast.dev/cluster={NAME}");
    let format = "jsonpath={range .items[*]}{.metadata.name} {.spec.resources.requests.storage} \
                  {.status.capacity.storage}{\"\\n\"}{end}";
    let found = target.ask(&["get", "pvc", "-l", &label, "-o", format])?;
    let growing = found.lines().filter_map(|line| {
        let (name, sizes) = line.split_once(' ')?;
        let (requested, capacity) = sizes.split_once(' ')?;
        (requested == SIZE && capacity != SIZE).then(|| name.to_owned())
    });
    Ok(growing.collect())
}
