//! The program `holdfast`: wires the parts of a member together, and holds the commands.
//!
//! ```text
//!   main ─┬─► cli ─► import, start::restoration, backup, …    a command runs and exits
//!         └─► run ─► start ─► member ─► parts ─► services ─► transport
//!                      │                  └─► backup, follow
//!                      └─► layout, recovery, bootstrap, admission
//! ```
//!
//! | module | job |
//! | --- | --- |
//! | `run` | Starts a member, runs it, and shuts it down. Read it first. |
//! | `start` | Opens the data directory, or founds or joins a cluster. |
//! | `bootstrap` | Computes the IDs of members and clusters, as etcd does. |
//! | `admission` | The service through which the operator founds, extends and recovers a cluster. |
//! | `recovery` | Makes a new cluster of a member whose cluster has lost its quorum. |
//! | `layout` | The directories of a member. |
//! | `import` | Reads snapshot files, and etcd's database and log. |
//! | `cli` | Flags and output of each command. |
//! | `health`, `metrics_page`, `log`, `systemd` | What the process reports about itself. |
//!
//! Errors here end the process with a message and nothing decides by their cause, so they are
//! `anyhow`'s.

mod admission;
mod bootstrap;
mod cli;
mod health;
mod import;
mod layout;
mod log;
mod metrics_page;
mod parts;
mod recovery;
#[cfg(test)]
mod reference;
mod run;
mod start;
mod systemd;

use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;

use anyhow::Result;
use settings::{ConfigError, Environment, Loaded, Notice, escaped};

/// Runs the command that the arguments of the process name, or a member.
#[must_use]
pub fn main() -> ExitCode {
    match execute() {
        Ok(code) => code,
        Err(error) => {
            // If standard error fails, the exit status is all that is left.
            drop(writeln!(io::stderr(), "holdfast: {}", escaped(&format!("{error:#}"))));
            error.downcast_ref().map_or(ExitCode::FAILURE, |error: &ConfigError| {
                ExitCode::from(error.exit_status())
            })
        }
    }
}

fn execute() -> Result<ExitCode> {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let environment: Environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value)))
        .collect();
    if let Some(done) = cli::run(&arguments, &environment) {
        return done;
    }
    let (config, notices) = match settings::load(&arguments, &environment)? {
        Loaded::Help => {
            cli::print_help(&mut io::stdout().lock())?;
            return Ok(ExitCode::SUCCESS);
        }
        Loaded::Version => {
            settings::print_version(&mut io::stdout().lock())?;
            return Ok(ExitCode::SUCCESS);
        }
        Loaded::Member(config, notices) => (*config, notices),
    };
    log::init(&config.log)?;
    notices.iter().for_each(Notice::log);
    run::run(config)
}
