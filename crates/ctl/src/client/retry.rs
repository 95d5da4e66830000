//! Decides whether a call that has failed may be sent again.

use std::error::Error;

use etcd_api::Refusal;
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Status};

/// Metadata with which a member that has no leader refuses a call.
pub(crate) const HAS_LEADER: &str = "hasleader";

/// What a call needs and does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// A member answers it alone, and nothing changes.
    Local,
    /// It needs a leader, and a repetition does no harm.
    Read,
    /// It changes something, so it must run at most once.
    Write,
}

/// What follows from an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Every member would refuse the call.
    Fail,
    /// The write may have been executed, or may still be.
    Unknown,
    /// The token is no longer valid, and the call had no effect.
    LogIn,
    /// Another member, or this one later, may serve the call.
    Retry,
}

impl Effect {
    /// Returns a request that a member without a leader refuses at once, if the call needs one.
    pub(crate) fn request<T>(self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if self != Effect::Local {
            request.metadata_mut().insert(HAS_LEADER, MetadataValue::from_static("true"));
        }
        request
    }
}

/// The refusals that a member gives before it proposes anything, and that others may not give.
const BEFORE_PROPOSAL: [Refusal; 4] =
    [Refusal::NoLeader, Refusal::NotSupportedForLearner, Refusal::Quarantined, Refusal::Superseded];

pub(crate) fn next(effect: Effect, status: &Status) -> Next {
    let is = |refusal: Refusal| status.message().starts_with(refusal.text());
    // Errors of the connection have a source; answers of a member have none.
    let is_lost = status.source().is_some()
        || [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::Internal]
            .contains(&status.code());
    if is_about_token(status.message()) {
        Next::LogIn
    } else if BEFORE_PROPOSAL.into_iter().any(is) {
        Next::Retry
    } else if !is_lost || is(Refusal::Unhealthy) {
        Next::Fail
    } else if effect == Effect::Write {
        Next::Unknown
    } else {
        Next::Retry
    }
}

/// Returns whether a new login can help against the error with this text.
pub(crate) fn is_about_token(text: &str) -> bool {
    let refusals = [Refusal::InvalidAuthToken, Refusal::OldAuthRevision, Refusal::UserNameEmpty];
    refusals.iter().any(|refusal| text.ends_with(refusal.text()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_is_repeated_only_if_it_had_no_effect() {
        let reset = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        for (status, of_write, of_read) in [
            (Status::from_error(reset.into()), Next::Unknown, Next::Retry),
            (Status::deadline_exceeded("no answer"), Next::Unknown, Next::Retry),
            (Status::internal("h2 protocol error"), Next::Unknown, Next::Retry),
            (Refusal::Timeout.into(), Next::Unknown, Next::Retry),
            (Refusal::TimeoutLeaderLost.into(), Next::Unknown, Next::Retry),
            (Refusal::LeaderChanged.into(), Next::Unknown, Next::Retry),
            (Refusal::Stopped.into(), Next::Unknown, Next::Retry),
            (Refusal::NoLeader.into(), Next::Retry, Next::Retry),
            (Refusal::NotSupportedForLearner.into(), Next::Retry, Next::Retry),
            (Refusal::Quarantined.into(), Next::Retry, Next::Retry),
            (Refusal::Superseded.into(), Next::Retry, Next::Retry),
            (Refusal::InvalidAuthToken.into(), Next::LogIn, Next::LogIn),
            (Refusal::Unhealthy.into(), Next::Fail, Next::Fail),
            (Refusal::PasswordTooLong.into(), Next::Fail, Next::Fail),
            (Refusal::NoSpace.into(), Next::Fail, Next::Fail),
        ] {
            assert_eq!(next(Effect::Write, &status), of_write, "{status}");
            assert_eq!(next(Effect::Read, &status), of_read, "{status}");
        }
    }
}
