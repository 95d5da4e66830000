//! Programs of the workspace that xtask and the tests run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::command::CommandLine;
use crate::workspace::Workspace;

/// Environment variable with a directory of programs that were already built for tests. `ci` sets
/// it: `cargo test --workspace` builds them too, but with other features of their dependencies than
/// `cargo build`, which would compile all of these again.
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
    if let Some(built) = built_for_tests(name)? {
        return Ok(built);
    }
    let program = workspace.target.join("debug").join(name);
    if !program.exists() {
        eprintln!("building `{name}`; the first build takes a minute or two");
    }
    // With `--workspace`, dependencies get the same features as for `cargo xtask test`, and are
    // built only once.
    let build = CommandLine::new(["cargo", "build", "--quiet", "--workspace", "--bin", name]);
    let status = build.status(&workspace.root)?;
    ensure!(status.success(), "`{build}` failed with {status}");
    Ok(program)
}
