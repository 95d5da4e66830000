//! Linters and etcd 3.4.
//!
//! They come from conda-forge. Without `micromamba`, one on `PATH` is used, or else one from the
//! registry of its language or from Debian.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::arch::Arch;
use crate::command::{CommandLine, on_path, step};
use crate::tools::{cache, debian, prebuilt};
use crate::workspace::output;

/// Where a checker comes from without `micromamba`.
enum Source {
    None,
    Cargo,
    Go,
    /// A package whose version must begin with `series`.
    Debian {
        package: &'static str,
        series: &'static str,
        path: &'static str,
    },
}

fn source(name: &str) -> Source {
    let debian = |package, series, path| Source::Debian { package, series, path };
    match name {
        "actionlint" => Source::Go,
        "shellcheck" => debian("shellcheck", "0.", "usr/bin/shellcheck"),
        "etcd-3.4" => debian("etcd-server", "3.4.", "usr/bin/etcd"),
        "etcdctl-3.4" => debian("etcd-client", "3.4.", "usr/bin/etcdctl"),
        "llvm-profdata" => Source::None,
        _ => Source::Cargo,
    }
}

fn package(name: &str) -> Result<&'static prebuilt::Package> {
    prebuilt::package_of(name).with_context(|| format!("unknown tool `{name}`"))
}

fn cargo_root(name: &str) -> Result<PathBuf> {
    Ok(cache::directory()?.join(format!("tools/cargo/{name}-{}", package(name)?.version)))
}

/// Returns the path of a checker, if it is installed.
fn checker_if_there(name: &str) -> Result<Option<PathBuf>> {
    let cached = match source(name) {
        Source::None => None,
        Source::Cargo => Some(cargo_root(name)?.join("bin").join(name)),
        Source::Go => super::path_if_there(name)?,
        Source::Debian { package, series, path } => debian::cached(package, Arch::HOST)?
            .filter(|unpacked| unpacked.version.starts_with(series))
            .map(|unpacked| unpacked.root.join(path)),
    };
    let cached = cached.filter(|path| path.is_file());
    Ok(package(name)?.installed(name)?.or(cached).or_else(|| on_path(name)))
}

/// Checks quickly that a checker is there, or can be installed.
pub(crate) fn check_checker(name: &str) -> Result<()> {
    if prebuilt::is_possible() || checker_if_there(name)?.is_some() {
        return Ok(());
    }
    match source(name) {
        Source::None => bail!("neither micromamba nor {name} is on PATH; install one"),
        Source::Cargo => Ok(()),
        Source::Go => super::check_go(),
        Source::Debian { package, series, .. } => {
            // The text is empty until the set-up has run `apt-get update`.
            let policy = output(Command::new("apt-cache").args(["madison", package]));
            ensure!(
                policy.is_ok_and(|text| text.is_empty() || text.contains(&format!(" {series}"))),
                "this system has no package with {name}; put it or micromamba on PATH"
            );
            Ok(())
        }
    }
}

/// Returns the path of a checker, and installs it first if necessary.
pub fn checker(name: &str) -> Result<PathBuf> {
    let prebuilt = package(name)?;
    if prebuilt::is_possible() {
        return prebuilt.install(name);
    }
    if let Some(path) = checker_if_there(name)? {
        return Ok(path);
    }
    check_checker(name)?;
    match source(name) {
        Source::None => {}
        Source::Cargo => {
            let root = cargo_root(name)?;
            let _lock = cache::lock(&root)?;
            // Optimising would take longer than it saves.
            let line = CommandLine::new(["cargo", "install", "--quiet", "--locked", "--debug"])
                .with([name, "--version", prebuilt.version, "--root", "."])
                .with_variable("CARGO_PROFILE_DEV_DEBUG", "false");
            let status = step(&format!("tools: building {name}"), || line.status(&root))?;
            ensure!(status.success(), "`{line}` failed with {status}");
        }
        Source::Go => drop(super::path_or_build(name)?),
        Source::Debian { package, .. } => drop(debian::unpack(package, Arch::HOST)?),
    }
    checker_if_there(name)?
        .with_context(|| format!("cannot install {name}; put it or micromamba on PATH"))
}
