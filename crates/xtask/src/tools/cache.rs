//! The directory in which programs are kept between runs.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

/// Returns the cache directory.
pub fn directory() -> Result<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let path = match (variable("HOLDFAST_CACHE"), variable("XDG_CACHE_HOME"), variable("HOME")) {
        (Some(own), _, _) => PathBuf::from(own),
        (None, Some(shared), _) => Path::new(&shared).join("holdfast"),
        (None, None, Some(home)) => Path::new(&home).join(".cache").join("holdfast"),
        (None, None, None) => bail!(
            "none of HOLDFAST_CACHE, XDG_CACHE_HOME and HOME is set; set HOLDFAST_CACHE to the \
             directory in which to keep the programs"
        ),
    };
    std::path::absolute(&path).with_context(|| format!("cannot make {} absolute", path.display()))
}

/// Creates and locks `directory`. Waits if another run is working in it.
pub(crate) fn lock(directory: &Path) -> Result<File> {
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    let path = directory.join("lock");
    let file = File::create(&path).with_context(|| format!("cannot open {}", path.display()))?;
    match file.try_lock() {
        Ok(()) => return Ok(file),
        Err(TryLockError::WouldBlock) => {
            eprintln!("waiting for another run that is working in {}", directory.display());
        }
        Err(TryLockError::Error(error)) => {
            return Err(error).with_context(|| format!("cannot lock {}", path.display()));
        }
    }
    file.lock().with_context(|| format!("cannot lock {}", path.display()))?;
    Ok(file)
}
