//! The table of simulations. Every command works on any of its rows.

use std::process::ExitCode;

use anyhow::Result;
use sim::replica::{self, backups};
use sim::run::Record;

use crate::args::Args;
use crate::counts::Run;
use crate::{one, report};

/// A kind of simulated world.
pub(crate) struct Simulation {
    /// Its word on the command line.
    pub(crate) name: &'static str,
    /// Runs a seed.
    pub(crate) run: fn(u64) -> Run,
    /// Runs a seed for `--seed`, with the remaining arguments.
    pub(crate) show: fn(u64, Args) -> Result<ExitCode>,
    /// Prints a smaller run in which the same oracle objects.
    pub(crate) shrink: Option<fn(u64, &str)>,
    /// The smoke test runs all seeds below this one.
    pub(crate) smoke_seeds: u64,
    /// Seeds of rare cases, which the smoke test runs too.
    pub(crate) rare_seeds: &'static [u64],
    /// Whether `--minutes` fails if a probe is never hit.
    pub(crate) needs_all_probes: bool,
}

/// All simulations. The first is the default.
pub(crate) const ALL: [Simulation; 5] = [
    Simulation {
        shrink: Some(|seed, oracle| report::smaller(&sim::options::Options::draw(seed), oracle)),
        needs_all_probes: true,
        ..row("cores", 2000, cores, one::cores)
    },
    Simulation {
        // In two, a leader with lost records hands over while a disk stalls. In the third, a leader
        // is deposed with the first piece of a copy in its log. In the last, the only copy of a
        // record in the healed quorum is damaged.
        rare_seeds: &[30_012_519, 40_008_813, 50_006_835, 90_003_503],
        ..row("whole", 600, whole, one::whole)
    },
    row("backups", 300, with_backups, one::with_backups),
    row("disks", 200, disks, |seed, args| one::counted(seed, args, disks)),
    row("follower", 200, follower, |seed, args| one::counted(seed, args, follower)),
];

const fn row(
    name: &'static str,
    smoke_seeds: u64,
    run: fn(u64) -> Run,
    show: fn(u64, Args) -> Result<ExitCode>,
) -> Simulation {
    let (shrink, rare_seeds, needs_all_probes) = (None, &[], false);
    Simulation { name, run, show, shrink, smoke_seeds, rare_seeds, needs_all_probes }
}

fn cores(seed: u64) -> Run {
    let options = sim::options::Options::draw(seed);
    let outcome = sim::run::run(&options, Record::Counts);
    Run::new(options.faults(), outcome.probes.hits(), outcome)
}

fn whole(seed: u64) -> Run {
    let options = replica::options::Options::draw(seed);
    let outcome = replica::run::run(&options, Record::Counts);
    Run::new(options.faults(), outcome.probes.hits(), outcome)
}

/// Like `whole`, but skips seeds in which no cluster follows another one.
pub(crate) fn following(seed: u64) -> Run {
    if replica::options::Options::draw(seed).follows { whole(seed) } else { Run::default() }
}

fn with_backups(seed: u64) -> Run {
    let options = backups::Options::draw(seed);
    let outcome = backups::run(&options);
    let faults = options.faults.iter().map(|(_, fault)| *fault).collect();
    Run::new(faults, outcome.probes.hits(), outcome)
}

fn disks(seed: u64) -> Run {
    let outcome = sim::disks::run(seed);
    Run::new(outcome.struck.keys().copied().collect(), Vec::new(), outcome)
}

fn follower(seed: u64) -> Run {
    let outcome = sim::follower::run(seed);
    Run::new(outcome.struck.keys().copied().collect(), Vec::new(), outcome)
}
