//! Following another cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SecretRef;
use super::rule::{self, rules};

/// Cluster to follow, the source. It can only be set when the cluster is created.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::FOLLOW)))]
pub struct FollowSpec {
    /// Client URLs of the source, such as `https://etcd-0.example.com:2379`.
    #[schemars(length(max = 16), inner(length(max = 512)))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ENDPOINTS)))]
    pub endpoints: Vec<String>,
    /// TLS of connections to the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<FollowTls>,
    /// User with which this cluster logs in to the source, if the source has authentication on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<FollowLogin>,
    /// If true, members forward their clients' writes to the source. Otherwise they refuse writes.
    #[serde(default)]
    pub forward_writes: bool,
    /// Set it to `true` to promote this cluster: the source stops taking writes, and this cluster
    /// starts to take them. Must be `false` when the cluster is created.
    #[serde(default)]
    pub promote: bool,
    /// Declares the source permanently lost. With `promote: true`, this cluster is then promoted
    /// with the data that it has. The source must never start again, or there is a split brain.
    #[serde(default)]
    pub source_lost: bool,
}

/// TLS for connections to the source. Without it, members trust the CAs in their image, and present
/// no client certificate.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct FollowTls {
    /// A Secret that you provide.
    pub secret_ref: SecretRef,
    /// Whether members present the certificate in `tls.crt`. If `false`, the Secret needs only
    /// `ca.crt`.
    #[serde(default = "yes")]
    pub client_certificate: bool,
}

/// User to log in as at the source.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct FollowLogin {
    /// Name of the user, who needs the role `root` at the source.
    #[serde(default = "root")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_USER)))]
    pub user: String,
    /// Password of the user, in a Secret that you provide.
    pub password_secret_ref: SourcePasswordRef,
}

/// Password of a user of the source, in a Secret that you provide.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SourcePasswordRef {
    /// Name of a Secret in the namespace of the cluster with the user's password at the source.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_PASSWORD_SECRET)))]
    pub name: String,
    /// Key of the password in the Secret.
    #[serde(default = "password_key")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SOURCE_PASSWORD_KEY)))]
    pub key: String,
}

fn yes() -> bool {
    true
}

fn root() -> String {
    "root".to_owned()
}

fn password_key() -> String {
    "password".to_owned()
}

/// State and lag of following the source.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FollowStatus {
    /// State of the standby: `NotFollowing`, `Copying` (making the first copy), `Following`,
    /// `CutOff` (the source does not answer), `CopyingAgain`, `Parted` (the histories have
    /// diverged) or `Promoted`.
    pub state: FollowState,
    /// The state in a sentence, with the reason if something does not work.
    pub explanation: String,
    /// Revision of this cluster.
    pub revision: String,
    /// Revision of the source when it last answered. Absent if it never did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_revision: Option<String>,
    /// Age of the data that reads return, such as `3s`, `5m` or `2h`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<String>,
    /// The lag in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<u32>,
    /// When these values were last updated. If only the numbers change, they are updated every 30
    /// seconds.
    pub updated_at: Time,
    /// Whether the operator has tried to promote the cluster, so that the source may be refusing
    /// writes. If you set `spec.follow.promote` back to `false`, the operator lets the source take
    /// writes again.
    #[serde(default)]
    pub promoting: bool,
}

/// State of a cluster that follows another one.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FollowState {
    /// The cluster has not begun, or it cannot, because it has data of its own.
    NotFollowing,
    /// The first copy of the source is being made. Reads find nothing yet.
    Copying,
    /// The cluster repeats the changes of the source.
    Following,
    /// The source does not answer.
    CutOff,
    /// The cluster fell too far behind, and copies the source again.
    CopyingAgain,
    /// The histories of this cluster and the source differ, so following has stopped.
    Parted,
    /// The cluster takes writes, and follows no more.
    Promoted,
}
