//! Which tokens of users are in use at any member. A use extends the life of a token, and peers
//! hear of it within a second.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Maximum number of remembered tokens. Further ones are extended only where they are used.
const TOKENS_MAX: usize = 65_536;

/// Shortest time between two searches for expired tokens.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);

/// The tokens that were used, each by a number that its signature yields.
#[derive(Debug, Default)]
pub struct TokenUses {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    by_token: HashMap<u64, Use>,
    /// Number of uses at this member so far.
    count: u64,
    purged_at: Option<Instant>,
}

#[derive(Debug)]
struct Use {
    until: Instant,
    /// The count at its last use here; zero if only peers have seen it.
    count: u64,
}

impl TokenUses {
    /// Records that a client of this member has used a token, which now lives for `ttl`.
    pub fn record(&self, token: u64, ttl: Duration) {
        let mut state = self.state.lock();
        state.count += 1;
        let count = state.count;
        state.extend(token, ttl, count);
    }

    /// Returns whether a use has kept a token alive until now.
    pub fn is_alive(&self, token: u64) -> bool {
        self.state.lock().by_token.get(&token).is_some_and(|used| Instant::now() < used.until)
    }

    /// Records for how long tokens live that a peer knows.
    pub(crate) fn merge(&self, tokens: &[(u64, Duration)]) {
        let mut state = self.state.lock();
        tokens.iter().for_each(|(token, left)| state.extend(*token, *left, 0));
    }

    /// Returns what a peer has not heard yet: at first all tokens, then those used here since.
    /// `told` is the peer's position, and is advanced.
    pub(crate) fn news(&self, told: &mut Option<u64>) -> Vec<(u64, Duration)> {
        let (state, now) = (self.state.lock(), Instant::now());
        let before = told.replace(state.count);
        if before == *told {
            return Vec::new();
        }
        let news = state.by_token.iter().filter(|(_, used)| before < Some(used.count));
        news.filter_map(|(token, used)| Some((*token, used.until.checked_duration_since(now)?)))
            .collect()
    }
}

impl State {
    fn extend(&mut self, token: u64, by: Duration, count: u64) {
        let now = Instant::now();
        let Some(until) = now.checked_add(by) else { return };
        if self.purged_at.is_none_or(|at| PURGE_INTERVAL < now - at) {
            self.by_token.retain(|_, used| now < used.until);
            self.purged_at = Some(now);
        }
        if let Some(used) = self.by_token.get_mut(&token) {
            *used = Use { until: used.until.max(until), count: used.count.max(count) };
        } else if self.by_token.len() < TOKENS_MAX {
            self.by_token.insert(token, Use { until, count });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_hears_of_all_tokens_once_and_then_of_those_used_here() {
        let (uses, ttl, mut told) = (TokenUses::default(), Duration::from_secs(3600), None);
        let mut news = |uses: &TokenUses| -> Vec<u64> {
            uses.news(&mut told).into_iter().map(|(token, _)| token).collect()
        };
        uses.merge(&[(1, ttl), (2, Duration::ZERO)]);
        assert!(uses.is_alive(1) && !uses.is_alive(2) && !uses.is_alive(3));
        assert_eq!(news(&uses), [1]);
        uses.merge(&[(4, ttl)]);
        uses.record(3, ttl);
        assert_eq!((news(&uses), news(&uses)), (vec![3], vec![]));
    }
}
