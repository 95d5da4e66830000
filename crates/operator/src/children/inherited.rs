//! `spec.inheritedMetadata` on objects that are not built again when it changes: Secrets, volume
//! claims and the PodDisruptionBudget.
//!
//! Each object records in an annotation what it has inherited, so that labels which the user takes
//! out of the specification can be removed, and those of others stay.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::signature::digest;
use crate::names::{ClusterContext, ours};

/// The content of the annotation.
#[derive(Default, Deserialize, Serialize)]
struct Record {
    labels: Vec<String>,
    annotations: Vec<String>,
    /// Digest of names and values.
    digest: String,
}

fn key() -> String {
    ours("inherited")
}

/// Returns the record that objects should have. `None` if they inherit nothing.
pub(crate) fn wanted(context: &ClusterContext) -> Option<String> {
    let inherited = &context.inherited;
    let record = Record {
        labels: inherited.labels.keys().cloned().collect(),
        annotations: inherited.annotations.keys().cloned().collect(),
        digest: digest(&json!(inherited)),
    };
    (*inherited != Default::default()).then(|| json!(record).to_string())
}

/// Returns the record of an object.
pub(crate) fn found(metadata: &ObjectMeta) -> Option<String> {
    metadata.annotations.as_ref()?.get(&key()).cloned()
}

/// Adds the inherited labels and annotations to the metadata of a new object, with the record.
pub(super) fn add(context: &ClusterContext, metadata: &mut Value) {
    let mut annotations = context.inherited.annotations.clone();
    annotations.extend(wanted(context).map(|record| (key(), record)));
    for (field, pairs) in [("labels", &context.inherited.labels), ("annotations", &annotations)] {
        for (name, value) in pairs {
            if metadata[field][name].is_null() {
                metadata[field][name] = json!(value);
            }
        }
    }
}

/// Returns the merge patch for an object with the record `found`.
pub(crate) fn patch(context: &ClusterContext, found: Option<&str>) -> Value {
    let old: Record = found.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let changes = |old: Vec<String>, new: &BTreeMap<String, String>| {
        let removed = old.into_iter().map(|name| (name, None));
        let set = new.iter().map(|(name, value)| (name.clone(), Some(value.clone())));
        removed.chain(set).collect::<BTreeMap<String, Option<String>>>()
    };
    let mut annotations = changes(old.annotations, &context.inherited.annotations);
    annotations.insert(key(), wanted(context));
    let labels = changes(old.labels, &context.inherited.labels);
    json!({"metadata": {"labels": labels, "annotations": annotations}})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patch_removes_only_what_was_inherited() {
        let context = |inherited: Value| ClusterContext {
            inherited: serde_json::from_value(inherited).unwrap(),
            ..ClusterContext::demo()
        };
        let before = wanted(&context(json!({"labels": {"team": "a", "tier": "b"}})));
        let changed = context(json!({"labels": {"team": "c"}}));
        let labels = &patch(&changed, before.as_deref())["metadata"]["labels"];
        assert_eq!(*labels, json!({"team": "c", "tier": null}));
        let annotations =
            &patch(&ClusterContext::demo(), before.as_deref())["metadata"]["annotations"];
        assert_eq!(*annotations, json!({ key(): null }));
    }
}
