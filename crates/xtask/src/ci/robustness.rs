//! The step that lets etcd's robustness model judge the server: see `tools/sources/robustness`.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::ci::runner::Job;
use crate::ci::setup::{Need, text};
use crate::command::CommandLine;

pub(super) const DRIVER: Need = Need::Tool("robustness");

/// The number of pairs of traffic and fault.
const ROUNDS: u32 = 24;
/// Ways to falsify a history. The model must refuse each.
const SABOTAGES: [&str; 4] = ["lose-writes", "stale-read", "drop-event", "wrong-history"];

/// The driver's exit statuses.
const CLEAN: i32 = 0;
const WRONG: i32 = 1;
const UNDECIDED: i32 = 3;

pub(super) fn run(job: &mut Job<'_>) -> Result<()> {
    let first = job.gate.scope.sample % 1000 * ROUNDS;
    for round in first..first + ROUNDS {
        check_round(job, &format!("-round={round}"), CLEAN)?;
    }
    SABOTAGES.iter().try_for_each(|name| check_round(job, &format!("-sabotage={name}"), WRONG))
}

fn check_round(job: &Job<'_>, flag: &str, expected: i32) -> Result<()> {
    let directory = job.gate.directory.join("robustness");
    let server = job.gate.directory.join("programs/holdfast");
    // The members have fixed ports, and must end with the driver.
    let line = CommandLine::new(["unshare", "--net", "--pid", "--kill-child", "--mount-proc"])
        .with(["sh", "-c", r#"ip link set lo up && exec "$@""#, "sh", &text(&job.path(DRIVER)?)])
        .with(["-server", &text(&server), "-out", &text(&directory), flag]);
    let attempt = || -> Result<Option<i32>> {
        if directory.exists() {
            fs::remove_dir_all(&directory).context("cannot remove the files of the last round")?;
        }
        fs::create_dir(&directory).context("cannot create a directory for the round")?;
        Ok(line.status(&directory)?.code())
    };
    let status = match attempt()? {
        Some(UNDECIDED) => attempt()?,
        decided => decided,
    };
    ensure!(status == Some(expected), "`{line}` ended with {status:?} instead of {expected}");
    Ok(())
}
