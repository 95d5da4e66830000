//! How far one follower's log has come, and what may be sent to it next.
//!
//! This module handles only indexes and limits. It does not know terms, messages or the log.
//!
//! ```text
//!                     accepted                         unreachable, rejected
//!        ┌─► Probe ───────────────► Replicate ───────────────────────────────┐
//!        │     │ ▲                      │                                    │
//!        │     │ └──────────────────────│────────────────────────────────────┘
//!        │     │ log trimmed            │ log trimmed
//!        │     ▼                        ▼
//!        └── Snapshot ◄─────────────────┘       Snapshot ── snapshot accepted ──► Replicate
//!   failed or lost
//! ```

use std::collections::VecDeque;

use crate::status::ProgressKind;
use crate::types::Index;

#[cfg(test)]
mod tests;

/// What the leader knows about one follower's log.
///
/// Invariant: `matched < next`, in every state.
/// Invariant: `matched` never decreases, because acknowledged entries are durable. For a member
/// that has lost some, the leader begins a new `Progress`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Progress {
    /// Last index up to which the follower's log is known to equal the leader's and to be durable.
    /// Zero until the follower accepts an append.
    matched: Index,
    /// Index of the next entry to send. A guess in [`State::Probe`]; unused in [`State::Snapshot`].
    next: Index,
    state: State,
}

/// How the leader sends entries.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// One append at a time, to find out where the logs match.
    Probe {
        /// Whether an append is unanswered. If it was lost, the response to a heartbeat replaces
        /// its response, because heartbeats ask about the same position.
        in_flight: bool,
    },
    /// A stream of appends, without waiting for each response.
    Replicate {
        /// Unanswered appends, oldest first: last entry and size in bytes.
        in_flight: VecDeque<(Index, usize)>,
        /// Total size of the unanswered appends, in bytes.
        bytes: usize,
    },
    /// A snapshot, because the leader's log no longer holds the entries after `matched`.
    Snapshot {
        /// Start of the leader's log when the snapshot was requested. The snapshot must include at
        /// least this index.
        at_least: Index,
        /// Last index of the snapshot that was sent. `None` while the driver creates it.
        sent: Option<Index>,
        /// Ticks since the snapshot was requested or sent.
        ticks: u32,
    },
}

/// Limits for unanswered appends to one follower.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    /// Maximum number of appends. At least 1.
    pub(crate) messages_max: usize,
    /// Size in bytes from which on no further append is sent.
    pub(crate) bytes_max: usize,
}

impl Progress {
    /// Returns the progress that a new leader assumes: the follower's log is equal to its own,
    /// which ends at `last`.
    pub(crate) fn new(last: Index) -> Progress {
        let state = State::Probe { in_flight: false };
        Progress { matched: Index::ZERO, next: last.next(), state }
    }

    pub(crate) fn matched(&self) -> Index {
        self.matched
    }

    pub(crate) fn next(&self) -> Index {
        self.next
    }

    pub(crate) fn kind(&self) -> ProgressKind {
        match self.state {
            State::Probe { .. } => ProgressKind::Probe,
            State::Replicate { .. } => ProgressKind::Replicate,
            State::Snapshot { .. } => ProgressKind::Snapshot,
        }
    }

    /// Returns the last index of the snapshot that is on its way.
    pub(crate) fn snapshot_sent(&self) -> Option<Index> {
        match self.state {
            State::Snapshot { sent, .. } => sent,
            State::Probe { .. } | State::Replicate { .. } => None,
        }
    }

    /// Returns the index up to which the log may be trimmed. The log must continue where the
    /// snapshot that was sent ends or, while the driver creates one, where any possible snapshot
    /// ends.
    pub(crate) fn trim_limit(&self) -> Option<Index> {
        match self.state {
            State::Snapshot { at_least, sent, .. } => Some(sent.unwrap_or(at_least)),
            State::Probe { .. } | State::Replicate { .. } => None,
        }
    }

    /// Returns whether another append with entries may be sent.
    pub(crate) fn may_send(&self, window: Window) -> bool {
        match &self.state {
            State::Probe { in_flight } => !in_flight,
            State::Replicate { in_flight, bytes } => {
                in_flight.len() < window.messages_max && *bytes < window.bytes_max
            }
            State::Snapshot { .. } => false,
        }
    }

    /// Records that entries up to `last` were sent, with a size of `bytes`.
    pub(crate) fn on_sent(&mut self, last: Index, bytes: usize) {
        assert!(last >= self.next, "sent up to {last}, but the next entry was {}", self.next);
        match &mut self.state {
            State::Probe { in_flight } => *in_flight = true,
            State::Replicate { in_flight, bytes: sum } => {
                in_flight.push_back((last, bytes));
                *sum += bytes;
                self.next = last.next();
            }
            State::Snapshot { .. } => {
                panic!("entries were sent to a follower that needs a snapshot")
            }
        }
    }

    /// Records that the follower has the leader's log on disk up to `index`. `base` is the start of
    /// the leader's log. Returns whether `matched` has increased.
    ///
    /// A late response to an append from before a fallback to probing is still true, so it counts.
    pub(crate) fn on_accepted(&mut self, index: Index, base: Index) -> bool {
        let news = index > self.matched;
        self.matched = self.matched.max(index);
        match &mut self.state {
            State::Probe { .. } => self.become_replicate(),
            State::Replicate { in_flight, bytes } => {
                while let Some((last, size)) = in_flight.front()
                    && *last <= index
                {
                    *bytes -= size;
                    in_flight.pop_front();
                }
                self.next = self.next.max(self.matched.next());
            }
            // The follower may have caught up with or without the snapshot. Either way, the log now
            // holds the entries that it needs next.
            State::Snapshot { .. } if self.matched >= base => self.become_replicate(),
            State::Snapshot { .. } => self.next = self.next.max(self.matched.next()),
        }
        assert!(self.matched < self.next, "the next entry must come after the matching ones");
        news
    }

    /// Records that the follower does not have the entry at `prev`, and that the logs may match at
    /// `agreement`.
    ///
    /// Ignores late responses: those about entries that have matched since, and those that do not
    /// answer the current probe.
    pub(crate) fn on_rejected(&mut self, prev: Index, agreement: Index) {
        let is_awaited = match self.state {
            State::Probe { .. } => prev.next() == self.next,
            State::Replicate { .. } => true,
            State::Snapshot { .. } => false,
        };
        if !is_awaited || prev <= self.matched {
            return;
        }
        self.next = prev.min(agreement.next()).max(self.matched.next());
        self.state = State::Probe { in_flight: false };
        assert!(self.matched < self.next, "the next entry must come after the matching ones");
    }

    /// Falls back to one append at a time, because unanswered appends may be lost.
    pub(crate) fn become_probe(&mut self) {
        self.next = self.matched.next();
        self.state = State::Probe { in_flight: false };
    }

    /// Records that the snapshot could not be created or delivered. A new one is requested after
    /// the next heartbeat response, not at once: otherwise a driver whose snapshots fail
    /// immediately would be kept busy.
    pub(crate) fn on_snapshot_failed(&mut self) {
        if let State::Snapshot { .. } = self.state {
            self.next = self.matched.next();
            self.state = State::Probe { in_flight: true };
        }
    }

    fn become_replicate(&mut self) {
        self.next = self.matched.next();
        self.state = State::Replicate { in_flight: VecDeque::new(), bytes: 0 };
    }

    /// Waits for the driver to create a snapshot.
    pub(crate) fn become_snapshot(&mut self, at_least: Index) {
        self.state = State::Snapshot { at_least, sent: None, ticks: 0 };
    }

    /// Records that a snapshot up to `index` was sent, if this follower waits for one.
    pub(crate) fn on_snapshot_sent(&mut self, index: Index) {
        if let State::Snapshot { sent, ticks, .. } = &mut self.state {
            *sent = Some(index);
            *ticks = 0;
        }
    }

    /// Counts the time of an awaited snapshot from now.
    pub(crate) fn extend_snapshot_timeout(&mut self) {
        if let State::Snapshot { ticks, .. } = &mut self.state {
            *ticks = 0;
        }
    }

    /// Counts a tick. A snapshot that is not acknowledged after `ticks_max` counts as lost.
    pub(crate) fn tick(&mut self, ticks_max: u32) {
        if let State::Snapshot { ticks, .. } = &mut self.state {
            *ticks += 1;
            if *ticks >= ticks_max {
                self.become_probe();
            }
        }
    }
}
