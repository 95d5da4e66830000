//! Additions to the pods.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Affinity, Container, EnvVar, PodSecurityContext, Toleration, TopologySpreadConstraint, Volume,
    VolumeMount,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Additions to the pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct PodTemplateSpec {
    /// Labels and annotations of the pods.
    pub metadata: PodMetadata,
    /// Labels that a node must have to run members.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::NODE_SELECTOR)))]
    pub node_selector: BTreeMap<String, String>,
    /// Taints of nodes that the pods tolerate.
    #[schemars(length(max = 32))]
    pub tolerations: Vec<Toleration>,
    /// Affinity rules of the pods. A `podAntiAffinity` replaces the one that
    /// `scheduling.antiAffinity` generates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    /// Topology spread constraints of the pods, instead of the default spread over zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    pub topology_spread_constraints: Option<Vec<TopologySpreadConstraint>>,
    /// PriorityClass of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::PRIORITY_CLASS)))]
    pub priority_class_name: Option<String>,
    /// ServiceAccount of the pods. Default: one that the operator creates, without any permissions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SERVICE_ACCOUNT)))]
    pub service_account_name: Option<String>,
    /// Fields that override the defaults in the pods' security context. `runAsGroup` and `fsGroup`
    /// default to the value of `runAsUser`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SECURITY_CONTEXT)))]
    pub security_context: Option<PodSecurityContext>,
    /// Environment variables of Holdfast's container, such as `HTTPS_PROXY` for backups.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::pods::ENV)))]
    pub env: Vec<EnvVar>,
    /// Additional volumes of the pods, for `volumeMounts` and `sidecars`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::pods::VOLUMES)))]
    pub volumes: Vec<Volume>,
    /// Where Holdfast's container mounts `volumes`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[schemars(extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["mountPath"]))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::pods::MOUNTS)))]
    pub volume_mounts: Vec<VolumeMount>,
    /// Sidecar containers. They start before Holdfast, stop after it, and can mount `volumes`. A
    /// pod is ready only while its sidecars are ready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    #[schemars(extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::pods::SIDECARS)))]
    pub sidecars: Vec<Container>,
}

impl PodTemplateSpec {
    /// Returns whether the user has written the rule that keeps the members apart.
    #[must_use]
    pub fn has_anti_affinity(&self) -> bool {
        self.affinity.as_ref().is_some_and(|affinity| affinity.pod_anti_affinity.is_some())
    }
}

/// Labels and annotations of the pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct PodMetadata {
    /// Labels, in addition to those of the operator.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::LABELS)))]
    pub labels: BTreeMap<String, String>,
    /// Annotations, in addition to those of the operator.
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ANNOTATIONS)))]
    pub annotations: BTreeMap<String, String>,
}
