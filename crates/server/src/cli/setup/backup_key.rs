//! `setup rotate-backup-key`: puts a new key before the old ones.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use backup::repository::Repository;
use backup_core::store::ObjectStore;
use settings::{SettingsFile, escaped_path};
use tempfile::NamedTempFile;
use tls::authority::new_secret;

use super::super::member_flags;
use super::directory::{ADMIN, Directory};
use super::{files, script};

const KEY_BYTES: usize = 32;

/// Changes the key file of the administrator and of each machine. Returns the next steps.
pub(super) fn rotate(directory: &Directory) -> Result<String> {
    let key = new_secret::<KEY_BYTES>()?;
    let mut staged = Vec::new();
    // The administrator comes first, so that no machine ever has a key that is not kept.
    for name in [ADMIN].into_iter().chain(directory.machines.iter().map(|it| &*it.name)) {
        let file = stage(&directory.path.join(name), &key);
        staged.push(file.with_context(|| format!("nothing was changed, because of {name}"))?);
    }
    for (file, path) in staged {
        file.persist(&path)
            .with_context(|| format!("{} cannot be written", escaped_path(&path)))?;
        File::open(path.parent().expect("a file is in a directory"))?.sync_all()?;
    }
    Ok(format!(
        "Added a key. First update your safe copy of {}, and then run:\n{}",
        script::word(&directory.path)?,
        directory.install_commands()
    ))
}

/// Returns the new key file for a directory, and the path that it is to replace.
fn stage(dir: &Path, key: &str) -> Result<(NamedTempFile, PathBuf)> {
    let repository = member_flags::Repository::of_file(&SettingsFile::read(dir)?);
    let mut config = repository.context("it has no backups: set HOLDFAST_BACKUP_URL")?.config()?;
    let path = config.encryption_keys.clone().filter(|path| path.starts_with(dir));
    let path =
        path.context("set HOLDFAST_BACKUP_ENCRYPTION_KEY_FILE to a file in its directory")?;
    let before = Repository::new(&config).keys()?;
    let mut old = fs::read(&path)?;
    if old.len() != KEY_BYTES
        && let Some(text) = settings::secret::text(&old)
    {
        old = text.into_bytes();
    }
    let file = files::stage(dir, &[key.as_bytes(), b"\n", &old].concat())?;
    config.encryption_keys = Some(file.path().to_owned());
    ensure!(
        Repository::new(&config).keys().is_ok_and(|after| after[1..] == before),
        "{} has no room for another key: remove the keys that no backup needs",
        escaped_path(&path)
    );
    Ok((file, path))
}
