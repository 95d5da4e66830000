//! Charges a hub's watchers and events to the memory of the clients.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use member::Handle;
use mvcc::View;
use tokio::time::timeout;
use transport::{Account, Charge, Limit, Use};

use super::arena::Key;
use super::hub::{Hub, Stream};
use crate::answer::outgrown;

/// Time after which a hub without memory looks whether others have freed some.
pub(super) const STARVED_INTERVAL: Duration = Duration::from_millis(20);

/// Time between two checks of a view that events hold.
const VIEW_INTERVAL: Duration = Duration::from_millis(250);

/// Time for which a client may read nothing while its events hold a view that keeps too much.
const VIEW_PATIENCE: Duration = Duration::from_secs(3);

/// Time in which a client must have read those events, in multiples of [`VIEW_PATIENCE`].
const VIEW_ROUNDS: usize = 10;

/// Why a watch is refused if memory is short.
pub(super) const TOO_MANY: &str =
    "holdfast: too many watches: close some, or raise the member's memory limit";

/// The charges of one hub.
pub(super) struct Charges {
    /// All events, each once. It belongs to no connection.
    events: Charge,
    /// For the streams of clients: their watchers, and the events that they hold.
    streams: BTreeMap<Key<Stream>, [Charge; 2]>,
    /// The streams whose events hold views: those in their queue, and those that they took last.
    holders: BTreeMap<Key<Stream>, [Option<Arc<Holder>>; 2]>,
}

/// A connection with unsent events that hold a view. It is dropped once they are sent.
struct Holder(Arc<Account>);

impl Charges {
    pub(super) fn new(handle: &Handle) -> Charges {
        let events = handle.bulk().clients().account().charge(Use::Events);
        Charges { events, streams: BTreeMap::new(), holders: BTreeMap::new() }
    }

    /// Charges a stream to the current connection.
    pub(super) fn open(&mut self, stream: Key<Stream>) {
        let account = Account::current();
        self.streams.insert(stream, [Use::Watch, Use::Shared].map(|kind| account.charge(kind)));
    }

    pub(super) fn close(&mut self, stream: Key<Stream>) {
        self.streams.remove(&stream);
        self.holders.remove(&stream);
    }

    /// Records that a stream has sent what it took before, and has taken its queue.
    pub(super) fn on_take(&mut self, stream: Key<Stream>) {
        if let Some([queued @ Some(_), _]) = self.holders.remove(&stream) {
            self.holders.insert(stream, [None, queued]);
        }
    }

    fn holder(&mut self, stream: Key<Stream>) -> Option<Weak<Holder>> {
        let account = Arc::clone(self.streams.get(&stream)?[0].account());
        let [queued, _] = self.holders.entry(stream).or_default();
        Some(Arc::downgrade(queued.get_or_insert_with(|| Arc::new(Holder(account)))))
    }

    pub(super) fn admits_watcher(&self, stream: Key<Stream>) -> bool {
        self.streams.get(&stream).is_none_or(|[watchers, _]| watchers.account().admits_watcher())
    }

    /// Counts what a stream holds now.
    pub(super) fn update(&mut self, hub: &Hub, stream: Key<Stream>) {
        let charges = self.streams.get_mut(&stream).into_iter().flatten();
        charges.zip(hub.held_by(stream)).for_each(|(charge, bytes)| charge.force(bytes));
        self.events.shrink_to(hub.bytes());
    }

    /// Counts the events, and tells the hub how many more fit.
    pub(super) fn balance(&mut self, handle: &Handle, hub: &mut Hub) {
        self.events.force(hub.bytes());
        let memory = handle.bulk().clients();
        let (room, used) = (memory.room(), memory.used());
        let levels = [room.capacity - room.reserve / 4, room.capacity + room.reserve / 2];
        // The hubs of other threads see the same free memory.
        hub.set_bytes_max(levels.map(|level| hub.bytes() + level.saturating_sub(used) / 4));
        if hub.is_starved() && levels[0] <= used + 4 {
            memory.claim(room.reserve, levels[0], room.capacity / 16);
        }
        for (view, streams) in hub.drain_views() {
            let holders = streams.iter().filter_map(|stream| self.holder(*stream)).collect();
            tokio::spawn(watch_view(handle.clone(), view, holders));
        }
    }
}

/// Closes the connections that do not read their events, once these keep too much alive.
async fn watch_view(handle: Handle, view: Weak<View>, holders: Vec<Weak<Holder>>) {
    let mut outgrown = std::pin::pin!(outgrown(&handle));
    while 0 < view.strong_count() && timeout(VIEW_INTERVAL, &mut outgrown).await.is_err() {}
    if 0 < view.strong_count() {
        join_all(holders.into_iter().map(close_if_slow)).await;
    }
}

async fn close_if_slow(holder: Weak<Holder>) {
    let account = || holder.upgrade().map(|holder| Arc::clone(&holder.0));
    for _ in 0..VIEW_ROUNDS {
        let Some(account) = account() else { return };
        if account.stalls_for(VIEW_PATIENCE).await {
            break;
        }
    }
    account().inspect(|account| account.close(Limit::SlowClient));
}
