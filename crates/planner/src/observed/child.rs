//! Observed Kubernetes objects that belong to a cluster, other than pods and volumes.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::Hash;

use super::id::Uid;
use super::requirement::Requirement;
use crate::crd::RaftClusterSpec;

/// An observed child.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedChild {
    /// UID of the object.
    pub uid: Uid,
    /// Digest of the specification that the object was built from.
    pub digest: String,
}

/// An observed PodDisruptionBudget.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedBudget {
    /// UID of the object.
    pub uid: Uid,
    /// Minimum number of available pods. `None` if someone else changed the budget.
    pub available_min: Option<u32>,
}

/// An observed StatefulSet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedStatefulSet {
    /// UID of the object.
    pub uid: Uid,
    /// Digest of the specification that it was built from, without the number of pods.
    pub digest: String,
    /// Requested number of pods.
    pub replicas: u32,
    /// Revision that new pods get. `None` until Kubernetes has processed the last change.
    pub revision: Option<String>,
    /// Digest of the volume claim templates. `None` if the StatefulSet has none, as early builds
    /// of version 0.1.0 created it.
    pub claims: Option<String>,
    /// Whether volumes grow to the requested size. False if an early build of version 0.1.0
    /// applied the StatefulSet last.
    pub follows_size: bool,
}

/// The last pod template with which a member has served. The StatefulSet has a record of it.
#[derive(Clone, Debug)]
pub struct WorkingTemplate {
    /// The specification that it was built from.
    pub spec: RaftClusterSpec,
    /// Digest of the StatefulSet, as that specification gives it now.
    pub pods: String,
    /// Digest of its volume claim templates.
    pub claims: String,
    /// Whether the StatefulSet was built from that specification.
    pub is_applied: bool,
    /// The requirements of an earlier plan that this template does not meet, each with its cause.
    pub unmet: BTreeMap<Requirement, String>,
}

/// An object that follows directly from the specification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Child {
    /// The ServiceAccount of the pods.
    ServiceAccount,
    /// The headless Service that gives each pod a DNS name.
    PeerService,
    /// The Service that clients connect to.
    ClientService,
    /// The cert-manager Certificate for connections to clients.
    ClientCertificate,
    /// The cert-manager Certificate for connections between members.
    PeerCertificate,
    /// The copy of the operator's credentials for its registry.
    PullSecret,
    /// The NetworkPolicy of the members.
    NetworkPolicy,
    /// The NetworkPolicy of the Jobs.
    JobNetworkPolicy,
    /// The CronJob that rehearses restores.
    Rehearsal,
    /// The Job that puts keys back to an earlier moment.
    Revert,
}

impl fmt::Display for Child {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Child::ServiceAccount => "service-account",
            Child::PeerService => "peer-service",
            Child::ClientService => "client-service",
            Child::ClientCertificate => "client-certificate",
            Child::PeerCertificate => "peer-certificate",
            Child::PullSecret => "pull-secret",
            Child::NetworkPolicy => "network-policy",
            Child::JobNetworkPolicy => "job-network-policy",
            Child::Rehearsal => "rehearsal",
            Child::Revert => "revert",
        })
    }
}
