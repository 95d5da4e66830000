//! TLS for incoming connections.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::ServerName;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{DistinguishedName, ServerConfig};
use settings::{TlsConfig, TlsPolicy};

use crate::chain::Chains;
use crate::error::TlsError;
use crate::expiry::{self, Expiry};
use crate::material::{self, FlagGroup, Revoked, Role};
use crate::reload::{CHECK_INTERVAL, Reloading};
use crate::suites;
use crate::verifier::{ClientVerifier, Rules};
use crate::x509::Purpose;

/// TLS configuration for incoming connections, reloaded when its files change.
#[derive(Debug)]
pub struct ServerTls {
    config: Reloading<(Arc<ServerConfig>, Vec<Expiry>)>,
}

impl ServerTls {
    /// Creates the configuration from its files.
    pub(crate) fn new(
        side: FlagGroup,
        tls: &TlsConfig,
        policy: &TlsPolicy,
    ) -> Result<ServerTls, TlsError> {
        ServerTls::with_check_interval(CHECK_INTERVAL, side, tls, policy)
    }

    pub(crate) fn with_check_interval(
        interval: Duration,
        side: FlagGroup,
        tls: &TlsConfig,
        policy: &TlsPolicy,
    ) -> Result<ServerTls, TlsError> {
        let (tls, policy) = (tls.clone(), policy.clone());
        let mut files = files(&tls, Role::Called);
        files.extend(tls.client_identity.iter().map(|files| files.certificate.clone()));
        let make =
            move || Ok((Arc::new(server_config(side, &tls, &policy)?), expiry::all(side, &tls)));
        Ok(ServerTls { config: Reloading::new(files, interval, make)? })
    }

    /// Returns the configuration for the next handshake.
    #[must_use]
    pub fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.config.current().0)
    }

    pub(crate) fn expiries(&self) -> Vec<Expiry> {
        self.config.current().1.clone()
    }
}

/// Returns the files from which a configuration is created.
pub(crate) fn files(tls: &TlsConfig, role: Role) -> Vec<PathBuf> {
    let identity = match role {
        Role::Called => tls.identity.as_ref(),
        Role::Calling => tls.client_identity.as_ref().or(tls.identity.as_ref()),
    };
    let mut files: Vec<PathBuf> =
        identity.iter().flat_map(|files| [files.certificate.clone(), files.key.clone()]).collect();
    files.extend(tls.trusted_ca.clone());
    files.extend(tls.revoked.clone());
    files
}

fn server_config(
    side: FlagGroup,
    tls: &TlsConfig,
    policy: &TlsPolicy,
) -> Result<ServerConfig, TlsError> {
    let (certificate_flag, _) = side.pair(Role::Called);
    let identity = tls.identity.as_ref();
    let identity = identity
        .ok_or(TlsError::Incomplete { setting: "a URL with https", missing: certificate_flag })?;
    let shown = material::shown(side, Role::Called, identity)?;
    let leaf = shown.cert.first().cloned();
    let (provider, versions) = suites::provider(policy)?;
    let algorithms = provider.signature_verification_algorithms;
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&versions)
        .map_err(|_| TlsError::NoVersion { min: policy.version_min, max: policy.version_max })?
        .with_client_cert_verifier(client_verifier(side, tls, algorithms)?)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    material::warn_of_expired(certificate_flag, &identity.certificate);
    if let Some(leaf) = leaf {
        material::warn_if_nameless(certificate_flag, &identity.certificate, &leaf);
    }
    if let Some(path) = &tls.trusted_ca {
        material::warn_of_expired(side.roots(), path);
    }
    Ok(config)
}

fn client_verifier(
    side: FlagGroup,
    tls: &TlsConfig,
    algorithms: WebPkiSupportedAlgorithms,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let Some(path) = &tls.trusted_ca else {
        if tls.require_client_certificate {
            return Err(TlsError::Incomplete {
                setting: "verifying client certificates",
                missing: side.roots(),
            });
        }
        return Ok(WebPkiClientVerifier::no_client_auth());
    };
    let roots = material::roots(side, path)?;
    let authorities =
        roots.iter().map(|root| DistinguishedName::from(root.subject.clone())).collect();
    let chains = Chains { roots, purpose: Purpose::Client, algorithms };
    Ok(Arc::new(ClientVerifier { chains, authorities, rules: rules(side, tls)? }))
}

/// Returns the rules for certificates in addition to a valid chain.
pub(crate) fn rules(side: FlagGroup, tls: &TlsConfig) -> Result<Rules, TlsError> {
    if !tls.allowed_names.is_empty() && !tls.allowed_hostnames.is_empty() {
        return Err(TlsError::Excluded {
            first: side.allowed_names(),
            second: side.allowed_hostnames(),
        });
    }
    let mut host_names = Vec::new();
    for name in &tls.allowed_hostnames {
        let name = ServerName::try_from(name.clone()).map_err(|_| TlsError::NotAName {
            flag: side.allowed_hostnames(),
            name: name.clone(),
        })?;
        host_names.push(name);
    }
    let revoked = match &tls.revoked {
        Some(path) => Revoked::read(side, path)?,
        None => Revoked::default(),
    };
    Ok(Rules { common_names: tls.allowed_names.clone(), host_names, revoked })
}
