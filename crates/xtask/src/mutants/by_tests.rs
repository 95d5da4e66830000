//! Planted bugs that the tests of their own crate must find.
//!
//! A suite is a directory `crates/NAME/mutants` with a `suite.json`. Its bugs have the same format
//! as those of the core. One build contains the bugs of all suites. It uses the workspace's target
//! directory and features, so that no dependency is built twice.
//!
//! All cores search, each for one bug at a time. The test that a bug's file names runs first, and
//! the others only if that one passes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

use super::format::Mutant;
use super::{DIRECTORY, VARIABLE, choose, copy, is_mutant, load, number, summarize};
use crate::command::cargo_command;
use crate::files;
use crate::workspace::Workspace;

/// The tests that must find the planted bugs of a crate.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Suite {
    #[serde(skip)]
    package: String,
    /// Root file of the tests, relative to the crate.
    root: String,
    /// Parts of the names of the tests that search, fastest first.
    tests: Vec<String>,
}

/// Applies the bugs of all suites, and searches for those of the wanted crates, or for the named
/// ones among them.
pub(super) fn run(
    workspace: &Workspace,
    is_wanted: impl Fn(&str) -> bool,
    names: &[String],
) -> Result<ExitCode> {
    let suites = suites(workspace)?;
    let (mut mutants, mut owners) = (Vec::new(), Vec::new());
    for suite in &suites {
        mutants.extend(load(workspace, &format!("crates/{}/mutants/", suite.package))?);
        owners.resize(mutants.len(), suite.package.as_str());
    }
    let (chosen, others): (Vec<usize>, Vec<usize>) =
        choose(&mutants, names)?.into_iter().partition(|at| is_wanted(owners[*at]));
    if let Some(&at) = others.first().filter(|_| !names.is_empty()) {
        bail!("`{}` belongs to `{}`, which the options leave out", mutants[at].name, owners[at]);
    }
    let packages = chosen.iter().map(|at| owners[*at]).collect();
    let tests = build(workspace, &suites, &mutants, &packages)?;
    let finders = in_parallel(&chosen, |&at| {
        let tests = &tests[owners[at]];
        let finder = tests.first_to_fail(number(at), &order(&mutants[at], &tests.hunters)?)?;
        println!("{}", outcome(&mutants[at], finder));
        Ok(finder.map(|test| (owners[at], test)))
    })?;
    // A test that always fails would "find" every bug.
    let relied_on: BTreeSet<_> = finders.iter().copied().flatten().collect();
    in_parallel(&Vec::from_iter(relied_on), |(package, test)| {
        let passes = tests[package].passes(0, test)?;
        ensure!(passes, "`{test}` fails with no bug active; fix that first");
        Ok(())
    })?;

    let missed = chosen.iter().zip(&finders).filter(|(_, finder)| finder.is_none());
    let missed: Vec<&str> = missed.map(|(at, _)| mutants[*at].name.as_str()).collect();
    if !missed.is_empty() {
        println!("mutants: the tests miss {}", missed.join(", "));
    }
    summarize(chosen.iter().map(|at| mutants[*at].name.as_str()), &missed)
}

/// Reads the suite of each crate with planted bugs, except the simulator.
fn suites(workspace: &Workspace) -> Result<Vec<Suite>> {
    let paths = workspace.files()?;
    let bugs = paths.iter().filter(|path| is_mutant(path) && !path.starts_with(DIRECTORY));
    let packages: BTreeSet<&str> = bugs.filter_map(|path| path.split('/').nth(1)).collect();
    let read = |package: &str| {
        let path = format!("crates/{package}/mutants/suite.json");
        let suite = serde_json::from_str(&files::read_text(&workspace.root.join(&path))?);
        let suite = suite.with_context(|| format!("cannot parse {path}"))?;
        Ok(Suite { package: package.to_owned(), ..suite })
    };
    packages.into_iter().map(read).collect()
}

/// Returns the name of the test target that is added to a crate of the copy. `--workspace --lib`
/// would build the tests of every crate, and `--package` would select other features of the
/// dependencies.
fn target(package: &str) -> String {
    format!("planted_{}", package.replace('-', "_"))
}

/// Creates the copy with all bugs, and builds the tests of `packages` in it.
fn build<'s>(
    workspace: &Workspace,
    suites: &'s [Suite],
    mutants: &[Mutant],
    packages: &BTreeSet<&str>,
) -> Result<BTreeMap<&'s str, Tests>> {
    let source = workspace.target.join("mutants").join("tests");
    let mut manifests = BTreeMap::new();
    for Suite { package, root, .. } in suites {
        let (path, name) = (format!("crates/{package}/Cargo.toml"), target(package));
        let text = files::read_text(&workspace.root.join(&path))?;
        manifests.insert(path, format!("{text}\n[[test]]\nname = {name:?}\npath = {root:?}\n"));
    }
    copy::write_sources(workspace, mutants, &source, manifests)?;

    let output = cargo_command()
        .args(["test", "--no-run", "--color=never", "--workspace"])
        .args(packages.iter().map(|package| format!("--test={}", target(package))))
        .args(other_artifacts(workspace))
        .arg("--target-dir")
        .arg(&workspace.target)
        .current_dir(&source)
        .output()
        .context("cannot run cargo")?;
    let text = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "the sources with all planted bugs do not compile:\n{text}");
    let mut built = BTreeMap::new();
    for suite in suites.iter().filter(|suite| packages.contains(&*suite.package)) {
        let name = format!("/{}-", target(&suite.package));
        let line = text.lines().find(|line| line.contains("Executable ") && line.contains(&name));
        let path = line.and_then(|line| line.split_once('(')?.1.strip_suffix(')'));
        let path =
            path.with_context(|| format!("cargo did not print the path of the tests:\n{text}"))?;
        let directory = source.join("crates").join(&suite.package);
        let mut tests = Tests { executable: source.join(path), directory, hunters: Vec::new() };
        let parts = Vec::from_iter(suite.tests.iter().map(String::as_str));
        tests.hunters = select(&tests.list()?, &parts)?;
        built.insert(&*suite.package, tests);
    }
    Ok(built)
}

/// The tests of a copy.
struct Tests {
    executable: PathBuf,
    /// Working directory, as cargo would set it.
    directory: PathBuf,
    /// The tests that search.
    hunters: Vec<String>,
}

impl Tests {
    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        // A test that records its output again would pass with any bug.
        command.current_dir(&self.directory).env_remove("UPDATE_GOLDENFILES");
        command.env("TESTS_ALL_FAULTS", "1").env("RUST_BACKTRACE", "0");
        command
    }

    /// Returns the full names of all tests.
    fn list(&self) -> Result<Vec<String>> {
        let output = self.command().args(["--list", "--format=terse"]).output();
        let output = output.with_context(|| format!("cannot run {}", self.executable.display()))?;
        ensure!(output.status.success(), "{} cannot list its tests", self.executable.display());
        let text = String::from_utf8_lossy(&output.stdout);
        Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }

    /// Returns whether a test passes with the bug of this number. 0 selects no bug.
    fn passes(&self, bug: u32, test: &str) -> Result<bool> {
        let mut command = self.command();
        command.args(["--exact", test]).env(VARIABLE, bug.to_string());
        let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
        Ok(status.with_context(|| format!("cannot run {}", self.executable.display()))?.success())
    }

    /// Runs tests with a bug until one fails, and returns that one.
    fn first_to_fail<'a>(&self, bug: u32, tests: &[&'a str]) -> Result<Option<&'a str>> {
        for test in tests {
            if !self.passes(bug, test)? {
                return Ok(Some(test));
            }
        }
        Ok(None)
    }
}

/// Returns the tests whose names contain one of `parts`, in the order of `parts`.
fn select(tests: &[String], parts: &[&str]) -> Result<Vec<String>> {
    let mut selected = Vec::new();
    for part in parts {
        let matching: Vec<&String> = tests.iter().filter(|test| test.contains(part)).collect();
        ensure!(!matching.is_empty(), "no test's name contains `{part}`: correct suite.json");
        selected.extend(matching.into_iter().cloned());
    }
    Ok(selected)
}

/// Returns the tests in the order in which they search for a bug.
fn order<'a>(mutant: &Mutant, hunters: &'a [String]) -> Result<Vec<&'a str>> {
    let mut order: Vec<&str> = hunters.iter().map(String::as_str).collect();
    if let Some(noted) = &mutant.test {
        let Some(at) = order.iter().position(|test| test == noted) else {
            bail!(
                "{}.mutant names `{noted}`, which is not among the tests that search: remove its \
                 line `test:`, and the next run prints the right one",
                mutant.name
            );
        };
        order[..=at].rotate_right(1);
    }
    Ok(order)
}

/// Describes the result of the search for a bug.
fn outcome(mutant: &Mutant, finder: Option<&str>) -> String {
    let name = &mutant.name;
    match finder {
        Some(test) if mutant.test.as_deref() == Some(test) => format!("{name}: found by {test}"),
        Some(test) => format!("{name}: found late; write `test: {test}` into its file"),
        None => format!("{name}: survived"),
    }
}

/// Calls `work` for each item, on all cores. Returns the results in the order of the items.
fn in_parallel<'a, T: Sync, R: Send>(
    items: &'a [T],
    work: impl Fn(&'a T) -> Result<R> + Sync,
) -> Result<Vec<R>> {
    let next = AtomicUsize::new(0);
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|at| *at < items.len());
    let worker = || Vec::from_iter(std::iter::from_fn(take).map(|at| (at, work(&items[at]))));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let results: BTreeMap<usize, Result<R>> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    });
    results.into_values().collect()
}

/// Returns arguments that make cargo store the crates of the copy apart from the workspace's own.
///
/// Crates with the same name, place in the workspace and profile share their files in the target
/// directory. Cargo would then take the copy's crates, with the planted bugs, for the workspace's,
/// and not notice changes there any more.
fn other_artifacts(workspace: &Workspace) -> impl Iterator<Item = String> {
    let packages = workspace.packages.iter();
    // Any setting works that differs from the workspace's own profile.
    packages.map(|it| format!("--config=profile.dev.package.{}.codegen-units=17", it.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mutant(note: &str) -> Mutant {
        let hunk = "file: crates/a/src/a.rs\nkind: expr\nbefore: x\nafter: y\n";
        super::super::read("bug.mutant", &format!("what: A.\nsource: b\n{note}\n{hunk}")).unwrap()
    }

    #[test]
    fn noted_test_runs_first_and_the_others_keep_their_order() {
        let hunters = ["a", "b", "c", "d"].map(str::to_owned);
        assert_eq!(order(&mutant("test: c"), &hunters).unwrap(), ["c", "a", "b", "d"]);
        assert_eq!(order(&mutant(""), &hunters).unwrap(), ["a", "b", "c", "d"]);
    }

    #[test]
    fn noted_test_that_does_not_exist_is_an_error() {
        let error = order(&mutant("test: gone"), &["a".to_owned()]).unwrap_err().to_string();
        assert!(error.starts_with("bug.mutant names `gone`"), "{error}");
    }

    #[test]
    fn hunters_are_selected_by_parts_of_their_names() {
        let tests = ["a::slow", "b::other", "c::fast"].map(str::to_owned);
        assert_eq!(select(&tests, &["fast", "slow"]).unwrap(), ["c::fast", "a::slow"]);
        assert!(select(&tests, &["renamed"]).is_err(), "a part that matches nothing is an error");
    }

    #[test]
    fn parallel_work_returns_results_in_order_or_an_error() {
        let items: Vec<u32> = (0..100).collect();
        assert_eq!(in_parallel(&items, |item| Ok(*item)).unwrap(), items);
        let failed = in_parallel(&items, |item| if *item == 7 { bail!("seven") } else { Ok(()) });
        assert_eq!(failed.unwrap_err().to_string(), "seven");
    }
}
