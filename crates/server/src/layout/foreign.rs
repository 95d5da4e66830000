//! Detects data of other programs, and of Holdfast in another layout, so that a new member does not
//! start empty beside it.

use std::ffi::OsStr;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

use datadir::{ETCD_ORIGINAL, NEW, OLD};
use settings::{Config, escaped};

use crate::layout::joined::is_mark;
use crate::layout::member_flags;

/// Description of etcd's data.
const ETCD: &str = "the data of an etcd member";

/// Advice for etcd's data.
const IMPORT: &str = "stop all members of etcd, because Holdfast cannot join them. On each \
    machine, create a new data directory with `holdfast import`, from the data of the same etcd \
    member, and start Holdfast with that. Give `import` that member's --name, --initial-cluster \
    and --initial-advertise-peer-urls";

/// Advice for unknown data.
const MOVE: &str = "use another directory, or move the data away";

/// Data that does not belong to this member.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} holds {kind}: {advice}", path.display())]
pub(crate) struct Foreign {
    path: PathBuf,
    kind: &'static str,
    advice: String,
}

impl Foreign {
    /// Completes the advice with the flags of the member that has found the data.
    pub(crate) fn for_member(mut self, config: &Config) -> Foreign {
        if self.kind == ETCD {
            self.advice += &format!(", here: {}", escaped(&member_flags(config)));
        }
        self
    }
}

/// Purpose of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DirectoryKind {
    /// `--data-dir`.
    Data,
    /// The directory `member` in it.
    Member,
    /// The directory of the log.
    Log,
}

/// Searches a data directory without a member for foreign data. `is_named` returns whether another
/// setting names a path, such as the directory of a log file.
pub(crate) fn find(
    data_dir: &Path,
    is_named: &dyn Fn(&Path) -> bool,
) -> io::Result<Option<Foreign>> {
    let member = data_dir.join("member");
    for (dir, kind) in [
        (data_dir, DirectoryKind::Data),
        (&member, DirectoryKind::Member),
        (&member.join("wal"), DirectoryKind::Log),
    ] {
        for name in names(dir)? {
            let path = dir.join(&name);
            if is_named(&path) {
                continue;
            }
            if let Some(foreign) = recognise(&path, name.to_str().unwrap_or_default(), kind) {
                return Ok(Some(foreign));
            }
        }
    }
    Ok(None)
}

/// Detects etcd's data by the path of one of its entries.
pub(crate) fn of_etcd(path: &Path) -> Option<Foreign> {
    let name = path.file_name()?.to_str()?;
    is_of_etcd(path, name).then(|| Foreign {
        path: path.to_owned(),
        kind: ETCD,
        advice: IMPORT.to_owned(),
    })
}

/// Returns the sorted names in a directory; none if it does not exist.
fn names(dir: &Path) -> io::Result<Vec<OsString>> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let mut names = entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

fn recognise(path: &Path, name: &str, kind: DirectoryKind) -> Option<Foreign> {
    let foreign = |kind, advice: String| Some(Foreign { path: path.to_owned(), kind, advice });
    if name == "lost+found" || name.starts_with('.') || is_mark(path) {
        return None;
    }
    if name.starts_with(ETCD_ORIGINAL) {
        return foreign(
            "what etcdutl once restored here",
            "move it away, or restore again".to_owned(),
        );
    }
    if let Some(etcd) = of_etcd(path) {
        return Some(etcd);
    }
    match kind {
        DirectoryKind::Data if name.starts_with("checkpoint-") => {
            let advice = "set --data-dir to the parent of its `member` directory".to_owned();
            foreign("the data of a Holdfast member", advice)
        }
        DirectoryKind::Data if has_member(path) => foreign("the data of a Holdfast member", {
            format!("set --data-dir to {}, or move it away", path.display())
        }),
        DirectoryKind::Data if matches!(name, "member" | NEW | "fixtures") => None,
        // The data of a cluster that this member has left.
        DirectoryKind::Data | DirectoryKind::Log if name.starts_with(OLD) => None,
        DirectoryKind::Member if name == "wal" => None,
        // Files in a data directory may be logs or settings. Most programs keep data in
        // directories.
        _ if !path.is_dir() && (kind != DirectoryKind::Data || !is_database(name)) => None,
        DirectoryKind::Data | DirectoryKind::Member | DirectoryKind::Log => {
            foreign("data of another program", MOVE.to_owned())
        }
    }
}

/// Returns whether a path belongs to etcd's snapshots or its log
/// (`0000000000000000-0000000000000000.wal`).
fn is_of_etcd(path: &Path, name: &str) -> bool {
    let is_log =
        |name: &str| name.len() == 37 && name.ends_with(".wal") && name.as_bytes()[16] == b'-';
    let has_log = || {
        let names = names(path).unwrap_or_default();
        names.iter().filter_map(|name| name.to_str()).any(is_log)
    };
    let has = |name: &str| path.join(name).exists();
    match name {
        _ if ["", "snap", "member/snap"].iter().any(|snap| is_mark(&path.join(snap))) => false,
        "snap" => has("db") || path.is_dir() && path.with_file_name("wal").is_dir(),
        "wal" => has_log(),
        "member" | "proxy" => false,
        _ => is_log(name) || has("member/snap") || has("snap/db"),
    }
}

/// Returns whether a directory is the data directory of a Holdfast member.
fn has_member(path: &Path) -> bool {
    let names = names(&path.join("member")).unwrap_or_default();
    names.iter().any(|name| is_checkpoint(name))
}

fn is_checkpoint(name: &OsStr) -> bool {
    name.to_str().is_some_and(|name| name.starts_with("checkpoint-") && !name.ends_with(".tmp"))
}

/// Returns whether a file has a typical name for a database.
fn is_database(name: &str) -> bool {
    let ending = name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    name == "PG_VERSION"
        || matches!(ending.as_str(), "db" | "rdb" | "aof" | "wal" | "snap" | "sqlite" | "mdb")
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// Returns what is found in a data directory with these files. Names that end with `/` are
    /// directories.
    fn found(files: &[&str]) -> String {
        let dir = TempDir::new().unwrap();
        for file in files {
            let path = dir.path().join(file);
            if file.ends_with('/') {
                fs::create_dir_all(path).unwrap();
            } else {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, "x").unwrap();
            }
        }
        let named = dir.path().join("logs");
        match find(dir.path(), &|path| path == named).unwrap() {
            Some(foreign) => foreign.to_string().replace(&dir.path().display().to_string(), "DIR"),
            None => "nothing".to_owned(),
        }
    }

    #[test]
    fn data_of_etcd_is_recognised_in_each_place() {
        for files in [
            &["member/snap/db", "member/wal/0000000000000000-0000000000000000.wal"][..],
            &["member/wal/0000000000000000-0000000000000000.wal"],
            &["snap/db", "wal/0000000000000000-0000000000000000.wal"],
            &["0000000000000000-0000000000000000.wal"],
            &["m1.etcd/member/snap/db"],
        ] {
            let found = found(files);
            assert!(found.contains("holds the data of an etcd member"), "{files:?}: {found}");
            assert!(found.contains("holdfast import"), "{found}");
        }
    }

    #[test]
    fn data_of_holdfast_in_another_place_is_recognised() {
        assert_eq!(
            found(&["m1/member/checkpoint-0000000000000001"]),
            "DIR/m1 holds the data of a Holdfast member: set --data-dir to DIR/m1, or move it away"
        );
        let member = found(&["checkpoint-0000000000000001", "wal/00000001.wal"]);
        assert!(
            member.ends_with("set --data-dir to the parent of its `member` directory"),
            "{member}"
        );
    }

    #[test]
    fn data_of_other_programs_is_recognised() {
        for files in [["version-2/log.1"], ["dump.rdb"], ["member/data/x"], ["member/wal/old/x"]] {
            let found = found(&files);
            assert!(found.contains("holds data of another program"), "{files:?}: {found}");
        }
    }

    #[test]
    fn files_without_data_do_not_stop_a_new_member() {
        for files in [
            &[][..],
            &["lost+found/"],
            &[".snapshot/x", "holdfast.log", "logs/x", "fixtures/client/cert.pem"],
            &["member/lives", "member/wal/00000001.wal", "member/wal/spare-1.tmp", "member/LOCK"],
        ] {
            assert_eq!(found(files), "nothing", "{files:?}");
        }
    }
}
