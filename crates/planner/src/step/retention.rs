//! Steps that decide what outlives the `RaftCluster`. They only change metadata.

use std::fmt;

use crate::observed::{Audience, Ordinal, Record, Uid};

/// A step that keeps something for the return of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RetentionStep {
    /// Remove the `RaftCluster` from the owners of a volume claim.
    KeepVolume(Ordinal, Uid),
    /// Write a record to a volume claim.
    Record(Ordinal, Uid, Box<Record>),
    /// Make these volume claims owners of the Secret with the authorities.
    KeepAuthorities(Audience, Vec<(Ordinal, Uid)>),
}

impl fmt::Display for RetentionStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RetentionStep::KeepVolume(ordinal, _) => write!(f, "retain volume {ordinal}"),
            RetentionStep::Record(ordinal, ..) => write!(f, "annotate volume {ordinal}"),
            RetentionStep::KeepAuthorities(audience, _) => {
                write!(f, "retain authorities {audience}")
            }
        }
    }
}
