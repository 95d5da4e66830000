//! Detects changes of the operator's objects by others, with digests in annotations: of the
//! specification that the object was built from, and of the fields that others had set at that
//! time.
//!
//! Kubernetes records in each object which manager set which field (`managedFields`). If someone
//! changes a field that the operator sets, that record changes, and the operator applies the object
//! again. Fields that the operator does not set are left alone.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::names::{MANAGER, ours};

/// Returns whether an object is deleted together with its cluster. An object that
/// `--cascade=orphan` left behind is not, until it is applied again.
pub(crate) fn is_owned(metadata: &ObjectMeta) -> bool {
    let mut owners = metadata.owner_references.iter().flatten();
    owners.any(|owner| owner.controller == Some(true))
}

/// Returns the name of the annotation with the digest of an object's specification.
#[must_use]
pub(crate) fn digest_key() -> String {
    ours("digest")
}

/// Returns the name of the annotation with the digest of the fields that others had set. It is
/// absent if there were none.
fn others_key() -> String {
    ours("others")
}

/// Returns the digest of an object.
#[must_use]
pub(crate) fn digest(object: &Value) -> String {
    let hash = Sha256::digest(object.to_string().as_bytes());
    hash.iter().take(10).map(|byte| format!("{byte:02x}")).collect()
}

/// Adds to an object its digest, and that of the fields that others have set in the existing
/// object.
pub(crate) fn sign(object: &mut Value, digest: &str, found: Option<&ObjectMeta>) {
    let annotations = &mut object["metadata"]["annotations"];
    annotations[digest_key()] = json!(digest);
    if let Some(others) = found.and_then(others) {
        annotations[others_key()] = json!(others);
    }
}

/// Returns the digest in an object's annotation. Empty if others have changed the object since.
#[must_use]
pub(crate) fn signed(metadata: &ObjectMeta) -> String {
    let note = |key: String| metadata.annotations.as_ref()?.get(&key).cloned();
    if note(others_key()) == others(metadata) {
        note(digest_key()).unwrap_or_default()
    } else {
        String::new()
    }
}

/// Returns the digest of the fields that others have set, except metadata and status. `None` if
/// there are none.
#[must_use]
pub(crate) fn others(metadata: &ObjectMeta) -> Option<String> {
    let is_other = |entry: &&ManagedFieldsEntry| {
        // Changes through a subresource do not count: they concern the status or the number of
        // pods.
        entry.manager.as_deref() != Some(MANAGER) && entry.subresource.is_none()
    };
    let entries = metadata.managed_fields.iter().flatten().filter(is_other);
    let mut found = Vec::new();
    for entry in entries {
        let fields = entry.fields_v1.as_ref().and_then(|fields| fields.0.as_object());
        let fields = fields.into_iter().flatten();
        found.extend(
            fields
                .filter(|(name, _)| !matches!(name.as_str(), "f:metadata" | "f:status"))
                .map(|(name, fields)| json!([entry.manager, name, fields])),
        );
    }
    (!found.is_empty()).then(|| digest(&Value::Array(found)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an object's metadata with a record of who set which field.
    fn metadata(annotations: &Value, book: Value) -> ObjectMeta {
        serde_json::from_value(json!({"annotations": annotations, "managedFields": book})).unwrap()
    }

    fn entry(manager: &str, fields: Value) -> Value {
        json!({"manager": manager, "operation": "Update", "fieldsV1": fields})
    }

    /// Signs an object that replaces `found`, and returns its annotations.
    fn signed_over(found: Option<&ObjectMeta>) -> Value {
        let mut object = json!({"metadata": {}});
        sign(&mut object, "d1", found);
        object["metadata"]["annotations"].clone()
    }

    #[test]
    fn what_others_change_is_noticed_until_it_is_made_anew() {
        let ours = entry(MANAGER, json!({"f:spec": {"f:a": {}, "f:b": {}}}));
        let annotations = signed_over(None);
        assert_eq!(signed(&metadata(&annotations, json!([ours]))), "d1");

        let edited = entry("kubectl-edit", json!({"f:spec": {"f:a": {}, "f:c": {}}}));
        let found = metadata(&annotations, json!([ours, edited]));
        assert_eq!(signed(&found), "");

        // The operator restores its own fields. The others stay.
        let annotations = signed_over(Some(&found));
        let rest = entry("kubectl-edit", json!({"f:spec": {"f:c": {}}}));
        let found = metadata(&annotations, json!([ours, rest]));
        assert_eq!(signed(&found), "", "their part is another one now");
        let annotations = signed_over(Some(&found));
        assert_eq!(signed(&metadata(&annotations, json!([ours, rest]))), "d1", "and then rests");
    }

    #[test]
    fn labels_the_status_and_the_number_of_pods_are_no_change() {
        let mut scaled = entry("kubectl", json!({"f:spec": {"f:replicas": {}}}));
        scaled["subresource"] = json!("scale");
        let noted = entry("argocd", json!({"f:metadata": {"f:labels": {}}}));
        let status = entry("kube-controller-manager", json!({"f:status": {"f:replicas": {}}}));
        let found = metadata(&signed_over(None), json!([scaled, noted, status]));
        assert_eq!(signed(&found), "d1");
    }
}
