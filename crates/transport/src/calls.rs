//! The calls of one HTTP/2 connection. They all run in the connection's task.
//!
//! A call that has no response yet is polled whenever it is woken, whether or not its client reads,
//! because it may hold something that other clients wait for. Only bodies wait for room.

mod call;
mod inflow;
mod outflow;
mod packing;
mod ready;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::task::Context;

use http2::{Code, Connection, Event, StreamId};
use tokio::time::Instant;
use tonic::Status;

use self::call::Call;
use self::outflow::Progress;
pub(crate) use self::outflow::Room;
use self::ready::Ready;
use crate::dispatch::{Dispatch, deadline_exceeded};
use crate::limit::Limit;
use crate::memory::UNREAD_TIMEOUT;
use crate::slices::SLICE;

/// The calls of a connection.
pub(crate) struct Calls {
    dispatch: Dispatch,
    calls: BTreeMap<StreamId, Call>,
    ready: Ready,
    /// The calls to poll in this turn.
    queue: VecDeque<StreamId>,
    /// The calls that have more to send as soon as the connection can.
    blocked: BTreeSet<StreamId>,
    /// The one of them that was served last.
    served: StreamId,
    /// Number of calls that are arriving or draining.
    unfinished: usize,
    /// No call has an earlier deadline.
    deadline: Option<Instant>,
    /// The beginning of this turn.
    now: Instant,
    room: Room,
}

impl Calls {
    pub(crate) fn new(dispatch: Dispatch) -> Calls {
        let (calls, ready, queue, blocked, served, unfinished) = Default::default();
        Calls {
            dispatch,
            calls,
            ready,
            queue,
            blocked,
            served,
            unfinished,
            deadline: None,
            now: Instant::now(),
            room: Room::USUAL,
        }
    }

    pub(crate) fn begin_turn(&mut self, now: Instant, room: Room) {
        (self.now, self.room) = (now, room);
    }

    /// Returns when [`Calls::expire`] may have something to do.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Ends the calls whose clients no longer wait. Their cancellations may be late or lost.
    pub(crate) fn expire(&mut self, connection: &mut Connection, now: Instant) {
        for stream in self.streams(|call| call.deadline.is_some_and(|deadline| deadline <= now)) {
            self.abort(connection, stream, deadline_exceeded());
        }
        self.deadline = self.calls.values().filter_map(|call| call.deadline).min();
    }

    /// Lets answers proceed that wait behind streams which the client does not read. If the
    /// connection may hold no more, those streams end.
    pub(crate) fn pass_unread(&mut self, connection: &mut Connection) {
        let is_read = connection.has_window() && connection.output().is_empty();
        let has_unread = self.calls.values().any(|call| call.unread_since().is_some());
        if !is_read || !has_unread || self.dispatch.account.double_pace() {
            return;
        }
        let is_old = |since: Instant| UNREAD_TIMEOUT <= since.elapsed();
        for stream in self.streams(|call| call.unread_since().is_some_and(is_old)) {
            Limit::SlowClient.count();
            let text = "holdfast: the connection has too many unread responses: ask again";
            self.abort(connection, stream, Status::unavailable(text));
        }
    }

    fn streams(&self, is_wanted: impl Fn(&Call) -> bool) -> Vec<StreamId> {
        self.calls.iter().filter(|(_, call)| is_wanted(call)).map(|(id, _)| *id).collect()
    }

    fn abort(&mut self, connection: &mut Connection, stream: StreamId, status: Status) {
        self.calls[&stream].abort(connection, stream, status);
        self.remove(stream);
    }

    /// Returns whether all responses are complete.
    pub(crate) fn are_answered(&self) -> bool {
        self.calls.values().all(Call::is_draining)
    }

    /// Returns whether [`Calls::stop_waiting`] has something to do.
    pub(crate) fn waits_for_requests(&self) -> bool {
        self.unfinished != 0
    }

    /// Handles what the client has done. No call is polled yet, so one that the client cancels in
    /// the same turn costs next to nothing.
    pub(crate) fn on_event(&mut self, connection: &mut Connection, event: Event<'_>) {
        match event {
            Event::Request { stream, head, timeout, is_end } => {
                let Some(mut call) = Call::new(&self.dispatch, head, self.ready.waker(stream))
                else {
                    // Clients repeat such a call, even a write, because it has not begun.
                    return connection.reset(stream, Code::RefusedStream);
                };
                call.deadline = timeout.and_then(|timeout| self.now.checked_add(timeout));
                self.deadline = self.deadline.into_iter().chain(call.deadline).min();
                self.unfinished += usize::from(call.is_arriving());
                enqueue(&mut self.queue, stream, &call);
                self.calls.insert(stream, call);
                if is_end {
                    self.on_data(connection, stream, &[], true);
                }
            }
            Event::Data { stream, bytes, is_end } => {
                self.on_data(connection, stream, bytes, is_end);
            }
            Event::Reset(stream) => self.remove(stream),
            Event::Window(stream) => {
                self.calls.get(&stream).inspect(|call| enqueue(&mut self.queue, stream, call));
            }
            Event::Windows => {
                self.calls.iter().for_each(|(id, call)| enqueue(&mut self.queue, *id, call));
            }
        }
    }

    fn on_data(&mut self, connection: &mut Connection, id: StreamId, bytes: &[u8], is_end: bool) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let was_arriving = call.is_arriving();
        if let released @ 1.. = call.on_data(&self.dispatch, bytes, is_end) {
            connection.release(id, released);
        }
        if was_arriving && !call.is_arriving() {
            self.unfinished -= 1;
            enqueue(&mut self.queue, id, call);
        } else if is_end && call.is_draining() {
            self.remove(id);
        }
    }

    /// Stops waiting for the ends of requests. The services take over those that are arriving, with
    /// their limits for clients that stall. Those that are answered already are reset.
    pub(crate) fn stop_waiting(&mut self, connection: &mut Connection) {
        self.unfinished = 0;
        self.calls.retain(|stream, call| {
            if call.is_arriving() {
                connection.release(*stream, call.leave_to_service(&self.dispatch));
                enqueue(&mut self.queue, *stream, call);
            } else if call.is_draining() {
                connection.reset(*stream, Code::NoError);
            }
            !call.is_draining()
        });
    }

    /// Queues the calls that have been woken since the last time.
    pub(crate) fn take_woken(&mut self) {
        self.ready.take(&mut self.queue);
    }

    /// Has the current task polled again as soon as a call is woken.
    pub(crate) fn wait(&self, cx: &Context<'_>) {
        self.ready.wait(cx);
    }

    /// Polls calls. Returns true if it has stopped early: after a long time, or if `can_send` and
    /// the output is full.
    pub(crate) fn run(&mut self, connection: &mut Connection, can_send: bool) -> bool {
        // One first, so that a steady flow of new calls does not starve the long responses.
        self.serve_blocked(connection);
        while (!can_send || self.room.is_left(connection))
            && let Some(stream) = self.queue.pop_front()
        {
            self.poll(connection, stream, true);
            if self.queue.len() % 16 == 15 && 4 * SLICE <= self.now.elapsed() {
                return true;
            }
        }
        while self.serve_blocked(connection) {}
        can_send && !self.room.is_left(connection)
    }

    /// Lets the next blocked call send. Returns false if none can.
    fn serve_blocked(&mut self, connection: &mut Connection) -> bool {
        let mut later = self.blocked.range((Bound::Excluded(self.served), Bound::Unbounded));
        let Some(stream) = later.next().or(self.blocked.first()).copied() else { return false };
        if !self.room.is_left(connection) || !connection.has_window() {
            return false;
        }
        self.blocked.remove(&stream);
        self.served = stream;
        self.poll(connection, stream, false);
        true
    }

    fn poll(&mut self, connection: &mut Connection, stream: StreamId, was_queued: bool) {
        let Some(call) = self.calls.get_mut(&stream) else { return };
        if call.deadline.is_some_and(|deadline| deadline <= self.now) {
            return self.abort(connection, stream, deadline_exceeded());
        }
        let waker = if was_queued { call.waker.dequeue() } else { call.waker.clone().into() };
        match call.poll(connection, stream, &waker, self.room) {
            Progress::Waiting => {}
            Progress::Blocked => _ = self.blocked.insert(stream),
            Progress::Done if !connection.has_stream(stream) => self.remove(stream),
            Progress::Done if call.drain(&self.dispatch) => {
                self.blocked.remove(&stream);
                self.unfinished += 1;
            }
            Progress::Done => {
                connection.reset(stream, Code::NoError);
                self.remove(stream);
            }
        }
    }

    fn remove(&mut self, stream: StreamId) {
        if let Some(call) = self.calls.remove(&stream) {
            self.unfinished -= usize::from(call.is_arriving() || call.is_draining());
            self.blocked.remove(&stream);
        }
    }
}

fn enqueue(queue: &mut VecDeque<StreamId>, stream: StreamId, call: &Call) {
    if !call.is_arriving() && call.waker.enqueue() {
        queue.push_back(stream);
    }
}
