//! Settings of a member, from flags, environment variables, or a configuration file.
//!
//! The table of flags (`table`) drives the command line, the environment, the configuration file,
//! the help, and the suggestions for misspelt names. [`load`] parses the values, checks that they
//! are consistent, and returns a typed [`Config`].
//!
//! Names and defaults are etcd's. A flag of etcd that has no meaning here is accepted, and the log
//! says why it has no effect. It is refused if ignoring it would do something else than the user
//! asked for. Flags that no version of etcd since 3.4 has are refused with the nearest known name.
//!
//! Precedence is etcd's too: the command line wins over the environment, which wins over the
//! default; a configuration file replaces both. `HOLDFAST_…` variables win over `ETCD_…`. Unlike in
//! etcd, a variable that the command line overrides causes a warning, not an error.

mod allow_list;
mod arguments;
mod auth;
mod backup;
mod build;
mod checks;
mod comment;
mod comparison;
mod document;
mod duration;
mod environment;
mod error;
mod escape;
mod features;
mod file;
pub mod flag;
mod follow;
mod help;
mod initial_cluster;
mod location;
mod nearest;
mod notice;
pub mod secret;
mod settings_file;
mod sources;
mod storage;
mod table;
mod threads;
mod url;
mod values;

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

pub use allow_list::AllowList;
pub use auth::{AuthConfig, JWT_ALGORITHMS, JwtOptions, TokenKind};
pub use backup::{
    BackupConfig, BucketLookup, CredentialSource, RepositoryConfig, Retention, S3Options,
};
pub use comment::comments_in;
pub use comparison::ComparisonConfig;
pub use duration::{parse_duration, parse_long_duration};
pub use environment::Environment;
pub use error::ConfigError;
pub use features::FeatureGates;
pub use follow::FollowConfig;
pub use help::{ETCD_VERSION, print_help, print_version};
pub use location::Location;
pub use notice::{Notice, Weight};
pub use settings_file::{SETTINGS_FILE_NAME, SettingsFile};
pub use storage::{
    CATCH_UP_ENTRIES_DEFAULT, Durability, QUOTA_BYTES_DEFAULT, StorageConfig, StorageFormat,
};
pub use threads::ClientThreads;
pub use url::{Scheme, Url, UrlError, joined};

pub use table::{GROUPS, Group, REPOSITORY_FLAGS};

pub use escape::{escaped, escaped_path};
pub use initial_cluster::{InitialCluster, InitialClusterError};
pub use values::{Origin, Settings};

/// The settings of a member.
#[derive(Clone, Debug)]
pub struct Config {
    /// Name of the member, for people. Not empty.
    pub name: String,
    /// Data directory. Created if it does not exist.
    pub data_dir: PathBuf,
    /// Directory of the log, if it is not inside `data_dir`.
    pub wal_dir: Option<PathBuf>,
    /// Addresses to listen on, and addresses to advertise.
    pub urls: MemberUrls,
    /// How the member finds its cluster, and which membership changes it allows.
    pub cluster: ClusterConfig,
    /// The cluster that this one follows, if any.
    pub follow: Option<FollowConfig>,
    /// Where and how the cluster is backed up; `None` if it is not.
    pub backup: Option<BackupConfig>,
    /// Heartbeat interval and election timeout.
    pub timing: Timing,
    /// Limits on clients and data.
    pub limits: Limits,
    /// Threads that serve clients.
    pub client_threads: ClientThreads,
    /// Settings of log and snapshot files.
    pub storage: StorageConfig,
    /// How members compare their data.
    pub comparison: ComparisonConfig,
    /// TLS for clients.
    pub client_tls: TlsConfig,
    /// TLS for other members.
    pub peer_tls: TlsConfig,
    /// TLS versions, cipher suites, and validity of generated certificates.
    pub tls_policy: TlsPolicy,
    /// Hosts and origins that HTTP clients may use.
    pub security: HttpSecurity,
    /// Tokens and passwords of users.
    pub auth: AuthConfig,
    /// Whether client URLs serve the JSON gateway.
    pub json_gateway: bool,
    /// Whether client URLs serve the live page.
    pub ui: bool,
    /// History that is compacted automatically.
    pub auto_compaction: AutoCompaction,
    /// Interval of progress notifications for idle watches that asked for them.
    pub watch_progress_interval: Duration,
    /// Durations above which an operation is logged as slow.
    pub warnings: WarningThresholds,
    /// Level, format and outputs of the log.
    pub log: LogConfig,
    /// Detail of `/metrics`.
    pub metrics: MetricsDetail,
    /// Export of tracing spans; `None` if it is off.
    pub spans: Option<SpansConfig>,
    /// etcd's feature gates, shown in `/metrics`.
    pub features: FeatureGates,
}

/// Addresses to listen on, and addresses to advertise. Each list is sorted.
#[derive(Clone, Debug)]
pub struct MemberUrls {
    /// Addresses to listen on for other members; never empty.
    pub listen_peer: Vec<Url>,
    /// Addresses to listen on for clients; never empty.
    pub listen_client: Vec<Url>,
    /// Addresses to listen on for HTTP without gRPC. If not empty, `listen_client` serves only
    /// gRPC.
    pub listen_client_http: Vec<Url>,
    /// Additional addresses that serve metrics and health pages.
    pub listen_metrics: Vec<Url>,
    /// Addresses at which other members reach this one; never empty.
    pub advertise_peer: Vec<Url>,
    /// Addresses at which clients reach this member; never empty.
    pub advertise_client: Vec<Url>,
    /// Options of the listening sockets.
    pub sockets: SocketOptions,
}

/// Options of listening sockets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketOptions {
    /// `SO_REUSEPORT`: several processes may listen on the same port.
    pub reuse_port: bool,
}

/// How a member finds its cluster, and which membership changes it allows.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The initial members from `--initial-cluster`. They include this member, unless `start` is
    /// [`ClusterStart::Join`]. A member with data uses its stored membership instead.
    pub initial: InitialCluster,
    /// What a member without data does at its first start.
    pub start: ClusterStart,
    /// Token that is hashed into the IDs of the cluster and its initial members.
    pub token: String,
    /// Start as the only member of a new cluster, with the data of the old one.
    pub force_new: bool,
    /// Refuse membership changes that could cost the cluster its quorum.
    pub strict_reconfiguration: bool,
    /// After a start, serve no data before catching up, even if there is no leader.
    pub requires_catch_up: bool,
    /// Maximum number of learners.
    pub learners_max: usize,
    /// Where discovery was asked for, if it was. A member without data must refuse that.
    pub discovery: Option<String>,
}

impl ClusterConfig {
    /// Checks that a member without data can start with these settings.
    ///
    /// # Errors
    ///
    /// If it is to discover its cluster.
    pub fn check_first_start(&self) -> Result<(), ConfigError> {
        match self.discovery.clone() {
            Some(origin) => Err(ConfigError::Refused { origin, advice: table::NO_DISCOVERY }),
            None => Ok(()),
        }
    }
}

/// What a member without data does at its first start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterStart {
    /// Bootstraps a new cluster together with the other initial members.
    New,
    /// Starts as a member that was already added to a running cluster, whose members answer at the
    /// addresses in `initial`.
    Existing,
    /// Asks these peer addresses (`host:port`) for admission until it is admitted.
    Join(Vec<String>),
}

/// Heartbeat interval and election timeout, and what depends on clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Interval between heartbeats of a leader. One tick of Raft has the same length.
    pub heartbeat: Duration,
    /// Longest time without a leader before an election starts. At least five heartbeats, at most
    /// 50 s.
    pub election: Duration,
    /// Whether a starting member waits less than an election timeout before its first election.
    pub hurry_first_election: bool,
    /// Whether a leader serves linearizable reads from a lease.
    pub leader_lease_reads: bool,
}

impl Timing {
    /// Time without ticks, in ticks, above which they count as late. The next tick is always due
    /// within one; the other leaves room for small delays.
    pub const LATE_TICKS: u32 = 2;

    /// Returns the election timeout in heartbeats, rounded down like in etcd.
    #[must_use]
    pub fn election_ticks(&self) -> u32 {
        let ticks = self.election.as_millis() / self.heartbeat.as_millis();
        u32::try_from(ticks).expect("at most 50000 milliseconds by the checks")
    }

    /// Returns how many heartbeats a follower must miss before it campaigns. With the random part,
    /// some followers wait up to twice as long. The result is half of the election timeout, so that
    /// a silent leader is replaced within the timeout, but at least the five heartbeats that etcd
    /// requires.
    #[must_use]
    pub fn silent_ticks(&self) -> u32 {
        const LEAST: u32 = 5;
        (self.election_ticks() / 2).max(LEAST)
    }

    /// Returns the margin between a leader's lease and the time for which followers refuse votes,
    /// in ticks. Half of that time makes up for clocks that differ by a tenth, for ticks of other
    /// members that are longer, and for ticks that are a little late.
    #[must_use]
    pub fn lease_drift_ticks(&self) -> u32 {
        self.silent_ticks().div_ceil(2)
    }
}

/// Limits on clients and data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of live data in bytes; `u64::MAX` for no limit.
    pub quota_bytes: u64,
    /// Maximum number of operations in one branch of a transaction.
    pub txn_ops: usize,
    /// Maximum size of a request in bytes, without gRPC's framing.
    pub request_bytes: usize,
    /// Maximum number of concurrent streams per client connection.
    pub concurrent_streams: u32,
    /// Idle time after which a client is pinged; `None` for never.
    pub keepalive_interval: Option<Duration>,
    /// Time that a client has to answer a ping; `None` for no limit.
    pub keepalive_timeout: Option<Duration>,
}

/// TLS for clients, or for other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsConfig {
    /// Certificate to present, with its key.
    pub identity: Option<CertificateFiles>,
    /// Certificate to present on outgoing connections, if different.
    pub client_identity: Option<CertificateFiles>,
    /// CA certificates that verify the other end.
    pub trusted_ca: Option<PathBuf>,
    /// Certificate revocation list.
    pub revoked: Option<PathBuf>,
    /// Whether incoming connections must present a client certificate.
    pub require_client_certificate: bool,
    /// Accepted common names of the other end's certificate; any if empty.
    pub allowed_names: Vec<String>,
    /// Accepted host names in the other end's certificate; any if empty.
    pub allowed_hostnames: Vec<String>,
    /// Whether to generate a self-signed certificate if `identity` is not set.
    pub auto: bool,
}

/// A certificate and its key, as PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// Certificate, followed by its intermediate certificates.
    pub certificate: PathBuf,
    /// Private key of the certificate.
    pub key: PathBuf,
}

/// TLS versions, cipher suites, and validity of generated certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsPolicy {
    /// Allowed TLS 1.2 cipher suites, by their Go or IANA names. If empty, all safe ones.
    pub cipher_suites: Vec<String>,
    /// Oldest allowed version.
    pub version_min: TlsVersion,
    /// Newest allowed version.
    pub version_max: TlsVersion,
    /// Validity of generated certificates in years; at least 1.
    pub self_signed_years: u32,
}

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// 1.2.
    V12,
    /// 1.3.
    V13,
}

impl fmt::Display for TlsVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            TlsVersion::V12 => "TLS1.2",
            TlsVersion::V13 => "TLS1.3",
        })
    }
}

/// Hosts and origins that HTTP clients may use. gRPC is not affected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpSecurity {
    /// Accepted `Host` headers of plaintext HTTP requests, without the port. Not checked with TLS.
    pub host_whitelist: AllowList,
    /// Accepted `Origin` headers, which get a CORS header in the answer.
    pub cors: AllowList,
}

/// History that the leader compacts automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoCompaction {
    /// Nothing is compacted.
    Off,
    /// Revisions older than this are compacted.
    Periodic(Duration),
    /// All but this many latest revisions are compacted.
    Revisions(u64),
}

/// Durations above which an operation is logged as slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WarningThresholds {
    /// Limit for applying a command.
    pub apply: Duration,
    /// Limit for a unary RPC.
    pub unary_request: Duration,
}

/// Level, format and outputs of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// Minimum level.
    pub level: LogLevel,
    /// Format of a line.
    pub format: LogFormat,
    /// Destinations of log lines; never empty.
    pub outputs: Vec<LogOutput>,
}

/// Minimum level that is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    /// Details for debugging.
    Debug,
    /// Normal events, such as starts and leader changes.
    Info,
    /// Problems that may need attention.
    Warn,
    /// Failures of operations or of the process.
    Error,
}

/// Format of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Columns, easier to read for people.
    Console,
}

/// Destination of log lines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogOutput {
    /// Standard error.
    Stderr,
    /// Standard output.
    Stdout,
    /// A file, to which lines are appended.
    File(PathBuf),
}

/// Detail of `/metrics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsDetail {
    /// Everything that dashboards and alerts need.
    Basic,
    /// The same, with histograms of RPC durations.
    Extensive,
}

/// Export of tracing spans over OTLP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpansConfig {
    /// Address of the collector, as `host:port`.
    pub address: String,
    /// Service name of the spans.
    pub service_name: String,
    /// Instance ID of this member within the service; `None` to leave it out.
    pub instance_id: Option<String>,
    /// Sampled calls per million, from 0 to 1 000 000. Applies only where the caller has not
    /// decided.
    pub sampled_per_million: u32,
}

/// Result of reading the command line.
#[derive(Debug)]
pub enum Loaded {
    /// `--help` was given.
    Help,
    /// `--version` was given.
    Version,
    /// Settings of a member, and notices to log once the log is open.
    Member(Box<Config>, Vec<Notice>),
}

/// Reads the settings of a member from command line arguments (without the program's name) and from
/// the environment.
///
/// # Errors
///
/// If a value is invalid, the configuration file cannot be used, or settings contradict each other.
pub fn load(arguments: &[OsString], environment: &Environment) -> Result<Loaded, ConfigError> {
    let parsed = arguments::parse(arguments, table::GROUPS)?;
    if parsed.wants_help {
        return Ok(Loaded::Help);
    }
    let mut notices = Vec::new();
    let mut settings = Settings::new(table::GROUPS);
    for (flag, value) in &parsed.flags {
        settings.set(flag, value, Origin::Arguments)?;
    }
    if let Some(word) = parsed.words.into_iter().next() {
        return Err(ConfigError::NotAFlag(word.to_string_lossy().into_owned()));
    }
    if parsed.wants_version {
        return Ok(Loaded::Version);
    }
    let settings = sources::complete(settings, environment, &mut notices)?;
    let config = build::config(&settings, &mut notices)?;
    checks::check(&config, &settings, &mut notices)?;
    Ok(Loaded::Member(Box::new(config), notices))
}

#[cfg(test)]
mod hostile;
#[cfg(test)]
mod tests;
