//! The operator must not make a mistake or a fault worse.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use xtask::run::{must, wait_for};

use crate::cluster::Cluster;
use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, Target};

pub(super) fn edit(target: &Target, spec: Value) -> Result<()> {
    target.patch(&json!({"spec": spec}).to_string())
}

pub(super) fn await_message(target: &Target, condition: &str, text: &str) -> Result<()> {
    wait_for(&format!("{condition} to say {text:?}"), LIMIT, || {
        let told = target.status(&format!("conditions[?(@.type==\"{condition}\")].message"))?;
        Ok(told.contains(text).then_some(()))
    })
}

pub(super) fn await_members(target: &Target, members: u32) -> Result<()> {
    target.wait_until_whole(members, &BTreeMap::new(), ROLL_LIMIT)
}

pub(super) fn mistyped(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    for (part, field) in [("storage", "storageClassName"), ("podTemplate", "priorityClassName")] {
        edit(target, json!({part: {field: "mistyped"}}))?;
        await_message(target, "Stalled", "mistyped")?;
        edit(target, json!({part: {field: null}}))?;
        await_members(target, 3)?;
    }
    target.ask(&["create", "quota", "small", "--hard=pods=1"])?;
    target.ask(&["wait", "quota/small", "--for=jsonpath={.status.used.pods}"])?;
    target.plugin.refuses(&["restart", NAME, "2"], "would refuse the new pod")?;
    target.ask(&["delete", "quota", "small"])?;
    ensure!(target.pods()? == before, "a pod was given up");
    Ok(())
}

pub(super) fn troubled(run: &TestRun<'_>) -> Result<Seen> {
    let target = &Target { tls: Some("{}".to_owned()), ..run.target.clone() };
    target.create()?;
    // Pods and claims must be replaceable although the quota has no room for a further one.
    target.ask(&[
        "create",
        "quota",
        "tight",
        "--hard=pods=3,limits.memory=1536Mi,requests.storage=3Gi",
    ])?;
    await_members(target, 3)?;
    target.plugin.put("key", "value")?;

    target.plugin.must(&["sleep", NAME])?;
    let small = SmallDisk::mount(directory(target, 0)?)?;
    damage_log(&directory(target, 2)?)?;
    edit(target, json!({"replicas": 3}))?;
    await_message(target, "Degraded", "its data is damaged")?;
    await_members(target, 3)?;

    full_member_is_not_left_alone(target, &small)?;
    same_manifest_continues(target)?;
    last_copy_is_saved(target)?;
    target.plugin.expect(NAME, "key", "value").map(|()| Seen::default())
}

pub(super) fn directory(target: &Target, ordinal: u32) -> Result<String> {
    let claim = format!("pvc/data-{NAME}-{ordinal}");
    let volume = target.ask(&["get", &claim, "-o=jsonpath={.spec.volumeName}"])?;
    target.ask(&["get", "pv", &volume, "-o=jsonpath={.spec.local.path}"])
}

fn damage_log(directory: &str) -> Result<()> {
    for file in fs::read_dir(format!("{directory}/data/member/wal"))? {
        let path = file?.path();
        let mut bytes = fs::read(&path)?;
        bytes.iter_mut().take(1024).for_each(|byte| *byte ^= 0x55);
        fs::write(path, bytes)?;
    }
    Ok(())
}

/// A small file system in place of a volume's directory, with the same files.
struct SmallDisk(String);

impl SmallDisk {
    fn mount(path: String) -> Result<SmallDisk> {
        let aside = format!("{path}.aside");
        fs::rename(format!("{path}/data"), &aside)?;
        must(&["mount", "-t", "tmpfs", "-o", "size=300m,mode=777", "none", &path])?;
        let disk = SmallDisk(path);
        must(&["mv", &aside, &format!("{}/data", disk.0)])?;
        Ok(disk)
    }

    fn fill(&self) -> Result<()> {
        let written = fs::write(format!("{}/ballast", self.0), vec![0; 300 << 20]);
        ensure!(
            written.is_err_and(|it| it.kind() == std::io::ErrorKind::StorageFull),
            "it has room"
        );
        Ok(())
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        if let Err(error) = must(&["umount", "--lazy", &self.0]) {
            eprintln!("e2e: {error:#}");
        }
    }
}

/// A scale-in waits until the member that stays has been replaced.
fn full_member_is_not_left_alone(target: &Target, disk: &SmallDisk) -> Result<()> {
    target.plugin.must(&["lead", NAME, "1"])?;
    disk.fill()?;
    await_message(target, "Degraded", "the disk is full")?;
    target.plugin.refuses(&["restart", NAME, "2"], "must serve first")?;
    edit(target, json!({"replicas": 1}))?;
    await_message(target, "Ready", "form a quorum without")?;
    ensure!(target.status("quorum.voters")? == "3", "a healthy member was removed");
    target.plugin.put("other", "value")?;

    edit(target, json!({"replicas": 3}))?;
    target.plugin.must(&["replace", NAME, "0"])?;
    edit(target, json!({"replicas": 1, "storage": {"retention": {"whenDeleted": "Delete"}}}))?;
    await_members(target, 1)
}

/// `Retain` is chosen during a pause. Data and authorities outlive the RaftCluster.
fn same_manifest_continues(target: &Target) -> Result<()> {
    let secret = format!("secret/{NAME}-client-ca");
    let identity = || {
        anyhow::Ok((
            target.status("clusterID")?,
            target.ask(&["get", &secret, "-o=jsonpath={.data}"])?,
        ))
    };
    let before = identity()?;
    ensure!(target.status("volumes.whenDeleted")? == "Delete", "Delete is not in force");
    edit(target, json!({"paused": true, "storage": {"retention": {"whenDeleted": "Retain"}}}))?;
    await_members(target, 1)?;
    target.ask(&["delete", "raftcluster", NAME, "--cascade=foreground"])?;
    target.create()?;
    edit(target, json!({"replicas": 1}))?;
    await_members(target, 1)?;
    ensure!(identity()? == before, "the cluster has another ID or other authorities");
    Ok(())
}

fn last_copy_is_saved(target: &Target) -> Result<()> {
    target.ask(&["delete", "pvc", &format!("data-{NAME}-0"), "--wait=false"])?;
    await_message(target, "StorageReady", "--replicas 3")?;
    target.plugin.refuses(&["sleep", NAME], "stays awake")?;
    target.plugin.refuses(&["restart", NAME, "0", "--accept-downtime"], "is being deleted")?;
    edit(target, json!({"replicas": 0}))?;
    await_message(target, "Stalled", "the data is lost when its pod stops")?;
    edit(target, json!({"replicas": 3}))?;
    await_members(target, 3)
}
