//! Compaction: dropping old versions in small steps.
//!
//! [`Store::compact`] only sets the compacted revision. It takes effect at once for reads, which
//! are refused below it, and for hashes and snapshots. [`Store::compact_step`] then drops the
//! versions that are no longer needed.
//!
//! A pass first cuts the log, so that watchers find no change whose history is incomplete. Then it
//! goes through the past in the order of keys, where the versions that can be dropped are
//! neighbors. It drops those of a key from the oldest on, so a put never outlives its tombstone.

use std::fmt;
use std::num::NonZeroUsize;
use std::ops::Range;

use super::Store;
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::tree::{ByKeyAndChange, Entry, Probe, Tree};
use crate::version::Version;

/// A pass over the history.
#[derive(Clone, Debug)]
pub(super) struct Compaction {
    /// The compacted revision when the pass began. It must not change in the middle of a key.
    target: Revision,
    /// The version in the past at which to continue; `None` for the first.
    next: Option<ByKeyAndChange>,
}

/// Whether a compaction has finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// More steps are needed.
    Unfinished,
    /// Everything that can be dropped has been dropped.
    Finished,
}

/// Reasons to refuse a compaction. All members refuse it for the same reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactError {
    /// The history is already compacted up to this revision, which is not earlier than the
    /// requested one.
    Compacted(Revision),
    /// The requested revision is in the future: the store is at this one.
    Future(Revision),
}

impl fmt::Display for CompactError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CompactError::Compacted(revision) => {
                write!(f, "the history is already compacted up to revision {revision}")
            }
            CompactError::Future(revision) => {
                write!(f, "the store is only at revision {revision}")
            }
        }
    }
}

impl std::error::Error for CompactError {}

impl Store {
    /// Compacts the history up to a revision. The revision itself can still be read and watched
    /// from.
    ///
    /// # Errors
    ///
    /// The revision is not later than the compacted one, or is in the future.
    pub fn compact(&mut self, revision: Revision) -> Result<(), CompactError> {
        if let Some(compacted) = self.now.compacted
            && revision <= compacted
        {
            return Err(CompactError::Compacted(compacted));
        }
        if revision > self.now.revision {
            return Err(CompactError::Future(self.now.revision));
        }
        self.now.remember_hash(revision);
        self.now.compacted = Some(revision);
        // A pass that is in progress ends first. If it began again, frequent compactions would
        // never reach the last keys.
        self.compaction.get_or_insert(Compaction { target: revision, next: None });
        Ok(())
    }

    /// Compacts up to the current revision and drops all history at once, which is much faster than
    /// in steps. No hash of this compaction is remembered, because that would keep the history.
    pub fn drop_history(&mut self) {
        let now = &mut self.now;
        (now.compacted, self.compaction) = (Some(now.revision), None);
        let first = now.log.rank(Probe::change(Change::first_of(now.revision)));
        now.log = Tree::from_sorted(now.log.range(first..now.log.len()).cloned());
        let (mut past, mut past_bytes) = (Tree::new(), 0);
        for version in now.log.range(0..now.log.len()).map(|entry| &entry.0) {
            if now.get(version.key()) != Some(version) {
                past_bytes += version.memory_bytes();
                past.insert(ByKeyAndChange(version.clone()));
            }
        }
        self.dropped += (now.past.len() - past.len()) as u64;
        (now.past, now.past_bytes) = (past, past_bytes);
    }

    /// Looks at up to `changes_max` changes, and drops those that are no longer needed.
    pub fn compact_step(&mut self, changes_max: NonZeroUsize) -> Progress {
        let mut left = changes_max.get();
        while let Some(mut pass) = self.compaction.take() {
            // Changes at the target are kept for watches that start there.
            let old = self.now.log.rank(Probe::change(Change::first_of(pass.target)));
            self.now.log.remove_range(0..old.min(left));
            let is_cut = old <= left;
            left = left.saturating_sub(old);
            if !is_cut || self.sweep(&mut pass, &mut left) == Progress::Unfinished {
                self.compaction = Some(pass);
                return Progress::Unfinished;
            }
            let later = self.now.compacted.filter(|compacted| pass.target < *compacted);
            self.compaction = later.map(|target| Compaction { target, next: None });
        }
        Progress::Finished
    }

    /// Continues a pass over the past, and subtracts the versions that it looks at from `left`.
    fn sweep(&mut self, pass: &mut Compaction, left: &mut usize) -> Progress {
        let past = &self.now.past;
        let start = pass.next.as_ref().map_or(0, |next| past.rank(next.probe()));
        let end = start.saturating_add(*left).min(past.len());
        *left -= end - start;
        pass.next = past.nth(end).cloned();
        // Loads the versions into the processor's cache in parallel.
        std::hint::black_box(past.range(start..end).map(Entry::touch).sum::<usize>());
        let (mut runs, mut bytes) = (Vec::<Range<usize>>::new(), 0);
        let mut followers = past.range(start + 1..past.len()).map(|entry| &entry.0);
        for (rank, ByKeyAndChange(version)) in (start..).zip(past.range(start..end)) {
            if self.is_needed(version, followers.next(), pass.target) {
                continue;
            }
            bytes += version.memory_bytes();
            match runs.last_mut() {
                Some(run) if run.end == rank => run.end += 1,
                Some(_) | None => runs.push(rank..rank + 1),
            }
        }
        self.now.past_bytes -= bytes;
        for run in runs.into_iter().rev() {
            self.dropped += run.len() as u64;
            self.now.past.remove_range(run);
        }
        if pass.next.is_some() { Progress::Unfinished } else { Progress::Finished }
    }

    /// Returns whether a version in the past must be kept, given the one that follows it there.
    fn is_needed(&self, version: &Version, follower: Option<&Version>, target: Revision) -> bool {
        if target <= version.mod_revision() {
            // This saves the search for its successor.
            return true;
        }
        let key = version.key();
        let successor = follower.filter(|next| next.key() == key).or_else(|| self.now.get(key));
        is_kept(version, successor.map(Version::mod_revision), Some(target))
    }
}
