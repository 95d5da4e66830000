//! `cargo xtask api`: checks that code written for a released `raft` still compiles.
//!
//! `crates/raft/api/COMMIT.txt` lists the public items of a release, one fact in each line. The
//! check lists the current items in the same way, from rustdoc's JSON, and fails if a recorded line
//! is missing. So additions pass, unless they change a line: an exhaustive enum has one that names
//! all its variants, and a struct that a literal can build has one that names all its fields.
//!
//! The comparison is by text, so it also refuses a few compatible changes, such as a renamed type
//! parameter or a weaker bound. It does not see the auto traits of a returned `impl Trait`.

mod listing;
mod signature;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::command::cargo_command;
use crate::released::{PREVIOUS, Release};
use crate::workspace::{Workspace, output};

/// Directory of the recorded listings.
const RECORDED: &str = "crates/raft/api";
/// Arguments that make rustdoc write JSON. It is unstable, so `RUSTC_BOOTSTRAP` must be set.
const JSON: [&str; 2] = ["-Zunstable-options", "--output-format=json"];

/// The facts about the public items of a crate.
type Listing = BTreeSet<String>;

/// Check that the public items of `raft` are compatible with those of its releases
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Record the public items of COMMIT in crates/raft/api instead
    #[arg(long, value_name = "COMMIT")]
    record: Option<String>,
}

pub(crate) fn run(workspace: &Workspace, options: &Options) -> Result<ExitCode> {
    match &options.record {
        Some(commit) => record(workspace, commit).map(|()| ExitCode::SUCCESS),
        None => check(workspace),
    }
}

fn check(workspace: &Workspace) -> Result<ExitCode> {
    let mut files = workspace.files()?;
    files.retain(|path| Path::new(path).starts_with(RECORDED));
    let Release { commit, version } = PREVIOUS;
    let has_previous = files.iter().any(|path| path.contains(&commit[..7]));
    ensure!(has_previous, "{RECORDED} lacks {version}; run `cargo xtask api --record {commit}`");
    let current = document(&workspace.root, &workspace.target.join("api"))?;
    let mut is_compatible = true;
    for path in files {
        let text = fs::read_to_string(workspace.root.join(&path))
            .with_context(|| format!("cannot read {path}"))?;
        let released: Listing = text.lines().map(str::to_owned).collect();
        let missing = missing(&released, &current)?;
        for line in &missing {
            println!("{path}: removed or changed: {line}");
        }
        println!(
            "api: {} of {} lines of {path} hold",
            released.len() - missing.len(),
            released.len()
        );
        is_compatible &= missing.is_empty();
    }
    if is_compatible {
        return Ok(ExitCode::SUCCESS);
    }
    println!(
        "api: restore these items. Add a new item beside the old one, or keep an old name with \
         `pub use New as Old`"
    );
    Ok(ExitCode::FAILURE)
}

/// Returns the lines of a release that no longer hold for the documented crate.
fn missing(released: &Listing, documentation: &Value) -> Result<Vec<String>> {
    let current = listing::of(documentation, released)?;
    Ok(released.difference(&current).cloned().collect())
}

fn record(workspace: &Workspace, commit: &str) -> Result<()> {
    let hash = workspace
        .git(&["rev-parse", "--verify", "--short=7", &format!("{commit}^{{commit}}")])
        .with_context(|| format!("cannot find {commit}; a shallow clone must fetch it first"))?;
    let hash = hash.trim();
    let source = workspace.target.join("api").join(hash);
    workspace.unpack(hash, &source)?;
    let listing = listing::of(&document(&source, &source.join("target"))?, &Listing::new())?;
    fs::remove_dir_all(&source).with_context(|| format!("cannot remove {}", source.display()))?;
    let path = workspace.root.join(RECORDED).join(format!("{hash}.txt"));
    let text: String = listing.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    println!("api: wrote {} lines to {RECORDED}/{hash}.txt", listing.len());
    Ok(())
}

/// Returns rustdoc's JSON for the crate `raft` of a workspace.
fn document(root: &Path, target: &Path) -> Result<Value> {
    let mut cargo = cargo_command();
    cargo.current_dir(root).env("RUSTC_BOOTSTRAP", "1");
    cargo.args(["rustdoc", "--quiet", "--package", "raft", "--lib", "--target-dir"]).arg(target);
    output(cargo.arg("--").args(JSON))?;
    let path = target.join("doc/raft.json");
    let bytes = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_slice(&bytes).with_context(|| format!("cannot parse {}", path.display()))
}
