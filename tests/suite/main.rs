//! Tests of whole processes, for everything that needs a real kernel, network or client.
//!
//! Tests that need etcd, Go or root are skipped with a message where these are missing.
//! `TESTS_SKIP_NOTHING=1` makes that a failure.

mod calls;
mod cli;
mod clients;
mod conformance;
mod consumers;
mod differential;

mod draw;
mod kubernetes;
mod manual;
mod page;
mod process;
mod using;
mod watchers;
