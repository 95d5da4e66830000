//! Chooses the proxy for a URL from the environment.

use std::net::{IpAddr, Ipv4Addr};

use http::Uri;
use http::uri::Scheme;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

/// The values of `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. They may contain passwords.
pub(super) struct Proxies {
    https: String,
    http: String,
    exceptions: String,
}

/// A variable names no usable proxy. The message leaves out the value, which may hold a password.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "{0} is not the URL of a proxy: write http://HOST:PORT or https://HOST:PORT, and \
     percent-encode `/`, `?`, `#` and `@` in a user or password"
)]
pub(super) struct InvalidProxy(&'static str);

impl Proxies {
    /// Reads the variables, in upper or lower case. `variable` returns the value of one.
    pub(super) fn of(variable: impl Fn(&str) -> Option<String>) -> Proxies {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let value =
            |name: &str| set(name).or_else(|| set(&name.to_lowercase())).unwrap_or_default();
        Proxies {
            https: value("HTTPS_PROXY"),
            http: value("HTTP_PROXY"),
            exceptions: value("NO_PROXY"),
        }
    }

    /// Returns the proxy for a URL, if it has one.
    pub(super) fn to(&self, uri: &Uri) -> Result<Option<Intercept>, InvalidProxy> {
        let (variable, proxy, port) = match uri.scheme() == Some(&Scheme::HTTPS) {
            true => ("HTTPS_PROXY", self.https.trim(), 443),
            false => ("HTTP_PROXY", self.http.trim(), 80),
        };
        let port = uri.port_u16().unwrap_or(port);
        if proxy.is_empty() || is_local(host(uri)) || self.is_exception(uri, port) {
            return Ok(None);
        }
        let found = Matcher::builder().all(proxy).build().intercept(uri);
        found.filter(|_| is_well_formed(proxy)).map(Some).ok_or(InvalidProxy(variable))
    }

    /// Returns whether `NO_PROXY` lists a server. The library compares names and networks; `*`,
    /// `*.name` and ports are handled here.
    fn is_exception(&self, uri: &Uri, port: u16) -> bool {
        let port = format!(":{port}");
        self.exceptions.split(',').map(str::trim).any(|entry| {
            let is_address = entry.parse::<IpAddr>().is_ok();
            let name = entry.strip_suffix(&port).filter(|_| !is_address).unwrap_or(entry);
            let others = Matcher::builder().all("http://proxy.invalid");
            let others = others.no(name.trim_matches(['*', '[', ']'])).build();
            name == "*" || others.intercept(uri).is_none()
        })
    }
}

impl std::fmt::Debug for Proxies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}

/// Returns whether a proxy's URL can be read in only one way. The library would take a part of an
/// unencoded password for the host.
fn is_well_formed(proxy: &str) -> bool {
    let (scheme, rest) = proxy.split_once("://").unwrap_or(("http", proxy));
    let authority = rest.strip_suffix('/').unwrap_or(rest);
    let server = authority.split_once('@').map_or(authority, |(_, server)| server);
    let after_address = server.rsplit(']').next().unwrap_or(server);
    let port = after_address.split_once(':').map(|(_, port)| port);
    ["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known))
        && !authority.contains(['/', '?', '#'])
        && !server.contains('@')
        && port.is_none_or(|port| port.parse::<u16>().is_ok())
}

/// Returns whether a host is this machine, or the service that hands it its platform's credentials.
/// A proxy would reach its own instead.
fn is_local(host: &str) -> bool {
    match host.parse() {
        Ok(IpAddr::V4(address)) => address == Ipv4Addr::LOCALHOST || address.is_link_local(),
        Ok(IpAddr::V6(address)) => {
            address.is_loopback()
                || address.is_unicast_link_local()
                || address.segments()[..2] == [0xfd00, 0xec2]
        }
        Err(_) => ["localhost", "metadata.google.internal"]
            .iter()
            .any(|name| host.eq_ignore_ascii_case(name)),
    }
}

/// Returns the host of a URL, without the brackets of an IPv6 address.
pub(super) fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}
