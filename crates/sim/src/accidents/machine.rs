//! A machine with its data and its process. Its position among the machines is its address.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use disk::{Disk, SimDisk, Survivors};
use mvcc::KeyRange;
use raft::{MemberId, RoleKind};
use replica::handshake::KnownDisks;
use replica::{
    AddressFacts, CheckOptions, Event, Identity, Options, Outgoing, Published, Replica,
    StorageOptions,
};
use store::MemberAttributes;

use crate::rng::Random;

/// What a snapshot of a machine contains.
pub(super) struct Data {
    pub(super) disk: SimDisk,
    pub(super) identity: Identity,
    pub(super) disks: KnownDisks,
    /// Whether its own flags have founded it.
    pub(super) is_founder: bool,
    /// Whether a peer has ever called it.
    pub(super) was_called: bool,
    /// For the oracles: the disk from which it has first got a message of each member.
    pub(super) heard: BTreeMap<u64, u64>,
    pub(super) past: Past,
}

/// What only the oracles know about a disk.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Past {
    /// The number of keys with which it was restored.
    pub(super) restored_len: usize,
    /// Whether it is a copy that was taken earlier.
    pub(super) is_copy: bool,
    /// Whether it has served for long enough to know all that its peers know about recoveries.
    pub(super) is_established: bool,
    /// The step of the last write that it must remember.
    pub(super) written_at: Option<u64>,
}

pub(super) struct Process {
    pub(super) replica: Replica,
    pub(super) facts: AddressFacts,
    /// The addresses of callers that are not among its members.
    pub(super) introduced: BTreeMap<u64, usize>,
    /// The keys that it has shown, in the order of their revisions, and the digest of that state.
    pub(super) keys: Vec<u64>,
    pub(super) digest: Option<u64>,
    /// The step at which it has started.
    pub(super) since: u64,
    /// The step since which it can have heard of all recoveries that concern it: its start, the end
    /// of its stop for one, or its first meeting with a disk that one has given up.
    pub(super) listens_since: u64,
    /// The step since which it has known a leader without a break.
    pub(super) has_leader_since: Option<u64>,
    /// Whether it has known a leader since its start.
    pub(super) has_had_leader: bool,
    /// The steps at which it has shown a key that was proposed just before.
    pub(super) writes: Vec<u64>,
    /// Whether its replica has said that it was removed.
    pub(super) is_removed: bool,
}

/// The version of Holdfast on a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Release {
    #[default]
    Current,
    /// 0.4.0, which exchanges no profiles, and so knows nothing about recoveries.
    Previous,
}

/// What a machine's flags tell it to do if it has no data.
#[derive(Clone, Debug, Default)]
pub(super) enum Flags {
    /// To join, which fails because its ID is in use.
    #[default]
    Existing,
    /// To bootstrap a cluster with the members at these addresses.
    New { addresses: Vec<usize>, token: u64 },
}

#[derive(Default)]
pub(super) struct Machine {
    pub(super) data: Option<Data>,
    /// Its volume, while that is not mounted.
    pub(super) unmounted: Option<Data>,
    pub(super) process: Option<Process>,
    /// The keys that its next process must have.
    pub(super) owed: Vec<u64>,
    pub(super) flags: Flags,
    pub(super) release: Release,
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
        let past = Past { is_copy: true, ..self.past };
        Data { disk, disks: self.disks.clone(), heard: self.heard.clone(), past, ..*self }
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

/// Returns whether two members have one history: the keys of one continue those of the other.
pub(super) fn are_compatible(one: &[u64], other: &[u64]) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

impl Process {
    pub(super) fn new(replica: Replica, keys: Vec<u64>, was_called: bool, now: u64) -> Process {
        Process {
            replica,
            facts: AddressFacts { was_called, ..AddressFacts::default() },
            introduced: BTreeMap::new(),
            keys,
            digest: None,
            since: now,
            listens_since: now,
            has_leader_since: None,
            has_had_leader: false,
            writes: Vec::new(),
            is_removed: false,
        }
    }

    pub(super) fn published(&self) -> Arc<Published> {
        self.replica.published()
    }

    pub(super) fn leads(&self) -> bool {
        self.published().role == RoleKind::Leader
    }

    /// Returns the addresses in its member list.
    pub(super) fn listed(&self) -> BTreeMap<u64, usize> {
        let address = |known: &MemberAttributes| known.peer_urls.first()?.parse().ok();
        let published = self.published();
        published.members.iter().filter_map(|(id, known)| Some((*id, address(known)?))).collect()
    }

    /// Returns the addresses of its peers.
    pub(super) fn peers(&self) -> BTreeMap<u64, usize> {
        let published = self.published();
        let mut peers = self.introduced.clone();
        peers.retain(|id, _| !published.removed.contains(id));
        peers.extend(self.listed());
        peers.remove(&self.replica.identity().member_id);
        peers
    }

    /// Does all that is due, and returns the messages.
    pub(super) fn turn(&mut self) -> Result<Vec<Outgoing>, replica::Fault> {
        let mut messages = Vec::new();
        loop {
            let output = self.replica.flush()?;
            messages.extend(output.messages);
            self.is_removed |= output.removed;
            if output.jobs.is_empty() && !self.replica.needs_sync() {
                return Ok(messages);
            }
            output.jobs.into_iter().for_each(|job| self.replica.feed(Event::Finished(job.run())));
            self.replica.sync()?;
        }
    }
}
