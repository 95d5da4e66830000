//! Owns the hub for the connections of one thread, and runs the task that drives it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use etcd_api::Refusal;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use etcd_api::holdfast::LaggingWatcher;
use member::{Handle, IntoRefusal, Reuse, random};
use mvcc::Version;
use parking_lot::Mutex;
use store::{Access, Auth, Caller};
use tokio::sync::Notify;
use tokio::time::Instant;
use tonic::Status;

use super::arena::Key;
use super::hub::{Counts, Hub, Limits, Load, Moment, Stream, Work};
use super::outgoing::Outgoing;
use super::sharing::{Charges, STARVED_INTERVAL, TOO_MANY};
use crate::authentication::Sender;
use crate::convert::Header;
use crate::counters::{LAGGING_MAX, Metrics, Watchers, key_span};
use crate::{Admission, GRPC_OVERHEAD_BYTES, audit};

/// Default interval of progress notifications, as in etcd.
const PROGRESS_INTERVAL_DEFAULT: Duration = Duration::from_secs(10 * 60);

/// Minimum interval of progress notifications.
const PROGRESS_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The progress interval of a stream is extended by a random time, up to this fraction of it. So
/// streams that were opened together do not get progress notifications together forever.
const JITTER_PARTS: u32 = 10;

/// Time that a busy client needs for a response. After many responses, the driver pauses for this
/// time per response. Changes that happen meanwhile are sent in one response, which costs client
/// and server much less.
const PACE_PER_ANSWER: Duration = Duration::from_micros(10);

/// Minimum pause. Shorter ones are skipped, so changes with few watchers are never delayed.
const PACE_MIN: Duration = Duration::from_millis(2);

/// Maximum pause.
const PACE_MAX: Duration = Duration::from_millis(10);

/// The watchers of the connections of one thread.
///
/// All work is done on that thread, so the lock is contended only when metrics are read.
pub(super) struct Shard {
    state: Mutex<State>,
    admission: Admission,
    metrics: Arc<Metrics>,
    /// Start of the hub's time.
    begun: Instant,
    progress_interval: Duration,
    /// Wakes the driver when a request has created work.
    work: Notify,
}

struct State {
    hub: Hub,
    /// The clients of streams. Streams of other services have none.
    senders: BTreeMap<Key<Stream>, Sender>,
    /// The permissions with which all watches were checked last.
    auth: Auth,
    /// The tasks of streams that wait for messages.
    wakers: BTreeMap<Key<Stream>, Waker>,
    /// Streams that must end with an error.
    failed: BTreeMap<Key<Stream>, Status>,
    /// Whether the driver runs. It does while there are streams.
    is_driven: bool,
    /// Whether the member is stopping.
    is_closed: bool,
    /// The numbers that were last added to the metrics.
    reported: Counts,
    charges: Charges,
}

/// The result of a turn.
struct Turn {
    work: Work,
    /// Number of responses that were queued.
    answers: u64,
    /// Time of the next progress notification, or of the next attempt to get memory.
    next_tick: Option<Duration>,
}

/// etcd's reasons for ending a watch: the text of a gRPC error, all of which clients compare.
const REASONS: [(Refusal, &str); 4] = [
    (
        Refusal::PermissionDenied,
        "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
    ),
    (
        Refusal::InvalidAuthToken,
        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token",
    ),
    (
        Refusal::UserNameEmpty,
        "rpc error: code = InvalidArgument desc = etcdserver: user name is empty",
    ),
    (
        Refusal::OldAuthRevision,
        "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old",
    ),
];

fn reason(refusal: Refusal) -> &'static str {
    let known = REASONS.iter().find(|(known, _)| *known == refusal);
    known.map_or(refusal.text(), |(_, reason)| reason)
}

/// Returns the pause after this number of responses. `None` if there were few.
fn pause(answers: u64) -> Option<Duration> {
    let answers = u32::try_from(answers).unwrap_or(u32::MAX);
    let pause = PACE_PER_ANSWER.saturating_mul(answers);
    (pause >= PACE_MIN).then(|| pause.min(PACE_MAX))
}

impl Shard {
    pub(super) fn new(admission: Admission, limits: crate::Limits, metrics: Arc<Metrics>) -> Shard {
        let identity = admission.handle().identity();
        let origin = Header {
            cluster_id: identity.cluster_id,
            member_id: identity.member_id,
            ..Header::default()
        };
        // Responses that may be fragmented are fragmented if they are longer than a request may be.
        let divide_at = limits.request_bytes_max + GRPC_OVERHEAD_BYTES;
        let hub = Hub::new(origin, Limits::new(divide_at), random::random());
        let state = State {
            hub,
            senders: BTreeMap::new(),
            auth: Auth::default(),
            wakers: BTreeMap::new(),
            failed: BTreeMap::new(),
            charges: Charges::new(admission.handle()),
            is_driven: false,
            is_closed: false,
            reported: Counts::default(),
        };
        Shard {
            state: Mutex::new(state),
            admission,
            metrics,
            begun: Instant::now(),
            progress_interval: match limits.watch_progress_interval {
                Duration::ZERO => PROGRESS_INTERVAL_DEFAULT,
                interval => interval.max(PROGRESS_INTERVAL_MIN),
            },
            work: Notify::new(),
        }
    }

    pub(super) fn handle(&self) -> &Handle {
        self.admission.handle()
    }

    /// Opens a stream of a client.
    pub(super) fn open_for(self: &Arc<Shard>, sender: Sender) -> Result<Key<Stream>, Refusal> {
        let stream = self.open()?;
        let mut state = self.state.lock();
        state.senders.insert(stream, sender);
        state.charges.open(stream);
        Ok(stream)
    }

    /// Opens a stream of another service, which checks permissions itself.
    pub(super) fn open(self: &Arc<Shard>) -> Result<Key<Stream>, Refusal> {
        let jitter_max = (self.progress_interval / JITTER_PARTS).as_nanos();
        let jitter = u64::try_from(u128::from(random::random()) % jitter_max).unwrap_or(u64::MAX);
        let progress_interval = self.progress_interval.saturating_add(Duration::from_nanos(jitter));
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(Refusal::Stopped);
        }
        if !state.is_driven {
            state.is_driven = true;
            tokio::spawn(Arc::clone(self).drive());
        }
        Ok(state.hub.open(self.begun.elapsed(), progress_interval))
    }

    /// Closes a stream.
    pub(super) fn close(&self, stream: Key<Stream>) {
        let mut state = self.state.lock();
        state.hub.close(stream);
        state.charges.close(stream);
        state.senders.remove(&stream);
        state.wakers.remove(&stream);
        state.failed.remove(&stream);
        self.work.notify_one();
    }

    /// Handles a client's request.
    pub(super) fn on_request(&self, stream: Key<Stream>, request: &RequestUnion) {
        let time = self.begun.elapsed();
        let auth = self.admission.handle().published().auth.clone();
        self.check_connection(&mut self.state.lock(), &auth, stream);
        self.with_state(|State { hub, senders, charges, .. }, now| match request {
            RequestUnion::CreateRequest(create) => {
                let refusal = senders.get(&stream).and_then(|sender| {
                    let key = if create.key.is_empty() { b"\0" } else { &create.key[..] };
                    // Watches outlast a password, but the old one opens no more of them.
                    let refusal = match sender.is_outdated(&auth) {
                        true => Some(reason(Refusal::OldAuthRevision)),
                        false => self.refusal(&auth, sender, key, &create.range_end),
                    };
                    if self.metrics.audit_log {
                        let caller = self.admission.caller(&auth, sender).ok().flatten();
                        audit::log_watch(caller.as_ref(), key, refusal);
                    }
                    refusal.or_else(|| (!charges.admits_watcher(stream)).then_some(TOO_MANY))
                });
                match refusal {
                    Some(reason) => hub.refuse(stream, reason, now),
                    None => hub.create(stream, create, time, now),
                }
                charges.update(hub, stream);
            }
            RequestUnion::CancelRequest(cancel) => hub.cancel(stream, cancel.watch_id, now),
            RequestUnion::ProgressRequest(_) => hub.progress(stream, now),
        });
    }

    /// Ends the watches of a stream as soon as this client may not read their keys.
    pub(super) fn restrict(&self, stream: Key<Stream>, sender: Sender) {
        self.with_state(|State { hub, senders, .. }, now| {
            let auth = self.admission.handle().published().auth.clone();
            hub.revoke(stream, |key, range_end| self.refusal(&auth, &sender, key, range_end), now);
            senders.insert(stream, sender);
        });
    }

    /// Returns why a client may not watch a range, in etcd's words.
    fn refusal(
        &self,
        auth: &Auth,
        sender: &Sender,
        key: &[u8],
        range_end: &[u8],
    ) -> Option<&'static str> {
        let checked = self.admission.caller(auth, sender).and_then(|caller| {
            let caller = caller.as_ref().map(Caller::as_ref);
            auth.check_range(caller, Access::Read, key, range_end)
                .map_err(IntoRefusal::into_refusal)
        });
        checked.err().map(reason)
    }

    /// Ends a stream whose client must connect again. It would not resume a cancelled watch.
    fn check_connection(&self, state: &mut State, auth: &Auth, stream: Key<Stream>) {
        if let Some(sender) = state.senders.get(&stream)
            && let Err(refusal) = self.admission.authenticator().check_connection(auth, sender)
        {
            state.fail(stream, refusal.into());
        }
    }

    /// Ends the watches whose clients have lost their permission, if permissions have changed.
    fn check_if_changed(&self, state: &mut State, auth: &Auth, now: &Moment<'_>) {
        if state.auth.is_same_as(auth) {
            return;
        }
        for stream in Vec::from_iter(state.senders.keys().copied()) {
            self.check_connection(state, auth, stream);
        }
        let State { hub, senders, .. } = state;
        for (stream, sender) in senders {
            let refusal = |key: &[u8], range_end: &[u8]| self.refusal(auth, sender, key, range_end);
            hub.revoke(*stream, refusal, now);
        }
        state.auth = auth.clone();
    }

    /// Moves the queue of a stream to `into`, which must be empty. Ready if there is a message, or
    /// if the stream must end.
    pub(super) fn poll_take(
        &self,
        stream: Key<Stream>,
        into: &mut VecDeque<Outgoing>,
        context: &Context<'_>,
    ) -> Poll<Result<(), Status>> {
        self.with_state(|state, now| {
            if state.is_closed {
                return Poll::Ready(Err(Refusal::Stopped.into()));
            }
            if let Some(status) = state.failed.get(&stream) {
                return Poll::Ready(Err(status.clone()));
            }
            state.hub.take(stream, into, now);
            state.charges.on_take(stream);
            state.charges.update(&state.hub, stream);
            if into.is_empty() {
                state.wakers.insert(stream, context.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(Ok(()))
        })
    }

    /// Runs a function on the state, then wakes the driver and the streams if necessary.
    fn with_state<T>(&self, act: impl FnOnce(&mut State, &Moment<'_>) -> T) -> T {
        let published = self.admission.handle().published();
        let now = Moment { view: &published.view, term: published.term.0 };
        let mut state = self.state.lock();
        let tick = state.hub.next_tick();
        let done = act(&mut state, &now);
        if state.hub.has_work(&now) || state.hub.next_tick() != tick {
            self.work.notify_one();
        }
        state.wake_ready();
        done
    }

    // === The driver ===

    /// Sends changes to watchers as long as there are streams.
    async fn drive(self: Arc<Shard>) {
        let mut changes = self.admission.handle().changes();
        let mut closing = self.admission.handle().closing();
        let mut tick = std::pin::pin!(tokio::time::sleep_until(self.begun));
        let mut answers = 0;
        loop {
            let Some(turn) = self.turn() else { return };
            answers += turn.answers;
            if turn.work == Work::Remains {
                // Before the next turn, streams send their messages, and requests are read.
                tokio::task::yield_now().await;
                continue;
            }
            if let Some(pause) = pause(std::mem::take(&mut answers)) {
                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    _ = closing.wait_for(|is_closing| *is_closing) => return self.close_all(),
                }
            }
            let next_tick = turn.next_tick.map(|after| self.begun + after);
            if let Some(next_tick) = next_tick
                && next_tick != tick.deadline()
            {
                tick.as_mut().reset(next_tick);
            }
            tokio::select! {
                changed = changes.changed() => if changed.is_err() {
                    return self.close_all();
                },
                () = self.work.notified() => {}
                () = &mut tick, if next_tick.is_some() => {}
                _ = closing.wait_for(|is_closing| *is_closing) => return self.close_all(),
            }
        }
    }

    /// Does a limited amount of work. Returns `None` if there are no streams left.
    fn turn(self: &Arc<Shard>) -> Option<Turn> {
        let published = self.admission.handle().published();
        let now = Moment { view: &published.view, term: published.term.0 };
        let mut state = self.state.lock();
        self.check_if_changed(&mut state, &published.auth, &now);
        let before = state.hub.answers_queued();
        let State { hub, charges, .. } = &mut *state;
        charges.balance(self.handle(), hub);
        let work = hub.turn(&now);
        charges.balance(self.handle(), hub);
        let answers = state.hub.answers_queued() - before;
        for (load, versions) in state.hub.drain_loads() {
            tokio::spawn(Arc::clone(self).load(load, versions));
        }
        state.hub.on_time(self.begun.elapsed(), &now);
        state.wake_ready();
        state.update_metrics(&self.metrics, &now);
        if state.reported.streams == 0 {
            state.is_driven = false;
            return None;
        }
        let retry = state.hub.is_starved().then(|| self.begun.elapsed() + STARVED_INTERVAL);
        Some(Turn {
            work,
            answers,
            next_tick: retry.into_iter().chain(state.hub.next_tick()).min(),
        })
    }

    /// Reads the values that some watchers wait for.
    async fn load(self: Arc<Shard>, load: Key<Load>, versions: Vec<Version>) {
        let loaded = self.admission.handle().readers().load(versions, Reuse::Unlikely).await;
        self.with_state(|state, now| match loaded {
            Ok(versions) => {
                // Permissions may have changed while the disk was read.
                self.check_if_changed(state, &self.admission.handle().published().auth, now);
                state.hub.on_loaded(load, &versions, now);
            }
            Err(status) => {
                for stream in state.hub.on_unreadable(load) {
                    state.fail(stream, status.clone());
                }
            }
        });
        // Progress requests and metrics may wait for this, even if no watcher is behind any more.
        self.work.notify_one();
    }

    /// Ends all streams.
    fn close_all(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        for waker in std::mem::take(&mut state.wakers).into_values() {
            waker.wake();
        }
    }
}

impl Watchers for Shard {
    fn update_metrics(&self) {
        let published = self.admission.handle().published();
        let now = Moment { view: &published.view, term: published.term.0 };
        self.state.lock().update_metrics(&self.metrics, &now);
    }

    fn lagging(&self) -> Vec<LaggingWatcher> {
        let published = self.admission.handle().published();
        let now = Moment { view: &published.view, term: published.term.0 };
        let state = self.state.lock();
        let lagging = state.hub.lagging(&now, LAGGING_MAX).into_iter().map(|lag| {
            let (key, range_end) = lag.interest.keys();
            let client = state.senders.get(&lag.stream).and_then(Sender::remote);
            LaggingWatcher {
                keys: Some(key_span(key, range_end)),
                revisions: lag.revisions,
                is_blocked: lag.is_blocked,
                client: client.map(|client| client.to_string()).unwrap_or_default(),
            }
        });
        lagging.collect()
    }
}

impl State {
    fn fail(&mut self, stream: Key<Stream>, status: Status) {
        self.failed.insert(stream, status);
        self.wakers.remove(&stream).into_iter().for_each(Waker::wake);
    }

    fn wake_ready(&mut self) {
        for stream in self.hub.drain_ready() {
            if let Some(waker) = self.wakers.remove(&stream) {
                waker.wake();
            }
        }
    }

    /// Updates the metrics.
    fn update_metrics(&mut self, metrics: &Metrics, now: &Moment<'_>) {
        let counts = self.hub.counts(now);
        let before = std::mem::replace(&mut self.reported, counts);
        let watch = &metrics.watch;
        watch.streams.shift(before.streams, counts.streams);
        watch.watchers.shift(before.watchers, counts.watchers);
        watch.slow_watchers.shift(before.slow_watchers, counts.slow_watchers);
        watch.pending_events.shift(before.events_pending, counts.events_pending);
        watch.events.add(counts.events_sent - before.events_sent);
        watch.cancelled_compacted.add(counts.compacted_away - before.compacted_away);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_that_few_watch_are_never_delayed() {
        assert_eq!(pause(0), None);
        assert_eq!(pause(199), None);
    }

    #[test]
    fn changes_that_many_watch_are_collected_for_a_bounded_time() {
        assert_eq!(pause(200), Some(PACE_MIN));
        assert_eq!(pause(1000), Some(PACE_MAX));
        assert_eq!(pause(u64::MAX), Some(PACE_MAX));
    }
}
