//! Opens the data of a member, or creates it on the first start.

mod contradictions;
mod conversion;
mod join;
mod objections;
pub(crate) mod restoration;
mod restored;

use std::env;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use backup::lost::LostBackups;
use datadir::start::{Start, decide};
use datadir::{DataDir, DataDirError, MemberIds};
use disk::{Disk, PinnedDisk, RealDisk};
use etcd_api::holdfast::FormResponse;
use etcd_api::holdfast::admission_server::AdmissionServer;
use member::peer::{Dialer, Host, Incarnations};
use member::{Address, random};
use raft::ReadConfirmation;
use replica::{CheckOptions, EXECUTED_KEYS_MAX, Options, Replica, StorageFormat, StorageOptions};
use settings::{CATCH_UP_ENTRIES_DEFAULT, ClusterStart, Config, Durability, StorageConfig, Url};
use tls::TlsFactory;
use tokio::sync::watch;
use tracing::{info, warn};
use transport::addresses::{self, client_listeners};
use transport::pages::Pages;
use transport::{Routes, Shards};

use crate::budget::{self, guard::Guard};
use crate::metrics_page::Metrics;
use crate::recovery::{self, force_flag};
use crate::{admission, layout};
use join::{NewMember, new_member};

pub(crate) use contradictions::warn_of_absent_members;
pub(crate) use conversion::convert_restore_of_etcd;
pub(crate) use join::known_peers;

/// Time that calls in progress have to finish when a listener closes.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Extra size of a command over the largest client request, for the command's own framing.
const COMMAND_OVERHEAD_BYTES: usize = 512 << 10;

/// The state of a member, and the disk that it is on.
pub(crate) struct Opened {
    pub(crate) replica: Replica,
    pub(crate) incarnations: Incarnations,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) guard: Option<Guard>,
}

/// Opens the state of this member, or creates it on the first start.
pub(crate) async fn open(
    config: &Config,
    tls: &TlsFactory,
    pages: &Arc<Pages>,
    metrics: &Metrics,
    host: &Host,
    backups: &LostBackups,
) -> Result<Opened> {
    let data_dir = layout::data_dir_of(config);
    layout::open(&data_dir)?;
    let dir = data_dir.member();
    loop {
        match decide(&data_dir.inspect(read_member(&dir)?)?) {
            Start::Open(member) => return open_existing(config, &data_dir, tls, member).await,
            Start::Create => return create(config, &data_dir, tls, pages, metrics, host).await,
            Start::Recover(member, recovery) => {
                let options = options(config, &dir, member.member_id);
                recovery::carry_out(config, backups, options, member, &recovery).await?;
                data_dir.remove_decision()?;
            }
            Start::Retire(member) => {
                let retired = data_dir.retire_member();
                retired.context("cannot move the data of the lost cluster aside")?;
                let cluster = format!("{:x}", member.cluster_id);
                warn!(cluster, "left the lost cluster, its data is kept aside");
            }
            Start::DiscardDecision => data_dir.remove_decision()?,
            Start::Refuse => {
                let data_dir = config.data_dir.clone();
                return Err(DataDirError::UnfinishedRestore { data_dir }.into());
            }
        }
    }
}

/// Returns the member in a member's directory, if one was created there.
fn read_member(dir: &Path) -> Result<Option<MemberIds>> {
    let disk = RealDisk::new();
    if disk.is_missing(dir) || !Replica::exists(&disk, dir)? {
        return Ok(None);
    }
    let replica::Identity { cluster_id, member_id } = Replica::read_identity(&disk, dir)?;
    Ok(Some(MemberIds { cluster_id, member_id }))
}

/// Opens the member that the directory holds. `--force-new-cluster` may replace it first.
async fn open_existing(
    config: &Config,
    data_dir: &DataDir,
    tls: &TlsFactory,
    member: MemberIds,
) -> Result<Opened> {
    data_dir.prepare().map_err(layout::explained)?;
    let dir = data_dir.member();
    let options = options(config, &dir, member.member_id);
    if config.cluster.force_new {
        force_flag::apply(config, &Dialer::new(tls.peer_client()), options.clone()).await?;
    }
    let identity = Replica::read_identity(&RealDisk::new(), &dir)?;
    info!(
        member = format!("{:x}", identity.member_id),
        cluster = format!("{:x}", identity.cluster_id),
        "opened existing data"
    );

    let disk = own_disk(config)?;
    let incarnations = Incarnations::resume(disk.clone(), &dir)?;
    let guard = Guard::start();
    let replica = Replica::open(disk.clone(), options)?;
    let replica = contradictions::check(config, replica)?;
    data_dir.end_restore()?;
    if let Err(error) = data_dir.clean_up_replacement() {
        warn!(%error, "cannot remove the files of an interrupted recovery: delete `member.new`");
    }
    record_start(config, data_dir)?;

    if let Some(damage) = replica.damage() {
        warn!(damage, "newest snapshot is damaged, recovered from an older one and the log");
    }
    if let Some(promise) = replica.earlier_promise() {
        let millis = promise.as_millis();
        info!(millis, "delaying votes after the start: a leader may still rely on a read lease");
    }
    Ok(Opened { replica, incarnations, disk, guard })
}

/// Creates a member in a directory that holds none.
async fn create(
    config: &Config,
    data_dir: &DataDir,
    tls: &TlsFactory,
    pages: &Arc<Pages>,
    metrics: &Metrics,
    host: &Host,
) -> Result<Opened> {
    data_dir.prepare().map_err(layout::explained)?;
    let dir = data_dir.member();
    // Before the peers are asked, whose refusal would hide this cause.
    Replica::check_unused(&RealDisk::new(), &dir)?;
    config.cluster.check_first_start()?;
    host.set_new();
    let NewMember { member_id, bootstrap, order } =
        create_member(config, tls, host, pages, metrics).await?;
    info!(member = format!("{member_id:x}"), ?bootstrap, "created new member");

    let disk = own_disk(config)?;
    let incarnations = Incarnations::begin(disk.clone(), &dir)?;
    let mut replica = Replica::create(disk.clone(), options(config, &dir, member_id), bootstrap)?;
    record_start(config, data_dir)?;

    if let Some(order) = order {
        let cluster_id = replica.status().cluster_id;
        // The caller may be gone.
        drop(order.send(Ok(FormResponse { cluster_id, member_id })));
    } else {
        // The founder of a cluster that has grown may have lost its disk, and kept its flags.
        replica.await_calls();
    }
    Ok(Opened { replica, incarnations, disk, guard: None })
}

/// Records what later starts need to know about this one.
fn record_start(config: &Config, data_dir: &DataDir) -> Result<()> {
    // A member must start on a full disk.
    if let Err(error) = data_dir.claim_log() {
        warn!(%error, "cannot write `owner` in --wal-dir: a copy of this member could use its log");
    }
    force_flag::record(config)
}

/// Returns the disk for the running member. It finds no file once the directory of the member or of
/// its log is deleted, because a restore or another member may then use the same path.
fn own_disk(config: &Config) -> Result<Arc<dyn Disk>> {
    let disk = match config.storage.durability {
        Durability::Synced => RealDisk::new(),
        Durability::Unsafe => RealDisk::unsynced(),
    };
    let dir = layout::member_dir(&config.data_dir);
    let log = dir.join("wal");
    disk.create_dir(&log)?;
    Ok(Arc::new(PinnedDisk::new(disk, &[&dir, &log])?))
}

/// Returns what this process knows about its address at its start.
pub(crate) fn own_address(config: &Config, disk: Arc<dyn Disk>) -> Result<Address> {
    let advertised = config.urls.advertise_peer.clone();
    // Kubernetes sets both variables in each container, and the operator uses `--join`.
    let pod = env::var_os("KUBERNETES_SERVICE_HOST").and(env::var("HOSTNAME").ok());
    let has_name = |url: &Url| url.host().split('.').next() == pod.as_deref();
    let is_pod =
        matches!(config.cluster.start, ClusterStart::Join(_)) && advertised.iter().all(has_name);
    Ok(Address::read(disk, &layout::member_dir(&config.data_dir), advertised, is_pod)?)
}

/// Determines the identity of a new member. While a joining member waits for admission, it serves
/// the admission API and the health pages at its client addresses.
async fn create_member(
    config: &Config,
    tls: &TlsFactory,
    host: &Host,
    pages: &Arc<Pages>,
    metrics: &Metrics,
) -> Result<NewMember> {
    let peer_tls = tls.peer_client();
    if !matches!(config.cluster.start, ClusterStart::Join(_)) {
        return new_member(config, peer_tls.as_ref(), host, None).await;
    }
    let (awaiting, orders) = admission::awaiting(LostBackups::new(config));
    let routes = |_| Routes::new().add_service(AdmissionServer::new(awaiting.clone()));
    let mut server = transport::serve(transport::Plan {
        listeners: transport::bind(&client_listeners(&config.urls)).await?,
        shards: Arc::new(Shards::here()),
        routes: &routes,
        pages: pages.clone(),
        tls: tls.client_server(),
        metrics: Arc::clone(&metrics.clients),
        options: addresses::options(config, transport::Memory::new(&budget::plan(config))),
        spans: None,
        opened: watch::channel(true).1,
    });
    let member = new_member(config, peer_tls.as_ref(), host, Some(orders)).await?;
    server.close().await;
    // In the background, because the `Form` call is answered only when the state is on disk.
    tokio::spawn(server.shutdown(CLOSE_TIMEOUT));
    Ok(member)
}

fn options(config: &Config, dir: &Path, member_id: u64) -> Options {
    let tick_millis = u32::try_from(config.timing.heartbeat.as_millis()).unwrap_or(u32::MAX);
    let mut core = raft::Config::new(raft::MemberId(member_id), random::random());
    core.election_ticks = config.timing.silent_ticks();
    core.heartbeat_ticks = 1;
    if config.timing.leader_lease_reads {
        let drift_ticks = config.timing.lease_drift_ticks();
        core.read_confirmation = ReadConfirmation::LeaderLease { drift_ticks };
    }
    let command_bytes_max = config.limits.request_bytes + COMMAND_OVERHEAD_BYTES;
    let seconds_ticks = |seconds: u32| (seconds * 1000).div_ceil(tick_millis);
    let mut options = Options {
        dir: dir.to_owned(),
        request_ticks_max: seconds_ticks(5) + 2 * config.timing.election_ticks(),
        core,
        tick_millis,
        segment_bytes: segment_bytes(command_bytes_max),
        snapshot_log_bytes_min: config.storage.snapshot_log_bytes_min,
        storage: storage(config, tick_millis),
        executed_keys_max: EXECUTED_KEYS_MAX,
        command_bytes_max,
        quota_bytes: Some(config.limits.quota_bytes).filter(|bytes| *bytes > 0),
        strict_reconfiguration: config.cluster.strict_reconfiguration,
        learners_max: config.cluster.learners_max,
        checks: CheckOptions {
            full: config.comparison.interval.unwrap_or(CheckOptions::default().full),
            enforces: config.comparison.enforces,
            raises_alarm: config.comparison.interval.is_some(),
            ..CheckOptions::default()
        },
    };
    options.follow_plan(&budget::plan(config));
    options.core.catch_up_entries =
        catch_up_entries(&config.storage, &options.storage, options.core.catch_up_bytes);
    options
}

/// Returns the number of entries that the log keeps before a checkpoint.
///
/// By default, checkpoints that are far apart free no entries. The replica then frees them when all
/// members have them.
fn catch_up_entries(config: &StorageConfig, storage: &StorageOptions, memory_bytes: usize) -> u64 {
    let between = config.snapshot_log_bytes_min.min(storage.segment_bytes);
    match config.catch_up_entries {
        CATCH_UP_ENTRIES_DEFAULT if memory_bytes as u64 <= between => u64::MAX,
        given => given,
    }
}

fn storage(config: &Config, tick_millis: u32) -> StorageOptions {
    let format = config.storage.format.map(|format| match format {
        settings::StorageFormat::Segments => StorageFormat::Segments,
        settings::StorageFormat::Snapshots => StorageFormat::Snapshots,
    });
    StorageOptions::new(format, usize::MAX, tick_millis)
}

/// Largest size of a preallocated log segment, in bytes. A larger command gets a segment of its
/// own.
const SEGMENT_BYTES_MAX: u64 = 128 << 20;

/// Returns the size of a log segment in bytes. Most commands are much smaller.
fn segment_bytes(command_bytes_max: usize) -> u64 {
    const MEBIBYTE: u64 = 1 << 20;
    let least = 2 * command_bytes_max as u64;
    wal::Options::SEGMENT_BYTES.max(least.next_multiple_of(MEBIBYTE)).min(SEGMENT_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_stays_across_checkpoints_unless_that_takes_more_memory_or_a_flag_limits_it() {
        let kept = |budget, catch_up_entries, snapshot_log_bytes_min| {
            let config = StorageConfig {
                format: None,
                memory_bytes: None,
                durability: Durability::Synced,
                snapshot_log_bytes_min,
                catch_up_entries,
            };
            super::catch_up_entries(&config, &StorageOptions::new(None, budget, 100), 32 << 20)
        };
        assert_eq!(kept(256 << 20, 5000, 64 << 20), u64::MAX);
        assert_eq!(kept(255 << 20, 5000, 64 << 20), 5000);
        assert_eq!(kept(256 << 20, 5000, 1 << 20), 5000);
        assert_eq!(kept(256 << 20, 6000, 64 << 20), 6000);
    }
}
