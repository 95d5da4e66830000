//! Observed pods, and the processes in them.

use std::hash::Hash;

use k8s_openapi::jiff::Timestamp;

use super::id::{ClusterId, MemberId, Uid};

/// An observed pod.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedPod {
    /// UID of the pod.
    pub uid: Uid,
    /// Whether the pod is being deleted.
    pub is_deleting: bool,
    /// Revision of the StatefulSet that the pod was created from.
    pub revision: String,
    /// Whether the server's process runs.
    pub state: PodState,
    /// Whether it has passed its startup probe, and so has read its log.
    pub has_started: bool,
    /// Kubernetes' explanation why the pod is not ready. `None` if the pod is ready or only needs
    /// time.
    pub problem: Option<String>,
    /// Error of TLS between the operator and the pod, if there is one.
    pub tls_error: Option<String>,
    /// Topology domain of the pod's node.
    pub domain: Domain,
    /// When the pod became ready. `None` if it is not ready.
    pub ready_since: Option<Timestamp>,
    /// Node of the pod, if it has one.
    pub node: Option<String>,
    /// Whether Kubernetes has lost contact with the node. `state` is then the last known one.
    pub is_node_silent: bool,
    /// The process's report about itself.
    pub membership: Membership,
    /// Whether the process is restoring the backup with which the cluster begins.
    pub is_restoring: bool,
    /// Whether the pod waits while a tool such as Velero restores the files of its volume.
    pub is_being_filled: bool,
    /// What the process says about its data. `None` if it is silent, or older than 0.3.0.
    pub data: Option<DataReport>,
    /// What the member says about its storage, or said when it last failed.
    pub storage: StorageReport,
    /// When the pod was created.
    pub created: Option<Timestamp>,
}

/// A member's own judgement of its storage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StorageReport {
    /// What keeps it from storing entries, with its explanation.
    pub fault: Option<(StorageFault, String)>,
    /// Whether it says that it has segments. Versions before 0.3.0 do not say.
    pub has_segments: bool,
    /// Whether its disk is too small, if only for the data of its leader beside its own.
    pub lacks_space: bool,
    /// The size of its keys and their history in bytes, if its version has no memory plan. It is
    /// rounded, so that it seldom changes.
    pub unplanned_bytes: u64,
    /// The memory limit that such a member needs in the next version, in bytes, if that is known.
    pub upgrade_limit: Option<u64>,
    /// What its data needs. `None` if it does not tell its status.
    pub needs: Option<Needs>,
}

/// What the data of a member needs, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Needs {
    /// Bytes that count against the quota. Versions before 0.4.0 tell only the live data.
    pub counted_bytes: u64,
    /// The quota with which the member runs.
    pub quota_bytes: u64,
    /// Memory that it cannot evict. 0 before version 0.4.0.
    pub pinned_bytes: u64,
}

/// What keeps a member from storing entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StorageFault {
    /// It still stores entries, but is running out of space or another resource.
    Short,
    /// It runs, and stores nothing.
    Blocked,
    /// It cannot start with its files.
    Damaged,
}

impl ObservedPod {
    /// Returns whether the pod's probe succeeds, and the pod stays.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready_since.is_some() && !self.is_deleting
    }
}

/// What a member knows from comparing its data with that of the others.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DataReport {
    /// The result.
    pub verdict: DataVerdict,
    /// Whether the member has stopped serving clients for this reason.
    pub is_quarantined: bool,
    /// The member's version.
    pub version: String,
}

/// The result of comparing a member's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DataVerdict {
    /// There is none yet.
    Unchecked,
    /// The cluster has only one voter.
    Alone,
    /// A majority has the same data. Holds the log index of the last full check that said so, or 0.
    Equal(u64),
    /// The data differs, and no version of it has a majority.
    Disputed,
    /// A majority has other data. Holds the log index of the check that showed it.
    Diverged(u64),
    /// Its disk was put back, and it may have writes that no other member has.
    Forked,
}

impl DataVerdict {
    /// Returns whether the member's data is known to be wrong.
    pub(crate) fn is_wrong(self) -> bool {
        matches!(self, DataVerdict::Diverged(_) | DataVerdict::Forked)
    }
}

/// Topology domain of a node: the value of the label `spec.scheduling.topologyKey`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Domain {
    /// The pod has no node, or the node is unknown.
    Unknown,
    /// The node does not have the label.
    Unlabelled,
    /// Value of the label.
    Is(String),
}

/// Whether the server's process in a pod runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum PodState {
    /// The process runs, according to the node.
    Running,
    /// The process does not run: the pod lacks a node, an image or a volume, or the process failed
    /// and waits for its restart. Holds Kubernetes' reason.
    Waiting(String),
}

/// Whether a process belongs to a cluster, as it reports itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Membership {
    /// It does not answer.
    Silent,
    /// Its volume is empty, and it waits to be added to a cluster. Holds its explanation.
    Awaiting(String),
    /// It has the data of a member.
    Member {
        /// ID of its cluster.
        cluster_id: ClusterId,
        /// ID of the member.
        member_id: MemberId,
    },
}

impl Membership {
    /// Returns the cluster that the process has data of.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        match self {
            Membership::Silent | Membership::Awaiting(_) => None,
            Membership::Member { cluster_id, .. } => Some(*cluster_id),
        }
    }

    /// Returns whether the process reports an empty volume.
    #[must_use]
    pub fn is_awaiting(&self) -> bool {
        match self {
            Membership::Awaiting(_) => true,
            Membership::Silent | Membership::Member { .. } => false,
        }
    }
}

impl PodState {
    /// Returns whether the node cannot create the container: it lacks the image or a variable.
    pub(crate) fn is_misconfigured(&self) -> bool {
        const REASONS: [&str; 5] = [
            "ErrImagePull",
            "ImagePullBackOff",
            "ErrImageNeverPull",
            "InvalidImageName",
            "CreateContainerConfigError",
        ];
        matches!(self, PodState::Waiting(reason) if REASONS.contains(&reason.as_str()))
    }

    /// Returns whether the process runs.
    #[must_use]
    pub fn is_running(&self) -> bool {
        match self {
            PodState::Running => true,
            PodState::Waiting(_) => false,
        }
    }
}
