//! What must be possible before the operator gives up something that works.

use super::id::Ordinal;

/// Something that the operator checks with Kubernetes before a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Requirement {
    /// The API server accepts the wanted StatefulSet.
    StatefulSet,
    /// It accepts the wanted pod in place of this one, and all that the pod mounts exists.
    Pod(Ordinal),
    /// Some node matches the wanted pods.
    Node,
    /// A node that matches the wanted pods can reach this member's volume, or an autoscaler could
    /// add one.
    Reach(Ordinal),
    /// Such a node exists now.
    ReachNow(Ordinal),
    /// The quotas have room for three wanted pods in place of the present ones.
    RoomForThree,
    /// The API server accepts the wanted claim in place of this one, and it can get a volume.
    Volume(Ordinal),
}
