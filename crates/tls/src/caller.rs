//! TLS for outgoing connections.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::sign::SingleCertAndKey;
use settings::{CertificateFiles, TlsConfig, TlsPolicy, TlsVersion};

use crate::chain::Chains;
use crate::error::TlsError;
use crate::material::{self, FlagGroup, Role};
use crate::reload::{CHECK_INTERVAL, Reloading};
use crate::server::{files, rules};
use crate::suites;
use crate::verifier::{Rules, ServerVerifier};
use crate::x509::Purpose;

/// TLS configuration for outgoing connections, reloaded when its files change.
#[derive(Debug)]
pub struct CallerTls {
    config: Reloading<Arc<ClientConfig>>,
}

/// TLS settings of a command line tool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tool {
    /// Client certificate to present.
    pub identity: Option<CertificateFiles>,
    /// CA certificates that verify the member. Required unless `is_unverified`.
    pub trusted_ca: Option<PathBuf>,
    /// Whether the member's certificate is not verified.
    pub is_unverified: bool,
}

/// Certificates of a command line tool that are in no file.
#[derive(Clone, Default)]
pub struct Pem {
    /// CA certificates that verify the member.
    pub ca: Vec<u8>,
    /// Client certificate to present, and its private key.
    pub identity: Option<(Vec<u8>, Vec<u8>)>,
}

/// Whether the server's certificate is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verification {
    Required,
    Impossible,
}

/// Policy for connections that no flag of the server describes.
const POLICY: TlsPolicy = TlsPolicy {
    cipher_suites: Vec::new(),
    version_min: TlsVersion::V12,
    version_max: TlsVersion::V13,
    self_signed_years: 1,
};

impl CallerTls {
    /// Creates a configuration for members whose certificates a CA has signed.
    pub(crate) fn new(tls: &TlsConfig, policy: &TlsPolicy) -> Result<CallerTls, TlsError> {
        CallerTls::make(FlagGroup::Peer, tls, policy, Verification::Required)
    }

    /// Creates a configuration for members with self-signed certificates.
    pub(crate) fn unverified(tls: &TlsConfig, policy: &TlsPolicy) -> Result<CallerTls, TlsError> {
        CallerTls::make(FlagGroup::Peer, tls, policy, Verification::Impossible)
    }

    /// Creates a configuration for a command line tool.
    ///
    /// # Errors
    ///
    /// If a file cannot be used.
    pub fn of_tool(tool: Tool) -> Result<CallerTls, TlsError> {
        CallerTls::of_tool_with(tool, None)
    }

    /// Creates a configuration for a command line tool, which uses `pem` where it names no file.
    ///
    /// # Errors
    ///
    /// If a file or a part of `pem` cannot be used.
    pub fn of_tool_with(tool: Tool, pem: Option<Pem>) -> Result<CallerTls, TlsError> {
        let verification = match tool.is_unverified {
            true => Verification::Impossible,
            false => Verification::Required,
        };
        let Tool { identity, trusted_ca, is_unverified: _ } = tool;
        let tls = TlsConfig { identity, trusted_ca, ..TlsConfig::default() };
        let files = files(&tls, Role::Calling);
        let make = move || {
            client_config(FlagGroup::Tool, &tls, &POLICY, verification, pem.as_ref()).map(Arc::new)
        };
        Ok(CallerTls { config: Reloading::new(files, CHECK_INTERVAL, make)? })
    }

    /// Creates a configuration for object stores. Public CAs are trusted, and those in a file.
    ///
    /// # Errors
    ///
    /// If the file cannot be used.
    pub fn of_object_store(trusted_ca: Option<PathBuf>) -> Result<CallerTls, TlsError> {
        let tls = TlsConfig { trusted_ca, ..TlsConfig::default() };
        CallerTls::make(FlagGroup::ObjectStore, &tls, &POLICY, Verification::Required)
    }

    fn make(
        side: FlagGroup,
        tls: &TlsConfig,
        policy: &TlsPolicy,
        verification: Verification,
    ) -> Result<CallerTls, TlsError> {
        let (tls, policy) = (tls.clone(), policy.clone());
        let files = files(&tls, Role::Calling);
        let make = move || client_config(side, &tls, &policy, verification, None).map(Arc::new);
        Ok(CallerTls { config: Reloading::new(files, CHECK_INTERVAL, make)? })
    }

    /// Returns the configuration for the next connection.
    #[must_use]
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.config.current())
    }
}

fn client_config(
    side: FlagGroup,
    tls: &TlsConfig,
    policy: &TlsPolicy,
    verification: Verification,
    pem: Option<&Pem>,
) -> Result<ClientConfig, TlsError> {
    let (provider, versions) = suites::provider(policy)?;
    let algorithms = provider.signature_verification_algorithms;
    let (chains, rules) = match (verification, &tls.trusted_ca) {
        (Verification::Impossible, _) => (None, Rules::default()),
        (Verification::Required, trusted_ca) => {
            let mut roots = match (trusted_ca, pem) {
                (Some(path), _) => material::roots(side, path)?,
                (None, Some(pem)) => material::roots_in_memory(&pem.ca)?,
                (None, None) if side == FlagGroup::ObjectStore => Vec::new(),
                (None, None) => material::system_roots(),
            };
            if side == FlagGroup::ObjectStore {
                roots.extend(material::public_roots());
            }
            (Some(Chains { roots, purpose: Purpose::Server, algorithms }), rules(side, tls)?)
        }
    };
    let verifier = ServerVerifier { chains, rules, algorithms };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&versions)
        .map_err(|_| TlsError::NoVersion { min: policy.version_min, max: policy.version_max })?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let (identity, role) = match (&tls.client_identity, &tls.identity) {
        (Some(files), _) => (Some(files), Role::Calling),
        (None, files) => (files.as_ref(), Role::Called),
    };
    let mut config = match (identity, pem.and_then(|pem| pem.identity.as_ref())) {
        (None, None) => builder.with_no_client_auth(),
        (None, Some((certificate, key))) => {
            let shown = material::shown_in_memory(certificate, key)?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(shown)))
        }
        (Some(files), _) => {
            if role == Role::Calling {
                material::warn_of_expired(side.pair(role).0, &files.certificate);
            }
            let shown = material::shown(side, role, files)?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(shown)))
        }
    };
    let protocol = if side == FlagGroup::ObjectStore { &b"http/1.1"[..] } else { b"h2" };
    config.alpn_protocols = vec![protocol.to_vec()];
    config.resumption = Resumption::disabled();
    Ok(config)
}
