//! The log in memory, the positions that mark each entry's progress, and the configurations in the
//! log.

use std::collections::VecDeque;

use crate::member::MemberId;
use crate::membership::Membership;
use crate::types::{DurableState, Entry, EntryId, Index, Payload, Snapshot, SnapshotMeta, Term};

#[cfg(test)]
mod tests;
mod trim;

/// The latest entries, and how far each of them has come.
///
/// ```text
///           trimmed         base                                       last
///              │             │                                          │
///    deleted   │ on disk     │ in memory: `entries`                     │
///              │ only        │                                          │
///              │             │ applied ≤ handed_out ≤ committed         │
///              │             │ durable ≤ written                        │
/// ```
///
/// Entries between `trimmed` and `base` were evicted: they are durable and applied, and followers
/// that still need them get a snapshot. They stay on disk until a snapshot includes them, because a
/// restart needs them.
///
/// Invariant: entries have no gaps, and their terms never decrease.
/// Invariant: `trimmed <= base <= committed <= last`, and `committed` never decreases.
/// Invariant: `terms` holds the terms of all entries from `trimmed` to `base`, and no others.
/// Invariant: `applied <= handed_out <= committed`.
/// Invariant: `durable <= written <= last`.
/// Invariant: the first of `configurations` is in force at the latest snapshot, and the others are
/// at increasing indexes of this log.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Log {
    /// The entry before the first one in memory.
    base: EntryId,
    entries: VecDeque<Entry>,
    /// Size of `entries`, in bytes.
    entries_bytes: usize,
    /// Index up to which the stored log is trimmed.
    trimmed: Index,
    /// First index of each term, from `trimmed` to `base`.
    terms: VecDeque<(Index, Term)>,
    /// A snapshot that replaced the log and has not been returned for writing yet.
    unwritten_snapshot: Option<Snapshot>,
    written: Index,
    durable: Index,
    committed: Index,
    handed_out: Index,
    applied: Index,
    /// Index of the latest snapshot.
    snapshot_index: Index,
    /// Every configuration that may still be needed, with the index at which it took effect.
    configurations: VecDeque<(Index, Membership)>,
}

/// Why entries from the leader cannot be added: the log does not match at the entry before them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mismatch {
    /// The log has another entry there, or none. The leader must go back.
    Conflict,
    /// The new entries contradict committed ones.
    Committed,
}

impl Log {
    /// Builds the log of a member that has just started.
    pub(crate) fn restore(durable: DurableState) -> Log {
        let DurableState { hard_state, snapshot, base, entries } = durable;
        let snapshot_id = snapshot.id;
        let mut log = Log {
            base,
            entries_bytes: entries.iter().map(Entry::size).sum(),
            entries: entries.into(),
            trimmed: base.index,
            terms: VecDeque::from([(base.index, base.term)]),
            unwritten_snapshot: None,
            written: Index::ZERO,
            durable: Index::ZERO,
            committed: snapshot_id.index.max(hard_state.commit),
            handed_out: snapshot_id.index,
            applied: snapshot_id.index,
            snapshot_index: snapshot_id.index,
            configurations: VecDeque::from([(snapshot_id.index, snapshot.membership)]),
        };
        if !log.holds(snapshot_id) {
            // The member stopped after it had taken over a snapshot, but before it had deleted the
            // log.
            log.restart_after(snapshot_id);
        }
        for entry in &log.entries {
            if let Payload::Membership(change) = &entry.payload
                && entry.index > snapshot_id.index
            {
                log.configurations.push_back((entry.index, change.membership.clone()));
            }
        }
        log.written = log.last().index;
        log.durable = log.written;
        log.assert_cursors();
        log
    }

    // === Reading ===

    /// Returns the entry before the first one in memory.
    pub(crate) fn base(&self) -> EntryId {
        self.base
    }

    /// Returns the entry before the first one on disk.
    pub(crate) fn trimmed(&self) -> EntryId {
        let (_, term) = self.terms.front().expect("there is always a first term");
        EntryId { index: self.trimmed, term: *term }
    }

    /// Returns the last entry, or the base if there is none.
    pub(crate) fn last(&self) -> EntryId {
        self.entries.back().map_or(self.base, Entry::id)
    }

    /// Returns the last index that is on disk.
    pub(crate) fn durable(&self) -> Index {
        self.durable
    }

    /// Returns whether a write of entries is not acknowledged yet.
    pub(crate) fn is_being_written(&self) -> bool {
        self.durable < self.written
    }

    /// Returns the last index that is known to be committed.
    pub(crate) fn committed(&self) -> Index {
        self.committed
    }

    /// Returns the last index that the state machine has applied.
    pub(crate) fn applied(&self) -> Index {
        self.applied
    }

    /// Returns the entries in memory, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Returns the term of the entry at `index`, or `None` if it is no longer in memory or does not
    /// exist yet.
    pub(crate) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.position(index).map(|position| self.entries[position].term)
    }

    /// Returns whether exactly this entry is in memory or is the base.
    pub(crate) fn holds(&self, id: EntryId) -> bool {
        self.term_at(id.index) == Some(id.term)
    }

    /// Copies entries, starting at `from`: at most `entries_max`, and at most `bytes_max` bytes
    /// unless the first entry alone is larger.
    pub(crate) fn slice(&self, from: Index, entries_max: usize, bytes_max: usize) -> Vec<Entry> {
        let Some(start) = self.position(from) else { return Vec::new() };
        let mut bytes = 0;
        // Counted first, so that the result is allocated once.
        let len = self
            .entries
            .range(start..)
            .take(entries_max)
            .enumerate()
            .take_while(|(position, entry)| {
                bytes += entry.size();
                *position == 0 || bytes <= bytes_max
            })
            .count();
        self.entries.range(start..start + len).cloned().collect()
    }

    /// Returns the size of the entries after `after`, up to and including `through`, in bytes.
    pub(crate) fn bytes_between(&self, after: Index, through: Index) -> usize {
        match (self.position(after.next()), self.position(through)) {
            (Some(start), Some(end)) => self.entries.range(start..=end).map(Entry::size).sum(),
            (None, _) | (_, None) => 0,
        }
    }

    /// Returns the latest entry at or before `at.index` whose term is not higher than `at.term`. If
    /// two logs differ at `at`, this is the last index where they may still match.
    ///
    /// This skips whole terms instead of single entries (paper §5.3, last paragraph).
    pub(crate) fn agreement_hint(&self, at: EntryId) -> EntryId {
        if at.index < self.base.index {
            // Entries before the base are committed, so all logs that hold them agree.
            return at;
        }
        // Indexes increase and terms never decrease along the log.
        let agreeing =
            self.entries.partition_point(|entry| entry.index <= at.index && entry.term <= at.term);
        agreeing.checked_sub(1).map_or(self.base, |position| self.entries[position].id())
    }

    /// Returns the configuration in force.
    pub(crate) fn membership(&self) -> &Membership {
        &self.configurations.back().expect("there is always a configuration").1
    }

    /// Returns the index at which the current configuration took effect.
    pub(crate) fn membership_index(&self) -> Index {
        self.configurations.back().expect("there is always a configuration").0
    }

    /// Returns whether the member may campaign. It may if it is a voter in the configuration in
    /// force. While that one is not known to be committed, being a voter in the previous one is
    /// enough: this member may be the only one that can still commit its own removal (thesis
    /// §4.2.2).
    pub(crate) fn may_campaign(&self, id: MemberId) -> bool {
        let uncommitted =
            self.configurations.iter().rev().take_while(|(from, _)| *from > self.committed);
        let relevant = uncommitted.count() + 1;
        let mut configurations = self.configurations.iter().rev().take(relevant);
        configurations.any(|(_, membership)| membership.is_voter(id))
    }

    /// Returns the metadata for a snapshot at `index`. Returns `None` if the index is not
    /// committed, is no longer in memory, or lies before the first known configuration. A member
    /// that joins an existing cluster knows no configuration until it finds one in the log.
    pub(crate) fn snapshot_meta(&self, index: Index) -> Option<SnapshotMeta> {
        if index > self.committed {
            return None;
        }
        let term = self.term_at(index)?;
        let (_, membership) = self.configurations.iter().rev().find(|(from, _)| *from <= index)?;
        let is_known = !membership.incoming().is_empty();
        let meta = SnapshotMeta { id: EntryId { index, term }, membership: membership.clone() };
        is_known.then_some(meta)
    }

    // === Appending ===

    /// Appends a new entry. Only leaders do this.
    pub(crate) fn append(&mut self, term: Term, payload: Payload) -> EntryId {
        let entry = Entry { index: self.last().index.next(), term, payload };
        let id = entry.id();
        self.push(entry);
        id
    }

    /// Makes the log equal to the leader's, up to the last of `entries`, which follow `prev`.
    /// Returns the index of that last entry.
    ///
    /// Existing entries are kept. Only a real conflict truncates the log, because an older append
    /// may arrive after a newer one (paper §5.3).
    pub(crate) fn replicate(
        &mut self,
        prev: EntryId,
        entries: Vec<Entry>,
    ) -> Result<Index, Mismatch> {
        let matched = Index(prev.index.0 + entries.len() as u64);
        // Entries up to the base are committed, so all logs agree there.
        if prev.index >= self.base.index && !self.holds(prev) {
            let contradicts = prev.index <= self.committed;
            return Err(if contradicts { Mismatch::Committed } else { Mismatch::Conflict });
        }
        for entry in entries {
            if entry.index < self.base.index || self.holds(entry.id()) {
                continue;
            }
            if entry.index <= self.last().index {
                if entry.index <= self.committed {
                    return Err(Mismatch::Committed);
                }
                self.truncate(entry.index);
            }
            self.push(entry);
        }
        self.assert_cursors();
        Ok(matched)
    }

    fn push(&mut self, entry: Entry) {
        let last = self.last();
        assert!(
            entry.index == last.index.next(),
            "appending {} after {last} leaves a gap",
            entry.id()
        );
        assert!(entry.term >= last.term, "the term decreases from {last} to {}", entry.id());
        if let Payload::Membership(change) = &entry.payload {
            self.configurations.push_back((entry.index, change.membership.clone()));
        }
        self.entries_bytes += entry.size();
        self.entries.push_back(entry);
    }

    /// Removes the entry at `from` and all later ones, together with their configurations.
    fn truncate(&mut self, from: Index) {
        assert!(
            from > self.committed,
            "truncating from {from} would lose entries committed up to {}",
            self.committed
        );
        let keep = self.position(from).expect("truncated entries are in memory");
        let removed = self.entries.drain(keep..);
        self.entries_bytes -= removed.map(|entry| entry.size()).sum::<usize>();
        while self.membership_index() >= from {
            self.configurations.pop_back();
        }
        assert!(self.last().index == from.previous(), "the log was not truncated at {from}");
        self.written = self.written.min(from.previous());
        self.durable = self.durable.min(from.previous());
    }

    /// Replaces the whole log by a snapshot from the leader.
    pub(crate) fn install(&mut self, snapshot: Snapshot) {
        let id = snapshot.meta.id;
        assert!(
            id.index > self.committed,
            "a snapshot at {id} would undo entries committed up to {}",
            self.committed
        );
        // Until the snapshot is written, the disk holds the old log. Only its committed part is
        // certain to equal the leader's.
        self.durable = self.durable.min(self.committed);
        self.restart_after(id);
        self.written = id.index;
        self.committed = id.index;
        self.handed_out = id.index;
        self.applied = id.index;
        self.snapshot_index = id.index;
        self.configurations = VecDeque::from([(id.index, snapshot.meta.membership.clone())]);
        self.unwritten_snapshot = Some(snapshot);
        self.assert_cursors();
    }

    /// Removes all entries. The log continues after `id`, the last entry of a snapshot.
    fn restart_after(&mut self, id: EntryId) {
        self.base = id;
        self.entries.clear();
        self.entries_bytes = 0;
        self.trimmed = id.index;
        self.terms = VecDeque::from([(id.index, id.term)]);
    }

    // === Progress ===

    /// Records that everything up to `index` is committed. A lower index than before has no effect.
    pub(crate) fn commit_to(&mut self, index: Index) {
        assert!(
            index <= self.last().index,
            "commit index {index} is beyond the last entry {}",
            self.last()
        );
        self.committed = self.committed.max(index);
    }

    /// Records that the disk holds the log up to `last`, as it was when `last` was its last entry.
    pub(crate) fn acknowledge(&mut self, last: EntryId) {
        // An entry beyond `written` has not been returned for writing yet. The acknowledged entry
        // was an earlier copy with the same ID, which has been overwritten since.
        if self.holds(last) && last.index <= self.written && last.index > self.durable {
            self.durable = last.index;
        }
    }

    /// Records that the state machine has applied everything up to `index`.
    pub(crate) fn applied_to(&mut self, index: Index) {
        assert!(
            index <= self.handed_out,
            "{index} was reported as applied, but only {} was handed out",
            self.handed_out
        );
        self.applied = self.applied.max(index);
    }

    /// Records a snapshot of the state machine at `index`, and forgets older configurations.
    pub(crate) fn set_snapshot_index(&mut self, index: Index) {
        assert!(
            index <= self.applied,
            "a snapshot at {index} was reported, but only {} is applied",
            self.applied
        );
        self.snapshot_index = self.snapshot_index.max(index);
        while self.configurations.get(1).is_some_and(|(from, _)| *from <= self.snapshot_index) {
            self.configurations.pop_front();
        }
    }

    /// Returns the index of the latest snapshot.
    pub(crate) fn snapshot_index(&self) -> Index {
        self.snapshot_index
    }

    // === Output ===

    /// Returns the snapshot and the entries that must be written, each once.
    pub(crate) fn take_unwritten(&mut self) -> (Option<Snapshot>, Vec<Entry>) {
        let entries = self.slice(self.written.next(), usize::MAX, usize::MAX);
        assert!(
            entries.first().is_none_or(|first| first.index == self.written.next()),
            "the entries to write do not follow {}",
            self.written
        );
        self.written = self.last().index;
        (self.unwritten_snapshot.take(), entries)
    }

    /// Returns the committed entries that must be applied, each once.
    pub(crate) fn take_committed(&mut self) -> Vec<Entry> {
        let count = self.committed.0 - self.handed_out.0;
        if count == 0 {
            return Vec::new();
        }
        let count = usize::try_from(count).expect("the entries fit in memory");
        let entries = self.slice(self.handed_out.next(), count, usize::MAX);
        assert!(entries.len() == count, "committed entries are missing from the log");
        self.handed_out = self.committed;
        entries
    }

    /// Returns the position in `entries` of the entry at `index`.
    fn position(&self, index: Index) -> Option<usize> {
        let offset = index.0.checked_sub(self.base.index.0 + 1)?;
        let position = usize::try_from(offset).ok()?;
        (position < self.entries.len()).then_some(position)
    }

    fn assert_cursors(&self) {
        let last = self.last().index;
        assert!(self.trimmed <= self.base.index, "the log is trimmed beyond its base");
        assert!(self.base.index <= self.committed, "uncommitted entries left memory");
        assert!(self.committed <= last, "the commit index is beyond the log");
        assert!(self.handed_out <= self.committed, "uncommitted entries were handed out");
        assert!(self.applied <= self.handed_out, "entries were applied that were not handed out");
        assert!(self.durable <= self.written, "the disk acknowledged unwritten entries");
        assert!(self.written <= last, "entries were handed out that are not in the log");
    }
}
