//! The stored values that the result of a command may depend on.
//!
//! A member cannot skip a committed command whose value it has lost. If nobody could repair that
//! value, the command must be refused before it is proposed.

use mvcc::{KeyRange, RangeRequest, Resident, Unreadable, View};

use crate::command::{Command, Compare, CompareWith, Operation, Put, Target, Txn};
use crate::range::range_checked;
use crate::response::Rejection;
use crate::txn::may_be_cold;

impl Command {
    /// Returns whether the command compares, keeps or sorts by values that may be cold.
    pub fn needs_cold_values(&self, view: &View) -> bool {
        let content = self.content();
        matches!(content, Command::Put(put) if put.ignore_value && may_be_cold(view, &put.key, &[]))
            || matches!(content, Command::Txn(txn) if txn.needs_cold_values(view))
    }

    /// Returns the size of the stored values that the command may write again, in bytes.
    #[must_use]
    pub fn kept_bytes(&self, view: &View) -> usize {
        if let Command::Put(put) = self.content() {
            return kept_by_put(view, put);
        }
        if let Command::Txn(txn) = self.content() { kept_by_txn(view, txn) } else { 0 }
    }

    /// Reads all values that it needs, for both branches: other commands may be executed first, and
    /// change the outcome of the comparisons. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// One of them cannot be read.
    pub fn check_values(&self, view: &View) -> Result<(), Unreadable> {
        if let Command::Put(put) = self.content() {
            return put.check_readable(view);
        }
        if let Command::Txn(txn) = self.content() { check_txn(view, txn) } else { Ok(()) }
    }
}

fn kept_by_put(view: &View, put: &Put) -> usize {
    put.ignore_value.then(|| view.meta(&put.key)).flatten().map_or(0, |meta| meta.encoded_len())
}

fn kept_by_txn(view: &View, txn: &Txn) -> usize {
    let kept = |operation: &Operation| match operation {
        Operation::Put(put) => kept_by_put(view, put),
        Operation::Txn(inner) => kept_by_txn(view, inner),
        Operation::Range(_) | Operation::DeleteRange(_) => 0,
    };
    usize::max(txn.success.iter().map(kept).sum(), txn.failure.iter().map(kept).sum())
}

fn check_txn(view: &View, txn: &Txn) -> Result<(), Unreadable> {
    for Compare { key, range_end, with, .. } in &txn.compare {
        if let CompareWith::Value(_) = with {
            let request = RangeRequest::of(KeyRange::of_request(key, range_end));
            let found = view.range(&request).expect("the current revision can be read").versions;
            Resident::stream(found.into_iter()).try_for_each(|version| version.map(drop))?;
        }
    }
    txn.success.iter().chain(&txn.failure).try_for_each(|operation| match operation {
        Operation::Range(range) if range.target == Target::Value => {
            let Err(Rejection::Unreadable(lost)) = range_checked(view, range) else {
                return Ok(());
            };
            Err(lost)
        }
        Operation::Put(put) => put.check_readable(view),
        Operation::Range(_) | Operation::DeleteRange(_) => Ok(()),
        Operation::Txn(inner) => check_txn(view, inner),
    })
}
