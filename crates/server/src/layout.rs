//! Directories of a member, and checks for data that is not its own.
//!
//! ```text
//! --data-dir/member/        snapshot files, and `lives` with its and its peers' incarnations
//! --data-dir/member/wal/    the log; with --wal-dir, a symbolic link to it
//! ```

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use disk::RealDisk;
use replica::Replica;
use settings::{Config, ConfigError, LogOutput};

pub(crate) mod foreign;
pub(crate) mod joined;
pub(crate) mod log_place;
pub(crate) mod owner;
pub(crate) mod restoring;

/// Beginning of the names of directories with old data, beside that of the member.
pub(crate) const OLD: &str = "member.old-";

/// Returns the member's directory in its data directory.
#[must_use]
pub(crate) fn member_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("member")
}

/// Returns whether a recovery has kept the data of an earlier cluster in a data directory.
pub(crate) fn has_earlier_data(data_dir: &Path) -> bool {
    let mut entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().as_encoded_bytes().starts_with(OLD.as_bytes()))
}

/// Returns the flags with which a restore or import creates this member, quoted for a shell.
pub(crate) fn member_flags(config: &Config) -> String {
    let flags = [
        ("name", config.name.clone()),
        ("initial-cluster", config.cluster.initial.to_string()),
        ("initial-cluster-token", config.cluster.token.clone()),
        ("initial-advertise-peer-urls", settings::joined(&config.urls.advertise_peer)),
    ];
    flags.map(|(flag, value)| format!("--{flag}={}", ctl::shell_word(&value))).join(" ")
}

/// Refuses to create a new member in a directory with other data, or with an unfinished restore.
///
/// # Errors
///
/// If there is such data, or a directory cannot be read.
pub(crate) fn refuse_foreign_data(config: &Config) -> Result<()> {
    let data_dir = &config.data_dir;
    let member = member_dir(data_dir);
    let holds_member = |dir: &Path| -> Result<bool> {
        Ok(dir.is_dir() && Replica::exists(&RealDisk::new(), dir)?)
    };
    if holds_member(&member)? || holds_member(&data_dir.join("member.new"))? {
        return Ok(());
    }
    ensure!(
        !restoring::is_unfinished(&member)?,
        "--data-dir {} holds a restore or import that has not finished: repeat that command, or \
         remove the directory to start without its data",
        data_dir.display()
    );
    let named: Vec<PathBuf> =
        paths_of(config).into_iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
    let is_named = |path: &Path| {
        fs::canonicalize(path).is_ok_and(|path| named.iter().any(|named| named.starts_with(&path)))
    };
    let found = foreign::find(data_dir, &is_named)
        .with_context(|| format!("--data-dir {} cannot be read", data_dir.display()))?;
    match found {
        Some(foreign) => {
            Err(foreign.for_member(config)).context("--data-dir cannot be used for a new member")
        }
        None => Ok(()),
    }
}

/// Returns the files and directories that settings name, except the data directory.
fn paths_of(config: &Config) -> Vec<&Path> {
    let mut paths: Vec<&Path> = config.wal_dir.iter().map(PathBuf::as_path).collect();
    for output in &config.log.outputs {
        match output {
            LogOutput::File(path) => paths.push(path),
            LogOutput::Stderr | LogOutput::Stdout => {}
        }
    }
    for tls in [&config.client_tls, &config.peer_tls] {
        for files in tls.identity.iter().chain(&tls.client_identity) {
            paths.extend([files.certificate.as_path(), &files.key]);
        }
        paths.extend(tls.trusted_ca.iter().chain(&tls.revoked).map(PathBuf::as_path));
    }
    paths
}

/// Creates the missing directories, accessible only to this user, and returns that of the member.
///
/// # Errors
///
/// If a directory cannot be created, or the log is not in `wal_dir`.
pub(crate) fn prepare(data_dir: &Path, wal_dir: Option<&Path>) -> Result<PathBuf, ConfigError> {
    let dir = member_dir(data_dir);
    let unusable = |source| ConfigError::Directory {
        purpose: "--data-dir",
        path: data_dir.to_owned(),
        source,
    };
    if let Some(wal_dir) = wal_dir {
        link(wal_dir, &dir.join("wal")).map_err(|source| ConfigError::Directory {
            purpose: "--wal-dir",
            path: wal_dir.to_owned(),
            source,
        })?;
    }
    create(&dir).map_err(unusable)?;
    File::open(&dir).and_then(|dir| dir.sync_all()).map_err(unusable)?;
    Ok(dir)
}

/// Creates a directory with its parents, accessible only to this user, unless it exists.
pub(crate) fn create(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// Makes `link` a symbolic link to the directory of the log.
fn link(wal_dir: &Path, link: &Path) -> io::Result<()> {
    create(wal_dir)?;
    let wal_dir = fs::canonicalize(wal_dir)?;
    match fs::canonicalize(link) {
        Ok(there) if there == wal_dir => Ok(()),
        Ok(there) => Err(io::Error::other(format!(
            "the log of this member is in {}: set --wal-dir to that directory, or move all its \
             files to --wal-dir while the member is stopped",
            there.display()
        ))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if let Some(entry) = foreign::first_entry_of_log(&wal_dir)? {
                if let Some(etcd) = foreign::of_etcd(&entry) {
                    return Err(io::Error::other(etcd));
                }
                return Err(io::Error::other(format!(
                    "it contains {}: a new member needs an empty directory",
                    entry.display()
                )));
            }
            link.parent().map_or(Ok(()), create)?;
            symlink(wal_dir, link)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the path of an empty directory for one test.
    fn temporary(name: &str) -> PathBuf {
        let dir =
            std::env::temp_dir().join(format!("holdfast-layout-{}-{name}", std::process::id()));
        drop(fs::remove_dir_all(&dir));
        dir
    }

    fn text(result: Result<PathBuf, ConfigError>) -> String {
        let error = result.unwrap_err();
        format!("{error}: {}", std::error::Error::source(&error).unwrap())
    }

    #[test]
    fn directories_are_made_private_and_may_be_there() {
        use std::os::unix::fs::PermissionsExt;
        let dir = temporary("private");
        for _ in 0..2 {
            assert_eq!(prepare(&dir.join("data"), None).unwrap(), dir.join("data/member"));
        }
        let mode = fs::metadata(dir.join("data")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn the_log_is_where_the_link_leads() {
        let dir = temporary("link");
        let (data, wal) = (dir.join("data"), dir.join("log"));
        for _ in 0..2 {
            let member = prepare(&data, Some(&wal)).unwrap();
            fs::write(member.join("wal/file"), "x").unwrap();
        }
        assert!(wal.join("file").exists());
        assert!(prepare(&data, None).is_ok(), "the link works without the flag");
        assert!(
            text(prepare(&data, Some(&dir.join("other")))).contains("the log of this member is in")
        );
        assert!(
            text(prepare(&dir.join("new"), Some(&wal)))
                .ends_with("/log/file: a new member needs an empty directory")
        );
        assert!(!dir.join("new").exists(), "a refused start leaves nothing behind");
        create(&dir.join("etcd")).unwrap();
        fs::write(dir.join("etcd/0000000000000000-0000000000000000.wal"), "x").unwrap();
        let etcd = text(prepare(&dir.join("new"), Some(&dir.join("etcd"))));
        assert!(etcd.contains("holds the data of an etcd member"), "{etcd}");
        create(&dir.join("volume/lost+found")).unwrap();
        prepare(&dir.join("new"), Some(&dir.join("volume"))).unwrap();
        fs::remove_dir_all(dir).unwrap();
    }

    fn config(data_dir: &Path, more: &[&str]) -> Config {
        let flag = format!("--data-dir={}", data_dir.display());
        let words: Vec<_> = [&[flag.as_str()], more].concat().iter().map(Into::into).collect();
        let loaded = settings::load(&words, &settings::Environment::new()).unwrap();
        let settings::Loaded::Member(config, _) = loaded else { panic!("{loaded:?}") };
        *config
    }

    #[test]
    fn a_new_member_does_not_start_beside_foreign_data() {
        let dir = temporary("foreign");
        create(&dir.join("logs")).unwrap();
        fs::write(dir.join("logs/log"), "x").unwrap();
        let log = format!("--log-outputs={}", dir.join("logs/log").display());
        refuse_foreign_data(&config(&dir, &[&log])).unwrap();
        let text = format!("{:#}", refuse_foreign_data(&config(&dir, &[])).unwrap_err());
        assert!(text.starts_with("--data-dir cannot be used for a new member: /"), "{text}");
        assert!(text.contains("/logs holds data of another program"), "{text}");
        // Beside the data of a member, other files are allowed.
        create(&dir.join("member")).unwrap();
        fs::write(dir.join("member/checkpoint-0000000000000001"), "x").unwrap();
        refuse_foreign_data(&config(&dir, &[])).unwrap();
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn a_file_in_the_way_is_named() {
        let dir = temporary("file");
        create(&dir).unwrap();
        fs::write(dir.join("data"), "x").unwrap();
        let text = text(prepare(&dir.join("data"), None));
        assert!(text.starts_with("--data-dir") && text.contains("/data cannot be used"), "{text}");
        fs::remove_dir_all(dir).unwrap();
    }
}
