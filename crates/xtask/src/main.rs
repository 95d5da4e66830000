//! The program behind `cargo xtask`.

use std::process::ExitCode;

use clap::Parser as _;

fn main() -> ExitCode {
    xtask::command::conclude(xtask::Task::parse().run())
}
