//! The head of a request, and the rules for its fields (RFC 9113 §8.2 and §8.3).

use std::sync::Arc;
use std::time::Duration;

use http::header::{CONTENT_LENGTH, HeaderName, HeaderValue};
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderMap, Method, Request, Uri, Version};

/// The field that is dropped, because it would make each head differ from all others.
pub(crate) const TIMEOUT: &[u8] = b"grpc-timeout";

/// Fields that belong to HTTP/1.
const FORBIDDEN: [&[u8]; 5] =
    [b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade"];

/// Stands for an authority that is not a host and a port. No real host has this name.
const INVALID_AUTHORITY: &str = "invalid";

/// Number of heads that a connection remembers.
const RECENT_MAX: usize = 6;

/// Maximum length of the fields of a head that is remembered, in bytes.
const RECENT_BYTES_MAX: usize = 4096;

/// The method, URI and headers of a request.
#[derive(Debug)]
pub struct Head {
    /// The method.
    pub method: Method,
    /// The URI. It has a scheme only if it has an authority.
    pub uri: Uri,
    /// The headers.
    pub headers: HeaderMap,
    /// The announced length of the body.
    pub(crate) content_length: Option<u64>,
}

/// Decoded fields that are not checked yet: for each, two lengths of four bytes, name and value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fields(Vec<u8>);

/// The heads that a client has sent last, the most recently used first.
#[derive(Debug, Default)]
pub(crate) struct RecentHeads(Vec<(Fields, Arc<Head>)>);

impl Fields {
    pub(crate) fn push(&mut self, name: &[u8], value: &[u8]) {
        let lens = (name.len() as u64) << 32 | value.len() as u64;
        self.0.extend_from_slice(&lens.to_le_bytes());
        self.0.extend_from_slice(name);
        self.0.extend_from_slice(value);
    }

    /// Removes all fields, and frees the memory of unusually long ones.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
        self.0.shrink_to(RECENT_BYTES_MAX);
    }

    /// Returns whether these fields may follow the body of a request.
    pub(crate) fn are_trailers(&self) -> bool {
        self.iter().all(|(name, value)| header(name, value).is_some())
    }

    fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || {
            let lens = u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?);
            let name = rest.split_off(..usize::try_from(lens >> 32).ok()?)?;
            Some((name, rest.split_off(..usize::try_from(lens & 0xffff_ffff).ok()?)?))
        })
    }
}

impl RecentHeads {
    /// Returns the head with these fields. `None` if the request is malformed.
    pub(crate) fn head(&mut self, fields: &Fields) -> Option<Arc<Head>> {
        if let Some(at) = self.0.iter().position(|(known, _)| known == fields) {
            self.0[..=at].rotate_right(1);
            return Some(Arc::clone(&self.0[0].1));
        }
        let head = Arc::new(Head::parse(fields)?);
        if fields.0.len() <= RECENT_BYTES_MAX {
            self.0.truncate(RECENT_MAX - 1);
            self.0.insert(0, (fields.clone(), Arc::clone(&head)));
        }
        Some(head)
    }
}

impl Head {
    fn parse(fields: &Fields) -> Option<Head> {
        const PSEUDO: [&[u8]; 4] = [b":method", b":scheme", b":authority", b":path"];
        let (mut pseudo, mut headers) = ([None; PSEUDO.len()], HeaderMap::new());
        for (name, value) in fields.iter() {
            match PSEUDO.iter().position(|pseudo| *pseudo == name) {
                Some(at) if headers.is_empty() && pseudo[at].is_none() => pseudo[at] = Some(value),
                Some(_) => return None,
                None => {
                    let (name, value) = header(name, value)?;
                    headers.try_append(name, value).ok()?;
                }
            }
        }
        let [method, scheme, authority, path] = pseudo;
        let method = Method::from_bytes(method?).ok()?;
        let uri = match (method == Method::CONNECT, scheme, path) {
            (true, None, None) => authority_of(authority?).into(),
            (false, Some(scheme), Some(path @ [_, ..])) => uri(scheme, authority, path)?,
            _ => return None,
        };
        let content_length = match headers.get(CONTENT_LENGTH) {
            Some(value) => Some(digits(value)?),
            None => None,
        };
        Some(Head { method, uri, headers, content_length })
    }

    /// Returns a request with a copy of this head.
    pub fn request<B>(&self, body: B) -> Request<B> {
        let mut request = Request::new(body);
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.uri.clone();
        *request.version_mut() = Version::HTTP_2;
        *request.headers_mut() = self.headers.clone();
        request
    }
}

/// Reads a value of `grpc-timeout`: a number and a unit. `None` if it is anything else.
pub fn parse_timeout(value: &[u8]) -> Option<Duration> {
    let (unit, number) = value.split_last()?;
    let unit = match unit {
        b'H' => Duration::from_secs(3600),
        b'M' => Duration::from_secs(60),
        b'S' => Duration::from_secs(1),
        b'm' => Duration::from_millis(1),
        b'u' => Duration::from_micros(1),
        b'n' => Duration::from_nanos(1),
        _ => return None,
    };
    unit.checked_mul(str::from_utf8(number).ok()?.parse().ok()?)
}

/// Returns whether a header may be sent over HTTP/2.
pub(crate) fn is_allowed(name: &[u8], value: &[u8]) -> bool {
    !FORBIDDEN.contains(&name) && (name != b"te" || value == b"trailers")
}

fn header(name: &[u8], value: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let header = (HeaderName::from_lowercase(name).ok()?, HeaderValue::from_bytes(value).ok()?);
    is_allowed(name, value).then_some(header)
}

fn authority_of(text: &[u8]) -> Authority {
    Authority::try_from(text).unwrap_or(Authority::from_static(INVALID_AUTHORITY))
}

fn uri(scheme: &[u8], authority: Option<&[u8]>, path: &[u8]) -> Option<Uri> {
    let (scheme, path) = (Scheme::try_from(scheme).ok()?, PathAndQuery::try_from(path).ok()?);
    let Some(authority) = authority.map(authority_of) else { return Some(path.into()) };
    Uri::builder().scheme(scheme).authority(authority).path_and_query(path).build().ok()
}

fn digits(value: &HeaderValue) -> Option<u64> {
    value.to_str().ok().filter(|text| !text.starts_with('+'))?.parse().ok()
}
