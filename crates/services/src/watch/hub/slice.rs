//! A slice of the log, and the messages with its events.

use std::cell::OnceCell;

use mvcc::{Event, Previous, Revision, Version, View};

use super::super::interest::{Parts, Wish};
use super::super::outgoing::{Message, Referred, Shown, Tally, long_messages, messages};
use super::Limits;
use crate::convert::Header;

/// Maximum number of event selections whose messages are remembered.
const KNOWN_MAX: usize = 4;

/// Changes that are processed together.
#[derive(Debug)]
pub(super) struct Slice<'v> {
    view: &'v View,
    changes: Vec<Change<'v>>,
    /// Messages that were already encoded. Subscriptions to other ranges may want the same events.
    known: Vec<Known>,
}

#[derive(Debug)]
struct Change<'v> {
    event: &'v Event,
    /// The previous version. Looked up when it is first needed.
    previous: OnceCell<Option<Version>>,
}

#[derive(Debug)]
struct Known {
    wanted: Vec<u32>,
    previous: Previous,
    parts: Parts,
    messages: Vec<Message>,
}

impl<'v> Slice<'v> {
    /// Creates a slice from the events before a revision.
    pub(super) fn before(view: &'v View, end: Revision, events: &'v [Event]) -> Slice<'v> {
        let len = events.partition_point(|event| event.version.mod_revision() < end);
        let change = |event| Change { event, previous: OnceCell::new() };
        Slice { view, changes: events[..len].iter().map(change).collect(), known: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the changes with their numbers.
    pub(super) fn numbered(&self) -> impl Iterator<Item = (u32, &'v Version)> {
        (0..).zip(self.changes.iter().map(|change| &change.event.version))
    }

    /// Encodes the changes with these numbers, once for all subscriptions that want the same.
    /// Returns `None` if a value must be loaded first.
    pub(super) fn messages(
        &mut self,
        header: Header,
        wanted: &[u32],
        wish: Wish,
        (limits, tally): (&Limits, &Tally),
    ) -> Option<Vec<Message>> {
        let Wish { kinds: _, previous, parts } = wish;
        let is_same = |known: &&Known| {
            known.wanted == wanted && known.previous == previous && known.parts == parts
        };
        if let Some(known) = self.known.iter().find(is_same) {
            return Some(known.messages.clone());
        }
        let events = || wanted.iter().map(|number| self.versions(*number, previous));
        let bytes = events().map(|(version, previous)| {
            version.encoded_len() + previous.map_or(0, Version::encoded_len)
        });
        let divide_at = parts.divide_at(limits.divide_at);
        let messages = if limits.encoded_bytes_max < bytes.sum() {
            let referred = events().map(|(version, previous)| Referred::of(version, previous));
            long_messages(header, &referred.collect::<Vec<_>>(), divide_at)
        } else {
            let mut shown = Vec::with_capacity(wanted.len());
            for (version, previous) in events() {
                shown.push(Shown::of(version, previous)?);
            }
            messages(header, &shown, divide_at)
        };
        let messages = tally.count(messages);
        if self.known.len() < KNOWN_MAX {
            let (wanted, messages) = (wanted.to_vec(), messages.clone());
            self.known.push(Known { wanted, previous, parts, messages });
        }
        Some(messages)
    }

    /// Returns the version of a change, and the previous one if that is wanted and exists.
    fn versions(&self, number: u32, previous: Previous) -> (&Version, Option<&Version>) {
        let change = &self.changes[number as usize];
        let previous = match previous {
            Previous::Unwanted => None,
            Previous::Wanted => {
                change.previous.get_or_init(|| self.view.before(change.event)).as_ref()
            }
        };
        (&change.event.version, previous)
    }
}
