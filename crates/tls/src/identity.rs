//! Names in a certificate.

use std::fmt;
use std::net::IpAddr;

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;

use crate::x509;

/// Names in a verified certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// Common name of the subject.
    pub common_name: Option<String>,
    /// Host names.
    pub host_names: Vec<String>,
    /// IP addresses.
    pub addresses: Vec<IpAddr>,
}

impl Identity {
    /// Reads the names of a certificate; `None` if it cannot be parsed.
    #[must_use]
    pub fn of(certificate: &CertificateDer<'_>) -> Option<Identity> {
        let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
        let mut identity = Identity {
            common_name: certificate
                .subject()
                .iter_common_name()
                .last()
                .and_then(|name| name.as_str().ok())
                .map(str::to_owned),
            ..Identity::default()
        };
        let names = certificate.subject_alternative_name().ok().flatten();
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            if let GeneralName::DNSName(name) = name {
                identity.host_names.push((*name).to_owned());
            }
            if let GeneralName::IPAddress(bytes) = name {
                identity.addresses.extend(x509::address(bytes));
            }
        }
        Some(identity)
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The names may contain any characters.
        let common_name = self.common_name.as_deref().unwrap_or_default();
        write!(f, "CN={}", common_name.escape_debug())?;
        for name in &self.host_names {
            write!(f, ", {}", name.escape_debug())?;
        }
        for address in &self.addresses {
            write!(f, ", {address}")?;
        }
        Ok(())
    }
}
