//! Name constraints of CAs, by the rules of Go's `crypto/x509`.

use std::net::IpAddr;

use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints as Parsed};

/// Subject alternative names of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Names {
    pub(crate) hosts: Vec<String>,
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) emails: Vec<String>,
    pub(crate) uris: Vec<String>,
}

/// Names that a CA may sign.
#[derive(Clone, Debug, Default)]
pub(crate) struct NameConstraints {
    permitted: Subtrees,
    excluded: Subtrees,
    /// Whether there are constraints on other types of names, which are not checked.
    pub(crate) has_others: bool,
}

/// Constraints by type of name. An empty list does not constrain that type.
#[derive(Clone, Debug, Default)]
struct Subtrees {
    hosts: Vec<String>,
    networks: Vec<Network>,
    emails: Vec<String>,
    uri_hosts: Vec<String>,
}

/// A range of IP addresses: address and mask, of 4 or 16 bytes each.
#[derive(Clone, Debug)]
struct Network {
    address: Vec<u8>,
    mask: Vec<u8>,
}

/// Whether a constraint permits or excludes names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Permitted,
    Excluded,
}

impl NameConstraints {
    /// Parses the extension. Returns `None` if it is malformed.
    pub(crate) fn read(parsed: &Parsed<'_>) -> Option<NameConstraints> {
        let mut has_others = false;
        let mut read = |subtrees: &Option<Vec<GeneralSubtree<'_>>>| {
            let mut found = Subtrees::default();
            for subtree in subtrees.iter().flatten() {
                match &subtree.base {
                    GeneralName::DNSName(host) => found.hosts.push(valid(host)?),
                    GeneralName::URI(host) if host.parse::<IpAddr>().is_err() => {
                        found.uri_hosts.push(valid(host)?);
                    }
                    GeneralName::RFC822Name(email) => {
                        valid(email.rsplit('@').next()?)?;
                        found.emails.push((*email).to_owned());
                    }
                    GeneralName::IPAddress(bytes) => found.networks.push(Network::read(bytes)?),
                    GeneralName::URI(_) | GeneralName::Invalid(..) => return None,
                    GeneralName::OtherName(..)
                    | GeneralName::X400Address(_)
                    | GeneralName::DirectoryName(_)
                    | GeneralName::EDIPartyName(_)
                    | GeneralName::RegisteredID(_) => has_others = true,
                }
            }
            Some(found)
        };
        let permitted = read(&parsed.permitted_subtrees)?;
        let excluded = read(&parsed.excluded_subtrees)?;
        Some(NameConstraints { permitted, excluded, has_others })
    }

    /// Returns the first name that the CA may not sign.
    pub(crate) fn violation(&self, names: &Names) -> Option<String> {
        let is_address_bad = |address: &&IpAddr| {
            let holds = |networks: &[Network]| networks.iter().any(|net| net.holds(**address));
            let permitted = &self.permitted.networks;
            !permitted.is_empty() && !holds(permitted) || holds(&self.excluded.networks)
        };
        if let Some(address) = names.addresses.iter().find(is_address_bad) {
            return Some(address.to_string());
        }
        let is_host_bad = |host: &str, permitted: &[String], excluded: &[String]| {
            valid(host).is_none()
                || !permitted.is_empty() && !matches_any(host, permitted, Kind::Permitted)
                || matches_any(host, excluded, Kind::Excluded)
        };
        let (permitted, excluded) = (&self.permitted, &self.excluded);
        let host = names.hosts.iter().find(|h| is_host_bad(h, &permitted.hosts, &excluded.hosts));
        let uri = names.uris.iter().find(|uri| match uri_host(uri) {
            Some(host) => is_host_bad(host, &permitted.uri_hosts, &excluded.uri_hosts),
            None => true,
        });
        let email = names.emails.iter().find(|email| self.is_email_bad(email));
        host.or(uri).or(email).cloned()
    }

    fn is_email_bad(&self, email: &str) -> bool {
        // A quoted local part could contain another `@`.
        let parts = email
            .rsplit_once('@')
            .filter(|(name, _)| !name.is_empty() && !name.contains(['"', '\\', '@', ' ']));
        let Some((name, host)) = parts.filter(|(_, host)| valid(host).is_some()) else {
            return true;
        };
        let holds = |constraints: &[String], kind| {
            constraints.iter().any(|constraint| match constraint.rsplit_once('@') {
                Some((known, at)) => known == name && at.eq_ignore_ascii_case(host),
                None => matches_any(host, std::slice::from_ref(constraint), kind),
            })
        };
        let permitted = &self.permitted.emails;
        !permitted.is_empty() && !holds(permitted, Kind::Permitted)
            || holds(&self.excluded.emails, Kind::Excluded)
    }
}

impl Network {
    fn read(bytes: &[u8]) -> Option<Network> {
        if !matches!(bytes.len(), 8 | 32) {
            return None;
        }
        let (address, mask) = bytes.split_at(bytes.len() / 2);
        let ones: u32 = mask.iter().map(|byte| byte.leading_ones()).sum();
        let all_ones: u32 = mask.iter().map(|byte| byte.count_ones()).sum();
        let first_zero = mask.iter().position(|byte| *byte != 0xff).unwrap_or(mask.len());
        let is_prefix = ones == all_ones && mask.iter().skip(first_zero + 1).all(|byte| *byte == 0);
        is_prefix.then(|| Network { address: address.to_vec(), mask: mask.to_vec() })
    }

    fn holds(&self, address: IpAddr) -> bool {
        let bytes = match address {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        bytes.len() == self.address.len()
            && bytes
                .iter()
                .zip(&self.address)
                .zip(&self.mask)
                .all(|((byte, expected), mask)| byte & mask == expected & mask)
    }
}

/// Returns a host or a constraint, unless it is malformed.
fn valid(host: &str) -> Option<String> {
    let labels = host.strip_prefix('.').unwrap_or(host);
    let is_valid = host.is_empty()
        || labels.split('.').all(|label| !label.is_empty())
            && host.bytes().all(|byte| byte.is_ascii_graphic());
    is_valid.then(|| host.to_owned())
}

/// Returns whether a host equals one of the constraints or is below one. A constraint that begins
/// with a dot matches only hosts below it. An empty constraint matches every host.
fn matches_any(host: &str, constraints: &[String], kind: Kind) -> bool {
    let host = host.to_ascii_lowercase();
    constraints.iter().any(|constraint| {
        let constraint = constraint.to_ascii_lowercase();
        let is_below = host.strip_suffix(&constraint).is_some_and(|rest| {
            rest.is_empty()
                || constraint.is_empty()
                || constraint.starts_with('.')
                || rest.ends_with('.')
        });
        // `*.example.com` includes `a.example.com`, which may be excluded.
        let covers = |wildcard: &str| {
            constraint.split_once('.').is_some_and(|(_, parent)| parent == wildcard)
        };
        is_below || kind == Kind::Excluded && host.strip_prefix("*.").is_some_and(covers)
    })
}

/// Returns the host of a URI; `None` if it has none or an IP address, to which no constraint
/// applies.
fn uri_host(uri: &str) -> Option<&str> {
    let (_, rest) = uri.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?;
    let host = host.rsplit_once(':').map_or(host, |(host, _)| host);
    (!host.is_empty() && !host.starts_with('[') && host.parse::<IpAddr>().is_err()).then_some(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|&text| text.to_owned()).collect()
    }

    fn constraints(permitted: &[&str], excluded: &[&str]) -> NameConstraints {
        let subtrees = |names: &[&str]| Subtrees {
            hosts: texts(names),
            emails: texts(names),
            uri_hosts: texts(names),
            networks: Vec::new(),
        };
        let (permitted, excluded) = (subtrees(permitted), subtrees(excluded));
        NameConstraints { permitted, excluded, has_others: false }
    }

    #[test]
    fn hosts_are_compared_by_labels() {
        for (permitted, excluded, host, is_allowed) in [
            (&["example.com"][..], &[][..], "example.com", true),
            (&["example.com"], &[], "a.B.Example.com", true),
            (&["example.com"], &[], "*.example.com", true),
            (&["example.com"], &[], "badexample.com", false),
            (&[".example.com"], &[], "example.com", false),
            (&[".example.com"], &[], "a.example.com", true),
            (&["a.org", "b.org"], &[], "b.org", true),
            (&[], &["a.example.com"], "example.com", true),
            (&[], &["a.example.com"], "b.a.example.com", false),
            (&[], &["a.example.com"], "*.example.com", false),
            (&[], &[""], "example.com", false),
            (&["example.com"], &[], "example.com.", false),
        ] {
            let names = Names { hosts: texts(&[host]), ..Names::default() };
            let violation = constraints(permitted, excluded).violation(&names);
            assert_eq!(violation.is_none(), is_allowed, "{permitted:?} {excluded:?} {host}");
        }
    }

    #[test]
    fn emails_and_uris_are_compared_by_host() {
        let constraints = constraints(&["example.com", "root@a.org"], &["bad.example.com"]);
        for (name, is_allowed) in [
            ("alice@example.com", true),
            ("alice@bad.example.com", false),
            ("root@A.org", true),
            ("alice@a.org", false),
            ("\"a@b\"@example.com", false),
            ("spiffe://example.com/member", true),
            ("https://user@example.com:80/x", true),
            ("https://bad.example.com", false),
            ("https://10.0.0.1/", false),
            ("urn:example.com", false),
        ] {
            let mut names = Names::default();
            let list = if name.contains(':') { &mut names.uris } else { &mut names.emails };
            list.push(name.to_owned());
            assert_eq!(constraints.violation(&names).is_none(), is_allowed, "{name}");
        }
    }

    #[test]
    fn addresses_are_compared_within_their_family() {
        let mut constraints = NameConstraints::default();
        constraints.permitted.networks.push(Network::read(&[10, 0, 0, 0, 255, 128, 0, 0]).unwrap());
        for (address, is_allowed) in [("10.1.2.3", true), ("10.128.0.1", false), ("::1", false)] {
            let names = Names { addresses: vec![address.parse().unwrap()], ..Names::default() };
            assert_eq!(constraints.violation(&names).is_none(), is_allowed, "{address}");
        }
        for mask in [[255, 0, 255, 0], [0, 255, 0, 0], [253, 0, 0, 0]] {
            assert!(Network::read(&[&[10, 0, 0, 0], &mask[..]].concat()).is_none(), "{mask:?}");
        }
    }
}
