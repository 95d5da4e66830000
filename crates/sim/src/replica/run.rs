//! Runs a seed of whole members and returns the result.

use super::cluster::Cluster;
use super::options::{Fault, Options};
use super::probe::Probes;
use crate::run::{Record, violation_of};

/// Result of a run.
pub type Outcome = crate::run::Outcome<Fault, Probes>;

/// Runs a simulation with these options.
#[must_use]
pub fn run(options: &Options, record: Record) -> Outcome {
    let mut cluster = Cluster::new(options.clone(), record);
    let violation = violation_of(|| cluster.run());
    let Cluster { trace, probes, struck, now: simulated, events, .. } = cluster;
    Outcome { violation, trace, probes, struck, simulated, events }.with_violation_noted()
}

/// Runs a simulation with the options that a seed determines.
#[must_use]
pub fn run_seed(seed: u64, record: Record) -> Outcome {
    run(&Options::draw(seed), record)
}
