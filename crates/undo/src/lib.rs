//! Decides which keys a revert or an undo writes, and in which order.
//!
//! ```text
//!   earlier state ─┐                        ┌─► changes, in a temporary file ─┐
//!                  ├─► Merge ─► Planner ────┤                                 ├─► write ─► check
//!   present state ─┘            Selection   └─► levels and warnings ──────────┘
//! ```
//!
//! For an undo, a [`Trace`] of the history chooses the keys that reach the planner.
//!
//! This crate has no I/O or clock of its own. It gets them through [`State`], [`Cluster`] and the
//! file that it is given. The crate `ctl` implements them for members, and the tests for a model.
//!
//! # Invariants
//!
//! - Each selected key ends with its earlier value, or is counted. No other key is written.
//! - Each write compares the key's `mod_revision` with the one that the plan saw.
//! - A plan holds all values that it needs, so a compaction cannot interrupt the writing.
//! - Memory grows only with Kubernetes' objects, by about 80 bytes for each. An undo needs as much
//!   for each key that was changed between its first and its last revision.

mod accident;
mod advice;
mod burst;
mod doubt;
mod event;
mod history;
mod merge;
mod object;
mod order;
mod plan;
mod revisions;
mod selection;
mod spool;
#[cfg(test)]
mod tests;
mod trace;
mod write;

pub use accident::{Accident, Deletions, Remedy};
pub use advice::{Advice, Concern};
pub use doubt::Search;
pub use event::Event;
pub use history::{History, Row};
pub use merge::{Cursor, Merge, Page, Pair, State};
pub use object::{Object, Owner};
pub use plan::{Difference, Line, Plan, Planner, Skip};
pub use revisions::{Revisions, RevisionsError};
pub use selection::{Kind, Namespace, Selection, Span};
pub use spool::Change;
pub use trace::Trace;
pub use write::{Cluster, Outcome, Written};

/// Number of keys that a plan names.
pub const NAMED_MAX: usize = 50;

/// A number of things, and the first of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample<T> {
    /// The first ones.
    pub first: Vec<T>,
    /// The number of all.
    pub count: u64,
}

impl<T> Default for Sample<T> {
    fn default() -> Sample<T> {
        Sample { first: Vec::new(), count: 0 }
    }
}

impl<T> Sample<T> {
    /// Number of things that are kept.
    const LEN_MAX: usize = 1_000;

    fn push(&mut self, make: impl FnOnce() -> T) {
        self.count += 1;
        if self.first.len() < Self::LEN_MAX {
            self.first.push(make());
        }
    }

    /// Returns the number of those that are not kept.
    pub fn others(&self) -> u64 {
        self.count - self.first.len() as u64
    }
}
