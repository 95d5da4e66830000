//! Information from cargo and git about the workspace.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::command::cargo_command;

/// The workspace, as `cargo metadata` describes it.
#[derive(Clone, Debug, Deserialize)]
pub struct Workspace {
    /// Directory of the root manifest.
    #[serde(rename = "workspace_root")]
    pub root: PathBuf,
    /// Cargo's target directory.
    #[serde(rename = "target_directory")]
    pub target: PathBuf,
    /// Crates of the workspace, without external ones.
    pub(crate) packages: Vec<Package>,
}

/// A crate of the workspace.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) manifest_path: PathBuf,
    pub(crate) dependencies: Vec<Dependency>,
    pub(crate) targets: Vec<Target>,
}

/// A library, program or test of a crate.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Target {
    kind: Vec<String>,
    src_path: PathBuf,
}

/// A dependency from a crate's manifest.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    /// `None` for a normal dependency, otherwise `dev` or `build`.
    pub(crate) kind: Option<String>,
    /// Directory of a crate of the workspace; `None` for an external crate.
    pub(crate) path: Option<PathBuf>,
}

impl Workspace {
    /// Asks cargo for the workspace of the current directory.
    pub fn find() -> Result<Workspace> {
        let mut metadata = cargo_command();
        metadata.args(["metadata", "--no-deps", "--format-version", "1"]);
        serde_json::from_str(&output(&mut metadata)?)
            .context("cannot parse the output of `cargo metadata`")
    }

    /// Returns the paths of all files that git tracks or would track, relative to the root and
    /// sorted.
    pub(crate) fn files(&self) -> Result<Vec<String>> {
        let mut git = Command::new("git");
        git.current_dir(&self.root).args([
            "ls-files",
            "--cached",
            "--others",
            "--exclude-standard",
            "-z",
        ]);
        let listing = output(&mut git).context("cannot list the repository's files")?;
        let mut files: Vec<String> = listing
            .split('\0')
            .filter(|path| !path.is_empty() && self.root.join(path).is_file())
            .map(str::to_owned)
            .collect();
        files.sort();
        files.dedup();
        Ok(files)
    }

    /// Returns the checked-out commit, marked `-dirty` if files differ from it.
    pub fn commit(&self) -> Result<String> {
        let mut git = Command::new("git");
        git.current_dir(&self.root).args(["describe", "--always", "--dirty", "--exclude=*"]);
        Ok(output(&mut git)?.trim().to_owned())
    }

    /// Returns the hash of the checked-out commit.
    pub(crate) fn head(&self) -> Result<String> {
        let mut git = Command::new("git");
        git.current_dir(&self.root).args(["rev-parse", "HEAD"]);
        Ok(output(&mut git)?.trim().to_owned())
    }

    /// Returns the path of a crate's manifest, relative to the root.
    pub(crate) fn manifest_of(&self, package: &Package) -> String {
        relative(&self.root, &package.manifest_path)
    }

    /// Returns the root files of a crate's `lib` or `bin` targets, relative to the root.
    pub(crate) fn roots_of(&self, package: &Package, kind: &str) -> Vec<String> {
        let targets = package.targets.iter().filter(|target| target.kind.iter().any(|k| k == kind));
        targets.map(|target| relative(&self.root, &target.src_path)).collect()
    }
}

/// Returns the part of `path` below `root`, or the whole path if it is not below `root`.
fn relative(root: &Path, path: &Path) -> String {
    path.strip_prefix(root).unwrap_or(path).display().to_string()
}

/// Runs a command and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let shown = format!("{command:?}");
    let output = command.output().with_context(|| format!("cannot run {shown}"))?;
    ensure!(
        output.status.success(),
        "{shown} failed with {}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr).trim()
    );
    String::from_utf8(output.stdout).with_context(|| format!("the output of {shown} is not UTF-8"))
}
