//! Prints the results of runs.

use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use sim::options::Options;
use sim::shrink::shrink;
use sim::trace::Trace;

/// Writes the trace of a run as a timeline page, and as text.
pub(crate) fn keep(trace: &Trace, html: Option<&str>, lines: Option<&str>) -> Result<()> {
    if let Some(path) = html {
        std::fs::write(path, sim::html::render(trace))
            .with_context(|| format!("cannot write {path}"))?;
        println!("wrote the timeline to {path}");
    }
    if let Some(path) = lines {
        let lines: String = trace.events.iter().map(|event| format!("{event}\n")).collect();
        std::fs::write(path, lines).with_context(|| format!("cannot write {path}"))?;
        println!("wrote the trace to {path}");
    }
    Ok(())
}

pub(crate) fn exit_code(has_passed: bool) -> ExitCode {
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the length of a run.
pub(crate) fn length(events: u64, simulated: u64) {
    println!("{events} events in {:.1} simulated seconds", seconds(simulated));
}

/// Converts simulated microseconds to seconds.
#[expect(clippy::cast_precision_loss, reason = "the figure is only shown")]
pub(crate) fn seconds(simulated: u64) -> f64 {
    simulated as f64 / 1e6
}

/// Searches for a smaller run that fails in the same way, and prints its command.
pub(crate) fn smaller(options: &Options, oracle: &str) {
    let shrunk = shrink(options, oracle);
    let words: Vec<&str> = shrunk.without.iter().map(|fault| fault.word()).collect();
    let left: Vec<&str> = shrunk.options.faults().iter().map(|fault| fault.word()).collect();
    let without =
        if words.is_empty() { String::new() } else { format!(" --without {}", words.join(",")) };
    println!(
        "it fails with {} alone:\n    cargo xtask sim --seed {}{without} --milliseconds {} --html \
         failure.html",
        if left.is_empty() { "no faults".to_owned() } else { left.join(", ") },
        options.seed,
        shrunk.options.duration.div_ceil(1000),
    );
}

/// Returns the commit that is checked out, if git can tell.
pub(crate) fn commit() -> String {
    let answer = Command::new("git").args(["describe", "--always", "--dirty"]).output();
    match answer {
        Ok(output) if output.status.success() => {
            format!("commit {}", String::from_utf8_lossy(&output.stdout).trim())
        }
        Ok(_) | Err(_) => "an unknown commit".to_owned(),
    }
}
