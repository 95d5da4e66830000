//! `cargo xtask ci`, the gate for every change, and `cargo xtask test`.
//!
//! ```text
//!  format, tidy, linters, build ─┬─► set-up ─► tests, etcd's, Kubernetes ─┬─► tests that run alone
//!                                └─► clippy, documentation, planted bugs ─┘
//! ```
//!
//! Tests of processes mostly wait. Steps that only compute therefore run beside them, at the lowest
//! priority. A failure before the fork ends the run. A later one does not stop the other steps.

mod guides;
mod output;
mod robustness;
mod runner;
mod setup;
mod steps;
mod summary;
mod system;

use std::process::ExitCode;
use std::thread;
use std::time::{Instant, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use clap::builder::{PossibleValue, PossibleValuesParser};

use crate::ci::runner::{Gate, Lane, Report, Scope, Step};
use crate::ci::setup::Setup;
use crate::ci::steps::{BUILD, FORMER_NAMES, STEPS};
use crate::ci::summary::Summary;
use crate::command::{CommandLine, exit_code};
use crate::programs::PROGRAMS;
use crate::record::{Verdict, skips_nothing};
use crate::tools::FROM_SOURCE;
use crate::workspace::Workspace;

/// Run all checks that a change must pass before it is published
///
/// Installs or builds what it needs; as root on Debian, also the system's packages. Begins with
/// what it cannot install, and ends with the times of the steps and a list of what was skipped.
/// With TESTS_SKIP_NOTHING=1, it fails if anything was skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Also run what takes too long for every change
    #[arg(long)]
    full: bool,
    /// Run only these steps, and `build` if they need it
    #[arg(long, value_name = "STEP", num_args = 1.., value_parser = step_names())]
    only: Vec<String>,
    /// Number that selects all seeds, and a part of the expensive tests (default: from the commit's
    /// hash; with --full a new one)
    #[arg(long, value_name = "N")]
    sample: Option<u32>,
}

fn step_names() -> PossibleValuesParser {
    let names = STEPS.iter().map(|step| PossibleValue::new(step.name).help(step.what));
    let former = FORMER_NAMES.map(|(name, _)| PossibleValue::new(name).hide(true));
    PossibleValuesParser::new(names.chain(former))
}

/// Runs all tests and passes `args` to `cargo test`.
pub(crate) fn test(workspace: &Workspace, args: Vec<String>) -> Result<ExitCode> {
    let mut command = CommandLine::new(["cargo", "test", "--workspace"]);
    // With arguments, cargo may leave out programs, or build them elsewhere.
    if args.is_empty() {
        let programs = workspace.target.join("debug");
        command = command.with_variable(PROGRAMS, &programs.display().to_string());
    }
    Ok(exit_code(command.with(args).status(&workspace.root)?))
}

/// Runs the selected steps and prints the summary.
pub(crate) fn run(workspace: &Workspace, options: &Options) -> Result<ExitCode> {
    if options.full && std::env::var_os(FROM_SOURCE).is_none() {
        // The variable must also be in effect in this process, which installs the tools.
        let again = CommandLine::new(["cargo", "xtask"]).with(std::env::args().skip(1));
        return Ok(exit_code(again.with_variable(FROM_SOURCE, "1").status(&workspace.root)?));
    }
    let began = Instant::now();
    let steps = selected(options);
    let sample = match options.sample {
        Some(sample) => sample,
        None if options.full => UNIX_EPOCH.elapsed()?.subsec_micros(),
        None if workspace.is_clone() => sample_of(&workspace.git(&["rev-parse", "HEAD"])?)?,
        None => 0,
    };
    let scope = Scope { sample, is_full: options.full };
    println!("ci: the sample is {sample}");
    let needs = steps.iter().flat_map(|step| step.needs.iter().chain(step.wants)).copied();
    let setup = Setup::new(workspace, needs, options.full);
    let obstacles = setup.obstacles().join("\n  ");
    if !obstacles.is_empty() {
        ensure!(!skips_nothing(), "no test may be skipped, but this is missing:\n  {obstacles}");
        println!("ci: some tests will be skipped, because this is missing:\n  {obstacles}");
    }
    let mut reports = run_lanes(&Gate::new(workspace, &setup, scope)?, &steps);
    if options.only.is_empty() && !options.full {
        reports.extend(STEPS.iter().filter(|step| step.is_long).map(|step| {
            Report::without_run(step, Verdict::LeftOut("only with --full".to_owned()))
        }));
    }
    let implied = Some(BUILD).filter(|_| !options.only.iter().any(|name| name == BUILD));
    let summary = Summary { reports, took: began.elapsed(), scope, implied };
    print!("{summary}");
    Ok(if summary.passes(skips_nothing()) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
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

fn selected(options: &Options) -> Vec<&'static Step> {
    let is_named = |step: &Step| {
        options
            .only
            .iter()
            .any(|name| name == step.name || FORMER_NAMES.contains(&(name, step.name)))
    };
    if options.only.is_empty() {
        return STEPS.iter().filter(|step| options.full || !step.is_long).collect();
    }
    let needs_build = STEPS.iter().any(|step| is_named(step) && step.needs_build);
    STEPS.iter().filter(|step| is_named(step) || (needs_build && step.name == BUILD)).collect()
}

/// Returns the sample of a commit: the first digits of its hash.
fn sample_of(hash: &str) -> Result<u32> {
    let sample = hash.get(..4).and_then(|digits| u32::from_str_radix(digits, 16).ok());
    sample.with_context(|| format!("`{hash}` is not the hash of a commit"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(full: bool, only: &[&str]) -> Vec<&'static str> {
        let only = only.iter().map(|name| (*name).to_owned()).collect();
        let steps = selected(&Options { full, only, sample: None });
        steps.iter().map(|step| step.name).collect()
    }

    #[test]
    fn full_gate_has_every_step_once() {
        let mut all = names(true, &[]);
        assert!(all.contains(&"release") && !names(false, &[]).contains(&"release"));
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), STEPS.len());
    }

    #[test]
    fn named_steps_bring_the_build_only_if_they_need_it() {
        assert_eq!(names(false, &["clippy", "format"]), ["format", "clippy"]);
        assert_eq!(names(false, &["kubernetes"]), ["build", "kubernetes"]);
    }

    #[test]
    fn former_names_of_steps_still_work() {
        assert_eq!(names(false, &["planner-bugs", "salvage-bugs"]), ["planted-bugs"]);
    }

    #[test]
    fn only_a_failure_in_the_first_lane_ends_the_run() {
        let root = std::env::temp_dir().join(format!("xtask-lanes-{}", std::process::id()));
        let workspace = Workspace { root: root.clone(), target: root, packages: Vec::new() };
        let setup = Setup::new(&workspace, std::iter::empty(), false);
        let gate = Gate::new(&workspace, &setup, Scope::default()).unwrap();
        let failing = |name, lane| Step {
            name,
            lane,
            needs: &[],
            work: |_| anyhow::bail!("wrong"),
            ..STEPS[0]
        };
        let ran = |lane| {
            let steps = [&failing("a", lane), &failing("b", lane), &failing("c", Lane::Last)];
            Vec::from_iter(run_lanes(&gate, &steps).iter().map(|report| report.step))
        };
        assert_eq!(ran(Lane::First), ["a"]);
        assert_eq!(ran(Lane::Foreground), ["set-up", "a", "b", "c"]);
        std::fs::remove_dir_all(&workspace.root).unwrap();
    }

    #[test]
    fn sample_changes_with_the_commit() {
        assert_eq!(sample_of("b0c9229").unwrap(), 0xb0c9);
        assert_eq!(sample_of("985b12c").unwrap(), 0x985b);
    }
}
