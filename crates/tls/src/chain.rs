//! Verifies certificate chains by the rules of Go's `crypto/x509`, so that exactly the certificates
//! that work with etcd work here.
//!
//! rustls' own verifier refuses some of them: certificates of version 1, CA certificates presented
//! by clients, and trusted certificates whose issuer is not trusted. This module only contains the
//! rules that link certificates; the libraries that rustls uses verify the signatures.
//!
//! Unlike in Go, a chain is refused if a CA in it requires explicit policies.

use std::fmt;
use std::sync::Arc;

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::UnixTime;
use rustls::{CertificateError, OtherError};
use webpki::RawPublicKeyEntity;

use crate::x509::{Certificate, Malformed, Purpose};

/// Maximum number of signatures to verify for one chain, as in Go. It limits the cost of malicious
/// chains.
const SIGNATURES_MAX: usize = 100;

/// Trusted roots, and the purpose for which certificates are verified.
#[derive(Debug)]
pub(crate) struct Chains {
    pub(crate) roots: Vec<Certificate>,
    pub(crate) purpose: Purpose,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

/// Why a certificate is refused.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChainError {
    /// The certificate cannot be parsed.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The certificate has a critical extension that is not supported.
    #[error("the certificate has the critical extension {0}, which is not supported")]
    UnknownExtension(String),
    /// The certificate has expired.
    #[error("the certificate has expired")]
    Expired { now: i64, not_after: i64 },
    /// The certificate is not valid yet.
    #[error("the certificate is not valid yet")]
    NotValidYet { now: i64, not_before: i64 },
    /// No trusted CA has signed the certificate.
    #[error("it is signed by an unknown authority")]
    UnknownIssuer,
    /// The issuer's certificate was found, but cannot be used.
    #[error("it is signed by an unknown authority: the certificate of its issuer {0}")]
    BadIssuer(&'static str),
    /// The certificate or one of its CAs is not valid for this purpose.
    #[error("the certificate, or a CA above it, is not valid for {0}")]
    OtherPurpose(Purpose),
    /// A CA above the certificate may not sign one of its names.
    #[error("a CA above the certificate may not sign the name {0:?}")]
    NameNotPermitted(String),
    /// A CA above the certificate requires explicit policies.
    #[error("a CA above the certificate requires policies, which are not supported")]
    PolicyRequired,
    /// There are too many possible chains.
    #[error("the chain of certificates needs more than {SIGNATURES_MAX} signatures")]
    TooLong,
}

/// rustls prints verifier errors with `Debug`.
impl fmt::Debug for ChainError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<ChainError> for rustls::Error {
    fn from(error: ChainError) -> rustls::Error {
        let time = |seconds: i64| {
            UnixTime::since_unix_epoch(std::time::Duration::from_secs(
                seconds.max(0).cast_unsigned(),
            ))
        };
        // Each of these errors sends a different alert to the other side.
        let error = match error {
            ChainError::Expired { now, not_after } => {
                CertificateError::ExpiredContext { time: time(now), not_after: time(not_after) }
            }
            ChainError::NotValidYet { now, not_before } => CertificateError::NotValidYetContext {
                time: time(now),
                not_before: time(not_before),
            },
            ChainError::UnknownIssuer => CertificateError::UnknownIssuer,
            other @ (ChainError::Malformed(_)
            | ChainError::UnknownExtension(_)
            | ChainError::BadIssuer(_)
            | ChainError::OtherPurpose(_)
            | ChainError::NameNotPermitted(_)
            | ChainError::PolicyRequired
            | ChainError::TooLong) => CertificateError::Other(OtherError(Arc::new(other))),
        };
        error.into()
    }
}

/// State of the search for a chain to a root.
struct Search<'a> {
    presented: &'a [Certificate],
    now: i64,
    signatures: usize,
    /// Problem of the first issuer that was found but cannot be used.
    bad_issuer: Option<ChainError>,
    /// Problem of the first chain that reached a root but is invalid.
    bad_chain: Option<ChainError>,
}

impl Chains {
    /// Verifies a certificate. `presented` are the other certificates that the other side sent.
    pub(crate) fn verify(
        &self,
        certificate: &Certificate,
        presented: &[Certificate],
        now: UnixTime,
    ) -> Result<(), ChainError> {
        let now = now.as_secs().cast_signed();
        check_alone(certificate, now)?;
        if self.roots.iter().any(|root| root.der == certificate.der) {
            return self.check_whole(&[certificate]);
        }
        let mut search =
            Search { presented, now, signatures: 0, bad_issuer: None, bad_chain: None };
        if self.extend(&mut vec![certificate], &mut search)? {
            return Ok(());
        }
        Err(search.bad_chain.or(search.bad_issuer).unwrap_or(ChainError::UnknownIssuer))
    }

    /// Returns whether a chain can be extended to a root.
    fn extend<'a>(
        &'a self,
        chain: &mut Vec<&'a Certificate>,
        search: &mut Search<'a>,
    ) -> Result<bool, ChainError> {
        let child = *chain.last().expect("a chain begins with a certificate");
        let roots = self.roots.iter().map(|root| (root, true));
        for (issuer, is_root) in roots.chain(search.presented.iter().map(|other| (other, false))) {
            let is_known = |known: &&Certificate| {
                known.subject == issuer.subject
                    && known.public_key == issuer.public_key
                    && known.names == issuer.names
            };
            if issuer.subject != child.issuer || chain.iter().any(is_known) {
                continue;
            }
            search.signatures += 1;
            if search.signatures > SIGNATURES_MAX {
                return Err(ChainError::TooLong);
            }
            if let Err(error) = self.check_issuer(chain, issuer, is_root, search.now) {
                search.bad_issuer.get_or_insert(error);
                continue;
            }
            chain.push(issuer);
            if !is_root {
                if self.extend(chain, search)? {
                    return Ok(true);
                }
            } else if let Err(error) = self.check_whole(chain) {
                search.bad_chain.get_or_insert(error);
            } else {
                return Ok(true);
            }
            chain.pop();
        }
        Ok(false)
    }

    fn check_issuer(
        &self,
        chain: &[&Certificate],
        issuer: &Certificate,
        is_root: bool,
        now: i64,
    ) -> Result<(), ChainError> {
        let issuing = issuer.issuing;
        if !(issuing.is_authority || is_root && issuing.may_be_root) {
            return Err(ChainError::BadIssuer("is not a CA certificate"));
        }
        let child = chain.last().expect("a chain begins with a certificate");
        self.check_signature(child, issuer)?;
        check_alone(issuer, now).map_err(|error| {
            if let ChainError::Expired { .. } = error {
                ChainError::BadIssuer("has expired")
            } else if let ChainError::NotValidYet { .. } = error {
                ChainError::BadIssuer("is not valid yet")
            } else {
                error
            }
        })?;
        let intermediates_len = chain.len() - 1;
        match issuing.intermediates_max {
            Some(max) if (max as usize) < intermediates_len => {
                Err(ChainError::BadIssuer("allows fewer intermediate certificates"))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn check_signature(&self, child: &Certificate, issuer: &Certificate) -> Result<(), ChainError> {
        let key = RawPublicKeyEntity::try_from(&issuer.public_key)
            .map_err(|_| ChainError::BadIssuer("has an unusable key"))?;
        let signature = &child.signature;
        let is_named = |algorithm: &&&dyn rustls::pki_types::SignatureVerificationAlgorithm| {
            algorithm.signature_alg_id().as_ref() == signature.algorithm
        };
        let mut algorithms = self.algorithms.all.iter().filter(is_named).peekable();
        if algorithms.peek().is_none() {
            return Err(ChainError::BadIssuer("uses an unsupported signature algorithm"));
        }
        // Algorithms for other types of keys fail.
        let is_valid = algorithms.any(|algorithm| {
            key.verify_signature(*algorithm, &signature.signed, &signature.value).is_ok()
        });
        is_valid.then_some(()).ok_or(ChainError::BadIssuer("does not match the signature"))
    }

    /// Checks the rules that apply to a complete chain.
    fn check_whole(&self, chain: &[&Certificate]) -> Result<(), ChainError> {
        if !chain.iter().all(|certificate| certificate.serves(self.purpose)) {
            return Err(ChainError::OtherPurpose(self.purpose));
        }
        for (index, certificate) in chain.iter().enumerate() {
            let Some(names) = &certificate.names else { continue };
            let above = chain[index + 1..].iter().filter_map(|issuer| issuer.constraints.as_ref());
            for constraints in above {
                if let Some(name) = constraints.violation(names) {
                    return Err(ChainError::NameNotPermitted(name));
                }
            }
        }
        // The policies of the root itself are ignored.
        let below_root = &chain[..chain.len() - 1];
        if below_root.iter().any(|certificate| certificate.requires_policy) {
            return Err(ChainError::PolicyRequired);
        }
        Ok(())
    }
}

/// Checks the rules that do not depend on other certificates.
fn check_alone(certificate: &Certificate, now: i64) -> Result<(), ChainError> {
    let Certificate { not_before, not_after, unknown_extension, .. } = certificate;
    if let Some(extension) = unknown_extension {
        return Err(ChainError::UnknownExtension(extension.clone()));
    }
    if now < *not_before {
        return Err(ChainError::NotValidYet { now, not_before: *not_before });
    }
    if certificate.has_expired(now) {
        return Err(ChainError::Expired { now, not_after: *not_after });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
