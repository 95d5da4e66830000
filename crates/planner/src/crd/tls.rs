//! TLS: where certificates come from.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::rule::{self, rules};

/// TLS for client connections and for peer connections between members.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct TlsSpec {
    /// Certificates for connections between clients and members.
    #[serde(deserialize_with = "auto_if_none")]
    pub client: TlsSource,
    /// Certificates for connections between members.
    #[serde(deserialize_with = "auto_if_none")]
    pub peer: TlsSource,
}

/// Source of the certificates. Set at most one of these fields. The default is `auto`.
//
// After deserialization exactly one is set. The definition has no default for `auto`: if it were
// stored, applying another source later would leave both set.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::TLS_SOURCE)))]
pub struct TlsSource {
    /// The operator issues the certificates, and renews them before they expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auto: Option<OwnCertificates>,
    /// A Secret that you provide and renew.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// cert-manager issues and renews the certificates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert_manager: Option<IssuerRef>,
    /// Disables TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disabled: Option<Plaintext>,
}

/// The operator issues the certificates, and renews them when a third of their lifetime is left.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::LIFETIMES)))]
pub struct OwnCertificates {
    /// Lifetime of certificates in days, 90 by default. A change renews them without a restart.
    // With less than 30, the alerts about expiry would come before the renewal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 30, max = 3650))]
    pub certificate_days: Option<u32>,
    /// Lifetime of the CA in days, 730 by default. A change applies when the CA is next renewed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 30, max = 7300))]
    pub authority_days: Option<u32>,
}

impl OwnCertificates {
    /// Returns the lifetime of a certificate.
    #[must_use]
    pub fn certificate(self) -> Duration {
        Duration::from_hours(24) * self.certificate_days.unwrap_or(90)
    }

    /// Returns the lifetime of an authority.
    #[must_use]
    pub fn authority(self) -> Duration {
        Duration::from_hours(24) * self.authority_days.unwrap_or(730)
    }
}

/// TLS is disabled. There are no options.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct Plaintext {}

/// A Secret with the keys `ca.crt`, `tls.crt` and `tls.key`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// Name of a Secret in the namespace of the cluster, with the keys `ca.crt`, `tls.crt` and
    /// `tls.key`.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SECRET)))]
    pub name: String,
}

/// An issuer of cert-manager.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct IssuerRef {
    /// Name of the issuer.
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ISSUER)))]
    pub name: String,
    /// Kind of the issuer: `Issuer` or `ClusterIssuer`.
    #[serde(default = "issuer_kind")]
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::ISSUER_KIND)))]
    pub kind: String,
}

fn issuer_kind() -> String {
    "Issuer".to_owned()
}

impl Default for TlsSource {
    fn default() -> TlsSource {
        TlsSource {
            auto: Some(OwnCertificates::default()),
            secret_ref: None,
            cert_manager: None,
            disabled: None,
        }
    }
}

/// Deserializes a source. An empty object means `auto`.
fn auto_if_none<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TlsSource, D::Error> {
    let mut source = TlsSource::deserialize(deserializer)?;
    let is_given =
        source.secret_ref.is_some() || source.cert_manager.is_some() || source.disabled.is_some();
    if !is_given {
        source.auto.get_or_insert_default();
    }
    Ok(source)
}
