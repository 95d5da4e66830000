//! The program behind `cargo xtask cluster`, `demo` and `e2e`: a local Kubernetes, and the
//! demonstration and the end-to-end tests that run on it.
//!
//! The module `cluster` starts and stops the Kubernetes, and makes its nodes fail. `demo` installs
//! the operator there and shows failover and scaling. `e2e` runs the tests of the operator. None of
//! them links the server or the operator: they use the built programs.

mod cluster;
mod demo;
mod e2e;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use xtask::command::conclude;
use xtask::workspace::Workspace;

/// The commands of `cargo xtask` that need a Kubernetes.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
enum Task {
    Cluster(cluster::Options),
    Demo(demo::Options),
    E2e(e2e::Options),
}

fn main() -> ExitCode {
    conclude(run(Task::parse()))
}

fn run(task: Task) -> Result<ExitCode> {
    let workspace = Workspace::find()?;
    match task {
        Task::Cluster(options) => cluster::run(&workspace, options),
        Task::Demo(options) => demo::run(&workspace, options),
        Task::E2e(options) => e2e::run(&workspace, options),
    }
}
