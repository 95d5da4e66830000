//! Runs the simulations that have no options and no trace: `disks` and `follower`.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Result, bail};
use sim::run::Outcome;

use crate::args::Args;
use crate::many::{self, Done, Plan};
use crate::report;

/// Number of fixed seeds in the smoke test.
const SMOKE_KNOWN: u64 = 200;
/// Number of new seeds in the smoke test.
const SMOKE_FRESH: u64 = 24;

/// A simulation.
pub(crate) struct Small {
    name: &'static str,
    run: fn(u64) -> Outcome<&'static str, ()>,
}

pub(crate) const DISKS: Small = Small { name: "disks", run: sim::disks::run };
pub(crate) const FOLLOWER: Small = Small { name: "follower", run: sim::follower::run };

impl Small {
    /// Runs the command after the simulation's name.
    pub(crate) fn command(&self, mut args: Args) -> Result<ExitCode> {
        match args.take_command().as_deref() {
            Some("hunt") => {
                let (from, seeds_max) = args.take_hunt()?;
                let violation = |seed| (self.run)(seed).violation.map(|one| one.to_string());
                return Ok(many::hunt(from, seeds_max, violation));
            }
            Some(other) => bail!("unknown command `{} {other}`", self.name),
            None => {}
        }
        let (seeds, time_max) = match (args.take_number("--seed")?, args.take_number("--minutes")?)
        {
            (Some(seed), None) => (seed..seed + 1, None),
            (None, Some(minutes)) => {
                let from = args.take_number("--from")?.unwrap_or_else(many::fresh_seed);
                (from..u64::MAX, Some(Duration::from_secs(60 * minutes)))
            }
            (None, None) | (Some(_), Some(_)) => {
                bail!("`sim {}` needs either --seed or --minutes", self.name)
            }
        };
        let threads = args.take_number("--threads")?.and_then(|count| count.try_into().ok());
        args.finish()?;
        Ok(self.many(&Plan {
            seeds: vec![seeds],
            time_max,
            threads: threads.unwrap_or_else(many::processors),
        }))
    }

    /// Runs fixed seeds and new ones.
    pub(crate) fn smoke(&self) -> ExitCode {
        let fresh = many::fresh_seed();
        let seeds = vec![0..SMOKE_KNOWN, fresh..fresh + SMOKE_FRESH];
        self.many(&Plan { seeds, time_max: None, threads: many::processors() })
    }

    fn many(&self, plan: &Plan) -> ExitCode {
        let name = self.name;
        println!("{name}: seeds {:?}", plan.seeds);
        let counts: Mutex<BTreeMap<&str, u64>> = Mutex::default();
        let total = many::all(plan, &|seed, _| {
            let Outcome { violation, struck, simulated, events, .. } = (self.run)(seed);
            if let Some(violation) = &violation {
                println!("\nseed {seed} fails at {}: {violation}", report::commit());
                println!("    cargo xtask sim {name} --seed {seed}");
            }
            let mut counts = counts.lock().expect("no worker panics with the lock");
            struck.into_iter().for_each(|(what, count)| *counts.entry(what).or_default() += count);
            Done { is_violated: violation.is_some(), simulated, events }
        });
        for (what, count) in counts.into_inner().expect("no worker panics with the lock") {
            println!("{count:>12}  {what}");
        }
        let hours = report::seconds(total.simulated) / 3600.0;
        println!(
            "{name}: {} seeds, {hours:.1} simulated hours, {} violations",
            total.seeds, total.violations
        );
        if total.violations == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}
