//! Reads the metadata of Kubernetes' objects as the API server stores them.
//!
//! A built-in object is `k8s\0` and a `runtime.Unknown`, which holds the kind and the object. The
//! object's first field is its `ObjectMeta`. A custom resource is JSON. The numbers of the fields
//! are those in the `generated.proto` files of `k8s.io/apimachinery`.

use std::fmt;

use prost::Message;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer};

/// Directory of the Namespace objects, below the API server's prefix.
pub(crate) const NAMESPACES: &str = "namespaces/";

/// The same for the definitions of custom resources.
pub(crate) const DEFINITIONS: &str = "apiextensions.k8s.io/customresourcedefinitions/";

/// Built-in groups that are stored like custom resources.
const GROUPS_IN_KEYS: [&str; 2] = ["apiextensions.k8s.io", "apiregistration.k8s.io"];

/// Longest kind or name of an object, in bytes. Kubernetes allows less.
const NAME_BYTES_MAX: usize = 1024;

/// A value with more owner references is not taken for an object.
const OWNERS_MAX: usize = 1024;

/// The metadata of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// API group; empty for the core group.
    pub group: String,
    /// Kind, such as `Deployment`.
    pub kind: String,
    /// Namespace; empty for a cluster-wide object.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// UID.
    pub uid: String,
    /// The garbage collector deletes the object once all of these are gone.
    pub owners: Vec<Owner>,
    /// Whether it has a `deletionTimestamp`.
    pub is_terminating: bool,
}

/// An owner reference.
#[derive(Clone, PartialEq, Eq, Message, Deserialize)]
#[serde(default)]
pub struct Owner {
    /// Kind of the owner.
    #[prost(string, tag = "1")]
    pub kind: String,
    /// Its name.
    #[prost(string, tag = "3")]
    pub name: String,
    /// Its UID.
    #[prost(string, tag = "4")]
    pub uid: String,
}

#[derive(Message)]
struct Envelope<O: Message + Default + fmt::Debug> {
    #[prost(message, tag = "1")]
    types: Option<Types>,
    #[prost(message, tag = "2")]
    body: Option<Body<O>>,
}

#[derive(Message)]
struct Types {
    #[prost(string, tag = "1")]
    api_version: String,
    #[prost(string, tag = "2")]
    kind: String,
}

#[derive(Message)]
struct Body<O: Message + Default + fmt::Debug> {
    #[prost(message, tag = "1")]
    metadata: Option<Metadata<O>>,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata<O: Message + Default + fmt::Debug> {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "3")]
    namespace: String,
    #[prost(string, tag = "5")]
    uid: String,
    #[prost(message, tag = "9")]
    #[serde(deserialize_with = "presence")]
    deletion_timestamp: Option<()>,
    #[prost(message, repeated, tag = "13")]
    owner_references: Vec<O>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document<O: Message + Default + fmt::Debug> {
    api_version: String,
    kind: String,
    metadata: Metadata<O>,
}

/// An owner reference that is only counted.
#[derive(Message, Deserialize)]
struct Skipped {}

/// Returns API version, kind and metadata.
fn parts<O>(value: &[u8]) -> Option<(String, String, Metadata<O>)>
where
    O: Message + Default + fmt::Debug + DeserializeOwned,
{
    if let Some(message) = value.strip_prefix(b"k8s\0") {
        let Envelope { types, body } = Envelope::decode(message).ok()?;
        let types = types?;
        return Some((types.api_version, types.kind, body?.metadata?));
    }
    let json = value.starts_with(b"{").then_some(value)?;
    let Document { api_version, kind, metadata } = serde_json::from_slice(json).ok()?;
    Some((api_version, kind, metadata))
}

fn presence<'d, D: Deserializer<'d>>(field: D) -> Result<Option<()>, D::Error> {
    Ok(Option::<IgnoredAny>::deserialize(field)?.map(drop))
}

/// Returns whether an API server has encrypted a value.
pub(crate) fn is_encrypted(value: &[u8]) -> bool {
    value.starts_with(b"k8s:enc:")
}

/// Splits a key at its last `/`.
pub(crate) fn split_last(key: &[u8]) -> Option<(&[u8], &[u8])> {
    key.iter().rposition(|byte| *byte == b'/').map(|at| (&key[..at], &key[at + 1..]))
}

impl Object {
    /// Reads a value. Returns `None` if it is encrypted, or not an object.
    pub fn decode(value: &[u8]) -> Option<Object> {
        // An empty reference takes two bytes in a value, and far more in memory.
        if 2 * OWNERS_MAX < value.len()
            && OWNERS_MAX < parts::<Skipped>(value)?.2.owner_references.len()
        {
            return None;
        }
        let (api_version, kind, metadata) = parts(value)?;
        let Metadata { name, namespace, uid, deletion_timestamp, owner_references } = metadata;
        let is_short = [&kind, &namespace, &name].iter().all(|it| it.len() <= NAME_BYTES_MAX);
        // A manifest that an application keeps as a value has no UID.
        (is_short && !name.is_empty() && !uid.is_empty()).then(|| Object {
            group: api_version.split_once('/').map_or("", |(group, _)| group).to_owned(),
            kind,
            namespace,
            name,
            uid,
            owners: owner_references,
            is_terminating: deletion_timestamp.is_some(),
        })
    }

    /// Returns whether it has this built-in kind. Custom resources can have the same kinds, but
    /// their groups have a domain other than Kubernetes' own.
    pub(crate) fn is(&self, kind: &str) -> bool {
        self.kind == kind && (!self.group.contains('.') || self.group.ends_with(".k8s.io"))
    }

    /// Returns the API server's prefix, and the key of the definition if it is a custom resource.
    /// Returns `None` if the key has none of the usual forms.
    pub(crate) fn locate<'k>(&self, key: &'k [u8]) -> Option<(&'k [u8], Option<Vec<u8>>)> {
        let above = |key, name: &str| {
            split_last(key).filter(|(_, last)| *last == name.as_bytes()).map(|(above, _)| above)
        };
        let mut directory = above(key, &self.name)?;
        if !self.namespace.is_empty() {
            directory = above(directory, &self.namespace)?;
        }
        let (parent, resource) = split_last(directory)?;
        let root = |before: &[u8]| &key[..=before.len()];
        if self.is("Service") || self.is("Endpoints") {
            return Some((root(above(parent, "services")?), None));
        }
        Some(match above(parent, &self.group).filter(|_| self.group.contains('.')).map(root) {
            None => (root(parent), None),
            Some(root) if GROUPS_IN_KEYS.contains(&&*self.group) => (root, None),
            Some(root) => {
                let parts = [root, DEFINITIONS.as_bytes(), resource, b".", self.group.as_bytes()];
                (root, Some(parts.concat()))
            }
        })
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{} {}{slash}{}", self.kind, self.namespace, self.name)
    }
}
