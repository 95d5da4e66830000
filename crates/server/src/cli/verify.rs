//! `holdfast verify DIR`: verifies all checksums of a stopped member.

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use disk::RealDisk;
use member::peer;
use replica::Replica;
use settings::{Environment, escaped_path};

use super::only_word;
use super::options::Options;
use crate::layout::foreign;

const USAGE: &str = "verify DIR\n    Verify all checksums in a member's data directory. The member \
                     must be stopped.";

/// Verifies a data directory, or the `member` directory in one.
pub(super) fn run(
    arguments: &[OsString],
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<ExitCode> {
    let Some(options) = Options::read(USAGE, &[], arguments, environment, out)? else {
        return Ok(ExitCode::SUCCESS);
    };
    let dir = Path::new(only_word(&options, "a data directory")?);
    let member = dir.join("member");
    let dir = if member.is_dir() { member.as_path() } else { dir };
    if dir.is_dir() && !Replica::exists(&RealDisk::new(), dir)? {
        let data_dir = if dir == member { dir.parent().unwrap_or(dir) } else { dir };
        if let Some(foreign) = foreign::find(data_dir, &|_| false)? {
            return Err(foreign.into());
        }
    }
    let report = replica::verify(&RealDisk::new(), dir)
        .with_context(|| format!("cannot verify {}", dir.display()))?;
    write!(out, "{report}")?;
    let incarnations = peer::Incarnations::verify(&RealDisk::new(), dir);
    if let Err(error) = &incarnations {
        writeln!(out, "{error}")?;
    }
    if report.is_sound() && incarnations.is_ok() {
        writeln!(out, "no damage found in {}", escaped_path(dir))?;
        Ok(ExitCode::SUCCESS)
    } else {
        writeln!(out, "{} is damaged", escaped_path(dir))?;
        Ok(ExitCode::FAILURE)
    }
}
