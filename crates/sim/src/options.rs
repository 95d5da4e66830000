//! Everything that a seed determines: the cluster, its settings, and which faults strike how often.
//!
//! Most faults are off in most runs, because a run with all faults at once rarely gets far (swarm
//! testing). Each [`Fault`] can be switched off afterwards without changing the others.

mod core;

use raft::ReadConfirmation;

pub use self::core::CoreOptions;
use crate::clock::Shape;
use crate::nemesis::faults;
pub use crate::nemesis::{FaultClass, NemesisOptions};
use crate::rng::Random;

/// All options of a run. Times are in microseconds, probabilities in thousandths.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Options {
    /// The seed.
    pub seed: u64,
    /// Initial number of voters.
    pub voters: u64,
    /// Initial number of learners.
    pub learners: u64,
    /// Duration of the first phase, in which faults strike.
    pub duration: u64,
    /// Settings of the members' cores.
    pub core: CoreOptions,
    /// Network options.
    pub network: NetworkOptions,
    /// Disk options.
    pub disk: DiskOptions,
    /// Clock options.
    pub clock: ClockOptions,
    /// Options of the replicated services.
    pub service: ServiceOptions,
    /// Faults that are injected.
    pub nemesis: NemesisOptions<Fault>,
    /// Options of the clients.
    pub workload: WorkloadOptions,
}

/// Options of the network.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetworkOptions {
    /// Probability that a message is lost.
    pub loss: u32,
    /// Probability that a message arrives twice.
    pub duplication: u32,
    /// Probability that a message, or its second copy, takes up to
    /// [`NetworkOptions::straggler_max`].
    pub stragglers: u32,
    /// Longest delay of a straggler.
    pub straggler_max: u64,
    /// Distribution of the delay.
    pub delay: Delay,
    /// Mean delay of a message.
    pub delay_mean: u64,
    /// Whether messages can overtake each other.
    pub order: Order,
    /// Probability that the sender learns of a lost message.
    pub loss_noticed: u32,
}

/// Distribution of the delay of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Delay {
    /// Exponential: many are fast, a few slow.
    Exponential,
    /// Uniform, up to twice the mean.
    Uniform,
}

/// Whether messages can overtake each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Order {
    /// Each link delivers in the order of sending, except stragglers.
    Kept,
    /// Any message can overtake any other.
    Lost,
}

/// Options of the disks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DiskOptions {
    /// Whether a member continues while it writes.
    pub mode: DiskMode,
    /// Mean duration of a sync.
    pub latency_mean: u64,
    /// Maximum number of writes in one sync.
    pub sync_writes_max: usize,
    /// Probability that an acknowledgement is skipped in favour of a later one.
    pub coalesced: u32,
    /// Probability that a crash leaves a part of a write.
    pub torn: u32,
    /// Probability that a crash loses writes that are not durable. Other crashes keep them.
    pub lost: u32,
}

/// Whether a member continues while it writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DiskMode {
    /// The member continues, and is notified when the write is durable.
    Asynchronous,
    /// The member waits until the write is durable.
    Synchronous,
}

/// Options of the clocks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClockOptions {
    /// Correct duration of a tick.
    pub tick: u64,
    /// How the error of clocks changes over time.
    pub shape: Shape,
    /// Maximum error.
    pub skew_max: u32,
}

/// Options of the replicated services.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServiceOptions {
    /// Number of entries after which a service creates a snapshot; `None` if it does so only when
    /// told.
    pub snapshot_every: Option<u64>,
    /// Mean time to create a snapshot.
    pub snapshot_latency: u64,
    /// Mean time to apply entries; 0 to apply them immediately.
    pub apply_latency: u64,
    /// Probability that a snapshot for another member fails.
    pub snapshot_failures: u32,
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
    /// How long a client waits for an answer.
    pub timeout: u64,
    /// Weights of reads, puts and compare-and-swaps.
    pub mix: [u32; 3],
    /// Padding of a command, in bytes.
    pub padding: usize,
    /// Probability that a client sends a request to a random member instead of its usual one.
    pub wandering: u32,
    /// Probability that a client always uses the same member, regardless of the leader.
    pub pinned: u32,
}

faults! {
    Loss "loss" 0 "Messages are lost.",
    Duplication "duplication" 0 "Messages arrive twice.",
    Stragglers "stragglers" 0 "Messages arrive long after they were sent.",
    Partition "partition" 8 "Some members cannot reach some others.",
    Clog "clog" 4 "A link holds back all messages for a while, and then delivers them together.",
    Crash "crash" 6 "A member's process dies.",
    EffectCrash "effect-crash" 6 "A member's process dies between two effects of its core.",
    PowerCut "power-cut" 2 "All members die together.",
    Bounce "bounce" 2 "All members but the leader die and start again at once, some to campaign.",
    LostWrites "lost-writes" 0 "A crash loses writes that were not synced.",
    TornWrites "torn-writes" 0 "A crash leaves a part of a write.",
    Pause "pause" 4 "A member's process is paused.",
    Stall "stall" 4 "A member's disk stops answering.",
    Skew "skew" 0 "Clocks are wrong.",
    Membership "membership" 6 "The configuration changes.",
    Transfer "transfer" 4 "Leadership is handed over.",
    Snapshot "image" 2 "A service creates a snapshot at an unexpected time.",
    SnapshotFailure "image-failure" 0 "A snapshot for another member fails.",
    Nudge "nudge" 4 "A member is told to campaign, to forget its leader, or of a broken link.",
}

/// Maximum window of appends if messages can overtake each other.
const INFLIGHT_UNORDERED_MAX: usize = 8;
/// Probability that a run injects a certain class of faults.
const FAULT_CHANCE: u32 = 500;
const MILLISECOND: u64 = 1000;
const SECOND: u64 = 1_000_000;

impl Options {
    /// Draws all options from a seed.
    #[must_use]
    pub fn draw(seed: u64) -> Options {
        let mut random = Random::of(seed, "options");
        let tick = random.weighted(&[(8, 100), (1, 50), (1, 20)]) * MILLISECOND;
        let mut core = CoreOptions::draw(&mut random);
        let election = u64::from(core.election_ticks) * tick;
        let network = NetworkOptions::draw(&mut random, election);
        if network.order == Order::Lost {
            // After each gap, an append stream is sent again. With a wide window and reordered
            // messages, this would dominate the run.
            core.inflight_messages_max = core.inflight_messages_max.min(INFLIGHT_UNORDERED_MAX);
        }
        let mut workload = WorkloadOptions::draw(&mut random, election);
        let mut nemesis = NemesisOptions::draw(&mut random, election, FAULT_CHANCE);
        if core.read_confirmation != ReadConfirmation::Quorum && random.chance(500) {
            // A lease fault shows only if clients send reads to a leader that is cut off.
            workload.mix = [4, 1, 0];
            workload.think_mean = 1 + election / 20;
            workload.pinned = 600;
            nemesis.leaders = 900;
            nemesis.weights.extend([(8, Fault::Partition), (2, Fault::Bounce)]);
        }
        Options {
            seed,
            voters: random.weighted(&[(1, 1), (10, 3), (7, 5), (2, 7)]),
            learners: random.weighted(&[(7, 0), (2, 1), (1, 2)]),
            duration: random.between(100, 160) * SECOND * tick / (100 * MILLISECOND),
            network,
            disk: DiskOptions::draw(&mut random, election),
            clock: ClockOptions::draw(&mut random, tick, &core),
            service: ServiceOptions::draw(&mut random, election),
            nemesis,
            workload,
            core,
        }
    }

    /// Returns the longest election timeout, in microseconds of a correct clock.
    #[must_use]
    pub fn election_timeout_max(&self) -> u64 {
        2 * u64::from(self.core.election_ticks) * self.clock.tick
    }

    /// Switches a class of faults off.
    pub fn switch_off(&mut self, fault: Fault) {
        self.nemesis.switch_off(fault);
        match fault {
            Fault::Loss => self.network.loss = 0,
            Fault::Duplication => self.network.duplication = 0,
            Fault::Stragglers => self.network.stragglers = 0,
            Fault::LostWrites => self.disk.lost = 0,
            Fault::TornWrites => self.disk.torn = 0,
            Fault::Skew => self.clock.skew_max = 0,
            Fault::SnapshotFailure => self.service.snapshot_failures = 0,
            Fault::Partition
            | Fault::Clog
            | Fault::Crash
            | Fault::EffectCrash
            | Fault::PowerCut
            | Fault::Bounce
            | Fault::Pause
            | Fault::Stall
            | Fault::Membership
            | Fault::Transfer
            | Fault::Snapshot
            | Fault::Nudge => {}
        }
    }

    /// Returns the classes of faults that are on.
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        let is_on = |fault: &Fault| match fault {
            Fault::Loss => self.network.loss > 0,
            Fault::Duplication => self.network.duplication > 0,
            Fault::Stragglers => self.network.stragglers > 0,
            Fault::LostWrites => self.disk.lost > 0,
            Fault::TornWrites => self.disk.torn > 0,
            Fault::Skew => self.clock.skew_max > 0,
            Fault::SnapshotFailure => self.service.snapshot_failures > 0,
            Fault::Partition
            | Fault::Clog
            | Fault::Crash
            | Fault::EffectCrash
            | Fault::PowerCut
            | Fault::Bounce
            | Fault::Pause
            | Fault::Stall
            | Fault::Membership
            | Fault::Transfer
            | Fault::Snapshot
            | Fault::Nudge => self.nemesis.injects(*fault),
        };
        Fault::ALL.iter().copied().filter(is_on).collect()
    }
}

impl NetworkOptions {
    fn draw(random: &mut Random, election: u64) -> NetworkOptions {
        // Most round trips take much less than an election timeout, because otherwise little
        // happens.
        let slowest = random.weighted(&[(6, 20), (3, 8), (1, 3)]);
        NetworkOptions {
            loss: random.rarely(300),
            duplication: random.rarely(500),
            stragglers: random.rarely(50),
            straggler_max: random.between(1, 20) * election,
            delay: random.weighted(&[(2, Delay::Exponential), (1, Delay::Uniform)]),
            delay_mean: random
                .between(MILLISECOND / 2, (election / slowest).min(100 * MILLISECOND)),
            order: random.weighted(&[(2, Order::Lost), (1, Order::Kept)]),
            loss_noticed: random.rarely(1000),
        }
    }
}

impl DiskOptions {
    fn draw(random: &mut Random, election: u64) -> DiskOptions {
        let slowest = random.weighted(&[(6, 50), (3, 10), (1, 2)]);
        DiskOptions {
            mode: random.weighted(&[(3, DiskMode::Asynchronous), (1, DiskMode::Synchronous)]),
            latency_mean: random.between(100, election / slowest),
            sync_writes_max: random.weighted(&[(3, usize::MAX), (1, 1), (1, 2)]),
            coalesced: random.rarely(1000),
            torn: random.rarely(1000),
            lost: random.rarely(1000).max(random.rarely(1000)),
        }
    }
}

impl ClockOptions {
    fn draw(random: &mut Random, tick: u64, core: &CoreOptions) -> ClockOptions {
        let skew_bound = core.skew_bound();
        let skew_max = u64::from(random.rarely(1000)) * skew_bound / 1000;
        ClockOptions {
            tick,
            shape: Shape::draw(random),
            skew_max: u32::try_from(skew_max).expect("a probability fits into its type"),
        }
    }
}

impl ServiceOptions {
    fn draw(random: &mut Random, election: u64) -> ServiceOptions {
        let snapshot_every = random.weighted(&[
            (2, Some(3)),
            (2, Some(10)),
            (2, Some(50)),
            (1, Some(200)),
            (1, None),
        ]);
        let apply_latency = random.between(1, election / 2);
        ServiceOptions {
            snapshot_every,
            snapshot_latency: random.between(1, election / 4),
            apply_latency: if random.chance(400) { apply_latency } else { 0 },
            snapshot_failures: random.rarely(500),
        }
    }
}

impl WorkloadOptions {
    fn draw(random: &mut Random, election: u64) -> WorkloadOptions {
        WorkloadOptions {
            clients: random.between(1, 6),
            keys: random.weighted(&[(2, 1), (2, 3), (1, 10)]),
            think_mean: random.between(election / 10, election),
            timeout: random.between(election, 6 * election),
            mix: random.weighted(&[(3, [2, 2, 1]), (1, [0, 1, 0]), (2, [5, 1, 1]), (1, [1, 1, 4])]),
            padding: random.weighted(&[(3, 0), (1, 100)]),
            wandering: random.weighted(&[(2, 100), (2, 400), (1, 1000)]),
            pinned: random.weighted(&[(2, 0), (2, 300), (1, 700)]),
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

    #[test]
    fn clocks_keep_within_what_a_lease_rests_on() {
        for seed in 0..2000 {
            let Options { core, clock, .. } = Options::draw(seed);
            let ReadConfirmation::LeaderLease { drift_ticks } = core.read_confirmation else {
                continue;
            };
            let (election, drift) = (u64::from(core.election_ticks), u64::from(drift_ticks));
            let skew = u64::from(clock.skew_max);
            let lease = (election - drift) * (1000 + skew);
            let promise = (election - 1) * (1000 - skew);
            assert!(lease <= promise, "seed {seed}: a lease of {lease} outlives {promise}");
        }
    }
}
