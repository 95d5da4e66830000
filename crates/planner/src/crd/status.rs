//! The status of a `RaftCluster`.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::adoption::{AdoptedSource, AdoptionSpec};
use super::backup::BackupStatus;
use super::cause::{Alarm, HeldChange, StorageCause, TrialStatus};
use super::condition::{ConditionStatus, ConditionType, Reason};
use super::follow::FollowStatus;
use super::image::ImageStatus;
use super::raft_user::UsersStatus;
use super::recover::{ObstacleStatus, ProposalStatus, RecoveryStatus};
use super::remedy::Remedy;
use super::restore::{OriginStatus, RestoreStatus};
use super::revert::RevertStatus;
use super::storage::{Retention, StorageFormat};

/// Status of the cluster. 64-bit numbers are strings, because JSON would round them.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct RaftClusterStatus {
    /// Generation of the specification that this status describes.
    pub observed_generation: i64,
    /// Number of pods, for the scale subresource.
    pub replicas: u32,
    /// Number of voters that are ready.
    pub ready_members: u32,
    /// Ready voters and requested voters, as `2/3`.
    pub ready: String,
    /// Label selector of the pods, for the scale subresource.
    pub selector: String,
    /// Reason of the condition `Ready`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub summary: Option<Reason>,
    /// Cluster ID in hexadecimal. Once set, it changes only in a recovery from a lost majority.
    #[serde(rename = "clusterID", skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// The initial cluster token, from which the cluster ID and the first member IDs are derived.
    /// Once set, it does not change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// UID of the Secret with the operator's token, if the members have one. They recognize the
    /// operator by that token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator_token: Option<String>,
    /// The operator that manages the cluster, as the namespace and name of its Lease. Other
    /// operators do not change the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// A second operator whose scope includes this cluster. It takes over unless the managing
    /// operator removes this field within 45 seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<Claim>,
    /// The current leader, or the last known one if no leader answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderStatus>,
    /// Size and health of the quorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<QuorumStatus>,
    /// Versions of the members.
    pub versions: VersionStatus,
    /// The image that the members run. During an update, the image with which the first updated
    /// member has started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageStatus>,
    /// Generation of the operator's pod template. It is raised only when a change restarts all pods
    /// anyway, so that upgrading the operator restarts no pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<u32>,
    /// The operation in progress.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub operation: Option<Operation>,
    /// A change that the operator does not roll out. All pods get the last pod template that
    /// worked.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub held_change: Option<HeldChange>,
    /// Why the first member with a changed pod template does not serve. If this lasts, the change
    /// is rolled back.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub trial: Option<TrialStatus>,
    /// What you can do about the current problems of members and volumes, the most urgent first.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "all_understood")]
    pub remedies: Vec<Remedy>,
    /// The most severe alarm that a leader last reported: `NoSpace`, `Corrupt` or `LogLost` (the
    /// log of the only member was deleted).
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub alarm: Option<Alarm>,
    /// State and lag of the standby. Absent without `spec.follow`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub follow: Option<FollowStatus>,
    /// State of the adopted etcd: `Stopped`, `Stopping`, `Unproven` (it runs, and may have taken
    /// writes), `Written` (it has data that was not copied) or `Released` (it runs, and you have
    /// removed the label `raft.holdfast.dev/adopted-by`). Absent before the promotion.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub adopted_source: Option<AdoptedSource>,
    /// The adoption as the operator has reconstructed it from the labelled Services, while
    /// `spec.adoption` is absent.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub found_adoption: Option<AdoptionSpec>,
    /// UIDs of the adopted Services that the operator may change. They are recorded because a
    /// rollback of etcd's chart can remove the labels of these Services.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub marked_services: Vec<String>,
    /// Pods whose members were removed by someone other than the operator, in the order in which
    /// the operator replaces them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_by_others: Vec<String>,
    /// The times that can be restored, and the newest full backup. Absent without `spec.backup`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub backup: Option<BackupStatus>,
    /// The operator's last comparison of the users in the store with the RaftUsers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub users: Option<UsersStatus>,
    /// Progress of `spec.restore`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub restore: Option<RestoreStatus>,
    /// The state from which the cluster was restored or recovered. Absent if the cluster started
    /// empty, or has no `spec.backup`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub origin: Option<OriginStatus>,
    /// Progress of `spec.revert`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub revert: Option<RevertStatus>,
    /// A proposed recovery from a lost majority, which waits for `spec.approve`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proposal: Option<ProposalStatus>,
    /// What you must resolve before the operator can propose or continue a recovery.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub obstacle: Option<ObstacleStatus>,
    /// An approved recovery that is not finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryStatus>,
    /// Entries of `spec.lost` that the operator ignores, because a member may have served in that
    /// pod since the entry was added.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stale_lost: Vec<String>,
    /// The last member that was replaced because its data differed from the majority's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_divergence: Option<DivergenceStatus>,
    /// IDs of the lost clusters from which this one was recovered. Their members must never start
    /// again with their old data.
    #[serde(rename = "formerClusterIDs", skip_serializing_if = "Vec::is_empty")]
    pub former_cluster_ids: Vec<String>,
    /// Members, and pods that are to become members. A member that does not answer stays listed.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    #[serde(deserialize_with = "all_understood")]
    pub members: Vec<MemberStatus>,
    /// Volumes of the members.
    pub volumes: VolumeStatus,
    /// `Segments` once a member is known to use that storage format. Absent for the format
    /// `Snapshots`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub storage_format: Option<StorageFormat>,
    /// When certificates expire.
    pub certificates: CertificateTimes,
    /// Conditions of the cluster.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    #[serde(deserialize_with = "all_understood")]
    pub conditions: Vec<Condition>,
}

/// The replacement of a member whose data differed. The operator makes at most one such replacement
/// in 24 hours.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct DivergenceStatus {
    /// ID of the member, in hexadecimal.
    #[serde(rename = "memberID")]
    pub member_id: String,
    /// When its replacement began.
    pub replaced_at: Time,
}

impl RaftClusterStatus {
    /// Latest generation of the pod template.
    pub const TEMPLATE: u32 = 3;

    /// Returns the generation of the pod template for a cluster whose specification asks for
    /// `version`.
    #[must_use]
    pub fn template_for(&self, version: &str) -> u32 {
        let is_new = self.token.is_none();
        let is_upgraded = self.versions.current.as_ref().is_some_and(|current| current != version);
        // An earlier operator may have begun the upgrade, and restarted some pods for it.
        let has_begun = self.versions.target.as_deref() == Some(version);
        if is_new || (is_upgraded && !has_begun) {
            Self::TEMPLATE
        } else {
            self.template.unwrap_or(1)
        }
    }
}

/// Deserializes a value, or returns `None` if this version does not know it: a later version of the
/// operator may have written it. Such fields are computed again in every reconciliation.
fn understood<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned,
{
    let value = Value::deserialize(deserializer)?;
    Ok(serde_json::from_value(value).ok())
}

/// Deserializes a list, and skips elements that this version does not know.
fn all_understood<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned,
{
    let values = Vec::<Value>::deserialize(deserializer)?;
    Ok(values.into_iter().filter_map(|value| serde_json::from_value(value).ok()).collect())
}

/// A second operator's request to take over, unless the managing operator still runs.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
pub struct Claim {
    /// Namespace and name of the second operator's Lease.
    pub operator: String,
    /// When it made the request.
    pub time: Time,
}

/// The leader.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct LeaderStatus {
    /// Name of the leader's pod.
    pub name: String,
    /// Member ID of the leader in hexadecimal.
    #[serde(rename = "memberID")]
    pub member_id: String,
    /// Raft term of the leader.
    pub term: String,
    /// When the operator first saw it as the leader of this term.
    pub since: Time,
}

/// Size and health of the quorum.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct QuorumStatus {
    /// Number of voters that form a quorum.
    pub required: u32,
    /// Number of voters that serve.
    pub healthy_voters: u32,
    /// Number of voters.
    pub voters: u32,
    /// Number of learners.
    pub learners: u32,
    /// Required voters and serving voters, as `2/3`.
    pub summary: String,
}

/// Versions of the members.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct VersionStatus {
    /// Version of all members. During an upgrade, the version before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    /// Version that `spec.version` asks for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Lowest version among the running members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lowest: Option<String>,
    /// Oldest version that can read the data. `spec.version` cannot be lowered below it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub floor: Option<String>,
}

/// The operation in progress.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// Type of the operation.
    pub r#type: OperationType,
    /// The current step, or what the operator is waiting for.
    pub message: String,
    /// Pod that the current step is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// When operations of this type began.
    pub started_at: Time,
    /// When the operation is reported as stalled if it has not finished.
    pub deadline: Time,
}

/// Type of an operation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationType {
    /// The cluster is being created.
    Bootstrap,
    /// Members are being added.
    ScaleOut,
    /// Members are being removed.
    ScaleIn,
    /// Pods are being restarted with a new specification.
    Update,
    /// Volumes are growing.
    Resize,
    /// A lost member is being replaced.
    Replace,
    /// All pods are being removed. The volumes stay.
    Hibernate,
    /// Pods are being started again on the volumes of a hibernated cluster.
    Resume,
}

/// A member, or a pod that is to become one.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// Name of the pod.
    pub name: String,
    /// Ordinal of the pod in its StatefulSet.
    pub ordinal: u32,
    /// Member ID in hexadecimal. Absent if the pod is not a member.
    #[serde(rename = "memberID", skip_serializing_if = "Option::is_none")]
    pub member_id: Option<String>,
    /// Raft role of the member.
    pub role: MemberRole,
    /// Phase of the member's life cycle.
    pub phase: MemberPhase,
    /// Whether the pod is ready.
    pub ready: bool,
    /// Version of the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Raft term of the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<String>,
    /// Number of log entries by which this member lags behind the leader. Shown as 0 up to
    /// `update.maxLearnerLagEntries`, and above that rounded down to a power of two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<u32>,
    /// Why the member does not run or cannot store entries, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Why the member cannot store entries: `DiskFull`, `Damaged` or `Other`.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub storage_cause: Option<StorageCause>,
    /// Node on which the pod runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// Node on which the member last answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_node: Option<String>,
    /// When the member stopped answering the operator. Absent while it answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<Time>,
}

/// Raft role of a member.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    /// The leader.
    Leader,
    /// A voter that is not the leader.
    Follower,
    /// A member that replicates the log and does not vote yet.
    Learner,
    /// Unknown, or the pod is not a member.
    Unknown,
}

/// Phase of a member's life cycle.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberPhase {
    /// The pod does not run yet.
    Pending,
    /// The pod waits to be added to the cluster.
    Joining,
    /// The member is a learner and catches up with the leader.
    Syncing,
    /// The member serves.
    Ready,
    /// The member does not answer, or stores no entries.
    Unhealthy,
    /// The member's data is lost, and a new member will replace it.
    Replacing,
    /// The member is being removed, or has been.
    Leaving,
}

/// Volumes of the members.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeStatus {
    /// Requested size of each volume.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub desired: Option<String>,
    /// Size of the largest volume. `spec.storage.size` cannot be lowered below it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub largest: Option<String>,
    /// The last automatic growth of the volumes. Absent without `spec.storage.maxSize`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub growth: Option<VolumeGrowth>,
    /// StorageClass in the specification. Empty if it sets none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_class_name: Option<String>,
    /// When `spec.storage.storageClassName` changed. Absent once all members have moved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moving_since: Option<Time>,
    /// What happens to the volumes if the RaftCluster is deleted now. After a change of
    /// `spec.storage.retention.whenDeleted`, wait until this shows it.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "understood")]
    pub when_deleted: Option<Retention>,
    /// Pods that have not answered yet, and whose volumes may hold an earlier cluster. The operator
    /// does not bootstrap a new cluster until they have answered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
    /// UIDs of the volume claims that were checked and found empty. Only present before the
    /// bootstrap.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub empty: Vec<String>,
    /// Actual size of each volume, by pod name.
    #[schemars(extend("maxProperties" = 16))]
    pub actual: BTreeMap<String, String>,
}

/// Automatic growth of the volumes, without a change of `spec.storage.size`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct VolumeGrowth {
    /// The new size of the volumes.
    pub size: String,
    /// When the operator decided to grow them.
    pub at: Time,
}

/// When certificates expire.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateTimes {
    /// When the certificates for client connections expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_not_after: Option<Time>,
    /// When the peer certificates expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer_not_after: Option<Time>,
    /// When the first of the currently signing CAs expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_not_after: Option<Time>,
}

/// A condition of the cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// Condition type.
    pub r#type: ConditionType,
    /// `True`, `False` or `Unknown`.
    pub status: ConditionStatus,
    /// Generation of the specification that this condition describes.
    pub observed_generation: i64,
    /// When `status` last changed.
    pub last_transition_time: Time,
    /// Reason for the status, as a single word.
    pub reason: Reason,
    /// Explanation of the status.
    pub message: String,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn words_of_a_later_version_hide_nothing_else() {
        let condition = |kind: &str, reason: &str| {
            json!({"type": kind, "status": "True", "observedGeneration": 1, "reason": reason,
                "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let member = |name: &str, phase: &str| {
            json!({"name": name, "ordinal": 0, "role": "Leader", "phase": phase,
                "ready": true})
        };
        let time = "2026-01-01T00:00:00Z";
        let operation =
            json!({"type": "Defragment", "message": "", "startedAt": time, "deadline": time});
        let status = json!({
            "clusterID": "abc",
            "summary": "Defragmenting",
            "operation": operation,
            "members": [member("demo-0", "Ready"), member("demo-1", "Defragmenting")],
            "conditions": [
                condition("Ready", "Healthy"),
                condition("Ready", "Defragmenting"),
                condition("Defragmented", "Healthy"),
            ],
        });
        let status: RaftClusterStatus = serde_json::from_value(status).unwrap();
        assert_eq!(status.cluster_id.as_deref(), Some("abc"));
        assert_eq!((status.summary, status.operation), (None, None));
        assert_eq!((status.members.len(), status.conditions.len()), (1, 1));
    }
}
