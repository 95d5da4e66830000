//! Clusters that begin with a backup.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::{BackupAuth, BackupSpec, BucketLookup, CaRef, EncryptionKeyRef};
use super::rule::{self, rules};

/// What a new cluster restores: a point in time in the backups, a named backup, or a snapshot file.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE)))]
pub struct RestoreSpec {
    /// Name of the RaftCluster whose backups are restored. It need not exist any more. Default: the
    /// cluster of the RaftBackup in `backup`, or else this cluster's own name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub cluster: Option<String>,
    /// Namespace of the RaftCluster whose backups are restored. Default: this cluster's namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub namespace: Option<String>,
    /// ID of the lineage to restore, in hexadecimal. Needed only if unrelated clusters have backed
    /// up under the same name. The condition `Restored` then lists their IDs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_HISTORY)))]
    pub history: Option<String>,
    /// Selects the backups by their cluster ID in hexadecimal, instead of by `history`.
    #[serde(rename = "clusterID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_ID)))]
    pub cluster_id: Option<String>,
    /// Point in time to restore. Default: the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Revision to restore, instead of a time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 19))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_REVISION)))]
    pub revision: Option<String>,
    /// Named backup to restore, instead of a time: the name of a RaftBackup, or a name that
    /// `kubectl raft backups` lists. If the RaftBackup exists, the backup is read from the
    /// repository that holds it, even if `spec.backup.url` is another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 80))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_BACKUP)))]
    pub backup: Option<String>,
    /// If backup files are missing or damaged, restore the last intact point in time before the
    /// requested one. If false, the cluster does not start in that case, and the condition
    /// `Restored` reports that point in time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_loss: bool,
    /// Repository to restore from, instead of the one in `spec.backup`. Nothing is written to it,
    /// and only an init container gets its credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repository: Option<SourceRepository>,
    /// Snapshot file of etcd or Holdfast to restore, instead of backups: `pvc://CLAIM/PATH`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_SNAPSHOT)))]
    pub snapshot: Option<String>,
}

impl RestoreSpec {
    /// Returns the URL of the source, if that is not the cluster's own repository.
    #[must_use]
    pub fn outside_source(&self) -> Option<&str> {
        self.snapshot.as_deref().or(self.repository.as_ref().map(|it| it.url.as_str()))
    }
}

/// A backup repository to restore from.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_REPOSITORY)))]
pub struct SourceRepository {
    /// URL of the repository, as in `spec.backup.url` of the cluster that wrote it.
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_URL)))]
    pub url: String,
    /// Region of the bucket. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_REGION)))]
    pub region: Option<String>,
    /// URL of the storage service. Default: the cloud provider's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_ENDPOINT)))]
    pub endpoint: Option<String>,
    /// CA certificate of the storage service, if a private CA has issued its certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<CaRef>,
    /// How requests address the bucket: `Host`, `Path` or `Auto`. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bucket_lookup: Option<BucketLookup>,
    /// Credentials for the storage service. Permissions to list and to read are enough.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth: Option<BackupAuth>,
    /// Key with which the backups are encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption_key_ref: Option<EncryptionKeyRef>,
}

impl SourceRepository {
    /// Returns the settings for reading the repository of a `spec.backup`.
    #[must_use]
    pub fn of(backup: &BackupSpec) -> SourceRepository {
        let BackupSpec {
            url,
            region,
            endpoint,
            ca_ref,
            bucket_lookup,
            auth,
            encryption_key_ref,
            ..
        } = backup.clone();
        SourceRepository { url, region, endpoint, ca_ref, bucket_lookup, auth, encryption_key_ref }
    }

    /// Returns the `spec.backup` that reaches the same repository.
    ///
    /// # Panics
    ///
    /// If a field here is not one of `spec.backup`. Tests exclude this.
    #[must_use]
    pub fn as_backup(&self) -> BackupSpec {
        serde_json::from_value(serde_json::json!(self)).expect("all other fields have defaults")
    }
}

/// Progress of `spec.restore`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Hash)]
#[serde(rename_all = "camelCase")]
pub struct RestoreStatus {
    /// `Waiting`, `Restoring`, `Applied` (the cluster was created as `spec.restore` asks),
    /// `VolumesKept` (nothing was restored, because the volumes had data) or `NotNeeded` (the
    /// cluster existed before `spec.restore` was set).
    pub phase: RestorePhase,
    /// Why the last attempt failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// URL of the snapshot file or of the other repository, if the cluster is restored from one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// What was restored from `source`. Absent for members before 0.5.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<RestoreResult>,
}

/// What the first member restored from a snapshot file or another repository.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Hash)]
#[serde(rename_all = "camelCase")]
pub struct RestoreResult {
    /// The point in time, in RFC 3339 format. Absent for a snapshot file, which records no time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,
    /// Number of keys.
    pub keys: String,
}

/// Phase of `spec.restore`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RestorePhase {
    /// The first member has not begun, or waits for its next attempt.
    Waiting,
    /// The first member reads the backups.
    Restoring,
    /// The cluster was created as `spec.restore` says.
    Applied,
    /// The cluster was found on existing volumes.
    VolumesKept,
    /// The cluster existed before the operator saw `spec.restore`.
    NotNeeded,
}

/// The state from which the cluster was restored or recovered.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct OriginStatus {
    /// ID of the lineage that the state was taken from.
    pub history: String,
    /// Revision in that lineage.
    pub revision: String,
    /// The point in time that was restored. Absent if the cluster was recovered from a surviving
    /// member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<MicroTime>,
    /// Number of keys.
    pub keys: String,
}
