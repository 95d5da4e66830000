//! `cargo xtask bench --profile`: records a profile of a busy server, for the compiler.
//!
//! ```text
//!  instrumented server ──► typical load ──► counts ──► target/profile ──► xtask dist
//! ```

use std::path::PathBuf;

use anyhow::Result;
use xtask::dist::Recording;

use crate::cases::{self, Case};
use crate::side::Side;
use crate::work::Bench;

/// Cases that represent the load of a busy server.
const LOADS: [&str; 13] = [
    "put-3-1",
    "put-3-100",
    "put-3-1000",
    "txn-put-3-100",
    "txn-mixed-3-100",
    "ser-3-100",
    "lin-3-100",
    "watch-3",
    "keepalive-3",
    "nodes-25k",
    "deep-lin",
    "deep-txn",
    "deep-put",
];
const MEMBERS: usize = 3;

/// Records a new profile and returns its path.
pub(super) fn run(recording: Recording, bench: &Bench) -> Result<PathBuf> {
    recording.record(|program| {
        let side = Side::of("Holdfast".to_owned(), program.to_owned())?;
        bench.with_tls()?.exercise(&side, &loads(), MEMBERS)
    })
}

fn loads() -> Vec<&'static Case> {
    LOADS.iter().map(|name| cases::find(name).expect("the loads are cases")).collect()
}
