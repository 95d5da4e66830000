//! Runs a seed of whole members and returns the result.

use std::collections::BTreeMap;

use super::backups::{self, World};
use super::cluster::{Cluster, SOURCE_FAULTS};
use super::limits::Limits;
use super::options::{Fault, Options};
use super::probe::Probes;
use crate::run::{Record, violation_of};

/// Result of a run. It names faults and features by their words.
pub type Outcome = crate::run::Outcome<String, Tally>;

/// What has happened in a run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The situations of all clusters.
    pub clusters: Probes,
    /// The situations of the backups.
    pub backups: backups::Probes,
    /// The excuses that were needed.
    pub limits: Limits,
}

/// Returns the words of all faults and features.
#[must_use]
pub fn words() -> Vec<String> {
    let features = Options::draw(0).features().map(|(word, _)| word);
    let own = Fault::ALL.iter().map(|fault| fault.word()).chain(features).chain(SOURCE_FAULTS);
    own.map(str::to_owned).chain(backups::Fault::ALL.iter().copied().map(word_of)).collect()
}

fn word_of(fault: backups::Fault) -> String {
    format!("backups/{fault}")
}

/// Runs a simulation with these options.
#[must_use]
pub fn run(options: &Options, record: Record) -> Outcome {
    let mut world = World::new(options, record);
    let mut clusters =
        Vec::from_iter(world.is_none().then(|| Cluster::new(options.clone(), record)));
    let violation = violation_of(|| match &mut world {
        Some(world) => world.run(),
        None => clusters[0].run(),
    });
    let features = options.features().into_iter().filter(|(_, is_on)| *is_on).map(|(it, _)| it);
    let constant =
        options.faults().into_iter().filter(|it| matches!(it, Fault::Short | Fault::Skew));
    let words = features.chain(constant.map(Fault::word));
    let mut struck: BTreeMap<String, u64> = words.map(|word| (word.to_owned(), 1)).collect();
    let mut tally = Tally::default();
    if let Some(world) = world {
        struck.extend(world.struck.iter().map(|(fault, count)| (word_of(*fault), *count)));
        (tally.backups, tally.limits) = (world.probes.clone(), world.limits.clone());
        clusters = world.into_clusters();
    }
    for cluster in &clusters {
        tally.clusters.add(&cluster.probes);
        tally.limits.add(&cluster.limits);
        for (word, count) in &cluster.struck {
            *struck.entry((*word).to_owned()).or_default() += count;
        }
    }
    let events = clusters.iter().map(|cluster| cluster.events).sum();
    let (trace, simulated) = (clusters[0].trace.take(), clusters[0].now);
    Outcome { violation, trace, probes: tally, struck, simulated, events }.with_violation_noted()
}
