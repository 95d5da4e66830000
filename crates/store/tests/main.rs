//! Tests of the public interface: scripts, random commands compared with a model, and corrupted
//! input.
#![expect(clippy::unwrap_used, reason = "tests may panic")]
#![expect(clippy::missing_assert_message, reason = "the compared values show what is wrong")]

mod draw;
mod hostile;
mod model;
mod outcome;
mod random;
mod script;
mod scripts;
mod words;
