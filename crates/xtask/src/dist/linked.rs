//! The third-party crates that cargo links into a released program.
//!
//! `Cargo.lock` and `cargo metadata` also list the dependencies of tests and build scripts, so the
//! selection comes from `cargo tree`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::arch::Arch;
use crate::command::cargo_command;
use crate::dist::{Binary, RELEASED, SERVER};
use crate::workspace::{Workspace, output};

/// A crate, as `cargo metadata` describes it.
#[derive(Debug, Deserialize)]
pub(crate) struct Crate {
    pub(crate) name: String,
    pub(crate) version: String,
    license: Option<String>,
    pub(crate) repository: Option<String>,
    pub(crate) manifest_path: PathBuf,
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Crate>,
}

impl Crate {
    /// Returns its licence as an SPDX expression.
    pub(crate) fn licence(&self) -> String {
        // Old crates separate alternatives by a slash.
        let alternatives = self.license.as_deref().unwrap_or("NOASSERTION").split('/');
        Vec::from_iter(alternatives.map(str::trim)).join(" OR ")
    }
}

/// Returns the crates in a program, on any of the architectures.
pub(crate) fn crates(
    workspace: &Workspace,
    binary: Binary,
    architectures: &[Arch],
) -> Result<Vec<Crate>> {
    let mut tree = cargo_command();
    tree.args(["tree", "--locked", "--edges=normal,no-proc-macro"]);
    tree.args(["--color=never", "--prefix=none"]);
    // Programs that are built together get each other's features of their dependencies.
    for together in RELEASED.iter().filter(|other| other.profile == binary.profile) {
        tree.args(["--package", together.package]);
    }
    if binary != SERVER {
        // The second tree would otherwise omit the parts that it shares with the first.
        tree.arg("--no-dedupe");
    }
    let mut metadata = cargo_command();
    metadata.args(["metadata", "--locked", "--format-version=1"]);
    for arch in architectures {
        tree.args(["--target", &arch.target()]);
        metadata.args(["--filter-platform", &arch.target()]);
    }
    let trees = output(tree.current_dir(&workspace.root))?;
    let root = format!("{} v", binary.package);
    let own = trees.split("\n\n").filter(|tree| tree.starts_with(&root));
    let linked: BTreeSet<&str> = own.flat_map(str::lines).collect();

    let Metadata { mut packages } =
        serde_json::from_str(&output(metadata.current_dir(&workspace.root))?)
            .context("cannot parse the output of `cargo metadata`")?;
    // The lines of our own crates do not match, because they end with a path.
    packages.retain(|it| linked.contains(format!("{} v{}", it.name, it.version).as_str()));
    Ok(packages)
}
