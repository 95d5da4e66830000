//! The Secrets for `spec.clients`.

use std::time::SystemTime;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use planner::crd::ClientSecret;
use planner::observed::{Audience, ObservedClientSecret, ObservedLeaf, Uid};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose};
use serde_json::{Value, json};

use super::{
    AUTHORITY_KEY, BUNDLE, CERTIFICATE, Fingerprint, KEY, SecretSummary, fingerprint, issue,
    leaf_data, named, newest, note, secret, text,
};
use crate::names::ClusterContext;

/// Returns the observed state of a Secret. `None` if it was not created for a client.
pub(crate) fn observed(
    context: &ClusterContext,
    found: &SecretSummary,
    wanted: Option<&ClientSecret<'_>>,
    authority: Option<&SecretSummary>,
) -> Option<ObservedClientSecret> {
    let has_labels = Some(found.client_labels.as_ref()?) == wanted.map(labels).as_ref();
    let has_bundle = authority.is_some_and(|authority| authority.bundle == found.bundle);
    let leaf = found.signer.as_ref().and(found.leaf).map(|validity| ObservedLeaf {
        validity,
        is_by_newest: authority.is_some_and(|authority| authority.newest == found.signer),
        is_complete: found.lacks.is_none()
            && validity.lasts(context.lifetimes(Audience::Client).certificate())
            && found.hosts == wanted.map(|wanted| fingerprint(&wanted.client.name)),
        is_bundle_shared: has_bundle,
    });
    let is_current = has_labels && has_bundle && found.is_owned;
    Some(ObservedClientSecret::Own { uid: Uid(found.uid.to_string()), is_current, leaf })
}

fn labels(wanted: &ClientSecret<'_>) -> Fingerprint {
    fingerprint(&json!(wanted.client.labels).to_string())
}

/// Builds a Secret with the current authorities. It has the certificate of `kept`, or a new one.
///
/// # Errors
///
/// If a Secret lacks a key, or if no certificate can be issued.
pub(crate) fn make(
    context: &ClusterContext,
    wanted: &ClientSecret<'_>,
    (authority, kept): (&Secret, Option<&Secret>),
    now: SystemTime,
) -> Result<Value> {
    let read = |secret: &Secret, key: &str| {
        let name = secret.metadata.name.as_deref().unwrap_or_default();
        text(secret, key).with_context(|| format!("Secret {name} has no {key}"))
    };
    let (bundle, labels) = (read(authority, BUNDLE)?, labels(wanted));
    let mut made = if wanted.has_certificate {
        let ((certificate, key), [signer, name]) = match kept {
            Some(kept) => {
                let noted = ["authority", "hosts"].map(|it| note(kept, it).unwrap_or_default());
                ((read(kept, CERTIFICATE)?, read(kept, KEY)?), noted.map(Fingerprint::from))
            }
            None => {
                let signer = newest(&bundle).context("the bundle contains no CA certificate")?;
                let key = read(authority, AUTHORITY_KEY)?;
                let pair = issue_for(context, &wanted.client.name, (&signer, &key), now)?;
                (pair, [fingerprint(&signer), fingerprint(&wanted.client.name)])
            }
        };
        let data = leaf_data(Audience::Client, [bundle, certificate, key]);
        let notes = [("authority", &*signer), ("hosts", &*name), ("client-labels", &*labels)];
        secret(context, &wanted.name, "kubernetes.io/tls", &data, &notes)
    } else {
        let data = [(BUNDLE, bundle.clone()), (CERTIFICATE, bundle)];
        secret(context, &wanted.name, "Opaque", &data, &[("client-labels", &labels)])
    };
    for (name, value) in &wanted.client.labels {
        made["metadata"]["labels"][name] = json!(value);
    }
    Ok(made)
}

/// Returns a new certificate for a client, and its key.
pub(super) fn issue_for(
    context: &ClusterContext,
    name: &str,
    authority: (&str, &str),
    now: SystemTime,
) -> Result<(String, String)> {
    let mut params = CertificateParams::default();
    params.distinguished_name = named(name);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    issue(params, authority, now, context.lifetimes(Audience::Client).certificate())
}
