//! The program `kubectl-raft`, which kubectl runs for `kubectl raft`.
//!
//! ```text
//!   flags ─► commands ─► api ──────► Kubernetes: objects, evictions, logs
//!               │     └► members ──► forwarded ports ─► members, through the crate `ctl`
//!               ▼
//!   without I/O:  cluster   the objects of any version of the operator
//!                 summary   what `status` and `backups` show
//!                 findings  what `check` finds
//!                 change    sleep, wake, a rolling restart, the manifest of a copy
//!                 approval  the steps of a revert and a recovery
//!                 adoption  the refusals, the manifest and the Services of `adopt`
//!                 quorum    whether a member may restart or lead
//!                 gate      which requests of a browser reach the page
//! ```
//!
//! # Rules
//!
//! - `status` reads RaftCluster objects and nothing else.
//! - A change is written only to the version of the object from which it was decided. So an
//!   approval always names the proposal that the user saw.
//! - A change is first tried without effect. The API server silently drops fields that an older
//!   operator lacks, and the plugin reports them instead.
//! - The operator restarts whole clusters. The plugin evicts a single pod only after the members
//!   have confirmed a quorum without it; the PodDisruptionBudget guards against two such restarts.
//! - Keys of certificates and tokens stay in memory, except for `env`.

mod adoption;
mod api;
mod approval;
mod change;
mod cluster;
mod commands;
mod completion;
mod findings;
mod flags;
mod gate;
mod members;
mod moment;
mod output;
mod preflight;
mod quorum;
mod secrets;
mod snapshot;
mod summary;
#[cfg(test)]
mod tests;
mod text;

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser as _;

use crate::flags::Flags;

/// Exit status if the RaftCluster does not exist. All other failures have 1, as in kubectl.
const NOT_FOUND_STATUS: u8 = 2;

/// Runs the program with its arguments, of which the first is its name.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let result = if arguments.get(1).is_some_and(|word| word == completion::COMMAND) {
        block_on(commands::complete(&arguments[2..]))
    } else {
        match Flags::try_parse_from(arguments) {
            Ok(flags) => block_on(commands::run(flags)),
            Err(error) => {
                let _ = error.print();
                Ok(ExitCode::from(u8::from(error.use_stderr())))
            }
        }
    };
    result.unwrap_or_else(|error| {
        if !error.is::<output::Closed>() {
            output::note(&format!("error: {error:#}"));
        }
        ExitCode::from(if error.is::<api::NotFound>() { NOT_FOUND_STATUS } else { 1 })
    })
}

fn block_on(command: impl Future<Output = Result<ExitCode>>) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let result = tokio::task::LocalSet::new().block_on(&runtime, command);
    // A lookup of a name may still block a thread.
    runtime.shutdown_background();
    result
}
