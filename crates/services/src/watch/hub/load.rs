//! Watchers that wait for values from the disk.
//!
//! When a subscription wants a cold value, its watchers leave their group, which moves on. They
//! take their next events with them, as references that a compaction cannot invalidate. Once the
//! values are loaded, they get these events, and join or await a group at the revision after them.

use std::collections::BTreeSet;

use mvcc::{Event, Events, Resident, Revision, Version};

use super::super::arena::Key;
use super::super::index::Subscription;
use super::super::interest::Parts;
use super::super::outgoing::{Shown, messages};
use super::memory::USUAL_BYTES_MAX;
use super::{Hub, Moment, Stream, Watcher, WatcherState};
use crate::convert::Header;

/// Events that are being loaded for watchers that want the same.
#[derive(Debug)]
pub(in super::super) struct Load {
    members: BTreeSet<Key<Watcher>>,
    /// The next revision of the members, before and after these events.
    from: Revision,
    next: Revision,
    /// For each event, whether its version is followed by the previous one.
    has_previous: Vec<bool>,
    /// Length of the versions, in bytes. It counts towards the queue of each member's stream.
    pub(super) bytes: usize,
    parts: Parts,
}

/// Leaves the last revision to a later slice if it makes the events longer than `bytes_max`. Only
/// that one can have any length. The first one stays: its slice has found it short enough.
fn leave_long_revision(found: &mut Events, bytes_max: usize) {
    let versions =
        found.events.iter().flat_map(|event| event.previous.iter().chain([&event.version]));
    if let [first, .., last] = &*found.events
        && first.version.mod_revision() < last.version.mod_revision()
        && bytes_max < versions.map(Version::encoded_len).sum()
    {
        found.next = last.version.mod_revision();
        found.events.retain(|event| event.version.mod_revision() < found.next);
    }
}

impl Hub {
    /// Takes the watchers of a subscription out of a group, because they want a cold value of the
    /// group's current slice. Returns the number of steps.
    pub(super) fn begin_load(
        &mut self,
        at: usize,
        key: Key<Subscription>,
        now: &Moment<'_>,
    ) -> usize {
        let group = &mut self.groups[at];
        group.index.forget(key);
        let (from, subscription) = (group.position, group.index.subscription(key));
        let (interest, members) = (subscription.interest.clone(), subscription.members.clone());
        let mut load = None;
        let mut steps = members.len();
        for member in members {
            self.leave(member);
            let stream = self.watchers[member].stream;
            if self.limits.queue_bytes_max <= self.streams[stream].promised_bytes()
                || (load.is_none() && !self.claim(stream, USUAL_BYTES_MAX))
            {
                self.block(member, from);
                continue;
            }
            let load = *load.get_or_insert_with(|| {
                let (limits, changes_max) = (&self.limits.load, self.limits.revision_changes_max);
                let found = now.view.follow_short(from, &interest.filter(), limits, changes_max);
                let mut found = found.expect("groups at compacted revisions were removed");
                steps += found.events.len();
                leave_long_revision(&mut found, self.limits.encoded_bytes_max);
                self.request_load(from, found.next, found.events, interest.wish.parts)
            });
            self.loads[load].members.insert(member);
            self.streams[stream].loading_bytes += self.loads[load].bytes;
            self.watchers[member].place = WatcherState::Loading(load);

            self.loading_len += 1;
        }
        steps
    }

    fn request_load(
        &mut self,
        from: Revision,
        next: Revision,
        events: Vec<Event>,
        parts: Parts,
    ) -> Key<Load> {
        let has_previous = events.iter().map(|event| event.previous.is_some()).collect();
        let both = |event: Event| [Some(event.version), event.previous];
        let versions: Vec<Version> = events.into_iter().flat_map(both).flatten().collect();
        let bytes = versions.iter().map(Version::encoded_len).sum();
        self.memory.events += bytes;
        let members = BTreeSet::new();
        let key = self.loads.insert(Load { members, from, next, has_previous, bytes, parts });
        self.requested.push((key, versions));
        key
    }

    /// Returns the versions to load since the last call. Each list must be answered with
    /// [`Hub::on_loaded`] or [`Hub::on_unreadable`].
    pub(in super::super) fn drain_loads(
        &mut self,
    ) -> impl Iterator<Item = (Key<Load>, Vec<Version>)> {
        self.requested.drain(..)
    }

    /// Sends the events of a load. `versions` are those that were requested, in the same order.
    pub(in super::super) fn on_loaded(
        &mut self,
        key: Key<Load>,
        versions: &[Resident],
        now: &Moment<'_>,
    ) {
        let Load { members, next, has_previous, parts, .. } = self.end_load(key);
        let mut versions = versions.iter();
        let mut take = || versions.next().expect("all requested versions are loaded");
        let show = |has_previous: bool| Shown::of_resident(take(), has_previous.then(&mut take));
        let shown: Vec<Shown<'_>> = has_previous.into_iter().map(show).collect();
        let header = Header { raft_term: now.term, ..self.origin }.at(Revision(next.0 - 1));
        let messages = messages(header, &shown, parts.divide_at(self.limits.divide_at));
        let messages = self.memory.shared.count(messages);
        for member in members {
            self.send_events(member, &messages);
            self.start_at(member, next, now);
        }
    }

    /// Gives up a load. Returns the streams that wait for it. They must be closed without taking
    /// their queues again, so that their clients resume at another member.
    pub(in super::super) fn on_unreadable(&mut self, key: Key<Load>) -> BTreeSet<Key<Stream>> {
        let Load { members, from, .. } = self.end_load(key);
        members.iter().for_each(|member| self.block(*member, from));
        members.iter().map(|member| self.watchers[*member].stream).collect()
    }

    fn end_load(&mut self, key: Key<Load>) -> Load {
        let load = self.loads.remove(key);
        for member in &load.members {
            self.streams[self.watchers[*member].stream].loading_bytes -= load.bytes;
        }
        self.memory.events -= load.bytes;
        self.loading_len -= load.members.len();
        load
    }

    /// Removes a watcher from its load.
    pub(super) fn leave_load(&mut self, key: Key<Load>, watcher: Key<Watcher>) {
        let load = &mut self.loads[key];
        assert!(load.members.remove(&watcher), "watcher {watcher:?} is not in its load");
        self.streams[self.watchers[watcher].stream].loading_bytes -= load.bytes;

        self.loading_len -= 1;
    }

    /// Returns the watchers that wait for the disk, each with its next revision.
    pub(super) fn loading(&self) -> impl Iterator<Item = (Key<Watcher>, Revision)> {
        let loads = self.loads.keys().map(|key| &self.loads[key]);
        loads.flat_map(|load| load.members.iter().map(|member| (*member, load.from)))
    }
}
