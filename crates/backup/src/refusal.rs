//! Errors of backup repositories, in words that stay the same as long as the cause does.
//!
//! The texts of the crate `object_store` contain durations, request IDs and whole XML documents.

use std::error::Error;

use backup_core::store::{Cause, StoreError};

/// Longest text of an answer that is repeated, in bytes.
const TEXT_BYTES_MAX: usize = 200;

/// How texts of answers that report an error begin.
const STATUS: [&str; 2] =
    ["Server returned non-2xx status code: ", "Server returned error response: "];

/// How Azure explains a refusal that a wrong clock has caused.
const OLD_DATE: &str = "Request date header too old";

/// Codes with which S3 and Azure refuse to read an archived file.
const ARCHIVED: [&str; 2] = ["InvalidObjectState", "BlobArchived"];

/// Parts of answers that have a known remedy. The first match wins.
const REMEDIES: [(&str, &str); 14] = [
    (ARCHIVED[0], "the file is archived: restore it from Glacier first"),
    (ARCHIVED[1], "the file is archived: rehydrate it first"),
    ("UnknownIssuer", "give the store's CA certificate with --backup-cacert"),
    ("407 Proxy", "put user and password into the URL of the proxy"),
    ("413 ", "let the store and its proxies take requests of 9 MB"),
    ("x-amz-checksum", "try --backup-checksums=false"),
    ("SecondLevelDomainForbidden", "try --backup-bucket-lookup=host"),
    ("PermanentRedirect", "set --backup-region to the region of the bucket"),
    ("NoSuchBucket", "check the bucket in the URL, and --backup-endpoint"),
    ("ContainerNotFound", "check the account and the container in the URL"),
    ("RequestTimeTooSkewed", "set the clock of this machine, or that of the store"),
    (OLD_DATE, "set the clock of this machine"),
    ("403 Forbidden", "check the credentials, and their rights for this path"),
    ("503 Service", "the store is overloaded or down; try again later"),
];

/// Codes with which stores refuse credentials by the status 400.
const DENIALS: [&str; 4] =
    ["ExpiredToken", "InvalidToken", "AuthorizationHeaderMalformed", "invalid_grant"];

/// Describes an error of an object store.
pub(crate) fn refusal(error: object_store::Error) -> StoreError {
    let mut cause: &dyn Error = &error;
    let text = loop {
        let text = cause.to_string();
        if let Some(answer) = STATUS.iter().find_map(|begin| text.strip_prefix(begin)) {
            break summary(answer);
        }
        match cause.source() {
            Some(deeper) => cause = deeper,
            None => break shortened(&text),
        }
    };
    // The library sorts only some errors by their status, and not those of listings.
    let is_denied = matches!(
        error,
        object_store::Error::PermissionDenied { .. } | object_store::Error::Unauthenticated { .. }
    ) || ["401 ", "403 "].iter().any(|status| text.starts_with(status))
        || DENIALS.iter().any(|code| text.contains(code));
    let is_missing =
        matches!(error, object_store::Error::NotFound { .. }) && !text.contains("NoSuchBucket");
    let cause = match (is_denied, is_missing) {
        // S3 sends the status of a denial with it.
        _ if ARCHIVED.iter().any(|code| text.contains(code)) => Cause::Archived,
        (true, _) => Cause::Denied,
        (false, true) => Cause::Missing,
        (false, false) => Cause::Other,
    };
    StoreError { cause, text: with_remedy(text) }
}

fn with_remedy(text: String) -> String {
    match REMEDIES.iter().find(|(code, _)| text.contains(code)) {
        Some((_, remedy)) => format!("{text} ({remedy})"),
        None => text,
    }
}

/// Returns the status, code and message of an answer.
fn summary(answer: &str) -> String {
    let (status, body) = answer.split_once(": ").unwrap_or(("", answer));
    let element = |name: &str| {
        let (_, rest) = body.split_once(&format!("<{name}>"))?;
        let (text, _) = rest.split_once(&format!("</{name}>"))?;
        // Azure adds the number of the request and the time.
        text.lines().next()
    };
    let in_json = || {
        let json: serde_json::Value = serde_json::from_str(body).ok()?;
        Some(json.pointer("/error/message")?.as_str()?.to_owned())
    };
    // Azure's other details can contain the signature of the request.
    let detail = element("AuthenticationErrorDetail").filter(|detail| detail.starts_with(OLD_DATE));
    let said = match (element("Code"), detail.or_else(|| element("Message"))) {
        (Some(code), Some(message)) => format!("{code}: {message}"),
        (Some(text), None) | (None, Some(text)) => text.to_owned(),
        (None, None) => in_json().unwrap_or_else(|| body.lines().next().unwrap_or("").to_owned()),
    };
    let parts: Vec<&str> =
        [status, said.as_str()].into_iter().filter(|part| !part.is_empty()).collect();
    shortened(&parts.join(": "))
}

fn shortened(text: &str) -> String {
    let text = text.trim_end_matches(['.', ' ', '\n']);
    match text.char_indices().find(|(at, _)| *at >= TEXT_BYTES_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_clock_is_not_blamed_on_the_credentials() {
        let advice = |code| with_remedy(format!("403 Forbidden: {code}"));
        assert!(advice("RequestTimeTooSkewed").contains("set the clock"));
        assert!(advice("AccessDenied").contains("check the credentials"));

        let of_azure = |detail| {
            with_remedy(summary(&format!(
                "403 Forbidden: <Code>AuthenticationFailed</Code><Message>It failed.</Message>\
                 <AuthenticationErrorDetail>{detail}</AuthenticationErrorDetail>"
            )))
        };
        assert!(of_azure("Request date header too old: 'Fri'").contains("set the clock"));
        assert!(!of_azure("The MAC signature 'c2ln' differs").contains("c2ln"));
    }

    #[test]
    fn answers_are_summarised() {
        for (answer, text) in [
            (
                "403 Forbidden: <?xml?><Error><Code>AccessDenied</Code><Message>Access Denied.\
                 </Message><RequestId>1</RequestId></Error>",
                "403 Forbidden: AccessDenied: Access Denied",
            ),
            (
                "403 Forbidden: <Error><Code>A</Code><Message>b\nRequestId:1</Message></Error>",
                "403 Forbidden: A: b",
            ),
            (r#"404 Not Found: {"error":{"message":"no bucket"}}"#, "404 Not Found: no bucket"),
            ("500 Internal Server Error: ", "500 Internal Server Error"),
            ("502 Bad Gateway: a\nb", "502 Bad Gateway: a"),
        ] {
            assert_eq!(summary(answer), text);
        }
        assert_eq!(shortened(&"ä".repeat(200)), format!("{}…", "ä".repeat(100)));
    }
}
