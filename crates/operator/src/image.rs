//! The image of clusters that name no repository.

use planner::Capability;
use planner::crd::{ImageSpec, ImageStatus, PullPolicy, RaftCluster};
use planner::observed::{ObservedPod, PodState};

use crate::names::ClusterContext;

/// Name under which `cargo xtask install` loads the image into nodes.
pub(crate) const LOADED: &str = "localhost/holdfast";

/// The operator's settings for the image of the members.
#[derive(Clone, Debug, Default)]
pub struct DefaultImage {
    /// Registry and path. `None` if the nodes must have the image.
    pub registry: Option<String>,
    /// Digest of the image in the operator's own version.
    pub digest: Option<String>,
    /// The operator's namespace.
    pub namespace: String,
    /// Secrets in that namespace with credentials for the registry.
    pub pull_secrets: Vec<String>,
}

/// Returns whether a cluster leaves its image to the operator.
///
/// Clusters from operators of version 0.1.0 have a repository that their users never chose. They
/// keep it until their version changes, which restarts them anyway.
fn is_default(cluster: &RaftCluster) -> bool {
    let image = &cluster.spec.image;
    image.repository.as_ref().is_none_or(|repository| {
        repository == ImageStatus::UNPUBLISHED
            && image.digest.is_none()
            && !Capability::DefaultImage.is_missing_in(&cluster.spec.version)
    })
}

impl DefaultImage {
    /// Returns the image for the pods of a cluster, and what the status will say of it.
    pub(crate) fn resolve(
        &self,
        cluster: &RaftCluster,
        context: &ClusterContext,
    ) -> (ImageSpec, ImageStatus) {
        let (mut image, version) = (cluster.spec.image.clone(), &cluster.spec.version);
        let (repository, digest) = match (&image.repository, &self.registry) {
            (Some(repository), _) if !is_default(cluster) => (repository.clone(), None),
            (_, None) => {
                image.pull_policy = PullPolicy::Never;
                (LOADED.to_owned(), None)
            }
            (_, Some(registry)) => {
                let repository = format!("{registry}/holdfast");
                let running = cluster.status.as_ref().and_then(|status| status.image.as_ref());
                let digest = match running {
                    Some(it) if it.repository == repository && it.version == *version => {
                        it.digest.clone()
                    }
                    Some(_) | None => {
                        self.digest.clone().filter(|_| version == env!("CARGO_PKG_VERSION"))
                    }
                };
                (repository, digest.filter(|_| image.digest.is_none()))
            }
        };
        image.repository = Some(repository.clone());
        image.digest = image.digest.or(digest.clone());
        if self.shares_credentials(cluster) {
            let name = context.pull_secret();
            image.pull_secrets.push(k8s_openapi::api::core::v1::LocalObjectReference { name });
        }
        (image, ImageStatus { repository, version: version.clone(), digest })
    }

    /// Returns whether a cluster gets a copy of the operator's credentials.
    pub(crate) fn shares_credentials(&self, cluster: &RaftCluster) -> bool {
        is_default(cluster) && !self.pull_secrets.is_empty()
    }

    /// Describes a field of the specification that has no effect with these settings.
    pub(crate) fn without_effect(&self, cluster: &RaftCluster) -> Option<String> {
        let is_loaded = is_default(cluster) && self.registry.is_none();
        (is_loaded && cluster.spec.image.pull_policy == PullPolicy::Always).then(|| {
            "spec.image.pullPolicy is Always, but there is no registry to pull from: set \
             spec.image.repository, or the value registry of the operator's chart"
                .to_owned()
        })
    }
}

/// Returns cause and remedy if the node of a pod lacks the image that should have been loaded.
pub(crate) fn missing(pod: &ObservedPod, image: &ImageStatus) -> Option<String> {
    let is_missing = pod.state == PodState::Waiting("ErrImageNeverPull".to_owned());
    (is_missing && image.repository == LOADED).then(|| {
        format!(
            "node {} does not have the image {LOADED}:{}, and the operator knows no registry: run \
             `cargo xtask install` in a clone of Holdfast, or set the value registry of the chart",
            pod.node.as_deref().unwrap_or_default(),
            image.version
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const VERSION: &str = env!("CARGO_PKG_VERSION");

    fn cluster(spec: Value) -> RaftCluster {
        RaftCluster::new("demo", serde_json::from_value(spec).unwrap())
    }

    fn with_registry(digest: &str) -> DefaultImage {
        DefaultImage {
            registry: Some("r.example/h".to_owned()),
            digest: Some(digest.to_owned()),
            namespace: "system".to_owned(),
            pull_secrets: vec!["login".to_owned()],
        }
    }

    fn resolved(settings: &DefaultImage, cluster: &RaftCluster) -> Value {
        json!(settings.resolve(cluster, &ClusterContext::demo()).0)
    }

    #[test]
    fn without_a_registry_nothing_is_pulled() {
        let always = cluster(json!({"image": {"pullPolicy": "Always"}}));
        let image = resolved(&DefaultImage::default(), &always);
        assert_eq!((&image["repository"], &image["pullPolicy"]), (&json!(LOADED), &json!("Never")));
        assert!(DefaultImage::default().without_effect(&always).is_some());
    }

    #[test]
    fn registry_brings_digest_and_credentials_only_to_clusters_that_use_it() {
        let expected = json!({"repository": "r.example/h/holdfast", "digest": "d1",
            "pullPolicy": "IfNotPresent", "pullSecrets": [{"name": "demo-registry"}]});
        assert_eq!(resolved(&with_registry("d1"), &cluster(json!({}))), expected);
        let other_version = resolved(&with_registry("d1"), &cluster(json!({"version": "0.1.0"})));
        assert_eq!(other_version["digest"], Value::Null);
        let own = cluster(json!({"image": {"repository": "own.example/holdfast"}}));
        assert_eq!(resolved(&with_registry("d1"), &own), json!(own.spec.image));
    }

    #[test]
    fn upgrade_of_the_operator_changes_no_image() {
        let mut cluster = cluster(json!({}));
        let (_, running) = with_registry("d1").resolve(&cluster, &ClusterContext::demo());
        cluster.status.get_or_insert_default().image = Some(running);
        assert_eq!(resolved(&with_registry("d2"), &cluster)["digest"], "d1");
    }

    #[test]
    fn former_default_is_left_with_the_next_version() {
        let of = |version: &str| {
            let spec =
                json!({"version": version, "image": {"repository": ImageStatus::UNPUBLISHED}});
            resolved(&with_registry("d1"), &cluster(spec))["repository"].clone()
        };
        assert_eq!(of("0.1.0"), ImageStatus::UNPUBLISHED);
        assert_eq!(of(VERSION), "r.example/h/holdfast");
    }
}
