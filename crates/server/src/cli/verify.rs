//! `holdfast verify DIR`: verifies all checksums of a stopped member.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use clap::Args;
use ctl::Printer;
use ctl::Progress;
use disk::RealDisk;
use member::peer;
use replica::Replica;
use serde_json::json;
use settings::escaped_path;

use crate::layout::foreign;
use crate::metered_disk::MeteredDisk;

#[derive(Args)]
pub(super) struct Verify {
    /// The data directory, or the directory `member` in it.
    dir: PathBuf,
}

impl Verify {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<u8> {
        verify(&self.dir, out)
    }
}

fn verify(dir: &Path, out: &mut Printer<'_>) -> Result<u8> {
    let member = dir.join("member");
    let dir = if member.is_dir() { member.as_path() } else { dir };
    if dir.is_dir() && !Replica::exists(&RealDisk::new(), dir)? {
        let data_dir = if dir == member { dir.parent().unwrap_or(dir) } else { dir };
        if let Some(foreign) = foreign::find(data_dir, &|_| false)? {
            return Err(foreign.into());
        }
    }
    let progress = Progress::new("Verifying", size(dir) + size(&dir.join("wal")));
    let report = replica::verify(Arc::new(MeteredDisk::new(progress, None)), dir)
        .with_context(|| format!("cannot verify {}", dir.display()))?;
    let mut findings = report.to_string();
    if !report.is_sound() && report.wal.verdict.is_ok() && report.gap.is_none() {
        findings += "the log and a checkpoint that fits it can be loaded: try to start the member \
                     before you replace it; its log says how damaged values are repaired\n";
    }
    let incarnations = peer::Incarnations::verify(&RealDisk::new(), dir);
    if let Err(error) = &incarnations {
        findings += &format!("{error}\n");
    }
    let (is_sound, name) = (report.is_sound() && incarnations.is_ok(), escaped_path(dir));
    let verdict = match is_sound {
        true => format!("no damage found in {name}"),
        false => format!("{name} is damaged"),
    };
    let json = json!({
        "directory": dir.to_string_lossy(),
        "sound": is_sound,
        "findings": Vec::from_iter(findings.lines()),
    });
    out.either(format!("{findings}{verdict}"), json)?;
    Ok(u8::from(!is_sound))
}

/// Returns the size of the files in a directory, as far as they can be read.
fn size(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some(entry.metadata().ok()?.len())).sum()
}
