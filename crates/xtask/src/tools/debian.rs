//! Unpacks Debian's packages into the cache. This needs no root, and starts no service.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::arch::Arch;
use crate::files;
use crate::tools::cache;
use crate::workspace::output;

/// An unpacked package.
#[derive(Debug)]
pub struct Unpacked {
    /// Name of the package.
    pub name: &'static str,
    /// Version of the package.
    pub version: String,
    /// Directory with its files.
    pub root: PathBuf,
}

fn directory(name: &str, arch: Arch) -> Result<PathBuf> {
    Ok(cache::directory()?.join(format!("tools/debian/{name}-{arch}")))
}

/// Returns a package, if the cache has it.
pub(super) fn cached(name: &'static str, arch: Arch) -> Result<Option<Unpacked>> {
    directory(name, arch)?.join("version").is_file().then(|| unpack(name, arch)).transpose()
}

/// Downloads and unpacks a package, unless the cache has it.
pub fn unpack(name: &'static str, arch: Arch) -> Result<Unpacked> {
    let directory = directory(name, arch)?;
    let _lock = cache::lock(&directory)?;
    let (stamp, root) = (directory.join("version"), directory.join("root"));
    if !stamp.is_file() {
        let download = directory.join("download");
        files::empty_directory(&download)?;
        let package = format!("{name}:{arch}");
        let got =
            output(Command::new("apt-get").args(["download", &package]).current_dir(&download));
        got.with_context(|| {
            let foreign = format!("`dpkg --add-architecture {arch}` and ");
            let foreign = if arch == Arch::HOST { "" } else { &foreign };
            format!("cannot download {package}: it needs Debian, after {foreign}`apt-get update`")
        })?;
        let file = download.read_dir()?.next().context("apt-get has downloaded nothing")??.path();
        output(Command::new("dpkg-deb").arg("--extract").args([&file, &root]))?;
        files::write(
            &stamp,
            output(Command::new("dpkg-deb").arg("--field").arg(file).arg("Version"))?,
        )?;
    }
    Ok(Unpacked { name, version: files::read_text(&stamp)?.trim().to_owned(), root })
}
