//! Moves a group through one revision with very many changes, over several turns.

use std::collections::BTreeSet;
use std::sync::Arc;

use mvcc::{Previous, View};

use super::super::arena::Key;
use super::super::index::Subscription;
use super::super::outgoing::{LargeRevision, Message};
use super::group::Group;
use super::{Hub, Moment};
use crate::convert::Header;

/// A group's way through a large revision. Meanwhile no watcher joins it.
#[derive(Debug)]
pub(super) struct Pass {
    /// The view in which it began. A later one may lack previous versions.
    view: Arc<View>,
    /// Number of changes that were matched with the subscriptions.
    matched: u32,
    /// The subscriptions that want any of them, and the total length of their lists.
    touched: Vec<Key<Subscription>>,
    noted: usize,
    /// The lengths of the first events for the last of these subscriptions.
    lens: Vec<u32>,
    /// The subscriptions whose events are measured.
    measured: Vec<(Key<Subscription>, Vec<Message>)>,
}

impl Group {
    /// Forgets a subscription whose last watcher has left.
    pub(super) fn on_dissolved(&mut self, key: Key<Subscription>) {
        self.pass.take_if(|_| self.index.members_len() == 0);
        let Some(pass) = &mut self.pass else { return };
        if pass.touched.last() == Some(&key) {
            pass.lens.clear();
        }
        pass.touched.retain(|other| *other != key);
        pass.measured.retain(|(other, _)| *other != key);
    }
}

impl Hub {
    /// Does the next part of the work. Returns the number of steps.
    pub(super) fn advance_large(&mut self, at: usize, now: &Moment<'_>) -> usize {
        // A pass takes eight bytes for each change, so one ends before the next begins.
        let at = self.groups.iter().position(|group| group.pass.is_some()).unwrap_or(at);
        let (position, steps_max) = (self.groups[at].position, self.limits.turn_steps);
        let mut pass = self.groups[at].pass.take().unwrap_or_else(|| {
            let (matched, touched, noted, lens, measured) = Default::default();
            Pass { view: Arc::new(now.view.clone()), matched, touched, noted, lens, measured }
        });
        let changes = pass.view.positions(position..position.next());
        let header = Header { raft_term: now.term, ..self.origin }.at(position);
        let mut steps = 1;
        let unmatched = (changes.start + u64::from(pass.matched)..changes.end).take(steps_max);
        if unmatched.clone().next().is_some() {
            let versions = unmatched.map(|row| {
                (pass.matched, steps) = (pass.matched + 1, steps + 1);
                (pass.matched - 1, pass.view.event_at(row, Previous::Unwanted).version)
            });
            self.note_all(at, versions, &mut pass.touched, &mut pass.noted);
        } else if let Some(&key) = pass.touched.last() {
            let Subscription { interest, wanted, .. } = self.groups[at].index.subscription(key);
            let (view, previous) = (Arc::clone(&pass.view), interest.wish.previous);
            let revision = LargeRevision { view, first: changes.start, previous };
            let next = wanted[pass.lens.len()..].iter().take(steps_max);
            steps += next.len();
            pass.lens.reserve_exact(wanted.len() - pass.lens.len());
            pass.lens.extend(next.map(|number| revision.event_len(*number)));
            if pass.lens.len() == wanted.len() {
                let divide_at = interest.wish.parts.divide_at(self.limits.divide_at);
                let lens = std::mem::take(&mut pass.lens);
                pass.measured.push((key, revision.messages(header, wanted, &lens, divide_at)));
                pass.touched.pop();
            }
        } else {
            return self.finish(at, pass);
        }
        self.groups[at].pass = Some(pass).filter(|_| 0 < self.groups[at].index.members_len());
        steps
    }

    /// Sends the events, and moves the group past their revision. Returns the number of steps.
    fn finish(&mut self, at: usize, pass: Pass) -> usize {
        let (mut steps, mut streams) = (1, BTreeSet::new());
        for (key, messages) in pass.measured {
            let members = &self.groups[at].index.subscription(key).members;
            streams.extend(members.iter().map(|member| self.watchers[*member].stream));
            let left = self.memory.left();
            steps += self.deliver(at, key, &self.memory.shared.count(messages), left);
        }
        self.held_views.push((Arc::downgrade(&pass.view), streams));
        self.groups[at].position = self.groups[at].position.next();
        self.on_arrival(at);
        steps
    }
}
