//! Starts members of local clusters, and other processes, for tests and benchmarks.
//!
//! - [`member::Flags`] are the flags that give a member its name, data and addresses. etcd and
//!   Holdfast accept the same.
//! - [`process::Process`] is a running program with its log. It is killed on drop.
//! - [`tamper`] changes a member's data.
//! - [`usage`] reads how much processor time and memory it takes.
//! - [`wait::until`] polls with a time limit.
//!
//! The callers choose the addresses, and decide when a member is ready. Tests reserve a network and
//! read the log. Benchmarks take free ports and ask `/health`, because their members log only
//! errors.

pub mod member;
pub mod process;
pub mod tamper;
pub mod usage;
pub mod wait;
