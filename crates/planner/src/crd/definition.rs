//! Generates the CustomResourceDefinitions.

use kube::CustomResourceExt as _;
use serde_json::{Value, json};

use super::{RaftBackup, RaftCluster, RaftUser, rule};

/// Directories with the generated definitions, relative to the root of the workspace: one for
/// `kubectl apply`, and a copy in the chart, because a chart cannot read files outside of itself.
/// The files have the names of the definitions.
pub const DEFINITION_DIRECTORIES: [&str; 2] = ["manifests/crd", "charts/holdfast-operator/files"];

/// Fields with types of Kubernetes. Their descriptions are left out, since Kubernetes documents
/// them and they would make up most of the definition.
const EMBEDDED: &[&str] = &[
    "affinity",
    "resources",
    "tolerations",
    "topologySpreadConstraints",
    "pullSecrets",
    "securityContext",
];

/// Description of the kind.
const DESCRIPTION: &str = "A Holdfast cluster: a replicated key-value store with etcd's API. The \
                           operator runs its members, and replaces those that are lost.";

/// Maximum number of resources that a container may request.
const RESOURCES_MAX: u32 = 8;

/// Maximum length of a quantity that is given as a string.
const AMOUNT_CHARACTERS_MAX: u32 = 20;

/// Maximum length of a label's value.
const LABEL_MAX: u32 = 63;

/// Maximum length of a name.
const NAME_MAX: u32 = 253;

/// Returns all definitions.
#[must_use]
pub fn definitions() -> [Value; 3] {
    [definition(), backup_definition(), user_definition()]
}

/// Returns the definition of `RaftBackup` as JSON.
#[must_use]
pub fn backup_definition() -> Value {
    small_definition(json!(RaftBackup::crd()))
}

/// Returns the definition of `RaftUser` as JSON.
#[must_use]
pub fn user_definition() -> Value {
    let mut definition = small_definition(json!(RaftUser::crd()));
    for spec in specifications(&mut definition) {
        let labels = &mut spec["secret"]["properties"]["labels"];
        labels["additionalProperties"]["maxLength"] = LABEL_MAX.into();
    }
    definition
}

/// Finishes the definition of a kind without types of Kubernetes.
fn small_definition(mut definition: Value) -> Value {
    strip(&mut definition, false);
    schemas(&mut definition).for_each(|schema| {
        schema["description"] = schema["properties"]["spec"]["description"].take();
        finish_status(&mut schema["properties"]["status"]);
    });
    definition
}

/// Returns the definition of `RaftCluster` as JSON.
///
/// # Panics
///
/// If the types cannot be serialized as JSON. Tests exclude this.
#[must_use]
pub fn definition() -> Value {
    let mut definition =
        serde_json::to_value(RaftCluster::crd()).expect("a definition consists of plain values");
    strip(&mut definition, false);
    bound(&mut definition);
    leave_tls_open(&mut definition);
    schemas(&mut definition).for_each(|schema| schema["description"] = DESCRIPTION.into());
    schemas(&mut definition).for_each(|schema| finish_status(&mut schema["properties"]["status"]));
    for schema in schemas(&mut definition) {
        let rules = schema["x-kubernetes-validations"].as_array_mut();
        rules.expect("the kind has rules").extend(rule::changes());
    }
    definition
}

/// Returns the text of a definition's file.
#[must_use]
pub fn definition_yaml(definition: &Value) -> String {
    let mut text = String::from(
        "# Generated from crates/planner/src/crd.rs by `UPDATE_GOLDENFILES=1 cargo test -p \
         planner definition`.\n",
    );
    yaml::write(&mut text, definition);
    text
}

/// Returns the schemas of all versions.
fn schemas(definition: &mut Value) -> impl Iterator<Item = &mut Value> {
    let versions = definition["spec"]["versions"].as_array_mut().expect("there are versions");
    versions.iter_mut().map(|version| &mut version["schema"]["openAPIV3Schema"])
}

/// Returns the fields of the specification in all versions.
fn specifications(definition: &mut Value) -> impl Iterator<Item = &mut Value> {
    schemas(definition).map(|schema| &mut schema["properties"]["spec"]["properties"])
}

/// Removes descriptions of Kubernetes' own types, and keywords that Kubernetes does not accept.
fn strip(value: &mut Value, is_embedded: bool) {
    match value {
        Value::Object(fields) => {
            if let Some(Value::String(description)) = fields.get_mut("description") {
                // Line breaks of the source code mean nothing in `kubectl explain`.
                *description = description.replace('\n', " ");
                if is_embedded {
                    fields.remove("description");
                }
            }
            // Kubernetes does not know this format, and warns about it.
            if fields.get("format").is_some_and(|format| format == "uint32") {
                fields.remove("format");
            }
            // If a field is not nullable, Kubernetes treats null as absent and fills in the
            // default.
            if fields.get("nullable").is_some_and(Value::is_boolean) {
                fields.remove("nullable");
            }
            for (name, value) in fields {
                let own = (name == "securityContext" && !is_embedded)
                    .then(|| value["description"].clone());
                strip(value, is_embedded || EMBEDDED.contains(&name.as_str()));
                if let Some(Value::String(own)) = own {
                    value["description"] = own.replace('\n', " ").into();
                }
            }
        }
        Value::Array(values) => values.iter_mut().for_each(|value| strip(value, is_embedded)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Leaves the source of certificates without a default: see [`super::TlsSource`].
fn leave_tls_open(definition: &mut Value) {
    for spec in specifications(definition) {
        spec["tls"]["default"] = json!({ "client": {}, "peer": {} });
        for audience in ["client", "peer"] {
            spec["tls"]["properties"][audience]["default"] = json!({});
        }
    }
}

/// Gives the status a default that describes no generation. Tools that follow kstatus, such as Helm
/// and Flux, take an object without a status for finished. The API server drops the status of a new
/// object before it validates it, and fills in this default when the object is read.
fn finish_status(status: &mut Value) {
    open_status(status);
    status["default"] = json!({"observedGeneration": 0});
}

/// Removes the lists of allowed values from the status, so that a later version of the operator can
/// write values that this one does not know.
fn open_status(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if fields.get("enum").is_some_and(Value::is_array) {
                fields.remove("enum");
            }
            fields.values_mut().for_each(open_status);
        }
        Value::Array(values) => values.iter_mut().for_each(open_status),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Limits the size of fields with types of Kubernetes, which bounds the cost of the rules about
/// them. Removes claims of devices, which would also need an entry in the pod.
fn bound(definition: &mut Value) {
    for spec in specifications(definition) {
        let resources = &mut spec["resources"]["properties"];
        resources.as_object_mut().expect("resources have fields").remove("claims");
        for kind in ["requests", "limits"] {
            resources[kind]["maxProperties"] = RESOURCES_MAX.into();
            resources[kind]["additionalProperties"]["maxLength"] = AMOUNT_CHARACTERS_MAX.into();
        }
        for size in ["size", "maxSize"] {
            spec["storage"]["properties"][size]["maxLength"] = AMOUNT_CHARACTERS_MAX.into();
        }
        let template = &mut spec["podTemplate"]["properties"];
        bound_additions(template);
        template["nodeSelector"]["additionalProperties"]["maxLength"] = LABEL_MAX.into();
        let metadata = &mut template["metadata"]["properties"];
        metadata["labels"]["additionalProperties"]["maxLength"] = LABEL_MAX.into();
        for owner in ["/inheritedMetadata", "/service", "/clients/items"] {
            let owner = spec.pointer_mut(owner).expect("the field exists");
            owner["properties"]["labels"]["additionalProperties"]["maxLength"] = LABEL_MAX.into();
        }
        let secret = &mut spec["image"]["properties"]["pullSecrets"]["items"]["properties"];
        secret["name"]["maxLength"] = NAME_MAX.into();
    }
}

/// Does the same for variables, volumes and sidecars, and removes Kubernetes' descriptions.
fn bound_additions(template: &mut Value) {
    for list in ["env", "volumes", "volumeMounts", "sidecars"] {
        strip(&mut template[list]["items"], true);
        template[list]["items"]["properties"]["name"]["maxLength"] = NAME_MAX.into();
    }
    template["volumeMounts"]["items"]["properties"]["mountPath"]["maxLength"] = NAME_MAX.into();
    let claim = &mut template["volumes"]["items"]["properties"]["persistentVolumeClaim"];
    claim["properties"]["claimName"]["maxLength"] = NAME_MAX.into();
    for list in ["ports", "volumeMounts"] {
        let list = &mut template["sidecars"]["items"]["properties"][list];
        list["maxItems"] = 16.into();
        list["items"]["properties"]["name"]["maxLength"] = NAME_MAX.into();
    }
}

/// Writes YAML in a form that is easy to read and compare. Strings are quoted as in JSON, which is
/// valid YAML.
mod yaml {
    use serde_json::Value;

    /// Appends a document.
    pub(super) fn write(text: &mut String, value: &Value) {
        block(text, value, 0);
    }

    fn block(text: &mut String, value: &Value, depth: usize) {
        match value {
            Value::Object(fields) => {
                for (name, value) in fields {
                    indent(text, depth);
                    text.push_str(&key(name));
                    text.push(':');
                    after_key(text, value, depth);
                }
            }
            Value::Array(values) => {
                for value in values {
                    item(text, value, depth);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                indent(text, depth);
                text.push_str(&format!("{value}\n"));
            }
        }
    }

    /// Writes the value of a key: a scalar on the same line, or a block below.
    fn after_key(text: &mut String, value: &Value, depth: usize) {
        if is_flat(value) {
            text.push_str(&format!(" {value}\n"));
        } else {
            text.push('\n');
            block(text, value, depth + 1);
        }
    }

    /// Writes an item of a list. Its first field follows the hyphen.
    fn item(text: &mut String, value: &Value, depth: usize) {
        let start = text.len();
        if is_flat(value) {
            indent(text, depth);
            text.push_str(&format!("- {value}\n"));
            return;
        }
        block(text, value, depth + 1);
        let hyphen = start + 2 * depth;
        text.replace_range(hyphen..=hyphen, "-");
    }

    /// Returns whether a value fits on one line: scalars and empty collections.
    fn is_flat(value: &Value) -> bool {
        match value {
            Value::Object(fields) => fields.is_empty(),
            Value::Array(values) => values.is_empty(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        }
    }

    fn key(name: &str) -> String {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_/".contains(c));
        if is_plain { name.to_owned() } else { format!("{name:?}") }
    }

    fn indent(text: &mut String, depth: usize) {
        text.push_str(&"  ".repeat(depth));
    }
}
