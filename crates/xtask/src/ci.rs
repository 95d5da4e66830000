//! `cargo xtask ci`, the gate for every change, and `cargo xtask test`.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::command::{CommandLine, exit_code};
use crate::image::PROGRAMS;
use crate::workspace::Workspace;

/// A step of the gate. The command exits with 0 if the step passes.
struct Step {
    name: &'static str,
    command: CommandLine,
}

/// Runs all tests and passes `args` to `cargo test`.
pub(crate) fn test(workspace: &Workspace, args: Vec<String>) -> Result<ExitCode> {
    let mut command = CommandLine::new(["cargo", "test", "--workspace"]);
    // With arguments, cargo may leave out programs, or build them elsewhere.
    if args.is_empty() {
        command = command.with_variable(PROGRAMS, &programs(workspace));
    }
    Ok(exit_code(command.with(args).status(&workspace.root)?))
}

/// Returns the directory of the programs that `cargo test --workspace` builds.
fn programs(workspace: &Workspace) -> String {
    workspace.target.join("debug").display().to_string()
}

/// Runs every step, in order, until one fails.
pub(crate) fn run(workspace: &Workspace) -> Result<ExitCode> {
    let steps = steps(&programs(workspace));
    let began = Instant::now();
    for (at, Step { name, command }) in steps.iter().enumerate() {
        println!("ci: [{}/{}] {name}: {command}", at + 1, steps.len());
        let step_began = Instant::now();
        let status = command.status(&workspace.root)?;
        let took = duration(step_began.elapsed());
        if !status.success() {
            println!(
                "ci: {name} failed after {took} with {status}; to run this step alone: {command}"
            );
            return Ok(ExitCode::FAILURE);
        }
        println!("ci: [{}/{}] {name} passed in {took}", at + 1, steps.len());
    }
    println!("ci: all {} steps passed in {}", steps.len(), duration(began.elapsed()));
    Ok(ExitCode::SUCCESS)
}

/// Returns the steps, with the quickest ones first. The tests build programs into a directory, from
/// which later steps take them.
fn steps(programs: &str) -> Vec<Step> {
    let cargo = |words: &[&str]| CommandLine::new(["cargo"]).with(words.iter().copied());
    vec![
        Step { name: "format", command: cargo(&["fmt", "--check"]) },
        Step { name: "tidy", command: cargo(&["xtask", "tidy"]) },
        Step {
            name: "clippy",
            command: cargo(&["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"]),
        },
        Step {
            name: "documentation",
            command: cargo(&["doc", "--workspace", "--no-deps", "--document-private-items"])
                .with_variable("RUSTDOCFLAGS", "-D warnings"),
        },
        Step {
            name: "tests",
            command: cargo(&["xtask", "test"]).with_variable("TESTS_ALL_FAULTS", "1"),
        },
        Step {
            name: "etcd's own tests",
            command: cargo(&["xtask", "suites", "common", "--quick"])
                .with_variable(PROGRAMS, programs),
        },
        Step {
            name: "etcd's own tests of users and JSON",
            command: cargo(&["xtask", "suites", "e2e", "--quick"])
                .with_variable(PROGRAMS, programs),
        },
        Step {
            name: "simulation, and its planted bugs",
            command: cargo(&["xtask", "mutants", "--check"]),
        },
        Step {
            name: "planted bugs of the planner",
            command: cargo(&["xtask", "mutants", "--planner"]),
        },
        Step {
            name: "planted bugs of the permission checks",
            command: cargo(&["xtask", "mutants", "--permissions"]),
        },
        Step {
            name: "Kubernetes",
            command: cargo(&["xtask", "e2e", "--quick"]).with_variable(PROGRAMS, programs),
        },
    ]
}

/// Formats a duration in minutes and seconds.
fn duration(time: Duration) -> String {
    let seconds = time.as_secs();
    if seconds < 60 {
        return format!("{:.1} s", time.as_secs_f64());
    }
    format!("{} min {} s", seconds / 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_said_in_minutes_and_seconds() {
        assert_eq!(duration(Duration::from_millis(2340)), "2.3 s");
        assert_eq!(duration(Duration::from_secs(59)), "59.0 s");
        assert_eq!(duration(Duration::from_secs(185)), "3 min 5 s");
    }

    #[test]
    fn steps_have_different_names_and_show_what_they_run() {
        let steps = steps("target/debug");
        let mut names: Vec<&str> = steps.iter().map(|step| step.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), steps.len(), "a name says which step failed");
        let documentation = steps.iter().find(|step| step.name == "documentation");
        assert!(
            documentation.is_some_and(|step| step.command.to_string().starts_with("RUSTDOCFLAGS=")),
            "a command that is copied works as it did here"
        );
    }
}
