//! The file `member/snap/db`, by which k0s knows that a member has joined its cluster.
//!
//! It holds a few words, so etcd and its tools refuse it, and never take it for an empty store.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use settings::{ClusterStart, Config};
use tracing::warn;

const TEXT: &str = "This is a member of Holdfast. For a copy of its data, run `snapshot save`.\n";

/// Creates the file for a member that exists. The members of the operator need none.
pub(crate) fn mark(config: &Config) {
    let member = super::member_dir(&config.data_dir);
    if matches!(config.cluster.start, ClusterStart::Join(_)) || member.join("snap/db").exists() {
        return;
    }
    if let Err(error) = write(&member) {
        warn!(%error, "cannot create member/snap/db, without which k0s joins again");
    }
}

/// Creates the directory with its file at once.
fn write(member: &Path) -> io::Result<()> {
    let new = member.join(".snap");
    super::create(&new)?;
    let mut file = File::create(new.join("db"))?;
    file.write_all(TEXT.as_bytes())?;
    file.sync_all()?;
    fs::rename(new, member.join("snap"))?;
    File::open(member)?.sync_all()
}

/// Returns whether a directory `snap` is ours, and not etcd's.
pub(crate) fn is_mark(snap: &Path) -> bool {
    let path = snap.join("db");
    path.metadata().is_ok_and(|it| it.len() == TEXT.len() as u64)
        && fs::read(path).is_ok_and(|content| content == TEXT.as_bytes())
}
