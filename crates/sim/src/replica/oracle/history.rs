//! All members show the same changes of keys, in the same order and without gaps.
//!
//! The first member that publishes a revision determines the history. All others are compared with
//! it, as are members after a restart or a snapshot. Watches rely on this when they continue on
//! another member.

use std::collections::BTreeMap;

use mvcc::{
    EventFilter, EventLimits, KeyRange, Kind, Previous, RangeRequest, Revision, Unreadable,
    Version, View,
};

use crate::checker::{Verdict, Violation, violation};

/// A change of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) key: String,
    /// New value; `None` if the key was deleted.
    pub(crate) value: Option<String>,
}

/// Every change that was ever published.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    /// Changes by revision, beginning with the second: the first is the empty store.
    revisions: Vec<Vec<Change>>,
    /// Revision at which each operation has written.
    written: BTreeMap<u64, u64>,
    /// Revision at which a cluster that followed another one was promoted.
    fork: Option<u64>,
}

/// Limits for reading changes, small so that a revision takes several reads.
const PAGE: EventLimits = EventLimits { events_max: 3, bytes_max: usize::MAX, changes_max: 3 };

/// Revision of an empty store.
const EMPTY: u64 = Revision::FIRST.0;

impl History {
    /// Returns the last known revision.
    pub(crate) fn last(&self) -> u64 {
        EMPTY + self.revisions.len() as u64
    }

    /// Returns the revision at which an operation has written, if a member has published it.
    pub(crate) fn revision_of(&self, operation: u64) -> Option<u64> {
        self.written.get(&operation).copied()
    }

    /// Records that a cluster was promoted, which followed the one that made this history.
    pub(crate) fn forks_at(&mut self, revision: u64) -> Verdict {
        let last = self.last();
        if self.fork.is_none() && revision != last {
            let text = format!("it was promoted at {revision}, but the source has shown {last}");
            return violation("following", text);
        }
        self.fork.get_or_insert(revision);
        Ok(())
    }

    /// Returns the history with which a cluster begins that was restored at a revision.
    pub(crate) fn restored_at(&self, revision: u64) -> History {
        let len = usize::try_from(revision - EMPTY).expect("the revisions fit into memory");
        History { revisions: self.revisions[..len].to_vec(), ..History::default() }
    }

    /// Compares the view that a member publishes. `shown` is the last revision that it has shown
    /// since its start, and `may_add` is false if its cluster follows another one. Returns the new
    /// changes.
    pub(crate) fn shows(
        &mut self,
        id: u64,
        view: &View,
        shown: u64,
        may_add: bool,
    ) -> Result<Vec<(u64, Change)>, Violation> {
        let say = |text: String| Violation { oracle: "history", text: format!("m{id} {text}") };
        let (revision, last) = (view.revision().0, self.last());
        if revision < shown {
            return Err(say(format!("shows revision {revision} after {shown}")));
        }
        let compacted = view.compacted().map_or(EMPTY, |compacted| compacted.0);
        let from = (shown + 1).max(compacted);
        if revision < from {
            return Ok(Vec::new());
        }
        if last + 1 < from {
            return Err(say(format!("has compacted {compacted}, but no member has shown {last}")));
        }
        let mut news = Vec::new();
        let mut next = from;
        for (at, changes) in self.changes(view, from) {
            if at != next {
                return Err(say(format!("shows {at} where {next} should follow, from {from} on")));
            }
            next += 1;
            let place =
                usize::try_from(at - EMPTY - 1).expect("the number of revisions fits into memory");
            match self.revisions.get(place) {
                Some(known) if *known == changes => {}
                Some(known) => {
                    return Err(say(format!("has {changes:?} at {at}, where {known:?} was shown")));
                }
                None if !may_add => {
                    return Err(say(format!(
                        "shows {changes:?} at {at}, where nothing may follow"
                    )));
                }
                None if at == self.last() + 1 => {
                    for change in &changes {
                        self.record(at, change)?;
                        news.push((at, change.clone()));
                    }
                    self.revisions.push(changes);
                }
                None => return Err(say(format!("shows {at}, but nothing since {}", self.last()))),
            }
        }
        if next <= revision {
            return Err(say(format!("is at {revision}, but shows changes up to {}", next - 1)));
        }
        Ok(news)
    }

    fn record(&mut self, at: u64, change: &Change) -> Verdict {
        let Some(operation) = change.value.as_deref().and_then(operation_of) else {
            return Ok(());
        };
        match self.written.insert(operation, at) {
            None => Ok(()),
            Some(before) => {
                violation("history", format!("write {operation} happened at {before} and at {at}"))
            }
        }
    }

    /// Compares all keys of a member, at its last revision and at the oldest that can be read.
    pub(crate) fn contains(&self, id: u64, view: &View) -> Verdict {
        let oldest = view.compacted().unwrap_or(view.revision()).max(Revision(EMPTY));
        for at in [oldest, view.revision()] {
            let keys = KeyRange::From(b"");
            let request = RangeRequest { revision: Some(at), ..RangeRequest::of(keys) };
            let found = match view.range(&request) {
                Ok(found) => found.versions,
                Err(error) => {
                    return violation("history", format!("m{id} does not show {at:?}: {error}"));
                }
            };
            let found: BTreeMap<String, String> = found
                .into_iter()
                .map(|version| (text(version.key()), self.value(&version)))
                .collect();
            let expected = self.contents(at.0);
            if found != expected {
                let text = format!("m{id} has {found:?} at {at:?}, and not {expected:?}");
                return violation("history", text);
            }
        }
        Ok(())
    }

    /// Returns all keys and values at a revision.
    fn contents(&self, revision: u64) -> BTreeMap<String, String> {
        let mut contents = BTreeMap::new();
        let upto =
            usize::try_from(revision - EMPTY).expect("the number of revisions fits into memory");
        for change in self.revisions.iter().take(upto).flatten() {
            match &change.value {
                Some(value) => contents.insert(change.key.clone(), value.clone()),
                None => contents.remove(&change.key),
            };
        }
        contents
    }

    /// Returns the value of a version. If the member cannot read it, which another oracle judges,
    /// returns the value that it should have.
    fn value(&self, version: &Version) -> String {
        version.load().map(|version| text(version.value())).unwrap_or_else(|Unreadable(change)| {
            let changes = usize::try_from(change.revision.0 - EMPTY - 1)
                .ok()
                .and_then(|at| self.revisions.get(at));
            let known = changes.and_then(|changes| changes.get(change.sub as usize)?.value.clone());
            known.unwrap_or_else(|| "a value that no member has shown".to_owned())
        })
    }

    /// Reads the changes in a view from a revision on, in small steps like a watch.
    fn changes(&self, view: &View, from: u64) -> Vec<(u64, Vec<Change>)> {
        let keys = KeyRange::From(b"");
        let filter = EventFilter { keys, kind: None, previous: Previous::Unwanted };
        let mut revisions: Vec<(u64, Vec<Change>)> = Vec::new();
        let mut next = Revision(from);
        while next <= view.revision() {
            let found =
                view.events(next, &filter, &PAGE).expect("what is not compacted can be read");
            assert!(next < found.next, "a watch makes no progress at {next:?}");
            next = found.next;
            for event in found.events {
                let version = event.version;
                let value = match version.kind() {
                    Kind::Put => Some(self.value(&version)),
                    Kind::Delete => None,
                };
                let change = Change { key: text(version.key()), value };
                let at = version.mod_revision().0;
                match revisions.last_mut() {
                    Some((last, changes)) if *last == at => changes.push(change),
                    Some(_) | None => revisions.push((at, vec![change])),
                }
            }
        }
        revisions
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns the value that an operation writes. It contains the operation's number.
pub(crate) fn value_of(operation: u64, padding: usize) -> String {
    format!("{operation}:{}", "x".repeat(padding))
}

/// Returns the operation that wrote a value.
pub(crate) fn operation_of(value: &str) -> Option<u64> {
    value.split_once(':')?.0.parse().ok()
}
