//! Limits the logins at the source, each of which costs it a bcrypt hash and a log entry.

use std::time::{Duration, Instant};

use follow_core::CallError;
use http::HeaderValue;

/// The pause after a refused password. It doubles with each refusal.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The longest pause, and the time for which new connections take the last token.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// The result of a login.
pub(crate) type Login = Result<HeaderValue, CallError>;

/// The last login at one member of the source.
#[derive(Default)]
pub(crate) struct Logins {
    password: String,
    /// Its result, and until when that is used.
    last: Option<(Login, Instant)>,
    pause: Duration,
}

impl Logins {
    /// Returns the result to use in place of a login. `refused` is a token that has just failed.
    pub(crate) fn recall(
        &self,
        password: &str,
        refused: Option<&HeaderValue>,
        now: Instant,
    ) -> Option<Login> {
        let (last, until) = self.last.as_ref()?;
        // Whatever has ended that token may have ended the last one too.
        let is_usable = last.is_err() || refused.is_none();
        (is_usable && password == self.password && now < *until).then(|| last.clone())
    }

    pub(crate) fn record(&mut self, password: String, login: &Login, now: Instant) {
        if login.is_ok() || password != self.password {
            self.pause = Duration::ZERO;
        }
        self.password = password;
        self.last = match login {
            Ok(_) => Some((login.clone(), now + PAUSE_MAX)),
            Err(CallError::Denied(_)) => {
                self.pause = (2 * self.pause).clamp(PAUSE_MIN, PAUSE_MAX);
                Some((login.clone(), now + self.pause))
            }
            Err(_) => None,
        };
    }
}

impl std::fmt::Debug for Logins {
    /// Shows no secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Logins").field("pause", &self.pause).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_password_is_tried_ever_more_rarely_and_a_new_one_at_once() {
        let mut logins = Logins::default();
        let start = Instant::now();
        let mut attempts = Vec::new();
        for second in 0..100 {
            let now = start + Duration::from_secs(second);
            if logins.recall("old", None, now).is_none() {
                logins.record("old".into(), &Err(CallError::Denied(String::new())), now);
                attempts.push(second);
            }
            assert_eq!(logins.recall("new", None, now), None);
        }
        assert_eq!(attempts, [0, 1, 3, 7, 15, 31, 61, 91]);
    }

    #[test]
    fn new_connection_takes_the_last_token_and_a_refused_one_logs_in() {
        let mut logins = Logins::default();
        let token = HeaderValue::from_static("token");
        let now = Instant::now();
        logins.record("right".into(), &Ok(token.clone()), now);
        assert_eq!(logins.recall("right", Some(&token), now), None);
        assert_eq!(logins.recall("right", None, now + PAUSE_MAX), None);
        assert_eq!(logins.recall("right", None, now), Some(Ok(token)));
    }
}
