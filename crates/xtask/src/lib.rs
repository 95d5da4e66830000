//! The repository's automation. `cargo xtask help` lists the commands.
//!
//! Depends on no crate of the workspace, so that it works while they do not compile. Each
//! subcommand is a module; this file only dispatches to them. The subcommands that test the built
//! programs are packages below `tests/`. They use this library, and are compiled when they first
//! run.

mod api;
pub mod arch;
mod ci;
pub mod command;
pub mod dist;
pub mod files;
pub mod image;
pub mod install;
pub mod kubernetes;
pub mod levels;
mod mutants;
pub mod programs;
pub mod record;
pub mod registry;
pub mod release;
pub mod released;
pub mod run;
pub mod sample;
mod simulator;
mod suites;
mod tar;
mod testing;
mod tidy;
pub mod tools;
pub mod workspace;

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use clap::Parser;

use crate::kubernetes::TESTS as KUBERNETES;
use crate::workspace::Workspace;

/// Automation of the Holdfast repository.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
pub struct Task {
    #[command(subcommand)]
    command: Subcommand,
}

#[derive(Debug, clap::Subcommand)]
enum Subcommand {
    Ci(ci::Options),
    Test(ci::TestOptions),
    Soak(ci::soak::Options),
    /// Check the rules of docs/CONTRIBUTING.md that a program can check
    Tidy,
    Api(api::Options),
    /// Run the simulator with ARGS; without ARGS it prints its usage
    Sim(Passed),
    Mutants(mutants::Options),
    Tools(tools::Options),
    /// Run a local Kubernetes: up, down, status, and node failures
    Cluster(Passed),
    /// Install the operator and a cluster, and show failover and scaling
    Demo(Passed),
    /// Run the end-to-end tests on the local Kubernetes
    E2e(Passed),
    Suites(suites::Options),
    Dist(dist::Options),
    Image(image::Options),
    Install(install::Options),
    Release(release::Options),
    /// Compare the performance of etcd and Holdfast
    Bench(Passed),
}

// Arguments for another program, which also answers `--help`.
#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true)]
struct Passed {
    #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
    args: Vec<String>,
}

impl Task {
    /// Runs the subcommand.
    pub fn run(self) -> Result<ExitCode> {
        let workspace = Workspace::find;
        match self.command {
            Subcommand::Ci(options) => ci::run(&workspace()?, &options),
            Subcommand::Test(_) => ci::test(&workspace()?, &as_typed()),
            Subcommand::Soak(options) => ci::soak::run(&workspace()?, &options),
            Subcommand::Tidy => tidy::run(&workspace()?),
            Subcommand::Api(options) => api::run(&workspace()?, &options),
            Subcommand::Sim(Passed { args }) => simulator::run(&workspace()?, args),
            Subcommand::Mutants(options) => mutants::run(&workspace()?, options),
            Subcommand::Tools(options) => tools::run(&options),
            Subcommand::Cluster(passed) => become_program(KUBERNETES, Some("cluster"), passed),
            Subcommand::Demo(passed) => demo(passed),
            Subcommand::E2e(passed) => become_program(KUBERNETES, Some("e2e"), passed),
            Subcommand::Suites(options) => suites::run(&workspace()?, &options),
            Subcommand::Dist(options) => dist::run(&workspace()?, &options),
            Subcommand::Image(options) => image::run(&workspace()?, options),
            Subcommand::Install(options) => install::run(&workspace()?, &options),
            Subcommand::Release(options) => release::run(&workspace()?, &options),
            Subcommand::Bench(passed) => become_program("bench", None, passed),
        }
    }
}

/// Returns the words after the subcommand. Unlike clap, it keeps a leading `--`, after which
/// `cargo test` expects the arguments of the test executables.
fn as_typed() -> Vec<String> {
    std::env::args().skip(2).collect()
}

/// Says how long the demo takes, before its own program is compiled, and runs it.
fn demo(passed: Passed) -> Result<ExitCode> {
    if !passed.args.iter().any(|word| ["--down", "--help", "-h"].contains(&word.as_str())) {
        eprintln!(
            "demo: the first run takes about 12 minutes on two cores, mostly to compile; later \
             ones take about 3"
        );
    }
    become_program(KUBERNETES, Some("demo"), passed)
}

/// Replaces this process by the program `name` of a package below `tests/`, and builds it first if
/// necessary.
fn become_program(name: &str, subcommand: Option<&str>, passed: Passed) -> Result<ExitCode> {
    let program = programs::program(&Workspace::find()?, name)?;
    let error = Command::new(&program).args(subcommand).args(passed.args).exec();
    Err(error).with_context(|| format!("cannot run {}", program.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Subcommand, clap::Error> {
        Ok(Task::try_parse_from(line.split(' '))?.command)
    }

    #[test]
    fn definition_of_the_commands_is_consistent() {
        <Task as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn unknown_command_is_refused_with_a_similar_one() {
        let text = parse("xtask tidi").expect_err("there is no such command").to_string();
        assert!(text.contains("'tidi'") && text.contains("'tidy'"), "{text}");
    }

    #[test]
    fn options_of_other_programs_are_passed_on() {
        let Ok(Subcommand::Sim(passed)) = parse("xtask sim --help --seed 7") else {
            panic!("the simulator parses its own options");
        };
        assert_eq!(passed.args, ["--help", "--seed", "7"]);
    }
}
