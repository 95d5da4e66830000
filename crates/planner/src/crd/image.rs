//! The container image of the members.

use k8s_openapi::api::core::v1::LocalObjectReference;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Container image of the members.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct ImageSpec {
    /// Registry and name of the image, without a tag. The default is `holdfast` in the operator's
    /// registry, or the image that `cargo xtask install` has loaded into the nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REPOSITORY)))]
    pub repository: Option<String>,
    /// Digest of the image (`sha256:…`), used instead of a tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::DIGEST)))]
    pub digest: Option<String>,
    /// When nodes pull the image.
    pub pull_policy: PullPolicy,
    /// Secrets with credentials for the registry.
    #[schemars(length(max = 8))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::PULL_SECRETS)))]
    pub pull_secrets: Vec<LocalObjectReference>,
}

/// When nodes pull the image.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullPolicy {
    /// At every start of a container.
    Always,
    /// If the node does not have it.
    IfNotPresent,
    /// Never. The image must be on the node already.
    Never,
}

/// The image that the members run.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ImageStatus {
    /// Registry and name of the image.
    pub repository: String,
    /// Version in the image.
    pub version: String,
    /// Image digest from the operator's settings. It is kept until the version or the repository
    /// changes, so that upgrading the operator restarts no pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}

impl ImageStatus {
    /// The repository that operators of version 0.1.0 wrote into every specification without one.
    /// Holdfast has never published there.
    pub const UNPUBLISHED: &str = "ghcr.io/holdfast/holdfast";
}

impl Default for ImageSpec {
    fn default() -> ImageSpec {
        ImageSpec {
            repository: None,
            digest: None,
            pull_policy: PullPolicy::IfNotPresent,
            pull_secrets: Vec::new(),
        }
    }
}
