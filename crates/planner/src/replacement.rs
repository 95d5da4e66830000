//! The pod that a StatefulSet would create in place of a present one, and what it needs.
//!
//! A dry run creates it under the name of the present one. The API server runs its validation,
//! policies, webhooks and quotas first, so "already exists" means that it accepts it.

pub mod quota;

use k8s_openapi::api::core::v1::Secret;
use serde_json::{Value, json};

/// Returns the pod with this name, as a StatefulSet would create it.
#[must_use]
pub fn pod(set: &Value, set_uid: Option<&str>, name: &str) -> Value {
    let mut pod = set["spec"]["template"].clone();
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = json!(name);
    if let Some(uid) = set_uid {
        pod["metadata"]["ownerReferences"] = json!([{"apiVersion": "apps/v1", "kind": "StatefulSet",
            "name": set["metadata"]["name"], "uid": uid, "controller": true}]);
    }
    pod["spec"]["hostname"] = json!(name);
    pod["spec"]["subdomain"] = set["spec"]["serviceName"].clone();
    let claim = json!({"claimName": format!("data-{name}")});
    let data = json!({"name": "data", "persistentVolumeClaim": claim});
    pod["spec"]["volumes"] = volumes(set).cloned().chain([data]).collect();
    pod
}

/// Returns whether the API server has refused a dry run because the caller's role forbids it.
#[must_use]
pub fn lacks_right(code: u16, message: &str) -> bool {
    code == 403 && message.contains("cannot create resource")
}

/// A Secret without which a pod does not start, although the API server accepts the pod.
#[derive(Debug)]
pub struct NeededSecret<'a> {
    /// Name of the Secret.
    pub name: &'a str,
    keys: Vec<&'a str>,
}

impl NeededSecret<'_> {
    /// Says what the Secret that was found lacks.
    #[must_use]
    pub fn flaw(&self, found: Option<Secret>) -> Option<String> {
        let name = self.name;
        let Some(data) = found.map(|secret| secret.data.unwrap_or_default()) else {
            return Some(format!("new pods need Secret {name}, which does not exist"));
        };
        let key = self.keys.iter().find(|key| !data.contains_key(**key))?;
        Some(format!("new pods need the key {key}, which Secret {name} lacks"))
    }
}

/// Returns the Secrets that the pods of a StatefulSet must mount, or take variables from.
#[must_use]
pub fn secrets(set: &Value) -> Vec<NeededSecret<'_>> {
    let sources = volumes(set).flat_map(|it| list(&it["projected"]["sources"]).chain([it]));
    let pod = &set["spec"]["template"]["spec"];
    let variables = list(&pod["containers"]).chain(list(&pod["initContainers"])).flat_map(|it| {
        let single = list(&it["env"]).map(|variable| &variable["valueFrom"]["secretKeyRef"]);
        single.chain(list(&it["envFrom"]).map(|source| &source["secretRef"]))
    });
    let all = sources.map(|it| &it["secret"]).chain(variables);
    let required = all.filter(|secret| secret["optional"] != true);
    let needed = required.filter_map(|secret| {
        let name = secret["name"].as_str().or(secret["secretName"].as_str())?;
        let keys = list(&secret["items"])
            .chain([secret])
            .filter_map(|item| item["key"].as_str())
            .collect();
        Some(NeededSecret { name, keys })
    });
    needed.collect()
}

/// Returns the volume claims that all pods of a StatefulSet mount.
#[must_use]
pub fn shared_claims(set: &Value) -> Vec<&str> {
    volumes(set).filter_map(|it| it["persistentVolumeClaim"]["claimName"].as_str()).collect()
}

fn volumes(set: &Value) -> impl Iterator<Item = &Value> {
    list(&set["spec"]["template"]["spec"]["volumes"])
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
