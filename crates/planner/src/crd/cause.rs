//! Causes of problems, as fields of the status. Programs decide by these, and never by messages.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An alarm of a cluster, in the order of severity.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
)]
pub enum Alarm {
    /// `NOSPACE`: writes are refused.
    NoSpace,
    /// `CORRUPT`: reads and writes are refused.
    Corrupt,
    /// `CORRUPT`, raised by the only member because its log was deleted. It cannot start again.
    LogLost,
}

/// Why a member cannot store entries, now or soon.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageCause {
    /// Its volume is full, or nearly full.
    DiskFull,
    /// It cannot start with its files.
    Damaged,
    /// Another cause, such as a disk that does not complete writes.
    Other,
}

/// A change of the pod template that the operator does not roll out.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Hash)]
pub struct HeldChange {
    /// Digest of the pod template that is held back.
    pub digest: String,
    /// Why it is held back: Kubernetes or the members' version cannot run it (`Refused`), the data
    /// does not fit into the new quota or memory limit (`TooSmall`), the first changed member
    /// failed (`Failed`), or no node could run that member (`NoNode`).
    pub reason: HoldReason,
    /// Explanation of the reason.
    pub cause: String,
    /// Ordinal of the member on which the change failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordinal: Option<u32>,
}

/// Why a change of the pods is held back.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum HoldReason {
    /// Kubernetes or the members' version cannot run it. It continues once the cause is gone.
    Refused,
    /// The data does not fit into its quota or memory. It continues once the data needs only half.
    TooSmall,
    /// It failed on the first member. Only another change of the pods is tried.
    Failed,
    /// No node came for the first member. It is tried again when such a node exists.
    NoNode,
}

/// Why the first member with a changed pod template does not serve.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct TrialStatus {
    /// Digest of the pod template.
    pub digest: String,
    /// Ordinal of the member.
    pub ordinal: u32,
    /// `Refused`, `Crashing`, `Unscheduled`, `NotStarted` or `NotReady`.
    pub symptom: Symptom,
    /// When the operator first saw this symptom.
    pub since: Time,
}

/// How far a pod has come that does not serve. The clearest sign of a failure comes first.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
)]
pub enum Symptom {
    /// Kubernetes refuses to create it.
    Refused,
    /// One of its containers fails, or cannot be created.
    Crashing,
    /// It has no node.
    Unscheduled,
    /// It waits for a volume or an image.
    NotStarted,
    /// It runs, and does not become ready although the others have a leader.
    NotReady,
}
