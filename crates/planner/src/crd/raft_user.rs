//! The custom resource `RaftUser`: the keys that an application needs, and its Secret.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::object_condition::{ObjectCondition, described};
use super::rule::{self, rules};

/// Annotation of a `RaftUser` with the user names that get no overlap, separated by commas.
pub const REVOKE: &str = "raft.holdfast.dev/revoke";

/// A user of a RaftCluster, with its permissions. The operator writes the user's credentials to a
/// Secret. Deleting the RaftUser revokes the access, and deletes no keys.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[kube(
    group = "raft.holdfast.dev",
    version = "v1alpha1",
    kind = "RaftUser",
    namespaced,
    status = "RaftUserStatus",
    derive = "PartialEq",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "Username", type_ = "string", json_path = ".status.username"),
    printcolumn(name = "Secret", type_ = "string", json_path = ".status.secretName"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.size() <= 55").message(
        "metadata.name is longer than 55 characters, and must fit into a certificate: choose a \
         shorter name"
    ),
    // A Secret under the former name would keep credentials that a later change could revive.
    validation = Rule::new(
        "!has(oldSelf.status) || !has(oldSelf.status.secretName) || oldSelf.status.secretName == \
         (has(self.spec.secret.name) ? self.spec.secret.name : self.spec.cluster + '-user-' + \
         self.metadata.name) || self.spec.cluster != oldSelf.spec.cluster"
    )
    .message("secret.name cannot change once the Secret is written: create another RaftUser")
    .field_path(".spec.secret")
)]
#[serde(rename_all = "camelCase")]
pub struct RaftUserSpec {
    /// Name of the RaftCluster, in the same namespace. That cluster must have `spec.auth`.
    #[schemars(length(max = 100))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::users::CLUSTER)))]
    pub cluster: String,
    /// The keys that the user may read or write.
    #[schemars(length(max = 128))]
    pub permissions: Vec<Permission>,
    /// The Secret that the operator writes. It has `endpoints`, `username` and `password`. With TLS
    /// it also has `ca.crt`, and if the operator issues the cluster's certificates, `tls.crt` and
    /// `tls.key`.
    #[serde(default)]
    pub secret: UserSecretSpec,
    /// Rotation of the credentials.
    #[serde(default)]
    pub rotation: RotationSpec,
}

/// A permission. Set exactly one of `prefix`, `key` and `allKeys`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::users::PERMISSION)))]
pub struct Permission {
    /// All keys that begin with this prefix. Note that `/app` also covers `/apple`, and `/app/`
    /// does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub prefix: Option<String>,
    /// A single key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub key: Option<String>,
    /// If true, every key of the store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_keys: bool,
    /// What the user may do with these keys. Watches need `Read`, and locks need `ReadWrite`.
    pub access: Access,
}

/// What a user may do with keys.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Read and watch.
    Read,
    /// Put and delete.
    Write,
    /// Both.
    ReadWrite,
}

/// The Secret of a user.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
pub struct UserSecretSpec {
    /// Name of the Secret. The default is `CLUSTER-user-NAME`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::CLIENT_SECRET)))]
    pub name: Option<String>,
    /// Labels, in addition to those of the operator.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_LABELS)))]
    pub labels: BTreeMap<String, String>,
    /// Annotations, such as those of a tool that copies Secrets to other namespaces.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_ANNOTATIONS)))]
    pub annotations: BTreeMap<String, String>,
}

/// Rotation of the credentials.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct RotationSpec {
    /// Raise this number to rotate the credentials in the Secret. If the overlap of the previous
    /// rotation is not over, the new rotation waits for it.
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub generation: u32,
    /// The overlap: seconds for which the old credentials keep working after a rotation. A change
    /// also applies to an overlap that has already begun.
    #[schemars(range(min = 0, max = 31_536_000))]
    pub overlap_seconds: u32,
}

impl Default for RotationSpec {
    fn default() -> RotationSpec {
        RotationSpec { generation: 1, overlap_seconds: 86_400 }
    }
}

impl RaftUser {
    /// Returns the name of the Secret.
    #[must_use]
    pub fn secret_name(&self) -> String {
        let name = self.metadata.name.as_deref().unwrap_or_default();
        let default = || format!("{}-user-{name}", self.spec.cluster);
        self.spec.secret.name.clone().unwrap_or_else(default)
    }

    /// Returns the user names that get no overlap.
    pub fn revoked(&self) -> impl Iterator<Item = &str> {
        let text = self.metadata.annotations.as_ref().and_then(|all| all.get(REVOKE));
        text.into_iter().flat_map(|text| text.split(',')).map(str::trim)
    }

    /// Returns the condition `Ready`, if it describes the present specification.
    #[must_use]
    pub fn ready(&self) -> Option<&ObjectCondition> {
        let ready = self.status.as_ref()?.conditions.iter().find(|it| it.r#type == "Ready");
        ready.filter(|it| Some(it.observed_generation) == self.metadata.generation)
    }
}

/// Status of the user.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct RaftUserStatus {
    /// Generation of the specification that this status describes.
    pub observed_generation: i64,
    /// Name of the user in the store. It changes with each rotation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Name of the Secret, once it is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub secret_name: Option<String>,
    /// The `spec.rotation.generation` of the credentials in the Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rotation_generation: Option<u32>,
    /// Users from earlier rotations whose credentials still work, because their overlap is not
    /// over.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub previous: Vec<PreviousUser>,
    /// The condition `Ready`.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    #[schemars(transform = described(["A condition of a user.", "`Ready`.", "`True` or `False`."]))]
    pub conditions: Vec<ObjectCondition>,
}

/// A user from an earlier rotation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct PreviousUser {
    /// Name of the user in the store.
    pub username: String,
    /// Start of the overlap.
    pub replaced_at: Time,
}

/// Reason of the condition `Ready`. The status holds its name, so that names of later versions can
/// be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UserReason {
    /// The Secret works, and the user has exactly these permissions.
    Applied,
    /// The Secret is written, but authentication is off, so every client can reach every key.
    NotEnforced,
    /// There is no such RaftCluster in this namespace.
    NoCluster,
    /// The cluster has no `spec.auth`.
    NoAuth,
    /// The cluster is paused, so its users do not change.
    Paused,
    /// The cluster is hibernated, so its users cannot change. A RaftUser that you have not changed
    /// stays ready.
    Hibernated,
    /// The cluster is a standby. Until it is promoted, it has the users of its source.
    Following,
    /// The cluster lost its leader before the change was applied.
    NoLeader,
    /// The operator is waiting for the cluster. The message reports the cause.
    Waiting,
    /// A Secret of this name has another owner or purpose.
    SecretConflict,
    /// The Secret has no password, is from before a rotation, or holds a user that this RaftUser
    /// does not manage.
    InvalidSecret,
    /// Kubernetes or the store has refused a change, and the operator retries.
    Failing,
}

/// The operator's last comparison of the users in the store with the RaftUsers.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, Hash)]
#[serde(default, rename_all = "camelCase")]
pub struct UsersStatus {
    /// Cluster ID at the time of the comparison. After a restore or a recovery, the operator
    /// compares again.
    #[serde(rename = "clusterID", skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// Whether the cluster has or had RaftUsers. If not, the operator does not repeat the
    /// comparison.
    pub managed: bool,
    /// Number of roles that belong to RaftUsers of another namespace or cluster, as in a restored
    /// copy. These roles and their users keep working until you delete them.
    pub foreign: u32,
}
