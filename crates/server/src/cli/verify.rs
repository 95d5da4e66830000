//! `holdfast verify DIR`: verifies all checksums of a stopped member.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use disk::RealDisk;
use member::peer;
use replica::Replica;
use settings::escaped_path;

use super::options::Options;
use super::{Command, only_word};
use crate::layout::foreign;

pub(super) const COMMAND: Command = Command {
    name: "verify",
    arguments: "DIR",
    summary: "Verify all checksums in a member's data directory. The member must be stopped.",
    flags: &[],
    run,
};

/// Verifies a data directory, or the `member` directory in one.
fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let dir = Path::new(only_word(options, "a data directory")?);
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
