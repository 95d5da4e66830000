//! etcd's gRPC services, on top of one [`Handle`](member::Handle).
//!
//! ```text
//!  call ─► Admission: learner? leader? ─► check ─► convert ─► Handle ─► answer, encoded ─► Counted
//!                                                     │          ├─ propose    writes
//!                                                     │          ├─ read_index linearizable reads
//!                                                     │          └─ published  serializable reads
//!                                                     └─► Refusal: all codes and texts of errors
//! ```
//!
//! etcd decides what is refused, in which order, and with which code and text, because clients
//! compare these. The exceptions of this module are listed here.
//!
//! # Differences from etcd
//!
//! - An invalid number for an action, a comparison or an alarm is refused with `InvalidArgument`.
//!   etcd treats some of these as another value, and others stop its process.
//! - `MemberAdd` of a voter never endangers the quorum: the new member starts as a learner and is
//!   promoted automatically once it has caught up. Until then it is not counted, although it is
//!   listed as a voter. It serves clients only once it is a voter, and calls to it wait until then.
//!   So a member that never starts, or was added with a wrong URL, does no harm and can be removed
//!   at any time.
//! - `MemberUpdate` checks its URLs, as `MemberAdd` does.
//! - A learner answers health checks.
//! - "Not enough started members" and "too many requests" have the codes of etcd's table. etcd's
//!   server sends `Unknown` for both by mistake.
//! - If a client reads nothing of a large response for some minutes, the response is aborted. etcd
//!   keeps it in memory as long as the connection exists.
//! - Calls about the storage's files, such as defragmentation, have no effect.

mod admission;
mod answer;
mod audit;
mod auth;
mod authentication;
mod backup_files;
mod backups;
mod call;
mod catch_up;
mod cluster;
pub mod convert;
mod counters;
mod election;
mod following;
mod health;
mod inspection;
mod kv;
mod lease;
mod lock;
mod maintenance;
mod queue;
mod quorum;
mod usage;
mod watch;
mod weight;

use std::sync::Arc;
use std::time::Duration;

use backup::Backup;
use etcd_api::etcdserverpb::auth_server::AuthServer;
use etcd_api::etcdserverpb::cluster_server::ClusterServer;
use etcd_api::etcdserverpb::kv_server::KvServer;
use etcd_api::etcdserverpb::lease_server::LeaseServer;
use etcd_api::etcdserverpb::maintenance_server::MaintenanceServer;
use etcd_api::health::health_server::HealthServer;
use etcd_api::holdfast::backup_files_server::BackupFilesServer;
use etcd_api::holdfast::backups_server::BackupsServer;
use etcd_api::holdfast::following_server::FollowingServer;
use etcd_api::holdfast::usage_server::UsageServer;
use etcd_api::v3electionpb::election_server::ElectionServer;
use etcd_api::v3lockpb::lock_server::LockServer;
use settings::Config;
use transport::Routes;
use transport::addresses::GRPC_OVERHEAD_BYTES;

pub use admission::{Admission, Learner};
pub use audit::AUDIT_TARGET;
pub use auth::grant;
pub use authentication::secret::replace_exposed_secret;
pub use authentication::{Authenticator, Sender};
pub use catch_up::CatchUp;
pub use convert::range as range_of;
pub use counters::{Metrics, Outcome, RequestKind};
pub use inspection::{InspectionService, Inspector};
pub use usage::usage_of;

use auth::AuthService;
use backup_files::BackupFilesService;
use backups::BackupsService;
use cluster::ClusterService;
use election::ElectionService;
use following::FollowingService;
use health::HealthService;
use kv::KvService;
use lease::LeaseService;
use lock::LockService;
use maintenance::MaintenanceService;
use usage::UsageService;
use watch::WatchService;

/// Maximum length of a response in bytes, as in etcd.
const ANSWER_BYTES_MAX: usize = i32::MAX as usize;

/// Configured limits for requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum length of a request, in bytes (`--max-request-bytes`).
    pub request_bytes_max: usize,
    /// Maximum number of comparisons, and of operations, in a transaction (`--max-txn-ops`).
    pub txn_operations_max: usize,
    /// Whether a member can only be added or removed if enough members have started
    /// (`--strict-reconfig-check`).
    pub strict_reconfiguration: bool,
    /// Interval of progress notifications for watches (`--watch-progress-notify-interval`). Zero
    /// for etcd's default.
    pub watch_progress_interval: Duration,
}

impl Limits {
    fn of(config: &Config) -> Limits {
        Limits {
            request_bytes_max: config.limits.request_bytes,
            txn_operations_max: config.limits.txn_ops,
            strict_reconfiguration: config.cluster.strict_reconfiguration,
            watch_progress_interval: config.watch_progress_interval,
        }
    }
}

/// Creates the services of one shard. Must be called within a tokio runtime.
#[must_use]
pub fn routes(
    config: &Config,
    admission: Admission,
    backup: Option<Arc<Backup>>,
    metrics: &Arc<Metrics>,
) -> Routes {
    let limits = Limits::of(config);
    let leader = admission.clone();
    tokio::spawn(async move { leader.watch_service().await });
    let request_bytes_max = limits.request_bytes_max + GRPC_OVERHEAD_BYTES;
    let watch = WatchService::new(admission.clone(), limits, metrics);
    let auth = AuthServer::new(AuthService::new(admission.clone(), metrics));
    let lock = LockServer::new(LockService::new(admission.clone(), watch.clone(), metrics));
    let election =
        ElectionServer::new(ElectionService::new(admission.clone(), watch.clone(), metrics));
    let backup_files = BackupFilesService::new(config, admission.clone(), backup.clone(), metrics);
    let backups = BackupsServer::new(BackupsService::new(admission.clone(), backup, metrics));
    let following = FollowingServer::new(FollowingService::new(admission.clone(), metrics));
    let usage = UsageServer::new(UsageService::new(admission.clone(), metrics));
    let kv = Arc::new(KvService::new(admission.clone(), limits, Arc::clone(metrics)));
    let routes = kv.add_unary(Routes::new());
    let kv = KvServer::from_arc(kv)
        .max_decoding_message_size(request_bytes_max)
        .max_encoding_message_size(ANSWER_BYTES_MAX);
    let lease = LeaseServer::new(LeaseService::new(admission.clone(), metrics))
        .max_decoding_message_size(request_bytes_max)
        .max_encoding_message_size(ANSWER_BYTES_MAX);
    let cluster = ClusterServer::new(ClusterService::new(admission.clone(), limits, metrics))
        .max_decoding_message_size(request_bytes_max);
    let health = HealthServer::new(HealthService::new(admission.handle(), metrics));
    let maintenance =
        MaintenanceServer::new(MaintenanceService::new(admission, Arc::clone(metrics)))
            .max_decoding_message_size(request_bytes_max)
            .max_encoding_message_size(ANSWER_BYTES_MAX);
    routes
        .add_service(kv)
        .add_service(watch.into_server(request_bytes_max))
        .add_service(lease)
        .add_service(cluster)
        .add_service(maintenance)
        .add_service(auth.max_decoding_message_size(request_bytes_max))
        .add_service(lock.max_decoding_message_size(request_bytes_max))
        .add_service(election.max_decoding_message_size(request_bytes_max))
        .add_service(following.max_decoding_message_size(request_bytes_max))
        .add_service(BackupFilesServer::new(backup_files))
        .add_service(backups.max_decoding_message_size(request_bytes_max))
        .add_service(usage.max_decoding_message_size(request_bytes_max))
        .add_service(health.max_decoding_message_size(request_bytes_max))
}

#[cfg(test)]
mod tests;
