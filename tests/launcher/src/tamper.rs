//! Gives a member other data than its peers, with valid checksums, as a bug could.

use std::fs;
use std::io::BufRead;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use disk::RealDisk;
use raft::Payload;
use wal::{Batch, Options, Wal};

/// Flips a bit in each copy of a text in the memory of a child process.
///
/// # Errors
///
/// If there is none, or the memory cannot be opened.
pub fn flip_in_memory(process: u32, text: &str) -> Result<()> {
    let memory = fs::File::options().read(true).write(true).open(format!("/proc/{process}/mem"))?;
    let pages = fs::File::open(format!("/proc/{process}/pagemap"))?;
    let page_bytes = std::process::Command::new("getconf").arg("PAGESIZE").output()?.stdout;
    let page_bytes: usize = String::from_utf8(page_bytes)?.trim().parse()?;
    let mut is_found = false;
    for line in fs::read_to_string(format!("/proc/{process}/maps"))?.lines() {
        let Some((start, end)) = line.split_once(" rw-p").and_then(|it| it.0.split_once('-'))
        else {
            continue;
        };
        for address in
            (u64::from_str_radix(start, 16)?..u64::from_str_radix(end, 16)?).step_by(page_bytes)
        {
            let mut entry = [0; 8];
            pages.read_exact_at(&mut entry, address / page_bytes as u64 * 8)?;
            // The highest bit says that the page is present.
            if u64::from_le_bytes(entry) >> 63 == 0 {
                continue;
            }
            let mut bytes = vec![0; page_bytes + text.len()];
            let len = memory.read_at(&mut bytes, address).unwrap_or(0);
            let mut rest = &bytes[..len];
            // Unlike a loop over the bytes, this is fast without optimisation.
            while rest.skip_until(text.as_bytes()[0])? > 0 {
                if rest.starts_with(&text.as_bytes()[1..]) {
                    let at = len - rest.len();
                    memory.write_all_at(&[bytes[at] ^ 1], address + at as u64)?;
                    is_found = true;
                }
            }
        }
    }
    is_found.then_some(()).context("the text is not in the memory")
}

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
