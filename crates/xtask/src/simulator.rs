//! `cargo xtask sim`: runs the simulator, built with its own profile.

use std::process::ExitCode;

use anyhow::Result;

use crate::command::{CommandLine, exit_code};
use crate::workspace::Workspace;

/// Returns the simulator's command line, without arguments.
pub(crate) fn command_line() -> CommandLine {
    CommandLine::new(["cargo", "run", "--quiet", "--profile", "sim", "--package", "sim", "--"])
}

/// Runs the simulator with the given arguments, and exits with its status.
pub(crate) fn run(workspace: &Workspace, args: Vec<String>) -> Result<ExitCode> {
    if !workspace.target.join("sim").join("sim").exists() {
        eprintln!("building the simulator; the first build takes about a minute");
    }
    Ok(exit_code(command_line().with(args).status(&std::env::current_dir()?)?))
}
