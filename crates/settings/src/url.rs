//! URLs of members: `http://host:port`, `unix:///path`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Scheme of a URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scheme {
    /// TCP without TLS.
    Http,
    /// TCP with TLS.
    Https,
    /// Unix domain socket without TLS.
    Unix,
    /// Unix domain socket with TLS.
    Unixs,
}

impl Scheme {
    /// Returns whether connections use TLS.
    #[must_use]
    pub fn is_tls(self) -> bool {
        match self {
            Scheme::Https | Scheme::Unixs => true,
            Scheme::Http | Scheme::Unix => false,
        }
    }

    /// Returns whether the address is a Unix domain socket.
    #[must_use]
    pub fn is_unix(self) -> bool {
        match self {
            Scheme::Unix | Scheme::Unixs => true,
            Scheme::Http | Scheme::Https => false,
        }
    }
}

/// A URL. It is compared, hashed into IDs and printed exactly as it was given, except that the
/// scheme is in lower case, as in etcd.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Url {
    text: String,
    scheme: Scheme,
    host: String,
    port: u16,
}

/// A description of valid URLs, which follows "expected" in the error message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{expected}")]
pub struct UrlError {
    expected: &'static str,
}

impl UrlError {
    /// Returns the description.
    #[must_use]
    pub fn expected(&self) -> &'static str {
        self.expected
    }
}

impl Url {
    /// Parses a URL.
    ///
    /// # Errors
    ///
    /// If the scheme is unknown, the port is missing or invalid, or anything follows the port.
    pub fn parse(text: &str) -> Result<Url, UrlError> {
        let expect = |expected| UrlError { expected };
        let text = text.trim();
        let (scheme, rest) =
            text.split_once(':').ok_or(expect("a URL such as http://host:port"))?;
        let scheme_text = scheme.to_ascii_lowercase();
        let scheme = match scheme_text.as_str() {
            "http" => Scheme::Http,
            "https" => Scheme::Https,
            "unix" => Scheme::Unix,
            "unixs" => Scheme::Unixs,
            _ => return Err(expect("a URL whose scheme is http, https, unix or unixs")),
        };
        let text = format!("{scheme_text}:{rest}");
        let after_slashes = rest.strip_prefix("//");
        if scheme.is_unix() {
            // Like in etcd, a host before the path is part of the socket's path.
            let host = after_slashes.unwrap_or(rest);
            if host.is_empty() {
                return Err(expect("a URL with the path of a socket, such as unix:///path"));
            }
            return Ok(Url { scheme, host: host.to_owned(), port: 0, text });
        }
        let authority = after_slashes.ok_or(expect("a URL of the form http://host:port"))?;
        if authority.contains('/') {
            return Err(expect("a URL without a path"));
        }
        if authority.contains(['?', '#', '@']) {
            return Err(expect("a URL with only a host and a port"));
        }
        let (host, port) = split_host_port(authority)
            .ok_or(expect("a URL whose address has the form host:port"))?;
        let port = port.parse().map_err(|_| expect("a URL with a port from 0 to 65535"))?;
        Ok(Url { scheme, host: host.to_owned(), port, text })
    }

    /// Parses a comma-separated list. Returns it sorted and deduplicated.
    ///
    /// # Errors
    ///
    /// If a URL is invalid, or the list is empty.
    pub fn parse_list(text: &str) -> Result<Vec<Url>, UrlError> {
        let mut urls = text.split(',').map(Url::parse).collect::<Result<Vec<_>, _>>()?;
        urls.sort();
        urls.dedup();
        Ok(urls)
    }

    /// Returns the URL as it was given, with its scheme in lower case.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the scheme.
    #[must_use]
    pub fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// Returns the host without brackets, or the path of a Unix domain socket. An empty host means
    /// all interfaces.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the port. Zero means any free port; it is also returned for Unix domain sockets.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the host's IP address, if the host is one.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        if self.scheme.is_unix() {
            return None;
        }
        self.host.parse().ok()
    }

    /// Returns the path of a Unix domain socket.
    #[must_use]
    pub fn socket_path(&self) -> Option<PathBuf> {
        self.scheme.is_unix().then(|| PathBuf::from(&self.host))
    }

    /// Returns `host:port`, with brackets around IPv6 addresses, or the path of a Unix domain
    /// socket.
    #[must_use]
    pub fn authority(&self) -> String {
        if self.scheme.is_unix() {
            return self.host.clone();
        }
        if self.host.contains(':') {
            return format!("[{}]:{}", self.host, self.port);
        }
        format!("{}:{}", self.host, self.port)
    }

    /// Returns the scheme and address in a form that is equal for all spellings of an IP address,
    /// such as `[::0001]:1` and `[::1]:1`.
    #[must_use]
    pub fn normalized(&self) -> (Scheme, String) {
        match self.ip() {
            Some(ip) => (self.scheme, SocketAddr::new(ip.to_canonical(), self.port).to_string()),
            None => (self.scheme, self.authority()),
        }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Joins URLs with commas.
#[must_use]
pub fn joined(urls: &[Url]) -> String {
    urls.iter().map(Url::as_str).collect::<Vec<_>>().join(",")
}

/// Splits `host:port` or `[host]:port`. A host with a colon needs brackets.
fn split_host_port(authority: &str) -> Option<(&str, &str)> {
    if let Some(rest) = authority.strip_prefix('[') {
        let (host, port) = rest.split_once(']')?;
        return Some((host, port.strip_prefix(':')?));
    }
    let (host, port) = authority.rsplit_once(':')?;
    (!host.contains(':')).then_some((host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_are_read_from_all_forms() {
        for (text, host, port, authority) in [
            ("http://localhost:2379", "localhost", 2379, "localhost:2379"),
            ("HTTPS://10.0.0.1:0", "10.0.0.1", 0, "10.0.0.1:0"),
            ("http://[::1]:80", "::1", 80, "[::1]:80"),
            ("http://:2379", "", 2379, ":2379"),
            (" http://a.b-c:1 ", "a.b-c", 1, "a.b-c:1"),
            ("unix:///tmp/a.sock", "/tmp/a.sock", 0, "/tmp/a.sock"),
            ("unix:/tmp/a.sock", "/tmp/a.sock", 0, "/tmp/a.sock"),
            ("unixs://localhost:7", "localhost:7", 0, "localhost:7"),
        ] {
            let url = Url::parse(text).unwrap();
            assert_eq!((url.host(), url.port()), (host, port), "{text}");
            assert_eq!(url.authority(), authority, "{text}");
        }
        assert_eq!(Url::parse("HTTP://A:1").unwrap().as_str(), "http://A:1");
    }

    #[test]
    fn invalid_urls_are_refused_with_the_expected_form() {
        for (text, expected) in [
            ("", "a URL such as http://host:port"),
            ("localhost", "a URL such as http://host:port"),
            ("localhost:2379", "a URL whose scheme is http, https, unix or unixs"),
            ("ftp://a:1", "a URL whose scheme is http, https, unix or unixs"),
            ("http:a:1", "a URL of the form http://host:port"),
            ("http://a", "a URL whose address has the form host:port"),
            ("http://::1:80", "a URL whose address has the form host:port"),
            ("http://a:1/", "a URL without a path"),
            ("http://a:1?x", "a URL with only a host and a port"),
            ("http://a:x", "a URL with a port from 0 to 65535"),
            ("http://a:65536", "a URL with a port from 0 to 65535"),
            ("unix://", "a URL with the path of a socket, such as unix:///path"),
        ] {
            assert_eq!(Url::parse(text).unwrap_err().expected(), expected, "{text}");
        }
    }

    #[test]
    fn list_is_sorted_and_has_each_address_once() {
        let urls = Url::parse_list("http://b:1,http://a:2,http://b:1").unwrap();
        assert_eq!(joined(&urls), "http://a:2,http://b:1");
    }

    #[test]
    fn spellings_of_one_address_are_equal_when_normalized() {
        let normalized = |text: &str| Url::parse(text).unwrap().normalized();
        assert_eq!(normalized("http://[::1]:1"), normalized("http://[0:0::1]:1"));
        assert_eq!(normalized("http://[::ffff:10.0.0.1]:1"), normalized("http://10.0.0.1:1"));
        assert_ne!(normalized("http://[::1]:1"), normalized("https://[::1]:1"));
        assert_ne!(normalized("http://a:1"), normalized("http://a:2"));
    }
}
