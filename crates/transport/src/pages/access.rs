//! Restricts HTTP requests by host and origin (`--host-whitelist`, `--cors`), by etcd's rules.
//!
//! A malicious page can make a browser send requests to this member under the page's own host name,
//! if that name resolves to the member's address (DNS rebinding, CVE-2018-5702). The browser then
//! lets the page read the answers. TLS prevents this, because the certificate does not match the
//! name.

use bytes::Bytes;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, HOST,
    ORIGIN,
};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use settings::{AllowList, HttpSecurity};
use tracing::warn;

use super::page;

/// Transport of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// Plaintext.
    Plain,
    /// TLS.
    Tls,
}

/// Hosts whose requests are answered, and origins that may read the answers.
#[derive(Clone, Debug)]
pub(super) struct Access {
    hosts: AllowList,
    origins: AllowList,
}

impl Access {
    pub(super) fn new(security: &HttpSecurity) -> Access {
        Access { hosts: security.host_whitelist.clone(), origins: security.cors.clone() }
    }

    /// Allows everything.
    pub(super) fn all() -> Access {
        Access { hosts: AllowList::All, origins: AllowList::All }
    }

    /// Returns an answer for requests that get no page: those for other hosts, and CORS preflight
    /// requests. Returns `None` for all others.
    pub(super) fn answer<B>(
        &self,
        request: &Request<B>,
        channel: Channel,
    ) -> Option<Response<Full<Bytes>>> {
        let host = host(request);
        if channel == Channel::Plain && !self.hosts.allows(host) {
            warn!(host, "request refused: host is not in --host-whitelist");
            let reason = format!(
                "The host {host:?} of this request is not in --host-whitelist. Add it there, or \
                 use TLS, with which the host is not checked. The check prevents DNS rebinding \
                 (CVE-2018-5702)."
            );
            return Some(page::error(StatusCode::MISDIRECTED_REQUEST, &reason));
        }
        (request.method() == Method::OPTIONS).then(Response::default)
    }

    /// Returns the CORS headers that let a browser pass the answer to a page of another origin.
    pub(super) fn headers<B>(&self, request: &Request<B>) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let origin = match (&self.origins, request.headers().get(ORIGIN)) {
            (AllowList::All, _) => HeaderValue::from_static("*"),
            (AllowList::Only(_), Some(origin))
                if origin.to_str().is_ok_and(|origin| self.origins.allows(origin)) =>
            {
                origin.clone()
            }
            (AllowList::Only(_), _) => return headers,
        };
        let methods = HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE");
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, methods);
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        let names = HeaderValue::from_static("accept, content-type, authorization");
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, names);
        headers
    }
}

/// Returns the host of a request, without the port.
fn host<B>(request: &Request<B>) -> &str {
    let header = || request.headers().get(HOST).and_then(|host| host.to_str().ok());
    let host = request.uri().authority().map(|authority| authority.as_str()).or_else(header);
    let host = host.unwrap_or_default();
    let host = host.rsplit_once('@').map_or(host, |(_, host)| host);
    match host.strip_prefix('[').and_then(|host| host.split_once("]:")) {
        Some((v6, _port)) => v6,
        None if host.starts_with('[') => host,
        None => host.split_once(':').map_or(host, |(host, _port)| host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: Method, headers: &[(&str, &str)]) -> Request<()> {
        let mut request = Request::builder().method(method).uri("/health");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).unwrap()
    }

    fn only(items: &[&str]) -> AllowList {
        AllowList::Only(items.iter().map(|&item| item.to_owned()).collect())
    }

    #[test]
    fn only_hosts_of_the_list_are_answered_in_plaintext() {
        let access = Access { hosts: only(&["a.org", "::1"]), ..Access::all() };
        for (host, is_allowed) in [
            ("a.org", true),
            ("a.org:2379", true),
            ("[::1]:2379", true),
            ("b.org", false),
            ("a.org.b.org:2379", false),
            ("127.0.0.1:2379", false),
            ("", false),
        ] {
            let request = request(Method::GET, &[("host", host)]);
            let refusal = access.answer(&request, Channel::Plain);
            assert_eq!(refusal.is_none(), is_allowed, "{host}");
            if let Some(refusal) = refusal {
                assert_eq!(refusal.status(), StatusCode::MISDIRECTED_REQUEST);
            }
            assert!(access.answer(&request, Channel::Tls).is_none(), "{host}");
        }
        let refusal = access.answer(&request(Method::GET, &[]), Channel::Plain);
        assert!(refusal.is_some(), "a request without a host is refused");
    }

    #[test]
    fn only_listed_origins_get_cors_headers() {
        let asked = |access: &Access, headers: &[(&str, &str)]| {
            let headers = access.headers(&request(Method::GET, headers));
            headers.get(ACCESS_CONTROL_ALLOW_ORIGIN).map(|value| value.to_str().unwrap().to_owned())
        };
        let origin = [("origin", "https://a.org")];
        assert_eq!(asked(&Access::all(), &origin).as_deref(), Some("*"));
        assert_eq!(asked(&Access::all(), &[]).as_deref(), Some("*"));
        let access = Access { origins: only(&["https://a.org"]), ..Access::all() };
        assert_eq!(asked(&access, &origin).as_deref(), Some("https://a.org"));
        assert_eq!(asked(&access, &[("origin", "https://b.org")]), None);
        assert_eq!(asked(&access, &[]), None);
        let answer = access.answer(&request(Method::OPTIONS, &origin), Channel::Plain).unwrap();
        assert_eq!(answer.status(), StatusCode::OK);
    }
}
