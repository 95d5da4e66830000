//! JSON web tokens (`--auth-token jwt,…`). Every member with the keys can check them, and other
//! programs can issue them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};
use serde_json::Number;
use settings::JwtOptions;
use tls::jws::{Keys, KeysError};

use super::Claims;

/// Issues and checks web tokens.
pub(super) struct Jwt {
    keys: Keys,
    ttl: Duration,
}

#[derive(Serialize, Deserialize)]
struct Header {
    alg: String,
    #[serde(default)]
    typ: String,
}

/// The claims of etcd's tokens. Others are ignored.
#[derive(Serialize, Deserialize)]
struct Payload {
    username: String,
    revision: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    exp: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    nbf: Option<Number>,
}

impl Jwt {
    pub(super) fn new(options: &JwtOptions) -> Result<Jwt, KeysError> {
        let (private, public) = (options.private_key.as_deref(), options.public_key.as_deref());
        Ok(Jwt { keys: Keys::read(options.algorithm, private, public)?, ttl: options.ttl })
    }

    /// Returns a token for a user; `None` if there is only a public key.
    pub(super) fn issue(&self, user: &str, revision: u64, now: SystemTime) -> Option<String> {
        let since_epoch = (now + self.ttl).duration_since(UNIX_EPOCH).unwrap_or_default();
        let header = Header { alg: self.keys.algorithm().to_owned(), typ: "JWT".to_owned() };
        let payload = Payload {
            username: user.to_owned(),
            revision,
            exp: Some(since_epoch.as_secs().into()),
            nbf: None,
        };
        let (header, payload) = (encoded(&header), encoded(&payload));
        let message = format!("{header}.{payload}");
        let signature = BASE64.encode(self.keys.sign(message.as_bytes())?);
        Some(format!("{message}.{signature}"))
    }

    /// Returns what a token says, if it is valid now.
    pub(super) fn check(&self, token: &str, now: SystemTime) -> Option<Claims> {
        let (message, signature) = token.rsplit_once('.')?;
        let (header, payload) = message.split_once('.')?;
        let header: Header = decoded(header)?;
        // Otherwise the sender could choose an algorithm that makes a secret of the public key.
        if header.alg != self.keys.algorithm() {
            return None;
        }
        if !self.keys.verify(message.as_bytes(), &BASE64.decode(signature).ok()?) {
            return None;
        }
        let payload: Payload = decoded(payload)?;
        let moment = |seconds: Option<Number>| match seconds {
            Some(seconds) => time(&seconds).map(Some),
            None => Some(None),
        };
        let (expires, begins) = (moment(payload.exp)?, moment(payload.nbf)?);
        let is_valid = begins.is_none_or(|begins| begins <= now)
            && expires.is_none_or(|expires| now < expires);
        let (name, revision) = (payload.username.into(), payload.revision);
        is_valid.then_some(Claims { name, revision, expires })
    }
}

fn encoded(part: &impl Serialize) -> String {
    BASE64.encode(serde_json::to_vec(part).expect("it has only texts and numbers"))
}

fn decoded<'de, T: Deserialize<'de>>(part: &str) -> Option<T> {
    let json = BASE64.decode(part).ok()?;
    T::deserialize(serde_json::from_slice::<serde_json::Value>(&json).ok()?).ok()
}

/// Returns the time for a number of seconds, perhaps with a fraction. `None` if there is no such
/// time.
fn time(seconds: &Number) -> Option<SystemTime> {
    let since_epoch = Duration::try_from_secs_f64(seconds.as_f64()?).ok()?;
    UNIX_EPOCH.checked_add(since_epoch)
}

#[cfg(test)]
mod tests {
    use tls::testing::Authority;

    use super::*;

    const TTL: Duration = Duration::from_secs(300);

    fn jwt(
        algorithm: &'static str,
        private: Option<&str>,
        public: Option<&str>,
    ) -> Result<Jwt, KeysError> {
        Jwt::new(&JwtOptions {
            algorithm,
            private_key: private.map(Into::into),
            public_key: public.map(Into::into),
            ttl: TTL,
        })
    }

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    /// Returns a token with this header and these claims, signed by `jwt`.
    fn signed(jwt: &Jwt, header: &str, payload: &str) -> String {
        let message = format!("{}.{}", BASE64.encode(header), BASE64.encode(payload));
        let signature = jwt.keys.sign(message.as_bytes()).unwrap();
        format!("{message}.{}", BASE64.encode(signature))
    }

    #[test]
    fn tokens_of_all_algorithms_are_valid_until_they_expire() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str, content: &str| {
            let path = directory.path().join(name);
            std::fs::write(&path, content).unwrap();
            path.display().to_string()
        };
        let made = |algorithm: &'static rcgen::SignatureAlgorithm| {
            rcgen::KeyPair::generate_for(algorithm).unwrap().serialize_pem()
        };
        let secret = file("secret", "any bytes");
        let rsa = file("rsa.pem", include_str!("../../../tls/src/fixtures/rsa.pem"));
        for (algorithm, key) in [
            ("HS256", secret.clone()),
            ("HS384", secret.clone()),
            ("HS512", secret),
            ("RS256", rsa.clone()),
            ("RS384", rsa.clone()),
            ("RS512", rsa.clone()),
            ("PS256", rsa.clone()),
            ("PS384", rsa.clone()),
            ("PS512", rsa),
            ("ES256", file("p256.pem", &made(&rcgen::PKCS_ECDSA_P256_SHA256))),
            ("ES384", file("p384.pem", &made(&rcgen::PKCS_ECDSA_P384_SHA384))),
            ("ES512", file("p521.pem", include_str!("../../../tls/src/fixtures/p521.pem"))),
            ("EdDSA", file("ed25519.pem", &made(&rcgen::PKCS_ED25519))),
        ] {
            let jwt = jwt(algorithm, Some(&key), None).unwrap();
            let token = jwt.issue("alice", 7, at(1_000)).unwrap();
            let claims = jwt.check(&token, at(1_299)).unwrap_or_else(|| panic!("{algorithm}"));
            assert_eq!((&*claims.name, claims.revision), ("alice", 7), "{algorithm}");
            assert!(jwt.check(&token, at(1_300)).is_none(), "{algorithm}: expired");
            let changed = token.replacen(&token[..60], &token[..59], 1);
            assert!(jwt.check(&changed, at(1_000)).is_none(), "{algorithm}: changed");
        }
    }

    #[test]
    fn tokens_of_others_need_the_right_algorithm_and_claims() {
        let directory = tempfile::tempdir().unwrap();
        let secret = directory.path().join("secret").display().to_string();
        std::fs::write(&secret, "any bytes").unwrap();
        let jwt = jwt("HS256", Some(&secret), None).unwrap();
        let header = r#"{"alg":"HS256","kid":"1"}"#;
        for (header, payload, is_valid) in [
            (header, r#"{"username":"a","revision":1}"#, true),
            (header, r#"{"username":"a","revision":1,"exp":1000.5,"iss":"me"}"#, true),
            (header, r#"{"username":"a","revision":1,"exp":999}"#, false),
            (header, r#"{"username":"a","revision":1,"nbf":1001}"#, false),
            (header, r#"{"username":"a","revision":1,"exp":"soon"}"#, false),
            (header, r#"{"username":"a"}"#, false),
            (header, r#"{"revision":1}"#, false),
            (r#"{"alg":"none"}"#, r#"{"username":"a","revision":1}"#, false),
            (r#"{"alg":"HS512"}"#, r#"{"username":"a","revision":1}"#, false),
        ] {
            let token = signed(&jwt, header, payload);
            assert_eq!(jwt.check(&token, at(1_000)).is_some(), is_valid, "{header} {payload}");
        }
        for token in ["", ".", "..", "a.b.c", "Basic YTpi"] {
            assert!(jwt.check(token, at(1_000)).is_none(), "{token:?}");
        }
    }

    #[test]
    fn public_key_may_be_a_certificate_and_only_verifies() {
        let mut authority = Authority::new();
        let (made, other) = (authority.issue("one", &[]), authority.issue("two", &[]));
        let text = |path: &std::path::Path| path.display().to_string();
        let (key, certificate) = (text(&made.files.key), text(&made.files.certificate));
        let signer = jwt("ES256", Some(&key), Some(&certificate)).unwrap();
        let verifier = jwt("ES256", None, Some(&certificate)).unwrap();
        let token = signer.issue("alice", 1, at(0)).unwrap();
        assert!(verifier.check(&token, at(0)).is_some(), "the certificate has the public key");
        assert!(verifier.issue("alice", 1, at(0)).is_none(), "a public key cannot sign");
        let mismatch = jwt("ES256", Some(&key), Some(&text(&other.files.certificate)));
        assert!(matches!(mismatch, Err(KeysError::Mismatch)));
        assert!(matches!(jwt("ES384", Some(&key), None), Err(KeysError::Unfit("ES384"))));
        assert!(matches!(jwt("RS256", None, None), Err(KeysError::Missing)));
        assert!(matches!(jwt("HS256", None, Some(&key)), Err(KeysError::Missing)));
    }
}
