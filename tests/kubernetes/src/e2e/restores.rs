//! Restores and reverts as they happen after an accident, each on a cluster of one member.

pub(super) mod named;

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use xtask::run::{must, wait_for};

use crate::e2e::backups;
use crate::e2e::behaviour::LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;

/// Name of the cluster and of its namespace.
const SHOP: &str = "shop";

/// Fields of `spec` for a cluster that needs little, and that any client can inspect.
const SMALL: &str = "  replicas: 1
  storage: {size: 1Gi}
  server: {quotaBytes: 268435456}
  resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
  tls: {client: {disabled: {}}}
  repair: {replaceAfterSeconds: 10}
";

/// The cluster `shop`.
struct Shop<'a> {
    run: &'a TestRun<'a>,
}

impl<'a> Shop<'a> {
    /// Runs a test without backups of earlier ones, and removes its namespace if it succeeds.
    fn test(run: &'a TestRun<'a>, test: fn(&Shop<'_>) -> Result<()>) -> Result<Seen> {
        let shop = Shop { run };
        shop.delete_namespace()?;
        let backups = run.cluster.directory("backups").join(SHOP);
        if backups.exists() {
            fs::remove_dir_all(backups).context("cannot delete earlier backups")?;
        }
        test(&shop)?;
        shop.delete_namespace()?;
        Ok(Seen::default())
    }

    fn delete_namespace(&self) -> Result<()> {
        self.ask(&["delete", "namespace", SHOP, "--ignore-not-found", "--timeout=120s"])?;
        self.run.cluster.sweep().map(drop)
    }

    fn ask(&self, words: &[&str]) -> Result<String> {
        self.run.target.kubectl.must(&[&["-n", SHOP], words].concat())
    }

    fn apply(&self, manifest: &str) -> Result<()> {
        let words = ["-n", SHOP, "apply", "-f", "-"];
        self.run.target.kubectl.must_with_input(&words, manifest).map(drop)
    }

    fn volume(&self) -> Result<String> {
        backups::volume(self.run.target, self.run.cluster, SHOP)
    }

    /// Creates the namespace and the cluster, and waits until it is backed up.
    fn begin(&self, fields: &str) -> Result<()> {
        self.ask(&["create", "namespace", SHOP])?;
        self.apply(&self.volume()?)?;
        self.create(fields)?;
        self.wait_until_backed_up()
    }

    fn create(&self, fields: &str) -> Result<()> {
        self.apply(&format!(
            "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata: {{name: {SHOP}}}
spec:
  backup: {{url: 'pvc://backups', maxLossSeconds: 2}}
{SMALL}  {fields}
"
        ))
    }

    fn wait_until_backed_up(&self) -> Result<()> {
        self.wait("Ready", "Healthy")?;
        self.wait("BackupReady", "Current").map(drop)
    }

    /// Deletes the RaftCluster, and waits until its pod is gone.
    fn delete(&self) -> Result<()> {
        self.ask(&["delete", "raftcluster", SHOP])?;
        self.ask(&["wait", "pod/shop-0", "--for=delete", "--timeout=90s"]).map(drop)
    }

    fn delete_volume(&self) -> Result<()> {
        self.ask(&["delete", "pvc", "-l", "raft.holdfast.dev/cluster=shop", "--timeout=60s"])?;
        self.run.cluster.sweep().map(drop)
    }

    fn patch(&self, spec: serde_json::Value) -> Result<()> {
        let patch = json!({ "spec": spec }).to_string();
        self.ask(&["patch", "raftcluster", SHOP, "--type=merge", "-p", &patch]).map(drop)
    }

    fn status(&self, field: &str) -> Result<String> {
        self.ask(&["get", "raftcluster", SHOP, "-o", &format!("jsonpath={{.status.{field}}}")])
    }

    /// Waits until a condition has a reason, and returns its message.
    fn wait(&self, condition: &str, reason: &str) -> Result<String> {
        let field = |name| self.status(&format!("conditions[?(@.type=='{condition}')].{name}"));
        wait_for(&format!("{condition} to be {reason}"), LIMIT, || {
            (field("reason")? == reason).then(|| field("message")).transpose()
        })
        .with_context(|| format!("its message is {:?}", field("message")))
    }

    fn pod(&self, field: &str) -> Result<String> {
        self.ask(&["get", "pod/shop-0", "-o", &format!("jsonpath={{.{field}}}")])
    }

    fn etcdctl(&self, words: &[&str]) -> Result<String> {
        self.run.target.etcdctl(&self.pod("status.podIP")?, words)
    }

    /// Writes the key `k`, and returns when a RaftBackup of the value's name has stored it.
    fn put(&self, value: &str) -> Result<()> {
        self.etcdctl(&["put", "k", value])?;
        self.apply(&format!(
            "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftBackup
metadata: {{name: {value}}}
spec: {{cluster: {SHOP}}}
"
        ))?;
        let object = format!("raftbackup/{value}");
        self.ask(&["wait", &object, "--for=condition=Complete", "--timeout=120s"]).map(drop)
    }

    fn expect(&self, value: &str) -> Result<()> {
        let found = self.etcdctl(&["get", "k", "--print-value-only"])?;
        ensure!(found.trim() == value, "k is {found:?} instead of {value}");
        Ok(())
    }

    /// Approves the revert when it is proposed, and waits until it is written.
    fn approve_revert(&self) -> Result<()> {
        self.wait("Reverted", "WaitingForUser")?;
        self.patch(json!({"approve": self.status("revert.id")?}))?;
        self.wait("Reverted", "Reverted").map(drop)
    }
}

/// The status says when a cluster does not have the data that the user may expect.
pub(super) fn not_restored(run: &TestRun<'_>) -> Result<Seen> {
    Shop::test(run, |shop| {
        shop.begin("")?;
        shop.put("good")?;
        shop.put("bad")?;
        let history = shop.status("backup.history")?;
        shop.delete()?;
        shop.create("restore: {backup: good}")?;
        shop.wait("Restored", "VolumesKept")?;

        shop.delete()?;
        shop.delete_volume()?;
        shop.create("")?;
        let told = shop.wait("Restored", "OtherBackups")?;
        ensure!(told.contains(&history), "history {history} is not named in: {told}");
        shop.put("unrelated")?;

        shop.delete()?;
        shop.delete_volume()?;
        shop.create("restore: {}")?;
        let told = shop.wait("Restored", "RestoreFailed")?;
        ensure!(told.contains(&history), "history {history} is not offered in: {told}");
        shop.patch(json!({"restore": {"history": history}}))?;
        shop.wait("Restored", "Restored")?;
        shop.wait("Ready", "Healthy")?;
        shop.expect("bad")
    })
}

/// The status names a quota that refuses the pods of Jobs. They run when it is gone.
pub(super) fn jobs_refused(run: &TestRun<'_>) -> Result<Seen> {
    Shop::test(run, |shop| {
        shop.begin("podTemplate: {metadata: {labels: {team: shop}}}")?;
        shop.put("good")?;
        let revision = shop.ask(&["get", "raftbackup/good", "-o=jsonpath={.status.revision}"])?;
        shop.put("bad")?;
        shop.ask(&["create", "quota", "small", "--hard=pods=1"])?;
        shop.ask(&["create", "job", "trial", "--from=cronjob/shop-rehearsal"])?;
        shop.patch(json!({"revert": {"revision": revision}}))?;
        for (condition, reason) in [("BackupReady", "RehearsalBlocked"), ("Reverted", "JobFailing")]
        {
            let told = shop.wait(condition, reason)?;
            ensure!(told.contains("quota"), "the quota is not named in: {told}");
        }
        shop.ask(&["delete", "quota", "small"])?;
        shop.approve_revert()?;
        shop.ask(&["wait", "job/trial", "--for=condition=Complete", "--timeout=120s"])?;
        shop.wait("BackupReady", "Current")?;
        let labelled = shop.ask(&["get", "pods", "-l=team=shop,job-name=trial", "-o=name"])?;
        ensure!(!labelled.is_empty(), "the pod of the rehearsal lacks the label of the template");
        shop.expect("good")
    })
}

/// A recovery restarts no pod afterwards, and moments before it stay reachable by time.
pub(super) fn recovery_reverted(run: &TestRun<'_>) -> Result<Seen> {
    Shop::test(run, |shop| {
        shop.begin("")?;
        shop.put("good")?;
        let time = must(&["date", "-u", "+%FT%T.%3NZ"])?;
        shop.put("bad")?;
        shop.ask(&["delete", "pvc/data-shop-0", "--wait=false"])?;
        shop.ask(&["delete", "pod/shop-0"])?;
        shop.wait("ApprovalNeeded", "WaitingForUser")?;
        let pod = shop.pod("metadata.uid")?;
        shop.patch(json!({"approve": shop.status("proposal.id")?}))?;
        shop.wait_until_backed_up()?;
        shop.expect("bad")?;

        shop.patch(json!({"revert": {"time": time.trim()}}))?;
        shop.approve_revert()?;
        ensure!(shop.pod("metadata.uid")? == pod, "the only member was restarted");
        shop.expect("good")
    })
}
