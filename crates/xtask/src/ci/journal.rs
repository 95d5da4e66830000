//! Remembers which steps have passed, for `--resume`.
//!
//! A result counts only for the same files, sample, compiler and settings.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::Result;

use crate::ci::scope::Scope;
use crate::command::cargo_command;
use crate::files;
use crate::record::{self, Entry, Verdict};
use crate::workspace::{Workspace, output};

/// Words in the names of the environment variables that change what tests do.
const SETTINGS: [&str; 16] = [
    "BIN",
    "CONFORMANCE",
    "DIFFERENTIAL",
    "ETCD",
    "GOLDENFILES",
    "HOLDFAST",
    "MEMORY",
    "OPERATIONS",
    "PROCESS",
    "RUSTDOCFLAGS",
    "RUSTFLAGS",
    "SEED",
    "SEEDS",
    "TESTS",
    "TOOLS",
    "UNDO",
];

/// The results of the steps that have passed.
pub(super) struct Journal<'a> {
    workspace: &'a Workspace,
    scope: Scope,
    /// Hash of the inputs at the start of the run.
    inputs: String,
    /// Has a file for each step.
    directory: PathBuf,
}

impl<'a> Journal<'a> {
    /// Opens the journal of the present inputs.
    pub(super) fn open(workspace: &'a Workspace, scope: Scope) -> Result<Journal<'a>> {
        let inputs = hash_inputs(workspace, scope)?;
        let directory = workspace.target.join("ci/passed").join(&inputs);
        Ok(Journal { workspace, scope, inputs, directory })
    }

    /// Forgets all steps.
    pub(super) fn clear(&self) -> Result<()> {
        files::empty_directory(&self.directory)
    }

    /// Forgets a step.
    pub(super) fn forget(&self, step: &str) -> Result<()> {
        files::write(&self.directory.join(step), "")
    }

    /// Returns the results of a step, if it has passed.
    pub(super) fn passed(&self, step: &str) -> Option<Vec<Entry>> {
        record::read(&self.directory.join(step)).ok().filter(|entries| !entries.is_empty())
    }

    /// Keeps the results of a step, if all of it has passed and no input has changed meanwhile.
    pub(super) fn keep(&self, step: &str, entries: &[Entry]) -> Result<()> {
        let is_done = |it: &Entry| matches!(it.verdict, Verdict::Passed(_) | Verdict::LeftOut(_));
        if entries.iter().all(is_done) && hash_inputs(self.workspace, self.scope)? == self.inputs {
            record::write(&self.directory.join(step), entries)?;
        }
        Ok(())
    }
}

fn hash_inputs(workspace: &Workspace, scope: Scope) -> Result<String> {
    let settings: BTreeMap<_, _> =
        std::env::vars_os().filter(|(name, _)| is_setting(&name.to_string_lossy())).collect();
    let mut text = format!("{scope:?} {settings:?} {}", output(cargo_command().arg("--version"))?);
    // A setting may name a program.
    let named = settings.values().map(PathBuf::from).filter(|path| path.is_file());
    for path in workspace.files()?.iter().map(|path| workspace.root.join(path)).chain(named) {
        let mode = path.metadata()?.permissions();
        text += &format!("{path:?} {mode:?} {}\n", files::sha256(&files::read(&path)?));
    }
    Ok(files::sha256(text.as_bytes()))
}

fn is_setting(variable: &str) -> bool {
    // A step with a skipped test is never kept.
    variable != record::SKIP_NOTHING && variable.split('_').any(|word| SETTINGS.contains(&word))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn step_counts_only_if_all_of_it_has_passed_with_the_same_inputs() {
        let workspace = Workspace::for_test("journal");
        let write = |text| files::write(&workspace.root.join("a.rs"), text).unwrap();
        let open = |sample, is_full| Journal::open(&workspace, Scope { sample, is_full }).unwrap();
        let passed = vec![Entry::new("a", Verdict::Passed(Duration::ZERO))];
        write("one");
        let journal = open(1, false);
        journal.keep("good", &passed).unwrap();
        assert_eq!(open(1, false).passed("good").unwrap(), passed);
        assert_eq!([open(2, false), open(1, true)].map(|it| it.passed("good")), [None, None]);
        for verdict in [Verdict::Failed(None), Verdict::Skipped("needs root".to_owned())] {
            journal.keep("bad", &[passed[0].clone(), Entry::new("b", verdict)]).unwrap();
            assert_eq!(journal.passed("bad"), None);
        }
        write("two");
        assert_eq!(open(1, false).passed("good"), None);
        journal.keep("edited", &passed).unwrap();
        assert_eq!(journal.passed("edited"), None);
        std::fs::remove_dir_all(&workspace.root).unwrap();
    }

    #[test]
    fn another_server_is_a_setting_and_another_terminal_is_not() {
        assert!(["ETCD_BIN", "PROCESS_SERVER", "UPDATE_GOLDENFILES"].into_iter().all(is_setting));
        assert!(!["SSH_TTY", "TESTS_SKIP_NOTHING"].into_iter().any(is_setting));
    }
}
