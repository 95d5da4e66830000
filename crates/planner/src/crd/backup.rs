//! Backups of a cluster, and clusters that begin with one.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Where and how the cluster is backed up.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP)))]
pub struct BackupSpec {
    /// Repository for the backups: `s3://BUCKET/PATH`, `gs://BUCKET/PATH`,
    /// `az://ACCOUNT/CONTAINER/PATH`, or `pvc://CLAIM/PATH` for a volume that all members can
    /// mount. Several clusters can share it: each has a directory of its own, `NAMESPACE/NAME`.
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_URL)))]
    pub url: String,
    /// Region of the bucket. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_REGION)))]
    pub region: Option<String>,
    /// Address of the storage service, if it is not that of the cloud, such as
    /// `https://s3.example.com:9000`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_ENDPOINT)))]
    pub endpoint: Option<String>,
    /// Certificate authority of the storage service, if it is not a public one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<CaRef>,
    /// How members log in to the storage service. Not for `pvc://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth: Option<BackupAuth>,
    /// Recovery point objective in seconds: the longest span of writes that a restore may lack.
    #[serde(default = "BackupSpec::max_loss")]
    #[schemars(range(min = 2, max = 3600))]
    pub max_loss_seconds: u32,
    /// Hours between two snapshots, from which a restore begins.
    #[serde(default = "BackupSpec::every")]
    #[schemars(range(min = 1, max = 168))]
    pub every_hours: u32,
    /// How long backups are kept.
    #[serde(default)]
    pub keep: KeepSpec,
    /// Key with which members encrypt the backups before they store them. If it is lost, so are the
    /// backups. To replace it, put the new key before the old ones, on a line of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption_key_ref: Option<EncryptionKeyRef>,
    /// How often a pod restores the backups and compares all checksums: `Daily`, `Weekly` or
    /// `Never`. It needs as much memory as a member. The cluster is not involved.
    #[serde(default)]
    pub rehearsal: Rehearsal,
}

/// A key in a Secret.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct EncryptionKeyRef {
    /// Name of a Secret in the namespace of the cluster with a key of 32 bytes, in hexadecimal or
    /// base64.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_KEYS)))]
    pub name: String,
    /// Key of the Secret's entry.
    #[serde(default = "EncryptionKeyRef::key")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::PASSWORD_KEY)))]
    pub key: String,
}

impl EncryptionKeyRef {
    fn key() -> String {
        "key".to_owned()
    }
}

/// How often a restore is rehearsed.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rehearsal {
    /// Each day.
    Daily,
    /// Each week.
    #[default]
    Weekly,
    /// Never.
    Never,
}

/// A ConfigMap with a certificate authority.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct CaRef {
    /// Name of a ConfigMap in the namespace of the cluster, with the key `ca.crt`.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_CA)))]
    pub name: String,
}

/// How members log in to the storage service: one of these fields.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_AUTH)))]
pub struct BackupAuth {
    /// A Secret with access keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<KeysRef>,
    /// A role of AWS, without long-lived keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aws: Option<AwsRole>,
    /// An application of Azure, without long-lived keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub azure: Option<AzureApplication>,
    /// The cloud identity of the pods' ServiceAccount or of their nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub platform: Option<PlatformIdentity>,
}

/// A Secret with access keys.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct KeysRef {
    /// Name of a Secret in the namespace of the cluster. Its keys are named like the variables of
    /// the cloud's own tools: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`,
    /// `GOOGLE_SERVICE_ACCOUNT_KEY`, `AZURE_STORAGE_ACCOUNT_KEY` or `AZURE_STORAGE_SAS_TOKEN`.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_KEYS)))]
    pub name: String,
}

/// A role of AWS that trusts the pods' ServiceAccount.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct AwsRole {
    /// ARN of the role, such as `arn:aws:iam::111122223333:role/backups`.
    #[serde(rename = "roleARN")]
    #[schemars(length(max = 2048))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ROLE_ARN)))]
    pub role_arn: String,
}

/// An application of Azure that trusts the pods' ServiceAccount.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct AzureApplication {
    /// Client ID of the application.
    #[serde(rename = "clientID")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::AZURE_ID)))]
    pub client_id: String,
    /// ID of its tenant.
    #[serde(rename = "tenantID")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::AZURE_ID)))]
    pub tenant_id: String,
}

/// The cloud identity of the pods. There are no options.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct PlatformIdentity {}

/// How long backups are kept.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct KeepSpec {
    /// Days in which every moment can be restored. 0 keeps everything.
    #[schemars(range(min = 0, max = 3660))]
    pub days: u32,
    /// Number of daily snapshots that are kept beyond `days`.
    #[schemars(range(min = 0, max = 3660))]
    pub daily: u32,
    /// Number of weekly snapshots that are kept.
    #[schemars(range(min = 0, max = 520))]
    pub weekly: u32,
    /// Number of monthly snapshots that are kept.
    #[schemars(range(min = 0, max = 120))]
    pub monthly: u32,
}

/// The state with which a new cluster begins: a moment in the backups of another one, in the same
/// repository (`spec.backup`).
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE)))]
pub struct RestoreSpec {
    /// Name of the RaftCluster whose backups are read, which need not exist any more. Default: the
    /// name of this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub cluster: Option<String>,
    /// Its namespace. Default: the namespace of this cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_NAME)))]
    pub namespace: Option<String>,
    /// ID of the cluster in hexadecimal, if several have had the name. Default: the one with the
    /// latest backup.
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
}

/// A moment to which the living cluster, or a part of it, is put back. The operator first counts
/// what would change, and then waits for `spec.approve`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT)))]
pub struct RevertSpec {
    /// Time to return to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Revision to return to, instead of a moment.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 19))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESTORE_REVISION)))]
    pub revision: Option<String>,
    /// Only keys that begin with this. Default: all keys.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT_PREFIX)))]
    pub prefix: String,
}

/// Progress of `spec.revert`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RevertStatus {
    /// Hash of `spec.revert`.
    pub request: String,
    /// Value for `spec.approve`, once the differences are counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// What would change, or has changed.
    pub text: String,
    /// Whether the keys are put back.
    pub finished: bool,
}

/// The restorable time range and the newest snapshot.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// URL of the backup repository.
    pub url: String,
    /// The first moment that can be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The last moment that can be restored. Written about once an hour, and when backups fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// When the last successful rehearsal ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rehearsed_at: Option<Time>,
    /// Revision of the newest snapshot.
    pub snapshot_revision: String,
    /// Size of the newest snapshot in bytes.
    pub snapshot_bytes: String,
}

impl BackupSpec {
    fn max_loss() -> u32 {
        10
    }

    fn every() -> u32 {
        6
    }
}

impl Default for KeepSpec {
    fn default() -> KeepSpec {
        KeepSpec { days: 7, daily: 0, weekly: 0, monthly: 0 }
    }
}
