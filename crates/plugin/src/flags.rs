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

/// Shows and steers Holdfast clusters on Kubernetes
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
    /// Exits with 0 if all is well, 1 if not, and 2 if the cluster does not exist.
    Status(Status),
    /// Find what is wrong with Kubernetes, the operator and the clusters, and name the remedy
    ///
    /// Exits with 1 if a check fails. Warnings do not count.
    #[command(override_usage = "kubectl raft check [OPTIONS] [NAME]\n       \
                                kubectl raft check [OPTIONS] --pre")]
    Check(Check),
    /// Run a command of `holdfast` on a cluster, such as: ctl demo -- get --prefix /a
    Ctl(Ctl),
    /// Save the client certificate, and print the variables for etcdctl and holdfast
    Env(Env),
    /// Show the prefixes that fill the store
    Top(Top),
    /// Serve the live page of a cluster on this machine
    Ui(Ui),
    /// Make another member the leader
    Lead(Lead),
    /// Restart one member, or all of them one at a time, without losing the quorum
    Restart(Restart),
    /// Replace one member by a new one on a new volume, which copies the data from the others
    Replace(Replace),
    /// Stop all members, and keep their volumes
    Sleep(Change),
    /// Start the members of a sleeping cluster
    Wake(Wake),
    /// Stop the operator from changing a cluster; the members keep serving
    Pause(Change),
    /// Let the operator change a paused cluster again
    Resume(Change),
    /// Give a RaftUser new credentials
    Rotate(Rotate),
    /// Store a full backup now, and keep it for some days
    Backup(Backup),
    /// Show the moments that can be restored, and the named backups
    Backups(Backups),
    /// Create another cluster from the backups of this one
    Restore(Restore),
    /// Put keys of a running cluster back to an earlier moment
    ///
    /// Shows what would change, and asks. The keys are put back by ordinary writes, in several
    /// revisions, so the cluster needs a leader. Without one, see `recover`.
    Revert(Revert),
    /// Continue a cluster whose majority is lost for good
    ///
    /// Shows what would be lost, and asks.
    Recover(Recover),
    /// Move the data and the clients of an etcd StatefulSet to a new cluster
    ///
    /// Checks etcd, copies it, and asks. Then it takes over the Services, and stops etcd. Clients
    /// keep their addresses, passwords, revisions and leases. After an interruption, run it again.
    Adopt(Adopt),
    /// Collect objects, events and logs in one archive, without the contents of Secrets
    Report(Report),
    /// Install the script with which kubectl completes these commands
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
    /// Wait until it is done; --wait=false returns at once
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
    /// Wait until all is well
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
    /// Use the certificate in this Secret, or of this entry of spec.clients, and the rights of its
    /// user instead of the operator's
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
    /// Show only keys that begin with this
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
    /// Restart a cluster of one member, which serves nobody meanwhile
    #[arg(long)]
    pub(crate) accept_downtime: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Replace {
    #[command(flatten)]
    pub(crate) change: Change,
    /// Pod or ordinal of the member
    pub(crate) member: String,
    /// Withdraw a request that the operator has not carried out yet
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
    /// Name of the RaftCluster whose backups are read
    #[arg(value_parser = cluster_name)]
    pub(crate) name: String,
    /// Name of the new RaftCluster
    pub(crate) new: String,
    /// Moment to restore: 2026-12-18T03:00:00Z, a local time like 03:00, or 15m for that long ago
    /// (default: the latest)
    #[arg(long, group = "state", value_name = "TIME", value_parser = Moment::parse)]
    #[arg(visible_alias = "time")]
    pub(crate) at: Option<Moment>,
    /// Revision to restore
    #[arg(long, group = "state", value_parser = clap::value_parser!(i64).range(1..))]
    pub(crate) revision: Option<i64>,
    /// RaftBackup to restore
    #[arg(long, group = "state")]
    pub(crate) backup: Option<String>,
    /// Lineage to restore (default: the one that the cluster continues)
    #[arg(long, value_name = "ID")]
    pub(crate) history: Option<String>,
    /// Restore the last good moment before it if files are missing or damaged
    #[arg(long)]
    pub(crate) accept_loss: bool,
    /// Number of members (default: as many as the original has)
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) replicas: Option<u32>,
    /// Print the manifest of the new cluster, and create nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask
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
    /// Moment to return to: 2026-12-18T03:00:00Z, a local time like 03:00, or 15m for that long
    /// ago (default: continue the revert that was requested before)
    #[arg(long, group = "state", value_name = "TIME", value_parser = Moment::parse)]
    #[arg(visible_alias = "time")]
    pub(crate) to: Option<Moment>,
    /// Revision to return to
    #[arg(long, group = "state", value_parser = clap::value_parser!(i64).range(1..))]
    pub(crate) revision: Option<i64>,
    /// Put back only keys that begin with this (default: all keys)
    #[arg(long, requires = "state", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) prefix: Option<String>,
    /// Put back only this namespace of the Kubernetes that keeps its objects in the cluster;
    /// --prefix is then its --etcd-prefix (default: /registry/)
    #[arg(long, requires = "state", value_name = "NAME")]
    pub(crate) kubernetes_namespace: Option<String>,
    /// Put back only keys to which this has happened (default: all, or deleted for a namespace)
    #[arg(long, requires = "state", value_name = "CHANGES", value_delimiter = ',')]
    #[arg(value_parser = ["deleted", "changed", "created"])]
    pub(crate) only: Vec<String>,
    /// Propose the last good moment before it if files are missing or damaged
    #[arg(long, requires = "state")]
    pub(crate) accept_loss: bool,
    /// Withdraw the revert that was requested before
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
    /// Member whose machine is off for good, and never starts again with its data; can be repeated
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
