//! The queue of events for the driver, and the requests that wait for its replies.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use replica::{Event, Replica, Reply, Ticket, Unavailable};
use tokio::sync::{Notify, SetOnce, oneshot};

/// Maximum number of client requests that wait for the driver or for a reply.
const WAITING_MAX: usize = 200_000;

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

/// The reply for all reads of one batch.
type SharedRead = Arc<SetOnce<Result<(), Unavailable>>>;

#[derive(Default)]
struct State {
    events: Vec<Event>,
    inspections: Vec<Inspection>,
    /// Successive tickets are neighbors here. In a hash table, each would miss the cache.
    waiters: BTreeMap<Ticket, oneshot::Sender<Reply>>,
    /// The read among `events`, which later reads join.
    read: Option<SharedRead>,
    /// The reads that wait for a reply.
    reads: BTreeMap<Ticket, SharedRead>,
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

    /// Adds a client's request.
    ///
    /// # Errors
    ///
    /// [`Unavailable::Busy`] if the queue is full, [`Unavailable::Stopped`] if the driver has
    /// stopped.
    pub(crate) fn ask(
        &self,
        event: impl FnOnce(Ticket) -> Event,
    ) -> Result<Waiting<'_>, Unavailable> {
        let (sender, answer) = oneshot::channel();
        let ticket = {
            let mut state = self.state.lock();
            if state.stopped {
                return Err(Unavailable::Stopped);
            }
            if state.waiters.len() >= WAITING_MAX {
                return Err(Unavailable::Busy);
            }
            state.tickets_len += 1;
            let ticket = Ticket(state.tickets_len);
            state.waiters.insert(ticket, sender);
            state.events.push(event(ticket));
            ticket
        };
        self.woken.notify_one();
        Ok(Waiting { inbox: self, ticket, answer, answered: false })
    }

    /// Waits until the state includes all that was acknowledged before this call.
    ///
    /// The reads of a batch are one request. That is safe, because the driver asks the leader only
    /// after it has taken the batch, and no read joins it after that.
    pub(crate) async fn read(&self) -> Result<(), Unavailable> {
        let read = self.join_read()?;
        *read.wait().await
    }

    fn join_read(&self) -> Result<SharedRead, Unavailable> {
        let mut state = self.state.lock();
        if state.stopped {
            return Err(Unavailable::Stopped);
        }
        if let Some(read) = &state.read {
            return Ok(Arc::clone(read));
        }
        state.tickets_len += 1;
        let (ticket, read) = (Ticket(state.tickets_len), SharedRead::default());
        state.events.push(Event::Read(ticket));
        state.reads.insert(ticket, Arc::clone(&read));
        state.read = Some(Arc::clone(&read));
        drop(state);
        self.woken.notify_one();
        Ok(read)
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
        state.read = None;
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
            } else if let Some(read) = state.reads.remove(&ticket) {
                let result = if let Reply::Unavailable(why) = reply { Err(why) } else { Ok(()) };
                read.set(result).expect("a ticket has one reply");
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
        for read in std::mem::take(&mut state.reads).into_values() {
            read.set(Err(Unavailable::Stopped)).expect("it has had no reply");
        }
    }

    /// Returns how many clients wait for a reply.
    pub(crate) fn waiting_len(&self) -> usize {
        let state = self.state.lock();
        let readers = state.reads.values().map(|read| Arc::strong_count(read) - 1);
        state.waiters.len() + readers.sum::<usize>() - usize::from(state.read.is_some())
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

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn reads_share_a_request_only_until_the_driver_takes_it() {
        let (inbox, mut cx) = (Inbox::default(), Context::from_waker(Waker::noop()));
        let take = || {
            let mut events = Vec::new();
            inbox.take(&mut events);
            let [Event::Read(ticket)] = events[..] else { panic!("not one read: {events:?}") };
            ticket
        };
        let mut reads = [pin!(inbox.read()), pin!(inbox.read()), pin!(inbox.read())];
        let mut poll = |at: usize| reads[at].as_mut().poll(&mut cx);
        assert!(poll(0).is_pending() && poll(1).is_pending());
        let first = take();
        assert!(poll(2).is_pending());
        assert_eq!(inbox.waiting_len(), 3);
        inbox.answer(vec![(first, Reply::ReadReady)]);
        assert_eq!([poll(0), poll(1)], [Poll::Ready(Ok(())); 2]);
        assert!(poll(2).is_pending(), "it began after the leader may have been asked");
        assert_ne!(take(), first);
        inbox.stop();
        assert_eq!(poll(2), Poll::Ready(Err(Unavailable::Stopped)));
    }

    #[test]
    fn reads_that_share_a_request_fail_together() {
        let (inbox, mut cx) = (Inbox::default(), Context::from_waker(Waker::noop()));
        let mut reads = [pin!(inbox.read()), pin!(inbox.read())];
        let mut poll = |at: usize| reads[at].as_mut().poll(&mut cx);
        assert!(poll(0).is_pending() && poll(1).is_pending());
        let mut events = Vec::new();
        inbox.take(&mut events);
        let [Event::Read(ticket)] = events[..] else { panic!("not one read: {events:?}") };
        inbox.answer(vec![(ticket, Reply::Unavailable(Unavailable::Timeout))]);
        assert_eq!([poll(0), poll(1)], [Poll::Ready(Err(Unavailable::Timeout)); 2]);
    }
}
