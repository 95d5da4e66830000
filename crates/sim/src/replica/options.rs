//! Everything that a seed determines for a cluster of whole members: settings and faults.
//!
//! Most faults are off in most runs (swarm testing). Each [`Fault`] can be switched off afterwards
//! without changing the others.

mod storage;

pub use self::storage::StorageSettings;
use std::time::Duration;

use raft::ReadConfirmation;
use replica::{CheckOptions, Options as MemberOptions};

use super::backups::Options as BackupOptions;
use crate::clock::Shape;
use crate::nemesis::{NemesisOptions, faults};
use crate::options::{CoreOptions, Delay};
use crate::rng::Random;

/// All options of a run. Times are in microseconds, probabilities in thousandths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The seed.
    pub seed: u64,
    /// Initial number of members.
    pub members: u64,
    /// Duration of the first phase, in which faults strike.
    pub duration: u64,
    /// Settings of the members.
    pub member: MemberSettings,
    /// Options of the connections between members.
    pub network: NetworkOptions,
    /// Disk options.
    pub disk: DiskOptions,
    /// Correct duration of a tick.
    pub tick: u64,
    /// How the error of clocks changes over time.
    pub clock: Shape,
    /// Maximum error of clocks.
    pub skew_max: u32,
    /// Faults that are injected.
    pub nemesis: NemesisOptions<Fault>,
    /// Options of the clients.
    pub workload: WorkloadOptions,
    /// Whether the cluster follows another one, which is simulated too.
    pub follows: bool,
    /// Options of the backups, if the cluster has some.
    pub backups: Option<BackupOptions>,
    /// Whether some forwarded commands take many election timeouts to arrive.
    pub has_stragglers: bool,
    /// Whether [`Fault::Divergence`] waits for a learner. Otherwise it seldom meets one.
    pub has_odd_learner: bool,
}

/// The features that every run of a series has. The seed draws the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subset {
    /// None.
    All,
    /// Backups.
    Backups,
    /// Disks that are cloned or put back.
    Disks,
    /// A source to follow.
    Follower,
}

/// Settings of all members: see [`MemberOptions`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberSettings {
    /// Settings of the core.
    pub core: CoreOptions,
    /// Size of a log segment.
    pub segment_bytes: u64,
    /// Minimum size of the log after which a snapshot is created.
    pub snapshot_log_bytes_min: u64,
    /// How the keys are stored.
    pub storage: StorageSettings,
    /// Ticks after which a request is given up.
    pub request_ticks_max: u32,
    /// Largest command.
    pub command_bytes_max: usize,
    /// Maximum size of the stored data.
    pub quota_bytes: Option<u64>,
    /// Whether membership changes are refused if the cluster may not survive them.
    pub strict_reconfiguration: bool,
    /// Which starts of members have leader leases, if the settings of the core have them.
    pub leases: Leases,
}

/// Which starts of members have leader leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Leases {
    /// All.
    Always,
    /// Two in three, as if an administrator changed the setting of members all the time.
    Changing,
}

/// Options of the connections.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetworkOptions {
    /// Probability that a message is lost although the connection is not broken.
    pub loss: u32,
    /// Distribution of the delay of messages.
    pub delay: Delay,
    /// Mean delay of a message.
    pub delay_mean: u64,
    /// Probability that the sender learns of a message that was not sent.
    pub told: u32,
    /// Probability that the transfer of a snapshot fails.
    pub snapshot_failures: u32,
    /// Probability that a follower learns immediately of its leader's death.
    pub deaths_heard: u32,
}

/// Options of the disks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DiskOptions {
    /// Mean duration of a sync.
    pub sync_mean: u64,
    /// Probability that a sync runs in another thread, while the member continues.
    pub beside: u32,
    /// Mean duration of a background job.
    pub job_mean: u64,
    /// Short reads and writes, per million calls.
    pub short: u64,
    /// Slow calls, per million calls.
    pub stall: u64,
    /// Probability that the death of a process is a power failure.
    pub power: u32,
    /// Size of the device's sectors.
    pub block_bytes: usize,
}

/// Options of the clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadOptions {
    /// Number of clients.
    pub clients: u64,
    /// Number of keys, shared by all clients.
    pub keys: u64,
    /// Mean time between an answer and the next request.
    pub think_mean: u64,
    /// Weights of gets, puts, swaps, requests about leases, and compactions.
    pub mix: [u32; 5],
    /// Padding of a value, in bytes.
    pub padding: usize,
    /// Probability that a client always uses the same member.
    pub pinned: u32,
    /// Probability that the sender of a request is gone before the answer arrives.
    pub forgetful: u32,
    /// Longest time to live of a lease, in seconds.
    pub ttl_max: u64,
    /// The first number of keys and leases. A restored cluster has those of its predecessor too.
    pub first: u64,
    /// Whether clients name themselves, as they must while authentication is on.
    pub logs_in: bool,
}

faults! {
    Loss "loss" 0 "Messages are lost.",
    SnapshotFailure "image-failure" 0 "Transfers of snapshots fail.",
    Short "short" 0 "Reads and writes transfer fewer bytes than requested.",
    Slow "slow" 0 "Disk calls are slow.",
    Skew "skew" 0 "Clocks are wrong.",
    Reset "reset" 6 "A connection breaks, and its messages in flight are lost.",
    Partition "partition" 8 "Some members cannot reach some others.",
    Clog "clog" 3 "A link holds back all messages for a while, and then delivers them together.",
    Crash "crash" 6 "A member's process dies.",
    EffectCrash "effect-crash" 6 "A member's process dies between two effects.",
    CallCrash "call-crash" 6 "A member loses power during a disk call.",
    Blackout "blackout" 2 "All members lose power.",
    Bounce "bounce" 2 "All members but the leader die and start again at once.",
    Pause "pause" 4 "A member's process is paused.",
    Stall "stall" 4 "A member's disk stops answering.",
    Full "full" 4 "A member's disk is full.",
    DiskError "disk-error" 4 "Disk calls of a member fail.",
    Rot "rot" 3 "A bit in a member's files flips.",
    Membership "membership" 6 "Members are added, promoted and removed.",
    Transfer "transfer" 4 "Leadership is handed over.",
    Nudge "nudge" 4 "A member is told that its leader is gone, or that it was paused.",
    Overtake "overtake" 3 "A leader is paused and cut off until another one has led for a while.",
    Users "users" 4 "Users and roles change, and authentication is turned on or off.",
    Clone "clone" 2 "A process starts elsewhere on a copy of a member's disk.",
    Rollback "rollback" 6 "A member's disk is put back to an earlier state.",
    Divergence "divergence" 1 "One member executes another command than the others.",
}

/// Probability that a cluster follows another one.
const FOLLOWERS: u32 = 100;

/// Probability that a cluster has backups.
const BACKED_UP: u32 = 100;

/// Probability that a run injects a certain class of faults.
const FAULT_CHANCE: u32 = 400;
const MILLISECOND: u64 = 1000;
const SECOND: u64 = 1_000_000;

/// Time between two quick checks.
pub(crate) const CHECK_INTERVAL: u64 = 2 * SECOND;

impl Options {
    /// Draws all options from a seed.
    #[must_use]
    pub fn draw(seed: u64) -> Options {
        Options::draw_in(seed, Subset::All)
    }

    /// Draws the options of a run that has the features of a subset.
    #[must_use]
    pub fn draw_in(seed: u64, subset: Subset) -> Options {
        let mut random = Random::of(seed, "features");
        let follows = random.chance(FOLLOWERS) || subset == Subset::Follower;
        let has_backups = random.chance(BACKED_UP) || subset == Subset::Backups;
        let may_be_calm = !follows && subset != Subset::Disks;
        let backups = has_backups.then(|| BackupOptions::draw(seed, may_be_calm));
        // The time limits of following are seconds, which would be many short ticks.
        let tick = if follows { 100 } else { random.weighted(&[(3, 100), (2, 50), (2, 20)]) };
        let mut options = match &backups {
            Some(backups) => backups.cluster(0),
            None => Options::draw_with_tick(seed, tick * MILLISECOND),
        };
        (options.follows, options.backups) = (follows, backups);
        options.has_stragglers = !follows && !has_backups && Random::of(seed, "late").chance(100);
        if follows {
            // Writes and users come from the source, whose database file is large.
            (options.workload.clients, options.workload.logs_in) = (0, true);
            options.member.core.uncommitted_bytes_max = 64 << 20;
            options.member.segment_bytes = 128 << 10;
            options.member.command_bytes_max = 512 << 10;
        }
        if subset == Subset::Disks {
            options.nemesis.weights.extend([(20, Fault::Rollback), (4, Fault::Clone)]);
            options.nemesis.weights.extend(random.chance(300).then_some((5, Fault::Divergence)));
            options.nemesis.interval /= 2;
            if random.chance(400) {
                options.members = 1;
                options.nemesis.weights.push((15, Fault::Membership));
            } else if options.members >= 3 && random.chance(300) {
                options.has_odd_learner = true;
                options.nemesis.weights.extend([(10, Fault::Membership), (20, Fault::Divergence)]);
            }
        }
        options
    }

    /// Draws the options of a cluster with this duration of a tick.
    pub(crate) fn draw_with_tick(seed: u64, tick: u64) -> Options {
        let mut random = Random::of(seed, "whole options");
        let member = MemberSettings::draw(&mut random);
        let election = u64::from(member.core.election_ticks) * tick;
        let skew_max = member.core.skew_bound();
        let mut options = Options {
            seed,
            members: random.weighted(&[(3, 1), (1, 2), (10, 3), (1, 4), (4, 5)]),
            duration: random.between(40, 80) * SECOND * tick / (100 * MILLISECOND),
            network: NetworkOptions::draw(&mut random, election),
            disk: DiskOptions::draw(&mut random, election),
            tick,
            clock: Shape::draw(&mut random),
            skew_max: u32::try_from(u64::from(random.rarely(1000)) * skew_max / 1000)
                .expect("a probability fits into its type"),
            nemesis: NemesisOptions::draw(&mut random, election, FAULT_CHANCE),
            workload: WorkloadOptions::draw(&mut random, election),
            follows: false,
            backups: None,
            has_stragglers: false,
            has_odd_learner: false,
            member,
        };
        options.workload.logs_in = options.nemesis.injects(Fault::Users);
        if options.member.core.read_confirmation != ReadConfirmation::Quorum {
            options.draw_for_leases(&mut Random::of(seed, "leases of whole members"), election);
        }
        options
    }

    /// Changes the options of half of the runs with leader leases, in which a fault of leases shows
    /// more often: clients read much, also from a leader that is cut off, and members restart fast.
    fn draw_for_leases(&mut self, random: &mut Random, election: u64) {
        self.member.leases = random.weighted(&[(1, Leases::Always), (2, Leases::Changing)]);
        if random.chance(500) {
            self.workload.mix = [4, 2, 0, 0, 0];
            self.workload.think_mean = 1 + election / 20;
            self.workload.pinned = 600;
            self.nemesis.leaders = 700;
            self.nemesis.weights.extend([(8, Fault::Partition), (4, Fault::Bounce)]);
        }
    }

    /// Returns the longest election timeout, in microseconds of a correct clock.
    #[must_use]
    pub fn election_timeout_max(&self) -> u64 {
        2 * u64::from(self.member.core.election_ticks) * self.tick
    }

    /// Returns the names of the features, each with whether this run has it.
    #[must_use]
    pub fn features(&self) -> [(&'static str, bool); 7] {
        [
            ("backups", self.backups.is_some()),
            ("following", self.follows),
            ("stragglers", self.has_stragglers),
            ("one-member", self.members == 1),
            ("large-sectors", self.disk.block_bytes > 512),
            ("format-snapshots", self.member.storage.has_snapshots()),
            ("leader-leases", self.member.core.read_confirmation != ReadConfirmation::Quorum),
        ]
    }

    /// Switches a class of faults off.
    pub fn switch_off(&mut self, fault: Fault) {
        self.nemesis.switch_off(fault);
        let zero = |other: Fault, chance: u64| if other == fault { 0 } else { chance };
        let small = |other: Fault, chance: u32| if other == fault { 0 } else { chance };
        self.network.loss = small(Fault::Loss, self.network.loss);
        self.network.snapshot_failures =
            small(Fault::SnapshotFailure, self.network.snapshot_failures);
        self.disk.short = zero(Fault::Short, self.disk.short);
        self.disk.stall = zero(Fault::Slow, self.disk.stall);
        self.skew_max = small(Fault::Skew, self.skew_max);
    }

    /// Returns the classes of faults that are on.
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        let constant = [
            (Fault::Loss, self.network.loss > 0),
            (Fault::SnapshotFailure, self.network.snapshot_failures > 0),
            (Fault::Short, self.disk.short > 0),
            (Fault::Slow, self.disk.stall > 0),
            (Fault::Skew, self.skew_max > 0),
        ];
        let is_on =
            |fault: &Fault| constant.contains(&(*fault, true)) || self.nemesis.injects(*fault);
        Fault::ALL.iter().copied().filter(is_on).collect()
    }
}

impl MemberSettings {
    fn draw(random: &mut Random) -> MemberSettings {
        let mut core = CoreOptions::draw(random);
        // Commands are longer here than in the simulation of cores.
        core.uncommitted_bytes_max = random.weighted(&[(1, 600), (1, 4000), (6, 64 << 20)]);
        MemberSettings {
            segment_bytes: random.weighted(&[(2, 16 << 10), (1, 32 << 10), (1, 128 << 10)]),
            snapshot_log_bytes_min: random.weighted(&[
                (1, 500),
                (2, 3000),
                (2, 20_000),
                (1, u64::MAX),
            ]),
            storage: StorageSettings::draw(random),
            request_ticks_max: random.weighted(&[(1, 20), (2, 60), (1, 200)]),
            quota_bytes: random.weighted(&[(4, None), (1, Some(3000)), (1, Some(10_000))]),
            command_bytes_max: 2000,
            strict_reconfiguration: random.chance(700),
            leases: Leases::Always,
            core,
        }
    }

    /// Returns the options for one start of a member, which may be its first.
    pub(crate) fn options(&self, id: u64, seed: u64, tick: u64, is_new: bool) -> MemberOptions {
        let mut core = self.core.config(raft::MemberId(id), seed);
        if self.leases == Leases::Changing && seed.is_multiple_of(3) {
            core.read_confirmation = ReadConfirmation::Quorum;
        }
        MemberOptions {
            dir: super::DIR.into(),
            core,
            tick_millis: u32::try_from(tick / MILLISECOND).expect("a tick is short"),
            segment_bytes: self.segment_bytes,
            snapshot_log_bytes_min: self.snapshot_log_bytes_min,
            storage: self.storage.options(seed, is_new),
            request_ticks_max: self.request_ticks_max,
            // With some seeds, almost every command runs in a background job.
            executed_keys_max: if seed.is_multiple_of(4) { 3 } else { 100 },
            command_bytes_max: self.command_bytes_max,
            quota_bytes: self.quota_bytes,
            strict_reconfiguration: self.strict_reconfiguration,
            learners_max: 2,
            checks: CheckOptions {
                quick: Duration::from_micros(CHECK_INTERVAL),
                full: Duration::from_micros(3 * CHECK_INTERVAL),
                full_pause: Duration::from_micros(CHECK_INTERVAL),
                ..CheckOptions::default()
            },
        }
    }
}

impl NetworkOptions {
    fn draw(random: &mut Random, election: u64) -> NetworkOptions {
        // Most round trips take much less than an election timeout, because otherwise little
        // happens.
        let slowest = random.weighted(&[(6, 20), (3, 8), (1, 3)]);
        NetworkOptions {
            loss: random.rarely(100),
            delay: random.weighted(&[(2, Delay::Exponential), (1, Delay::Uniform)]),
            delay_mean: random
                .between(MILLISECOND / 2, (election / slowest).min(100 * MILLISECOND)),
            told: random.rarely(1000),
            snapshot_failures: random.rarely(400),
            deaths_heard: random.rarely(1000),
        }
    }
}

impl DiskOptions {
    fn draw(random: &mut Random, election: u64) -> DiskOptions {
        let slowest = random.weighted(&[(6, 50), (3, 10), (1, 3)]);
        DiskOptions {
            sync_mean: random.between(100, election / slowest),
            beside: random.weighted(&[(1, 0), (2, 500), (2, 1000)]),
            job_mean: random.between(100, election),
            short: u64::from(random.rarely(1000)) * 100,
            stall: u64::from(random.rarely(1000)),
            block_bytes: random.weighted(&[(9, 512), (1, 4096)]),
            power: random.weighted(&[(1, 0), (2, 500), (2, 1000)]),
        }
    }
}

impl WorkloadOptions {
    fn draw(random: &mut Random, election: u64) -> WorkloadOptions {
        WorkloadOptions {
            clients: random.between(2, 7),
            keys: random.weighted(&[(2, 1), (2, 3), (1, 10)]),
            think_mean: random.between(election / 20, election / 2),
            mix: random.weighted(&[
                (3, [4, 4, 2, 2, 1]),
                (1, [0, 1, 0, 0, 0]),
                (2, [5, 1, 1, 0, 0]),
                (1, [1, 1, 4, 0, 0]),
                (2, [1, 2, 0, 6, 1]),
            ]),
            padding: random.weighted(&[(3, 0), (2, 100), (1, 1500)]),
            pinned: random.weighted(&[(1, 0), (2, 500), (1, 1000)]),
            forgetful: random.rarely(200),
            ttl_max: random.between(2, 6),
            first: 0,
            logs_in: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::tests::{check_swarm, check_switching_off};

    #[test]
    fn fault_that_is_switched_off_is_off_and_others_stay() {
        check_switching_off(Options::draw, Options::faults, Options::switch_off);
    }

    #[test]
    fn every_fault_is_on_in_some_runs_and_off_in_others() {
        check_swarm(|seed| Options::draw(seed).faults());
    }
}
