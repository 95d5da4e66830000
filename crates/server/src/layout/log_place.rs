//! Ties a log outside the data directory to its member.
//!
//! ```text
//! --data-dir/member/wal ──link──► --wal-dir
//! --data-dir/member     ◄─path─── --wal-dir/owner
//! ```
//!
//! A copy of the data directory has the same link, and would write into the original's log. The
//! file `owner` shows that. It counts only while the directory that it names still has this log, so
//! both directories can be moved.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use tracing::{info, warn};

const OWNER: &str = "owner";

/// What a directory holds, as far as one member is concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Holds {
    Nothing,
    /// A log that no other member uses.
    Log,
    /// The log of the member in this directory.
    LogOf(PathBuf),
}

/// What a start does about the log.
#[derive(Debug, PartialEq, Eq)]
enum Step<'h> {
    /// Nothing. A later check refuses a log that is not in `--wal-dir`.
    Keep,
    Missing,
    Relink,
    /// The log belongs to the member in this directory.
    Refuse(&'h Path),
}

/// Decides from the directory that the link leads to, and from `--wal-dir` if that is another one.
fn decide<'h>(linked: &'h Holds, given: Option<&'h Holds>) -> Step<'h> {
    match (linked, given) {
        (Holds::Nothing | Holds::LogOf(_), Some(Holds::Log)) => Step::Relink,
        (Holds::LogOf(owner), _) | (_, Some(Holds::LogOf(owner))) => Step::Refuse(owner),
        // Of two logs, either may be an old copy.
        (Holds::Log, _) => Step::Keep,
        (Holds::Nothing, Some(Holds::Nothing) | None) => Step::Missing,
    }
}

/// Follows a log that was moved to `wal_dir`. Must be called before anything is written.
///
/// # Errors
///
/// If such a log is missing or belongs to another member, or the link cannot be replaced.
pub(crate) fn find(member: &Path, wal_dir: Option<&Path>) -> Result<()> {
    if !has_file(member, |name| name.starts_with("checkpoint-")).unwrap_or(false) {
        return Ok(());
    }
    let link = member.join("wal");
    let linked = fs::canonicalize(&link).ok();
    let given = wal_dir.and_then(|dir| fs::canonicalize(dir).ok());
    let given = given.filter(|given| Some(given) != linked.as_ref());
    let [in_linked, in_given] = [&linked, &given].map(|dir| Some(holds(dir.as_ref()?, member)));
    match (decide(&in_linked.unwrap_or(Holds::Nothing), in_given.as_ref()), given) {
        (Step::Refuse(owner), _) => bail!(
            "the log for {} is that of the member in {}. If this is a copy of that member, copy \
             the directory of its log too, and set --wal-dir to the copy. If it replaces that \
             member, rename or remove the old directory",
            member.display(),
            owner.display(),
        ),
        (Step::Relink, Some(given)) => relink(&link, &given)
            .with_context(|| format!("cannot replace {} by a link to --wal-dir", link.display())),
        (Step::Missing, _) if let Ok(dir) = fs::read_link(&link) => bail!(
            "the log of this member was in {}, which is empty or missing: mount it again, or set \
             --wal-dir to the directory that has its files. If they are lost, replace this member",
            dir.display(),
        ),
        (Step::Relink | Step::Keep | Step::Missing, _) => Ok(()),
    }
}

/// Writes the path of the member to the file `owner`, if its log is outside the data directory.
pub(crate) fn claim(member: &Path) {
    let link = member.join("wal");
    let write = || {
        let (member, file) = (fs::canonicalize(member)?, link.join(OWNER));
        if fs::read(&file).is_ok_and(|named| named == member.as_os_str().as_bytes()) {
            return Ok(());
        }
        fs::write(&file, member.as_os_str().as_bytes())?;
        File::open(file)?.sync_all()
    };
    // A member must start on a full disk.
    if link.is_symlink()
        && let Err(error) = write()
    {
        warn!(%error, "cannot write `owner` in --wal-dir: a copy of this member could use its log");
    }
}

fn has_file(dir: &Path, is_wanted: fn(&str) -> bool) -> io::Result<bool> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    Ok(entries.iter().any(|entry| entry.file_name().to_str().is_some_and(is_wanted)))
}

/// Looks into a directory, whose path is canonical. One that cannot be read may hold the log.
fn holds(dir: &Path, member: &Path) -> Holds {
    if has_file(dir, |name| name.ends_with(".wal")).is_ok_and(|has_log| !has_log) {
        return Holds::Nothing;
    }
    let file_id = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    let owner = fs::read(dir.join(OWNER)).ok().map(|path| PathBuf::from(OsString::from_vec(path)));
    let is_other = |owner: &PathBuf| {
        owner.is_absolute()
            && file_id(owner) != file_id(member)
            && file_id(&owner.join("wal")) == file_id(dir)
    };
    owner.filter(is_other).map_or(Holds::Log, Holds::LogOf)
}

/// If this is interrupted, the link is missing, and the next start makes it.
fn relink(link: &Path, to: &Path) -> io::Result<()> {
    if link.is_symlink() {
        fs::remove_file(link)?;
    } else if link.exists() {
        fs::remove_dir(link)?;
    }
    symlink(to, link)?;
    info!(dir = %to.display(), "the log was moved to --wal-dir");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_never_takes_the_log_of_another_and_never_leaves_its_own() {
        let all = [Holds::Nothing, Holds::Log, Holds::LogOf("/other".into())];
        for linked in &all {
            for given in all.iter().map(Some).chain([None]) {
                match decide(linked, given) {
                    Step::Keep => assert!(*linked == all[1], "{linked:?}, {given:?}"),
                    Step::Missing => assert!(*linked == all[0] && given != Some(&all[1])),
                    Step::Relink => assert!(*linked != all[1] && given == Some(&all[1])),
                    Step::Refuse(_) => assert!(*linked == all[2] || given == Some(&all[2])),
                }
            }
        }
    }
}
