//! Steps that grow or replace volumes.

use std::fmt;

use crate::crd::quantity_of;
use crate::observed::{MemberId, Ordinal, RefusedSize, Uid};

/// A step that changes volume claims or their template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StorageStep {
    /// Replace the StatefulSet, whose volume claim templates cannot be changed. The pods stay.
    ReplaceStatefulSet {
        /// UID of the present StatefulSet.
        uid: Uid,
        /// Number of pods.
        replicas: u32,
    },
    /// Ask for a larger volume.
    Grow {
        /// Ordinal of the volume.
        ordinal: Ordinal,
        /// UID of the claim, as a precondition.
        uid: Uid,
        /// Requested size in bytes.
        size: u64,
    },
    /// Ask for a smaller size again, because the storage driver cannot provide the present one.
    TakeBack {
        /// Ordinal of the volume.
        ordinal: Ordinal,
        /// UID of the claim, as a precondition.
        uid: Uid,
        /// Requested size in bytes, which is more than the capacity.
        size: u64,
        /// The size that the driver cannot provide.
        refused: RefusedSize,
    },
    /// Remove a member whose volume has another StorageClass than requested.
    Leave {
        /// Ordinal of the member.
        ordinal: Ordinal,
        /// ID of the member.
        id: MemberId,
        /// The requested StorageClass.
        class: String,
    },
}

impl StorageStep {
    /// Returns the ordinal that the step is about.
    pub(crate) fn ordinal(&self) -> Option<Ordinal> {
        match self {
            StorageStep::ReplaceStatefulSet { .. } => None,
            StorageStep::Grow { ordinal, .. }
            | StorageStep::TakeBack { ordinal, .. }
            | StorageStep::Leave { ordinal, .. } => Some(*ordinal),
        }
    }

    /// Returns whether the step changes the members.
    pub(crate) fn changes_members(&self) -> bool {
        match self {
            StorageStep::Leave { .. } => true,
            StorageStep::ReplaceStatefulSet { .. }
            | StorageStep::Grow { .. }
            | StorageStep::TakeBack { .. } => false,
        }
    }
}

impl fmt::Display for StorageStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StorageStep::ReplaceStatefulSet { replicas, .. } => {
                write!(f, "replace StatefulSet replicas={replicas}, keep its pods")
            }
            StorageStep::Grow { ordinal, size, .. } => {
                write!(f, "grow volume {ordinal} to {}", quantity_of(*size))
            }
            StorageStep::TakeBack { ordinal, size, .. } => {
                write!(f, "lower the request of volume {ordinal} to {}", quantity_of(*size))
            }
            StorageStep::Leave { ordinal, id, class } => {
                write!(f, "remove member {ordinal} ({id}) to move it to StorageClass {class}")
            }
        }
    }
}
