//! The name and address of a machine.

use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

use settings::Url;

const CLIENT_PORT: u16 = 2379;

/// A machine. Its member listens for other members at the port after that for clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) struct Machine {
    pub(super) name: String,
    /// An IP address without brackets, or a name in DNS.
    pub(super) host: String,
    port: u16,
}

/// Checks a name of a machine or a user, which is also that of a directory.
pub(super) fn name(text: &str) -> Result<String, &'static str> {
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c));
    let begins_well = text.starts_with(|c: char| c.is_ascii_alphanumeric());
    (is_plain && begins_well && text.len() <= 56)
        .then(|| text.to_owned())
        .ok_or("a name has up to 56 letters, digits and -_.@, and begins with a letter or digit")
}

/// Checks an IP address or a name in DNS, and returns its usual form.
pub(super) fn host(text: &str) -> Result<String, &'static str> {
    let is_label = |it: &str| {
        it.starts_with(|c: char| c.is_ascii_alphanumeric())
            && it.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let is_name = text.split('.').all(is_label) && text.contains(char::is_alphabetic);
    match text.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) if !ip.is_unspecified() => Ok(ip.to_string()),
        Err(_) if is_name => Ok(text.to_ascii_lowercase()),
        Ok(_) | Err(_) => Err("expected a name or an address without a port, like db.example.com"),
    }
}

impl FromStr for Machine {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Machine, Self::Err> {
        let expected = "expected a name and an address that others can reach, like m1=10.0.0.1";
        let (own, address) = text.trim().split_once('=').ok_or(expected)?;
        let is_bare = address.ends_with(']') || address.parse::<Ipv6Addr>().is_ok();
        let (host, port) = match address.rsplit_once(':').filter(|_| !is_bare) {
            Some((host, port)) => (host, port.parse().map_err(|_| expected)?),
            None => (address, CLIENT_PORT),
        };
        let host = self::host(host).map_err(|_| expected)?;
        (1..u16::MAX)
            .contains(&port)
            .then_some(Machine { name: name(own)?, host, port })
            .ok_or(expected)
    }
}

fn url(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("https://[{host}]:{port}")
    } else {
        format!("https://{host}:{port}")
    }
}

impl Machine {
    pub(super) fn of_peer(own: &str, peer: &Url) -> Option<Machine> {
        Some(Machine {
            name: name(own).ok()?,
            host: peer.host().to_owned(),
            port: peer.port().checked_sub(1)?,
        })
    }

    pub(super) fn client_url(&self) -> String {
        url(&self.host, self.port)
    }

    pub(super) fn peer_url(&self) -> String {
        url(&self.host, self.port + 1)
    }

    /// Returns where it listens for clients and for members. Only an IP address can be bound.
    pub(super) fn listen_urls(&self) -> [String; 2] {
        let is_bound = self.host.parse::<IpAddr>().is_ok() || self.host == "localhost";
        [self.port, self.port + 1]
            .map(|port| url(if is_bound { &self.host } else { "0.0.0.0" }, port))
    }

    /// Returns whether two machines share a name or a port.
    pub(super) fn collides_with(&self, other: &Machine) -> bool {
        self.name.eq_ignore_ascii_case(&other.name)
            || (self.host == other.host && self.port.abs_diff(other.port) < 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_all_usual_forms_and_nothing_else() {
        let peer = |text: &str| text.parse::<Machine>().map(|machine| machine.peer_url());
        for (text, url) in [
            ("m=10.0.0.1", "https://10.0.0.1:2380"),
            ("m=DB.example.com:7", "https://db.example.com:8"),
            ("m=fd00::1", "https://[fd00::1]:2380"),
            ("m=[fd00::1]:7", "https://[fd00::1]:8"),
        ] {
            assert_eq!(peer(text).as_deref(), Ok(url));
        }
        for text in
            ["m", "../m=a", "m=", "m=0.0.0.0", "m=10.0.0.300", "m=http://a:1", "m=a;b", "m=a:65535"]
        {
            assert!(peer(text).is_err(), "{text}");
        }
    }
}
