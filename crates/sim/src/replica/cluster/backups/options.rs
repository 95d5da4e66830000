//! Everything that a seed determines for backups.

use backup_core::clock::{MINUTE, Millis, SECOND};
use backup_core::retention::Policy;
use backup_core::writer::Settings;

use crate::nemesis::{FaultClass, faults};
use crate::replica::cluster::CLUSTER_ID;
use crate::replica::options::{Fault as ClusterFault, Options as ClusterOptions};
use crate::rng::Random;

faults! {
    Refusal "refusal" 4 "The store refuses all requests for a while.",
    Slowness "slowness" 4 "The store is slow for a while.",
    LostAnswer "lost-answer" 4 "The store executes requests, but reports errors.",
    CutListing "cut-listing" 4 "Listings end too early, without an error.",
    SnapshotRefusal "snapshot-refusal" 4 "The store refuses only snapshots.",
    Loss "loss" 3 "A file vanishes.",
    Wipe "wipe" 1 "All snapshots vanish.",
    Damage "damage" 3 "A file is truncated, or a bit in it flips.",
    Lock "lock" 1 "Files cannot be deleted for some time after their upload.",
    Hold "hold" 2 "A file can never be deleted.",
    NewKey "new-key" 2 "Another encryption key is put before the old ones.",
    LostKey "lost-key" 2 "All encryption keys but the first are thrown away.",
    Clock "clock" 5 "The clock of a machine jumps.",
    EmptyRestart "empty-restart" 1 "A cluster starts again with empty disks.",
    Restore "restore" 1 "A cluster is lost, and a new one begins with its backups.",
    SecondCluster "second-cluster" 1 "A second cluster with the same ID writes to the same path.",
    OldMember "old-member" 1 "At first, not all members can replicate the ID of a history.",
    Flush "flush" 3 "A leader is asked to store all changes.",
    Pin "pin" 3 "A leader is asked for a kept snapshot.",
}

/// Probability that a run injects a certain class of faults.
const FAULT_CHANCE: u32 = 300;

/// Probability that a run is calm.
const CALM: u32 = 150;

/// All options of a run. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The seed.
    pub seed: u64,
    /// Settings of all writers.
    pub settings: Settings,
    /// Duration of the first phase, in which faults strike.
    pub duration: Millis,
    /// Mean duration of a request to the store.
    pub latency: Millis,
    /// Mean time between two faults.
    pub fault_every: Millis,
    /// The faults of backups that are on, with their weights.
    pub faults: Vec<(u32, Fault)>,
    /// Whether nothing fails: leaders change often, and clients compact. Then no more than the
    /// permitted loss may ever be missing.
    pub is_calm: bool,
}

impl Options {
    /// Draws all options from a seed.
    #[must_use]
    pub fn draw(seed: u64, may_be_calm: bool) -> Options {
        let mut random = Random::of(seed, "options of backups");
        let is_calm = random.chance(CALM) && may_be_calm;
        let is_on = |(fault, weight): &(Fault, u64)| {
            let is_harmless = matches!(fault, Fault::Flush | Fault::Pin | Fault::NewKey);
            let weight = u32::try_from(*weight).expect("weights are small");
            (random.chance(FAULT_CHANCE) && (is_harmless || !is_calm)).then_some((weight, *fault))
        };
        let mut faults: Vec<(u32, Fault)> = Fault::WEIGHTS_MAX.iter().filter_map(is_on).collect();
        // A listing that is cut off does most harm if it hides a pin.
        if faults.iter().any(|(_, fault)| *fault == Fault::CutListing) {
            faults.retain(|(_, fault)| *fault != Fault::Pin);
            faults.push((6, Fault::Pin));
        }
        let loss_max = random.between(2 + u64::from(is_calm), 4) * SECOND;
        let keep = random.weighted(&[(1, None), (2, Some(2 * loss_max)), (2, Some(12 * SECOND))]);
        Options {
            seed,
            settings: Settings {
                cluster_id: CLUSTER_ID,
                loss_max,
                snapshot_every: random.weighted(&[
                    (2, 3 * SECOND),
                    (2, 8 * SECOND),
                    (2, 60 * MINUTE),
                ]),
                retention: Policy { every_moment: keep, daily: 0, weekly: 0, monthly: 0 },
            },
            duration: random.between(15, 40) * SECOND,
            latency: if is_calm { 10 } else { random.weighted(&[(3, 5), (2, 40), (1, 150)]) },
            fault_every: random.weighted(&[(1, SECOND), (2, 3 * SECOND), (1, 8 * SECOND)]),
            faults,
            is_calm,
        }
    }

    /// Returns whether a class of faults is on.
    #[must_use]
    pub fn has(&self, fault: Fault) -> bool {
        self.faults.iter().any(|(_, other)| *other == fault)
    }

    /// Returns the duration of the second phase. The pauses after failed snapshots may be longer.
    pub(super) fn peace(&self) -> Millis {
        3 * self.settings.check_every() + 15 * SECOND
    }

    /// Returns how far the times in backups may be off.
    pub(super) fn tolerance(&self) -> Millis {
        // A clock that differs from the store's by less goes unnoticed, and so do jumps back to the
        // right time while an answer of the store is slow.
        if self.has(Fault::Clock) { 8 * SECOND } else { 100 }
    }

    /// Returns the options of a cluster.
    pub(crate) fn cluster(&self, number: usize) -> ClusterOptions {
        let mut random = Random::of(self.seed, &format!("cluster {number} with backups"));
        let mut options = ClusterOptions::draw_with_tick(random.draw(), 50_000);
        // Fewer writes leave room for more seeds, and some clusters are idle for long.
        options.workload.think_mean = random.weighted(&[(3, 400_000), (1, 8_000_000)]);
        options.workload.mix[4] = random.weighted(&[(1, 0), (2, 2)]);
        // Clusters with the same writes cannot be told apart before their histories have IDs.
        options.workload.padding = options.workload.padding.min(100) + number;
        // A restored cluster has the keys, leases and users of an earlier one.
        options.workload.first = 1_000_000 * number as u64;
        options.workload.logs_in |= number > 0;
        options.nemesis.interval *= 4;
        if self.is_calm {
            options.faults().into_iter().for_each(|fault| options.switch_off(fault));
            options.nemesis.weights = vec![(1, ClusterFault::Transfer)];
            options.nemesis.interval = self.settings.loss_max * 1000 / random.between(1, 5);
            options.network.delay_mean = options.network.delay_mean.min(2000);
            options.disk.sync_mean = options.disk.sync_mean.min(2000);
        }
        options
    }
}
