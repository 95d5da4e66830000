//! Checks certificates that users provide.

use std::net::IpAddr;

use planner::observed::Ordinal;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

use super::{CERTIFICATE, KEY, Secret, SecretSummary, blocks, text};
use crate::names::ClusterContext;

/// Returns why a cluster of `replicas` members cannot use a Secret, if that can be detected.
/// Otherwise TLS would fail later, with a less helpful message.
#[must_use]
pub(crate) fn flaw(secret: &Secret, context: &ClusterContext, replicas: u32) -> Option<String> {
    if let Some(flaw) = SecretSummary::of(secret).and_then(|summary| summary.flaw()) {
        return Some(flaw);
    }
    if !text(secret, KEY)?.contains("PRIVATE KEY-----") {
        return Some(format!("{KEY} contains no private key in PEM format"));
    }
    let blocks = blocks(&text(secret, CERTIFICATE)?);
    let certificate = blocks.first()?.parse_x509().ok()?;
    unnamed(&certificate, context, replicas).or_else(|| missing_usage(&certificate))
}

/// Checks the names in the certificate: members and the operator connect to a member by the name of
/// its pod.
fn unnamed(
    certificate: &X509Certificate<'_>,
    context: &ClusterContext,
    replicas: u32,
) -> Option<String> {
    let found = certificate.subject_alternative_name().ok().flatten();
    let names = found.iter().flat_map(|found| &found.value.general_names);
    let names: Vec<String> = names
        .filter_map(|name| {
            let GeneralName::DNSName(name) = name else { return None };
            Some(name.to_ascii_lowercase())
        })
        .collect();
    let mut hosts = (0..replicas.max(1)).map(|ordinal| context.host(Ordinal(ordinal)));
    let missing = hosts.find(|host| !names.iter().any(|name| covers(name, host)))?;
    Some(format!(
        "{CERTIFICATE} is not valid for {missing}, the name of a member: add the DNS name \
         *.{}.{}.svc to it",
        context.peer_service(),
        context.namespace
    ))
}

/// Returns the first of `spec.service.extraNames` that the certificate in a Secret lacks.
#[must_use]
pub(crate) fn missing_extra_name(secret: &Secret, context: &ClusterContext) -> Option<String> {
    let blocks = blocks(&text(secret, CERTIFICATE)?);
    let certificate = blocks.first()?.parse_x509().ok()?;
    let found = certificate.subject_alternative_name().ok().flatten();
    let names = || found.iter().flat_map(|found| &found.value.general_names);
    let is_named = |host: &str| match host.parse() {
        Ok(IpAddr::V4(address)) => {
            names().any(|it| *it == GeneralName::IPAddress(&address.octets()))
        }
        Ok(IpAddr::V6(address)) => {
            names().any(|it| *it == GeneralName::IPAddress(&address.octets()))
        }
        Err(_) => names().any(|it| matches!(it, GeneralName::DNSName(name) if covers(name, host))),
    };
    context.extra_names.iter().find(|host| !is_named(host)).cloned()
}

/// Returns whether a name in a certificate, which may be a wildcard, is valid for a host.
fn covers(name: &str, host: &str) -> bool {
    let any = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
    name.eq_ignore_ascii_case(host) || any.is_some_and(|any| name.eq_ignore_ascii_case(&any))
}

/// Checks the usages of the certificate: members accept connections and open them, and the operator
/// uses the same certificate as a client.
fn missing_usage(certificate: &X509Certificate<'_>) -> Option<String> {
    let usage = certificate.extended_key_usage().ok()??.value;
    let is_fit = usage.any || (usage.server_auth && usage.client_auth);
    (!is_fit).then(|| {
        format!(
            "{CERTIFICATE} cannot be used by servers and clients alike: issue it with the extended \
             key usages serverAuth and clientAuth"
        )
    })
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, ExtendedKeyUsagePurpose as Usage, KeyPair};
    use serde_json::json;

    use super::*;

    fn context() -> ClusterContext {
        ClusterContext {
            name: "own".into(),
            namespace: "ex".into(),
            uid: "u".into(),
            ..ClusterContext::demo()
        }
    }

    /// Returns a Secret with a certificate for these names and usages, except for the keys in
    /// `without`.
    fn secret(names: &[&str], usages: Vec<Usage>, without: &[&str]) -> Secret {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.extended_key_usages = usages;
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap().pem();
        let all = [
            ("ca.crt", certificate.clone()),
            ("tls.crt", certificate),
            ("tls.key", key.serialize_pem()),
        ];
        let kept = all.into_iter().filter(|(name, _)| !without.contains(name));
        let data = kept.map(|(name, text)| (name.to_owned(), k8s_openapi::ByteString(text.into())));
        let mut secret: Secret =
            serde_json::from_value(json!({"metadata": {"resourceVersion": "1"}})).unwrap();
        secret.data = Some(data.collect());
        secret
    }

    #[test]
    fn all_three_keys_are_needed() {
        for key in ["ca.crt", "tls.crt", "tls.key"] {
            let found = flaw(&secret(&["*.own-peers.ex.svc"], vec![], &[key]), &context(), 3);
            assert_eq!(found, Some(format!("{key} is missing or empty")));
        }
        let mut garbled = secret(&["*.own-peers.ex.svc"], vec![], &[]);
        let data = garbled.data.as_mut().unwrap();
        data.insert("ca.crt".to_owned(), k8s_openapi::ByteString(b"nothing".to_vec()));
        let found = flaw(&garbled, &context(), 3);
        assert_eq!(found.as_deref(), Some("ca.crt contains no certificate in PEM format"));
    }

    #[test]
    fn certificate_names_every_member() {
        let of = |names: &[&str]| flaw(&secret(names, vec![], &[]), &context(), 3);
        assert_eq!(of(&["*.own-peers.ex.svc"]), None);
        let each = ["own-0.own-peers.ex.svc", "OWN-1.own-peers.ex.svc", "own-2.own-peers.ex.svc"];
        assert_eq!(of(&each), None);
        let found = of(&each[..2]).unwrap();
        assert!(found.starts_with("tls.crt is not valid for own-2.own-peers.ex.svc"), "{found}");
        let found = of(&["own.ex.svc"]).unwrap();
        assert!(found.ends_with("add the DNS name *.own-peers.ex.svc to it"), "{found}");
    }

    #[test]
    fn certificate_is_for_both_sides_of_a_connection() {
        let of = |usages| flaw(&secret(&["*.own-peers.ex.svc"], usages, &[]), &context(), 3);
        assert_eq!(of(vec![Usage::ServerAuth, Usage::ClientAuth]), None);
        assert!(of(vec![Usage::ServerAuth]).unwrap().contains("by servers and clients alike"));
    }
}
