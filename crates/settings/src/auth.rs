//! Settings of authentication, and the options in `--auth-token`.

use std::path::PathBuf;
use std::time::Duration;

use crate::duration::parse_duration;
use crate::notice::Notice;

/// Lifetime of a web token without the option `ttl`, as in etcd.
const JWT_TTL_DEFAULT: Duration = Duration::from_secs(300);

/// Names of the algorithms that can sign web tokens.
pub const JWT_ALGORITHMS: [&str; 13] = [
    "HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256",
    "ES384", "ES512", "EdDSA",
];

/// Tokens and passwords of users.
#[derive(Clone, Debug)]
pub struct AuthConfig {
    /// The kind of tokens.
    pub tokens: TokenKind,
    /// Lifetime of a simple token after its last use.
    pub token_ttl: Duration,
    /// Cost of hashing a new password.
    pub bcrypt_cost: u32,
    /// Whether the common name in a client's certificate is the name of a user.
    pub names_from_certificates: bool,
    /// File with the token of a program that runs the cluster.
    pub operator_token_file: Option<PathBuf>,
    /// Whether changes of the membership need that token.
    pub protects_membership: bool,
    /// Whether each call is logged with its user.
    pub audit_log: bool,
}

/// The kind of tokens.
#[derive(Clone, Debug)]
pub enum TokenKind {
    /// Tokens that only the members understand.
    Simple,
    /// JSON web tokens.
    Jwt(JwtOptions),
    /// None: users need certificates.
    None,
}

/// How web tokens are signed.
#[derive(Clone, Debug)]
pub struct JwtOptions {
    /// One of [`JWT_ALGORITHMS`].
    pub algorithm: &'static str,
    /// File of the private key, or of the shared secret.
    pub private_key: Option<PathBuf>,
    /// File of the public key.
    pub public_key: Option<PathBuf>,
    /// Lifetime of a token.
    pub ttl: Duration,
}

impl TokenKind {
    /// Parses a value of `--auth-token`. The error describes valid values.
    pub fn parse(text: &str, notices: &mut Vec<Notice>) -> Result<TokenKind, String> {
        let (kind, options) = text.split_once(',').unwrap_or((text, ""));
        match kind {
            "" => Ok(TokenKind::None),
            // As in etcd, options of simple tokens are ignored.
            "simple" => Ok(TokenKind::Simple),
            "jwt" => JwtOptions::parse(options, notices).map(TokenKind::Jwt),
            _ => Err("simple, or jwt with its options".to_owned()),
        }
    }
}

impl JwtOptions {
    fn parse(text: &str, notices: &mut Vec<Notice>) -> Result<JwtOptions, String> {
        let mut given: Vec<(&str, &str)> = Vec::new();
        for option in text.split(',').filter(|option| !option.is_empty()) {
            let (name, value) = option
                .split_once('=')
                .filter(|(_, value)| !value.contains('='))
                .ok_or_else(|| format!("options of jwt as name=value, not `{option}`"))?;
            if given.iter().any(|(other, _)| *other == name) {
                return Err(format!("the option {name} only once"));
            }
            if !["sign-method", "priv-key", "pub-key", "ttl"].contains(&name) {
                notices.push(Notice::warn(format!("--auth-token: unknown option {name} of jwt")));
            }
            given.push((name, value));
        }
        let find = |name| given.iter().find(|(other, _)| *other == name).map(|(_, value)| *value);
        let method = find("sign-method").unwrap_or_default();
        let algorithm = JWT_ALGORITHMS
            .into_iter()
            .find(|name| *name == method)
            .ok_or_else(|| format!("jwt with sign-method, one of {}", JWT_ALGORITHMS.join(", ")))?;
        let ttl = find("ttl").map_or(Some(JWT_TTL_DEFAULT), parse_duration);
        Ok(JwtOptions {
            algorithm,
            private_key: find("priv-key").map(PathBuf::from),
            public_key: find("pub-key").map(PathBuf::from),
            ttl: ttl.ok_or("a duration such as 10m for the option ttl of jwt")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_jwt_are_read_and_checked() {
        let mut notices = Vec::new();
        let text = "jwt,pub-key=a.crt,priv-key=a.key,sign-method=RS256,ttl=3s,x=y";
        let Ok(TokenKind::Jwt(options)) = TokenKind::parse(text, &mut notices) else {
            panic!("{text} is refused")
        };
        assert_eq!(options.algorithm, "RS256");
        assert_eq!(options.private_key, Some(PathBuf::from("a.key")));
        assert_eq!((options.ttl, notices.len()), (Duration::from_secs(3), 1));
        for (text, expected) in [
            ("basic", "simple, or jwt"),
            ("jwt", "sign-method, one of HS256"),
            ("jwt,sign-method=RS1", "sign-method, one of"),
            ("jwt,sign-method=HS256,sign-method=HS256", "only once"),
            ("jwt,sign-method", "name=value"),
            ("jwt,sign-method=HS256,ttl=10", "a duration such as"),
        ] {
            let error = TokenKind::parse(text, &mut notices).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
