//! The files of the live page below `/ui/`, and the rules for its calls below `/ui/api/`.
//!
//! Unlike the gateway below `/v3/`, these calls are only for the page itself, whatever `--cors`
//! says. Their answers have no CORS headers, so other pages cannot read them. They must have the
//! type `application/json`, which a browser does not send for another page without permission.

use bytes::Bytes;
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;

use super::page;

/// Beginning of the paths of calls.
pub(crate) const CALLS: &str = "/ui/api/";

/// The page may load only from this member, and cannot turn a text into markup or a script.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src 'self'; frame-src 'self'; frame-ancestors 'self'; \
                      base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'";

const OFF: &str = "The live page is off. To turn it on, start this member with --ui, or set \
                   spec.ui: true in its RaftCluster.";

/// Returns the media type and the content of the file with this path below `/ui/`.
pub type Files = fn(&str) -> Option<(&'static str, &'static str)>;

/// Returns whether a path belongs to the live page.
pub(crate) fn has(path: &str) -> bool {
    path == "/ui" || path.starts_with("/ui/")
}

/// Returns the headers of all answers.
pub(crate) fn headers() -> HeaderMap {
    let headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
        (CACHE_CONTROL, "no-store"),
    ];
    headers.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}

/// Answers a request. Returns `None` for a call that may go to the gateway.
pub(super) fn answer<B>(
    files: Option<Files>,
    request: &Request<B>,
) -> Option<Response<Full<Bytes>>> {
    let path = request.uri().path();
    let mut answer = match files {
        None => page::error(StatusCode::NOT_FOUND, OFF),
        Some(_) if path.starts_with(CALLS) && is_from_the_page(request.headers()) => return None,
        Some(_) if path.starts_with(CALLS) => page::error(
            StatusCode::FORBIDDEN,
            "This path serves only the member's own page, with the type application/json.",
        ),
        Some(_) if ![Method::GET, Method::HEAD].contains(request.method()) => {
            page::method_not_allowed()
        }
        Some(files) => match path.strip_prefix("/ui/").map(files) {
            Some(Some(found)) => file(found),
            Some(None) => page::not_found(),
            None => redirect(),
        },
    };
    answer.headers_mut().extend(headers());
    Some(answer)
}

fn is_from_the_page(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json")
        && headers.get("sec-fetch-site").is_none_or(|site| site == "same-origin")
}

fn file((kind, content): (&'static str, &'static str)) -> Response<Full<Bytes>> {
    let mut file = Response::new(Full::new(Bytes::from_static(content.as_bytes())));
    file.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    file
}

/// Leads from `/ui` to `/ui/`. The address is relative, so it also works behind a proxy.
fn redirect() -> Response<Full<Bytes>> {
    let mut page = page::text(StatusCode::FOUND, "The page is at /ui/.\n".to_owned());
    page.headers_mut().insert(LOCATION, HeaderValue::from_static("ui/"));
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: Files = |path| path.is_empty().then_some(("text/html", "page"));
    const JSON: (&str, &str) = ("content-type", "application/json");

    fn status(files: Option<Files>, line: &str, headers: &[(&str, &str)]) -> Option<u16> {
        let (method, path) = line.split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let answer = answer(files, &request.body(()).unwrap())?;
        assert_eq!(answer.headers()[CONTENT_SECURITY_POLICY], POLICY);
        Some(answer.status().as_u16())
    }

    #[test]
    fn files_and_calls_are_served_only_if_the_page_is_on() {
        for (line, on) in [
            ("GET /ui", Some(302)),
            ("GET /ui/", Some(200)),
            ("GET /ui/other", Some(404)),
            ("POST /ui/", Some(405)),
            ("POST /ui/api/keys", None),
        ] {
            assert_eq!(status(Some(FILES), line, &[JSON]), on, "{line}");
            assert_eq!(status(None, line, &[JSON]), Some(404), "{line}");
        }
    }

    #[test]
    fn calls_of_other_pages_are_refused() {
        let call = |headers: &[_]| status(Some(FILES), "POST /ui/api/keys", headers);
        assert_eq!(call(&[JSON, ("sec-fetch-site", "same-origin")]), None);
        assert_eq!(call(&[JSON, ("sec-fetch-site", "same-site")]), Some(403));
        assert_eq!(call(&[JSON, ("sec-fetch-site", "cross-site")]), Some(403));
        assert_eq!(call(&[("content-type", "text/plain")]), Some(403));
        assert_eq!(call(&[]), Some(403));
        assert_eq!(status(Some(FILES), "OPTIONS /ui/api/keys", &[]), Some(403));
    }
}
