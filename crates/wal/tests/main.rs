//! Tests of the log against a model, crashes and damage.
#![expect(clippy::unwrap_used, reason = "an unexpected error must end the test")]
#![expect(clippy::missing_assert_message, reason = "the compared values explain the failure")]

mod corruption;
mod crash;
mod forged;
mod format;
mod full;
mod model;
mod restarts;
mod threads;
mod workload;
