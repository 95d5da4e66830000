//! Test with a program in Rust that uses the crate `etcd-client`: `suite/rust`.

use std::env;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use tests::programs::{self, require};
use xtask::workspace::Workspace;

use super::passes_without_any_member;
use crate::process::run;

/// Checks whether `protoc` and its standard definitions are installed, which the crate needs for
/// its build.
fn check() -> Result<()> {
    let program = match env::var_os("PROTOC") {
        Some(path) => PathBuf::from(path),
        None => programs::on_path("protoc")
            .context("the build of the crate etcd-client needs protoc")?,
    };
    let beside = program.parent().map(|directory| directory.join("../include"));
    let include = env::var_os("PROTOC_INCLUDE").map(PathBuf::from).or(beside);
    let definition = include.unwrap_or_default().join("google/protobuf/descriptor.proto");
    ensure!(
        definition.is_file(),
        "{} is missing, by which protoc builds the crate etcd-client; install the packages \
         protobuf-compiler and libprotobuf-dev",
        definition.display()
    );
    Ok(())
}

fn build() -> Result<PathBuf> {
    if let Some(path) = env::var_os("CLIENT_IN_RUST_BIN") {
        return Ok(path.into());
    }
    xtask::programs::rust_client(&Workspace::find()?)
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn program_in_rust_goes_on_when_a_member_is_killed() {
        require(check());
        run(async { passes_without_any_member(&build()?).await });
    }
}
