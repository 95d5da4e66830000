//! Parses certificates for the verification of chains. Refuses what Go's parser refuses.

use std::fmt;
use std::net::IpAddr;

use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer};
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{ExtendedKeyUsage, GeneralName, ParsedExtension, X509Extension};
use x509_parser::x509::X509Version;

use crate::constraints::{NameConstraints, Names};

/// Purpose for which a certificate is used in TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Identifies the side that connects.
    Client,
    /// Identifies the side that accepts the connection.
    Server,
}

/// A certificate.
#[derive(Clone, Debug)]
pub(crate) struct Certificate {
    pub(crate) der: CertificateDer<'static>,
    /// Names of the holder and the issuer in DER.
    pub(crate) subject: Vec<u8>,
    pub(crate) issuer: Vec<u8>,
    pub(crate) public_key: SubjectPublicKeyInfoDer<'static>,
    /// First and last second of the validity, since 1970.
    pub(crate) not_before: i64,
    pub(crate) not_after: i64,
    pub(crate) signature: Signature,
    pub(crate) issuing: Issuing,
    /// Allowed purposes; `None` for all.
    purposes: Option<Vec<Purpose>>,
    /// Subject alternative names; `None` without the extension.
    pub(crate) names: Option<Names>,
    pub(crate) constraints: Option<NameConstraints>,
    /// Critical extension that is not supported. The certificate must then be refused.
    pub(crate) unknown_extension: Option<String>,
    /// Whether all certificates below this one must have an explicit policy.
    pub(crate) requires_policy: bool,
}

/// Signature by the issuer.
#[derive(Clone, Debug)]
pub(crate) struct Signature {
    /// Content of the `AlgorithmIdentifier` in DER.
    pub(crate) algorithm: Vec<u8>,
    /// The signed data.
    pub(crate) signed: Vec<u8>,
    pub(crate) value: Vec<u8>,
}

/// Whether a certificate may sign others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Issuing {
    /// Whether it is marked as a CA certificate.
    pub(crate) is_authority: bool,
    /// Whether it may be a root. Versions before 3 have no mark for CA certificates.
    pub(crate) may_be_root: bool,
    /// Maximum number of intermediate certificates below this one.
    pub(crate) intermediates_max: Option<u32>,
}

/// Why a certificate cannot be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the certificate is malformed: {0}")]
pub(crate) struct Malformed(&'static str);

impl Certificate {
    /// Parses a certificate in DER.
    pub(crate) fn read(der: &CertificateDer<'_>) -> Result<Certificate, Malformed> {
        let (rest, parsed) =
            X509Certificate::from_der(der).map_err(|_| Malformed("it is not X.509 in DER"))?;
        if !rest.is_empty() {
            return Err(Malformed("data follows it"));
        }
        if parsed.raw_serial().first().is_some_and(|byte| 0x80 <= *byte) {
            return Err(Malformed("its serial number is negative"));
        }
        if parsed.signature_algorithm != parsed.tbs_certificate.signature {
            return Err(Malformed("it specifies two signature algorithms"));
        }
        parsed.extensions_map().map_err(|_| Malformed("it has an extension twice"))?;
        let validity = parsed.validity();
        let mut certificate = Certificate {
            der: der.clone().into_owned(),
            subject: parsed.subject().as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            public_key: parsed.public_key().raw.to_vec().into(),
            not_before: validity.not_before.timestamp(),
            not_after: validity.not_after.timestamp(),
            signature: Signature {
                algorithm: signature_algorithm(der).ok_or(Malformed("its signature algorithm"))?,
                signed: parsed.tbs_certificate.as_ref().to_vec(),
                value: parsed.signature_value.data.to_vec(),
            },
            issuing: issuing(&parsed)?,
            purposes: None,
            names: None,
            constraints: None,
            unknown_extension: None,
            requires_policy: false,
        };
        for extension in parsed.extensions() {
            certificate.read_extension(extension)?;
        }
        Ok(certificate)
    }

    fn read_extension(&mut self, extension: &X509Extension<'_>) -> Result<(), Malformed> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "all others are handled alike")]
        let is_known = match extension.parsed_extension() {
            ParsedExtension::KeyUsage(_)
            | ParsedExtension::BasicConstraints(_)
            | ParsedExtension::CertificatePolicies(_)
            | ParsedExtension::PolicyMappings(_)
            | ParsedExtension::InhibitAnyPolicy(_)
            | ParsedExtension::CRLDistributionPoints(_) => true,
            ParsedExtension::SubjectAlternativeName(names) => {
                let names = self.names.insert(read_names(&names.general_names)?);
                *names != Names::default()
            }
            ParsedExtension::ExtendedKeyUsage(usage) => {
                self.purposes = read_purposes(usage);
                true
            }
            ParsedExtension::NameConstraints(constraints) => {
                let constraints = NameConstraints::read(constraints);
                let constraints = constraints.ok_or(Malformed("its name constraints"))?;
                !self.constraints.insert(constraints).has_others
            }
            ParsedExtension::PolicyConstraints(constraints) => {
                self.requires_policy = constraints.require_explicit_policy.is_some();
                true
            }
            ParsedExtension::ParseError { .. } if matters(extension) => {
                return Err(Malformed("one of its extensions"));
            }
            _ => false,
        };
        if extension.critical && !is_known {
            self.unknown_extension = Some(extension.oid.to_id_string());
        }
        Ok(())
    }

    /// Returns whether the certificate, and those that it signs, may be used for a purpose.
    pub(crate) fn serves(&self, purpose: Purpose) -> bool {
        self.purposes.as_ref().is_none_or(|purposes| purposes.contains(&purpose))
    }

    /// Returns whether the certificate contains a host name or an IP address. The common name is
    /// ignored.
    pub(crate) fn is_for(&self, name: &ServerName<'_>) -> bool {
        let Some(names) = &self.names else { return false };
        if let ServerName::IpAddress(address) = name {
            let address = IpAddr::from(*address).to_canonical();
            return names.addresses.iter().any(|known| known.to_canonical() == address);
        }
        let host = name.to_str().trim_end_matches('.').to_ascii_lowercase();
        names.hosts.iter().any(|known| {
            let known = known.to_ascii_lowercase();
            let below = known.strip_prefix("*.");
            known == host || below.is_some() && below == host.split_once('.').map(|(_, rest)| rest)
        })
    }

    /// Returns whether the certificate has expired. `now` is rounded down to a second, so
    /// `not_after` itself is too late.
    pub(crate) fn has_expired(&self, now: i64) -> bool {
        self.not_after <= now
    }
}

/// Returns the signature algorithm of a certificate. It is the second of its three parts.
fn signature_algorithm(der: &[u8]) -> Option<Vec<u8>> {
    let (_, certificate) = Any::from_der(der).ok()?;
    let (rest, _signed) = Any::from_der(certificate.data).ok()?;
    let (_, algorithm) = Any::from_der(rest).ok()?;
    Some(algorithm.data.to_vec())
}

fn issuing(parsed: &X509Certificate<'_>) -> Result<Issuing, Malformed> {
    let constraints = parsed.basic_constraints().map_err(|_| Malformed("its basic constraints"))?;
    let usage = parsed.key_usage().map_err(|_| Malformed("its key usage"))?;
    let may_sign = usage.is_none_or(|usage| usage.value.flags == 0 || usage.value.key_cert_sign());
    let constraints = constraints.map(|extension| extension.value);
    let is_authority = constraints.is_some_and(|constraints| constraints.ca);
    let is_old = constraints.is_none() && parsed.version() != X509Version::V3;
    Ok(Issuing {
        is_authority: is_authority && may_sign,
        may_be_root: (is_authority || is_old) && may_sign,
        intermediates_max: constraints.and_then(|constraints| constraints.path_len_constraint),
    })
}

/// Returns whether the verification of chains depends on this extension.
fn matters(extension: &X509Extension<'_>) -> bool {
    const MATTERING: [&str; 6] =
        ["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.36", "2.5.29.37"];
    MATTERING.contains(&extension.oid.to_id_string().as_str())
}

/// Returns the allowed purposes; `None` if all are allowed.
fn read_purposes(usage: &ExtendedKeyUsage<'_>) -> Option<Vec<Purpose>> {
    let is_empty = *usage
        == ExtendedKeyUsage {
            any: false,
            server_auth: false,
            client_auth: false,
            code_signing: false,
            email_protection: false,
            time_stamping: false,
            ocsp_signing: false,
            other: Vec::new(),
        };
    if usage.any || is_empty {
        return None;
    }
    let allowed = [(usage.client_auth, Purpose::Client), (usage.server_auth, Purpose::Server)];
    Some(
        allowed.iter().filter(|(is_allowed, _)| *is_allowed).map(|(_, purpose)| *purpose).collect(),
    )
}

fn read_names(general_names: &[GeneralName<'_>]) -> Result<Names, Malformed> {
    const WRONG: Malformed = Malformed("one of its alternative names");
    let ascii = |name: &str| name.is_ascii().then(|| name.to_owned()).ok_or(WRONG);
    let mut names = Names::default();
    for name in general_names {
        match name {
            GeneralName::DNSName(name) => names.hosts.push(ascii(name)?),
            GeneralName::RFC822Name(name) => names.emails.push(ascii(name)?),
            GeneralName::URI(name) => names.uris.push(ascii(name)?),
            GeneralName::IPAddress(bytes) => names.addresses.push(address(bytes).ok_or(WRONG)?),
            GeneralName::Invalid(..) => return Err(WRONG),
            GeneralName::OtherName(..)
            | GeneralName::X400Address(_)
            | GeneralName::DirectoryName(_)
            | GeneralName::EDIPartyName(_)
            | GeneralName::RegisteredID(_) => {}
        }
    }
    Ok(names)
}

/// Converts the bytes of a subject alternative name to an IP address.
pub(crate) fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

impl fmt::Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Purpose::Client => "clients (clientAuth)",
            Purpose::Server => "servers (serverAuth)",
        })
    }
}
