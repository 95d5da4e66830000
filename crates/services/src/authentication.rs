//! Finds out who sends a request: by a token, a client certificate, or the operator's token.
//!
//! ```text
//!   Authenticate ─► passwords (bcrypt) ─► tokens or jwt ─► token
//!
//!   request ─► Sender ─► Authenticator::identify ─► store::Caller ─► permissions, in `store::Auth`
//!              token, certificate      ▲ only if authentication is on
//! ```
//!
//! The rules are etcd's: the first of the headers `token` and `authorization` decides if there is
//! one, even if it is invalid. Otherwise, with `--client-cert-auth`, the common name of the
//! client's certificate is the user.
//!
//! # Differences from etcd
//!
//! - Tokens are valid on all members and survive restarts (module `tokens`).
//! - The operator's token (`--operator-token-file`) may do everything, whatever users there are. So
//!   a program that runs the cluster keeps its rights while authentication is switched on or off,
//!   and a lost password of `root` can be replaced.

mod connections;
mod jwt;
mod passwords;
pub(crate) mod secret;
mod tokens;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use connections::Connections;
use etcd_api::Refusal;
use http::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use jwt::Jwt;
use member::{Clocks, Handle, TokenUses};
use parking_lot::Mutex;
use passwords::Passwords;
use ring::hmac;
use ring::rand::SystemRandom;
use settings::{AuthConfig, TokenKind};
use store::{Auth, Caller};
use tokens::Tokens;
use tonic::{Request, Status};
use transport::{Peer, Remote, UnaryRequest};

/// The headers with a token, in the order in which they count.
static TOKEN_HEADERS: [HeaderName; 2] = [HeaderName::from_static("token"), AUTHORIZATION];

/// Minimum length of the operator's token in bytes.
const OPERATOR_TOKEN_BYTES_MIN: usize = 16;

/// Longest time in which further uses of a token are not passed on to the other members.
const USES_INTERVAL: Duration = Duration::from_millis(250);

/// How far in the future a token may have been issued.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(300);

/// Number of parts of the checked tokens, each with its own lock.
const PARTS: usize = 16;

/// Number of checked tokens in each part.
const CHECKED_MAX: usize = 4_000;

/// Finds out who sends requests, and logs users in. Shared by all connections.
pub struct Authenticator {
    passwords: Passwords,
    issuer: Issuer,
    ttl: Duration,
    /// Whether the common name of a client's certificate is a user.
    names_from_certificates: bool,
    connections: Connections,
    operator: Option<OperatorToken>,
    /// The file with the operator's token, if changes of the membership need that.
    membership_token: Option<std::path::PathBuf>,
    /// Tokens that were checked.
    checked: [Mutex<HashMap<Bytes, Checked>>; PARTS],
    clocks: Arc<Clocks>,
    uses: Arc<TokenUses>,
}

enum Issuer {
    Simple(Tokens),
    Jwt(Box<Jwt>),
    /// `--auth-token ''`: only certificates.
    None,
}

/// What a valid token says.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Claims {
    name: Arc<str>,
    /// The auth revision of the login.
    revision: u64,
    expires: Option<SystemTime>,
}

/// A token that was checked.
#[derive(Clone, Debug)]
enum Checked {
    User {
        claims: Claims,
        /// The secret with which the token was signed; empty for web tokens.
        secret: Bytes,
        /// The number by which members know the token.
        id: u64,
        /// When its use was last passed on to the other members.
        shared_at: Option<SystemTime>,
    },
    Operator,
}

/// The operator's token, as a keyed hash, so that comparing takes the same time for all tokens.
struct OperatorToken {
    key: hmac::Key,
    tag: hmac::Tag,
}

/// What a request has to prove its sender.
#[derive(Clone, Debug, Default)]
pub struct Sender {
    token: Option<HeaderValue>,
    peer: Option<Arc<Peer>>,
    /// What the token said when a stream was opened. It counts as long as the stream, unless the
    /// user is deleted.
    proven: Option<Caller>,
}

impl Sender {
    /// Returns the sender of a request.
    #[must_use]
    pub fn of<T>(request: &Request<T>) -> Sender {
        let peer = request.extensions().get::<Arc<Peer>>().cloned();
        Sender { peer, ..Sender::with_token(request.metadata()) }
    }

    /// Returns the sender of a call that is answered without tonic.
    pub(crate) fn of_unary(request: &UnaryRequest) -> Sender {
        Sender { peer: Some(Arc::clone(&request.peer)), ..Sender::with_token(request) }
    }

    /// Returns a sender that has only the token from these headers.
    pub(crate) fn with_token(metadata: &impl AsRef<HeaderMap>) -> Sender {
        let token = TOKEN_HEADERS.iter().find_map(|name| metadata.as_ref().get(name));
        Sender { token: token.cloned(), peer: None, proven: None }
    }

    /// Returns the client's address.
    pub(crate) fn remote(&self) -> Option<Remote> {
        self.peer.as_ref().map(|peer| peer.remote)
    }

    /// Returns whether its stream was opened with a password that has been replaced since.
    pub(crate) fn is_outdated(&self, auth: &Auth) -> bool {
        auth.is_enabled() && self.proven.as_ref().is_some_and(|proven| auth.is_outdated(proven))
    }

    /// Returns whether nothing could prove who it is.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        let identity = self.peer.as_ref().and_then(|peer| peer.identity.as_ref());
        self.token.is_none() && identity.is_none()
    }
}

impl Authenticator {
    /// Prepares authentication.
    ///
    /// # Errors
    ///
    /// If a file that the settings name cannot be used.
    pub fn new(config: &AuthConfig, cluster_id: u64) -> Result<Authenticator> {
        let issuer = match &config.tokens {
            TokenKind::Simple => Issuer::Simple(Tokens { cluster_id, ttl: config.token_ttl }),
            TokenKind::Jwt(options) => {
                Issuer::Jwt(Box::new(Jwt::new(options).context("--auth-token cannot be used")?))
            }
            TokenKind::None => Issuer::None,
        };
        let operator = config.operator_token_file.as_deref().map(OperatorToken::read);
        Ok(Authenticator {
            passwords: Passwords::new(config.bcrypt_cost)
                .context("cannot start the threads that check passwords")?,
            issuer,
            ttl: config.token_ttl,
            names_from_certificates: config.names_from_certificates,
            connections: Connections::default(),
            operator: operator.transpose()?,
            membership_token: match config.protects_membership {
                true => config.operator_token_file.clone(),
                false => None,
            },
            checked: Default::default(),
            clocks: Arc::default(),
            uses: Arc::default(),
        })
    }

    /// Makes tokens expire by the clocks of all members, and by their uses at all members.
    #[must_use]
    pub fn in_cluster(self, handle: &Handle) -> Authenticator {
        Authenticator { clocks: handle.clocks(), uses: handle.token_uses(), ..self }
    }

    /// Returns who sent a request. `None` if authentication is off, or if nothing says so.
    ///
    /// # Errors
    ///
    /// The token is invalid or has expired, or the client must connect again.
    pub fn identify(&self, auth: &Auth, sender: &Sender) -> Result<Option<Caller>, Refusal> {
        if !auth.is_enabled() {
            return Ok(None);
        }
        if let Some(proven) = &sender.proven {
            return Ok(Some(auth.renewed(proven)));
        }
        if let Some(token) = &sender.token {
            return self.check(auth, token.as_bytes()).map(Some).ok_or(Refusal::InvalidAuthToken);
        }
        let (Some(name), Some(peer)) = (self.user_of_certificate(sender), &sender.peer) else {
            return Ok(None);
        };
        self.connections.check(auth, peer, name)?;
        Ok(Some(Caller::User { name: name.into(), revision: auth.revision() }))
    }

    /// Fails if the user of the sender's certificate has been deleted since it has connected.
    pub(crate) fn check_connection(&self, auth: &Auth, sender: &Sender) -> Result<(), Refusal> {
        if sender.token.is_some() { Ok(()) } else { self.identify(auth, sender).map(drop) }
    }

    /// Closes the connections for which [`Authenticator::check_connection`] would fail.
    pub(crate) fn close_outdated_connections(&self, auth: &Auth) {
        self.connections.close_outdated(auth);
    }

    /// Returns the user that the sender's certificate stands for.
    pub(crate) fn user_of_certificate<'s>(&self, sender: &'s Sender) -> Option<&'s str> {
        let name = sender.peer.as_ref()?.identity.as_ref()?.common_name.as_deref();
        name.filter(|name| self.names_from_certificates && !name.is_empty())
    }

    /// Checks the token of a stream once, so that the stream may last longer than the token.
    #[must_use]
    pub fn prove(&self, auth: &Auth, sender: Sender) -> Sender {
        let is_token = auth.is_enabled() && sender.token.is_some();
        let proven = if is_token { self.identify(auth, &sender).ok().flatten() } else { None };
        // A web token is still accepted here after its user's password has changed.
        Sender { proven: proven.filter(|proven| !auth.is_outdated(proven)), ..sender }
    }

    /// Returns whether a request has the operator's token.
    pub(crate) fn is_operator(&self, sender: &Sender) -> bool {
        self.operator.as_ref().is_some_and(|operator| operator.is_sent_by(sender))
    }

    /// Applies `--protect-membership`. A token that was replaced since the start counts too: a lost
    /// member must be removed before the others can restart.
    pub(crate) fn check_membership_token(&self, sender: &Sender) -> Result<(), Status> {
        let Some(file) = &self.membership_token else { return Ok(()) };
        if self.is_operator(sender)
            || OperatorToken::read(file).is_ok_and(|it| it.is_sent_by(sender))
        {
            return Ok(());
        }
        tracing::warn!("change of the membership refused: the call lacks the operator's token");
        Err(Status::permission_denied(
            "holdfast: the members of this cluster change only with the operator's token: use \
             `kubectl raft ctl` or --operator-token-file; if an etcd chart sent this, turn off its \
             etcd or its upgrade hook",
        ))
    }

    /// Warns of the users whose password is the empty one. Members of 0.1.0 let anybody log in as
    /// these.
    pub async fn warn_of_empty_passwords(&self, auth: &Auth) {
        for name in auth.users() {
            let Some(hash) = auth.user(name).and_then(|user| user.password_hash.clone()) else {
                continue;
            };
            if self.passwords.is_of_nothing(hash).await == Ok(true) {
                tracing::warn!(
                    user = name,
                    "this user has the empty password, with which 0.1.0 lets anybody log in: set a \
                     password, and check what the user has done"
                );
            }
        }
    }

    /// Logs a user in. Returns a token.
    ///
    /// # Errors
    ///
    /// If authentication is off, the name or password is wrong, or this member issues no tokens.
    pub async fn log_in(
        &self,
        auth: &Auth,
        name: &str,
        password: String,
    ) -> Result<String, Refusal> {
        if !auth.is_enabled() {
            return Err(Refusal::AuthNotEnabled);
        }
        let user = auth.user(name);
        let hash = match user {
            Some(user) => Some(user.password_hash.as_ref().ok_or(Refusal::NoPasswordUser)?),
            None => None,
        };
        if !self.passwords.check(name, password, hash).await? {
            return Err(Refusal::AuthFailed);
        }
        let now = self.clocks.now();
        match &self.issuer {
            Issuer::Simple(tokens) => Ok(tokens.issue(auth.secret(), name, auth.revision(), now)),
            Issuer::Jwt(jwt) => jwt.issue(name, auth.revision(), now).ok_or(Refusal::VerifyOnly),
            Issuer::None => Err(Refusal::AuthFailed),
        }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    ///
    /// If the password is too long, or too many wait.
    pub async fn hash(&self, password: String) -> Result<String, Refusal> {
        self.passwords.hash(password).await
    }

    fn check(&self, auth: &Auth, token: &[u8]) -> Option<Caller> {
        let now = self.clocks.now();
        // This character is part of the signature. The last one may have few values.
        let part = usize::from(*token.iter().rev().nth(1)?) % PARTS;
        let mut checked = self.checked[part].lock();
        if let Some(known) = checked.get_mut(token)
            && known.is_valid(auth, now)
        {
            return self.caller(auth, known, now);
        }
        checked.remove(token);
        let mut found = self.check_anew(auth, token, now)?;
        let caller = self.caller(auth, &mut found, now);
        if checked.len() >= CHECKED_MAX {
            checked.retain(|_, known| known.is_valid(auth, now));
        }
        if checked.len() >= CHECKED_MAX {
            checked.clear();
        }
        checked.insert(Bytes::copy_from_slice(token), found);
        caller
    }

    /// Returns the sender of a valid token, and extends its life.
    fn caller(&self, auth: &Auth, checked: &mut Checked, now: SystemTime) -> Option<Caller> {
        let (claims, id, shared_at) = match checked {
            Checked::Operator => return Some(Caller::Operator),
            Checked::User { claims, id, shared_at, .. } => (claims, *id, shared_at),
        };
        if let Issuer::Simple(_) = self.issuer {
            // The token of a user who was deleted or has a new password is invalid at once.
            auth.user(&claims.name).filter(|user| user.since <= claims.revision)?;
            claims.expires = Some(now + self.ttl);
            let since = shared_at.and_then(|at| now.duration_since(at).ok());
            if since.is_none_or(|since| USES_INTERVAL < since) {
                self.uses.record(id, self.ttl);
                *shared_at = Some(now);
            }
        }
        Some(Caller::User { name: Arc::clone(&claims.name), revision: claims.revision })
    }

    fn check_anew(&self, auth: &Auth, token: &[u8], now: SystemTime) -> Option<Checked> {
        let token = bare(token);
        if self.operator.as_ref().is_some_and(|operator| operator.is(token)) {
            return Some(Checked::Operator);
        }
        let (claims, secret) = match &self.issuer {
            Issuer::Simple(tokens) => {
                let secret = auth.secret();
                (tokens.check(secret, token)?, Bytes::copy_from_slice(secret))
            }
            Issuer::Jwt(jwt) => (jwt.check(std::str::from_utf8(token).ok()?, now)?, Bytes::new()),
            Issuer::None => return None,
        };
        let id = tokens::id(token);
        // A token from a clock that was ahead must not live longer by that much.
        let latest = now + self.ttl + CLOCK_AHEAD_MAX;
        let is_early = !secret.is_empty() && claims.expires.is_some_and(|expires| latest < expires);
        let checked = Checked::User { claims, secret, id, shared_at: None };
        ((checked.is_valid(auth, now) && !is_early) || self.uses.is_alive(id)).then_some(checked)
    }
}

/// Returns a token without the word that HTTP puts before it.
fn bare(token: &[u8]) -> &[u8] {
    token.strip_prefix(b"Bearer ").unwrap_or(token)
}

impl fmt::Debug for Authenticator {
    /// Shows no secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authenticator").field("ttl", &self.ttl).finish_non_exhaustive()
    }
}

impl Checked {
    fn is_valid(&self, auth: &Auth, now: SystemTime) -> bool {
        match self {
            Checked::Operator => true,
            Checked::User { claims, secret, .. } => {
                claims.expires.is_none_or(|expires| now < expires)
                    && (secret.is_empty() || **secret == *auth.secret())
            }
        }
    }
}

impl OperatorToken {
    fn read(path: &std::path::Path) -> Result<OperatorToken> {
        let token = settings::secret::read(path)
            .with_context(|| format!("cannot read --operator-token-file {}", path.display()))?;
        let token = token.trim_ascii().as_bytes();
        ensure!(
            token.len() >= OPERATOR_TOKEN_BYTES_MIN,
            "the token in --operator-token-file {} has {} characters, but must have at least \
             {OPERATOR_TOKEN_BYTES_MIN}",
            path.display(),
            token.len()
        );
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        let key = key.map_err(|_| anyhow::anyhow!("the system has no random numbers"))?;
        let tag = hmac::sign(&key, token);
        Ok(OperatorToken { key, tag })
    }

    fn is_sent_by(&self, sender: &Sender) -> bool {
        sender.token.as_ref().is_some_and(|token| self.is(bare(token.as_bytes())))
    }

    fn is(&self, token: &[u8]) -> bool {
        hmac::verify(&self.key, token, self.tag.as_ref()).is_ok()
    }
}

#[cfg(test)]
mod tests;
