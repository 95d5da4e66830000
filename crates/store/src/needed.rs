//! The stored values that the result of a command may depend on.
//!
//! A member cannot skip a committed command whose value it has lost. If nobody could repair that
//! value, the command must be refused before it is proposed.

use mvcc::{KeyRange, RangeRequest, Resident, Unreadable, View};

use crate::command::{Command, Compare, CompareWith, Operation, Target, Txn};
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

    /// Reads all those values, for both branches: other commands may be executed first, and change
    /// the outcome of the comparisons. **Waits for the disk.**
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
