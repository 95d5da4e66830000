//! Lets a test that measures a process run without other tests beside it.
//!
//! A process that gets less CPU time frees its memory later. So the name of a test that reads
//! resident memory begins with `alone_`. The gate runs such tests one at a time, in a step without
//! compilers. Under `cargo test`, where tests are threads with their names, each cluster takes a
//! turn here.

use std::sync::{Condvar, Mutex};
use std::thread::{self, ThreadId};

use anyhow::Result;
use launcher::usage::{self, Memory};

/// For each existing cluster, the thread that made it and whether that runs alone.
static TURNS: Mutex<Vec<(ThreadId, bool)>> = Mutex::new(Vec::new());
static TURN_ENDED: Condvar = Condvar::new();

fn is_alone() -> bool {
    thread::current().name().is_some_and(xtask::levels::runs_alone)
}

/// Returns the memory of a process.
///
/// # Errors
///
/// If the process has ended.
///
/// # Panics
///
/// If the test does not run alone.
pub fn memory(process: u32) -> Result<Memory> {
    assert!(is_alone(), "the name of a test that reads resident memory must begin with `alone_`");
    usage::memory(process)
}

/// The right to run a cluster.
#[derive(Debug)]
pub(crate) struct Turn(ThreadId);

impl Turn {
    /// Waits until the current test may run a cluster.
    pub(crate) fn take() -> Turn {
        let (me, am_alone) = (thread::current().id(), is_alone());
        let turns = TURNS.lock().expect("nothing panics with the lock");
        let turns = TURN_ENDED.wait_while(turns, |turns| {
            turns.iter().any(|(other, is_alone)| *other != me && (am_alone || *is_alone))
        });
        turns.expect("nothing panics with the lock").push((me, am_alone));
        Turn(me)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut turns = TURNS.lock().expect("nothing panics with the lock");
        let at = turns.iter().position(|(thread, _)| *thread == self.0);
        turns.swap_remove(at.expect("the turn was taken"));
        TURN_ENDED.notify_all();
    }
}
