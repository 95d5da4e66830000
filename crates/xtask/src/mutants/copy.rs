//! Copies the sources, applies all planted bugs to the copy, and builds the simulator from it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::command::CommandLine;
use crate::mutants::format::Mutant;
use crate::mutants::{is_mutant, plant};
use crate::workspace::Workspace;

/// Module `planted`, which is added to each crate with planted bugs.
const SWITCH: &str = r#"//! Selects the active planted bug. Written by `cargo xtask mutants`.

static SELECTED: std::sync::OnceLock<u32> = std::sync::OnceLock::new();

pub(crate) fn is(number: u32) -> bool {
    *SELECTED.get_or_init(|| match std::env::var("HOLDFAST_PLANTED") {
        Ok(number) => number.parse().expect("HOLDFAST_PLANTED is the number of a planted bug"),
        Err(_) => 0,
    }) == number
}
"#;

/// Creates the copy, builds the simulator in it, and returns the simulator's path.
pub(crate) fn build(workspace: &Workspace, mutants: &[Mutant]) -> Result<PathBuf> {
    let base = workspace.target.join("mutants");
    let source = base.join("src");
    let target = base.join("target");
    write_sources(workspace, mutants, &source, BTreeMap::new())?;

    // Planted bugs cause warnings about unused variables and unreachable code.
    let status = CommandLine::new(["cargo", "build", "--profile", "sim", "--package", "sim"])
        .with(["--quiet", "--target-dir"])
        .with([target.display().to_string()])
        .with_variable("RUSTFLAGS", "--cap-lints allow")
        .status(&source)?;
    if !status.success() {
        bail!("the sources with all planted bugs do not compile; they are in {}", source.display());
    }
    Ok(target.join("sim").join("sim"))
}

/// Creates the copy, or updates it. `replaced` holds other texts for some files, by path.
pub(super) fn write_sources(
    workspace: &Workspace,
    mutants: &[Mutant],
    copy: &Path,
    replaced: BTreeMap<String, String>,
) -> Result<()> {
    let read = |path: &str| std::fs::read_to_string(workspace.root.join(path)).ok();
    let (mut changed, misfits) = plant(mutants, read);
    if !misfits.is_empty() {
        let misfits: Vec<String> = misfits.iter().map(ToString::to_string).collect();
        bail!("planted bugs do not match the source:\n  {}", misfits.join("\n  "));
    }
    for crate_source in crate_sources(changed.keys()) {
        let root = format!("{crate_source}/lib.rs");
        let text = match changed.get(&root) {
            Some(text) => text.clone(),
            None => read(&root).with_context(|| format!("cannot read {root}"))?,
        };
        changed.insert(root, format!("{text}\nmod planted;\n"));
        changed.insert(format!("{crate_source}/planted.rs"), SWITCH.to_owned());
    }
    changed.extend(replaced);

    let mut kept = BTreeSet::new();
    for path in workspace.files()? {
        // The copy is below the workspace, so cargo finds the workspace's settings.
        if path.starts_with(".cargo/") || is_mutant(&path) {
            continue;
        }
        if !changed.contains_key(&path) {
            let bytes = std::fs::read(workspace.root.join(&path))
                .with_context(|| format!("cannot read {path}"))?;
            write_if_changed(&copy.join(&path), &bytes)?;
            kept.insert(copy.join(&path));
        }
    }
    for (path, text) in &changed {
        write_if_changed(&copy.join(path), text.as_bytes())?;
        kept.insert(copy.join(path));
    }
    remove_others(copy, &kept)
}

/// Returns the `crates/NAME/src` directories of these files.
fn crate_sources<'a>(paths: impl Iterator<Item = &'a String>) -> BTreeSet<String> {
    paths.map(|path| path.split('/').take(3).collect::<Vec<_>>().join("/")).collect()
}

/// Writes a file only if it differs, so that cargo rebuilds only what changed.
fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<()> {
    if std::fs::read(path).is_ok_and(|there| there == bytes) {
        return Ok(());
    }
    let directory = path.parent().context("a file has a parent directory")?;
    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    std::fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))
}

/// Removes files of an earlier copy, because cargo would build targets that it finds there.
fn remove_others(directory: &Path, kept: &BTreeSet<PathBuf>) -> Result<()> {
    let entries = std::fs::read_dir(directory)
        .with_context(|| format!("cannot list {}", directory.display()))?;
    for entry in entries {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(&path, kept)?;
        } else if !kept.contains(&path) {
            std::fs::remove_file(&path)
                .with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_crate_gets_one_switch() {
        let paths = ["crates/raft/src/log.rs", "crates/raft/src/a/b.rs", "crates/wal/src/lib.rs"];
        let paths = paths.map(str::to_owned);
        let expected = ["crates/raft/src", "crates/wal/src"].map(str::to_owned);
        assert_eq!(crate_sources(paths.iter()), BTreeSet::from(expected));
    }

    #[test]
    fn switch_reads_the_variable_that_the_hunt_sets() {
        assert!(SWITCH.contains(&format!("\"{}\"", crate::mutants::VARIABLE)), "same variable");
    }
}
