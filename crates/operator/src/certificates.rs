//! Issues certificates, and stores them in Secrets.
//!
//! Each audience has two Secrets: one with the authorities (`ca.crt`, from oldest to newest, and
//! `ca.key` of the newest), and one with the certificate and a copy of the bundle for clients.
//! Those of clients repeat their content under the names that hosted control planes read. The
//! planner decides when to issue and renew.

pub(crate) mod clients;
mod given;
pub(crate) mod users;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use planner::observed::{Audience, ObservedLeaf, ObservedPki, Uid, Validity};
use planner::step::CertificateStep;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use x509_parser::pem::Pem;

use crate::children::{inherited, is_owned, metadata, signed};
use crate::names::{ClusterContext, ours};

pub(crate) use given::{flaw, missing_extra_name};

/// Maximum time that the clocks of nodes may be behind the operator's.
const CLOCK_SKEW: Duration = Duration::from_secs(60);

const BUNDLE: &str = "ca.crt";
const AUTHORITY_KEY: &str = "ca.key";
const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";

/// The names under which HyperShift reads bundle, certificate and key of a client.
const HYPERSHIFT: [&str; 3] = ["etcd-client-ca.crt", "etcd-client.crt", "etcd-client.key"];

/// The Secrets of one audience.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Secrets<'a> {
    /// Secret with the authorities.
    pub(crate) authority: Option<&'a Secret>,
    /// Secret with the certificate.
    pub(crate) leaf: Option<&'a Secret>,
}

impl Secrets<'_> {
    /// Returns the observed state for the planner.
    #[must_use]
    pub(crate) fn observed(self, context: &ClusterContext, audience: Audience) -> ObservedPki {
        let [authority, leaf] =
            [self.authority, self.leaf].map(|it| it.and_then(SecretSummary::of));
        observed(context, audience, authority.as_ref(), leaf.as_ref())
    }
}

/// Credentials of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    /// Authorities that it trusts.
    pub(crate) bundle: String,
    /// Certificate in PEM.
    pub(crate) certificate: String,
    /// Private key in PEM.
    pub(crate) key: String,
}

/// The fields of a Secret that the operator keeps. None of them is secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SecretSummary {
    /// UID of the Secret.
    pub(crate) uid: Box<str>,
    /// Resource version of the Secret.
    pub(crate) version: String,
    /// Validity of the authorities, from oldest to newest.
    authorities: Vec<Validity>,
    /// Fingerprint of the whole bundle, if there is one.
    bundle: Option<Fingerprint>,
    /// Fingerprint of the newest authority.
    newest: Option<Fingerprint>,
    /// When the bundle last changed.
    bundle_since: Option<Timestamp>,
    /// Validity of the certificate.
    leaf: Option<Validity>,
    /// Fingerprint of the authority that signed the certificate.
    signer: Option<Fingerprint>,
    /// Fingerprint of the names in the certificate.
    hosts: Option<Fingerprint>,
    /// Whether cert-manager has written into the Secret.
    pub(crate) is_issued: bool,
    /// Whether the Secret is deleted with its cluster.
    pub(crate) is_owned: bool,
    /// The volume claims that also own it.
    claims: Box<[Uid]>,
    /// Record about the password of the user `root`: see `applied` in the module `auth`.
    pub(crate) root_password: Option<Box<str>>,
    /// First required key that is missing or empty.
    lacks: Option<&'static str>,
    /// Whether the content is also there under the names that hosted control planes read.
    has_other_names: bool,
    /// Fingerprint of the labels from `spec.clients`, if the Secret was created for a client.
    client_labels: Option<Fingerprint>,
    /// Digest of the specification that the Secret was built from, if it is a child.
    pub(crate) digest: Box<str>,
    /// Record of the inherited metadata.
    pub(crate) inherited: Option<String>,
}

/// First ten bytes of a SHA-256 hash in hexadecimal.
type Fingerprint = Box<str>;

impl SecretSummary {
    /// Extracts the fields of a Secret. `None` if it has no resource version.
    #[must_use]
    pub(crate) fn of(secret: &Secret) -> Option<SecretSummary> {
        let bundle = text(secret, BUNDLE);
        let noted = |key: &str| note(secret, key).map(Fingerprint::from);
        let claims =
            secret.owner_references().iter().filter(|it| it.kind == "PersistentVolumeClaim");
        Some(SecretSummary {
            uid: secret.uid().unwrap_or_default().into(),
            version: secret.metadata.resource_version.clone()?,
            authorities: bundle.as_deref().map(validities).unwrap_or_default(),
            bundle: bundle.as_deref().map(fingerprint),
            newest: bundle.as_deref().and_then(newest).map(|pem| fingerprint(&pem)),
            bundle_since: note(secret, "bundle-since").and_then(|text| text.parse().ok()),
            leaf: text(secret, CERTIFICATE).and_then(|pem| validities(&pem).into_iter().next()),
            signer: noted("authority"),
            hosts: noted("hosts"),
            is_issued: secret.annotations().contains_key("cert-manager.io/certificate-name"),
            is_owned: is_owned(&secret.metadata),
            claims: claims.map(|owner| Uid(owner.uid.clone())).collect(),
            root_password: noted("root-password"),
            lacks: [BUNDLE, CERTIFICATE, KEY].into_iter().find(|key| !holds(secret, key)),
            has_other_names: HYPERSHIFT.iter().all(|key| holds(secret, key))
                || [AUTHORITY_KEY, CERTIFICATE, KEY].iter().all(|key| holds(secret, key)),
            client_labels: noted("client-labels"),
            digest: signed(&secret.metadata).into(),
            inherited: inherited::found(&secret.metadata),
        })
    }

    /// Returns why members cannot use the Secret, if they cannot.
    #[must_use]
    pub(crate) fn flaw(&self) -> Option<String> {
        match self.lacks {
            Some(key) => Some(format!("{key} is missing or empty")),
            None if self.authorities.is_empty() => {
                Some(format!("{BUNDLE} contains no certificate in PEM format"))
            }
            None if self.leaf.is_none() => {
                Some(format!("{CERTIFICATE} contains no certificate in PEM format"))
            }
            None => None,
        }
    }

    /// Returns whether the operator has created the Secret only for clients.
    pub(crate) fn is_for_client(&self) -> bool {
        self.client_labels.is_some()
    }

    /// Returns the validity of the certificate, if there is one.
    #[must_use]
    pub(crate) fn leaf(&self) -> Option<Validity> {
        self.leaf
    }
}

/// Returns the observed certificates of an audience.
#[must_use]
pub(crate) fn observed(
    context: &ClusterContext,
    audience: Audience,
    authority: Option<&SecretSummary>,
    leaf: Option<&SecretSummary>,
) -> ObservedPki {
    let newest = authority.and_then(|authority| authority.newest.as_ref());
    let bundle = authority.and_then(|authority| authority.bundle.as_ref());
    let is_whole =
        |it: &SecretSummary| it.is_owned && (it.has_other_names || audience == Audience::Peer);
    let leaf = leaf.and_then(|leaf| {
        Some(ObservedLeaf {
            validity: leaf.leaf?,
            is_by_newest: leaf.signer.as_ref() == newest,
            is_complete: leaf.hosts.as_ref() == Some(&hosts_digest(context, audience))
                && leaf.leaf?.lasts(context.lifetimes(audience).certificate()),
            // Writing the Secret also restores a missing owner reference.
            is_bundle_shared: is_whole(leaf)
                && leaf.bundle.is_some()
                && leaf.bundle.as_ref() == bundle,
        })
    });
    ObservedPki {
        authorities: authority.map(|it| it.authorities.clone()).unwrap_or_default(),
        bundle_since: authority.and_then(|authority| authority.bundle_since),
        is_owned: authority.is_none_or(is_whole),
        claims: authority.map(|it| it.claims.to_vec()).unwrap_or_default(),
        leaf,
    }
}

/// Returns the credentials that the operator uses for connections to members.
#[must_use]
pub(crate) fn identity(bundle: Option<&Secret>, leaf: &Secret) -> Option<Identity> {
    Some(Identity {
        bundle: text(bundle.unwrap_or(leaf), BUNDLE)?,
        certificate: text(leaf, CERTIFICATE)?,
        key: text(leaf, KEY)?,
    })
}

/// Returns new credentials of the user `root`. `None` while the members may not trust the newest
/// authority yet: it signs their own certificate, in `leaf`, once they do.
pub(crate) fn root_identity(
    context: &ClusterContext,
    authority: &Secret,
    leaf: &Secret,
) -> Option<Identity> {
    let bundle = text(authority, BUNDLE)?;
    let signer = newest(&bundle).filter(|it| note(leaf, "authority") == Some(&fingerprint(it)))?;
    let signer_key = text(authority, AUTHORITY_KEY)?;
    let issued = clients::issue_for(context, "root", (&signer, &signer_key), SystemTime::now());
    issued.ok().map(|(certificate, key)| Identity { bundle, certificate, key })
}

/// Builds the Secret that a step asks for.
///
/// # Errors
///
/// If an existing Secret cannot be used, or if no certificate can be issued.
pub(crate) fn make(
    context: &ClusterContext,
    step: CertificateStep,
    secrets: Secrets<'_>,
    now: SystemTime,
) -> Result<Value> {
    let of = |secret: Option<&Secret>| secret.and_then(|secret| text(secret, BUNDLE));
    let bundle = of(secrets.authority).unwrap_or_default();
    match step {
        CertificateStep::AddAuthority(audience) => {
            // Users delete the authorities to get new ones. Members still present certificates of
            // the old authority, so it is kept in the bundle, from the copy for clients.
            let known = of(secrets.authority).or_else(|| of(secrets.leaf));
            let bundle = known.unwrap_or_default();
            let (certificate, key) = make_authority(context, audience, now)?;
            let bundle = format!("{bundle}{certificate}");
            Ok(authority_secret(context, audience, &bundle, &key, &Timestamp::now().to_string()))
        }
        CertificateStep::RetireAuthorities(audience) => {
            let key = secrets.authority.and_then(|secret| text(secret, AUTHORITY_KEY));
            let (Some(newest), Some(key)) = (newest(&bundle), key) else {
                bail!("Secret {} contains no CA", context.authority_secret(audience));
            };
            Ok(authority_secret(context, audience, &newest, &key, &Timestamp::now().to_string()))
        }
        CertificateStep::OwnAuthorities(audience) => {
            let name = context.authority_secret(audience);
            let authority =
                secrets.authority.with_context(|| format!("Secret {name} does not exist"))?;
            let key = text(authority, AUTHORITY_KEY);
            let key = key.with_context(|| format!("Secret {name} has no {AUTHORITY_KEY}"))?;
            let since = note(authority, "bundle-since").unwrap_or_default();
            Ok(authority_secret(context, audience, &bundle, &key, since))
        }
        CertificateStep::IssueLeaf(audience) => {
            let key = secrets.authority.and_then(|secret| text(secret, AUTHORITY_KEY));
            let (Some(newest), Some(key)) = (newest(&bundle), key) else {
                bail!("Secret {} contains no CA", context.authority_secret(audience));
            };
            make_leaf(context, audience, &bundle, (&newest, &key), now)
        }
        CertificateStep::ShareBundle(audience) => {
            let name = context.leaf_secret(audience);
            let leaf = secrets.leaf.with_context(|| format!("Secret {name} does not exist"))?;
            let held =
                |key: &str| text(leaf, key).with_context(|| format!("Secret {name} has no {key}"));
            let data = leaf_data(audience, [bundle, held(CERTIFICATE)?, held(KEY)?]);
            let notes =
                ["authority", "hosts"].map(|key| (key, note(leaf, key).unwrap_or_default()));
            Ok(secret(context, &name, "kubernetes.io/tls", &data, &notes))
        }
    }
}

fn make_authority(
    context: &ClusterContext,
    audience: Audience,
    now: SystemTime,
) -> Result<(String, String)> {
    let mut params = CertificateParams::default();
    let since = Timestamp::try_from(now).context("the time is out of range")?;
    let name = format!("{}/{} {audience} authority of {since:.0}", context.namespace, context.name);
    params.distinguished_name = named(&name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + context.lifetimes(audience).authority()).into();
    let key = KeyPair::generate()?;
    Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
}

fn make_leaf(
    context: &ClusterContext,
    audience: Audience,
    bundle: &str,
    authority: (&str, &str),
    now: SystemTime,
) -> Result<Value> {
    let mut params = CertificateParams::new(context.hosts(audience))?;
    params.distinguished_name = named(&context.name);
    // Members accept connections and open them.
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let (certificate, key) =
        issue(params, authority, now, context.lifetimes(audience).certificate())?;
    let data = leaf_data(audience, [bundle.to_owned(), certificate, key]);
    let (signer, hosts) = (fingerprint(authority.0), hosts_digest(context, audience));
    let notes = [("authority", &*signer), ("hosts", &*hosts)];
    Ok(secret(context, &context.leaf_secret(audience), "kubernetes.io/tls", &data, &notes))
}

/// Returns a new certificate and its key.
fn issue(
    mut params: CertificateParams,
    (authority, authority_key): (&str, &str),
    now: SystemTime,
    life: Duration,
) -> Result<(String, String)> {
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
    params.use_authority_key_identifier_extension = true;
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + life).into();
    let issuer = Issuer::from_ca_cert_pem(authority, KeyPair::from_pem(authority_key)?)?;
    let key = KeyPair::generate()?;
    Ok((params.signed_by(&key, &issuer)?.pem(), key.serialize_pem()))
}

/// Returns the content of a Secret with bundle, certificate and key.
fn leaf_data(audience: Audience, texts: [String; 3]) -> Vec<(&'static str, String)> {
    let mut data: Vec<_> = [BUNDLE, CERTIFICATE, KEY].into_iter().zip(texts.clone()).collect();
    if audience == Audience::Client {
        data.extend(HYPERSHIFT.into_iter().zip(texts));
    }
    data
}

fn named(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::OrganizationName, "holdfast");
    distinguished.push(DnType::CommonName, name);
    distinguished
}

fn authority_secret(
    context: &ClusterContext,
    audience: Audience,
    bundle: &str,
    key: &str,
    since: &str,
) -> Value {
    let mut data = vec![(BUNDLE, bundle.to_owned()), (AUTHORITY_KEY, key.to_owned())];
    if audience == Audience::Client {
        // Kamaji and cert-manager's CA issuer read the newest pair alone.
        data.extend([(CERTIFICATE, newest(bundle).unwrap_or_default()), (KEY, key.to_owned())]);
    }
    let notes = [("bundle-since", since)];
    secret(context, &context.authority_secret(audience), "Opaque", &data, &notes)
}

/// Builds a Secret that is deleted with the cluster.
pub(crate) fn secret(
    context: &ClusterContext,
    name: &str,
    kind: &str,
    data: &[(&str, String)],
    notes: &[(&str, &str)],
) -> Value {
    let data: BTreeMap<&str, ByteString> =
        data.iter().map(|(key, text)| (*key, ByteString(text.clone().into_bytes()))).collect();
    let mut metadata = metadata(context, name);
    for (key, text) in notes {
        metadata["annotations"][ours(key)] = json!(text);
    }
    metadata["labels"] = json!(context.secret_labels());
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": metadata,
        "type": kind,
        "data": data,
    })
}

fn holds(secret: &Secret, key: &str) -> bool {
    let data = secret.data.as_ref();
    data.and_then(|data| data.get(key)).is_some_and(|bytes| !bytes.0.is_empty())
}

/// Returns a text in a Secret.
pub(crate) fn text(secret: &Secret, key: &str) -> Option<String> {
    let bytes = secret.data.as_ref()?.get(key)?;
    String::from_utf8(bytes.0.clone()).ok()
}

fn note<'a>(secret: &'a Secret, key: &str) -> Option<&'a str> {
    secret.metadata.annotations.as_ref()?.get(&ours(key)).map(String::as_str)
}

fn blocks(bundle: &str) -> Vec<Pem> {
    Pem::iter_from_buffer(bundle.as_bytes()).filter_map(Result::ok).collect()
}

fn validities(bundle: &str) -> Vec<Validity> {
    let of = |pem: &Pem| {
        let certificate = pem.parse_x509().ok()?;
        let at = |seconds: i64| Timestamp::from_second(seconds).ok();
        Some(Validity {
            not_before: at(certificate.validity().not_before.timestamp())?,
            not_after: at(certificate.validity().not_after.timestamp())?,
        })
    };
    blocks(bundle).iter().filter_map(of).collect()
}

/// Returns the newest authority of a bundle.
fn newest(bundle: &str) -> Option<String> {
    let start = bundle.rfind("-----BEGIN CERTIFICATE-----")?;
    Some(bundle[start..].to_owned())
}

fn fingerprint(pem: &str) -> Fingerprint {
    let hash = Sha256::digest(pem.trim().as_bytes());
    hash.iter().take(10).map(|byte| format!("{byte:02x}")).collect()
}

fn hosts_digest(context: &ClusterContext, audience: Audience) -> Fingerprint {
    fingerprint(&context.hosts(audience).join(","))
}

#[cfg(test)]
mod tests;
