//! Names of files, which say what the files hold.
//!
//! ```text
//! HISTORY/snapshots/TIME-CLUSTER-PARENT-KEY-KEYS-INDEX-REVISION-DIGEST
//! HISTORY/changes/TIME-TIMING-INDEX0-DIGEST0-KEY-KEYS-INDEX-REVISION0-REVISION-DIGEST
//! HISTORY/snapshots/diverged
//! HISTORY/pins/NAME
//!
//! first format:
//! CLUSTER/snapshots/TIME-REVISION-DIGEST
//! CLUSTER/changes/TIME-REVISION0-REVISION-DIGEST
//! ```
//!
//! INDEX, REVISION and DIGEST are the position at the end of a file, and with 0 that at its
//! beginning. TIME and the number of KEYS belong to the end. KEY identifies the encryption key, and
//! PARENT the history from which this one was restored; both are 0 if there is none. TIMING is a
//! letter: see [`Timing`]. IDs and digests are hexadecimal. Both formats have the same contents:
//! `store::Snapshot` and `store::ChangeFile`.

use std::str::Split;

use mvcc::Revision;
use store::HistoryId;

use crate::clock::{self, Millis};
use crate::store::{Entry, KeyId};

/// Directory of the snapshots of a history.
pub const SNAPSHOTS: &str = "snapshots";
/// Directory of its files with changes.
pub const CHANGES: &str = "changes";
/// Marks a history whose last files are from a leader with other data than the majority.
pub(crate) const DIVERGED: &str = "diverged";
/// Separates the name of a file from a suffix while it is being written to a volume.
pub const UNFINISHED: char = '#';

/// A state of a cluster. Later states of a history are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Revision of the keys.
    pub revision: Revision,
    /// Index of a log entry at which the cluster had this state. It orders changes of leases and
    /// users, which have no revision. 0 in the first format.
    pub index: u64,
    /// [`mvcc::View::digest`] at that revision.
    pub digest: u64,
}

/// A snapshot, or a file with changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Path in the repository.
    pub path: String,
    /// What it holds.
    pub kind: Kind,
    /// The state at its end.
    pub last: Position,
    /// The time at its end.
    pub time: Millis,
    /// What the first format does not say.
    pub details: Option<Details>,
    /// Size in bytes.
    pub bytes: u64,
}

/// What only names of the second format say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Details {
    /// The key with which the file is encrypted.
    pub key: KeyId,
    /// Number of keys in the cluster at the end of the file.
    pub keys: u64,
}

/// What a file holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The whole state.
    Snapshot {
        /// ID of the cluster.
        cluster_id: u64,
        /// The history from which the cluster was restored.
        parent: Option<HistoryId>,
    },
    /// The changes after a position.
    Changes {
        /// The position. In the first format only its revision is known.
        after: Position,
        /// How well the times of the changes are known.
        timing: Timing,
    },
}

/// How well the times of the changes in a file are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// `c`: for every moment since the file before.
    Continuous,
    /// `l`: only for its end. No member has noted when the changes were made.
    Late,
    /// `u`: not at all. The cluster may have had later changes at the time in the name.
    Unknown,
}

const TIMINGS: [(Timing, &str); 3] =
    [(Timing::Continuous, "c"), (Timing::Late, "l"), (Timing::Unknown, "u")];

impl File {
    /// Describes a file that is about to be stored.
    #[must_use]
    pub fn new(
        history: HistoryId,
        kind: Kind,
        last: Position,
        time: Millis,
        details: Details,
    ) -> File {
        let (stamp, Position { revision, index, digest }) = (stamp(time), last);
        let middle = format!("{:x}-{}-{index}", details.key.0, details.keys);
        let name = match kind {
            Kind::Snapshot { cluster_id, parent } => {
                let parent = parent.map_or(0, |parent| parent.0);
                format!("{SNAPSHOTS}/{stamp}-{cluster_id:x}-{parent:x}-{middle}")
            }
            Kind::Changes { after, timing } => {
                let found = TIMINGS.iter().find(|(other, _)| *other == timing);
                let (_, letter) = found.expect("each timing has a letter");
                let Position { revision, index, digest } = after;
                format!("{CHANGES}/{stamp}-{letter}-{index}-{digest:x}-{middle}-{revision}")
            }
        };
        let path = format!("{history}/{name}-{revision}-{digest:016x}");
        File { path, kind, last, time, details: Some(details), bytes: 0 }
    }

    /// Reads the name of a file in a history's directory `part`. `None` if it is not ours.
    #[must_use]
    pub fn parse(directory: HistoryId, part: &str, entry: &Entry) -> Option<File> {
        let is_snapshot = part == SNAPSHOTS;
        let is_first = entry.name.split('-').count() == if is_snapshot { 3 } else { 4 };
        let mut fields = Fields(entry.name.split('-'));
        let time = parse_stamp(fields.0.next()?)?;
        let unknown = Position { revision: Revision(0), index: 0, digest: 0 };
        let mut kind = match (is_snapshot, is_first) {
            (true, true) => Kind::Snapshot { cluster_id: directory.0, parent: None },
            (false, true) => Kind::Changes { after: unknown, timing: Timing::Continuous },
            (true, false) => Kind::Snapshot {
                cluster_id: fields.hexadecimal()?,
                parent: Some(HistoryId(fields.hexadecimal()?)).filter(|parent| parent.0 != 0),
            },
            (false, false) => {
                let letter = fields.0.next()?;
                let (timing, _) = *TIMINGS.iter().find(|(_, other)| *other == letter)?;
                let (index, digest) = (fields.decimal()?, fields.hexadecimal()?);
                Kind::Changes { after: Position { index, digest, ..unknown }, timing }
            }
        };
        let (mut details, mut index) = (None, 0);
        if !is_first {
            details = Some(Details { key: KeyId(fields.hexadecimal()?), keys: fields.decimal()? });
            index = fields.decimal()?;
        }
        if let Kind::Changes { after, .. } = &mut kind {
            after.revision = Revision(fields.decimal()?);
        }
        let revision = Revision(fields.decimal()?);
        let digest = fields.0.next().filter(|digest| digest.len() == 16)?;
        let last = Position { revision, index, digest: u64::from_str_radix(digest, 16).ok()? };
        let path = format!("{directory}/{part}/{}", entry.name);
        let file = File { path, kind, last, time, details, bytes: entry.bytes };
        fields.0.next().is_none().then_some(file)
    }

    /// Returns the position at which its changes begin; `None` for a snapshot.
    #[must_use]
    pub fn after(&self) -> Option<Position> {
        match self.kind {
            Kind::Snapshot { .. } => None,
            Kind::Changes { after, .. } => Some(after),
        }
    }

    /// Returns whether it is a snapshot.
    #[must_use]
    pub fn is_snapshot(&self) -> bool {
        self.after().is_none()
    }

    /// Returns whether it only says that nothing has changed, so that nobody needs to read it.
    #[must_use]
    pub fn is_heartbeat(&self) -> bool {
        self.details.is_some() && self.after() == Some(self.last)
    }

    /// Returns how well the times in it are known.
    #[must_use]
    pub fn timing(&self) -> Timing {
        match self.kind {
            Kind::Snapshot { .. } => Timing::Continuous,
            Kind::Changes { timing, .. } => timing,
        }
    }

    /// Returns the key that reading it needs, if the name says so and `keys` lacks it.
    #[must_use]
    pub fn missing_key(&self, keys: &[KeyId]) -> Option<KeyId> {
        let key = self.details?.key;
        (key != KeyId::NONE && !keys.contains(&key) && !self.is_heartbeat()).then_some(key)
    }
}

struct Fields<'a>(Split<'a, char>);

impl Fields<'_> {
    fn decimal(&mut self) -> Option<u64> {
        self.0.next()?.parse().ok()
    }

    fn hexadecimal(&mut self) -> Option<u64> {
        u64::from_str_radix(self.0.next()?, 16).ok()
    }
}

/// Returns a time as it begins the names of files, such as `20261221T194000.000Z`.
#[must_use]
pub fn stamp(time: Millis) -> String {
    clock::text(time).to_string().replace([':', '-'], "")
}

/// Reads such a time.
#[must_use]
pub(crate) fn parse_stamp(text: &str) -> Option<Millis> {
    if !text.is_ascii() || text.len() != 20 || &text[8..9] != "T" {
        return None;
    }
    let (date, time) = (&text[..8], &text[9..]);
    let date = format!("{}-{}-{}", &date[..4], &date[4..6], &date[6..]);
    let time = format!("{}:{}:{}", &time[..2], &time[2..4], &time[4..]);
    humantime::parse_rfc3339(&format!("{date}T{time}")).ok().map(clock::since_1970)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(path: &str) -> Option<File> {
        let [_, part, name] = path.split('/').collect::<Vec<_>>().try_into().ok()?;
        File::parse(HistoryId(0xab), part, &Entry { name: name.to_owned(), bytes: 0 })
    }

    #[test]
    fn name_says_what_a_file_holds() {
        let after = Position { revision: Revision(8), index: 11, digest: 0xef };
        let last = Position { revision: Revision(90), index: 95, digest: 0xcd };
        let details = Details { key: KeyId(0x1f), keys: 7 };
        for (kind, name) in [
            (
                Kind::Snapshot { cluster_id: 0xc1, parent: Some(HistoryId(0xaa)) },
                "snapshots/20261221T194000.070Z-c1-aa-1f-7-95-90-00000000000000cd",
            ),
            (
                Kind::Changes { after, timing: Timing::Late },
                "changes/20261221T194000.070Z-l-11-ef-1f-7-95-8-90-00000000000000cd",
            ),
        ] {
            let file = File::new(HistoryId(0xab), kind, last, 1_797_882_000_070, details);
            assert_eq!(file.path, format!("00000000000000ab/{name}"));
            assert_eq!(parse(&file.path), Some(file.clone()));
            for end in 0..file.path.len() {
                assert_eq!(parse(&file.path[..end]), None, "{}", &file.path[..end]);
            }
            assert_eq!(parse(&format!("{}#1", file.path)), None);
        }
        assert_eq!(parse("a/changes/é0261221T194000.07Z-1-2-00000000000000cd"), None);
    }

    #[test]
    fn names_of_the_first_format_are_read() {
        let file = parse("a/changes/20261221T194000.070Z-8-90-00000000000000cd").unwrap();
        assert_eq!((file.after().unwrap().revision.0, file.last.revision.0), (8, 90));
        let file = parse("a/snapshots/20261221T194000.070Z-90-00000000000000cd").unwrap();
        assert_eq!(file.kind, Kind::Snapshot { cluster_id: 0xab, parent: None });
        assert_eq!((file.last.digest, file.details), (0xcd, None));
    }
}
