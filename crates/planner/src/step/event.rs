//! Kubernetes events. Each change is published once.

use std::fmt;

/// An event about a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Reason of the event, as a single word.
    pub reason: EventReason,
    /// Severity of the event.
    pub severity: Severity,
    /// Text of the event.
    pub message: String,
    /// When the event may be published.
    pub publish_after: PublishAfter,
}

/// When an event may be published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublishAfter {
    /// After the status has been written. Otherwise the same change would be detected and published
    /// again.
    Status,
    /// After the step has succeeded.
    Step,
}

/// Severity of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// An expected change.
    Normal,
    /// A problem that needs attention.
    Warning,
}

/// Reason of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventReason {
    /// The first member bootstrapped the cluster.
    ClusterBootstrapped,
    /// The operator found an existing cluster on the volumes.
    ClusterAdopted,
    /// A learner was added.
    MemberAdded,
    /// A learner became a voter.
    MemberPromoted,
    /// A member was removed.
    MemberRemoved,
    /// A lost member was removed, and a new one will take its place.
    MemberReplaced,
    /// Another member became the leader.
    LeaderChanged,
    /// The operator moved leadership to another member.
    LeadershipTransferred,
    /// A pod was deleted, and the StatefulSet creates a new one.
    PodRecreated,
    /// A volume was deleted.
    VolumeDeleted,
    /// A volume has grown.
    VolumeResized,
    /// A volume cannot grow to the requested size.
    VolumeResizeRefused,
    /// The specification has another StorageClass, so the members move to new volumes.
    StorageClassChanged,
    /// A rolling restart began.
    UpdateStarted,
    /// All pods match the specification.
    UpdateFinished,
    /// An updated pod does not become ready, so the rolling restart has stopped.
    UpdateBlocked,
    /// Members are being added or removed.
    ScaleStarted,
    /// The cluster has the requested number of members.
    ScaleFinished,
    /// The majority is lost, and the operator proposes a recovery for you to approve.
    RecoveryProposed,
    /// You approved a recovery from a lost majority.
    RecoveryApproved,
    /// The recovered cluster has started, with a new cluster ID.
    ClusterRecovered,
    /// The cluster has lost its quorum, and serves no clients.
    QuorumLost,
    /// Clients are served again.
    QuorumRestored,
    /// The scope of a second operator includes this cluster. Only one of the two manages it.
    SecondOperator,
    /// An alarm is raised, and client requests are refused.
    AlarmRaised,
    /// Members have found that their data differs. The message says how to save it.
    DataDiffers,
    /// A learner does not catch up.
    LearnerStuck,
    /// A certificate is about to expire.
    CertificateExpiring,
    /// A certificate cannot be used, or TLS fails between the operator and a member.
    CertificateInvalid,
    /// Authentication is about to be turned on. The message reports which clients will be refused.
    AuthPending,
    /// A change of the specification is about to cause a rolling restart.
    RestartPending,
    /// The members run the default image of version 0.1.0. Holdfast does not own that image name,
    /// so somebody else could publish under it.
    ImageNotPublished,
    /// The members are about to be upgraded, and their data may need a higher memory limit then.
    MemoryMayNotFit,
    /// Authentication was turned on.
    AuthEnabled,
    /// Authentication was turned off.
    AuthDisabled,
    /// The user `root` was added, or its password or roles were changed.
    RootUserChanged,
    /// The password of the user `root` is missing or cannot be applied.
    PasswordMissing,
    /// Authentication is on, and the members refuse the operator.
    OperatorDenied,
    /// The Secret of a RaftUser has new credentials.
    CredentialsIssued,
    /// The Secret of a RaftUser was deleted, and the operator has recreated it with new
    /// credentials.
    SecretLost,
    /// The operator has undone a change to the user or the role of a RaftUser.
    UserRepaired,
    /// A user was deleted, because the overlap after a rotation is over, or its RaftUser is gone.
    UserDeleted,
    /// The histories of this standby and its source have diverged, so it has stopped following.
    FollowingParted,
    /// The standby was promoted, and takes writes now.
    ClusterPromoted,
    /// DNS names of the adopted etcd now point to this cluster.
    NamesRedirected,
    /// The adopted etcd started again, and the operator raised its alarm `CORRUPT`, so that it
    /// takes no writes.
    SourceFenced,
    /// The adopted etcd was scaled to 0.
    SourceStopped,
    /// The adopted etcd is running again, or one of its objects was changed or deleted.
    AdoptionUndone,
    /// Someone other than the operator has removed a member.
    MemberRemovedByOthers,
    /// Backups are failing or lag behind.
    BackupFailing,
    /// Everything is backed up again.
    BackupResumed,
    /// Backups work, but a clock is wrong or old files cannot be deleted.
    BackupWarning,
    /// The cluster was restored from a backup, or recovered from a surviving member. The message
    /// reports the point in time and the number of keys.
    ClusterRestored,
    /// The backups could not be restored.
    RestoreFailed,
    /// The cluster is running without having restored backups that exist, or that `spec.restore`
    /// asks for.
    NotRestored,
    /// The Job of `spec.revert` cannot start, or has failed.
    RevertFailing,
    /// The keys that `spec.revert` would change are counted, and you can approve the revert.
    RevertProposed,
    /// `spec.revert` has written the earlier values.
    RevertFinished,
    /// Members share a topology domain although `antiAffinity` is `Required`.
    SpreadViolated,
    /// One node or zone holds a majority of the voters.
    MajorityAtRisk,
    /// A member cannot store log entries now, or soon will not be able to.
    CannotStore,
    /// A volume is lost or being deleted. If it is the last copy, the message says how to save it.
    VolumeLost,
    /// The specification asks for something unsafe, which the operator refuses.
    RefusedUnsafeAction,
    /// The operator could not observe the cluster, or a step failed.
    ReconcileFailed,
}

impl EventReason {
    /// Returns the reason as Kubernetes shows it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            EventReason::ClusterBootstrapped => "ClusterBootstrapped",
            EventReason::ClusterAdopted => "ClusterAdopted",
            EventReason::MemberAdded => "MemberAdded",
            EventReason::MemberPromoted => "MemberPromoted",
            EventReason::MemberRemoved => "MemberRemoved",
            EventReason::MemberReplaced => "MemberReplaced",
            EventReason::LeaderChanged => "LeaderChanged",
            EventReason::LeadershipTransferred => "LeadershipTransferred",
            EventReason::PodRecreated => "PodRecreated",
            EventReason::VolumeDeleted => "VolumeDeleted",
            EventReason::VolumeResized => "VolumeResized",
            EventReason::VolumeResizeRefused => "VolumeResizeRefused",
            EventReason::StorageClassChanged => "StorageClassChanged",
            EventReason::UpdateStarted => "UpdateStarted",
            EventReason::UpdateFinished => "UpdateFinished",
            EventReason::UpdateBlocked => "UpdateBlocked",
            EventReason::ScaleStarted => "ScaleStarted",
            EventReason::ScaleFinished => "ScaleFinished",
            EventReason::RecoveryProposed => "RecoveryProposed",
            EventReason::RecoveryApproved => "RecoveryApproved",
            EventReason::ClusterRecovered => "ClusterRecovered",
            EventReason::QuorumLost => "QuorumLost",
            EventReason::QuorumRestored => "QuorumRestored",
            EventReason::SecondOperator => "SecondOperator",
            EventReason::AlarmRaised => "AlarmRaised",
            EventReason::DataDiffers => "DataDiffers",
            EventReason::LearnerStuck => "LearnerStuck",
            EventReason::CertificateExpiring => "CertificateExpiring",
            EventReason::CertificateInvalid => "CertificateInvalid",
            EventReason::AuthPending => "AuthPending",
            EventReason::RestartPending => "RestartPending",
            EventReason::ImageNotPublished => "ImageNotPublished",
            EventReason::MemoryMayNotFit => "MemoryMayNotFit",
            EventReason::AuthEnabled => "AuthEnabled",
            EventReason::AuthDisabled => "AuthDisabled",
            EventReason::RootUserChanged => "RootUserChanged",
            EventReason::PasswordMissing => "PasswordMissing",
            EventReason::OperatorDenied => "OperatorDenied",
            EventReason::CredentialsIssued => "CredentialsIssued",
            EventReason::SecretLost => "SecretLost",
            EventReason::UserRepaired => "UserRepaired",
            EventReason::UserDeleted => "UserDeleted",
            EventReason::FollowingParted => "FollowingParted",
            EventReason::ClusterPromoted => "ClusterPromoted",
            EventReason::NamesRedirected => "NamesRedirected",
            EventReason::SourceFenced => "SourceFenced",
            EventReason::SourceStopped => "SourceStopped",
            EventReason::AdoptionUndone => "AdoptionUndone",
            EventReason::MemberRemovedByOthers => "MemberRemovedByOthers",
            EventReason::BackupFailing => "BackupFailing",
            EventReason::BackupResumed => "BackupResumed",
            EventReason::BackupWarning => "BackupWarning",
            EventReason::ClusterRestored => "ClusterRestored",
            EventReason::RestoreFailed => "RestoreFailed",
            EventReason::NotRestored => "NotRestored",
            EventReason::RevertFailing => "RevertFailing",
            EventReason::RevertProposed => "RevertProposed",
            EventReason::RevertFinished => "RevertFinished",
            EventReason::SpreadViolated => "SpreadViolated",
            EventReason::MajorityAtRisk => "MajorityAtRisk",
            EventReason::CannotStore => "CannotStore",
            EventReason::VolumeLost => "VolumeLost",
            EventReason::RefusedUnsafeAction => "RefusedUnsafeAction",
            EventReason::ReconcileFailed => "ReconcileFailed",
        }
    }
}

impl fmt::Display for EventReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.reason, self.message)
    }
}
