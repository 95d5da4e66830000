//! A member with its disk in memory and ticks of one millisecond.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use disk::{Disk, SimDisk};
use member::peer::{Incarnations, Local};
use member::{Driver, Handle, Identity, Shared};
use raft::{MemberId, Membership};
use replica::{Bootstrap, EXECUTED_KEYS_MAX, Options, Replica};
use settings::{self, AuthConfig, Config, Loaded, Timing};
use store::MemberAttributes;

use crate::Admission;
use crate::authentication::Authenticator;
use crate::counters::Metrics;

pub(super) const CLUSTER: u64 = 0xc1;
pub(super) const MEMBER: u64 = 1;

/// The operator's token.
pub(super) const OPERATOR: &str = "a token that nobody guesses";

/// A member that runs until the test's runtime ends.
pub(super) struct Member {
    pub(super) handle: Handle,
    pub(super) metrics: Arc<Metrics>,
    authenticator: Arc<Authenticator>,
}

impl Member {
    /// Starts the only member of a cluster, and waits until it leads.
    pub(super) async fn alone() -> Member {
        let member = Member::start(Membership::of_voters([MemberId(MEMBER)]), 20_000_000);
        while member.handle.read_index().await.is_err() {}
        member
    }

    /// Starts the only member of a cluster, with the given quota.
    pub(super) async fn with_quota(quota_bytes: u64) -> Member {
        let member = Member::start(Membership::of_voters([MemberId(MEMBER)]), quota_bytes);
        while member.handle.read_index().await.is_err() {}
        member
    }

    /// Starts one of two voters. The other one never runs.
    pub(super) fn without_leader() -> Member {
        Member::start(Membership::of_voters([MemberId(MEMBER), MemberId(2)]), 0)
    }

    /// Starts a learner whose only voter never runs.
    pub(super) fn learner() -> Member {
        let ids = |id| [MemberId(id)].into();
        let membership =
            Membership::from_parts(ids(2), Default::default(), ids(MEMBER), Default::default());
        Member::start(membership.unwrap(), 0)
    }

    /// Starts a member that was added to a cluster and waits for its first snapshot.
    pub(super) fn joining() -> Member {
        Member::begin(Bootstrap::Joining { cluster_id: CLUSTER }, 0)
    }

    /// Returns the checks of this member's services.
    pub(super) fn admission(&self) -> Admission {
        Admission::new(
            self.handle.clone(),
            Arc::clone(&self.authenticator),
            None,
            crate::CatchUp::start(self.handle.clone(), false),
            super::LIMITS.request_bytes_max,
        )
    }

    fn start(membership: Membership, quota_bytes: u64) -> Member {
        let attributes = |id: u64| MemberAttributes {
            name: format!("m{id}"),
            peer_urls: vec![format!("http://127.0.0.1:{id}")],
            ..MemberAttributes::default()
        };
        let members: BTreeMap<u64, MemberAttributes> =
            membership.members().iter().map(|id| (id.0, attributes(id.0))).collect();
        Member::begin(
            Bootstrap::NewCluster { cluster_id: CLUSTER, membership, members },
            quota_bytes,
        )
    }

    fn begin(bootstrap: Bootstrap, quota_bytes: u64) -> Member {
        let config = default_config();
        let timing = Timing {
            heartbeat: Duration::from_millis(1),
            election: Duration::from_millis(10),
            ..config.timing
        };
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let options = options(quota_bytes);
        disk.create_dir(&options.dir).unwrap();
        let incarnations = Incarnations::begin(disk.clone(), &options.dir).unwrap();
        let advertised = vec![settings::Url::parse(&format!("http://127.0.0.1:{MEMBER}")).unwrap()];
        let address = member::Address::read(disk.clone(), &options.dir, advertised, false).unwrap();
        let replica = Replica::create(disk, options, bootstrap).unwrap();
        let identity = Identity {
            cluster_id: CLUSTER,
            member_id: MEMBER,
            election_timeout: timing.election,
            quota_bytes,
        };
        let metrics = Arc::new(member::Metrics::new(&config));
        let shared = Arc::new(Shared::new(identity, &replica, address));
        let local = Local::new(
            shared.clone(),
            replica.snapshot_store(),
            incarnations,
            None,
            metrics.clone(),
        );
        let driver = Driver::new(replica, shared.clone(), local, metrics.clone(), timing).unwrap();
        tokio::spawn(driver.run());
        let metrics = Arc::new(Metrics::new(&config, metrics));
        Member { handle: Handle::new(shared), metrics, authenticator: authenticator(&config) }
    }
}

fn authenticator(config: &Config) -> Arc<Authenticator> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), OPERATOR).unwrap();
    let config = AuthConfig {
        // The lowest cost.
        bcrypt_cost: 4,
        names_from_certificates: true,
        operator_token_file: Some(file.path().to_owned()),
        protects_membership: false,
        ..config.auth.clone()
    };
    Arc::new(Authenticator::new(&config, CLUSTER).unwrap())
}

fn default_config() -> Config {
    match settings::load(&[], &BTreeMap::new()).unwrap() {
        Loaded::Member(config, _) => *config,
        Loaded::Help | Loaded::Version => panic!("no arguments were given"),
    }
}

fn options(quota_bytes: u64) -> Options {
    let mut core = raft::Config::new(MemberId(MEMBER), 7);
    core.election_ticks = 10;
    core.heartbeat_ticks = 1;
    Options {
        dir: PathBuf::from("/member"),
        core,
        tick_millis: 1,
        segment_bytes: 1 << 20,
        snapshot_log_bytes_min: 1 << 20,
        storage: replica::StorageOptions::new(None, usize::MAX, 1),
        request_ticks_max: 5_000,
        executed_keys_max: EXECUTED_KEYS_MAX,
        command_bytes_max: 1 << 20,
        quota_bytes: (quota_bytes != 0).then_some(quota_bytes),
        strict_reconfiguration: true,
        learners_max: 1,
        checks: replica::CheckOptions::default(),
    }
}
