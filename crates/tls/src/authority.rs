//! A certificate authority for `holdfast setup`. Keys and certificates are texts in PEM.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow, ensure};
use p12_keystore::{
    EncryptionAlgorithm, KeyStore, KeyStoreEntry, MacAlgorithm, PrivateKey, PrivateKeyChain,
};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::KeyUsagePurpose::{CrlSign, DigitalSignature, KeyCertSign};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, IsCa, Issuer, KeyIdMethod, KeyPair, PublicKeyData, RevokedCertParams,
};
use ring::rand::{SystemRandom, generate};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use sha2::{Digest, Sha256};

use crate::material::{FlagGroup, Revoked, now, serials};
use crate::x509::Certificate;

/// How long an authority lasts.
pub const LIFETIME: Duration = Duration::from_hours(24 * 3653);

/// Certificates begin so much earlier, for machines whose clocks are behind.
const LEEWAY: Duration = Duration::from_hours(24);

/// An authority with its key.
#[derive(Debug)]
pub struct Authority {
    /// Its certificate.
    pub certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

fn random<const N: usize>() -> Result<[u8; N]> {
    Ok(generate(&SystemRandom::new()).map_err(|_| anyhow!("there are no random numbers"))?.expose())
}

/// Returns `N` random bytes in hexadecimal.
pub fn new_secret<const N: usize>() -> Result<String> {
    Ok(hex::encode(random::<N>()?))
}

/// Returns a new key on P-256.
pub fn new_key() -> Result<String> {
    Ok(KeyPair::generate()?.serialize_pem())
}

fn parsed(certificate: &str) -> Result<Certificate> {
    Ok(Certificate::read(&CertificateDer::from_pem_slice(certificate.as_bytes())?)?)
}

fn parameters(name: &str, hosts: &[&str], lifetime: Duration) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(Vec::from_iter(hosts.iter().copied().map(Into::into)))?;
    let now = SystemTime::now();
    (params.not_before, params.not_after) = ((now - LEEWAY).into(), (now + lifetime).into());
    // By default it would follow from the key, which a renewal keeps.
    params.serial_number = Some(random::<16>()?.to_vec().into());
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

/// Returns a new certificate for an authority's key. The name follows from the key, so each such
/// certificate accepts all that the key has signed.
pub fn self_signed(key: &str) -> Result<String> {
    let key = KeyPair::from_pem(key)?;
    let name = format!("Holdfast CA {}", hex::encode(&Sha256::digest(key.der_bytes())[..8]));
    let mut params = parameters(&name, &[], LIFETIME)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyCertSign, CrlSign];
    Ok(params.self_signed(&key)?.pem())
}

impl Authority {
    /// Reads an authority.
    pub fn new(certificate: String, key: &str) -> Result<Authority> {
        let key = KeyPair::from_pem(key).context("the key is damaged")?;
        let public_key = parsed(&certificate).context("the certificate is damaged")?.public_key;
        ensure!(*public_key == key.subject_public_key_info(), "the key is that of another CA");
        Ok(Authority { issuer: Issuer::from_ca_cert_pem(&certificate, key)?, certificate })
    }

    /// Renews its own certificate, if that would end within a time.
    pub fn outlast(&mut self, lifetime: Duration) -> Result<()> {
        let old = parsed(&self.certificate)?;
        if old.has_expired(now() + lifetime.as_secs().cast_signed()) {
            let new = self_signed(&self.issuer.key().serialize_pem())?;
            ensure!(
                parsed(&new)?.subject == old.subject,
                "the CA expires too soon: renew it first"
            );
            self.certificate = new;
        }
        Ok(())
    }

    /// Returns a revocation list with the entries of earlier lists, a certificate, and its key.
    pub fn revoke(&self, certificate: &str, earlier: &[PathBuf]) -> Result<String> {
        let certificate = parsed(certificate).context("the certificate is damaged")?;
        ensure!(
            certificate.issuer == parsed(&self.certificate)?.subject,
            "another CA has signed it"
        );
        let mut all = BTreeSet::from(serials(&certificate.der).context("it is damaged")?);
        for path in earlier {
            all.extend(Revoked::read(FlagGroup::Client, path)?.0);
        }
        let now = SystemTime::now();
        let entry = |serial: Vec<u8>| RevokedCertParams {
            serial_number: serial.into(),
            revocation_time: now.into(),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: (now - LEEWAY).into(),
            next_update: (now + LIFETIME).into(),
            crl_number: (all.len() as u64).into(),
            issuing_distribution_point: None,
            revoked_certs: all.into_iter().map(entry).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        Ok(list.signed_by(&self.issuer)?.pem()?)
    }

    /// Returns a certificate for a client. With hosts, it is also one for their server.
    pub fn issue(
        &self,
        key: &str,
        name: &str,
        hosts: &[&str],
        lifetime: Duration,
    ) -> Result<String> {
        let mut params = parameters(name, hosts, lifetime)?;
        (params.is_ca, params.use_authority_key_identifier_extension) = (IsCa::ExplicitNoCa, true);
        params.key_usages = vec![DigitalSignature];
        params.extended_key_usages = vec![ClientAuth];
        params.extended_key_usages.extend(hosts.first().map(|_| ServerAuth));
        Ok(params.signed_by(&KeyPair::from_pem(key)?, &self.issuer)?.pem())
    }
}

/// Returns a certificate with its key as PKCS #12, with the algorithms that all browsers import.
pub fn for_browser(name: &str, certificate: &str, key: &str, password: &str) -> Result<Vec<u8>> {
    let key = PrivateKey::from_der(KeyPair::from_pem(key)?.serialized_der())?;
    let certificate = p12_keystore::Certificate::from_der(&parsed(certificate)?.der)?;
    let chain = PrivateKeyChain::new(name.as_bytes(), key, [certificate]);
    let mut store = KeyStore::new();
    store.add_entry(name, KeyStoreEntry::PrivateKeyChain(chain));
    let writer = store.writer(password).mac_algorithm(MacAlgorithm::HmacSha1);
    Ok(writer.encryption_algorithm(EncryptionAlgorithm::PbeWithShaAnd3KeyTripleDesCbc).write()?)
}
