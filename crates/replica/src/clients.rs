//! The clients that wait for a reply, and their deadlines.

use std::collections::{BTreeMap, VecDeque};

use crate::event::Ticket;

/// The requests of clients that have no reply yet.
///
/// Every request waits here under its ticket, wherever else its data is. A reply is sent only if
/// the ticket is still here, so other queues may keep requests that were cancelled or have timed
/// out.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    waiting: BTreeMap<Ticket, Waiting>,
    /// The deadlines, the earliest first. Includes requests that no longer wait.
    deadlines: VecDeque<(u64, Ticket)>,
}

/// The kind of reply that a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Waiting {
    /// The result of the command with this sequence number.
    Command(u64),
    /// The result of the membership change with this sequence number.
    Change(u64),
    /// Permission to read.
    Read,
    /// The leader's view of a lease.
    Lease,
    /// Another leader.
    Transfer,
}

impl Clients {
    /// Returns the number of waiting clients.
    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Adds a client that waits until the tick `deadline`, but at least as long as the clients
    /// before it. Their deadlines are later if the disk was slow a moment ago.
    ///
    /// # Panics
    ///
    /// If the ticket is already waiting.
    pub(crate) fn insert(&mut self, ticket: Ticket, waiting: Waiting, deadline: u64) {
        let before = self.waiting.insert(ticket, waiting);
        assert!(before.is_none(), "{ticket:?} is used by two requests");
        let last = self.deadlines.back().map_or(0, |(last, _)| *last);
        self.deadlines.push_back((deadline.max(last), ticket));
    }

    /// Returns whether the client still waits.
    pub(crate) fn contains(&self, ticket: Ticket) -> bool {
        self.waiting.contains_key(&ticket)
    }

    /// Removes a client; `None` if it no longer waits.
    pub(crate) fn remove(&mut self, ticket: Ticket) -> Option<Waiting> {
        self.waiting.remove(&ticket)
    }

    /// Removes and returns the clients whose deadline has passed.
    pub(crate) fn expire(&mut self, now: u64) -> Vec<(Ticket, Waiting)> {
        let mut expired = Vec::new();
        while let Some((deadline, ticket)) = self.deadlines.front().copied()
            && deadline <= now
        {
            self.deadlines.pop_front();
            if let Some(waiting) = self.waiting.remove(&ticket) {
                expired.push((ticket, waiting));
            }
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn question_waits_as_long_as_those_before_it() {
        let mut clients = Clients::default();
        clients.insert(Ticket(1), Waiting::Read, 40);
        clients.insert(Ticket(2), Waiting::Read, 38);
        assert!(clients.expire(39).is_empty());
        let expired = clients.expire(40);
        assert_eq!(expired, [(Ticket(1), Waiting::Read), (Ticket(2), Waiting::Read)]);
    }
}
