//! Simulates clusters of whole members.

use std::process::ExitCode;
use std::sync::Mutex;

use anyhow::{Context, Result, bail};
use sim::replica::options::{Fault, Options};
use sim::replica::probe::{Probe, Probes};
use sim::replica::run::run;
use sim::run::Record;

use crate::args::Args;
use crate::many::{self, Done, Plan};
use crate::report::{self, Sum};

/// Number of fixed seeds in the smoke test.
const SMOKE_KNOWN: u64 = 600;
/// Seeds of rare cases. In two, a leader with lost records hands over while a disk stalls. In the
/// third, a leader is deposed with the first piece of a copy in its log. In the last, the only copy
/// of a record in the healed quorum is damaged.
const SMOKE_RARE: [u64; 4] = [30_012_519, 40_008_813, 50_006_835, 90_003_503];
/// Number of new seeds in the smoke test.
const SMOKE_FRESH: u64 = 24;

/// Runs the command after `whole`.
pub(crate) fn command(mut args: Args) -> Result<ExitCode> {
    if let Some(word) = args.take_command() {
        let hunter = match word.as_str() {
            "hunt" => violation_of,
            "hunt-following" => violation_in_following,
            _ => bail!("unknown command `whole {word}`"),
        };
        let (from, seeds_max) = args.take_hunt()?;
        return Ok(many::hunt(from, seeds_max, hunter));
    }
    if let Some(minutes) = args.take_number("--minutes")? {
        let from = args.take_number("--from")?;
        let threads = args.take_number("--threads")?;
        args.finish()?;
        return Ok(long(minutes, from, threads));
    }
    let Some(seed) = args.take_number("--seed")? else {
        bail!("`sim whole` needs --seed or --minutes");
    };
    let mut options = Options::draw(seed);
    if let Some(words) = args.take_word("--without")? {
        switch_off(&mut options, &words)?;
    }
    if let Some(milliseconds) = args.take_number("--milliseconds")? {
        options.duration = milliseconds * 1000;
    }
    let (html, trace) = (args.take_word("--html")?, args.take_word("--trace")?);
    args.finish()?;
    one(&options, html.as_deref(), trace.as_deref())
}

fn switch_off(options: &mut Options, words: &str) -> Result<()> {
    for word in words.split(',') {
        let Some(fault) = Fault::ALL.iter().find(|fault| fault.word() == word) else {
            let known: Vec<&str> = Fault::ALL.iter().map(|fault| fault.word()).collect();
            bail!("unknown fault `{word}`; the faults are {}", known.join(", "));
        };
        options.switch_off(*fault);
    }
    Ok(())
}

fn one(options: &Options, html: Option<&str>, trace: Option<&str>) -> Result<ExitCode> {
    println!("{options:#?}");
    let outcome = run(options, Record::Trace);
    let kept = outcome.trace.as_ref().context("the run has recorded a trace")?;
    report::keep(kept, html, trace)?;
    report::length(outcome.events, outcome.simulated);
    let Some(violation) = outcome.violation else {
        println!("seed {}: no violation", options.seed);
        return Ok(ExitCode::SUCCESS);
    };
    println!("seed {}: {violation}", options.seed);
    Ok(ExitCode::FAILURE)
}

/// Runs fixed seeds and new ones.
pub(crate) fn smoke() -> ExitCode {
    let fresh = many::fresh_seed();
    println!("smoke test of whole members: seeds 0..{SMOKE_KNOWN}, and new ones from {fresh} on");
    let mut seeds = vec![0..SMOKE_KNOWN, fresh..fresh + SMOKE_FRESH];
    seeds.extend(SMOKE_RARE.map(|seed| seed..seed + 1));
    let sum = many(Plan { seeds, time_max: None, threads: many::processors() });
    if sum == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn long(minutes: u64, from: Option<u64>, threads: Option<u64>) -> ExitCode {
    let from = from.unwrap_or_else(many::fresh_seed);
    println!("running whole members, seeds from {from} on, for {minutes} min");
    let threads = threads.and_then(|threads| usize::try_from(threads).ok());
    let violations = many(Plan {
        seeds: std::iter::once(from..u64::MAX).collect(),
        time_max: Some(std::time::Duration::from_secs(60 * minutes)),
        threads: threads.unwrap_or_else(many::processors),
    });
    if violations == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn violation_of(seed: u64) -> Option<String> {
    run(&Options::draw(seed), Record::Counts).violation.map(|violation| violation.to_string())
}

/// Skips seeds in which no cluster follows another one.
fn violation_in_following(seed: u64) -> Option<String> {
    Options::draw(seed).follows.then(|| violation_of(seed)).flatten()
}

fn many(plan: Plan) -> u64 {
    let sum: Mutex<Sum<Fault, Probes>> = Mutex::default();
    let total = many::all(&plan, &|seed, tell| {
        let options = Options::draw(seed);
        let outcome = run(&options, Record::Counts);
        if let (Some(violation), true) = (&outcome.violation, tell) {
            println!("\nseed {seed} fails at {}: {violation}", report::commit());
            println!("    cargo xtask sim whole --seed {seed} --html failure.html");
        }
        let mut sum = sum.lock().expect("no worker panics with the lock");
        sum.add(options.faults(), &outcome.struck);
        sum.probes.add(&outcome.probes);
        Done {
            is_violated: outcome.violation.is_some(),
            simulated: outcome.simulated,
            events: outcome.events,
        }
    });
    let sum = sum.into_inner().expect("no worker panics with the lock");
    let hits = Probe::ALL.iter().map(|probe| (sum.probes.count(*probe), probe.text()));
    sum.print(Fault::ALL, hits);
    for probe in sum.probes.missing() {
        println!("never happened: {}", probe.text());
    }
    println!(
        "{} seeds of whole members, {:.1} simulated hours, {} events, {} violations",
        total.seeds,
        report::seconds(total.simulated) / 3600.0,
        total.events,
        total.violations
    );
    total.violations
}
