//! Subcommands, which run without starting a member: those of `ctl`, and those that need the rest
//! of the server.
//!
//! [`command`] drives the parsing, the help, the completions, the manual page and the reference.

mod backup;
mod completions;
mod defaults;
mod dev;
mod follow;
mod groups;
mod import;
mod kept;
mod kubeadm;
mod man;
mod member_flags;
mod output_file;
mod recover;
mod restore;
mod setup;
mod snapshot;
mod stored;
#[cfg(test)]
mod tests;
mod verify;

use std::ffi::OsString;
use std::io::{self, Write};

use anyhow::Result;
use clap::{FromArgMatches, Subcommand};
use ctl::arguments::{innermost, locate, map_leaves, parse};
use ctl::failure::note;
use ctl::{Format, Host, Printer};
use serde_json::json;
use settings::Environment;

#[derive(Subcommand)]
enum Command {
    /// Start three members on this machine, to try Holdfast.
    ///
    /// Their data is deleted when the command exits.
    Dev(dev::Dev),
    /// Generate certificates and settings for plain machines.
    #[command(subcommand)]
    Setup(setup::Setup),
    /// Create, list, verify and restore backups.
    #[command(subcommand)]
    Backup(Box<backup::Backup>),
    /// Save, inspect and restore snapshot files.
    #[command(subcommand)]
    Snapshot(snapshot::Snapshot),
    /// Create a member from the data directories of stopped etcd members.
    Import(import::Import),
    /// Recover from a lost majority, or change all peer addresses.
    ///
    /// Use this for disaster recovery when a majority of the members is gone for good and one
    /// member still has its data. Stop that member, and run the command on its machine. The member
    /// becomes the only member of a new cluster. Writes that it had not received are lost. The
    /// command shows its plan and asks first, and it keeps the old data.
    ///
    /// With --addresses, nothing is lost: the command only changes the peer URLs of a stopped
    /// cluster.
    Recover(recover::Recover),
    /// Monitor and promote a copy of another etcd or Holdfast cluster.
    ///
    /// A cluster whose members run with --follow continuously copies another cluster, its source.
    /// Use it to migrate from etcd, or as a standby.
    #[command(subcommand)]
    Follow(follow::Follow),
    /// Verify the checksums in a stopped member's data directory.
    Verify(verify::Verify),
    /// Print a completion script for a shell.
    Completions(completions::Completions),
    /// Print the man page.
    Man,
    /// Show the version.
    Version,
}

const USAGE: &str = "\
holdfast [FLAGS]            Start a member
       holdfast [FLAGS] COMMAND    Run a command";

const MORE: &str = "\
To try Holdfast, run `holdfast dev`, and in another terminal `holdfast put greeting hello`.
`holdfast COMMAND -h` shows the main flags of a command, and `--help` all of them.";

const VARIABLES: &str = "\
Every flag of a member can also be set by an environment variable: --data-dir by HOLDFAST_DATA_DIR
or ETCD_DATA_DIR. The flags of a member:
";

/// Returns the program with all its commands.
pub(crate) fn command() -> clap::Command {
    let root = Command::augment_subcommands(ctl::command("holdfast"))
        .about("A replicated key-value store with etcd's API")
        .override_usage(USAGE)
        .after_help(MORE);
    // Each enum numbers its commands from zero.
    let names = Vec::from_iter(root.get_subcommands().map(|one| one.get_name().to_owned()));
    let root = root.mut_subcommands(|one| {
        let name = one.get_name();
        let order = names.iter().position(|other| other == name).filter(|_| name != "dev");
        let has_format = ctl::is_ours(name) || ["completions", "man"].contains(&name);
        let one = backup::archive::with_flags(one.display_order(order.map_or(0, |at| at + 1)));
        let one = map_leaves(one, &defaults::with_flag);
        if has_format { one } else { map_leaves(one, &|leaf| leaf.arg(Format::flag())) }
    });
    let commands = groups::list(&root);
    root.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{commands}{{after-help}}"
    ))
}

/// Runs a subcommand, and returns its exit code. Returns `None` if the words start a member.
pub(crate) fn run(
    words: &[OsString],
    environment: &Environment,
    out: &mut Printer<'_>,
) -> Option<Result<u8>> {
    let first = words.first()?;
    let root = member_flags::with_all(command());
    // The flags of a member count here, so that `--name get` is no command.
    let located = locate(&root, words);
    if located.path.is_empty() && located.wants_help && located.unknown.is_none() {
        return Some(print_help(words, out).map(|()| 0).map_err(Into::into));
    }
    let is_member = located.path.is_empty() && first.as_encoded_bytes().starts_with(b"-");
    (!is_member).then(|| dispatch(words, environment, out))
}

fn dispatch(words: &[OsString], environment: &Environment, out: &mut Printer<'_>) -> Result<u8> {
    let root = command();
    let defaults::Line { words, environment, program, settings } =
        &defaults::Line::new(&root, words, environment)?;
    let Some(matches) = parse(root, words, environment, ctl::is_ours, out)? else {
        return Ok(0);
    };
    if matches.subcommand_name().is_some_and(ctl::is_ours) {
        let archive = backup::archive::chosen(&matches)?;
        if archive.is_some() {
            crate::budget::tuning::configure_command();
            transport::descriptors::raise_limit();
        }
        let kept = settings.as_ref().and_then(kept::of);
        let checked = settings.as_ref().filter(|_| matches.subcommand_name() == Some("check"));
        let clients = checked.map(|file| setup::certificates_beside(&file.path));
        let host = Host {
            program,
            preset: None,
            archive: archive.as_deref(),
            kept: kept.as_deref(),
            clients: &clients.unwrap_or_default(),
        };
        return ctl::execute(&matches, environment, host, out);
    }
    if matches.subcommand_matches("backup").and_then(|it| it.subcommand_name()) == Some("revert") {
        crate::budget::tuning::configure_command();
    }
    out.chosen = Format::chosen(innermost(&matches));
    // No error, because a variable may have set it for other commands.
    if out.chosen == Some(Format::Fields) {
        note("warning: this command does not support -w fields, so it uses -w simple");
    }
    // A large store has a file for each segment.
    transport::descriptors::raise_limit();
    match Command::from_arg_matches(&matches)? {
        Command::Dev(dev) => return dev.run(out),
        Command::Setup(setup) => setup.run(out)?,
        Command::Backup(backup) => return backup.run(environment, out),
        Command::Snapshot(snapshot) => return snapshot.run(out),
        Command::Import(import) => import.run(out)?,
        Command::Recover(recover) => recover.run(settings.as_ref(), out)?,
        Command::Follow(follow) => return follow.run(out),
        Command::Verify(verify) => return verify.run(out),
        Command::Completions(completions) => completions.run(command(), out)?,
        Command::Man => man::print(command(), out)?,
        Command::Version if out.format() == Format::Json => {
            let (holdfast, etcd) = (env!("CARGO_PKG_VERSION"), settings::ETCD_VERSION);
            writeln!(out, "{}", json!({ "holdfast": holdfast, "etcd": etcd }))?;
        }
        Command::Version => settings::print_version(out)?,
    }
    Ok(0)
}

/// Prints all commands, and the flags of a member unless the words ask with `-h`.
pub(crate) fn print_help(words: &[OsString], out: &mut dyn Write) -> io::Result<()> {
    write!(out, "{}", command().render_help())?;
    if words.iter().any(|word| word == "-h") {
        return writeln!(out, "`holdfast --help` shows the flags of a member.");
    }
    writeln!(out, "\n{VARIABLES}")?;
    settings::print_help(out)
}

/// Returns the commands that have no subcommands, each with all words of its name.
pub(crate) fn leaves(root: &clap::Command) -> Vec<(String, &clap::Command)> {
    let below = |inner| {
        let name = clap::Command::get_name(inner);
        match leaves(inner) {
            leaves if leaves.is_empty() => vec![(name.to_owned(), inner)],
            leaves => {
                leaves.into_iter().map(|(own, leaf)| (format!("{name} {own}"), leaf)).collect()
            }
        }
    };
    root.get_subcommands().flat_map(below).collect()
}
