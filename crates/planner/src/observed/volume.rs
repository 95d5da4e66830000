//! Observed volume claims and their volumes.

use std::collections::BTreeSet;
use std::hash::Hash;

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::id::{ClusterId, MemberId, Uid};
use crate::Version;
use crate::crd::{
    Alarm, HeldChange, RaftClusterStatus, RecoveryStatus, RestoreStatus, StorageFormat, in_bytes,
};

/// An observed volume claim, with the volume that it is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedVolume {
    /// UID of the claim.
    pub uid: Uid,
    /// Whether the claim is being deleted.
    pub is_deleting: bool,
    /// Whether the claim has the label by which the operator watches it.
    pub is_labelled: bool,
    /// Whether the claim belongs to a deleted `RaftCluster` of the same name, with which Kubernetes
    /// deletes it.
    pub is_leftover: bool,
    /// What the operator recorded on the claim.
    pub mark: Mark,
    /// What the operator copied to the claim from the status.
    pub record: Record,
    /// Whether the user has asked to replace the member, by an annotation of the claim.
    pub is_to_be_replaced: bool,
    /// Whether the data can be reached.
    pub location: Location,
    /// Size of the volume, if known.
    pub size: Option<String>,
    /// Requested size and StorageClass.
    pub storage: ObservedStorage,
}

/// The operator's record on a volume claim, which survives the loss of everything else.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Mark {
    /// Cluster whose data the volume may hold. Written before the member gets any data, except on
    /// the volume of the first member, because the cluster ID is not known before.
    pub cluster_id: Option<ClusterId>,
    /// Member whose data the volume holds. Written once that member runs.
    pub member_id: Option<MemberId>,
    /// Whether the claim is deleted together with the `RaftCluster`.
    pub is_owned: bool,
    /// Whether this member was chosen to bootstrap the cluster. Written before the member is asked
    /// to, so that no other one is chosen afterwards.
    pub is_founder: bool,
}

/// The part of the status that a new `RaftCluster` needs to start members on kept volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Record {
    /// Whether the members have segments.
    pub has_segments: bool,
    /// The oldest version that can read the data.
    pub floor: Option<Version>,
    /// Whether the operator needs a token, because authentication may be on.
    pub has_token: bool,
    /// The lost clusters that this one continues. Other kept volumes may still have their data.
    pub former: BTreeSet<ClusterId>,
    /// What only the status knows.
    pub saved: SavedStatus,
}

/// The fields of the status that cannot be observed again. They are read only if it is lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SavedStatus {
    /// `status.token`, which is among the flags of the pods.
    pub token: Option<String>,
    /// `status.template`.
    pub template: Option<u32>,
    /// The ID of a lost cluster, and its approved recovery.
    pub recovery: Option<(String, RecoveryStatus)>,
    /// `status.volumes.movingSince`, in seconds since 1970.
    pub moving_since: Option<i64>,
    /// Whether `status.alarm` is `LogLost`.
    pub is_log_lost: bool,
    /// `status.heldChange`, if that change has failed.
    pub failed_change: Option<HeldChange>,
    /// `status.restore`.
    pub restore: Option<RestoreStatus>,
}

impl SavedStatus {
    /// Returns the lost cluster, and its approved recovery.
    pub(crate) fn recovery(&self) -> Option<(ClusterId, &RecoveryStatus)> {
        let (lost, recovery) = self.recovery.as_ref()?;
        Some((ClusterId::parse(lost)?, recovery))
    }
}

impl Record {
    /// Returns what a status knows.
    #[must_use]
    pub fn of(status: &RaftClusterStatus) -> Record {
        Record {
            has_segments: status.storage_format == Some(StorageFormat::Segments),
            floor: status.versions.floor.as_deref().and_then(Version::parse),
            has_token: status.operator_token.is_some(),
            former: status
                .former_cluster_ids
                .iter()
                .filter_map(|id| ClusterId::parse(id))
                .collect(),
            saved: SavedStatus {
                token: status.token.clone(),
                template: status.template,
                recovery: status.cluster_id.clone().zip(status.recovery.clone()),
                moving_since: status.volumes.moving_since.as_ref().map(|since| since.0.as_second()),
                failed_change: status.held_change.clone().filter(|change| change.ordinal.is_some()),
                restore: status.restore.clone(),
                is_log_lost: status.alarm == Some(Alarm::LogLost),
            },
        }
    }

    /// Returns what either record knows, with the saved status of this one.
    #[must_use]
    pub fn merge(self, other: &Record) -> Record {
        Record {
            has_segments: self.has_segments || other.has_segments,
            floor: self.floor.max(other.floor),
            has_token: self.has_token || other.has_token,
            former: &self.former | &other.former,
            saved: self.saved,
        }
    }
}

/// Whether the data of a volume can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Location {
    /// The claim is not bound yet, so there is no data.
    Unbound,
    /// The data can be reached, as far as Kubernetes knows.
    Present,
    /// The volume does not exist any more, or it was only reachable from a node that does not exist
    /// any more. A volume in a zone without nodes does not count: a new node can reach it.
    Gone,
}

/// Size and StorageClass of a volume claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedStorage {
    /// Requested size in bytes, if known.
    pub requested: Option<u64>,
    /// StorageClass of the claim.
    pub class: Option<String>,
    /// Whether it names a class that does not exist.
    pub is_class_missing: bool,
    /// When the claim was created.
    pub created: Option<Timestamp>,
    /// Whether the StorageClass allows volumes to grow, if known.
    pub is_expandable: Option<bool>,
    /// Whether the volume existed before its claim. The next claim may then find none.
    pub is_static: bool,
    /// Whether less than a fifth of the volume is free. Only known with `storage.maxSize`.
    pub is_nearly_full: bool,
    /// Progress of a change of the size.
    pub resize: Resize,
    /// The size that was refused last.
    pub refused: Option<RefusedSize>,
}

/// Progress of a change of a volume's size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Resize {
    /// Kubernetes reports nothing.
    #[default]
    Quiet,
    /// The volume has grown, and its file system has not, since this time.
    AwaitsNode(Timestamp),
    /// The storage driver tries again after an error.
    Failing(String),
    /// The storage driver cannot provide the size. Holds its explanation.
    Infeasible(String),
}

/// A size that Kubernetes or the storage driver refused, as recorded on the claim.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RefusedSize {
    /// The size in bytes.
    pub size: u64,
    /// Explanation of Kubernetes or the driver.
    pub why: String,
}

impl ObservedVolume {
    /// Returns whether the volume is smaller than its claim requests.
    #[must_use]
    pub fn is_growing(&self) -> bool {
        let capacity = self.size.as_deref().and_then(in_bytes);
        capacity.is_some_and(|capacity| Some(capacity) < self.storage.requested)
    }
}
