//! `cargo xtask mutants`: checks that the simulator finds the bugs that it should find.
//!
//! A planted bug is a text file in `crates/sim/mutants`. It says which lines of the product it
//! replaces, and whether the simulator of cores or the one of whole members must find it; the
//! README there explains the format. All bugs are applied to a *copy* of the sources below the
//! target directory, so that one build contains every bug and the product contains none. An
//! environment variable selects the active bug at run time:
//!
//! ```text
//! crates/** ──copy──► target/mutants/src ──build──► one simulator
//! mutants/* ──plant──►      │                           │ HOLDFAST_PLANTED=17
//!                                                       ▼
//!                                          seeds until an oracle objects
//! ```

mod by_tests;
mod copy;
mod format;
mod hunt;
mod patch;
mod seeds;
mod table;

use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::value_parser;

use crate::command::exit_code;
use crate::mutants::format::{Hunter, Mutant};
use crate::mutants::hunt::{Hunt, Outcome};
use crate::mutants::patch::{Misfit, Planted};
use crate::record::{self, Verdict};
use crate::workspace::Workspace;

pub(crate) use format::read;

const DIRECTORY: &str = "crates/sim/mutants/";
/// Environment variable with the number of the active bug. Unset or 0 means none.
const VARIABLE: &str = "HOLDFAST_PLANTED";
const STARTS: u64 = 5;
const SEEDS_MAX: u64 = 20_000;
/// Seeds that must pass with no bug active; otherwise the simulator would "find" everything.
const SEEDS_SOUND: u64 = 200;
/// Distance between two starts. A search never reaches the next start.
const START_STRIDE: u64 = 1_000_000;
/// The crate that `--tests` leaves out, because its tests need most of the server compiled again.
const SLOW_SUITE: &str = "member";
/// Options that make no sense if tests search for the bugs.
const SIMULATOR_OPTIONS: [&str; 4] = ["check", "starts", "seeds_max", "build"];

/// Apply each planted bug to a copy of the sources, and check that the simulator finds it
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Planted bugs to search for (default: all)
    names: Vec<String>,
    /// Simulate without a bug first, then try the seed that last found each bug, search from one
    /// start if that fails, and change no file, as `ci` does
    #[arg(long)]
    check: bool,
    /// Search from N different starts (default 5)
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    starts: Option<u64>,
    /// Give up after N seeds
    #[arg(long, value_name = "N", default_value_t = SEEDS_MAX)]
    #[arg(value_parser = value_parser!(u64).range(1..=START_STRIDE))]
    seeds_max: u64,
    /// Only create and build the copy
    #[arg(long)]
    build: bool,
    /// Search for the bugs that the tests of their crates must find, except those of --reads
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    tests: bool,
    /// The same for the planner
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    planner: bool,
    /// The same for the permission checks of the crate `store`
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    permissions: bool,
    /// The same for the starts of the log
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    restarts: bool,
    /// The same for the salvage of a truncated segment
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    salvage: bool,
    /// The same for reads that share one read index
    #[arg(long, conflicts_with_all = SIMULATOR_OPTIONS)]
    reads: bool,
    /// Run the simulator with the bug NAME applied; ARGS are passed to it
    #[arg(long, value_names = ["NAME", "ARGS"], num_args = 1.., allow_hyphen_values = true)]
    #[arg(exclusive = true)]
    run: Option<Vec<String>>,
}

/// Applies all bugs, and searches for the named ones, or for all.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { names, check, seeds_max, build: build_only, .. } = options;
    if let Some(words) = options.run {
        return run_one(workspace, words);
    }
    let flags = [
        (options.planner, "planner"),
        (options.permissions, "store"),
        (options.restarts, "wal"),
        (options.salvage, "mvcc"),
        (options.reads, SLOW_SUITE),
    ];
    if options.tests || flags.iter().any(|(is_set, _)| *is_set) {
        let is_wanted = |package: &str| {
            flags.contains(&(true, package)) || (options.tests && package != SLOW_SUITE)
        };
        return by_tests::run(workspace, is_wanted, &names);
    }
    let starts = options.starts.unwrap_or(if check { 1 } else { STARTS });

    let publish = names.is_empty() && !check && !build_only;
    if publish {
        // Fails early if the README cannot be updated, because the search takes long.
        table::readme_with(workspace, "")?;
    }

    let mutants = load(workspace, DIRECTORY)?;
    let noted = mutants.iter().find(|mutant| mutant.test.is_some());
    if let Some(Mutant { name, .. }) = noted {
        bail!("`{name}` names a test, but a simulator searches for it: remove `test:`");
    }
    let chosen = choose(&mutants, &names)?;
    let simulator = copy::build(workspace, &mutants)?;
    println!("mutants: {} planted bugs are built into {}", mutants.len(), simulator.display());
    if build_only {
        return Ok(ExitCode::SUCCESS);
    }

    if check {
        // This is the simulation of the gate, which saves another build of the simulator.
        let smoke = ["smoke", "--sample", &crate::sample::read()?.to_string()];
        let status = Command::new(&simulator).args(smoke).env_remove(VARIABLE).status();
        let status = status.with_context(|| format!("cannot run {}", simulator.display()))?;
        ensure!(status.success(), "with no bug active, the simulation fails; fix that first");
    }
    let hunt = Hunt::new(simulator, workspace.target.join("mutants").join("log"))?;
    for hunter in [Hunter::Core, Hunter::Whole, Hunter::Backups, Hunter::Disks, Hunter::Follower]
        .into_iter()
        .filter(|_| !check)
    {
        let sound = hunt.run(hunter, 0, START_STRIDE, SEEDS_SOUND)?;
        ensure!(
            sound == Outcome::Survived,
            "with no bug active, {SEEDS_SOUND} seeds must pass, but: {sound}; fix that first"
        );
    }
    let starts: Vec<u64> = (1..=starts).map(|start| start * START_STRIDE).collect();
    let known = if check { seeds::read(workspace)? } else { seeds::Seeds::new() };
    let results = hunt.run_all(&mutants, &chosen, (&known, &starts), seeds_max)?;

    if publish {
        table::write(workspace, &table::render(&mutants, &results, starts.len(), seeds_max))?;
        seeds::write(workspace, &seeds::of(&mutants, &results, starts[0]))?;
    }
    let missed: Vec<&str> = chosen
        .iter()
        .filter(|at| results[at].iter().any(|outcome| !outcome.is_found()))
        .map(|at| mutants[*at].name.as_str())
        .collect();
    if !missed.is_empty() {
        println!("mutants: the oracles do not find these every time: {}", missed.join(", "));
    }
    summarize(chosen.iter().map(|at| mutants[*at].name.as_str()), &missed)
}

/// Records the results for the gate and prints the last line. A bug that was found counts as
/// passed. Returns the exit code.
fn summarize<'a>(searched: impl Iterator<Item = &'a str>, missed: &[&str]) -> Result<ExitCode> {
    let mut found = 0;
    for name in searched {
        let is_found = !missed.contains(&name);
        found += usize::from(is_found);
        record::add(
            name,
            if is_found { Verdict::Passed(Duration::ZERO) } else { Verdict::Failed(None) },
        )?;
    }
    println!("{found} passed, {} failed", missed.len());
    Ok(if missed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs the simulator with one bug active, and exits with its status.
fn run_one(workspace: &Workspace, words: Vec<String>) -> Result<ExitCode> {
    let mut words = words.into_iter();
    let name = words.next().context("--run needs the name of a planted bug after it")?;
    let mutants = load(workspace, DIRECTORY)?;
    let number = number(position(&mutants, &name)?);
    let simulator = copy::build(workspace, &mutants)?;
    let status = Command::new(&simulator)
        .args(words)
        .env(VARIABLE, number.to_string())
        .status()
        .with_context(|| format!("cannot run {}", simulator.display()))?;
    Ok(exit_code(status))
}

/// Returns whether a file is a planted bug. `path` is relative to the root.
pub(crate) fn is_mutant(path: &str) -> bool {
    is_in("crates/", path) && path.split('/').nth(2) == Some("mutants")
}

/// Returns whether a file is a planted bug in this directory.
fn is_in(directory: &str, path: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|name| name.ends_with(".mutant"))
}

/// Applies the bugs to their source files. `source` returns the text of the file at a path.
///
/// Returns the changed files by path, and the bugs that do not match their file.
pub(crate) fn plant(
    mutants: &[Mutant],
    source: impl Fn(&str) -> Option<String>,
) -> (BTreeMap<String, String>, Vec<Misfit>) {
    let mut by_file: BTreeMap<&str, Vec<Planted<'_>>> = BTreeMap::new();
    for (at, mutant) in mutants.iter().enumerate() {
        for hunk in &mutant.hunks {
            let planted = Planted { number: number(at), mutant: &mutant.name, hunk };
            by_file.entry(&hunk.file).or_default().push(planted);
        }
    }
    let mut changed = BTreeMap::new();
    let mut misfits = Vec::new();
    for (path, planted) in by_file {
        let Some(text) = source(path) else {
            misfits.extend(planted.iter().map(|planted| planted.misfit("the file does not exist")));
            continue;
        };
        match patch::patch(&text, &planted) {
            Ok(text) => {
                changed.insert(path.to_owned(), text);
            }
            Err(some) => misfits.extend(some),
        }
    }
    (changed, misfits)
}

/// Reads all planted bugs of a directory, sorted by name.
fn load(workspace: &Workspace, directory: &str) -> Result<Vec<Mutant>> {
    let mut mutants = Vec::new();
    for path in workspace.files()?.iter().filter(|path| is_in(directory, path)) {
        let text = std::fs::read_to_string(workspace.root.join(path))
            .with_context(|| format!("cannot read {path}"))?;
        mutants.push(format::read(path, &text).with_context(|| format!("cannot parse {path}"))?);
    }
    ensure!(!mutants.is_empty(), "there is no planted bug in {directory}");
    Ok(mutants)
}

/// Returns the indexes of the named bugs, or of all if there are no names.
fn choose(mutants: &[Mutant], names: &[String]) -> Result<Vec<usize>> {
    if names.is_empty() {
        return Ok((0..mutants.len()).collect());
    }
    names.iter().map(|name| position(mutants, name)).collect()
}

fn position(mutants: &[Mutant], name: &str) -> Result<usize> {
    let Some(at) = mutants.iter().position(|mutant| mutant.name == name) else {
        let known: Vec<&str> = mutants.iter().map(|mutant| mutant.name.as_str()).collect();
        bail!("unknown planted bug `{name}`; the planted bugs are {}", known.join(", "));
    };
    Ok(at)
}

/// Returns the number that selects the bug at this index. 0 selects none.
fn number(at: usize) -> u32 {
    u32::try_from(at).expect("the number of bugs fits into 32 bits") + 1
}
