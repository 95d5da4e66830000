//! The Secrets for authentication: the operator's token, and the password of the user `root`.
//!
//! The planner decides when they are used.

use k8s_openapi::api::core::v1::Secret;
use planner::crd::PasswordRef;
use planner::observed::AppliedPassword;
use rcgen::KeyPair;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::certificates::{secret, text};
use crate::names::{ClusterContext, ours};

/// Key of the token in its Secret.
const TOKEN: &str = "token";

/// Minimum length of a token in characters. Members refuse shorter ones.
const TOKEN_CHARACTERS_MIN: usize = 16;

/// Text in the annotation about the password if the user has none.
const NO_PASSWORD: &str = "none";

/// Returns the name of the annotation with the keyed hash of the applied password.
#[must_use]
pub(crate) fn applied_key() -> String {
    ours("root-password")
}

/// Returns the text for the annotation about the applied password.
#[must_use]
pub(crate) fn applied_text(applied: &AppliedPassword) -> &str {
    match applied {
        AppliedPassword::NoPassword => NO_PASSWORD,
        AppliedPassword::Digest(digest) => digest,
    }
}

/// Reads the annotation about the applied password.
#[must_use]
pub(crate) fn applied(text: &str) -> AppliedPassword {
    if text == NO_PASSWORD {
        AppliedPassword::NoPassword
    } else {
        AppliedPassword::Digest(text.to_owned())
    }
}

/// Builds the Secret with the operator's token. The token of an existing one is kept.
///
/// # Errors
///
/// If the system has no random numbers.
pub(crate) fn token_secret(
    context: &ClusterContext,
    found: Option<&Secret>,
) -> Result<Value, rcgen::Error> {
    let token = match found.and_then(token) {
        Some(token) => token,
        None => hex::encode(random()?),
    };
    let mut made = secret(context, &context.token_secret(), "Opaque", &[(TOKEN, token)], &[]);
    // Members read the token only when they start, so a new token needs a new Secret.
    made["immutable"] = json!(true);
    Ok(made)
}

/// Returns the operator's token. `None` if the Secret holds none that members accept.
#[must_use]
pub(crate) fn token(secret: &Secret) -> Option<String> {
    text(secret, TOKEN)
        .map(|token| token.trim().to_owned())
        .filter(|token| token.len() >= TOKEN_CHARACTERS_MIN)
}

/// Returns the password in a Secret.
///
/// # Errors
///
/// If there is none that clients can type. The text says why, and what to do.
pub(crate) fn password(secret: Option<&Secret>, from: &PasswordRef) -> Result<String, String> {
    let PasswordRef { name, key } = from;
    let Some(secret) = secret else {
        return Err(format!(
            "waiting for Secret {name}: create it with the password of the user root in {key}"
        ));
    };
    let password = text(secret, key).filter(|password| !password.is_empty());
    let Some(password) = password else {
        return Err(format!(
            "waiting for a password in Secret {name}: its key {key} is missing, empty or not text"
        ));
    };
    if password.contains(['\n', '\r']) {
        return Err(format!(
            "waiting for another password in Secret {name}: its key {key} contains a line break, \
             which clients do not send"
        ));
    }
    Ok(password)
}

/// Returns a hash of a password that cannot be reversed without the operator's token.
#[must_use]
pub(crate) fn digest(token: &str, password: &str) -> String {
    let mut hash = Sha256::new();
    for part in [token, password] {
        hash.update(part.len().to_le_bytes());
        hash.update(part);
    }
    hex::encode(hash.finalize())
}

/// Returns random bytes: the hash of a new private key is as random as the key.
pub(crate) fn random() -> Result<[u8; 32], rcgen::Error> {
    Ok(Sha256::digest(KeyPair::generate()?.serialize_der()).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(found: Option<&Secret>) -> Secret {
        serde_json::from_value(token_secret(&ClusterContext::demo(), found).unwrap()).unwrap()
    }

    #[test]
    fn token_is_random_and_stays_when_its_secret_is_applied_again() {
        let first = made(None);
        assert_eq!(first.metadata.name.as_deref(), Some("demo-operator-token"));
        assert_eq!(first.immutable, Some(true));
        assert_eq!(token(&first).unwrap().len(), 64);
        assert_ne!(token(&first), token(&made(None)));
        assert_eq!(made(Some(&first)), first);
        let short = serde_json::from_value(json!({"data": {"token": "YWJj"}})).unwrap();
        assert_eq!(token(&made(Some(&short))).unwrap().len(), 64, "members refuse short tokens");
    }

    #[test]
    fn secret_without_a_usable_password_is_explained() {
        let from = PasswordRef { name: "demo-root".into(), key: "password".into() };
        let of = |data: Value| {
            let secret: Secret = serde_json::from_value(json!({ "data": data })).unwrap();
            password(Some(&secret), &from)
        };
        let encoded = |text: &str| json!(k8s_openapi::ByteString(text.as_bytes().to_vec()));
        assert_eq!(of(json!({"password": encoded("s3cret ")})), Ok("s3cret ".to_owned()));
        for (found, part) in [
            (password(None, &from), "create it"),
            (of(json!({"other": encoded("x")})), "is missing, empty or not text"),
            (of(json!({"password": encoded("")})), "is missing, empty or not text"),
            (of(json!({"password": encoded("s3cret\n")})), "contains a line break"),
        ] {
            let text = found.unwrap_err();
            assert!(text.contains("Secret demo-root") && text.contains(part), "{text}");
        }
    }

    #[test]
    fn recorded_hash_depends_on_token_and_password() {
        let hash = digest("t", "password");
        assert!(!hash.contains("password"));
        assert_ne!(hash, digest("u", "password"));
        assert_ne!(digest("ab", "c"), digest("a", "bc"));
        for known in [AppliedPassword::NoPassword, AppliedPassword::Digest(hash)] {
            assert_eq!(applied(applied_text(&known)), known);
        }
    }
}
