//! Planted bugs that the tests of their own crate must find.
//!
//! They have the same format as those of the core. One build of the tests contains all of them. It
//! uses the workspace's target directory, so that dependencies are built only once.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context as _, Result, bail, ensure};

use super::{VARIABLE, copy, load, number, position};
use crate::command::cargo_command;
use crate::workspace::Workspace;

/// Planted bugs, and the tests that must find them.
pub(super) struct Suite {
    /// Directory of the planted bugs.
    pub(super) directory: &'static str,
    /// Crate with the tests.
    package: &'static str,
    /// Arguments that select the executable with the tests.
    target: &'static [&'static str],
    /// Names of tests, fastest first. They must pass with no bug active.
    hunters: &'static [&'static str],
    /// Names of tests that run if the others find nothing. They take long, so that they pass with
    /// no bug active is checked only by an earlier step of `ci`.
    slow_hunters: &'static [&'static str],
}

/// The operator's decisions.
pub(super) const PLANNER: Suite = Suite {
    directory: "crates/planner/mutants/",
    package: "planner",
    target: &["--test", "planner"],
    hunters: &["without_faults", "scripts_print", "recovered_only_if", "survivor_that_missed"],
    slow_hunters: &["fault_at_every_write"],
};

/// The permission checks of the state machine, and following another cluster.
pub(super) const PERMISSIONS: Suite = Suite {
    directory: "crates/store/mutants/",
    package: "store",
    target: &["--lib"],
    hunters: &["auth::tests", "follow::tests"],
    slow_hunters: &[],
};

impl Suite {
    /// Applies all bugs, and runs the tests with each of the named ones, or with all.
    pub(super) fn run(&self, workspace: &Workspace, names: &[String]) -> Result<ExitCode> {
        let package = self.package;
        let mutants = load(workspace, self.directory)?;
        let chosen: Vec<usize> = if names.is_empty() {
            (0..mutants.len()).collect()
        } else {
            names.iter().map(|name| position(&mutants, name)).collect::<Result<_>>()?
        };
        let source = workspace.target.join("mutants").join(package);
        copy::write_sources(workspace, &mutants, &source)?;
        let tests = self.build(workspace, &source)?;
        let passes = |bug: u32, hunter: &str| -> Result<bool> {
            let mut command = Command::new(&tests);
            command.arg(hunter).current_dir(source.join("crates").join(package));
            command.env(VARIABLE, bug.to_string()).env("TESTS_ALL_FAULTS", "1");
            command.stdout(Stdio::null()).stderr(Stdio::null());
            let status = command.status();
            Ok(status.with_context(|| format!("cannot run {}", tests.display()))?.success())
        };
        for hunter in self.hunters {
            ensure!(passes(0, hunter)?, "with no bug active, the tests `{hunter}` must pass");
        }
        let mut missed = Vec::new();
        for &at in &chosen {
            let name = &mutants[at].name;
            let mut found = None;
            for hunter in self.hunters.iter().chain(self.slow_hunters) {
                if !passes(number(at), hunter)? {
                    found = Some(hunter);
                    break;
                }
            }
            match found {
                Some(hunter) => println!("{name}: found by {hunter}"),
                None => {
                    println!("{name}: survived");
                    missed.push(name.as_str());
                }
            }
        }
        if missed.is_empty() {
            println!("mutants: the tests of `{package}` found all {}", chosen.len());
            return Ok(ExitCode::SUCCESS);
        }
        println!("mutants: not found: {}; the tests of `{package}` miss them", missed.join(", "));
        Ok(ExitCode::FAILURE)
    }

    /// Builds the tests in the copy, and returns the path of the executable.
    fn build(&self, workspace: &Workspace, source: &Path) -> Result<PathBuf> {
        let output = cargo_command()
            .args(["test", "--no-run", "--package", self.package])
            .args(self.target)
            .args(other_artifacts(workspace))
            .arg("--target-dir")
            .arg(&workspace.target)
            .current_dir(source)
            .output()
            .context("cannot run cargo")?;
        let text = String::from_utf8_lossy(&output.stderr);
        if !output.status.success() {
            bail!("the sources with all planted bugs do not compile:\n{text}");
        }
        let line = text.lines().find(|line| line.trim_start().starts_with("Executable "));
        let path = line.and_then(|line| line.split('(').nth(1)?.strip_suffix(')'));
        let path =
            path.with_context(|| format!("cargo did not print the path of the tests:\n{text}"))?;
        Ok(PathBuf::from(path))
    }
}

/// Returns arguments that make cargo store the crates of the copy apart from the workspace's own.
///
/// Crates with the same name, place in the workspace and profile share their files in the target
/// directory. Cargo would then take the copy's crates, with the planted bugs, for the workspace's,
/// and not notice changes there any more.
fn other_artifacts(workspace: &Workspace) -> impl Iterator<Item = String> {
    let packages = workspace.packages.iter();
    packages.map(|package| format!("--config=profile.dev.package.{}.debug=false", package.name))
}
