//! Finds the watchers that are furthest behind.

use std::cmp::Reverse;

use super::super::arena::Key;
use super::super::interest::Interest;
use super::{Hub, Moment, Stream, WatcherState};

/// Number of revisions from which on a watcher lags although its stream has room. Under load, all
/// watchers are a few behind.
const REVISIONS_MIN: u64 = 100;

/// A watcher that is behind.
#[derive(Debug)]
pub(in super::super) struct Lag<'h> {
    pub(in super::super) stream: Key<Stream>,
    pub(in super::super) interest: &'h Interest,
    /// Number of revisions that it has yet to pass.
    pub(in super::super) revisions: u64,
    /// Whether its stream is full.
    pub(in super::super) is_blocked: bool,
}

impl Hub {
    /// Returns the `len` watchers that are furthest behind. Visits no watchers while none lags.
    pub(in super::super) fn lagging(&self, now: &Moment<'_>, len: usize) -> Vec<Lag<'_>> {
        let behind = |next: mvcc::Revision| now.next().0.saturating_sub(next.0);
        let groups = self.groups.iter().filter(|group| REVISIONS_MIN <= behind(group.position));
        let grouped = groups.flat_map(|group| {
            group.index.members().map(|watcher| (watcher, behind(group.position)))
        });
        let waiting = self.waiting.iter().map(|(next, watcher)| (*watcher, behind(*next)));
        let waiting = waiting.take_while(|(_, revisions)| REVISIONS_MIN <= *revisions);
        let all = (self.blocked_len > 0).then(|| self.watchers.keys()).into_iter().flatten();
        let blocked = all.filter_map(|watcher| match self.watchers[watcher].place {
            WatcherState::Blocked(next) => Some((watcher, behind(next))),
            WatcherState::InGroup(..) | WatcherState::Waiting(_) | WatcherState::Loading(_) => None,
        });
        let loading = self.loading().map(|(watcher, next)| (watcher, behind(next)));
        let loading = loading.filter(|(_, revisions)| REVISIONS_MIN <= *revisions);
        let mut found: Vec<_> = grouped.chain(waiting).chain(blocked).chain(loading).collect();
        found.sort_unstable_by_key(|(_, revisions)| Reverse(*revisions));
        let lag = |(watcher, revisions)| {
            let super::Watcher { stream, interest, place, .. } = &self.watchers[watcher];
            let is_blocked = matches!(place, WatcherState::Blocked(_));
            Lag { stream: *stream, interest, revisions, is_blocked }
        };
        found.into_iter().take(len).map(lag).collect()
    }
}
