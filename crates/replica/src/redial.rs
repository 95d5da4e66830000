//! Decides whether a leader whose connections have broken is dead.
//!
//! A proxy or a firewall can reset the connections of a leader that runs, and how long it needs to
//! connect again depends on the distance. So a follower calls it. Without a clear result, the
//! election timeout decides.

/// How a call to the leader has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Redial {
    /// The leader has answered.
    Answered,
    /// Nothing listens at its address, or another process does.
    Refused,
    /// The connection was closed without an answer, as a proxy does that reaches no server.
    Closed,
    /// There was no answer in time, or no route.
    Silent,
}

impl Redial {
    /// Returns whether these calls show that the leader is gone; `None` if another one is needed.
    #[must_use]
    pub fn is_leader_gone(calls: &[Redial]) -> Option<bool> {
        match calls.last()? {
            Redial::Answered | Redial::Silent => Some(false),
            Redial::Refused => Some(true),
            // The same reset may have hit the first ones.
            Redial::Closed => (3 <= calls.len()).then_some(true),
        }
    }
}
