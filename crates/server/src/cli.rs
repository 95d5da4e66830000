//! Subcommands, which run without starting a member.
//!
//! | arguments | action |
//! | --- | --- |
//! | none, or only flags | start a member (not in this module) |
//! | `snapshot save FILE` | save a snapshot of a running cluster |
//! | `snapshot restore FILE` | create the data directory of a member of a new cluster |
//! | `snapshot status FILE` | verify and describe a snapshot |
//! | `backup status URL` | show what backups hold |
//! | `backup restore URL` | create the data directory of a member as of any moment |
//! | `backup verify URL` | restore in memory, and compare all digests |
//! | `backup create NAME`, `backup release NAME` | store a snapshot and keep it, or no longer |
//! | `import DIR` | create the data directory of a member from that of an etcd member |
//! | `verify DIR` | verify all checksums of a stopped member |
//! | `status` | show the status of members |
//! | `follow status` | show how far a cluster is behind the one that it follows |
//! | `follow promote` | make it a cluster of its own |
//! | `follow cancel`, `follow restart` | give up a promotion, copy the other cluster anew |
//!
//! Flags are parsed like those of a member, but an unknown flag is always an error.

mod backup;
mod follow;
mod import;
mod options;
mod restore;
mod snapshot;
mod status;
mod table;
#[cfg(test)]
mod tests;
mod verify;

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, bail};
use options::Options;
use settings::{Environment, print_help, print_version};

/// Runs a subcommand. Returns `None` if the arguments start a member instead.
pub(crate) fn run(arguments: &[OsString], environment: &Environment) -> Option<Result<ExitCode>> {
    let words: Vec<_> = arguments.iter().map(|word| word.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    let mut out = io::stdout();
    let done = match words.as_slice() {
        [] => return None,
        [first, ..] if first.starts_with('-') => return None,
        ["help"] => print_help(&mut out).context("cannot print the help"),
        ["version"] => print_version(&mut out).context("cannot print the version"),
        ["snapshot", command, ..] if !command.starts_with('-') => {
            return Some(snapshot(command, &arguments[2..], environment, &mut out));
        }
        ["backup", ..] => return Some(backup::run(&arguments[1..], environment, &mut out)),
        ["follow", ..] => return Some(follow::run(&arguments[1..], environment, &mut out)),
        ["import", ..] => return Some(import::run(&arguments[1..], environment, &mut out)),
        ["verify", ..] => return Some(verify::run(&arguments[1..], environment, &mut out)),
        ["status", ..] => return Some(status::run(&arguments[1..], environment, &mut out)),
        ["snapshot", ..] => Err(anyhow!("`snapshot` needs a subcommand: save, restore or status")),
        [other, ..] => Err(anyhow!(
            "unknown command `{other}`; commands are backup, follow, help, import, snapshot, \
             status, verify and version"
        )),
    };
    Some(done.map(|()| ExitCode::SUCCESS))
}

fn snapshot(
    command: &str,
    arguments: &[OsString],
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<ExitCode> {
    match command {
        "save" => snapshot::save(arguments, environment, out),
        "status" => snapshot::status(arguments, environment, out),
        "restore" => restore::run(arguments, environment, out),
        other => bail!("unknown command `snapshot {other}`; commands are save, restore and status"),
    }
}

/// Runs a future to completion on this thread.
fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the asynchronous runtime")?;
    runtime.block_on(work)
}

/// Refuses arguments that are not flags.
fn no_words(options: &Options) -> Result<()> {
    match options.words() {
        [] => Ok(()),
        [word, ..] => {
            bail!("unexpected argument `{}`: this command takes only flags", word.display())
        }
    }
}

/// Returns the only argument of a subcommand. `what` describes it in error messages.
fn only_word<'a>(options: &'a Options, what: &str) -> Result<&'a OsStr> {
    match options.words() {
        [word] => Ok(word),
        [] => bail!("missing argument: {what}"),
        [_, other, ..] => {
            bail!("unexpected argument `{}`: expected only {what}", other.display())
        }
    }
}
