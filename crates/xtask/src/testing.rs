//! Builds the Rust tests once, and runs any selection of them without cargo.
//!
//! `cargo test` runs one executable after the other, and never ends a test that hangs. nextest does
//! better, but the first level must work with nothing but Rust installed.

mod pool;
mod process;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::command::CommandLine;
use crate::files;
use crate::levels::{ALL_LEVELS, Level};
use crate::programs::PROGRAMS;
use crate::record::Entry;
use crate::workspace::{Workspace, output};

/// Programs that tests start.
const BINARIES: [&str; 7] = [
    "holdfast",
    "holdfast-operator",
    "kubectl-raft",
    "probe-client",
    "kubernetes-tests",
    "registry",
    "xtask",
];

/// Parts of the names of the tests whose seeds come from the crate `seeds`, or from the sample.
pub(crate) const MODELS: [&str; 16] = [
    "log_behaves_as_its_model",
    "progress_never_claims_more",
    "follower_catches_up_over_a_link",
    "tree_does_what_a_sorted_map_does",
    "changed_frames_are_read_as_by_h2",
    "store_does_what_the_model_does",
    "each_key_is_in_exactly_one_row",
    "sampled_seeds_meet_no_harm_and_heal",
    "model_of_operators",
    "model_of_users",
    "fault_at_every_write",
    "every_watcher_is_told_what_a_filter",
    "state_machine_answers_as_the_model_does",
    "undo::undo::tests::",
    "log_holds_what_its_definition_holds",
    "wal::wal::crash::",
];

/// Environment variables of a test.
pub(crate) type Variables = Vec<(&'static str, String)>;

/// A Rust test.
#[derive(Clone, Debug)]
pub(crate) struct Test {
    package: String,
    /// Name of cargo's target.
    target: String,
    /// Path of the function within the target.
    pub(crate) name: String,
    executable: PathBuf,
    /// Directory of the package.
    directory: PathBuf,
}

/// All tests, and the programs that they start.
#[derive(Debug)]
pub(crate) struct Build {
    tests: Vec<Test>,
    /// Directory for the programs, and for the output of running tests.
    directory: PathBuf,
}

/// Cargo's message about an executable.
#[derive(Deserialize)]
struct Artifact {
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

impl Test {
    /// Returns the name that is unique in the workspace. It is one word, so that it can be pasted.
    pub(crate) fn full_name(&self) -> String {
        format!("{}::{}::{}", self.package, self.target, self.name)
    }

    pub(crate) fn level(&self) -> Level {
        Level::of(&self.name)
    }

    /// Returns whether it is among the tests of whole processes.
    pub(crate) fn starts_processes(&self) -> bool {
        [("tests", "suite"), ("server", "program")].contains(&(&*self.package, &*self.target))
    }
}

impl Build {
    /// Compiles the tests of all levels, and copies the programs to `programs` in `directory`.
    pub(crate) fn new(workspace: &Workspace, directory: &Path) -> Result<Build> {
        let line =
            CommandLine::new(["cargo", "build", "--workspace", "--profile=test", ALL_LEVELS])
                .with(["--tests", "--examples", "--message-format=json-render-diagnostics"])
                .with(BINARIES.map(|name| format!("--bin={name}")));
        let built = line.command(&workspace.root)?.stderr(Stdio::inherit()).output();
        let built = built.with_context(|| format!("cannot run `{line}`"))?;
        ensure!(built.status.success(), "`{line}` ended with {}", built.status);

        let programs = directory.join("programs");
        files::empty_directory(&programs)?;
        let mut tests = Vec::new();
        for message in built.stdout.split(|byte| *byte == b'\n') {
            let Ok(artifact) = serde_json::from_slice::<Artifact>(message) else { continue };
            if artifact.profile.test {
                tests.extend(list(workspace, &artifact)?);
            } else if BINARIES.contains(&&*artifact.target.name) {
                // A copy, because a later build may replace the file.
                fs::copy(&artifact.executable, programs.join(&artifact.target.name))
                    .with_context(|| format!("cannot copy {}", artifact.executable.display()))?;
            }
        }
        tests.sort_by_cached_key(Test::full_name);
        Ok(Build { tests, directory: directory.to_owned() })
    }

    /// Checks that each text is in the name of a test.
    pub(crate) fn check_names(&self, parts: &[impl AsRef<str>]) -> Result<()> {
        for part in parts.iter().map(AsRef::as_ref) {
            let exists = self.tests.iter().any(|test| test.full_name().contains(part));
            ensure!(exists, "no test has `{part}` in its name");
        }
        Ok(())
    }

    /// Runs the selected tests, of which there must be one. Returns their results.
    pub(crate) fn run(
        &self,
        is_selected: impl Fn(&Test) -> bool,
        mut variables: Variables,
    ) -> Result<Vec<Entry>> {
        let tests: Vec<&Test> = self.tests.iter().filter(|test| is_selected(test)).collect();
        ensure!(!tests.is_empty(), "no test is selected");
        variables.push((PROGRAMS, self.directory.join("programs").display().to_string()));
        let scratch = self.directory.join("running");
        files::empty_directory(&scratch)?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        pool::run(&tests, cores, |number, test| {
            process::run(test, &variables, &scratch.join(number.to_string()), process::LIMIT)
        })
    }
}

/// Returns the tests in an executable.
fn list(workspace: &Workspace, artifact: &Artifact) -> Result<Vec<Test>> {
    let Artifact { manifest_path, target, executable, .. } = artifact;
    let package = workspace.packages.iter().find(|it| it.manifest_path == *manifest_path);
    let package =
        package.with_context(|| format!("unknown package {}", manifest_path.display()))?;
    let directory = manifest_path.parent().context("a manifest is in a directory")?;
    let listing = output(Command::new(executable).args(["--list", "--format=terse"]))?;
    let names = listing.lines().filter_map(|line| line.strip_suffix(": test"));
    let test = |name: &str| Test {
        package: package.name.clone(),
        target: target.name.clone(),
        name: name.to_owned(),
        executable: executable.clone(),
        directory: directory.to_owned(),
    };
    Ok(names.map(test).collect())
}
