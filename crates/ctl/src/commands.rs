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
    /// Run a transaction from the standard input.
    ///
    /// The input has three parts, each ended by an empty line: comparisons such as
    /// `mod("key") > "0"`, the commands to run if all hold, and those to run otherwise. Comparisons
    /// take `value`, `version`, `create`, `mod` or `lease`; commands are `get`, `put` and `del`.
    Txn(txn::Txn),
    /// Print changes of keys as they happen.
    ///
    /// If a member is lost, the watch continues on another one, and misses or repeats no change.
    Watch(watch::Watch),
    /// Show which revisions changed keys, also keys that no longer exist.
    History(history::History),
    /// Compare keys at an earlier moment with the present ones.
    Diff(diff::Diff),
    /// Take back the changes of some revisions, by ordinary writes.
    ///
    /// Each key returns to its state before they changed it. A key that another revision has
    /// changed since is named and left alone. Otherwise, it works like `revert`.
    Undo(undo::Undo),
    /// Put keys back to an earlier moment, by ordinary writes.
    ///
    /// It is not atomic. A key that somebody changes meanwhile is left alone and named, and the
    /// command then fails. Keys with a lease, users and roles stay as they are.
    Revert(revert::Revert),
    /// Write keys and their values as JSON lines.
    Dump(dump::Dump),
    /// Put the keys of `dump`, `etcdctl get -w json` or `consul kv export`. No key is deleted.
    Load(load::Load),
    /// Grant, renew and revoke leases.
    #[command(subcommand)]
    Lease(lease::Lease),
    /// Drop the history before a revision.
    #[command(visible_alias = "compaction")]
    Compact(keys::Compact),
    /// Show all members of the cluster, and which one leads.
    ///
    /// Fails if a member in --endpoints does not answer. The other members follow these.
    /// A terminal gets fewer columns, unless -w is given. For a verdict, use `check`.
    Status(status::Status),
    /// Check quorum, data, backups, certificates, space, memory, clocks and versions.
    ///
    /// Each finding comes with a remedy. The exit status is 1 if a check has failed. With
    /// --settings, it also reads the newest backup. A note says what could not be tested.
    Check(check::Check),
    /// Show which prefixes fill the store.
    Usage(usage::Usage),
    /// List, add and remove members.
    #[command(subcommand)]
    Member(member::Member),
    /// Hand the leadership to another member.
    MoveLeader(member::MoveLeader),
    /// Check single members.
    #[command(subcommand)]
    Endpoint(endpoint::Endpoint),
    /// List and disarm alarms.
    #[command(subcommand)]
    Alarm(alarm::Alarm),
    /// Defragment members of etcd. Members of Holdfast report success and do nothing.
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
        return Err(exit(BAD_FEATURE, "this command has no table: use -w simple, json or fields"));
    }
    if out.chosen == Some(Format::Fields) && command.lacks_fields() {
        return Err(exit(BAD_FEATURE, "this command has no fields: use -w simple or json"));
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
