//! The file that marks a member's directory while a command restores into it.
//!
//! Without it, what a killed restore leaves would look like an interrupted first start, and the
//! member would begin a new, empty cluster.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

use anyhow::{Context, Result, bail};
use disk::RealDisk;
use replica::Replica;

/// Name of the file in the member's directory.
const FILE: &str = "restoring";

/// Marks the directory durably. Other restores are refused until the returned file is dropped.
pub(crate) fn begin(dir: &Path) -> Result<File> {
    let path = dir.join(FILE);
    let unwritable = || format!("{} cannot be written", path.display());
    let file = File::create(&path).with_context(unwritable)?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            bail!("another process is restoring into {}: wait for it, or stop it", dir.display())
        }
        Err(TryLockError::Error(error)) => return Err(error).with_context(unwritable),
    }
    File::open(dir).and_then(|dir| dir.sync_all()).with_context(unwritable)?;
    Ok(file)
}

/// Removes the mark, if there is one. It has no effect once the member exists.
pub(crate) fn end(dir: &Path) -> Result<()> {
    let path = dir.join(FILE);
    match fs::remove_file(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("{} cannot be removed", path.display())),
    }
}

/// Returns whether a restore has begun in the directory, and has not created the member.
pub(crate) fn is_unfinished(dir: &Path) -> Result<bool> {
    Ok(dir.join(FILE).exists() && !Replica::exists(&RealDisk::new(), dir)?)
}
