//! Steps that promote a cluster that follows another one.

use std::fmt;

/// A step that ends following.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FollowStep {
    /// End all writes to the source, and make this a cluster of its own.
    Promote,
    /// Make this a cluster of its own with what it has, because the source is lost.
    PromoteAlone,
    /// Let the source take writes again, after a promotion that did not succeed.
    CallOff,
}

impl fmt::Display for FollowStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FollowStep::Promote => "promote the cluster",
            FollowStep::PromoteAlone => "promote the cluster without the source",
            FollowStep::CallOff => "call off the promotion",
        })
    }
}
