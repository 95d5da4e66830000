//! Runs many seeds, on all processors.

use std::io::Write;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use crate::counts::{Counts, Run};
use crate::coverage::Coverage;
use crate::report;
use crate::simulations::Simulation;

/// Number of seeds that the sample adds to the smoke test.
const SAMPLED_SEEDS: u64 = 24;
/// First seed of sample 0, far from the fixed seeds.
const SAMPLED_FROM: u64 = 1_000_000_000;
/// Maximum number of failures that are reported in detail.
const TOLD_MAX: u64 = 3;
/// Number of failures after which the run stops.
const VIOLATIONS_MAX: u64 = 20;
/// Interval of the progress line.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Which seeds to run, and for how long.
struct Plan {
    seeds: Vec<std::ops::Range<u64>>,
    time_max: Option<Duration>,
    threads: usize,
}

/// Runs the fixed seeds and those of a sample. Returns the coverage of the fixed seeds; `None` if
/// any seed fails.
pub(crate) fn smoke(simulations: &[Simulation], sample: u32) -> Option<Coverage> {
    let from = SAMPLED_FROM + u64::from(sample) * SAMPLED_SEEDS;
    let mut coverage = Coverage::default();
    for simulation in simulations {
        let seeds = vec![0..simulation.smoke_seeds, from..from + SAMPLED_SEEDS];
        println!("{}: seeds {seeds:?}", simulation.name);
        let total = all(simulation, &Plan { seeds, time_max: None, threads: processors() });
        if total.violations > 0 {
            return None;
        }
        coverage.add(total.fixed);
    }
    Some(coverage)
}

/// Runs seeds for this number of seconds.
pub(crate) fn long(
    simulation: &Simulation,
    seconds: u64,
    from: Option<u64>,
    threads: Option<u64>,
) -> Counts {
    let from = from.unwrap_or_else(fresh_seed);
    println!("{}: seeds from {from} on, for {seconds} s", simulation.name);
    let threads = threads.and_then(|threads| usize::try_from(threads).ok());
    let plan = Plan {
        seeds: std::iter::once(from..u64::MAX).collect(),
        time_max: Some(Duration::from_secs(seconds)),
        threads: threads.unwrap_or_else(processors),
    };
    all(simulation, &plan)
}

/// Runs seeds from `from` on until one fails.
pub(crate) fn hunt((from, seeds_max): (u64, u64), run: fn(u64) -> Run) -> ExitCode {
    for seed in from..from + seeds_max {
        if let Some(violation) = run(seed).violation {
            println!("found after {} seeds by {violation}", seed - from + 1);
            return ExitCode::FAILURE;
        }
    }
    println!("{seeds_max} seeds");
    ExitCode::SUCCESS
}

/// Runs a plan on several threads, and prints the counts. Each thread takes the next seed when it
/// has finished one.
fn all(simulation: &Simulation, plan: &Plan) -> Counts {
    let (name, began) = (simulation.name, now());
    let next = AtomicU64::new(0);
    let sum = Mutex::new(Counts::default());
    let lock = || sum.lock().expect("no worker panics with the lock");
    let work = || {
        while lock().violations < VIOLATIONS_MAX {
            let is_over = plan.time_max.is_some_and(|max| began.elapsed() >= max);
            let nth = next.fetch_add(1, Ordering::Relaxed);
            let Some(seed) = nth_seed(&plan.seeds, nth).filter(|_| !is_over) else { break };
            let Run { violation, counts, coverage } = (simulation.run)(seed);
            lock().add(counts);
            if seed < simulation.smoke_seeds {
                lock().fixed.add(coverage);
            }
            let Some(violation) = violation else { continue };
            println!("\nseed {seed} fails at {}: {violation}", report::commit());
            println!("    cargo xtask sim {name} --seed {seed}");
            if let Some(shrink) = simulation.shrink.filter(|_| lock().violations <= TOLD_MAX) {
                shrink(seed, violation.oracle);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..plan.threads {
            scope.spawn(work);
        }
        scope.spawn(|| progress(plan, began, &sum, &next));
    });
    let total = std::mem::take(&mut *lock());
    total.print();
    total.print_unmet(&(simulation.words)());
    println!(
        "{name}: {} seeds, {:.1} simulated hours, {} events, {} violations",
        total.seeds,
        report::seconds(total.simulated) / 3600.0,
        total.events,
        total.violations
    );
    total
}

/// Prints the progress until the run is over.
fn progress(plan: &Plan, began: Instant, sum: &Mutex<Counts>, next: &AtomicU64) {
    let mut printed = Duration::ZERO;
    loop {
        std::thread::sleep(Duration::from_millis(200));
        let elapsed = began.elapsed();
        let is_over = plan.time_max.is_some_and(|max| elapsed >= max)
            || nth_seed(&plan.seeds, next.load(Ordering::Relaxed)).is_none();
        let (seeds, simulated, violations) = {
            let sum = sum.lock().expect("no worker panics with the lock");
            (sum.seeds, sum.simulated, sum.violations)
        };
        let is_over = is_over || violations >= VIOLATIONS_MAX;
        if elapsed < printed + PROGRESS_INTERVAL && !is_over {
            continue;
        }
        printed = elapsed;
        #[expect(clippy::cast_precision_loss, reason = "the figure is only shown")]
        let rate = seeds as f64 / elapsed.as_secs_f64();
        println!(
            "{:>6.0} s {:>22} {seeds:>8} seeds {rate:>7.1}/s {:>8.1} h simulated {violations:>4} \
             violations",
            elapsed.as_secs_f64(),
            bar(plan, elapsed, seeds),
            report::seconds(simulated) / 3600.0,
        );
        // A failure to show progress does not stop the run.
        std::io::stdout().flush().ok();
        if is_over {
            return;
        }
    }
}

/// Draws a progress bar.
fn bar(plan: &Plan, elapsed: Duration, seeds: u64) -> String {
    const WIDTH: u128 = 20;
    let (done, all) = match plan.time_max {
        Some(max) => (elapsed.as_millis(), max.as_millis()),
        None => {
            let all: u64 = plan.seeds.iter().map(|range| range.end - range.start).sum();
            (u128::from(seeds), u128::from(all))
        }
    };
    let filled = (WIDTH * done.min(all) / all.max(1)).try_into().unwrap_or(0);
    let width = WIDTH.try_into().unwrap_or(0);
    format!("[{:<width$}]", "#".repeat(filled))
}

fn nth_seed(seeds: &[std::ops::Range<u64>], nth: u64) -> Option<u64> {
    let mut left = nth;
    for range in seeds {
        let len = range.end - range.start;
        if left < len {
            return Some(range.start + left);
        }
        left -= len;
    }
    None
}

fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

#[expect(clippy::disallowed_methods, reason = "it only measures how long the run takes")]
fn now() -> Instant {
    Instant::now()
}

/// Returns a seed that has most likely never been used.
#[expect(
    clippy::disallowed_methods,
    reason = "the seed is printed, and determines everything else"
)]
fn fresh_seed() -> u64 {
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    since_1970.as_secs() * 1_000_000 + u64::from(std::process::id() % 1000) * 1000
}
