//! Finds the repository of the `RaftBackup` that `spec.restore.backup` refers to.
//!
//! If `spec.backup.url` has changed since the backup was taken, the operator acts as if the user
//! had written the former repository into `spec.restore.repository`.

use kube::{Api, Client, ResourceExt as _};
use planner::crd::{RaftBackup, RaftCluster, RestoreSpec};
use planner::former_repository;

use crate::names::snapshot_name;

/// Returns the `RaftBackup` that `spec.restore` refers to, if the object exists.
///
/// # Errors
///
/// If the API server does not answer.
pub(crate) async fn raft_backup(
    client: &Client,
    namespace: &str,
    restore: &RestoreSpec,
) -> kube::Result<Option<RaftBackup>> {
    let is_here = restore.namespace.as_ref().is_none_or(|other| other == namespace);
    let Some(name) = restore.backup.as_ref().filter(|_| is_here) else { return Ok(None) };
    let found = Api::<RaftBackup>::namespaced(client.clone(), namespace).get_opt(name).await?;
    let is_of_the_cluster = |backup: &RaftBackup| {
        restore.cluster.as_ref().is_none_or(|cluster| *cluster == backup.spec.cluster)
    };
    Ok(found.filter(is_of_the_cluster))
}

/// Returns the cluster with the repository filled in, if it has yet to restore a `RaftBackup` from
/// another repository than its own.
///
/// # Errors
///
/// If the API server does not answer.
pub(crate) async fn resolve(
    client: &Client,
    cluster: &RaftCluster,
) -> kube::Result<Option<Box<RaftCluster>>> {
    let (Some(restore), Some(own)) = (&cluster.spec.restore, &cluster.spec.backup) else {
        return Ok(None);
    };
    let has_data = cluster.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
    if has_data || restore.outside_source().is_some() {
        return Ok(None);
    }
    let backup = raft_backup(client, &cluster.namespace().unwrap_or_default(), restore).await?;
    Ok(backup.and_then(|backup| {
        let repository = former_repository(&backup, own)?;
        let mut resolved = Box::new(cluster.clone());
        resolved.spec.restore = Some(RestoreSpec {
            repository: Some(repository),
            backup: Some(snapshot_name(&backup)),
            cluster: Some(backup.spec.cluster),
            ..restore.clone()
        });
        Some(resolved)
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fake_api::FakeApi;

    /// Returns the resolved `spec.restore` of a cluster that backs up to `s3://new`.
    async fn resolved(backup_status: Value, cluster_status: Value) -> Value {
        let backup = json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftBackup",
            "metadata": {"name": "yearly", "uid": "0a1b-2c"}, "spec": {"cluster": "shop"},
            "status": backup_status});
        let path = "/apis/raft.holdfast.dev/v1alpha1/namespaces/n/raftbackups/yearly";
        let client = FakeApi::default().with(path, backup).client();
        let cluster = json!({"metadata": {"name": "copy", "namespace": "n"},
            "spec": {"restore": {"backup": "yearly"},
                "backup": {"url": "s3://new", "auth": {"secretRef": {"name": "new"}}}},
            "status": cluster_status});
        let resolved = resolve(&client, &serde_json::from_value(cluster).unwrap()).await.unwrap();
        json!(resolved.map(|cluster| cluster.spec.restore))
    }

    #[tokio::test]
    async fn named_backup_is_restored_from_the_repository_that_holds_it() {
        let old = json!({"url": "gs://old", "auth": {"secretRef": {"name": "old"}}});
        let moved = json!({"url": "gs://old", "repository": old});
        let wanted = json!({"cluster": "shop", "backup": "yearly.0a1b", "repository": old});
        assert_eq!(resolved(moved.clone(), Value::Null).await, wanted);
        assert_eq!(resolved(moved, json!({"clusterID": "c1"})).await, Value::Null);
        assert_eq!(resolved(json!({"url": "s3://new/"}), Value::Null).await, Value::Null);
    }

    #[tokio::test]
    async fn backup_of_an_earlier_operator_is_read_with_the_present_credentials_if_they_fit() {
        for (url, wanted) in [
            ("s3://old", json!({"url": "s3://old", "auth": {"secretRef": {"name": "new"}}})),
            ("pvc://old", json!({"url": "pvc://old"})),
            ("gs://old", Value::Null),
        ] {
            assert_eq!(resolved(json!({"url": url}), Value::Null).await["repository"], wanted);
        }
    }
}
