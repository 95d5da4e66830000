//! Removes old entries from memory and from the stored log.

use super::Log;
use crate::types::{Entry, EntryId, Index, Term};

impl Log {
    /// Returns the term of the entry at `index`, also if it was evicted; `None` if it was trimmed
    /// or does not exist yet.
    pub(crate) fn known_term_at(&self, index: Index) -> Option<Term> {
        if self.base.index <= index {
            return self.term_at(index);
        }
        self.terms.iter().rfind(|(from, _)| *from <= index).map(|(_, term)| *term)
    }

    /// Removes everything up to and including `through`. Returns the entry after which the stored
    /// log must now start, or `None` if there was nothing to remove.
    pub(crate) fn trim(&mut self, through: Index) -> Option<EntryId> {
        // After `durable`, the disk may still hold a different log.
        let through = through.min(self.snapshot_index).min(self.durable);
        if through <= self.trimmed {
            return None;
        }
        if self.base.index < through {
            self.drop_through(through);
        }
        self.trimmed = through;
        while self.terms.get(1).is_some_and(|(from, _)| *from <= through) {
            self.terms.pop_front();
        }
        let (from, term) = self.terms.front_mut().expect("there is always a first term");
        *from = through;
        let id = EntryId { index: through, term: *term };
        self.assert_cursors();
        Some(id)
    }

    /// Removes the oldest entries from memory while all entries take more than `bytes_max`. Keeps
    /// entries after `limit`, and those that are not yet applied or durable. The disk keeps all of
    /// them.
    pub(crate) fn evict(&mut self, bytes_max: usize, limit: Index) {
        let limit = limit.min(self.applied).min(self.durable);
        let mut bytes = self.entries_bytes;
        let mut through = self.base.index;
        for entry in &self.entries {
            if bytes <= bytes_max || limit < entry.index {
                break;
            }
            bytes -= entry.size();
            through = entry.index;
        }
        if self.base.index < through {
            self.drop_through(through);
            self.assert_cursors();
        }
    }

    /// Removes everything up to and including `through` from memory.
    fn drop_through(&mut self, through: Index) {
        assert!(through <= self.durable, "entries up to {through} are not durable yet");
        let position = self.position(through).expect("removed entries are in memory");
        Entry::prefetch(self.entries.range(..=position));
        for entry in self.entries.drain(..=position) {
            self.entries_bytes -= entry.size();
            if self.base.term < entry.term {
                self.terms.push_back((entry.index, entry.term));
            }
            self.base = entry.id();
        }
        assert!(
            self.entries.front().is_none_or(|first| first.index == self.base.index.next()),
            "the log does not start after its base"
        );
    }
}
