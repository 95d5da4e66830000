//! `cargo xtask ci`, the gate for every change, and `cargo xtask test`.
//!
//! ```text
//!  set-up      prebuilt tools, Python and npm packages, Go tools ─┐
//!  foreground  format, tidy, linters, build ──────────────────────┴─► tests, etcd's, Kubernetes
//!  background                             └─► clippy, documentation, planted bugs
//! ```
//!
//! Tests of processes mostly wait. Steps that only compute therefore run beside them, at the lowest
//! priority. A failed step does not stop the others.

mod output;
mod runner;
mod setup;
mod steps;
mod summary;

use std::process::ExitCode;
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result};
use clap::builder::{PossibleValue, PossibleValuesParser};

use crate::ci::runner::{Gate, Lane, Report, Step};
use crate::ci::setup::Setup;
use crate::ci::steps::{BUILD, STEPS};
use crate::ci::summary::Summary;
use crate::command::{CommandLine, exit_code};
use crate::programs::PROGRAMS;
use crate::record::{Verdict, skips_nothing};
use crate::tools::FROM_SOURCE;
use crate::workspace::Workspace;

/// Run all checks that a change must pass before it is published
///
/// Installs or builds the tools that it needs. Ends with the times of the steps and a list of what
/// was skipped. With TESTS_SKIP_NOTHING=1, it fails if anything was skipped.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Also run what takes too long for every change
    #[arg(long)]
    full: bool,
    /// Run only these steps, and `build` if they need it
    #[arg(long, value_name = "STEP", num_args = 1.., value_parser = step_names())]
    only: Vec<String>,
    /// Number that selects the sample of the expensive tests (default: from the commit's hash)
    #[arg(long, value_name = "N", conflicts_with = "full")]
    sample: Option<u32>,
}

fn step_names() -> PossibleValuesParser {
    PossibleValuesParser::new(
        STEPS.iter().map(|step| PossibleValue::new(step.name).help(step.what)),
    )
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
        _ if options.full => None,
        Some(sample) => Some(sample),
        None => Some(sample_of(&workspace.head()?)?),
    };
    let needs = steps.iter().flat_map(|step| step.needs.iter().chain(step.wants)).copied();
    let setup = Setup::new(workspace, needs, options.full);
    let gate = Gate::new(workspace, &setup, sample)?;
    let mut reports = run_lanes(&gate, &setup, &steps);
    if options.only.is_empty() && !options.full {
        reports.extend(STEPS.iter().filter(|step| step.is_long).map(|step| {
            Report::without_run(step, Verdict::LeftOut("only with --full".to_owned()))
        }));
    }
    let summary = Summary { reports, took: began.elapsed(), sample };
    print!("{summary}");
    Ok(if summary.passes(skips_nothing()) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs the steps of each lane in order, while the set-up proceeds.
fn run_lanes(gate: &Gate<'_>, setup: &Setup<'_>, steps: &[&Step]) -> Vec<Report> {
    let run_lane = |lane: Lane, is_built: bool| -> Vec<Report> {
        let run = |step: &&Step| match is_built || !step.needs_build {
            true => gate.run(step),
            false => Report::without_run(step, Verdict::Skipped("the build failed".to_owned())),
        };
        steps.iter().filter(|step| step.lane == lane).map(run).collect()
    };
    thread::scope(|scope| {
        let installing = scope.spawn(|| setup.provide_all());
        let first = run_lane(Lane::First, true);
        let is_built = !first.iter().any(|report| report.step == BUILD && report.has_failed());
        // Tests with time limits must not compete with the compilers of the set-up.
        let (took, entries) = installing.join().expect("the set-up does not panic");
        let background = scope.spawn(move || run_lane(Lane::Background, is_built));
        let foreground = run_lane(Lane::Foreground, is_built);
        let background = background.join().expect("steps do not panic");
        let setup = Report { step: "set-up", lane: Lane::Background, took: Some(took), entries };
        [setup].into_iter().chain(first).chain(foreground).chain(background).collect()
    })
}

fn selected(options: &Options) -> Vec<&'static Step> {
    let is_named = |step: &Step| options.only.iter().any(|name| name == step.name);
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
    fn sample_changes_with_the_commit() {
        assert_eq!(sample_of("b0c9229").unwrap(), 0xb0c9);
        assert_eq!(sample_of("985b12c").unwrap(), 0x985b);
    }
}
