//! Tests with chains that Go's `crypto/x509` accepts or refuses.

use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, DnType,
    ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, KeyPair, KeyUsagePurpose, NameConstraints,
};
use rustls::crypto::ring;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::*;
use crate::testing::version_1;

type Issuer = CertifiedIssuer<'static, KeyPair>;
type Change = fn(&mut CertificateParams);

const UNCHANGED: Change = |_| {};

fn params(name: &str, change: Change) -> CertificateParams {
    let mut params = CertificateParams::new([format!("{name}.example.com")]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    change(&mut params);
    params
}

fn of_authority(name: &str, change: Change) -> CertificateParams {
    let mut params = params(name, UNCHANGED);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    change(&mut params);
    params
}

fn root(change: Change) -> Issuer {
    CertifiedIssuer::self_signed(of_authority("root", change), KeyPair::generate().unwrap())
        .unwrap()
}

fn below(issuer: &Issuer, name: &str, change: Change) -> Issuer {
    let params = of_authority(name, change);
    CertifiedIssuer::signed_by(params, KeyPair::generate().unwrap(), issuer).unwrap()
}

fn leaf(issuer: &Issuer, change: Change) -> CertificateDer<'static> {
    let key = KeyPair::generate().unwrap();
    params("leaf", change).signed_by(&key, issuer).unwrap().der().clone()
}

/// Verifies a client certificate. Returns "accepted" or the reason for the refusal.
fn verify(
    roots: &[&CertificateDer<'static>],
    presented: &[&CertificateDer<'static>],
    certificate: &CertificateDer<'static>,
) -> String {
    let read = |ders: &[&CertificateDer<'static>]| -> Vec<Certificate> {
        ders.iter().map(|der| Certificate::read(der).unwrap()).collect()
    };
    let algorithms = ring::default_provider().signature_verification_algorithms;
    let chains = Chains { roots: read(roots), purpose: Purpose::Client, algorithms };
    let certificate = Certificate::read(certificate).unwrap();
    match chains.verify(&certificate, &read(presented), UnixTime::now()) {
        Ok(()) => "accepted".to_owned(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn certificate_is_accepted_if_a_chain_leads_to_a_root() {
    let root = root(UNCHANGED);
    let middle = below(&root, "middle", UNCHANGED);
    let lower = below(&middle, "lower", UNCHANGED);
    let leaf = leaf(&lower, UNCHANGED);
    assert_eq!(verify(&[root.der()], &[lower.der(), middle.der()], &leaf), "accepted");
    assert_eq!(verify(&[root.der()], &[middle.der(), root.der(), lower.der()], &leaf), "accepted");
    assert_eq!(verify(&[middle.der()], &[lower.der()], &leaf), "accepted");
    let unknown = "it is signed by an unknown authority";
    assert_eq!(verify(&[root.der()], &[lower.der()], &leaf), unknown);
    assert_eq!(verify(&[], &[lower.der(), middle.der(), root.der()], &leaf), unknown);
}

#[test]
fn certificates_of_version_1_are_accepted_as_leaves_and_roots_but_not_between() {
    let root = root(UNCHANGED);
    let old_leaf = version_1(&leaf(&root, UNCHANGED), root.key());
    assert_eq!(verify(&[root.der()], &[], &old_leaf), "accepted");
    let old_root = version_1(root.der(), root.key());
    assert_eq!(verify(&[&old_root], &[], &leaf(&root, UNCHANGED)), "accepted");
    let middle = below(&root, "middle", UNCHANGED);
    let old_middle = version_1(middle.der(), root.key());
    let refusal = verify(&[root.der()], &[&old_middle], &leaf(&middle, UNCHANGED));
    assert!(refusal.ends_with("is not a CA certificate"), "{refusal}");
}

#[test]
fn trusted_certificate_is_accepted_without_its_issuer_and_signs_nothing() {
    let root = root(UNCHANGED);
    let pinned = below(&root, "pinned", |params| params.is_ca = IsCa::ExplicitNoCa);
    assert_eq!(verify(&[pinned.der()], &[], pinned.der()), "accepted");
    let refusal = verify(&[pinned.der()], &[], &leaf(&pinned, UNCHANGED));
    assert!(refusal.ends_with("is not a CA certificate"), "{refusal}");
    let other = leaf(&root, UNCHANGED);
    assert_eq!(verify(&[pinned.der()], &[], &other), "it is signed by an unknown authority");
}

#[test]
fn authority_may_be_a_client() {
    let root = root(UNCHANGED);
    let middle = below(&root, "middle", UNCHANGED);
    assert_eq!(verify(&[root.der()], &[], middle.der()), "accepted");
    assert_eq!(verify(&[root.der()], &[], root.der()), "accepted");
}

#[test]
fn authority_without_the_right_to_sign_is_refused() {
    let root = root(|params| params.key_usages = vec![KeyUsagePurpose::DigitalSignature]);
    let refusal = verify(&[root.der()], &[], &leaf(&root, UNCHANGED));
    assert!(refusal.ends_with("is not a CA certificate"), "{refusal}");
}

#[test]
fn signature_of_another_with_the_same_name_is_refused() {
    let (right, wrong) = (root(UNCHANGED), root(UNCHANGED));
    let leaf = leaf(&right, UNCHANGED);
    let refusal = verify(&[wrong.der()], &[], &leaf);
    assert!(refusal.ends_with("does not match the signature"), "{refusal}");
    assert_eq!(verify(&[wrong.der(), right.der()], &[], &leaf), "accepted");
}

#[test]
fn every_certificate_of_the_chain_must_be_for_clients() {
    let other = "the certificate, or a CA above it, is not valid for clients (clientAuth)";
    let server: Change =
        |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let any: Change = |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any];
    let both: Change = |params| {
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    };
    for (of_root, of_leaf, expected) in [
        (UNCHANGED, server, other),
        (server, UNCHANGED, other),
        (UNCHANGED, any, "accepted"),
        (both, both, "accepted"),
    ] {
        let root = root(of_root);
        assert_eq!(verify(&[root.der()], &[], &leaf(&root, of_leaf)), expected);
    }
}

#[test]
fn unknown_critical_extension_is_refused() {
    let strange: Change = |params| {
        let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
        extension.set_criticality(true);
        params.custom_extensions.push(extension);
    };
    let known = root(UNCHANGED);
    let refusal = "the certificate has the critical extension 1.2.3.4, which is not supported";
    assert_eq!(verify(&[known.der()], &[], &leaf(&known, strange)), refusal);
    let strange = root(strange);
    assert_eq!(verify(&[strange.der()], &[], &leaf(&strange, UNCHANGED)), refusal);
    // Policies may be critical.
    let policies: Change = |params| {
        // A sequence of one policy, 2.5.29.32.0 (any).
        let content = vec![0x30, 8, 0x30, 6, 6, 4, 0x55, 0x1d, 0x20, 0];
        let mut extension = CustomExtension::from_oid_content(&[2, 5, 29, 32], content);
        extension.set_criticality(true);
        params.custom_extensions.push(extension);
    };
    assert_eq!(verify(&[known.der()], &[], &leaf(&known, policies)), "accepted");
}

#[test]
fn authorities_only_sign_the_names_that_they_may() {
    let constrained: Change = |params| {
        let permitted_subtrees = vec![GeneralSubtree::DnsName("example.com".to_owned())];
        params.name_constraints =
            Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    };
    let root = root(constrained);
    assert_eq!(verify(&[root.der()], &[], &leaf(&root, UNCHANGED)), "accepted");
    let elsewhere: Change = |params| {
        params.subject_alt_names = vec![rcgen::SanType::DnsName("example.org".try_into().unwrap())];
    };
    assert_eq!(
        verify(&[root.der()], &[], &leaf(&root, elsewhere)),
        "a CA above the certificate may not sign the name \"example.org\""
    );
    let nameless: Change = |params| params.subject_alt_names.clear();
    assert_eq!(verify(&[root.der()], &[], &leaf(&root, nameless)), "accepted", "no name, no rule");
}

#[test]
fn chain_is_no_longer_than_its_authorities_allow() {
    let root = root(|params| params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)));
    assert_eq!(verify(&[root.der()], &[], &leaf(&root, UNCHANGED)), "accepted");
    let middle = below(&root, "middle", UNCHANGED);
    let refusal = verify(&[root.der()], &[middle.der()], &leaf(&middle, UNCHANGED));
    assert!(refusal.ends_with("allows fewer intermediate certificates"), "{refusal}");
}

#[test]
fn validity_is_that_of_every_certificate() {
    let expired: Change =
        |params| params.not_after = (SystemTime::now() - Duration::from_secs(60)).into();
    let future: Change =
        |params| params.not_before = (SystemTime::now() + Duration::from_secs(60)).into();
    let valid = root(UNCHANGED);
    let root = root(expired);
    let refusal = verify(&[root.der()], &[], &leaf(&root, UNCHANGED));
    assert!(refusal.ends_with("the certificate of its issuer has expired"), "{refusal}");
    let expired = leaf(&valid, expired);
    assert_eq!(verify(&[valid.der()], &[], &expired), "the certificate has expired");
    assert_eq!(verify(&[&expired], &[], &expired), "the certificate has expired");
    let future = leaf(&valid, future);
    assert_eq!(verify(&[valid.der()], &[], &future), "the certificate is not valid yet");
}

#[test]
fn pairs_of_curve_and_digest_that_ring_lacks_are_verified() {
    let algorithms = crate::signatures::SUPPORTED;
    let chains = Chains { roots: Vec::new(), purpose: Purpose::Client, algorithms };
    let pem = include_bytes!("../fixtures/curves.pem");
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(pem).map(Result::unwrap).collect();
    assert_eq!(certificates.len(), 5);
    for der in certificates {
        let certificate = Certificate::read(&der).unwrap();
        assert_eq!(chains.check_signature(&certificate, &certificate), Ok(()));
        let mut forged = certificate.clone();
        forged.signature.signed[20] ^= 1;
        chains.check_signature(&forged, &certificate).unwrap_err();
    }
}

#[test]
fn chain_with_any_damaged_byte_in_what_is_signed_is_refused() {
    let root = root(UNCHANGED);
    let middle = below(&root, "middle", UNCHANGED);
    let client = leaf(&middle, UNCHANGED);
    let chain = [&**root.der(), &client, middle.der()].concat();
    assert!(crate::accepts_as_chain(&chain));
    // The signed part follows a header of four bytes.
    let begin = root.der().len() + 4;
    let signed = begin..begin + Certificate::read(&client).unwrap().signature.signed.len();
    for at in 0..chain.len() {
        let mut damaged = chain.clone();
        damaged[at] ^= 1 << (at % 8);
        let is_accepted = crate::accepts_as_chain(&damaged);
        assert!(!(is_accepted && signed.contains(&at)), "byte {at}");
    }
}
