//! Authentication of clients.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Client authentication. Removing this field does not turn authentication off.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct AuthSpec {
    /// Whether clients must authenticate. If true, the operator adds the user `root`, who can
    /// manage all other users. `false` turns authentication off, and keeps users and roles.
    pub enabled: bool,
    /// Password of the user `root`, in a Secret that you provide.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub root_password_secret_ref: Option<PasswordRef>,
}

/// Password of the user `root`, in a Secret that you provide. Without it, `root` has no password,
/// and authenticates by a client certificate with the common name `root`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PasswordRef {
    /// Name of a Secret in the cluster's namespace that holds the password of the user `root`.
    /// Without such a Secret, `root` has no password, and needs a client certificate with the
    /// common name `root`.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::PASSWORD_SECRET)))]
    pub name: String,
    /// Key of the password in the Secret.
    #[serde(default = "password_key")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::PASSWORD_KEY)))]
    pub key: String,
}

fn password_key() -> String {
    "password".to_owned()
}

impl Default for AuthSpec {
    fn default() -> AuthSpec {
        AuthSpec { enabled: true, root_password_secret_ref: None }
    }
}
