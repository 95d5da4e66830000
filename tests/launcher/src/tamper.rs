//! Gives a member other data than its peers, with valid checksums, as a bug could.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use disk::RealDisk;
use raft::Payload;
use wal::{Batch, Options, Wal};

/// Changes `value` to upper case in the log of a member that was killed.
///
/// # Errors
///
/// If no entry since the last checkpoint has the value, or the log cannot be written again.
pub fn capitalize(data_dir: &Path, value: &str) -> Result<()> {
    let dir = data_dir.join("member/wal");
    let options = Options { dir: dir.clone(), segment_bytes: 8 << 20, new_id: 1 };
    let open = || Wal::open(Arc::new(RealDisk::new()), options.clone());
    let (_, mut log) = open()?;
    let mark = log.mark.context("the log names no checkpoint")?;
    log.entries.retain(|entry| mark.id.index < entry.index);
    let found = log.entries.iter_mut().find_map(|entry| {
        let Payload::Command(command) = &mut entry.payload else { return None };
        Some((command.windows(value.len()).position(|it| it == value.as_bytes())?, command))
    });
    let (at, command) = found.context("the value is not in the log")?;
    let mut changed = command.to_vec();
    changed[at..at + value.len()].make_ascii_uppercase();
    *command = changed.into();

    fs::remove_dir_all(&dir)?;
    let (mut wal, _) = open()?;
    let (installed, hard_state) = (Some(&mark), Some(log.hard_state));
    wal.append(&Batch { installed, entries: &log.entries, hard_state, mark: None })?;
    wal.close()?;
    Ok(())
}
