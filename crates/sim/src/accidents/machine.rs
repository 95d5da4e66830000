//! A machine with its data and its process. Its position among the machines is its address.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use disk::{Disk, SimDisk, Survivors};
use mvcc::KeyRange;
use raft::{MemberId, RoleKind};
use replica::{
    CheckOptions, Event, Identity, Options, Outgoing, Published, Replica, StorageOptions,
};
use store::MemberAttributes;

use crate::rng::Random;

/// What a snapshot of a machine contains.
pub(super) struct Data {
    pub(super) disk: SimDisk,
    pub(super) identity: Identity,
    pub(super) incarnation: u64,
    /// The incarnation in which it first met each peer.
    pub(super) met: BTreeMap<u64, u64>,
    /// Whether its own flags have founded it.
    pub(super) is_founder: bool,
}

pub(super) struct Process {
    pub(super) replica: Replica,
    /// The addresses of callers that are not among its members.
    pub(super) introduced: BTreeMap<u64, usize>,
    /// The keys that it has shown, in the order of their revisions, and the digest of that state.
    pub(super) keys: Vec<u64>,
    pub(super) digest: Option<u64>,
    /// The step at which it has started.
    pub(super) since: u64,
}

#[derive(Default)]
pub(super) struct Machine {
    pub(super) data: Option<Data>,
    pub(super) process: Option<Process>,
    /// The keys that its next process must have.
    pub(super) owed: Vec<u64>,
}

impl Data {
    pub(super) fn empty_disk(seed: u64) -> SimDisk {
        let disk = SimDisk::new(seed);
        disk.create_dir(Path::new("/member")).expect("the disk has no faults");
        disk.sync_dir(Path::new("/")).expect("the disk has no faults");
        disk
    }

    pub(super) fn image(&self) -> Data {
        let disk = self.disk.fork();
        disk.crash(Survivors::EACH[0]);
        Data { disk, met: self.met.clone(), ..*self }
    }
}

/// Draws the settings of all members. Small limits make logs short, so that snapshots are sent.
pub(super) fn draw_options(random: &mut Random) -> Options {
    let mut core = raft::Config::new(MemberId(1), 0);
    core.election_ticks = 10;
    core.heartbeat_ticks = 1;
    core.catch_up_entries = random.weighted(&[(2, 0), (1, 20), (1, u64::MAX)]);
    core.catch_up_bytes = 8 << 10;
    Options {
        dir: "/member".into(),
        core,
        tick_millis: 100,
        segment_bytes: 64 << 10,
        snapshot_log_bytes_min: random.weighted(&[(2, 300), (1, 2000), (1, 1 << 20)]),
        storage: StorageOptions::new(None, usize::MAX, 100),
        request_ticks_max: 50,
        executed_keys_max: 1000,
        command_bytes_max: 4096,
        quota_bytes: None,
        strict_reconfiguration: false,
        learners_max: 2,
        checks: CheckOptions::default(),
    }
}

pub(super) fn attributes(at: usize) -> MemberAttributes {
    MemberAttributes { peer_urls: vec![at.to_string()], ..MemberAttributes::default() }
}

/// Returns the keys in the order of their revisions.
pub(super) fn keys_of(published: &Published) -> Vec<u64> {
    let all = published.view.iter_at(KeyRange::all(), published.view.revision());
    let number = |key: &[u8]| u64::from_le_bytes(key.try_into().expect("keys are numbers"));
    let keys = all.expect("now can be read").map(|it| (it.mod_revision(), number(it.key())));
    BTreeMap::from_iter(keys).into_values().collect()
}

impl Process {
    pub(super) fn published(&self) -> Arc<Published> {
        self.replica.published()
    }

    pub(super) fn leads(&self) -> bool {
        self.published().role == RoleKind::Leader
    }

    /// Returns the addresses of its peers.
    pub(super) fn peers(&self) -> BTreeMap<u64, usize> {
        let mut peers = self.introduced.clone();
        for (id, known) in self.published().members.iter() {
            peers.extend(
                known.peer_urls.iter().filter_map(|url| Some((*id, url.parse::<usize>().ok()?))),
            );
        }
        peers.remove(&self.replica.identity().member_id);
        peers
    }

    /// Does all that is due, and returns the messages.
    pub(super) fn turn(&mut self) -> Result<Vec<Outgoing>, replica::Fault> {
        let mut messages = Vec::new();
        loop {
            let output = self.replica.flush()?;
            messages.extend(output.messages);
            if output.jobs.is_empty() && !self.replica.needs_sync() {
                return Ok(messages);
            }
            output.jobs.into_iter().for_each(|job| self.replica.feed(Event::Finished(job.run())));
            self.replica.sync()?;
        }
    }
}
