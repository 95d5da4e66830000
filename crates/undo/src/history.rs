//! Collects the last revisions that changed the selected keys.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::accident::Deletions;
use crate::event::Event;
use crate::object::Object;
use crate::selection::{Kind, Selection};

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
    /// Size of its value in bytes.
    pub size: usize,
    /// Its value, if values are kept.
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
    /// The highest revision so far.
    latest: i64,
    /// Whether rows keep their values.
    pub keeps_values: bool,
    deletions: Deletions,
}

impl History {
    /// Begins to collect up to `limit` revisions, of which `end` is the last possible one.
    pub fn new(selection: Selection, limit: usize, end: i64) -> History {
        History {
            deletions: Deletions::new(selection.namespace()),
            selection,
            limit,
            end,
            revisions: BTreeMap::new(),
            is_cut: false,
            latest: 0,
            keeps_values: false,
        }
    }

    /// Adds a change. Those of each key must come in order.
    pub fn add(&mut self, event: Event<'_>) {
        let Event { revision, key, value, version, time, .. } = event;
        if self.end < revision || !self.selection.holds(key, value) {
            return;
        }
        // The version that a compaction has kept may come last.
        let is_kept = self.selection.key().is_some() && revision < self.latest;
        self.latest = self.latest.max(revision);
        if self.selection.kinds().contains(&Kind::Deleted) && !is_kept {
            self.deletions.add(&event);
        }
        let kind = match version {
            0 => Kind::Deleted,
            1 => Kind::Created,
            _ => Kind::Changed,
        };
        if !self.selection.kinds().contains(&kind) {
            return;
        }
        match &mut self.revisions.entry(revision).or_default()[usize::from(version > 0)] {
            Some(row) if *row.key <= *key => row.keys += 1,
            row => {
                let keys = row.as_ref().map_or(0, |row| row.keys) + 1;
                let (key, object) = (Bytes::copy_from_slice(key), Object::decode(value));
                let size = value.len();
                let value = Bytes::copy_from_slice(if self.keeps_values { value } else { &[] });
                *row = Some(Row { revision, keys, key, version, size, value, object, time });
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

    /// Returns the deletions, even those that the limit has left out.
    pub fn deletions(&self) -> &Deletions {
        &self.deletions
    }
}
