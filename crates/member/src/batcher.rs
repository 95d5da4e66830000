//! Holds a leader's new commands back for the next batch, while [`Spacing`] says that it pays.
//!
//! To the replica, a held command has just arrived a little later. Commands keep their order.

use std::time::{Duration, Instant};

use replica::{Event, PeerMessage};

use crate::spacing::Spacing;

/// Time from one batch to the next.
const INTERVAL: Duration = Duration::from_millis(2);
/// A batch with this many commands is sent at once.
const FULL: u32 = 64;

/// The commands of the next batch.
#[derive(Debug)]
pub(crate) struct Batcher {
    spacing: Spacing,
    held: Vec<Event>,
    /// Number of commands in these events.
    commands: u32,
    /// Time of the next batch.
    due: Instant,
}

impl Batcher {
    pub(crate) fn new(now: Instant) -> Batcher {
        Batcher { spacing: Spacing::new(now), held: Vec::new(), commands: 0, due: now }
    }

    /// Returns when the held commands are due; `None` if there are none.
    pub(crate) fn until(&self) -> Option<Instant> {
        (!self.held.is_empty()).then_some(self.due)
    }

    /// Takes the commands out of the events of a turn, or puts the held ones in front of them.
    pub(crate) fn sift(&mut self, events: &mut Vec<Event>, leads: bool, now: Instant) {
        if !leads && self.held.is_empty() {
            return;
        }
        let arrived = events.iter().map(commands_in).fold(0, u32::saturating_add);
        let is_spaced = self.spacing.on_arrival(arrived, now);
        self.commands = self.commands.saturating_add(arrived);
        let is_early = is_spaced && now < self.due && self.commands < FULL;
        if is_early && events.iter().all(|event| commands_in(event) > 0 || may_overtake(event)) {
            self.held.extend(events.extract_if(.., |event| commands_in(event) > 0));
        } else if self.commands > 0 {
            events.splice(..0, self.held.drain(..));
            (self.commands, self.due) = (0, now + INTERVAL);
        }
    }
}

fn commands_in(event: &Event) -> u32 {
    if let Event::Peer { message: PeerMessage::Forward { commands, .. }, .. } = event {
        return u32::try_from(commands.len()).unwrap_or(u32::MAX);
    }
    matches!(event, Event::Propose { .. }).into()
}

/// Returns whether an event may be handled before the held commands. Any other event releases them
/// first, because it may refer to one of them, as a cancellation does.
fn may_overtake(event: &Event) -> bool {
    use PeerMessage::{LeaseRequest, Raft};
    matches!(
        event,
        Event::Read(_)
            | Event::Written(_)
            | Event::LeaseRenew { .. }
            | Event::Peer { message: Raft(_) | LeaseRequest { .. }, .. }
    )
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raft::{MemberId, Term};
    use replica::Ticket;

    use super::*;

    /// A number of commands from another member. The term tells the events apart.
    fn forward(term: u64, len: usize) -> Event {
        let message = PeerMessage::Forward { term: Term(term), commands: vec![Bytes::new(); len] };
        Event::Peer { from: MemberId(2), message }
    }

    /// A batcher that spaces its batches, and has just let one go.
    struct Spaced(Batcher, Instant);

    impl Spaced {
        fn new() -> Spaced {
            let began = Instant::now();
            let (mut batcher, now) = (Batcher::new(began), began + Duration::from_secs(1));
            batcher.sift(&mut vec![forward(0, 10_000)], true, now);
            Spaced(batcher, now)
        }

        #[track_caller]
        fn check(&mut self, micros: u64, mut given: Vec<Event>, expected: &[Event]) {
            self.0.sift(&mut given, true, self.1 + Duration::from_micros(micros));
            assert_eq!(format!("{given:?}"), format!("{expected:?}"));
        }
    }

    #[test]
    fn commands_wait_in_order_until_the_batch_is_due_and_reads_do_not() {
        let (mut it, read) = (Spaced::new(), || Event::Read(Ticket(9)));
        it.check(100, vec![forward(1, 1), read(), forward(2, 1)], &[read()]);
        assert_eq!(it.0.until(), Some(it.1 + INTERVAL));
        it.check(1999, vec![], &[]);
        it.check(2000, vec![forward(3, 1)], &[forward(1, 1), forward(2, 1), forward(3, 1)]);
        assert_eq!(it.0.until(), None);
        it.check(2100, vec![forward(4, 1)], &[]);
        it.check(4000, vec![], &[forward(4, 1)]);
    }

    #[test]
    fn full_batch_does_not_wait() {
        let mut it = Spaced::new();
        it.check(100, vec![forward(1, 63)], &[]);
        it.check(200, vec![forward(2, 1)], &[forward(1, 63), forward(2, 1)]);
    }

    #[test]
    fn cancellation_does_not_overtake_a_command() {
        let (mut it, forget) = (Spaced::new(), || Event::Forget(Ticket(1)));
        it.check(100, vec![forward(1, 1)], &[]);
        it.check(200, vec![forget()], &[forward(1, 1), forget()]);
    }

    #[test]
    fn member_that_no_longer_leads_gives_out_what_it_held_and_holds_no_more() {
        let mut it = Spaced::new();
        it.check(100, vec![forward(1, 1)], &[]);
        for expected in [2, 1] {
            let mut events = vec![forward(2, 1)];
            it.0.sift(&mut events, false, it.1 + INTERVAL);
            assert_eq!(events.len(), expected);
        }
    }
}
