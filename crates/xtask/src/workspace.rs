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

    /// Runs git in the workspace's own repository, and returns its output.
    pub(crate) fn git(&self, words: &[&str]) -> Result<String> {
        // Git would otherwise use a repository further up, in which an archive was unpacked.
        ensure!(self.is_clone(), "these sources have no `.git`; use a clone of the repository");
        output(Command::new("git").current_dir(&self.root).args(words))
    }

    /// Returns whether the sources are a clone, and not an unpacked archive.
    pub(crate) fn is_clone(&self) -> bool {
        self.root.join(".git").exists()
    }

    /// Returns the paths of all files that git tracks or would track, relative to the root and
    /// sorted. In an archive, these are all files but cargo's output.
    pub(crate) fn files(&self) -> Result<Vec<String>> {
        let mut files = Vec::new();
        if self.is_clone() {
            let words = ["ls-files", "--cached", "--others", "--exclude-standard", "-z"];
            let listing = self.git(&words).context("cannot list the repository's files")?;
            files.extend(listing.split_terminator('\0').map(str::to_owned));
        } else {
            self.walk(&self.root, &mut files)?;
        }
        files.retain(|path| self.root.join(path).is_file());
        files.sort();
        files.dedup();
        Ok(files)
    }

    fn walk(&self, directory: &Path, files: &mut Vec<String>) -> Result<()> {
        let entries = directory.read_dir();
        for entry in entries.with_context(|| format!("cannot list {}", directory.display()))? {
            let entry = entry?;
            let path = entry.path();
            if !entry.file_type()?.is_dir() {
                files.push(relative(&self.root, &path));
            } else if path != self.target && entry.file_name() != "target" {
                self.walk(&path, files)?;
            }
        }
        Ok(())
    }

    /// Returns the checked-out commit, marked `-dirty` if files differ from it.
    pub fn commit(&self) -> Result<String> {
        Ok(self.git(&["describe", "--always", "--dirty", "--exclude=*"])?.trim().to_owned())
    }

    /// Unpacks the sources of a commit into a directory, which is emptied first.
    pub(crate) fn unpack(&self, commit: &str, directory: &Path) -> Result<()> {
        crate::files::empty_directory(directory)?;
        let path = directory.join("sources.tar");
        self.git(&["archive", "--output", &path.display().to_string(), commit])?;
        let mut archive = ::tar::Archive::new(std::fs::File::open(&path)?);
        // Cargo would take sources with old times for those that it has compiled already.
        archive.set_preserve_mtime(false);
        archive.unpack(directory).with_context(|| format!("cannot unpack {}", path.display()))?;
        Ok(std::fs::remove_file(path)?)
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

#[cfg(test)]
mod tests {
    use super::*;

    impl Workspace {
        /// Creates an empty one in a temporary directory, which the caller removes.
        pub(crate) fn for_test(name: &str) -> Workspace {
            let root = std::env::temp_dir().join(format!("xtask-{name}-{}", std::process::id()));
            crate::files::empty_directory(&root).unwrap();
            Workspace { target: root.join("target"), root, packages: Vec::new() }
        }
    }

    #[test]
    fn archive_has_files_but_no_commit() {
        let workspace = Workspace::for_test("archive");
        for path in [".ci/run", "crates/a/lib.rs", "target/debug/a"] {
            crate::files::write(&workspace.root.join(path), "").unwrap();
        }
        assert_eq!(workspace.files().unwrap(), [".ci/run", "crates/a/lib.rs"]);
        assert!(workspace.commit().unwrap_err().to_string().contains("use a clone"));
        std::fs::remove_dir_all(workspace.root).unwrap();
    }
}
