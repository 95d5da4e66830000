//! Steps: the smallest actions of the operator, which may crash after any of them.
//!
//! A step leaves nothing to decide, and executing an outdated one does no harm: objects to delete
//! are named by UID, members by an ID that is never reused, and everything else is idempotent.

mod auth;
mod certificate;
mod event;
mod follow;
mod recover;
mod retention;
mod storage;

use std::fmt;

use crate::adopt::upkeep::AdoptionStep;
use crate::crd::Remedy;
use crate::observed::{Child, Mark, MemberId, Ordinal, Uid};

pub use auth::AuthStep;
pub use certificate::{CertificateStep, ClientStep};
pub use event::{Event, EventReason, PublishAfter, Severity};
pub use follow::FollowStep;
pub use recover::{RecoverStep, Survivor};
pub use retention::RetentionStep;
pub use storage::StorageStep;

/// The result of one check.
pub(crate) enum Next {
    /// Execute this step.
    Step(Step),
    /// Wait, with this message in the status. Later checks still run.
    WaitFor(String),
    /// The same, if the user can end the wait.
    Suggest(Remedy),
    /// The same, if the user must act. This message comes before the others.
    WaitForUser(Remedy),
    /// Ask the user, with this message, to take a step that is checked like one of the operator.
    Delegate(Step, Remedy),
    /// Nothing to do.
    Nothing,
}

/// What a new cluster begins with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// No keys.
    Empty,
    /// The backup that `spec.restore` names. The step fails without it.
    Backup,
    /// The latest backup, or no keys if there are certainly no backups.
    BackupOrEmpty,
}

/// A single action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Create or update a child.
    ApplyChild(Child),
    /// Delete a child that is not wanted.
    DeleteChild(Child, Uid),
    /// Create or update the PodDisruptionBudget.
    ApplyBudget {
        /// Minimum number of available pods.
        available_min: u32,
    },
    /// Delete the PodDisruptionBudget.
    DeleteBudget(Uid),
    /// Issue or renew a certificate.
    Certificate(CertificateStep),
    /// Change a Secret for `spec.clients`.
    Client(ClientStep),
    /// Write `spec.inheritedMetadata` to Secrets, volume claims and the PodDisruptionBudget.
    UpdateMetadata,
    /// Change authentication, or the operator's token.
    Auth(AuthStep),
    /// Promote a cluster that follows another one, or call that off.
    Follow(FollowStep),
    /// Change an object of the adopted etcd.
    Adoption(AdoptionStep),
    /// Change volume claims or their template.
    Storage(StorageStep),
    /// Continue with one member of a cluster whose majority is lost.
    Recover(RecoverStep),
    /// Keep something beyond the deletion of the `RaftCluster`.
    Retention(RetentionStep),
    /// End the Job of a rehearsal whose work is over, and which a sidecar keeps running.
    EndJob {
        /// Name of the Job.
        name: String,
        /// Whether the rehearsal succeeded. The Job is deleted then; otherwise its log stays.
        has_succeeded: bool,
    },
    /// Create or update the StatefulSet. This restarts no pod.
    ApplyStatefulSet {
        /// Number of pods.
        replicas: u32,
    },
    /// Record on the StatefulSet that members serve with its pod template.
    RecordTemplate,
    /// Delete the StatefulSet of a cluster that was never created, so that a corrected one can
    /// follow.
    DeleteStatefulSet(Uid),
    /// Record on a volume claim what the volume holds.
    MarkVolume {
        /// Ordinal of the volume.
        ordinal: Ordinal,
        /// UID of the claim, as a precondition.
        uid: Uid,
        /// The new record. The operator's label is restored as well.
        mark: Mark,
    },
    /// Ask a pod to bootstrap a cluster with itself as the only member.
    Form {
        /// Ordinal of the pod.
        ordinal: Ordinal,
        /// UID of the pod, as a precondition.
        pod: Uid,
        /// Input for the cluster ID.
        token: String,
        /// What the cluster begins with.
        content: Content,
    },
    /// Add a pod to the cluster as a learner.
    AddLearner(Ordinal),
    /// Promote a learner to a voter.
    Promote(Ordinal, MemberId),
    /// Remove a member from the cluster for good.
    RemoveMember(Ordinal, MemberId),
    /// Ask the leader to transfer leadership.
    TransferLeadership {
        /// The leader.
        from: Ordinal,
        /// The next leader.
        to: Ordinal,
        /// Member ID of the next leader.
        successor: MemberId,
    },
    /// Delete a pod. The StatefulSet creates a new one.
    DeletePod(Ordinal, Uid),
    /// The same by an eviction, which the PodDisruptionBudget refuses if another pod has just gone.
    EvictPod(Ordinal, Uid),
    /// Delete a volume claim, and the data with it.
    DeleteVolume(Ordinal, Uid),
}

impl Step {
    /// Returns whether the cluster must commit an entry for this step.
    pub(crate) fn needs_commit(&self) -> bool {
        matches!(self, Step::AddLearner(_) | Step::Promote(..) | Step::RemoveMember(..))
            || matches!(self, Step::Storage(step) if step.changes_members())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::ApplyChild(child) => write!(f, "apply {child}"),
            Step::DeleteChild(child, _) => write!(f, "delete {child}"),
            Step::ApplyBudget { available_min } => {
                write!(f, "apply PodDisruptionBudget minAvailable={available_min}")
            }
            Step::DeleteBudget(_) => f.write_str("delete PodDisruptionBudget"),
            Step::Certificate(step) => write!(f, "{step}"),
            Step::Client(step) => write!(f, "{step}"),
            Step::UpdateMetadata => f.write_str("update labels and annotations"),
            Step::Auth(step) => write!(f, "{step}"),
            Step::Follow(step) => write!(f, "{step}"),
            Step::Adoption(step) => write!(f, "{step}"),
            Step::Storage(step) => write!(f, "{step}"),
            Step::Recover(step) => write!(f, "{step}"),
            Step::Retention(step) => write!(f, "{step}"),
            Step::EndJob { name, .. } => write!(f, "end Job {name}"),
            Step::ApplyStatefulSet { replicas } => {
                write!(f, "apply StatefulSet replicas={replicas}")
            }
            Step::DeleteStatefulSet(_) => f.write_str("delete StatefulSet"),
            Step::MarkVolume { ordinal, mark, .. } => {
                write!(f, "mark volume {ordinal}")?;
                if let Some(cluster_id) = mark.cluster_id {
                    write!(f, " cluster={cluster_id}")?;
                }
                if let Some(member_id) = mark.member_id {
                    write!(f, " member={member_id}")?;
                }
                f.write_str(if mark.is_owned { " owned" } else { "" })?;
                f.write_str(if mark.is_founder { " founder" } else { "" })
            }
            Step::Form { ordinal, content, .. } => {
                write!(f, "bootstrap the cluster with member {ordinal}")?;
                f.write_str(match content {
                    Content::Empty => "",
                    Content::Backup => " from a backup",
                    Content::BackupOrEmpty => " from a backup, if there is one",
                })
            }
            Step::AddLearner(ordinal) => write!(f, "add learner {ordinal}"),
            Step::Promote(ordinal, id) => write!(f, "promote learner {ordinal} ({id})"),
            Step::RemoveMember(ordinal, id) => write!(f, "remove member {ordinal} ({id})"),
            Step::TransferLeadership { from, to, .. } => {
                write!(f, "transfer leadership from {from} to {to}")
            }
            Step::DeletePod(ordinal, _) => write!(f, "delete pod {ordinal}"),
            Step::EvictPod(ordinal, _) => write!(f, "evict pod {ordinal}"),
            Step::RecordTemplate => f.write_str("record the working template"),
            Step::DeleteVolume(ordinal, _) => write!(f, "delete volume {ordinal}"),
        }
    }
}
