//! What platforms demand of a cluster's objects: metadata, the Service and NetworkPolicies.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Labels and annotations for every object of a cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
pub struct InheritedMetadata {
    /// Labels, in addition to those of the operator.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_LABELS)))]
    pub labels: BTreeMap<String, String>,
    /// Annotations, in addition to those of the operator.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_ANNOTATIONS)))]
    pub annotations: BTreeMap<String, String>,
}

/// The Service that clients connect to.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::SERVICE)))]
pub struct ServiceSpec {
    /// Type of the Service.
    pub r#type: ServiceType,
    /// Additional DNS names and IP addresses by which clients reach the members, such as those of a
    /// load balancer. They are added to the certificates that the operator or cert-manager issues.
    #[schemars(length(max = 32), inner(length(max = 253)))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::EXTRA_NAMES)))]
    pub extra_names: Vec<String>,
    /// Networks from which a load balancer accepts clients, such as `10.0.0.0/8`.
    #[schemars(length(max = 32), inner(length(max = 43)))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_RANGES)))]
    pub load_balancer_source_ranges: Vec<String>,
    /// Labels for this Service only.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_LABELS)))]
    pub labels: BTreeMap<String, String>,
    /// Annotations for this Service only, such as the settings of a load balancer.
    #[schemars(extend("maxProperties" = 32))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_ANNOTATIONS)))]
    pub annotations: BTreeMap<String, String>,
}

/// Type of a Service.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServiceType {
    /// Reached from inside the Kubernetes cluster.
    #[default]
    ClusterIP,
    /// Also reached at a port of every node.
    NodePort,
    /// Also reached through a load balancer.
    LoadBalancer,
}

/// NetworkPolicies for a cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
pub struct NetworkPolicySpec {
    /// Whether the operator creates NetworkPolicies. They open the client and metrics ports to
    /// everybody, and the peer port only to the members. Members and Jobs may connect to DNS, and
    /// to the ports of the backup repository and of the source in `spec.follow`.
    pub enabled: bool,
}
