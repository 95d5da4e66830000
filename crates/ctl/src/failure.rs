//! Says why a command has failed, with the next step and the exit code.

use std::error::Error;
use std::io::{self, Write};

use anyhow::anyhow;
use etcd_api::Refusal;
use settings::{ConfigError, escaped};
use tonic::Status;

use crate::progress;

// The exit codes of etcdctl.
pub(crate) const FAILURE: u8 = 1;
pub(crate) const BAD_CONNECTION: u8 = 2;
pub(crate) const INVALID_INPUT: u8 = 3;
pub(crate) const BAD_FEATURE: u8 = 4;
pub(crate) const INTERRUPTED: u8 = 5;
pub(crate) const BAD_ARGUMENTS: u8 = 128;

/// An error with an exit code of its own.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct Exit {
    code: u8,
    /// Lines that are safe to print.
    text: String,
}

/// A write to this endpoint may have been executed. No other remedy applies.
#[derive(Debug, thiserror::Error)]
#[error(
    "the outcome of the write at {0} is unknown, so check whether it took effect before you repeat \
     it"
)]
pub(crate) struct UnknownOutcome(pub(crate) String);

/// A login has failed because no leader answers. No other remedy applies.
#[derive(Debug, thiserror::Error)]
#[error(
    "a login with a password needs a leader, and {0} has none; a client certificate (--cert and \
     --key) works without a leader, and `holdfast status` shows which members are running"
)]
pub(crate) struct LeaderlessLogin(pub(crate) String);

/// Returns an error that ends the program with `code`.
pub(crate) fn exit(code: u8, text: impl AsRef<str>) -> anyhow::Error {
    Exit { code, text: escaped(text.as_ref()).into_owned() }.into()
}

/// Returns an error about the command line, which has several lines.
pub(crate) fn usage(code: u8, text: String) -> anyhow::Error {
    Exit { code, text: Vec::from_iter(text.lines().map(escaped)).join("\n") }.into()
}

/// Returns a function that gives an error another exit code.
pub(crate) fn with_code(code: u8) -> impl Fn(anyhow::Error) -> anyhow::Error {
    move |error| exit(code, describe_all(error))
}

/// Replaces texts in an error, and keeps its exit code.
pub(crate) fn reworded(error: anyhow::Error, wording: &[(String, String)]) -> anyhow::Error {
    let before = format!("{error:#}");
    let text = wording.iter().fold(before.clone(), |text, (old, new)| text.replace(old, new));
    if text == before {
        return error;
    }
    usage(error.downcast_ref().map_or(FAILURE, |exit: &Exit| exit.code), text)
}

/// Prints an error to the standard error, and returns the exit code.
#[must_use]
pub fn report(program: &str, error: anyhow::Error) -> u8 {
    let (code, text) = match error.downcast::<Exit>() {
        Ok(Exit { code, text }) => (code, text),
        Err(error) => (
            error.downcast_ref().map_or(FAILURE, ConfigError::exit_status),
            escaped(&format!("{error:#}")).into_owned(),
        ),
    };
    // If the standard error fails, the exit code is all that is left.
    drop(writeln!(io::stderr(), "{program}: {text}"));
    code
}

/// Prints a line to the standard error.
pub fn note(text: &str) {
    // A note is no reason to stop.
    drop(progress::suspend(|| writeln!(io::stderr(), "{}", escaped(text))));
}

/// Returns an error with its causes and its remedy, as one line.
#[must_use]
pub fn describe_all(error: anyhow::Error) -> String {
    format!("{:#}", explained(error))
}

/// The next step for each refusal. etcd's texts do not name one.
const REMEDIES: [(Refusal, &str); 8] = [
    (
        Refusal::Unhealthy,
        "`holdfast check` reports the members that are down: start or remove them",
    ),
    (Refusal::UserNameEmpty, "authentication is on, so give --user"),
    (Refusal::AuthFailed, "check --user and --password"),
    (Refusal::InvalidAuthToken, "check --user or --operator-token-file, and try again"),
    (Refusal::PermissionDenied, "give a --user that has the permission, or the role root"),
    (Refusal::NoLeader, MAJORITY),
    (Refusal::Timeout, MAJORITY),
    (Refusal::NoSpace, "make room (see `holdfast usage`), then run `holdfast alarm disarm`"),
];

/// The same for the ends of the errors of TLS.
const TLS_REMEDIES: [(&str, &str); 8] = [
    ("UnknownCA", "the member refuses the client certificate: --cert is not from its CA"),
    ("DecryptError", "the member refuses the client certificate: another CA has signed --cert"),
    (
        "CertificateExpired",
        "the member refuses the client certificate: renew --cert, or correct the clocks",
    ),
    ("CertificateRevoked", "the member refuses the client certificate: --cert is revoked"),
    ("UnsupportedCertificate", "the member refuses the client certificate: it lacks clientAuth"),
    ("BadCertificate", "the member refuses the client certificate: its log says why"),
    ("UnknownIssuer", "give the members' CA certificate with --cacert"),
    ("CertificateRequired", "give a client certificate with --cert and --key"),
];

/// What begins the times in an error of TLS.
const UNIX_TIMES: &str = ": verification time ";

const MAJORITY: &str = "check with `holdfast status` that a majority of the members is running";

/// Returns an error in which the answers of members are plain text.
#[must_use]
pub fn explained(error: anyhow::Error) -> anyhow::Error {
    if let Some(login) = error.downcast_ref::<LeaderlessLogin>() {
        return anyhow!("{login}");
    }
    // The deepest cause is the most exact one.
    let remedy = error.chain().rev().find_map(remedy).filter(|_| !error.is::<UnknownOutcome>());
    if remedy.is_none() && !error.chain().any(<dyn Error>::is::<Status>) {
        return error;
    }
    let mut causes = Vec::from_iter(error.chain().map(describe));
    causes.dedup();
    anyhow!(causes.join(": ") + &remedy.map(|remedy| format!("; {remedy}")).unwrap_or_default())
}

fn describe(cause: &(dyn Error + 'static)) -> String {
    match cause.downcast_ref::<Status>() {
        Some(status) if status.message().is_empty() => status.code().to_string(),
        Some(status) => status.message().trim_start_matches("holdfast: ").to_owned(),
        None => without_unix_times(cause.to_string()),
    }
}

/// TLS describes a certificate that is not valid now by two UNIX times, and then their difference
/// in brackets. Keeps only that.
fn without_unix_times(text: String) -> String {
    match (text.split_once(UNIX_TIMES), text.rfind(" (")) {
        (Some((start, _)), Some(at)) => format!("{start}{}", &text[at..]),
        _ => text,
    }
}

/// Returns whether a call has failed as it does when it reaches a TLS port without TLS.
pub(crate) fn may_need_tls(status: &Status) -> bool {
    let mut causes = std::iter::successors(status.source(), |&cause| cause.source());
    status.message() == "connection error" && !causes.any(|it| it.to_string().contains("TLS"))
}

fn remedy(cause: &(dyn Error + 'static)) -> Option<&'static str> {
    if let Some(error) = cause.downcast_ref::<io::Error>() {
        let text = error.to_string();
        if text.contains(UNIX_TIMES) {
            return Some("check this machine's clock, and the dates of the member's certificate");
        }
        return TLS_REMEDIES.iter().find(|(end, _)| text.ends_with(end)).map(|(_, remedy)| *remedy);
    }
    let status = cause.downcast_ref::<Status>()?;
    if may_need_tls(status) {
        return Some("if the members use TLS, write https:// in --endpoints");
    }
    let found = REMEDIES.iter().find(|(refusal, _)| status.message().starts_with(refusal.text()));
    found.map(|(_, remedy)| *remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_of_a_member_is_plain_text_with_a_remedy() {
        let said = |error: anyhow::Error| format!("{:#}", explained(error.context("it failed")));
        assert_eq!(
            said(Status::invalid_argument(Refusal::UserNameEmpty.text()).into()),
            "it failed: etcdserver: user name is empty; authentication is on, so give --user"
        );
        assert_eq!(said(Status::not_found("holdfast: no a").into()), "it failed: no a");
        let unknown = io::Error::other("invalid peer certificate: UnknownIssuer");
        assert!(said(unknown.into()).ends_with("with --cacert"));
        assert_eq!(said(anyhow!("other")), "it failed: other");
        let early = "certificate not valid yet: verification time 5 (UNIX), but certificate is not \
                     valid before 9 (4 seconds in future)";
        let early = said(io::Error::other(early).into());
        assert!(early.contains("not valid yet (4 seconds in future); check this machine's clock"));
    }

    #[test]
    fn other_wording_keeps_the_exit_code() {
        let wording = [("`holdfast ".to_owned(), "`k ctl -- ".to_owned())];
        let error = reworded(exit(BAD_CONNECTION, "see `holdfast status`"), &wording);
        assert_eq!(error.to_string(), "see `k ctl -- status`");
        assert_eq!(error.downcast_ref::<Exit>().unwrap().code, BAD_CONNECTION);
    }
}
