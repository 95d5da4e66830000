//! Names of stored files, which say what the files hold.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use mvcc::Revision;
use object_store::path::Path;

/// Directory of the snapshots of a cluster.
pub const SNAPSHOTS: &str = "snapshots";

/// Directory of the files with changes of a cluster.
pub(crate) const CHANGES: &str = "changes";

/// A stored file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Path in the repository.
    pub(crate) path: Path,
    /// What it holds.
    pub content: Content,
    /// The last revision in it.
    pub last: Position,
    /// The end of what it holds.
    pub until: SystemTime,
    /// Size in bytes.
    pub bytes: u64,
}

/// What a stored file holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Everything.
    Snapshot,
    /// The changes after this revision.
    Changes(Revision),
}

/// A revision of a cluster, with the digest of all changes up to there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The revision.
    pub revision: Revision,
    /// [`mvcc::View::digest`] at that revision.
    pub digest: u64,
}

/// Files that continue a snapshot.
pub(crate) struct Chain<'a> {
    /// The files, in the order in which they are replayed.
    pub(crate) files: Vec<&'a Stored>,
    /// Where they end.
    pub(crate) end: Position,
    /// The first file before which changes are missing. It ends the chain.
    pub(crate) gap: Option<&'a Stored>,
}

impl Stored {
    /// Returns the path below the repository.
    #[must_use]
    pub fn name(&self) -> &str {
        self.path.as_ref()
    }

    /// Finds the files that continue a snapshot among those with later changes, which are in order
    /// of time.
    pub(crate) fn continued_by<'a>(&self, changes: &'a [Stored]) -> Chain<'a> {
        let mut chain = Chain { files: Vec::new(), end: self.last, gap: None };
        for file in changes {
            let reached = chain.end.revision;
            match file.content {
                Content::Snapshot => {}
                // Another leader has stored more.
                Content::Changes(_) if file.last.revision < reached => {}
                Content::Changes(after) if after <= reached => {
                    chain.files.push(file);
                    chain.end = file.last;
                }
                Content::Changes(_) => {
                    chain.gap = Some(file);
                    break;
                }
            }
        }
        chain
    }

    #[cfg(test)]
    pub(crate) fn sample(content: Content, until: SystemTime) -> Stored {
        let last = Position { revision: Revision(1), digest: 0 };
        Stored { path: Path::default(), content, last, until, bytes: 1 }
    }
}

/// Returns the path of a file.
pub fn path(cluster_id: u64, content: Content, last: Position, until: SystemTime) -> Path {
    let (time, Position { revision, digest }) = (time_text(until), last);
    let name = match content {
        Content::Snapshot => format!("{SNAPSHOTS}/{time}-{revision}-{digest:016x}"),
        Content::Changes(after) => format!("{CHANGES}/{time}-{after}-{revision}-{digest:016x}"),
    };
    Path::from(format!("{cluster_id:016x}/{name}"))
}

/// Reads what a file holds from its path.
pub(crate) fn read_path(path: &Path) -> Option<(Content, Position, SystemTime)> {
    let mut parts = path.parts().skip(1);
    let (kind, name) = (parts.next()?, parts.next()?);
    let mut fields = name.as_ref().split('-');
    let until = read_time(fields.next()?)?;
    let mut revision = || fields.next()?.parse().ok().map(Revision);
    let content = match kind.as_ref() {
        SNAPSHOTS => Content::Snapshot,
        CHANGES => Content::Changes(revision()?),
        _ => return None,
    };
    let revision = revision()?;
    let digest = u64::from_str_radix(fields.next()?, 16).ok()?;
    let is_whole = fields.next().is_none() && parts.next().is_none();
    is_whole.then_some((content, Position { revision, digest }, until))
}

/// Returns a time as it begins the names of files, so that they are listed in order.
pub(crate) fn time_text(time: SystemTime) -> String {
    humantime::format_rfc3339_millis(time).to_string().replace([':', '-'], "")
}

/// Reads a time such as `20261221T194000.000Z`.
fn read_time(text: &str) -> Option<SystemTime> {
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    if !text.is_ascii() || text.len() != 20 || !(0..8).chain(9..15).all(is_digit) {
        return None;
    }
    let (date, time) = (&text[..8], &text[9..]);
    let date = format!("{}-{}-{}", &date[..4], &date[4..6], &date[6..]);
    let time = format!("{}:{}:{}", &time[..2], &time[2..4], &time[4..]);
    humantime::parse_rfc3339(&format!("{date}T{time}")).ok()
}

/// Returns a time in milliseconds since 1970.
pub fn millis(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_says_what_a_file_holds() {
        let until = UNIX_EPOCH + Duration::from_millis(1_797_882_000_070);
        let last = Position { revision: Revision(90), digest: 0xcd };
        for (content, name) in [
            (Content::Snapshot, "snapshots/20261221T194000.070Z-90-00000000000000cd"),
            (Content::Changes(Revision(8)), "changes/20261221T194000.070Z-8-90-00000000000000cd"),
        ] {
            let path = path(0xab, content, last, until);
            assert_eq!(path.as_ref(), format!("00000000000000ab/{name}"));
            assert_eq!(read_path(&path), Some((content, last, until)));
        }
        let changes = "a/changes/20261221T194000.070Z-8-90-cd";
        assert!(read_path(&Path::from(changes)).is_some());
        for end in 2..changes.len() - 1 {
            assert_eq!(read_path(&Path::from(&changes[..end])), None, "{}", &changes[..end]);
        }
        for other in ["a/b", "a/snapshots/x-8-0", "a/changes/é0261221T194000.07Z-1-2-3"] {
            assert_eq!(read_path(&Path::from(other)), None, "{other}");
        }
    }
}
