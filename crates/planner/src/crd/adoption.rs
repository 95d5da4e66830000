//! An etcd StatefulSet whose names a cluster has taken over.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Names that are safe in the path of a URL and in a label selector.
const NAME: &str = "^[a-z0-9][-a-z0-9.]*$";

/// The adopted etcd, in the namespace of the cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct AdoptionSpec {
    /// Name of etcd's StatefulSet.
    #[schemars(length(max = 253), regex(pattern = NAME))]
    pub stateful_set: String,
    /// Names of etcd's pods.
    #[schemars(length(min = 1, max = 16), inner(length(max = 63), regex(pattern = NAME)))]
    pub pods: Vec<String>,
    /// The headless Service that gives each of etcd's pods its DNS name.
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub headless_service: String,
    /// The DNS suffix after that Service's name in etcd's certificate, such as `.shop.svc`.
    #[serde(default)]
    pub domain: String,
    /// The other Services that expose etcd's client port.
    #[serde(default)]
    #[schemars(inner(length(max = 63), regex(pattern = NAME)))]
    pub services: Vec<String>,
    /// etcd's client port.
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// Names of etcd's client port.
    #[serde(default)]
    pub port_names: Vec<String>,
    /// The client port of each Service. It is needed to recreate a Service that was deleted.
    #[serde(default)]
    pub service_ports: BTreeMap<String, i32>,
    /// The Helm release that etcd belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// When this cluster was created as a copy of etcd. If a volume claim of etcd is newer, it does
    /// not hold the data that was copied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copied_at: Option<Time>,
}

impl AdoptionSpec {
    /// Reads the copy in an annotation, which Kubernetes has not validated.
    #[must_use]
    pub fn parse(text: &str) -> Option<AdoptionSpec> {
        let spec: AdoptionSpec = serde_json::from_str(text).ok()?;
        let is_name = |name: &String| {
            name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
        };
        let is_valid =
            spec.all_services().chain(&spec.pods).chain([&spec.stateful_set]).all(is_name);
        is_valid.then_some(spec)
    }

    /// Returns the names of the Services for clients, and of the headless one.
    pub fn all_services(&self) -> impl Iterator<Item = &String> {
        self.services.iter().chain([&self.headless_service])
    }

    /// Returns the hosts that the copy follows. Through a Service for clients, it would reach
    /// itself once that is redirected.
    #[must_use]
    pub fn followed(&self, domain: &str) -> Vec<String> {
        self.pods.iter().map(|pod| format!("{pod}.{}{domain}", self.headless_service)).collect()
    }
}

/// State of the adopted etcd.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AdoptedSource {
    /// It has no pod.
    Stopped,
    /// It is being stopped.
    Stopping,
    /// It runs, and has not proven that it took no writes.
    Unproven,
    /// It runs, and has data that the promotion did not copy, or did so earlier.
    Written,
    /// It runs, and the user has removed its mark.
    Released,
}
