//! Programs of the workspace that xtask and the tests run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::command::CommandLine;
use crate::workspace::Workspace;

/// Cargo's option for the features that dev-dependencies enable. With it and `--workspace`, the
/// programs share their compiled dependencies with each other and with the tests.
pub(crate) const TEST_FEATURES: &str =
    "--features=tokio/test-util,tls/testing,prost-reflect/miette,prost-reflect/text-format";

/// Environment variable with a directory of programs that were already built for tests. The gate
/// sets it, so that no test waits for cargo.
pub(crate) const PROGRAMS: &str = "HOLDFAST_PROGRAMS";

/// Returns the program `name` that was already built for tests, if there are any.
pub fn built_for_tests(name: &str) -> Result<Option<PathBuf>> {
    let Some(directory) = std::env::var_os(PROGRAMS) else { return Ok(None) };
    let path = std::path::absolute(Path::new(&directory).join(name))
        .with_context(|| format!("{PROGRAMS} is not a path"))?;
    ensure!(
        path.is_file(),
        "{PROGRAMS} is set, but {} does not exist; unset it to build the program",
        path.display()
    );
    Ok(Some(path))
}

/// Returns the path of the workspace's program `name`, and builds it first if necessary.
pub fn program(workspace: &Workspace, name: &str) -> Result<PathBuf> {
    Ok(programs(workspace, &[name])?.remove(0))
}

/// Returns the paths of several programs, and builds them together if necessary.
pub fn programs(workspace: &Workspace, names: &[&str]) -> Result<Vec<PathBuf>> {
    let built: Result<Option<_>> = names.iter().map(|name| built_for_tests(name)).collect();
    built?.map_or_else(|| build(workspace, names, &[]), Ok)
}

/// Builds the program that uses the crate `etcd-client`, which needs `protoc`.
pub fn rust_client(workspace: &Workspace) -> Result<PathBuf> {
    Ok(build(workspace, &["client-in-rust"], &["--features=tests/etcd-client"])?.remove(0))
}

/// Builds programs without optimisation.
fn build(workspace: &Workspace, names: &[&str], options: &[&str]) -> Result<Vec<PathBuf>> {
    let line = CommandLine::new(["cargo", "build", "--workspace", TEST_FEATURES])
        .with(options.iter().copied())
        .with(names.iter().map(|name| format!("--bin={name}")));
    let status = line.status(&workspace.root)?;
    ensure!(status.success(), "`{line}` failed with {status}");
    Ok(names.iter().map(|name| workspace.target.join("debug").join(name)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::cargo_command;
    use crate::workspace::output;

    /// Returns a line for each crate with its features.
    fn crates(options: &[&str]) -> Vec<String> {
        let mut tree = cargo_command();
        tree.args(["tree", "--workspace", "--prefix=none", "--format={p} {f}"]).args(options);
        output(&mut tree).unwrap().replace(" (*)", "").lines().map(str::to_owned).collect()
    }

    #[test]
    fn programs_and_tests_compile_their_dependencies_alike() {
        let in_tests = crates(&["--edges=normal,dev"]);
        let mut differing = crates(&["--edges=normal", TEST_FEATURES]);
        differing.retain(|line| !in_tests.contains(line));
        assert!(differing.is_empty(), "correct TEST_FEATURES for {differing:#?}");
    }
}
