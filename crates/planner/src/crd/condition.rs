//! Condition types and reasons in the status. Programs may match on them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Condition type.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
)]
pub enum ConditionType {
    /// All requested voters serve, and the cluster matches its specification. The column STATUS
    /// shows the reason.
    Ready,
    /// Clients of the Service are served: it has a ready pod, and there is a leader with a majority
    /// that can store entries.
    Available,
    /// An operation is in progress.
    Progressing,
    /// Clients are served, but the cluster tolerates fewer failures than it should.
    Degraded,
    /// Every pod matches the specification.
    MembersUpdated,
    /// The number of voters is `spec.replicas`.
    ScaleComplete,
    /// Every member has its volume, in the requested size.
    StorageReady,
    /// All certificates exist, and none expires soon.
    TLSReady,
    /// Clients must authenticate.
    AuthEnabled,
    /// The cluster follows another one, and is in step with it. Only with `spec.follow`.
    Following,
    /// The cluster followed another one, and now takes writes itself. Only with `spec.follow`.
    Promoted,
    /// Every moment is backed up, except for the last seconds. Only with `spec.backup`.
    BackupReady,
    /// The cluster began with a backup. Only with `spec.restore`, after a restore or a recovery, or
    /// if the cluster began empty beside the backups of another one.
    Restored,
    /// `spec.revert` has put the keys back. Only with `spec.revert`.
    Reverted,
    /// All members and volumes belong to the same cluster.
    ClusterIDConsistent,
    /// The members have compared their data, and it is equal. Only from version 0.3.0 on.
    DataConsistent,
    /// The operator cannot continue without help. GitOps tools that follow kstatus then report a
    /// failure.
    Stalled,
    /// A recovery or `spec.revert` waits for `spec.approve`. Only present while it does.
    ApprovalNeeded,
    /// Fields of the specification have no effect. Only present while there are such fields.
    FieldsIgnored,
    /// The failure of one node or zone would stop the cluster. Only present while that is so, and
    /// never for a single member.
    MajorityAtRisk,
    /// The cluster's own backups have writes of another history than the one that `spec.restore`
    /// has brought back. Only present until that field is changed to `{}` or removed.
    NewerBackups,
    /// The adopted etcd is stopped, and all its names lead to this cluster. Only with an adoption.
    Adopted,
}

impl ConditionType {
    /// All condition types, in the order of the status.
    pub const ALL: [ConditionType; 22] = [
        ConditionType::Ready,
        ConditionType::Available,
        ConditionType::Progressing,
        ConditionType::Degraded,
        ConditionType::MembersUpdated,
        ConditionType::ScaleComplete,
        ConditionType::StorageReady,
        ConditionType::TLSReady,
        ConditionType::AuthEnabled,
        ConditionType::Following,
        ConditionType::Promoted,
        ConditionType::BackupReady,
        ConditionType::Restored,
        ConditionType::Reverted,
        ConditionType::ClusterIDConsistent,
        ConditionType::DataConsistent,
        ConditionType::Stalled,
        ConditionType::ApprovalNeeded,
        ConditionType::FieldsIgnored,
        ConditionType::MajorityAtRisk,
        ConditionType::NewerBackups,
        ConditionType::Adopted,
    ];
}

/// `True`, `False` or `Unknown`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConditionStatus {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// The operator cannot tell at the moment.
    Unknown,
}

/// Reason of the condition `Ready`, as a single word.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// All members serve, and the cluster matches its specification.
    Healthy,
    /// The cluster is being created, or its members are starting again after a hibernation.
    Bootstrapping,
    /// Members are being added or removed.
    Scaling,
    /// Members are being added.
    ScalingOut,
    /// Members are being removed.
    ScalingIn,
    /// Pods are being updated.
    Updating,
    /// A member is missing or is being replaced.
    Repairing,
    /// Too few voters run to form a quorum.
    QuorumLost,
    /// The cluster existed, but so many of its volumes are empty that the rest cannot form a
    /// quorum.
    DataLost,
    /// A lost cluster continues with a survivor or its backups, because the user approved it.
    Recovering,
    /// `spec.replicas` is 0. The volumes are kept.
    Hibernated,
    /// `spec.paused` is true.
    Paused,
    /// The operator cannot reach the members or the API server.
    Unreachable,
    /// The specification is invalid, or contradicts the existing members. The operator does not
    /// apply it.
    InvalidSpec,
    /// `spec.version` is not reachable in one step from the running version.
    UnsupportedVersion,
    /// `spec.version` is too old to read the data of the running version.
    DowngradeForbidden,
    /// A quorum follows the leader.
    QuorumHealthy,
    /// No leader answers at the moment.
    NoLeader,
    /// A quorum follows the leader, but the Service is missing or has no ready pod.
    NoEndpoints,
    /// Nothing is left to do (`Progressing`), or nothing blocks the operator (`Stalled`).
    Reconciled,
    /// An operation or a failure lasts longer than `progressDeadlineSeconds`.
    DeadlineExceeded,
    /// A voter does not answer, or cannot start.
    MemberDown,
    /// A learner does not catch up.
    LearnerStuck,
    /// Members share a topology domain, or could, although `scheduling.antiAffinity` is `Required`.
    SpreadViolated,
    /// The alarm `NOSPACE` refuses writes, or `CORRUPT` refuses reads and writes.
    AlarmRaised,
    /// All voters serve.
    AllMembersServe,
    /// All pods match the specification.
    AllUpdated,
    /// A pod must be restarted, and the operator waits: for a quorum without its member, or for the
    /// previous restart.
    WaitingForQuorum,
    /// The user must approve something, or restart a pod (`spec.update.strategy` is `Supervised`).
    WaitingForUser,
    /// The number of voters is `spec.replicas`.
    AsRequested,
    /// Every member has its volume.
    Bound,
    /// A volume is missing or being deleted, or was on a node that is gone.
    VolumeLost,
    /// A volume has not been provisioned yet.
    VolumePending,
    /// Volumes are growing.
    Resizing,
    /// A volume cannot grow to the requested size.
    ResizeRefused,
    /// All certificates are valid.
    Valid,
    /// A certificate has expired, or expires within a day.
    Expiring,
    /// A certificate does not exist yet.
    Missing,
    /// A certificate cannot be used.
    Invalid,
    /// TLS is disabled in the specification.
    Off,
    /// Clients must authenticate.
    Enabled,
    /// Clients need not authenticate.
    Disabled,
    /// Authentication is being turned on or off, or waits for the promotion of the cluster.
    Switching,
    /// The password of the user `root` is missing or cannot be applied.
    PasswordMissing,
    /// Authentication is on, and the members refuse the operator.
    OperatorDenied,
    /// The cluster has not begun to follow the source.
    NotFollowing,
    /// The first copy of the source is being made.
    Copying,
    /// The cluster is at most 10 seconds behind the source.
    InStep,
    /// The cluster follows the source, and has not caught up.
    Behind,
    /// The source does not answer.
    CutOff,
    /// The cluster fell too far behind, and copies the source again.
    CopyingAgain,
    /// The histories of this cluster and the source differ, so following has stopped.
    Parted,
    /// The source takes writes again after the promotion, so there are two stores.
    SourceWrites,
    /// `spec.follow` does not ask for it: `promote` is `false`, or `spec.follow` was removed while
    /// the members still follow.
    NotRequested,
    /// The promotion is requested, and is in progress or waits. The message says for what.
    Promoting,
    /// The cluster takes writes, and follows no more.
    Promoted,
    /// No backup has been stored yet.
    FirstBackup,
    /// Everything is backed up, except for the last seconds.
    Current,
    /// Changes are not backed up at the moment.
    Late,
    /// The object store refuses the credentials, or lacks a permission.
    Denied,
    /// The last rehearsal could not restore the backups, or their encryption key is gone.
    NotRestorable,
    /// Attempts have failed for a minute, although the last changes are stored: snapshots fail.
    Failing,
    /// Rehearsals do not start or do not end, so nobody knows whether a restore works.
    RehearsalBlocked,
    /// The cluster began with the state that `status.origin` describes.
    Restored,
    /// The first member is about to read the backups, or reads them.
    Restoring,
    /// The backups could not be restored, and the operator retries. The message names the cause.
    RestoreFailed,
    /// The cluster began empty, because there were no backups.
    NoBackups,
    /// Nothing was restored, because the volumes have data.
    VolumesKept,
    /// The cluster existed before `spec.restore`, which applies when it is created again.
    NotNeeded,
    /// The cluster's path holds backups with keys that it was not restored from.
    OtherBackups,
    /// The members' version does not know `restore.history` and `restore.backup`.
    Unsupported,
    /// The keys are put back.
    Reverted,
    /// A Job counts the differences.
    Counting,
    /// A Job writes the approved changes.
    Reverting,
    /// The Job cannot start, or has failed and is repeated. The message names the cause.
    JobFailing,
    /// The keys were written, but Kubernetes has deleted some of their objects again.
    DeletedAgain,
    /// The message names the fields, and why they have no effect.
    NoEffect,
    /// All members and volumes belong to the same cluster.
    Consistent,
    /// Some members or volumes belong to another cluster. The operator changes nothing.
    Mismatch,
    /// A majority of the voters has the same data, and no member reports a difference.
    Equal,
    /// A member's data differs from that of its cluster.
    Diverged,
    /// The members' data differs, and no majority agrees. The operator deletes nothing.
    Disputed,
    /// There is only one voter, or too few members have compared their data.
    NotCompared,
    /// Members answer, but cannot store entries, now or soon. The message says why.
    CannotStore,
    /// The next step would lose data, or a change cannot work or has failed. The operator holds it
    /// back, and the message names the remedy.
    Blocked,
    /// One node holds a majority of the voters.
    SameNode,
    /// One zone holds a majority of the voters.
    SameZone,
    /// The adoption is complete.
    TakenOver,
    /// The operator is taking the names of the adopted etcd, or stopping it.
    Adopting,
    /// The adopted etcd runs, and has not proven that it took no writes.
    SourceReturned,
    /// An object of the adopted etcd needs a change, but was created again without the mark.
    NotMarked,
    /// An object of the adopted etcd has no mark, so the operator leaves it alone.
    Released,
    /// A Service of the adopted etcd is gone.
    ServiceDeleted,
    /// The operator knows the adoption only from its objects, because `spec.adoption` is absent.
    NotRecorded,
}
