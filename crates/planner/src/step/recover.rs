//! Steps that recover a cluster whose majority is lost.

use std::fmt;

use crate::observed::{ClusterId, MemberId, Ordinal, Uid};

/// A step of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoverStep {
    /// Ask a survivor to give up its membership.
    Retire(Survivor),
    /// Ask the last survivor to begin a new cluster.
    Begin {
        /// The survivor.
        survivor: Survivor,
        /// ID of the approved proposal.
        approval: String,
        /// Term and index of the survivor's last entry.
        last: (u64, u64),
        /// Ordinals whose volume or node must still be gone.
        gone: Vec<Ordinal>,
        /// Revision of the backups, if the new cluster begins with them.
        backup: Option<i64>,
    },
    /// Ask a pod with an empty volume to begin a new cluster with the backups.
    Restore {
        /// Ordinal of the pod.
        ordinal: Ordinal,
        /// UID of its volume claim.
        claim: Uid,
        /// ID of the lost cluster.
        cluster_id: ClusterId,
        /// ID of the approved proposal.
        approval: String,
        /// Revision that the backups must reach.
        revision: i64,
        /// Ordinals whose volume or node must still be gone.
        gone: Vec<Ordinal>,
    },
}

/// A member of a lost cluster that answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Survivor {
    /// Ordinal of its pod.
    pub ordinal: Ordinal,
    /// ID of the lost cluster.
    pub cluster_id: ClusterId,
    /// ID of the member.
    pub member_id: MemberId,
}

impl fmt::Display for RecoverStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoverStep::Retire(other) => {
                write!(f, "retire member {} ({})", other.ordinal, other.member_id)
            }
            RecoverStep::Begin { survivor, approval, backup, .. } => {
                let Survivor { ordinal, member_id, .. } = survivor;
                write!(f, "continue with member {ordinal} ({member_id}) alone, {approval}")?;
                backup.map_or(Ok(()), |revision| write!(f, ", from backup revision {revision}"))
            }
            RecoverStep::Restore { ordinal, approval, revision, .. } => {
                write!(f, "restore backup revision {revision} in pod {ordinal}, {approval}")
            }
        }
    }
}
