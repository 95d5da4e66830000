//! Recovery of a cluster whose majority is lost for good.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A proposed recovery from a lost majority, which waits for `spec.approve`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ProposalStatus {
    /// Set `spec.approve` to this ID to start the recovery. The ID changes when the proposal does,
    /// so an outdated approval has no effect.
    pub id: String,
    /// What would happen, and what would be lost.
    pub text: String,
}

/// What you must resolve before the operator can propose or continue a recovery.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ObstacleStatus {
    /// `MembersMayReturn` (the missing members could still form a quorum), `SurvivorDeclaredLost`
    /// (`spec.lost` lists the survivor), `NoData` (neither a survivor nor backups) or
    /// `NotApplicable`.
    pub reason: ObstacleReason,
    /// Cause and remedy.
    pub text: String,
    /// The members concerned: those that may return although their nodes do not answer or their
    /// data is damaged, or the survivor that `spec.lost` lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<String>,
}

/// Why there is no recovery.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObstacleReason {
    /// The members that do not answer could still form a quorum.
    MembersMayReturn,
    /// `spec.lost` names the member that is to continue.
    SurvivorDeclaredLost,
    /// No member with data answers, and no backups can be restored.
    NoData,
    /// A recovery is not what this cluster needs.
    NotApplicable,
}

/// An approved recovery that is not finished.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, Hash)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryStatus {
    /// ID of the approved proposal. The new cluster ID is derived from it.
    pub id: String,
    /// The pod that becomes the first member of the recovered cluster.
    pub member: String,
    /// Member ID of that pod in hexadecimal. Empty if its volume is empty.
    #[serde(rename = "memberID")]
    pub member_id: String,
    /// Whether that pod may already have been told to start the recovered cluster. If so, no other
    /// pod is ever told to.
    pub started: bool,
    /// Revision of the backups, if the recovery restores them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_revision: Option<String>,
    /// The volume to which the backups are restored, if no member survived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub empty_volume: Option<EmptyVolume>,
}

/// The volume to which the backups are restored, if no member survived.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Hash)]
pub struct EmptyVolume {
    /// UID of the volume claim to which the backups are restored, if no member survived.
    #[serde(rename = "claimUID")]
    pub claim_uid: String,
    /// Node on which its pod last answered.
    pub node: String,
}
