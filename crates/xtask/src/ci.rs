//! `cargo xtask test`, the first level of tests, and `cargo xtask ci`, the gate for every change.
//!
//! ```text
//!  linters, clippy, build ─┬─► set-up ─► tests, upgrade, Kubernetes ─┬─► tests that run alone
//!                          └─► simulation, documentation ────────────┘
//! ```
//!
//! Tests of processes mostly wait. Steps that only compute therefore run beside them, at the lowest
//! priority. A failure before the fork ends the run. A later one does not stop the other steps.

mod guides;
mod journal;
mod robustness;
mod runner;
mod rust_tests;
mod scope;
mod setup;
pub(crate) mod soak;
mod steps;
mod summary;
mod system;

use std::process::ExitCode;
use std::thread;
use std::time::Instant;

use anyhow::Result;
use clap::builder::{PossibleValue, PossibleValuesParser};

use crate::ci::journal::Journal;
use crate::ci::runner::{Gate, Lane, Report, Step, When};
use crate::ci::scope::{Group, Scope, sample_of_commit};
use crate::ci::setup::Setup;
use crate::ci::steps::{ALIASES, BUILD, FIRST_LEVEL, NAMED, STEPS};
use crate::ci::summary::Summary;
use crate::command::{CommandLine, exit_code};
use crate::levels::ALL_LEVELS;
use crate::record::{Verdict, skips_nothing};
use crate::tools::FROM_SOURCE;
use crate::workspace::Workspace;

const HIGHER_LEVELS: &str = "\
This was the first level of tests. The higher levels need root, Go and Node.js, and add:
  cargo xtask ci          linters, partitions, full disks, S3, memory, the comparison with etcd,
                          the upgrade, the simulation, Kubernetes, and one of four slow groups
  cargo xtask ci --full   all groups, more versions of Kubernetes, and the packages of a release
  cargo xtask soak        new seeds, the memory stress test, and fuzzing";

/// Run all checks that a change must pass before it is published
///
/// Runs what `cargo xtask test` runs, the steps that every change needs, and one slow group.
///
/// Installs or builds what it needs; as root on Debian, also the system's packages. Begins with
/// what it cannot install, and ends with the times of the steps and a list of what was skipped.
/// With TESTS_SKIP_NOTHING=1, it fails if anything was skipped.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Options {
    /// Run all groups, and what takes too long for every change
    #[arg(long)]
    full: bool,
    /// Run these groups instead of the one that the sample selects
    #[arg(long, num_args = 1.., conflicts_with_all = ["full", "only"])]
    group: Vec<Group>,
    /// Run only these steps, and `build` if they need it
    #[arg(long, value_name = "STEP", num_args = 1.., value_parser = step_names())]
    only: Vec<String>,
    /// Number that selects all seeds, and a part of the expensive tests (default: from the commit's
    /// hash)
    #[arg(long, value_name = "N")]
    sample: Option<u32>,
    /// Do not repeat the steps that have passed with the same files, sample and settings
    #[arg(long)]
    resume: bool,
}

/// Run the first level of tests, which needs only Rust and a C compiler
///
/// With names, runs the tests of any level whose names contain one of them. If there is an option,
/// all arguments go to `cargo test --workspace`, with the higher levels if one names a test.
#[derive(Debug, clap::Args)]
pub(crate) struct TestOptions {
    /// Parts of the names of tests, or arguments of `cargo test`
    #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
    args: Vec<String>,
}

fn step_names() -> PossibleValuesParser {
    let names = STEPS.iter().map(|step| PossibleValue::new(step.name).help(step.what));
    let aliases = ALIASES.map(|(name, steps)| PossibleValue::new(name).help(steps.join(", ")));
    PossibleValuesParser::new(names.chain(aliases))
}

/// Runs the first level, the named tests, or `cargo test`.
pub(crate) fn test(workspace: &Workspace, args: &[String]) -> Result<ExitCode> {
    if args.iter().any(|word| word.starts_with('-')) {
        let levels = names_a_test(args).then_some(ALL_LEVELS);
        let line = CommandLine::new(["cargo", "test", "--workspace"]).with(levels).with(args);
        return Ok(exit_code(line.status(&workspace.root)?));
    }
    let began = Instant::now();
    // The first level also runs where git is missing, or refuses a clone of another user.
    let scope = Scope { sample: sample_of_commit(workspace).unwrap_or(0), is_full: false };
    let setup = Setup::new(workspace, std::iter::empty(), false);
    let mut gate = Gate::new(workspace, &setup, scope)?;
    gate.names = args;
    if args.is_empty() {
        println!(
            "From a clean clone, this takes about 25 minutes on two cores, mostly to compile."
        );
        gate.journal = Journal::open(workspace, scope).ok();
        gate.journal.iter().try_for_each(Journal::clear)?;
    }
    let reports = run_lanes(&gate, &[&BUILD, if args.is_empty() { &FIRST_LEVEL } else { &NAMED }]);
    let advice = match reports.iter().find(|report| report.has_failed()) {
        _ if !args.is_empty() => "",
        Some(report) if report.step == BUILD.name => "The compiler's messages are above.",
        Some(_) => "To repeat a failed test: cargo xtask test NAME",
        None => HIGHER_LEVELS,
    };
    let implied = Some(BUILD.name);
    let summary = Summary { reports, took: began.elapsed(), advice: advice.to_owned(), implied };
    Ok(summary.conclude(true))
}

/// Returns whether arguments of `cargo test` select tests by name.
fn names_a_test(args: &[String]) -> bool {
    const WITH_VALUE: &str = "-p --package --exclude --test --bin --example --bench -F --features \
                              -j --jobs --profile --target --target-dir --config --color \
                              --message-format --format --skip --test-threads";
    let is_value = |at: usize| at > 0 && WITH_VALUE.split(' ').any(|it| it == args[at - 1]);
    args.iter().enumerate().any(|(at, word)| !word.starts_with('-') && !is_value(at))
}

/// Runs the selected steps and prints the summary.
pub(crate) fn run(workspace: &Workspace, options: &Options) -> Result<ExitCode> {
    if options.full && std::env::var_os(FROM_SOURCE).is_none() {
        // The variable must also be in effect in this process, which installs the tools.
        let again = CommandLine::new(["cargo", "xtask"]).with(std::env::args().skip(1));
        return Ok(exit_code(again.with_variable(FROM_SOURCE, "1").status(&workspace.root)?));
    }
    let began = Instant::now();
    let sample = options.sample.map_or_else(|| sample_of_commit(workspace), Ok)?;
    let scope = Scope { sample, is_full: options.full };
    let journal = Journal::open(workspace, scope)?;
    let (steps, mut reports) = plan(options, scope, &journal);
    let names: Vec<&str> = steps.iter().map(|step| step.name).collect();
    println!("ci: the sample is {sample}; {} steps to run: {}", names.len(), names.join(" "));
    if options.resume {
        let passed = reports.iter().filter(|report| report.has_passed()).count();
        println!("ci: steps that have passed with these files and settings before: {passed}");
    }
    let needs = steps.iter().flat_map(|step| step.needs.iter().chain(step.wants)).copied();
    let setup = Setup::new(workspace, needs, options.full);
    setup.announce_obstacles()?;
    let mut gate = Gate::new(workspace, &setup, scope)?;
    names.iter().try_for_each(|name| journal.forget(name))?;
    gate.journal = Some(journal);
    reports.extend(run_lanes(&gate, &steps));
    let implied = Some(BUILD.name).filter(|build| !options.only.iter().any(|name| name == build));
    let advice = advice(options, scope, &reports);
    Ok(Summary { reports, took: began.elapsed(), advice, implied }.conclude(skips_nothing()))
}

/// Returns the steps to run, and reports of those that are left out or have passed before.
fn plan(
    options: &Options,
    scope: Scope,
    journal: &Journal<'_>,
) -> (Vec<&'static Step>, Vec<Report>) {
    let mut steps = Vec::new();
    let mut reports = Vec::new();
    for step in STEPS {
        if !is_selected(step, options, scope) {
            if options.only.is_empty() {
                reports.push(Report::without_run(step, Verdict::LeftOut(step.when.to_string())));
            }
        } else if options.resume
            && let Some(entries) = journal.passed(step.name)
        {
            reports.push(Report { step: step.name, lane: step.lane, took: None, entries });
        } else {
            steps.push(step);
        }
    }
    if steps.iter().any(|step| step.needs_build) {
        reports.retain(|report| report.step != BUILD.name);
        let runs = |name| name == BUILD.name || steps.iter().any(|step| step.name == name);
        return (STEPS.iter().filter(|step| runs(step.name)).collect(), reports);
    }
    (steps, reports)
}

fn is_selected(step: &Step, options: &Options, scope: Scope) -> bool {
    if !options.only.is_empty() {
        let aliases = ALIASES.iter().filter(|(_, steps)| steps.contains(&step.name));
        let mut names = aliases.map(|(alias, _)| *alias).chain([step.name]);
        return names.any(|name| options.only.iter().any(|named| named == name));
    }
    match step.when {
        When::Always => true,
        When::Group(group) if options.group.is_empty() => scope.is_full || group == scope.group(),
        When::Group(group) => options.group.contains(&group),
        When::Full => scope.is_full,
    }
}

/// Returns the commands that repeat a run, or what has failed in it.
fn advice(options: &Options, scope: Scope, reports: &[Report]) -> String {
    let full = if scope.is_full { " --full" } else { "" };
    let start = format!("cargo xtask ci{full} --sample {}", scope.sample);
    let groups = options.group.iter().map(|group| format!(" --group {group}"));
    let steps = options.only.iter().map(|step| format!(" --only {step}"));
    let same = format!("{start}{}", String::from_iter(groups.chain(steps)));
    let failed = Vec::from_iter(reports.iter().filter(|it| it.has_failed()).map(|it| it.step));
    if failed.is_empty() {
        return format!("To repeat this run: {same}");
    }
    let failed = failed.join(" ");
    format!("To repeat the failed steps: {start} --only {failed}\nTo continue: {same} --resume")
}

/// Runs the steps of each lane in order.
fn run_lanes(gate: &Gate<'_>, steps: &[&Step]) -> Vec<Report> {
    let lane = |lane| steps.iter().filter(move |it| it.lane == lane).map(|it| gate.run(it));
    let mut reports = Vec::new();
    for report in lane(Lane::First) {
        let (name, has_failed) = (report.step, report.has_failed());
        reports.push(report);
        if has_failed {
            let rest = steps.len() - reports.len();
            println!("ci: the run ends, because {name} has failed; {rest} steps have not run");
            return reports;
        }
    }
    thread::scope(|scope| {
        let background = scope.spawn(|| Vec::from_iter(lane(Lane::Background)));
        // Tests with time limits must not compete with the compilers of the set-up.
        let (took, entries) = gate.setup.provide_all();
        reports.push(Report { step: "set-up", lane: Lane::Foreground, took: Some(took), entries });
        reports.extend(lane(Lane::Foreground));
        reports.extend(background.join().expect("steps do not panic"));
    });
    reports.extend(lane(Lane::Last));
    reports
}

#[cfg(test)]
mod tests;
