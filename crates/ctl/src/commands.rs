//! The commands, and what each of them needs before it runs.

mod alarm;
mod approval;
mod auth;
mod check;
mod diff;
mod dump;
mod endpoint;
mod findings;
mod history;
mod keys;
mod lease;
mod load;
mod member;
mod repository;
mod revert;
mod role;
mod status;
mod survey;
mod txn;
mod undo;
mod usage;
mod user;
mod watch;

use anyhow::Result;
use checks::ClientCertificate;
use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches, Subcommand};
use etcd_api::Refusal;
use settings::Environment;
use tonic::Status;

use crate::arguments::{OUTPUT, innermost, map_leaves};
use crate::client::{Client, Preset, block_on};
use crate::failure::{BAD_CONNECTION, BAD_FEATURE, exit, with_code};
use crate::flags::Calling;
use crate::output::{Format, Printer};
use crate::past::{Archive, Invocation};

pub use member::{leader, members};
pub use repository::{BackupReport, KeptSettings, MemberProbes};
pub use survey::newest;

/// The program that runs a command.
pub struct Host<'h> {
    /// What users type before the command.
    pub program: &'h str,
    /// The members to call, if the program knows them.
    pub preset: Option<Preset>,
    /// The backups or the snapshot file that the command line names.
    pub archive: Option<&'h dyn Archive>,
    /// The settings with which `check` tries to read the backups.
    pub kept: Option<&'h dyn KeptSettings>,
    /// The certificates of clients, whose expiry `check` reports.
    pub clients: &'h [ClientCertificate],
}

#[derive(Subcommand)]
enum Command {
    /// Read a key, or a range of keys.
    Get(keys::Get),
    /// Write a key.
    Put(keys::Put),
    /// Delete a key, or a range of keys.
    Del(keys::Del),
    /// Run a transaction that is read from standard input.
    ///
    /// The input has three parts, each followed by an empty line: the comparisons, such as
    /// `mod("key") > "0"`; the commands to run if all comparisons are true; and the commands to run
    /// otherwise. A comparison tests `value`, `version`, `create`, `mod` or `lease`. The commands
    /// are `get`, `put` and `del`.
    Txn(txn::Txn),
    /// Print changes of keys as they happen.
    ///
    /// If the member fails, the watch continues on another member. No change is missed or repeated.
    Watch(watch::Watch),
    /// Show which revisions changed or deleted keys.
    ///
    /// Start here after an accidental deletion. If the history contains deletions, the last line is
    /// a command that undoes the largest recent one.
    History(history::History),
    /// Show how keys have changed since a revision or a point in time.
    Diff(diff::Diff),
    /// Undo the changes of some revisions, and keep all other changes.
    ///
    /// Each key that those revisions changed gets its previous state back. A key that a later
    /// revision has changed again is skipped and reported. The command shows its plan and asks
    /// first. Like `revert`, it uses ordinary writes while the cluster keeps running.
    Undo(undo::Undo),
    /// Roll keys back to a revision or a point in time.
    ///
    /// This is point-in-time recovery for selected keys, while the cluster keeps running. The
    /// command shows its plan and asks first. It uses ordinary writes, so it is not atomic. If a
    /// client changes a key meanwhile, that key is skipped and reported, and the command fails.
    /// Users, roles and keys with a lease are never changed.
    Revert(revert::Revert),
    /// Export keys and their values as JSON lines.
    Dump(dump::Dump),
    /// Import keys from a file.
    ///
    /// The file is the output of `dump`, `etcdctl get -w json` or `consul kv export`. No key is
    /// deleted.
    Load(load::Load),
    /// Grant, renew and revoke leases.
    #[command(subcommand)]
    Lease(lease::Lease),
    /// Delete the history before a revision.
    #[command(visible_alias = "compaction")]
    Compact(keys::Compact),
    /// Show all members, and which one is the leader.
    ///
    /// The members in --endpoints come first, and the command fails if one of them does not answer.
    /// On a terminal, the table has fewer columns unless you give -w. To find out whether the
    /// cluster is healthy, use `check`.
    Status(status::Status),
    /// Check the cluster's health, and show a remedy for each problem.
    ///
    /// The checks cover quorum, data consistency, backups, certificates, disk space, memory, clocks
    /// and versions. The exit status is 1 if a check fails. A `note` says what could not be tested.
    ///
    /// With --settings, the command also tests that those settings can restore the newest backup.
    /// With the `admin` directory of `holdfast setup`, it also reports client certificates that
    /// expire soon.
    Check(check::Check),
    /// Show which prefixes use the most space.
    Usage(usage::Usage),
    /// List, add and remove members.
    #[command(subcommand)]
    Member(member::Member),
    /// Transfer the leadership to another member.
    MoveLeader(member::MoveLeader),
    /// Show the health, status or hash of individual members.
    #[command(subcommand)]
    Endpoint(endpoint::Endpoint),
    /// List and disarm alarms.
    #[command(subcommand)]
    Alarm(alarm::Alarm),
    /// Defragment etcd members (Holdfast does not need it).
    ///
    /// Holdfast members report success and do nothing, so existing maintenance scripts keep
    /// working.
    Defrag(endpoint::Members),
    /// Manage users.
    #[command(subcommand)]
    User(user::User),
    /// Manage roles and their permissions.
    #[command(subcommand)]
    Role(role::Role),
    /// Turn authentication on or off.
    #[command(subcommand)]
    Auth(auth::Auth),
}

/// Returns a program with all commands of this crate.
#[must_use]
pub fn command(program: &str) -> clap::Command {
    let calling = Calling::augment_args(clap::Command::new(""))
        .mut_arg("endpoints", |flag| flag.action(ArgAction::Append));
    let hex = Arg::new("hex")
        .long("hex")
        .action(ArgAction::SetTrue)
        .help("Print keys, values and IDs as hexadecimal numbers")
        .help_heading(OUTPUT);
    let root = Command::augment_subcommands(clap::Command::new("holdfast"))
        .bin_name(program)
        .about("Read and change the keys, members and users of a cluster")
        .subcommand_required(true)
        .arg_required_else_help(true)
        .disable_help_subcommand(true);
    map_leaves(root, &|leaf| leaf.args([&Format::flag(), &hex]).args(calling.get_arguments()))
}

/// Returns whether a subcommand belongs to this crate.
#[must_use]
pub fn is_ours(name: &str) -> bool {
    Command::has_subcommand(name)
}

/// Runs the command that `matches` names, and returns its exit code.
///
/// # Errors
///
/// If it fails.
pub fn execute(
    matches: &ArgMatches,
    environment: &Environment,
    Host { program, preset, archive, kept, clients }: Host<'_>,
    out: &mut Printer<'_>,
) -> Result<u8> {
    let command = Command::from_arg_matches(matches)?;
    let flags = innermost(matches);
    out.chosen = Format::chosen(flags);
    out.is_hex = flags.get_flag("hex");
    if out.chosen == Some(Format::Table) && !command.takes_table() {
        return Err(exit(
            BAD_FEATURE,
            "this command does not support -w table: use -w simple, json or fields",
        ));
    }
    if out.chosen == Some(Format::Fields) && command.lacks_fields() {
        return Err(exit(
            BAD_FEATURE,
            "this command does not support -w fields: use -w simple or json",
        ));
    }
    let invocation = Invocation::new(program, flags, environment, archive);
    let client = &mut Client::new(Calling::from_arg_matches(flags)?, preset)?;
    let done = block_on(async {
        if let Some(archive) = archive {
            archive.connect(client).await;
        }
        match command {
            Command::Get(get) => get.run(client, archive, out).await?,
            Command::Put(put) => put.run(client, out).await?,
            Command::Del(del) => del.run(client, out).await?,
            Command::Txn(txn) => txn.run(client, out).await?,
            Command::Watch(watch) => watch.run(client, environment, out).await?,
            Command::History(history) => history.run(client, &invocation, out).await?,
            Command::Diff(diff) => diff.run(client, archive, out).await?,
            Command::Undo(undo) => undo.run(client, &invocation, out).await?,
            Command::Revert(revert) => revert.run(client, &invocation, out).await?,
            Command::Dump(dump) => dump.run(client, archive, out).await?,
            Command::Load(load) => load.run(client, &invocation, out).await?,
            Command::Lease(lease) => lease.run(client, out).await?,
            Command::Compact(compact) => compact.run(client, out).await?,
            Command::Status(status) => return status.run(client, out).await,
            Command::Check(check) => return check.run(client, kept, clients, out).await,
            Command::Usage(usage) => usage.run(client, archive, out).await?,
            Command::Member(member) => member.run(client, out).await?,
            Command::MoveLeader(to) => to.run(client, out).await?,
            Command::Endpoint(endpoint) => return endpoint.run(client, out).await,
            Command::Alarm(alarm) => alarm.run(client, out).await?,
            Command::Defrag(members) => return members.defragment(client, out).await,
            Command::User(user) => user.run(client, out).await?,
            Command::Role(role) => role.run(client, out).await?,
            Command::Auth(auth) => auth.run(client, out).await?,
        }
        Ok(0)
    });
    // etcdctl logs in while it connects.
    let is_of_login = |status: &Status| {
        [Refusal::AuthFailed.text(), Refusal::NoPasswordUser.text()].contains(&status.message())
    };
    done.map_err(|error| match error.downcast_ref().is_some_and(is_of_login) {
        true => with_code(BAD_CONNECTION)(error),
        false => error,
    })
}

impl Command {
    fn lacks_fields(&self) -> bool {
        use Command::{Check, Diff, Dump, History, Load, Revert, Undo};
        matches!(self, Check(_) | History(_) | Diff(_) | Undo(_) | Revert(_) | Dump(_) | Load(_))
    }

    /// Returns whether the command has a table, or prints its text instead as in etcdctl.
    fn takes_table(&self) -> bool {
        matches!(
            self,
            Command::Status(_)
                | Command::Usage(_)
                | Command::History(_)
                | Command::Endpoint(_)
                | Command::Member(member::Member::List { .. })
                | Command::Compact(_)
                | Command::Defrag(_)
                | Command::Auth(auth::Auth::Enable { .. } | auth::Auth::Disable)
        )
    }
}
