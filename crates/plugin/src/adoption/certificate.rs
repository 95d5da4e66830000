//! Judges whether clients of the source will accept the certificate of the new members.

use std::net::IpAddr;

use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

use super::Source;
use super::manifest::replicas;

/// What matters of a certificate.
pub(super) struct Certificate {
    /// DNS names in lower case, and IP addresses.
    pub(super) names: Vec<String>,
    /// The issuers of all certificates in its file.
    pub(super) issuers: Vec<String>,
    pub(super) is_for_both_sides: bool,
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    if let GeneralName::IPAddress(bytes) = name {
        let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
        return Some(v4.or(<[u8; 16]>::try_from(*bytes).map(IpAddr::from)).ok()?.to_string());
    }
    let GeneralName::DNSName(name) = name else { return None };
    Some(name.to_ascii_lowercase())
}

impl Certificate {
    pub(super) fn read(file: &[u8]) -> Option<Certificate> {
        let blocks: Vec<Pem> = Pem::iter_from_buffer(file).map_while(Result::ok).collect();
        let chain: Vec<_> = blocks.iter().filter_map(|pem| pem.parse_x509().ok()).collect();
        let names = chain.first()?.subject_alternative_name().ok()?;
        let usage = chain.first()?.extended_key_usage().ok()?.map(|usage| usage.value);
        Some(Certificate {
            names: names.iter().flat_map(|it| &it.value.general_names).filter_map(host).collect(),
            issuers: chain.iter().map(|it| it.issuer().to_string()).collect(),
            is_for_both_sides: usage.is_none_or(|it| it.any || (it.server_auth && it.client_auth)),
        })
    }

    pub(super) fn covers(&self, host: &str) -> bool {
        let any = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        self.names.iter().any(|name| name == host || Some(name) == any.as_ref())
    }

    /// Returns why the cluster `name` cannot show this certificate in the place of `old`.
    pub(super) fn flaw(
        &self,
        old: Option<&Certificate>,
        source: &Source,
        name: &str,
    ) -> Option<String> {
        let mut missing = needed_names(old, source, name);
        let peers = format!("{name}-peers.{}.svc", source.namespace());
        let has_each = (0..replicas(source)).all(|it| self.covers(&format!("{name}-{it}.{peers}")));
        missing.retain(|host| !(self.covers(host) || (has_each && host.ends_with(&peers))));
        let other = old.filter(|old| !old.issuers.iter().any(|it| self.issuers.contains(it)));
        if let Some(old) = other {
            Some(format!("is not issued by etcd's CA, {}", old.issuers.join(" or ")))
        } else if !missing.is_empty() {
            Some(format!("lacks the names {}", missing.join(", ")))
        } else {
            (!self.is_for_both_sides).then(|| "lacks the usage serverAuth or clientAuth".into())
        }
    }
}

/// Returns the old names and the new ones.
pub(super) fn needed_names(old: Option<&Certificate>, source: &Source, name: &str) -> Vec<String> {
    let namespace = source.namespace();
    let mut names = old.map(|old| old.names.clone()).unwrap_or_else(|| {
        let services = source.record().services.into_iter();
        services.map(|it| format!("{it}.{namespace}.svc")).chain(source.hosts()).collect()
    });
    names.retain(|name| !["localhost", "127.0.0.1", "::1"].contains(&name.as_str()));
    names.extend([format!("{name}.{namespace}.svc"), format!("*.{name}-peers.{namespace}.svc")]);
    names
}
