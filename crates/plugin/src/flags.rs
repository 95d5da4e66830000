//! The command line.

mod adopt;
mod connection;
mod rotate;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args, Parser, Subcommand, ValueEnum};

use crate::moment::{self, Moment};

pub(crate) use adopt::Adopt;
pub(crate) use connection::Connection;
pub(crate) use rotate::Rotate;

/// Inspects and operates Holdfast clusters on Kubernetes
#[derive(Debug, Parser)]
#[command(name = "kubectl-raft", bin_name = "kubectl raft", version)]
pub(crate) struct Flags {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[command(flatten)]
    pub(crate) connection: Connection,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show a cluster with its members, backups and next steps, or list all clusters
    ///
    /// Exits with 0 if the cluster is healthy, 1 if it is not, and 2 if it does not exist.
    Status(Status),
    /// Check Kubernetes, the operator and the clusters, and report each problem with its remedy
    ///
    /// Exits with 1 if a check fails. Warnings do not change the exit code.
    #[command(override_usage = "kubectl raft check [OPTIONS] [NAME]\n       \
                                kubectl raft check [OPTIONS] --pre")]
    Check(Check),
    /// Run a `holdfast` client command against a cluster, such as: ctl demo -- get --prefix /a
    Ctl(Ctl),
    /// Save the client certificate, and print the environment variables for etcdctl and holdfast
    Env(Env),
    /// Show the key prefixes that use the most space
    Top(Top),
    /// Serve a cluster's live web page on this machine
    Ui(Ui),
    /// Make another member the leader
    Lead(Lead),
    /// Restart one member, or do a rolling restart of all members, without losing the quorum
    Restart(Restart),
    /// Replace one member: delete its volume, and copy the data from the other members to a new one
    Replace(Replace),
    /// Hibernate a cluster: stop all members, and keep their volumes
    Sleep(Change),
    /// Start the members of a hibernated cluster
    Wake(Wake),
    /// Stop the operator from changing a cluster; the members keep serving
    Pause(Change),
    /// Let the operator change a paused cluster again
    Resume(Change),
    /// Rotate the credentials of a RaftUser
    Rotate(Rotate),
    /// Take a named backup now, and keep it for a number of days
    Backup(Backup),
    /// Show the time ranges for point-in-time recovery, and the named backups
    ///
    /// Named backups that have no RaftBackup, as after the loss of a namespace, are listed with the
    /// status NoObject. The leader lists them, so that needs the same permissions as `ctl`.
    Backups(Backups),
    /// Restore a point in time or a named backup into a new cluster, beside this one
    Restore(Restore),
    /// Revert keys of a running cluster to an earlier point in time
    ///
    /// Shows what would change, and asks for confirmation. The keys are reverted by ordinary
    /// writes, in several revisions, so the cluster needs a leader. If it has none, see `recover`.
    Revert(Revert),
    /// Recover a cluster that has permanently lost a majority of its members
    ///
    /// Continues from the newest survivor or from the backups. Shows what would be lost, and asks
    /// for confirmation.
    Recover(Recover),
    /// Move the data and the clients of an etcd StatefulSet to a new cluster
    ///
    /// Checks etcd, copies its data, and asks for confirmation. Then it points etcd's Services to
    /// the new cluster, and stops etcd. Clients keep their addresses, passwords, revisions and
    /// leases. If the command is interrupted, run it again.
    Adopt(Adopt),
    /// Collect objects, events and logs in one archive, without the contents of Secrets
    Report(Report),
    /// Install the script for shell completion of `kubectl raft`
    Completion(Completion),
    /// Show the versions of the plugin, the operator and Kubernetes
    Version(Version),
}

/// Reads a name, also in the form that `-o name` prints.
fn cluster_name(text: &str) -> Result<String, std::convert::Infallible> {
    let kinds = ["raft", "raftcluster", "raftclusters"];
    let is_ours = |kind: &str| kinds.contains(&kind.split('.').next().unwrap_or_default());
    Ok(text.split_once('/').filter(|(kind, _)| is_ours(kind)).map_or(text, |it| it.1).to_owned())
}

/// Format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Json,
    Yaml,
    Name,
    Wide,
}

/// Format of output that lists no objects.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum DataFormat {
    Json,
    Yaml,
}

impl From<DataFormat> for Format {
    fn from(format: DataFormat) -> Format {
        match format {
            DataFormat::Json => Format::Json,
            DataFormat::Yaml => Format::Yaml,
        }
    }
}

/// Format of an object that a command has changed or created.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum ObjectFormat {
    Json,
    Yaml,
    Name,
}

impl From<ObjectFormat> for Format {
    fn from(format: ObjectFormat) -> Format {
        match format {
            ObjectFormat::Json => Format::Json,
            ObjectFormat::Yaml => Format::Yaml,
            ObjectFormat::Name => Format::Name,
        }
    }
}

/// How long a command waits for the operator.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Waiting {
    /// Wait until the operation is finished; --wait=false returns at once
    #[arg(long, default_value_t = true, action = ArgAction::Set, value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) wait: bool,
    /// How long to wait
    #[arg(long, default_value = "10m", value_name = "DURATION", value_parser = moment::limit)]
    pub(crate) timeout: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct Status {
    /// Name of the RaftCluster (default: list all)
    #[arg(value_parser = cluster_name)]
    pub(crate) name: Option<String>,
    /// List the clusters of all namespaces
    #[arg(short = 'A', long, conflicts_with = "name")]
    pub(crate) all_namespaces: bool,
    /// List only clusters with these labels, such as team=shop
    #[arg(short = 'l', long, conflicts_with = "name")]
    pub(crate) selector: Option<String>,
    /// Print the list without its headings
    #[arg(long, conflicts_with = "name")]
    pub(crate) no_headers: bool,
    /// Keep printing changes
    #[arg(short, long, conflicts_with = "wait")]
    pub(crate) watch: bool,
    /// Wait until the cluster is healthy
    #[arg(long)]
    pub(crate) wait: bool,
    /// How long to wait
    #[arg(long, default_value = "10m", value_name = "DURATION", value_parser = moment::limit)]
    #[arg(requires = "wait")]
    pub(crate) timeout: Duration,
    /// Output format
    #[arg(short, long)]
    pub(crate) output: Option<Format>,
}

#[derive(Debug, Args)]
pub(crate) struct Check {
    /// Name of the RaftCluster (default: all in the namespace)
    #[arg(value_parser = cluster_name)]
    pub(crate) name: Option<String>,
    /// Check the clusters of all namespaces
    #[arg(short = 'A', long, conflicts_with = "name")]
    pub(crate) all_namespaces: bool,
    /// Check whether the operator can be installed
    #[arg(long, conflicts_with_all = ["name", "all_namespaces"])]
    pub(crate) pre: bool,
    /// Output format
    #[arg(short, long)]
    pub(crate) output: Option<DataFormat>,
}

/// The cluster to call, and as whom.
#[derive(Debug, Args)]
pub(crate) struct Caller {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Act as the client in this Secret or in this entry of spec.clients, with that user's
    /// permissions instead of the operator's
    #[arg(long)]
    pub(crate) secret: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Ctl {
    #[command(flatten)]
    pub(crate) caller: Caller,
    /// Call only this member
    #[arg(long)]
    pub(crate) member: Option<String>,
    /// The command and its arguments; `-- --help` lists the commands
    #[arg(trailing_var_arg = true, required = true, value_name = "COMMAND")]
    pub(crate) arguments: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Env {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Secret with the client certificate (default: that of the cluster)
    #[arg(long)]
    pub(crate) secret: Option<String>,
    /// Directory for the certificate and its key (default: a new temporary one)
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) dir: Option<PathBuf>,
    /// Local port that you forward to the cluster
    #[arg(long, default_value_t = 2379, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) port: u16,
}

#[derive(Debug, Args)]
pub(crate) struct Top {
    #[command(flatten)]
    pub(crate) caller: Caller,
    /// Show only keys with this prefix
    #[arg(long)]
    pub(crate) prefix: Option<OsString>,
    /// Output format
    #[arg(short, long, value_parser = ["json"])]
    pub(crate) output: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Ui {
    #[command(flatten)]
    pub(crate) caller: Caller,
    /// Show the page of this member (default: any that answers)
    #[arg(long)]
    pub(crate) member: Option<String>,
    /// Local port (default: a free one)
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    pub(crate) port: u16,
}

#[derive(Debug, Args)]
pub(crate) struct Lead {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Pod or ordinal of the new leader (default: any other member that has caught up)
    pub(crate) member: Option<String>,
}

/// A change of a cluster's specification.
#[derive(Debug, Args)]
pub(crate) struct Change {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
    /// Print the RaftCluster in this format
    #[arg(short, long)]
    pub(crate) output: Option<ObjectFormat>,
}

#[derive(Debug, Args)]
pub(crate) struct Restart {
    #[command(flatten)]
    pub(crate) change: Change,
    /// Pod or ordinal of the member (default: all)
    pub(crate) member: Option<String>,
    /// Allow restarting a cluster of one member, which is unavailable meanwhile
    #[arg(long)]
    pub(crate) accept_downtime: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Replace {
    #[command(flatten)]
    pub(crate) change: Change,
    /// Pod or ordinal of the member
    pub(crate) member: String,
    /// Cancel a replacement that the operator has not started yet
    #[arg(long)]
    pub(crate) cancel: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Wake {
    #[command(flatten)]
    pub(crate) change: Change,
    /// Number of members (default: as many as before)
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) replicas: Option<u32>,
}

#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Name of the RaftBackup (default: the cluster's name and the time)
    pub(crate) backup: Option<String>,
    /// How long the backup is kept
    #[arg(long, default_value = "30d", value_name = "DAYS", value_parser = moment::days)]
    pub(crate) keep: u32,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
    /// Print the RaftBackup in this format
    #[arg(short, long)]
    pub(crate) output: Option<ObjectFormat>,
}

#[derive(Debug, Args)]
pub(crate) struct Backups {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Output format
    #[arg(short, long)]
    pub(crate) output: Option<Format>,
}

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// Name of the RaftCluster whose backups are restored
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Name of the new RaftCluster
    pub(crate) new: String,
    /// Point in time to restore: 2026-12-18T03:00:00Z, a local time like 03:00, or 15m for 15
    /// minutes ago (default: the latest)
    #[arg(long, group = "state", value_name = "TIME", value_parser = Moment::parse)]
    #[arg(visible_alias = "time")]
    pub(crate) at: Option<Moment>,
    /// Revision to restore
    #[arg(long, group = "state", value_parser = clap::value_parser!(i64).range(1..))]
    pub(crate) revision: Option<i64>,
    /// Named backup to restore, as `kubectl raft backups` lists it
    #[arg(long, group = "state")]
    pub(crate) backup: Option<String>,
    /// ID of the lineage to restore, if unrelated clusters have backed up under this name (default:
    /// the cluster's own)
    #[arg(long, value_name = "ID")]
    pub(crate) history: Option<String>,
    /// If backup files are missing or damaged, restore the last intact point in time before the
    /// requested one
    #[arg(long)]
    pub(crate) accept_loss: bool,
    /// Number of members (default: as many as the original has)
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) replicas: Option<u32>,
    /// Print the manifest of the new cluster, and create nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
    /// Print the new RaftCluster in this format
    #[arg(short, long)]
    pub(crate) output: Option<ObjectFormat>,
}

/// The approval of a proposal.
#[derive(Debug, Args)]
pub(crate) struct Approval {
    /// Approve without asking, if the proposal has this ID
    #[arg(long, value_name = "ID")]
    pub(crate) yes: Option<String>,
    /// How long to wait for the proposal, and again for the result
    #[arg(long, default_value = "15m", value_name = "DURATION", value_parser = moment::limit)]
    pub(crate) timeout: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct Revert {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Point in time to revert to: 2026-12-18T03:00:00Z, a local time like 03:00, or 15m for 15
    /// minutes ago (default: continue the revert that is already requested)
    #[arg(long, group = "state", value_name = "TIME", value_parser = Moment::parse)]
    #[arg(visible_alias = "time")]
    pub(crate) to: Option<Moment>,
    /// Revision to revert to
    #[arg(long, group = "state", value_parser = clap::value_parser!(i64).range(1..))]
    pub(crate) revision: Option<i64>,
    /// Revert only keys with this prefix (default: all keys)
    #[arg(long, requires = "state", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) prefix: Option<String>,
    /// If the cluster stores the objects of another Kubernetes, revert only this namespace;
    /// --prefix is then the API server's --etcd-prefix (default: /registry/)
    #[arg(long, requires = "state", value_name = "NAME")]
    pub(crate) kubernetes_namespace: Option<String>,
    /// Revert only keys that were deleted, changed or created (default: all three, or deleted with
    /// --kubernetes-namespace)
    #[arg(long, requires = "state", value_name = "CHANGES", value_delimiter = ',')]
    #[arg(value_parser = ["deleted", "changed", "created"])]
    pub(crate) only: Vec<String>,
    /// If backup files are missing or damaged, propose the last intact point in time before the
    /// requested one
    #[arg(long, requires = "state")]
    pub(crate) accept_loss: bool,
    /// Cancel the revert that is already requested
    #[arg(long, conflicts_with_all = ["state", "yes"])]
    pub(crate) cancel: bool,
    #[command(flatten)]
    pub(crate) approval: Approval,
}

#[derive(Debug, Args)]
pub(crate) struct Recover {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Declare a member permanently lost; it must never start again with its data, or there can be
    /// a split brain. Can be repeated
    #[arg(long, value_name = "MEMBER", value_delimiter = ',')]
    pub(crate) lost: Vec<String>,
    #[command(flatten)]
    pub(crate) approval: Approval,
}

#[derive(Debug, Args)]
pub(crate) struct Report {
    /// Name of the RaftCluster
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Path of the archive, or - for standard output (default: NAME-report-TIME.tar.gz)
    #[arg(short, long)]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct Completion {
    /// Directory in PATH for the script (default: that of the plugin)
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct Version {
    /// Show only the version of the plugin
    #[arg(long)]
    pub(crate) client: bool,
    /// Output format
    #[arg(short, long)]
    pub(crate) output: Option<DataFormat>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_after_the_dashes_belong_to_the_members_command() {
        let line = "kubectl-raft --user a ctl demo -n shop -- get --user b -n";
        let flags = Flags::try_parse_from(line.split(' ')).unwrap();
        let Command::Ctl(ctl) = flags.command else { panic!("{flags:?}") };
        assert_eq!(ctl.arguments, ["get", "--user", "b", "-n"]);
        let Connection { user, namespace, .. } = flags.connection;
        assert_eq!((user.as_deref(), namespace.as_deref()), (Some("a"), Some("shop")));
    }

    #[test]
    fn name_may_have_the_kind_before_it() {
        assert_eq!(cluster_name("raftcluster.raft.holdfast.dev/demo").unwrap(), "demo");
        assert_eq!(cluster_name("pod/demo").unwrap(), "pod/demo");
    }

    #[test]
    fn approval_needs_an_id_and_a_prefix_is_never_empty() {
        for line in ["recover demo --yes", "revert demo --to 1m --prefix=", "revert d --prefix=a"] {
            let words = ["kubectl-raft"].into_iter().chain(line.split(' '));
            assert!(Flags::try_parse_from(words).is_err(), "{line}");
        }
    }
}
