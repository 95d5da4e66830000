//! Verifies arbitrary bytes as a chain of certificates. This is for the fuzz targets in
//! `tests/fuzz`, which can call only public functions of this crate.

use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::asn1_rs::{Any, FromDer as _};

use crate::chain::Chains;
use crate::identity::Identity;
use crate::signatures::SUPPORTED;
use crate::x509::{Certificate, Purpose};

/// The time of the verification, in seconds since 1970. It is fixed, so that findings repeat.
const NOW: u64 = 1_800_000_000;

/// Reads bytes as certificates in DER, one after the other: a trusted root, a client's certificate,
/// and others that the client presents. Returns whether the client is accepted.
///
/// # Panics
///
/// If the client is also accepted when no root is trusted.
#[must_use]
pub fn accepts_as_chain(mut data: &[u8]) -> bool {
    let mut certificates = Vec::new();
    while let Ok((rest, _)) = Any::from_der(data) {
        let der = CertificateDer::from(&data[..data.len() - rest.len()]);
        drop(Identity::of(&der));
        let Ok(certificate) = Certificate::read(&der) else { return false };
        certificates.push(certificate);
        data = rest;
    }
    let [root, client, presented @ ..] = certificates.as_slice() else { return false };
    let now = UnixTime::since_unix_epoch(Duration::from_secs(NOW));
    let accepts = |roots, presented| {
        let chains = Chains { roots, purpose: Purpose::Client, algorithms: SUPPORTED };
        chains.verify(client, presented, now).is_ok()
    };
    assert!(!accepts(Vec::new(), &certificates), "a presented root is not trusted");
    accepts(vec![root.clone()], presented)
}
