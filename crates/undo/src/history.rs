//! Collects the last revisions that changed the selected keys.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::object::Object;
use crate::selection::{Kind, Selection};

/// A change of a key.
#[derive(Clone, Copy, Debug)]
pub struct Event<'e> {
    /// Its revision.
    pub revision: i64,
    /// The key.
    pub key: &'e [u8],
    /// The new value; empty for a deletion.
    pub value: &'e [u8],
    /// Number of puts since the key was created; 0 for a deletion.
    pub version: i64,
    /// A time shortly after it, in milliseconds since 1970. Only backups have one.
    pub time: Option<u64>,
}

/// The puts or the deletions of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The revision.
    pub revision: i64,
    /// Number of keys.
    pub keys: u64,
    /// The lowest key.
    pub key: Bytes,
    /// Its version; 0 for deletions.
    pub version: i64,
    /// Its value, if only this key is selected.
    pub value: Bytes,
    /// The object in its value.
    pub object: Option<Object>,
    /// As in [`Event`].
    pub time: Option<u64>,
}

/// The last revisions up to an end.
#[derive(Clone, Debug)]
pub struct History {
    selection: Selection,
    limit: usize,
    end: i64,
    /// The deletions and the puts of each revision.
    revisions: BTreeMap<i64, [Option<Row>; 2]>,
    is_cut: bool,
    last_deletion: Option<i64>,
    /// The revision at which the last deletion of the selected namespace began.
    termination: Option<i64>,
    is_terminating: bool,
}

impl History {
    /// Begins to collect up to `limit` revisions, of which `end` is the last possible one.
    pub fn new(selection: Selection, limit: usize, end: i64) -> History {
        History {
            selection,
            limit,
            end,
            revisions: BTreeMap::new(),
            is_cut: false,
            last_deletion: None,
            termination: None,
            is_terminating: false,
        }
    }

    /// Returns the keys whose changes it takes.
    pub fn selection(&self) -> &Selection {
        &self.selection
    }

    /// Returns whether a watch has delivered everything, once it has delivered all of `revision`.
    pub fn ends_with(&self, revision: i64) -> bool {
        self.end <= revision
    }

    /// Adds a change. Those of each key must come in order.
    pub fn add(&mut self, Event { revision, key, value, version, time }: Event<'_>) {
        if self.end < revision || !self.selection.holds(key, value) {
            return;
        }
        if self.selection.namespace().is_some_and(|namespace| namespace.key() == key) {
            let is_terminating = Object::decode(value).is_some_and(|it| it.is_terminating);
            if is_terminating && !self.is_terminating {
                self.termination = Some(revision);
            }
            self.is_terminating = is_terminating;
        }
        let kind = match version {
            0 => Kind::Deleted,
            1 => Kind::Created,
            _ => Kind::Changed,
        };
        if !self.selection.kinds().contains(&kind) {
            return;
        }
        self.last_deletion = self.last_deletion.max((version == 0).then_some(revision));
        match &mut self.revisions.entry(revision).or_default()[usize::from(version > 0)] {
            Some(row) if *row.key <= *key => row.keys += 1,
            row => {
                let keys = row.as_ref().map_or(0, |row| row.keys) + 1;
                let (key, object) = (Bytes::copy_from_slice(key), Object::decode(value));
                let value = Bytes::copy_from_slice(self.selection.key().map_or(&[], |_| value));
                *row = Some(Row { revision, keys, key, version, value, object, time });
            }
        }
        if self.limit < self.revisions.len() {
            self.revisions.pop_first();
            self.is_cut = true;
        }
    }

    /// Returns the rows, newest first.
    pub fn rows(&self) -> Vec<Row> {
        self.revisions.values().rev().flatten().flatten().cloned().collect()
    }

    /// Returns whether the limit has left out revisions.
    pub fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// Returns the last revision that deleted a key, even if the limit has left it out.
    pub fn last_deletion(&self) -> Option<i64> {
        self.last_deletion
    }

    /// Returns the revision at which Kubernetes last began to delete the selected namespace.
    pub fn termination(&self) -> Option<i64> {
        self.termination
    }
}
