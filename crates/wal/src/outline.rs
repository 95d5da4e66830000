//! The state of the log without its commands: kept in memory, and rebuilt from the files.

use raft::{Entry, EntryId, HardState, Index, SnapshotMeta, Term};

use crate::record::{self, Record};

/// A record without the data that only the service understands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Consecutive entries of one term.
    Entries {
        first: Index,
        last: EntryId,
    },
    HardState(HardState),
    Mark(SnapshotMeta),
    Trim(EntryId),
    Reset(EntryId),
}

/// The first and the last entry of the log, the terms between them, and the state beside the
/// entries.
///
/// Invariant: `base` is not after `last`.
/// Invariant: the terms of entries never decrease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outline {
    pub(crate) hard_state: HardState,
    /// The newest durable snapshot; `None` if there is none.
    pub(crate) mark: Option<SnapshotMeta>,
    /// The entry before the first one.
    pub(crate) base: EntryId,
    /// The last entry, or `base`.
    pub(crate) last: EntryId,
    /// The first index of each term, in order, after `base`.
    runs: Vec<(Index, Term)>,
    /// The last entry whose segment was deleted. That is an error only if `base` turns out to be
    /// before it.
    pub(crate) unseen: Index,
}

impl Outline {
    /// Returns an empty log of a member with this snapshot.
    pub(crate) fn of_mark(mark: &SnapshotMeta) -> Outline {
        Outline { mark: Some(mark.clone()), ..Outline::default() }
    }

    /// Returns what is known before the oldest segment is read: the log reached up to `last`.
    pub(crate) fn before_first_segment(last: EntryId) -> Outline {
        let mut outline = Outline { last, unseen: last.index, ..Outline::default() };
        if last.index > Index::ZERO {
            outline.runs.push((Index(1), last.term));
        }
        outline
    }

    /// Takes over the state from the beginning of a segment.
    pub(crate) fn begin(&mut self, records: &[Record]) -> Result<(), String> {
        for record in records {
            match record {
                Record::HardState(state) => self.hard_state = *state,
                Record::Mark(mark) => self.mark = Some(mark.clone()),
                Record::Trim(base) if *base == self.base => {}
                Record::Trim(base) => self.trim(*base)?,
                Record::Entry(_) | Record::Reset(_) | Record::Footer(_) => {
                    return Err("a record that does not belong to a segment's beginning".to_owned());
                }
            }
        }
        Ok(())
    }

    /// Appends the records that [`Outline::begin`] reads.
    pub(crate) fn put_beginning(&self, out: &mut Vec<u8>) {
        record::put_hard_state(out, &self.hard_state);
        if let Some(mark) = &self.mark {
            record::put_mark(out, mark);
        }
        record::put_trim(out, self.base);
    }

    /// Applies one step, or returns why it does not fit the state.
    pub(crate) fn apply(&mut self, step: &Step) -> Result<(), String> {
        match step {
            Step::Entries { first, last } => self.append(*first, *last)?,
            Step::HardState(state) => {
                if state.term < self.hard_state.term {
                    let before = self.hard_state.term;
                    return Err(format!("term {} after term {before}", state.term));
                }
                self.hard_state = *state;
            }
            Step::Mark(mark) => self.mark = Some(mark.clone()),
            Step::Trim(id) => self.trim(*id)?,
            Step::Reset(id) => {
                self.base = *id;
                self.last = *id;
                self.runs.clear();
                self.unseen = Index::ZERO;
            }
        }
        assert!(self.base.index <= self.last.index, "the log ends before it begins");
        Ok(())
    }

    fn append(&mut self, first: Index, last: EntryId) -> Result<(), String> {
        let (id, term) = (EntryId::new(first, last.term), last.term);
        if first <= self.base.index || self.last.index.next() < first {
            return Err(format!("entry {id} in a log from {} to {}", self.base, self.last));
        }
        self.runs.retain(|(from, _)| *from < first);
        self.unseen = self.unseen.min(first.previous());
        let before = self.runs.last().map_or(self.base.term, |(_, term)| *term);
        // Of entries that were not read, only the term of the last one is known.
        if term < before && self.unseen < first.previous() {
            return Err(format!("entry {id} after an entry of term {before}"));
        }
        if self.runs.is_empty() || before != term {
            self.runs.push((first, term));
        }
        self.last = last;
        Ok(())
    }

    fn trim(&mut self, id: EntryId) -> Result<(), String> {
        if id.index <= self.base.index || self.last.index < id.index {
            return Err(format!("a trim at {id} of a log from {} to {}", self.base, self.last));
        }
        self.runs.retain_mut(|(first, _)| {
            *first = (*first).max(id.index.next());
            true
        });
        // If several runs begin at the same index now, the last one is right.
        let runs = std::mem::take(&mut self.runs);
        for run in runs {
            if self.runs.last().is_some_and(|(first, _)| *first == run.0) {
                self.runs.pop();
            }
            if run.0 <= self.last.index {
                self.runs.push(run);
            }
        }
        self.base = id;
        Ok(())
    }

    /// Returns index and term of the entry at `index`; `None` if the log does not hold it.
    pub(crate) fn id_at(&self, index: Index) -> Option<EntryId> {
        if index == self.base.index {
            return Some(self.base);
        }
        if index < self.base.index || self.last.index < index {
            return None;
        }
        let run = self.runs.iter().rev().find(|(first, _)| *first <= index);
        run.map(|(_, term)| EntryId::new(index, *term))
    }
}

impl Step {
    /// Returns the step for a record; `None` for a footer, which does not change the state.
    pub(crate) fn of(record: &Record) -> Option<Step> {
        match record {
            Record::Entry(Entry { index, term, .. }) => {
                Some(Step::Entries { first: *index, last: EntryId::new(*index, *term) })
            }
            Record::HardState(state) => Some(Step::HardState(*state)),
            Record::Mark(mark) => Some(Step::Mark(mark.clone())),
            Record::Trim(id) => Some(Step::Trim(*id)),
            Record::Reset(id) => Some(Step::Reset(*id)),
            Record::Footer(_) => None,
        }
    }
}
