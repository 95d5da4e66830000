//! Clusters that begin with a backup.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::{BackupAuth, BackupSpec, BucketLookup, CaRef, EncryptionKeyRef};
use super::rule::{self, rules};

/// The state with which a new cluster begins: a moment in the backups, or a snapshot file.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE)))]
pub struct RestoreSpec {
    /// Name of the RaftCluster whose backups are read, which need not exist any more. Default: the
    /// cluster of the RaftBackup that `backup` names, or else the name of this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub cluster: Option<String>,
    /// Its namespace. Default: the namespace of this cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub namespace: Option<String>,
    /// ID of the history in hexadecimal, if unrelated clusters have had the name. The condition
    /// `Restored` lists the IDs then.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_HISTORY)))]
    pub history: Option<String>,
    /// ID of the cluster in hexadecimal, instead of `history`.
    #[serde(rename = "clusterID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_ID)))]
    pub cluster_id: Option<String>,
    /// Moment to restore. Default: the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Revision to restore, instead of a moment.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 19))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_REVISION)))]
    pub revision: Option<String>,
    /// Name of a RaftBackup to restore, instead of a moment. The object need not exist any more, as
    /// long as its snapshot is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 80))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_BACKUP)))]
    pub backup: Option<String>,
    /// Whether to restore the last good moment before the wanted one if files are missing or
    /// damaged. Otherwise the cluster does not start, and the condition `Restored` names that
    /// moment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_loss: bool,
    /// Repository to read, instead of that of `spec.backup`. Nothing is written to it, and the
    /// members never get its credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repository: Option<SourceRepository>,
    /// Snapshot file of etcd or Holdfast to begin with, instead of backups: `pvc://CLAIM/PATH`.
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

/// The repository of another cluster's backups.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_REPOSITORY)))]
pub struct SourceRepository {
    /// `spec.backup.url` of the other cluster.
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_URL)))]
    pub url: String,
    /// Region of the bucket. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_REGION)))]
    pub region: Option<String>,
    /// Address of the storage service, if it is not that of the cloud.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_ENDPOINT)))]
    pub endpoint: Option<String>,
    /// Certificate authority of the storage service, if it is not a public one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<CaRef>,
    /// Where requests name the bucket. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bucket_lookup: Option<BucketLookup>,
    /// How to log in to the storage service. The rights to list and to read are enough.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth: Option<BackupAuth>,
    /// Key with which the other cluster encrypts its backups.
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
    /// `Waiting`, `Restoring`, `Applied`, `VolumesKept` or `NotNeeded`.
    pub phase: RestorePhase,
    /// Why the last attempt failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// URL of the snapshot file or of the other repository, if the cluster begins with one.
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
    /// ID of the history that the state was taken from.
    pub history: String,
    /// Revision in that history.
    pub revision: String,
    /// The moment. Absent if the state is that of a surviving member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<MicroTime>,
    /// Number of keys.
    pub keys: String,
}
