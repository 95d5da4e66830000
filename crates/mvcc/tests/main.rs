//! Tests of the public interface: single rules, and random operations compared with a model.
#![expect(clippy::unwrap_used, reason = "tests may panic")]
#![expect(clippy::missing_assert_message, reason = "the compared values show what is wrong")]

mod compaction;
mod contract;
mod files;
mod model;
mod random;
mod salvage;
mod segments;
mod snapshot;
mod spill;
mod threads;
mod usage;
mod watch;
