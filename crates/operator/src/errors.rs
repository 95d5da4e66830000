//! Texts of errors for statuses, events and logs.

use std::error::Error;

/// Returns an error with its causes on one line. The libraries of Kubernetes and gRPC print their
/// errors in Rust's debug notation, so only the messages of those are taken.
#[must_use]
pub fn describe(error: &(dyn Error + 'static)) -> String {
    let mut text = String::new();
    for cause in std::iter::successors(Some(error), |error| (*error).source()) {
        let part = if let Some(kube::Error::Api(status)) = cause.downcast_ref() {
            status.message.clone()
        } else if let Some(status) = cause.downcast_ref::<tonic::Status>() {
            status.message().to_owned()
        } else {
            cause.to_string()
        };
        // Many errors repeat the text of their cause.
        if !text.contains(&part) {
            text += if text.is_empty() { "" } else { ": " };
            text += &part;
        }
        if matches!(cause.downcast_ref(), Some(kube::Error::Api(_))) {
            break;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_messages_are_shown() {
        let status = json!({"code": 422, "reason": "Invalid", "message": "a label is missing"});
        let refusal = kube::Error::Api(serde_json::from_value(status).unwrap());
        let error = anyhow::Error::new(refusal).context("cannot apply");
        assert_eq!(describe(&*error), "cannot apply: a label is missing");
        assert_eq!(describe(&tonic::Status::unavailable("no leader")), "no leader");
    }
}
