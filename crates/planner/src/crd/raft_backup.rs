//! The custom resource `RaftBackup`: a named backup on demand, and that is kept for
//! longer than the others.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::object_condition::{ObjectCondition, described};
use super::restore::SourceRepository;
use super::rule::{self, rules};

/// A named backup: a full backup of a RaftCluster that is taken on request and kept for
/// `spec.keepDays`, for example before a migration. If you delete the RaftBackup, the backup
/// expires by the cluster's `spec.backup.keep`.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[kube(
    group = "raft.holdfast.dev",
    version = "v1alpha1",
    kind = "RaftBackup",
    namespaced,
    status = "RaftBackupStatus",
    derive = "PartialEq",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Complete\")].reason"
    ),
    printcolumn(name = "Revision", type_ = "string", json_path = ".status.revision"),
    printcolumn(name = "Expires", type_ = "string", json_path = ".status.expiresAt"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.size() <= 63").message(
        "metadata.name is longer than 63 characters, and the backup is stored under it: choose a \
         shorter name"
    )
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::RAFT_BACKUP)))]
pub struct RaftBackupSpec {
    /// Name of the RaftCluster, in the same namespace. That cluster must have `spec.backup`.
    #[schemars(length(max = 40))]
    pub cluster: String,
    /// Number of days for which the backup is kept after it was taken. You can change it as long as
    /// the backup exists.
    #[serde(default = "keep_days")]
    #[schemars(range(min = 1, max = 3660))]
    pub keep_days: u32,
}

fn keep_days() -> u32 {
    30
}

/// Status of the backup.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct RaftBackupStatus {
    /// Generation of the specification that this status describes.
    pub observed_generation: i64,
    /// URL of the repository that holds the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Settings for reading that repository. A restore uses them if the cluster's `spec.backup.url`
    /// has changed since, so keep the Secrets that they refer to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repository: Option<SourceRepository>,
    /// Full name of the backup in the repository. You can use it in `spec.restore.backup`, also
    /// after this object is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// Revision of the cluster in the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// Size of the backup in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<String>,
    /// When the backup was taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// When the backup expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Time>,
    /// When the leader last read the whole backup and found its checksums correct. Small backups
    /// are read more often than this shows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified_at: Option<Time>,
    /// The conditions `Complete`, `KeepDaysApplied` and `Ready`, and `Stalled` if the backup is
    /// missing or damaged.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    #[schemars(transform = described([
        "A condition of a backup.",
        "`Complete`, `KeepDaysApplied`, `Ready` or `Stalled`.",
        "`True`, `False` or `Unknown`.",
    ]))]
    pub conditions: Vec<ObjectCondition>,
}

/// Reason of the condition `Complete`. The status holds its name, so that names of later versions
/// can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupReason {
    /// The leader has stored the backup.
    Complete,
    /// The backup is not stored yet, and the operator retries. The message reports the cause.
    Waiting,
    /// `spec.keepDays` have passed. The cluster's `spec.backup.keep` now decides when the backup is
    /// deleted.
    Expired,
    /// The leader no longer finds the backup or its encryption key.
    Missing,
    /// The backup does not match its checksums, and cannot be restored.
    Damaged,
}

/// Reason of the condition `KeepDaysApplied`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeepReason {
    /// The backup is kept for `spec.keepDays`.
    Applied,
    /// The leader has not confirmed the change yet. The message reports the cause.
    Waiting,
    /// The members' version cannot change how long a backup is kept.
    Unsupported,
    /// The backup is gone.
    Missing,
}
