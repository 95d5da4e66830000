//! The Secrets of a cluster: their names, and what may be shown of them.

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use planner::crd::{ClientSpec, client_secrets};
use serde::Deserialize as _;
use serde_json::{Value, json};
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

use crate::cluster::Cluster;

/// Keys in a Secret with a certificate.
pub(crate) const AUTHORITIES: &str = "ca.crt";
pub(crate) const CERTIFICATE: &str = "tls.crt";
pub(crate) const KEY: &str = "tls.key";

/// Fields of the specification that name a Secret which the user provides.
const REFERENCES: [&str; 7] = [
    "/tls/client/secretRef/name",
    "/tls/peer/secretRef/name",
    "/auth/rootPasswordSecretRef/name",
    "/backup/auth/secretRef/name",
    "/backup/encryptionKeyRef/name",
    "/follow/tls/secretRef/name",
    "/follow/login/passwordSecretRef/name",
];

/// Returns the names of the Secrets that the user provides.
pub(crate) fn provided(cluster: &Cluster) -> BTreeSet<String> {
    REFERENCES.iter().filter_map(|path| cluster.text(path)).map(str::to_owned).collect()
}

/// Returns the Secret with the certificate for clients. `None` if they do not use TLS.
pub(crate) fn for_clients(cluster: &Cluster) -> Option<String> {
    let own = || format!("{}-client-tls", cluster.name());
    let name = cluster.text("/tls/client/secretRef/name").map_or_else(own, str::to_owned);
    cluster.field("/tls/client/disabled").is_none().then_some(name)
}

/// Returns the Secret of an entry of `spec.clients`. Any other name is that of a Secret.
pub(crate) fn of_client(cluster: &Cluster, name: &str) -> String {
    let clients = cluster.field("/clients").map(Vec::<ClientSpec>::deserialize);
    let clients = clients.and_then(Result::ok).unwrap_or_default();
    let mut secrets = client_secrets(cluster.name(), &clients).into_iter();
    let own = secrets.find(|secret| secret.has_certificate && secret.client.name == name);
    own.map_or_else(|| name.to_owned(), |secret| secret.name)
}

/// Returns the Secret with the operator's token. `None` if the members have no token.
pub(crate) fn with_token(cluster: &Cluster) -> Option<String> {
    cluster.status.operator_token.as_ref().map(|_| format!("{}-operator-token", cluster.name()))
}

pub(crate) fn value<'a>(secret: &'a Secret, key: &str) -> Option<&'a [u8]> {
    Some(&secret.data.as_ref()?.get(key)?.0)
}

/// Returns whether the first certificate in a file is valid for the name `localhost`.
pub(crate) fn names_localhost(file: &[u8]) -> bool {
    let names = || {
        let pem = Pem::iter_from_buffer(file).next()?.ok()?;
        let certificate = pem.parse_x509().ok()?;
        let names = &certificate.subject_alternative_name().ok()??.value.general_names;
        Some(names.contains(&GeneralName::DNSName("localhost")))
    };
    names().unwrap_or(false)
}

/// Describes a Secret without its values. Annotations are left out too: `kubectl apply` keeps a
/// copy of the values in one.
pub(crate) fn outline(secret: &Secret) -> Value {
    let expiries = |key: &str| -> Vec<Timestamp> {
        let blocks = Pem::iter_from_buffer(value(secret, key).unwrap_or_default());
        let seconds = |pem: Pem| Some(pem.parse_x509().ok()?.validity().not_after.timestamp());
        let seconds = blocks.map_while(Result::ok).filter_map(seconds);
        seconds.filter_map(|seconds| Timestamp::from_second(seconds).ok()).collect()
    };
    let keys = secret.data.iter().flat_map(|data| data.keys());
    let keys = keys.map(|key| match expiries(key) {
        expiries if expiries.is_empty() => json!({"name": key}),
        expiries => json!({"name": key, "certificatesExpireAt": expiries}),
    });
    json!({
        "name": secret.metadata.name,
        "createdAt": secret.metadata.creation_timestamp,
        "keys": keys.collect::<Vec<Value>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_stands_for_its_secret() {
        let clients = json!([{"name": "app"}, {"name": "api", "secretName": "own"}]);
        let object = json!({"metadata": {"name": "demo"}, "spec": {"clients": clients}});
        let cluster = Cluster::read(object, "").unwrap();
        let found = ["app", "api", "other"].map(|name| of_client(&cluster, name));
        assert_eq!(found, ["demo-client-app", "own", "other"]);
    }

    #[test]
    fn outline_has_no_values_and_no_annotations() {
        let applied = json!({"kubectl.kubernetes.io/last-applied-configuration": "c2VjcmV0"});
        let secret = json!({
            "metadata": {"name": "root", "annotations": applied},
            "data": {"password": "c2VjcmV0"},
        });
        let outline = outline(&serde_json::from_value(secret).unwrap());
        let keys = json!([{"name": "password"}]);
        assert_eq!(outline, json!({"name": "root", "createdAt": null, "keys": keys}));
    }
}
