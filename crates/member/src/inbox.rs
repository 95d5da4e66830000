//! The queue of events for the driver, and the requests that wait for its replies.

use std::collections::HashMap;
use std::fmt;

use parking_lot::Mutex;
use replica::{Event, Replica, Reply, Ticket, Unavailable};
use tokio::sync::{Notify, oneshot};

/// Maximum number of client requests that wait for the driver or for a reply.
const WAITING_MAX: usize = 200_000;

/// Maximum size of the commands that wait for the driver, in bytes. Connections limit the memory of
/// long requests to less than this, so only a large number of short requests is ever refused.
const BYTES_MAX: usize = 512 << 20;

/// The queue between all other tasks and the driver.
///
/// The driver takes the whole queue at once and processes it as one batch.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    state: Mutex<State>,
    woken: Notify,
}

/// A function that reads the replica on the driver's thread, between two turns.
pub(crate) type Inspection = Box<dyn FnOnce(&Replica) + Send>;

#[derive(Default)]
struct State {
    events: Vec<Event>,
    inspections: Vec<Inspection>,
    bytes: usize,
    waiters: HashMap<Ticket, oneshot::Sender<Reply>>,
    tickets_len: u64,
    stopping: bool,
    stopped: bool,
}

/// A client's request that waits for its reply. If it is dropped before the reply arrives, the
/// request is cancelled as far as possible.
#[derive(Debug)]
pub(crate) struct Waiting<'a> {
    inbox: &'a Inbox,
    ticket: Ticket,
    answer: oneshot::Receiver<Reply>,
    answered: bool,
}

impl Inbox {
    /// Adds an event that needs no reply.
    pub(crate) fn push(&self, event: Event) {
        self.state.lock().events.push(event);
        self.woken.notify_one();
    }

    /// Adds several events at once.
    pub(crate) fn extend(&self, events: impl IntoIterator<Item = Event>) {
        self.state.lock().events.extend(events);
        self.woken.notify_one();
    }

    /// Adds a client's request of `bytes` bytes.
    ///
    /// # Errors
    ///
    /// [`Unavailable::Busy`] if the queue is full, [`Unavailable::Stopped`] if the driver has
    /// stopped.
    pub(crate) fn ask(
        &self,
        bytes: usize,
        event: impl FnOnce(Ticket) -> Event,
    ) -> Result<Waiting<'_>, Unavailable> {
        let (sender, answer) = oneshot::channel();
        let ticket = {
            let mut state = self.state.lock();
            if state.stopped {
                return Err(Unavailable::Stopped);
            }
            // An empty queue accepts a command of any size.
            let is_too_much = state.bytes > 0 && BYTES_MAX < state.bytes + bytes;
            if state.waiters.len() >= WAITING_MAX || is_too_much {
                return Err(Unavailable::Busy);
            }
            state.tickets_len += 1;
            let ticket = Ticket(state.tickets_len);
            state.bytes += bytes;
            state.waiters.insert(ticket, sender);
            state.events.push(event(ticket));
            ticket
        };
        self.woken.notify_one();
        Ok(Waiting { inbox: self, ticket, answer, answered: false })
    }

    /// Has the driver run a function on its replica.
    pub(crate) fn inspect(&self, inspection: Inspection) {
        let mut state = self.state.lock();
        // If the driver has stopped, `inspection` is dropped, which tells the caller so.
        if !state.stopped {
            state.inspections.push(inspection);
        }
        drop(state);
        self.woken.notify_one();
    }

    /// Moves all waiting events into the empty `events`, and returns the inspections.
    pub(crate) fn take(&self, events: &mut Vec<Event>) -> Vec<Inspection> {
        assert!(events.is_empty(), "the previous batch was not processed");
        let mut state = self.state.lock();
        std::mem::swap(&mut state.events, events);
        state.bytes = 0;
        std::mem::take(&mut state.inspections)
    }

    /// Delivers replies.
    pub(crate) fn answer(&self, replies: Vec<(Ticket, Reply)>) {
        if replies.is_empty() {
            return;
        }
        let mut state = self.state.lock();
        for (ticket, reply) in replies {
            if let Some(waiter) = state.waiters.remove(&ticket) {
                // The client may have stopped waiting.
                drop(waiter.send(reply));
            }
        }
    }

    /// Wakes the driver although there is no new event.
    pub(crate) fn wake(&self) {
        self.woken.notify_one();
    }

    /// Asks the driver to stop.
    pub(crate) fn ask_to_stop(&self) {
        self.state.lock().stopping = true;
        self.wake();
    }

    /// Returns whether the driver was asked to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.state.lock().stopping
    }

    /// Fails all waiting requests, and all later ones.
    pub(crate) fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        state.events.clear();
        state.inspections.clear();
        state.waiters.clear();
    }

    /// Returns how many clients wait for a reply.
    pub(crate) fn waiting_len(&self) -> usize {
        self.state.lock().waiters.len()
    }

    /// Waits until something was added since this last returned.
    pub(crate) async fn filled(&self) {
        self.woken.notified().await;
    }
}

impl Waiting<'_> {
    /// Waits for the answer.
    pub(crate) async fn answer(mut self) -> Result<Reply, Unavailable> {
        let answer = (&mut self.answer).await;
        self.answered = true;
        match answer {
            Ok(Reply::Unavailable(why)) => Err(why),
            Ok(reply) => Ok(reply),
            Err(_) => Err(Unavailable::Stopped),
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if self.answered {
            return;
        }
        let mut state = self.inbox.state.lock();
        if state.waiters.remove(&self.ticket).is_some() {
            state.events.push(Event::Forget(self.ticket));
        }
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("events", &self.events.len())
            .field("waiters", &self.waiters.len())
            .finish_non_exhaustive()
    }
}
