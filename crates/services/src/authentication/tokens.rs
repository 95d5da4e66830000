//! The tokens of users who log in with a password (`--auth-token simple`).
//!
//! ```text
//! token = base64( issued at (u64, seconds) · auth revision (u64) · user · signature (32 bytes) )
//! ```
//!
//! All members share a secret, which is part of the replicated state, and sign with it. So a token
//! is valid on every member, also after a restart, and a login writes nothing to the log. The
//! signature includes the cluster's ID: tokens from before a restore are invalid.
//!
//! A token is valid for `--auth-token-ttl` after the login, by the median of the members' clocks,
//! or after its last use at any member.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ring::{digest, hmac};

use super::Claims;

/// Length of the signature in bytes.
const SIGNATURE_BYTES: usize = 32;

/// Issues and checks tokens that only members of this cluster understand.
#[derive(Debug)]
pub(super) struct Tokens {
    pub(super) cluster_id: u64,
    pub(super) ttl: Duration,
}

impl Tokens {
    /// Returns a token for a user.
    pub(super) fn issue(
        &self,
        secret: &[u8],
        user: &str,
        revision: u64,
        now: SystemTime,
    ) -> String {
        let issued = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let mut token = [issued.to_le_bytes(), revision.to_le_bytes()].concat();
        token.extend_from_slice(user.as_bytes());
        let signature = hmac::sign(&self.key(secret), &token);
        token.extend_from_slice(signature.as_ref());
        BASE64.encode(token)
    }

    /// Returns what a token says, if a member with this secret has issued it.
    pub(super) fn check(&self, secret: &[u8], token: &[u8]) -> Option<Claims> {
        // What was imported from etcd has no secret before the first login.
        if secret.is_empty() {
            return None;
        }
        let token = BASE64.decode(token).ok()?;
        let (claims, signature) =
            token.split_at_checked(token.len().checked_sub(SIGNATURE_BYTES)?)?;
        hmac::verify(&self.key(secret), claims, signature).ok()?;
        let (issued, rest) = claims.split_first_chunk()?;
        let (revision, user) = rest.split_first_chunk()?;
        let issued = UNIX_EPOCH.checked_add(Duration::from_secs(u64::from_le_bytes(*issued)))?;
        Some(Claims {
            name: std::str::from_utf8(user).ok()?.into(),
            revision: u64::from_le_bytes(*revision),
            expires: Some(issued.checked_add(self.ttl)?),
        })
    }

    fn key(&self, secret: &[u8]) -> hmac::Key {
        let bytes = [secret, &self.cluster_id.to_le_bytes()].concat();
        hmac::Key::new(hmac::HMAC_SHA256, &bytes)
    }
}

/// Returns the number by which members tell each other that a token is in use.
pub(super) fn id(token: &[u8]) -> u64 {
    let hash = digest::digest(&digest::SHA256, token);
    u64::from_le_bytes(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_valid_only_in_its_cluster_and_unchanged() {
        let tokens = |cluster_id| Tokens { cluster_id, ttl: Duration::from_secs(300) };
        let now = UNIX_EPOCH + Duration::from_secs(1_000);
        let token = tokens(1).issue(b"secret", "ä", 7, now);
        let claims = tokens(1).check(b"secret", token.as_bytes()).unwrap();
        assert_eq!((&*claims.name, claims.revision), ("ä", 7));
        assert_eq!(claims.expires, Some(now + Duration::from_secs(300)));
        assert!(tokens(2).check(b"secret", token.as_bytes()).is_none(), "another cluster");
        assert!(tokens(1).check(b"other", token.as_bytes()).is_none(), "another secret");
        let bytes = BASE64.decode(&token).unwrap();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            let changed = BASE64.encode(changed);
            assert!(tokens(1).check(b"secret", changed.as_bytes()).is_none(), "byte {at} changed");
        }
        for token in ["", "AAAA", "Basic YTpi", "ä"] {
            assert!(tokens(1).check(b"secret", token.as_bytes()).is_none(), "{token:?}");
        }
    }
}
