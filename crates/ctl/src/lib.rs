//! The commands that call members, with etcdctl's arguments, environment, output and exit codes.
//!
//! ```text
//!   arguments ─► clap ─► commands ─► client ─► the first member that can serve the call
//!                           └──────► output    simple, json, fields or table
//! ```
//!
//! `holdfast` adds its own commands to [`command`], and `kubectl raft` calls [`run`].
//!
//! # Rules
//!
//! - A read is repeated on other members. A write is repeated only if it certainly had no effect
//!   (module `client::retry`).
//! - Keys and values reach a pipe unchanged. A terminal gets control characters as escapes.
//!
//! # Differences from etcdctl
//!
//! - `-w json` is JSON for every command, and an unsupported format is refused before the call.
//! - Errors have our own texts, with a remedy.
//! - A flag wins over its environment variable; etcdctl refuses the two together.
//! - There is no `-w protobuf` and no discovery through DNS.
//!
//! Reference: etcd's `etcdctl/ctlv3/command` at 3.7.

pub mod arguments;
mod client;
mod commands;
pub mod failure;
mod flags;
pub mod moment;
mod output;
mod password;
pub mod past;
mod progress;
pub mod question;
mod quoting;
mod range;
mod snapshot;
pub mod table;

use std::ffi::OsString;
use std::io;

use settings::Environment;

pub use ::client::Channel;
pub use ::client::takeover::Takeover;
pub use client::{Client, Forwarded, Preset, block_on};
pub use commands::{
    BackupReport, Host, KeptSettings, MemberProbes, command, execute, is_ours, leader, members,
    newest,
};
pub use flags::Calling;
pub use output::{Format, Printer};
pub use past::wording::counted;
pub use progress::Progress;
pub use quoting::shell_word;
pub use snapshot::receive_snapshot;
pub use tls::Pem;

/// Runs a command line against the members of `preset`, and returns the exit code. `program` names
/// the caller in the help and in errors.
///
/// It blocks and starts a runtime of its own, so asynchronous callers use `spawn_blocking`.
#[must_use]
pub fn run(program: &str, words: &[OsString], preset: Preset) -> u8 {
    let environment = environment_for_preset();
    let wording = preset.wording.clone();
    let mut stdout = io::stdout();
    let mut printer = Printer::of_stdout(&mut stdout);
    let parsed = arguments::parse(command(program), words, &environment, is_ours, &mut printer);
    let done = parsed.and_then(|matches| match matches {
        Some(matches) => {
            let host =
                Host { program, preset: Some(preset), archive: None, kept: None, clients: &[] };
            execute(&matches, &environment, host, &mut printer)
        }
        None => Ok(0),
    });
    done.map_err(|error| failure::reworded(failure::explained(error), &wording))
        .unwrap_or_else(|error| failure::report(program.trim_end_matches([' ', '-']), error))
}

/// Returns the environment without the variables that would describe another cluster.
#[must_use]
pub fn environment_for_preset() -> Environment {
    let mut environment = environment();
    for name in ["ENDPOINTS", "CACERT", "CERT", "KEY", "DISCOVERY_SRV"] {
        environment.remove(&format!("ETCDCTL_{name}"));
    }
    environment
}

/// Returns the environment of this process.
#[must_use]
pub fn environment() -> Environment {
    let variables = std::env::vars_os();
    variables.filter_map(|(name, value)| Some((name.into_string().ok()?, value))).collect()
}
