//! Clients with a certificate of their own, and the Secrets that hold it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Endings of the names of the operator's other Secrets, after the name of the cluster.
const RESERVED: [&str; 6] =
    ["client-ca", "client-tls", "peer-ca", "peer-tls", "operator-token", "registry"];

/// Ending of the name of the Secret with the servers' own certificate.
pub const SERVER_SECRET: &str = ".server-tls";

/// A client with a certificate of its own.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ClientSpec {
    /// Common name of the certificate. With `spec.auth`, this is the user that the client acts as.
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::CLIENT_NAME)))]
    pub name: String,
    /// Secret for the certificate. The default is `CLUSTER-client-NAME`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::CLIENT_SECRET)))]
    pub secret_name: Option<String>,
    /// Name of an additional Secret whose `tls.crt` holds the CA certificates, in the form that
    /// Cluster API reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::CLIENT_SECRET)))]
    pub authority_secret_name: Option<String>,
    /// Labels of both Secrets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::OBJECT_LABELS)))]
    pub labels: BTreeMap<String, String>,
}

/// A Secret that `spec.clients` asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSecret<'a> {
    /// Name of the Secret.
    pub name: String,
    /// The client that it is for.
    pub client: Cow<'a, ClientSpec>,
    /// Whether it holds the client's certificate and key. Otherwise it holds only the authorities.
    pub has_certificate: bool,
    /// Whether the name is that of another Secret of the cluster, which must not be overwritten.
    pub is_duplicate: bool,
}

/// Returns the names of the Secrets that the operator may create for the cluster itself.
pub(crate) fn own_secrets(cluster: &str) -> impl Iterator<Item = String> {
    let names = RESERVED.iter().map(move |ending| format!("{cluster}-{ending}"));
    names.chain([format!("{cluster}{SERVER_SECRET}")])
}

/// Returns the Secret that all clients may use, for a cluster whose servers have their own key.
#[must_use]
pub fn shared_secret(cluster: &str) -> ClientSecret<'static> {
    ClientSecret {
        name: format!("{cluster}-client-tls"),
        client: Cow::Owned(ClientSpec {
            name: cluster.to_owned(),
            secret_name: None,
            authority_secret_name: None,
            labels: BTreeMap::new(),
        }),
        has_certificate: true,
        is_duplicate: false,
    }
}

/// Returns the Secrets for the clients of the cluster `cluster`.
#[must_use]
pub fn client_secrets<'a>(cluster: &str, clients: &'a [ClientSpec]) -> Vec<ClientSecret<'a>> {
    let mut used: BTreeSet<String> = own_secrets(cluster).collect();
    let mut secrets = Vec::new();
    for client in clients {
        let default = || format!("{cluster}-client-{}", client.name);
        let own = (client.secret_name.clone().unwrap_or_else(default), true);
        let authorities = client.authority_secret_name.clone().map(|name| (name, false));
        for (name, has_certificate) in [own].into_iter().chain(authorities) {
            let is_duplicate = !used.insert(name.clone());
            let client = Cow::Borrowed(client);
            secrets.push(ClientSecret { name, client, has_certificate, is_duplicate });
        }
    }
    secrets
}
