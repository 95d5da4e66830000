//! Translates `spec.restore` into the request for the first member.

use anyhow::{Context as _, Result, bail, ensure};
use etcd_api::holdfast::RestoredMoment;
use planner::crd::RestoreSpec;
use planner::former_url;
use planner::step::Content;

use super::Executor;
use crate::names::snapshot_name;
use crate::{children, restore_source};

impl Executor<'_> {
    /// Returns the backup with which the cluster begins. In the request, 0 means "not set", so a
    /// value that cannot be sent is an error: it would restore the latest state.
    pub(super) async fn restored_moment(&self, content: Content) -> Result<Option<RestoredMoment>> {
        let or_empty = match content {
            Content::Empty => return Ok(None),
            Content::Backup => false,
            Content::BackupOrEmpty => true,
        };
        let restore = self.cluster.spec.restore.as_ref().context("spec.restore is not set")?;
        let id = |field: &str, text: &Option<String>| {
            number(field, text.as_ref().map(|text| u64::from_str_radix(text, 16).ok()))
        };
        let time = restore.time.as_ref().map(|time| time.0.as_millisecond().try_into().ok());
        let (cluster, snapshot) = self.source(restore).await?;
        let namespace = restore.namespace.as_ref().unwrap_or(&self.context.namespace);
        Ok(Some(RestoredMoment {
            prefix: children::backup::prefix(namespace, &cluster),
            cluster_id: id("clusterID", &restore.cluster_id)?,
            history: id("history", &restore.history)?,
            time_milliseconds: number("time", time)?,
            revision: number("revision", restore.revision.as_ref().map(|text| text.parse().ok()))?,
            snapshot,
            accept_loss: restore.accept_loss,
            or_empty,
            approval: String::new(),
        }))
    }

    /// Returns the name of the cluster whose backups are read, and that of the snapshot, if any. A
    /// `RaftBackup` that still exists knows both exactly.
    async fn source(&self, restore: &RestoreSpec) -> Result<(String, String)> {
        let name = restore.backup.clone().unwrap_or_default();
        let found = restore_source::raft_backup(self.client, &self.context.namespace, restore);
        let Some(backup) = found.await? else {
            return Ok((restore.cluster.as_ref().unwrap_or(&self.context.name).clone(), name));
        };
        if let Some(url) = self.cluster.spec.backup.as_ref().and_then(|it| former_url(&backup, it))
        {
            bail!(
                "RaftBackup {name} is in {url}, and its credentials were not recorded: set \
                 spec.restore.repository to that URL with its auth, and spec.restore.cluster to {}",
                backup.spec.cluster
            );
        }
        let cluster = backup.spec.cluster.clone();
        if backup.status.as_ref().is_some_and(|status| status.revision.is_some()) {
            return Ok((cluster, snapshot_name(&backup)));
        }
        // A RaftBackup of this very cluster was applied again with it, and waits for it.
        ensure!(
            cluster == self.context.name,
            "waiting for RaftBackup {name} to be complete; for an earlier snapshot of this name, \
             delete the RaftBackup and set restore.cluster"
        );
        Ok((cluster, name))
    }
}

/// Returns the number in a field, or 0 if the field is not set.
fn number<T: Default + PartialEq>(field: &str, parsed: Option<Option<T>>) -> Result<T> {
    let Some(parsed) = parsed else { return Ok(T::default()) };
    let number = parsed.filter(|number| *number != T::default());
    number.with_context(|| format!("restore.{field} is out of range: correct it"))
}

#[cfg(test)]
mod tests {
    use planner::crd::{RaftCluster, RaftClusterSpec};
    use serde_json::{Value, json};

    use super::*;
    use crate::apply::recheck::tests::view;
    use crate::fake_api::FakeApi;
    use crate::names::ClusterContext;

    /// Returns the request for `spec.restore`, while these RaftBackups exist: `done`, `moved` and
    /// `pending` of the cluster `other`, and `own`, which waits for this cluster.
    async fn request(restore: &str) -> Result<RestoredMoment> {
        let mut api = FakeApi::default();
        let done = json!({"revision": "7"});
        for (name, cluster, status) in [
            ("done", "other", done),
            ("moved", "other", json!({"revision": "7", "url": "s3://old"})),
            ("pending", "other", json!({})),
            ("own", "demo", Value::Null),
        ] {
            let path =
                format!("/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftbackups/{name}");
            let backup = json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftBackup",
                "metadata": {"name": name, "uid": "0a1b-2c"}, "spec": {"cluster": cluster},
                "status": status});
            api = api.with(&path, backup);
        }
        let restore = serde_yaml::from_str(restore).unwrap();
        let backup = serde_yaml::from_str("url: pvc://own").unwrap();
        let spec = RaftClusterSpec { restore, backup, ..Default::default() };
        let cluster = RaftCluster::new("demo", spec);
        let (client, context, view) = (api.client(), ClusterContext::demo(), view());
        let executor =
            Executor { client: &client, cluster: &cluster, context: &context, view: &view };
        executor.restored_moment(Content::Backup).await.map(Option::unwrap)
    }

    #[tokio::test]
    async fn raft_backup_is_found_with_or_without_its_object() {
        for (restore, prefix, snapshot) in [
            ("{backup: done}", "shop/other", "done.0a1b"),
            ("{backup: own}", "shop/demo", "own"),
            ("{backup: gone}", "shop/demo", "gone"),
            ("{backup: done, cluster: third}", "shop/third", "done"),
            ("{backup: done, namespace: far}", "far/demo", "done"),
        ] {
            let request = request(restore).await.unwrap();
            assert_eq!((&*request.prefix, &*request.snapshot), (prefix, snapshot), "{restore}");
        }
        let error = request("{backup: pending}").await.unwrap_err().to_string();
        assert!(error.starts_with("waiting for RaftBackup pending"), "{error}");
        let error = request("{backup: moved}").await.unwrap_err().to_string();
        assert!(error.starts_with("RaftBackup moved is in s3://old"), "{error}");
    }

    #[tokio::test]
    async fn value_that_cannot_be_sent_does_not_mean_the_latest_state() {
        let sent = request("{history: b1, revision: '7', acceptLoss: true}").await.unwrap();
        assert_eq!((sent.history, sent.revision, sent.accept_loss), (0xb1, 7, true));
        for restore in [
            "{revision: '9999999999999999999'}",
            "{time: '1969-01-01T00:00:00Z'}",
            "{clusterID: '0'}",
        ] {
            assert!(request(restore).await.is_err(), "{restore}");
        }
    }
}
