//! Computes the condition `TLSReady`.

use k8s_openapi::jiff::SignedDuration;

use super::{State, no, yes};
use crate::crd::{Reason, TlsSource};
use crate::decide;
use crate::observed::{Audience, ExternalCertificate, View, first_to_expire};

/// Remaining lifetime at which a certificate counts as expiring.
const EXPIRY: SignedDuration = SignedDuration::from_hours(24);

pub(super) fn condition(view: &View<'_>) -> State {
    let is_off = |source: &TlsSource| source.disabled.is_some();
    if is_off(&view.spec.tls.client) && is_off(&view.spec.tls.peer) {
        return yes(Reason::Off, "TLS is disabled in the specification");
    }
    let certificates = &view.observed.certificates;
    if certificates.values().any(|observed| observed.leaf.is_none()) {
        return no(Reason::Missing, "waiting for the operator to issue certificates");
    }
    if let Some(text) = decide::clients::problem(view) {
        return no(Reason::Invalid, &text);
    }
    let mut ends = Vec::new();
    for (audience, issued) in &view.observed.issued {
        match issued {
            ExternalCertificate::Absent => {
                return no(Reason::Missing, &missing_issue(view, *audience));
            }
            ExternalCertificate::Flawed(secret, flaw) => {
                return no(Reason::Invalid, &format!("Secret {secret} cannot be used: {flaw}"));
            }
            ExternalCertificate::Valid(validity) => ends.push(validity.not_after),
        }
    }
    let mut pods = view.observed.pods.iter();
    let failure = pods.find_map(|(ordinal, pod)| Some((ordinal, pod.tls_error.as_ref()?)));
    if let Some((ordinal, error)) = failure {
        return no(Reason::Invalid, &format!("{}: {error}", view.pod_name(*ordinal)));
    }
    match ends.into_iter().chain(first_to_expire(certificates)).min() {
        Some(end) if end <= view.observed.now => {
            no(Reason::Expiring, "a certificate has expired: renew it")
        }
        Some(end) if end.duration_since(view.observed.now) <= EXPIRY => {
            no(Reason::Expiring, "a certificate expires within a day")
        }
        Some(_) | None => yes(Reason::Valid, "certificates are valid"),
    }
}

/// Describes what is missing before the certificates of an audience can be issued.
fn missing_issue(view: &View<'_>, audience: Audience) -> String {
    let source = match audience {
        Audience::Peer => &view.spec.tls.peer,
        Audience::Client => &view.spec.tls.client,
    };
    match &source.secret_ref {
        Some(secret) => format!(
            "waiting for Secret {}: create it with ca.crt, tls.crt and tls.key",
            secret.name
        ),
        None => view.observed.issuer_error.clone().unwrap_or_else(|| {
            "waiting for cert-manager to issue the certificates: `kubectl describe certificates` \
             shows why they are missing"
                .to_owned()
        }),
    }
}
