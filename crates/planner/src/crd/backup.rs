//! Backups of a cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, Time};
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
    /// mount. On a volume, PATH is optional, and must already exist. Several clusters can share a
    /// repository: each writes to its own directory, `NAMESPACE/NAME`.
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_URL)))]
    pub url: String,
    /// Region of the bucket. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_REGION)))]
    pub region: Option<String>,
    /// URL of the storage service, such as `https://s3.example.com:9000`. Default: the cloud
    /// provider's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_ENDPOINT)))]
    pub endpoint: Option<String>,
    /// CA certificate of the storage service, if a private CA has issued its certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<CaRef>,
    /// How requests address the bucket: `Host` (virtual-hosted style), `Path` (path style) or
    /// `Auto`. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bucket_lookup: Option<BucketLookup>,
    /// Server-side encryption for uploads: `AES256`, `aws:kms` or `aws:kms:dsse`. Only for `s3://`.
    /// Default: the bucket's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sse: Option<ServerSideEncryption>,
    /// ID, alias or ARN of the KMS key for `sse: aws:kms` and `aws:kms:dsse`.
    #[serde(rename = "sseKMSKeyID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::KMS_KEY)))]
    pub sse_kms_key_id: Option<String>,
    /// Whether uploads carry checksums. Default: true. Set it to `false` if the storage service
    /// refuses them. Only for `s3://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checksums: Option<bool>,
    /// Credentials for the storage service. Not for `pvc://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth: Option<BackupAuth>,
    /// Recovery point objective (RPO) in seconds: how far the backups may lag behind the cluster.
    #[serde(default = "BackupSpec::max_loss")]
    #[schemars(range(min = 2, max = 3600))]
    pub max_loss_seconds: u32,
    /// Hours between two full backups. A restore loads a full backup, and replays the changes after
    /// it.
    #[serde(default = "BackupSpec::every")]
    #[schemars(range(min = 1, max = 168))]
    pub every_hours: u32,
    /// How long backups are kept.
    #[serde(default)]
    pub keep: KeepSpec,
    /// Key with which members encrypt the backups before they upload them. Without this key, the
    /// backups cannot be restored, so keep a copy outside Kubernetes. To rotate it, add the new key
    /// as the first line, and keep the old keys below it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption_key_ref: Option<EncryptionKeyRef>,
    /// How often a Job rehearses a restore: `Daily`, `Weekly` or `Never`. The Job restores the
    /// backups in its own memory and compares all checksums. It needs as much memory as a member,
    /// and does not touch the cluster.
    #[serde(default)]
    pub rehearsal: Rehearsal,
    /// Compression of new backups: `None` (the default) or `Zstd`. Versions before 0.3.0 cannot
    /// read compressed backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compression: Option<Compression>,
}

/// Compression of backups.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Every version can read the files.
    None,
    /// Zstandard.
    Zstd,
}

/// Where requests to S3 name the bucket.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketLookup {
    /// The server chooses.
    Auto,
    /// In the host name.
    Host,
    /// In the path.
    Path,
}

/// Server-side encryption of S3.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerSideEncryption {
    /// With keys that S3 manages.
    #[serde(rename = "AES256")]
    Aes256,
    /// With a key of KMS.
    #[serde(rename = "aws:kms")]
    Kms,
    /// In two layers, with a key of KMS.
    #[serde(rename = "aws:kms:dsse")]
    KmsDualLayer,
}

/// A key in a Secret.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct EncryptionKeyRef {
    /// Name of a Secret in the cluster's namespace that holds the encryption key: 32 bytes, in
    /// hexadecimal or base64.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ENCRYPTION_SECRET)))]
    pub name: String,
    /// Name of the entry in the Secret.
    #[serde(default = "EncryptionKeyRef::key")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ENCRYPTION_KEY)))]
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

/// A ConfigMap with a CA certificate.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct CaRef {
    /// Name of a ConfigMap in the namespace of the cluster, with the key `ca.crt`.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_CA)))]
    pub name: String,
}

/// Credentials for the storage service. Set exactly one of these fields.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::BACKUP_AUTH)))]
pub struct BackupAuth {
    /// A Secret with access keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<KeysRef>,
    /// An AWS IAM role that trusts the pods' ServiceAccount. It needs no long-lived keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aws: Option<AwsRole>,
    /// An Azure application that trusts the pods' ServiceAccount. It needs no long-lived keys.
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
    /// Name of a Secret in the cluster's namespace. Its entries have the names of the cloud's usual
    /// environment variables: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`,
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
    /// Tenant ID of the application.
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
    /// Window for point-in-time recovery, in days. 0 keeps all backups forever.
    #[schemars(range(min = 0, max = 3660))]
    pub days: u32,
    /// Number of daily full backups that are kept beyond `days`.
    #[schemars(range(min = 0, max = 3660))]
    pub daily: u32,
    /// Number of weekly full backups that are kept beyond `days`.
    #[schemars(range(min = 0, max = 520))]
    pub weekly: u32,
    /// Number of monthly full backups that are kept beyond `days`.
    #[schemars(range(min = 0, max = 120))]
    pub monthly: u32,
}

/// The times that can be restored, and the newest full backup.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// URL of the backup repository.
    pub url: String,
    /// ID of the cluster's lineage. A lineage is the series of backups of one cluster, from its
    /// creation, restore or recovery on. Absent if the members' version does not report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,
    /// Start of the window for point-in-time recovery: any time from then on can be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The latest time that can be restored. While backups work, this field is updated only about
    /// once an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The newest 50 time ranges that can be restored, oldest first. They include the ranges of the
    /// lineages from which this cluster was restored or recovered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ranges: Vec<RestorableRange>,
    /// Summary of `ranges`, for the column RESTORABLE.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restorable: Option<String>,
    /// Other lineages in the cluster's backup directory that hold keys and from which this cluster
    /// was not restored. The newest 10 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<OtherHistory>,
    /// A problem that does not stop backups: a wrong clock, lost files, or expired files that
    /// cannot be deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// When the leader first reported failed uploads. Absent while backups work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Time>,
    /// When the last successful rehearsal of a restore finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rehearsed_at: Option<Time>,
    /// Revision of the newest full backup.
    pub snapshot_revision: String,
    /// Size of the newest full backup in bytes.
    pub snapshot_bytes: String,
}

/// A time range in which any point in time can be restored.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RestorableRange {
    /// ID of the lineage.
    pub history: String,
    /// Start of the range.
    pub from: MicroTime,
    /// End of the range. While `growing` is true, this field is updated only about once an hour.
    pub until: MicroTime,
    /// Whether backups still extend the range, so that it really ends a few seconds ago and not at
    /// `until`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub growing: bool,
    /// Revision at the start of the range.
    pub first_revision: String,
    /// Revision at the end of the range.
    pub last_revision: String,
}

/// A lineage of an unrelated cluster in the same backup directory.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct OtherHistory {
    /// ID of the lineage. To restore it, set `spec.restore.history` to this ID.
    pub history: String,
    /// The latest time in this lineage that can be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<MicroTime>,
    /// Number of keys at that time. Absent if the backups do not record it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<String>,
}

impl BackupSpec {
    /// Returns whether new backups are compressed.
    #[must_use]
    pub fn is_compressed(&self) -> bool {
        self.compression == Some(Compression::Zstd)
    }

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
