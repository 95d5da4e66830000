//! `cargo xtask bench --profile`: records a profile of a busy server, for the compiler.
//!
//! ```text
//!  instrumented server ──► typical load ──► counts ──► .cargo/holdfast.profdata ──► xtask dist
//! ```

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use xtask::command::{CommandLine, step};
use xtask::dist;
use xtask::workspace::Workspace;

use crate::cases::{self, Case};
use crate::side::Side;
use crate::work::Bench;

/// Cases that represent the load of a busy server.
const LOADS: [&str; 13] = [
    "put-3-1",
    "put-3-100",
    "put-3-1000",
    "txn-put-3-100",
    "txn-mixed-3-100",
    "ser-3-100",
    "lin-3-100",
    "watch-3",
    "keepalive-3",
    "nodes-25k",
    "deep-lin",
    "deep-txn",
    "deep-put",
];
const MEMBERS: usize = 3;

/// Records a new profile and returns its path.
pub(super) fn run(workspace: &Workspace, bench: &Bench) -> Result<PathBuf> {
    let counts = workspace.target.join("profile").join("counts");
    let merge = llvm_profdata()?;
    let loads = loads();
    let obstacle = loads.iter().find_map(|case| bench.obstacle(&Side::default(), case));
    ensure!(obstacle.is_none(), "cannot record a profile: {}", obstacle.unwrap_or_default());
    let program =
        step("bench: building an instrumented server", || dist::instrumented(workspace, &counts))?;
    let side = Side::of("Holdfast".to_owned(), program)?;
    if counts.exists() {
        fs::remove_dir_all(&counts)
            .with_context(|| format!("cannot empty {}", counts.display()))?;
    }
    step("bench: recording", || bench.with_tls()?.exercise(&side, &loads, MEMBERS))?;

    let profile = workspace.root.join(dist::PROFILE);
    let profile_text = profile.display().to_string();
    // Omits functions that never ran; otherwise they would be optimised as cold code.
    let command = CommandLine::new([merge.display().to_string()]).with([
        "merge",
        "--sparse",
        "--output",
        &profile_text,
        &counts.display().to_string(),
    ]);
    let status = command.status(&workspace.root)?;
    ensure!(status.success(), "`{command}` failed with {status}");
    Ok(profile)
}

fn loads() -> Vec<&'static Case> {
    LOADS.iter().map(|name| cases::find(name).expect("the loads are cases")).collect()
}

/// Returns the path of `llvm-profdata`, from `LLVM_PROFDATA` or beside the compiler.
fn llvm_profdata() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("LLVM_PROFDATA") {
        return Ok(path.into());
    }
    let output = Command::new("rustc")
        .args(["--print", "target-libdir"])
        .output()
        .context("cannot ask rustc for its directory")?;
    let libraries = String::from_utf8_lossy(&output.stdout);
    let path = Path::new(libraries.trim()).with_file_name("bin").join("llvm-profdata");
    ensure!(
        path.is_file(),
        "{} is missing; `rustup component add llvm-tools` installs it, or set LLVM_PROFDATA to one \
         with the LLVM version that `rustc -vV` prints",
        path.display()
    );
    Ok(path)
}
