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
    /// Clients can use the cluster: the Service has a ready pod, and there is a leader with a
    /// majority that can store entries.
    Available,
    /// An operation is in progress.
    Progressing,
    /// Clients are served, but the cluster tolerates fewer failures than it should.
    Degraded,
    /// Every pod matches the specification.
    MembersUpdated,
    /// The number of voters is `spec.replicas`.
    ScaleComplete,
    /// Every member has its volume, with the requested size.
    StorageReady,
    /// All certificates exist, and none expires soon.
    TLSReady,
    /// Clients must authenticate.
    AuthEnabled,
    /// The cluster is a standby, and has caught up with its source. Only present with
    /// `spec.follow`.
    Following,
    /// The cluster was a standby, and now takes writes itself. Only present with `spec.follow`.
    Promoted,
    /// Point-in-time recovery works: everything but the last seconds is backed up. Only present
    /// with `spec.backup`.
    BackupReady,
    /// The cluster was restored from a backup. The message reports the point in time and the number
    /// of keys. Only present with `spec.restore`, after a restore or a recovery, or if the cluster
    /// started empty although its backup directory holds the backups of another cluster.
    Restored,
    /// The revert in `spec.revert` is finished. Only present with `spec.revert`.
    Reverted,
    /// All members and volumes belong to the same cluster.
    ClusterIDConsistent,
    /// The members have compared their data, and it is equal. Only present with version 0.3.0 or
    /// later.
    DataConsistent,
    /// The operator cannot continue without your help. GitOps tools that follow kstatus then report
    /// a failure.
    Stalled,
    /// A recovery or a revert is waiting for `spec.approve`. Only present while that is so.
    ApprovalNeeded,
    /// Fields of the specification have no effect. Only present while there are such fields.
    FieldsIgnored,
    /// The failure of one node or zone would cost the cluster its quorum. Only present while that
    /// is so, and never for a single member.
    MajorityAtRisk,
    /// The cluster lacks writes that are in its own backups, because `spec.restore` asked for
    /// another state. Present until you change `spec.restore` to `{}` or remove it.
    NewerBackups,
    /// The adopted etcd is stopped, and all its DNS names point to this cluster. Only present after
    /// an adoption.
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
    /// Too few voters are running to form a quorum.
    QuorumLost,
    /// The cluster existed, but so many of its volumes are empty that the rest cannot form a
    /// quorum.
    DataLost,
    /// An approved recovery from a lost majority is in progress, from a survivor or from the
    /// backups.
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
    /// The running version cannot be upgraded to `spec.version` in one step.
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
    /// An operation or a failure has lasted longer than `progressDeadlineSeconds`.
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
    /// A pod needs a restart. The operator is waiting until the other members form a quorum without
    /// it, or until the previous restart is finished.
    WaitingForQuorum,
    /// The operator is waiting for you to approve something, or to restart a pod
    /// (`spec.update.strategy` is `Supervised`).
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
    /// Authentication is being turned on or off, or the change waits until the standby is promoted.
    Switching,
    /// The password of the user `root` is missing or cannot be applied.
    PasswordMissing,
    /// Authentication is on, and the members refuse the operator.
    OperatorDenied,
    /// The cluster has not started to follow the source.
    NotFollowing,
    /// The first copy of the source is being made.
    Copying,
    /// The cluster is at most 10 seconds behind the source.
    InStep,
    /// The cluster follows the source, and has not caught up.
    Behind,
    /// The source does not answer.
    CutOff,
    /// The cluster fell too far behind, and is copying the source again.
    CopyingAgain,
    /// The histories of this cluster and the source have diverged, so the cluster has stopped
    /// following.
    Parted,
    /// Split brain: the source takes writes again, although this cluster was promoted.
    SourceWrites,
    /// The specification does not ask for it: `spec.follow.promote` is `false`, or `spec.follow`
    /// was removed while the members still follow.
    NotRequested,
    /// The promotion is in progress. If it is waiting for something, the message reports what.
    Promoting,
    /// The cluster takes writes, and no longer follows the source.
    Promoted,
    /// No backup has been stored yet.
    FirstBackup,
    /// Everything is backed up, except for the last seconds.
    Current,
    /// Backups lag behind: recent changes are not backed up.
    Late,
    /// The object store refuses the credentials, or lacks a permission.
    Denied,
    /// The last rehearsal could not restore the backups, or their encryption key is gone.
    NotRestorable,
    /// Full backups have been failing for a minute. The latest changes are still backed up.
    Failing,
    /// Rehearsals do not start or do not finish, so it is unknown whether a restore works.
    RehearsalBlocked,
    /// The cluster was restored or recovered. `status.origin` or `status.restore` has the details.
    Restored,
    /// The first member is restoring the backups, or is about to.
    Restoring,
    /// The backups could not be restored, and the operator retries. The message reports the cause.
    RestoreFailed,
    /// The cluster started empty, because there were no backups.
    NoBackups,
    /// Nothing was restored, because the volumes already have data.
    VolumesKept,
    /// The cluster existed before `spec.restore` was set. The field applies only if the cluster is
    /// created again.
    NotNeeded,
    /// The cluster's backup directory holds backups with keys, and the cluster was not restored
    /// from them.
    OtherBackups,
    /// The members' version does not support `restore.history` and `restore.backup`.
    Unsupported,
    /// The keys have been reverted.
    Reverted,
    /// A Job is counting the keys that would change.
    Counting,
    /// A Job is writing the approved changes.
    Reverting,
    /// The Job cannot start, or has failed and is being retried. The message reports the cause.
    JobFailing,
    /// The keys were written, but Kubernetes has deleted some of their objects again.
    DeletedAgain,
    /// The message lists the fields, and why they have no effect.
    NoEffect,
    /// All members and volumes belong to the same cluster.
    Consistent,
    /// Some members or volumes belong to another cluster. The operator changes nothing.
    Mismatch,
    /// A majority of the voters has the same data, and no member reports a difference.
    Equal,
    /// A member's data differs from that of the majority.
    Diverged,
    /// The members' data differs, and no majority agrees. The operator deletes nothing.
    Disputed,
    /// There is only one voter, or too few members have compared their data.
    NotCompared,
    /// Members answer, but cannot store log entries now, or soon will not be able to. The message
    /// reports why.
    CannotStore,
    /// The operator holds back its next step, because the step would lose data, cannot work, or has
    /// already failed. The message reports the remedy.
    Blocked,
    /// One node holds a majority of the voters.
    SameNode,
    /// One zone holds a majority of the voters.
    SameZone,
    /// The adoption is complete.
    TakenOver,
    /// The operator is pointing the DNS names of the adopted etcd to this cluster, or is stopping
    /// etcd.
    Adopting,
    /// The adopted etcd is running again, and the operator cannot rule out that it has taken
    /// writes.
    SourceReturned,
    /// The operator needs to change an object of the adopted etcd, but the object was recreated
    /// without the label `raft.holdfast.dev/adopted-by`.
    NotMarked,
    /// An object of the adopted etcd lacks the label `raft.holdfast.dev/adopted-by`, so the
    /// operator does not change it.
    Released,
    /// A Service of the adopted etcd is gone.
    ServiceDeleted,
    /// `spec.adoption` is absent, so the operator knows of the adoption only from the labels on
    /// etcd's objects.
    NotRecorded,
}
