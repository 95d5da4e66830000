//! The observed state of a cluster: the only input of the planner besides the specification.
//!
//! Kubernetes objects come from caches and may be stale; preconditions on UIDs make that harmless.
//! Data from members is requested each time: the member list is read linearizably, or is absent.

mod advice;
mod auth;
mod backup;
mod certificate;
mod child;
mod fitness;
mod follow;
mod id;
mod identity;
mod job;
mod member;
mod pod;
mod recover;
mod requirement;
mod revert;
mod view;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};

use k8s_openapi::jiff::Timestamp;

use crate::adopt::objects::Objects;
use crate::adopt::upkeep::Evidence;
use crate::crd::{ImageStatus, RaftClusterStatus, RestoreResult};

pub use crate::crd::Alarm;
pub use auth::{AppliedPassword, AuthReport, ObservedAuth, ObservedToken, Password, RootUser};
pub use backup::{BackupReport, BackupState, ObservedRehearsal, RehearsalJob, reported_time};
pub use certificate::{
    Audience, ExternalCertificate, ObservedCertificates, ObservedClientSecret, ObservedLeaf,
    ObservedPki, Validity,
};
pub use child::{Child, ObservedBudget, ObservedChild, ObservedStatefulSet, WorkingTemplate};
pub use fitness::Fitness;
pub use follow::{FollowReport, may_be_following};
pub use id::{ClusterId, MemberId, Ordinal, Uid, hash};
pub use job::{JOB_DEADLINE_SECONDS, JobState};
pub use member::{Health, LeaderReport, ObservedMember};
pub use pod::{
    DataReport, DataVerdict, Domain, Membership, Needs, ObservedPod, PodState, StorageFault,
    StorageReport,
};
pub use recover::{BackupEnd, LogReport, NodeState, ObservedRecovery, is_recovery_due};
pub use requirement::Requirement;
pub use revert::{Counts, Differences, ObservedRevert, RevertJob, RevertOutcome};
pub use volume::{
    Location, Mark, ObservedStorage, ObservedVolume, Record, RefusedSize, Resize, SavedStatus,
};

pub(crate) use certificate::first_to_expire;
pub(crate) use identity::Identity;
pub use identity::is_former;
pub(crate) use recover::recovery_due_at;
pub(crate) use view::{Hold, Loss, View, has_former_data, quorum};

/// The observed state of a cluster.
#[derive(Clone, Debug)]
pub struct Observed {
    /// Time of the observation. The planner has no other clock.
    pub now: Timestamp,
    /// The `RaftCluster`, without its specification.
    pub cluster: ObservedCluster,
    /// Digests of the children that the specification asks for. A child without an entry must not
    /// exist.
    pub wanted: BTreeMap<Child, String>,
    /// Digest of the wanted StatefulSet, without its number of pods.
    pub wanted_pods: String,
    /// Digest of the wanted volume claim templates, which are part of `wanted_pods`. They cannot be
    /// changed in an existing StatefulSet.
    pub wanted_claims: String,
    /// Children that exist.
    pub children: BTreeMap<Child, ObservedChild>,
    /// The PodDisruptionBudget, if it exists.
    pub budget: Option<ObservedBudget>,
    /// The StatefulSet, if it exists.
    pub stateful_set: Option<ObservedStatefulSet>,
    /// Pods that exist.
    pub pods: BTreeMap<Ordinal, ObservedPod>,
    /// Volumes that exist, including those without a pod.
    pub volumes: BTreeMap<Ordinal, ObservedVolume>,
    /// Certificates that the operator manages.
    pub certificates: ObservedCertificates,
    /// Certificates from cert-manager, or from a Secret that the specification names.
    pub issued: BTreeMap<Audience, ExternalCertificate>,
    /// Why the operator cannot create Certificates for cert-manager, if it cannot.
    pub issuer_error: Option<String>,
    /// Secrets for `spec.clients` that exist, by name.
    pub clients: BTreeMap<String, ObservedClientSecret>,
    /// What depends on the operator's own settings and rights.
    pub platform: ObservedPlatform,
    /// Users and the operator's token.
    pub auth: ObservedAuth,
    /// A member's report about following. `None` if no member answers, or if the cluster does not
    /// follow another one.
    pub follow: Option<FollowReport>,
    /// The adopted etcd, or why its objects cannot be read. `None` without an adoption.
    pub adoption: Option<Result<Box<ObservedAdoption>, String>>,
    /// The leader's report about backups. `None` if no leader answers, or without `spec.backup`.
    pub backup: Option<BackupReport>,
    /// The last rehearsals of a restore.
    pub rehearsal: ObservedRehearsal,
    /// The Job that puts keys back to an earlier moment.
    pub revert: ObservedRevert,
    /// Kubernetes' explanations for pods and volumes that it could not create or start.
    pub problems: BTreeMap<Ordinal, String>,
    /// The steps whose last attempt failed, the latest last.
    pub failures: Vec<FailedStep>,
    /// Whether the existing members use peer addresses without TLS. `None` if unknown, or if a
    /// leader answers, because it does not matter then.
    pub is_plain: Option<bool>,
    /// Logs and nodes of a cluster without a leader.
    pub recover: ObservedRecovery,
    /// The report of a leader. `None` if no leader confirmed its role during this observation.
    pub leader_report: Option<LeaderReport>,
}

impl Observed {
    /// Returns a hash of everything except the time and the members' progress. Equal hashes mean
    /// that nothing relevant changed. The hash is only valid within this process.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.cluster.generation.hash(&mut hasher);
        (&self.wanted, &self.wanted_pods).hash(&mut hasher);
        (&self.children, &self.budget, &self.stateful_set).hash(&mut hasher);
        (&self.pods, &self.volumes, &self.certificates, &self.issued).hash(&mut hasher);
        (&self.issuer_error, &self.auth, &self.problems, &self.failures).hash(&mut hasher);
        self.leader_report.is_some().hash(&mut hasher);
        self.follow.as_ref().map(|report| report.state).hash(&mut hasher);
        self.backup.as_ref().map(|report| report.state).hash(&mut hasher);
        (&self.rehearsal, &self.revert, &self.clients).hash(&mut hasher);
        (self.platform.has_outdated_metadata, &self.platform.without_effect).hash(&mut hasher);
        hasher.finish()
    }
}

/// The adopted etcd.
#[derive(Clone, Debug)]
pub struct ObservedAdoption {
    /// Its objects, read without a cache.
    pub objects: Objects,
    /// What is known of its writes. `None` unless this cluster has taken its place.
    pub evidence: Option<Evidence>,
}

/// A step whose last attempt failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FailedStep {
    /// Name of the step.
    pub step: String,
    /// Its error.
    pub error: String,
}

/// What depends on the operator's own settings and rights.
#[derive(Clone, Debug, Default)]
pub struct ObservedPlatform {
    /// Name of this operator for `status.operator`.
    pub operator: Option<String>,
    /// The image in the wanted pod template.
    pub image: Option<ImageStatus>,
    /// Whether Secrets, volume claims or the PodDisruptionBudget lack `spec.inheritedMetadata`.
    pub has_outdated_metadata: bool,
    /// Fields of the specification that the operator cannot follow, each with the reason.
    pub without_effect: Vec<String>,
    /// The requirements of an earlier plan that the wanted template does not meet, each with its
    /// cause.
    pub unmet: BTreeMap<Requirement, String>,
    /// The last pod template that worked, if the StatefulSet has a record of it.
    pub working: Option<Box<WorkingTemplate>>,
    /// Whether the StatefulSet lacks that record.
    pub lacks_working: bool,
    /// Ordinals whose volume no present node that matches the wanted pods can reach.
    pub without_node: BTreeSet<Ordinal>,
    /// Pods whose replacements ask for less processor time or memory.
    pub shrinking: BTreeSet<Ordinal>,
    /// Ordinals with a volume that was not provisioned for this `RaftCluster`, and so may hold
    /// data. Only while the status has no cluster ID.
    pub used_volumes: BTreeSet<Ordinal>,
    /// The names of those volumes that are reserved for their claims, and not bound yet.
    pub reserved_volumes: BTreeMap<Ordinal, String>,
    /// Whether the servers' certificate has its own Secret, beside `NAME-client-tls`.
    pub has_server_secret: bool,
    /// The zone of each pod whose node has one.
    pub zones: BTreeMap<Ordinal, String>,
    /// Ordinals whose volume only their present node can attach.
    pub tied_to_node: BTreeSet<Ordinal>,
    /// Ordinals whose volume no node in another zone can attach.
    pub tied_to_zone: BTreeSet<Ordinal>,
    /// What the container `restore` of the first pod has reported.
    pub restore_result: Option<RestoreResult>,
    /// A volume claim with backups that is being deleted, and the pods that mount it.
    pub deleted_backup_claim: Option<(String, Vec<Ordinal>)>,
}

/// The `RaftCluster`, without its specification.
#[derive(Clone, Debug)]
pub struct ObservedCluster {
    /// Name of the `RaftCluster`.
    pub name: String,
    /// Namespace of the `RaftCluster`.
    pub namespace: String,
    /// UID of the `RaftCluster`.
    pub uid: Uid,
    /// Generation of the specification.
    pub generation: i64,
    /// Whether the object is being deleted.
    pub is_deleting: bool,
    /// The status that was last written.
    pub status: RaftClusterStatus,
}

impl ObservedCluster {
    /// Returns the input for the cluster ID, which makes the ID unique. Once it is in the status,
    /// that value is used.
    #[must_use]
    pub fn token(&self) -> String {
        let made = || format!("{}-{}-{}", self.name, self.namespace, self.uid);
        self.status.token.clone().unwrap_or_else(made)
    }
}
