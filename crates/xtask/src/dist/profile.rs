//! A compiler profile, and the checks that it has an effect.
//!
//! The compiler only warns about a file that it cannot read, and says nothing about a profile of
//! other symbols.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::files;
use crate::workspace::Workspace;

/// Branch counts of a busy server, which the compiler can read.
#[derive(Clone, Debug)]
pub struct Profile {
    pub(super) path: PathBuf,
    /// Content of the file, which may be in the directory that `release` empties.
    pub(crate) bytes: Vec<u8>,
}

impl Profile {
    /// Reads a profile, and compiles an empty crate with it.
    pub(super) fn read(path: &Path) -> Result<Profile> {
        let (bytes, shown) = (files::read(path)?, path.display().to_string());
        let output = Command::new("rustc")
            .args(["-", "-O", "--crate-type=lib", "--emit=asm=-", "--out-dir"])
            .arg(std::env::temp_dir())
            .arg(format!("--crate-name=probe{}", std::process::id()))
            .arg(format!("-Cprofile-use={shown}"))
            .output()
            .context("cannot run rustc")?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success() && !said.contains(&format!("{shown}: ")),
            "rustc cannot use {shown} as a profile ({}); take holdfast-VERSION.profdata of a \
             release, or record one with `cargo xtask bench --profile`",
            said.lines().next().unwrap_or_default()
        );
        Ok(Profile { path: path.to_owned(), bytes })
    }

    /// Reads the value of `--profile`, so that a bad file is refused before any work.
    pub(crate) fn parse(path: &str) -> Result<Profile, String> {
        Profile::read(Path::new(path)).map_err(|error| format!("{error:#}"))
    }

    /// Returns a copy that is named after its content. Another profile then means other flags, and
    /// cargo compiles all crates again, whatever the times of the files are.
    pub(super) fn copy_by_content(&self, workspace: &Workspace) -> Result<PathBuf> {
        let name = format!("profile/used/{}.profdata", files::sha256(&self.bytes));
        let copy = workspace.target.join(name);
        // Writing it again would cause a rebuild.
        if !fs::read(&copy).is_ok_and(|content| content == self.bytes) {
            files::write(&copy, &self.bytes)?;
        }
        Ok(copy)
    }

    /// Fails unless it was recorded from a server with the symbols of `program`.
    pub(super) fn ensure_fits(&self, program: &[u8]) -> Result<()> {
        let unit = main_unit(program).context(
            "cannot check the compiler profile: the server has no symbols; remove `strip` from \
             cargo's settings",
        )?;
        ensure!(
            main_unit(&self.bytes) == Some(unit),
            "{} was recorded with another version, Cargo.lock, compiler or architecture, and does \
             not fit this build; `cargo xtask bench --profile` records one that does",
            self.path.display()
        );
        Ok(())
    }
}

/// Finds the name of the server's main codegen unit, `holdfast.HASH-cgu.0`, and returns the hash.
/// Programs and profiles both contain it as text. It changes whenever the symbols of a crate do.
fn main_unit(file: &[u8]) -> Option<String> {
    String::from_utf8_lossy(file).split("holdfast.").skip(1).find_map(|rest| {
        let (hash, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_hexdigit())?);
        rest.starts_with("-cgu.").then(|| hash.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_file_and_other_content_are_refused() {
        let error = Profile::parse("missing.profdata").unwrap_err();
        assert!(error.starts_with("cannot read missing.profdata: "), "{error}");
        let error = Profile::parse("Cargo.toml").unwrap_err();
        assert!(error.starts_with("rustc cannot use Cargo.toml as a profile ("), "{error}");
    }

    #[test]
    fn profile_fits_only_a_program_with_its_symbols() {
        let profile = Profile { path: "p".into(), bytes: b"\xffholdfast.cb40-cgu.0;main".into() };
        profile.ensure_fits(b"holdfast.dev\0\xfeholdfast.cb40-cgu.0\0").unwrap();
        let error = |program: &[u8]| profile.ensure_fits(program).unwrap_err().to_string();
        assert!(error(b"holdfast.77aa-cgu.0\0").contains("does not fit this build"));
        assert!(error(b"holdfast.dev").contains("has no symbols"));
    }
}
