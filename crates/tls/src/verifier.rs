//! Verifies the other side's certificate: its chain, and the rules from the settings.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use webpki::RawPublicKeyEntity;

use crate::chain::{ChainError, Chains};
use crate::identity::Identity;
use crate::material::Revoked;
use crate::x509::Certificate;

/// Rules for a certificate in addition to a valid chain.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    /// Accepted common names; any if empty.
    pub(crate) common_names: Vec<String>,
    /// Accepted host names and IP addresses; any if empty.
    pub(crate) host_names: Vec<ServerName<'static>>,
    /// Revoked certificates.
    pub(crate) revoked: Revoked,
}

impl Rules {
    fn check(&self, certificate: &Certificate, chain: &[Certificate]) -> Result<(), Error> {
        let is_revoked = |certificate: &Certificate| self.revoked.holds(&certificate.der);
        if std::iter::once(certificate).chain(chain).any(is_revoked) {
            return Err(CertificateError::Revoked.into());
        }
        if !self.common_names.is_empty() {
            let name = Identity::of(&certificate.der).and_then(|identity| identity.common_name);
            if !name.is_some_and(|name| self.common_names.contains(&name)) {
                return Err(CertificateError::ApplicationVerificationFailure.into());
            }
        }
        if !self.host_names.is_empty()
            && !self.host_names.iter().any(|name| certificate.is_for(name))
        {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        Ok(())
    }
}

/// Parses the certificate of the other side and the rest of its chain.
fn read(
    certificate: &CertificateDer<'_>,
    chain: &[CertificateDer<'_>],
) -> Result<(Certificate, Vec<Certificate>), ChainError> {
    let chain = chain.iter().map(Certificate::read).collect::<Result<_, _>>()?;
    Ok((Certificate::read(certificate)?, chain))
}

/// Verifies a signature of TLS 1.2, whose scheme does not determine the type of the key.
fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = Certificate::read(certificate).map_err(ChainError::from)?;
    let key = RawPublicKeyEntity::try_from(&certificate.public_key)
        .map_err(|_| CertificateError::BadEncoding)?;
    let of_scheme = algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
    let is_valid = of_scheme.is_some_and(|(_, algorithms)| {
        let verify = |algorithm: &&dyn rustls::pki_types::SignatureVerificationAlgorithm| {
            key.verify_signature(*algorithm, message, signed.signature()).is_ok()
        };
        algorithms.iter().any(verify)
    });
    match is_valid {
        true => Ok(HandshakeSignatureValid::assertion()),
        false => Err(CertificateError::BadSignature.into()),
    }
}

fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = Certificate::read(certificate).map_err(ChainError::from)?;
    verify_tls13_signature_with_raw_key(message, &certificate.public_key, signed, algorithms)
}

/// Verifies certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub(crate) chains: Chains,
    /// Names of the CAs, by which clients choose a certificate.
    pub(crate) authorities: Vec<DistinguishedName>,
    pub(crate) rules: Rules,
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let (certificate, chain) = read(certificate, chain)?;
        self.chains.verify(&certificate, &chain, now)?;
        self.rules.check(&certificate, &chain)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.chains.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.chains.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.algorithms.supported_schemes()
    }
}

/// Verifies certificates of servers.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    /// Trusted chains; `None` if nothing can be verified, because all members use self-signed
    /// certificates.
    pub(crate) chains: Option<Chains>,
    pub(crate) rules: Rules,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chains) = &self.chains else { return Ok(ServerCertVerified::assertion()) };
        let (certificate, chain) = read(certificate, chain)?;
        chains.verify(&certificate, &chain, now)?;
        if !certificate.is_for(name) {
            let names = certificate.names.unwrap_or_default();
            let addresses = names.addresses.iter().map(ToString::to_string);
            let presented = names.hosts.iter().map(|host| host.escape_debug().to_string());
            return Err(Error::from(CertificateError::NotValidForNameContext {
                expected: name.to_owned(),
                presented: presented.chain(addresses).collect(),
            }));
        }
        self.rules.check(&certificate, &chain)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
