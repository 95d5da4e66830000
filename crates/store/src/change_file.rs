//! Files with changes. A backup consists of snapshots and of these files, so that any moment can be
//! restored.
//!
//! ```text
//! file     0       4        8           16
//!          "HFCF"  format   checksum    body
//!                  (u32)    (u64)
//!
//! body     cluster ID, revision before the first change, last revision, digest of all changes up
//!          to there (each u64)
//!          list of: moment
//!          whether leases follow (u8); list of: ID, time to live in seconds (each i64)
//!          whether users and roles follow (u8); users and roles
//!
//! moment   time in milliseconds since 1970 (u64), revision at that time (u64)
//!          changes since the previous moment, as the command with which a cluster replays them
//! ```
//!
//! The checksum is the XXH64 hash of the body, seeded with the format. Numbers, lists and bytes
//! have the format of the module `codec`.
//!
//! The digest covers all changes since the cluster was empty. So a file that leads to its digest
//! also proves that nothing was missing before it.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use bytes::Bytes;
use mvcc::{Previous, ReadError, Resident, Revision, View, hash};
use thiserror::Error;

use crate::auth::Auth;
use crate::codec::{Reader, length, replay};
use crate::command::FollowChange;
use crate::leases::{Lease, LeaseTable};
use crate::record::Record;
use crate::state_machine::StateMachine;

const MAGIC: [u8; 4] = *b"HFCF";
const FORMAT: u32 = 1;
const HEADER_BYTES: usize = 16;

/// Time to live of a lease that ended before its changes were collected, in seconds.
const UNKNOWN_TTL: i64 = 60;

/// Changes of a cluster between two revisions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeFile {
    /// ID of the cluster.
    pub cluster_id: u64,
    /// The revision before the first change.
    pub after: Revision,
    /// The last revision.
    pub last: Revision,
    /// [`View::digest`] at the last revision.
    pub digest: u64,
    /// The changes, in order.
    pub moments: Vec<Moment>,
    /// All leases at the end, with their time to live in seconds. `None` if the file is no
    /// authority on them.
    pub leases: Option<Vec<(i64, i64)>>,
    /// Users and roles at the end. `None` as for leases.
    pub auth: Option<Auth>,
}

/// Changes between two moments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The time of the second moment in milliseconds since 1970, by the clock of the leader.
    pub millis: u64,
    /// The revision at that time.
    pub revision: Revision,
    /// Leases that the changes need, as pairs of ID and time to live in seconds.
    pub leases: Vec<(i64, i64)>,
    /// The changes of keys.
    pub records: Vec<Record>,
}

/// How far changes are replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Until {
    /// To the end.
    End,
    /// To this revision.
    Revision(Revision),
    /// To the last moment that is not later. In milliseconds since 1970.
    Time(u64),
}

/// How far changes were replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CaughtUp {
    /// The last moment that was reached, in milliseconds since 1970, if there was one.
    pub millis: Option<u64>,
    /// Whether the end of the file was reached.
    pub is_end: bool,
}

/// Why a file with changes cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ChangeFileError {
    /// It is another kind of file.
    #[error("it is not a file with changes")]
    Other,
    /// This program does not support the format.
    #[error(
        "it has format {0}, but version {version} supports only format {FORMAT}: use a later one",
        version = env!("CARGO_PKG_VERSION")
    )]
    Format(u32),
    /// It is incomplete or damaged.
    #[error("it is incomplete or damaged")]
    Damaged,
    /// Changes between it and the present state are missing.
    #[error("it continues from revision {after}, but only revision {reached} was reached")]
    Gap {
        /// The revision before its first change.
        after: Revision,
        /// The revision of the state.
        reached: Revision,
    },
    /// A change does not fit to the state.
    #[error("its changes after revision {0} do not fit to what is there")]
    Contradiction(Revision),
    /// The changes lead to another state than in the cluster.
    #[error("its changes fit, but lead to another state than in the cluster at revision {0}")]
    Digest(Revision),
}

impl Moment {
    /// Returns the memory of the changes in bytes.
    pub fn bytes(&self) -> usize {
        self.records.iter().map(|record| size_of::<Record>() + record.message.len()).sum()
    }

    /// Collects the changes of the given revisions, which took place until `millis`. Stops at an
    /// earlier revision once they take `bytes_max` of memory.
    ///
    /// # Errors
    ///
    /// Some of the changes are compacted and dropped already, or cannot be read from the disk.
    pub fn collect(
        view: &View,
        revisions: RangeInclusive<Revision>,
        leases: &LeaseTable,
        millis: u64,
        bytes_max: usize,
    ) -> Result<Moment, ReadError> {
        let (first, mut revision) = revisions.into_inner();
        if let Some(compacted) = view.compacted().filter(|_| first < view.first_left())
            && first <= revision
        {
            return Err(ReadError::Compacted(compacted));
        }
        let version = |at| view.event_at(at, Previous::Unwanted).version;
        let (mut positions, mut bytes) = (view.positions(first..revision.next()), 0);
        let filling = positions.clone().map(version).find(|version| {
            bytes += size_of::<Record>() + version.encoded_len();
            bytes_max <= bytes
        });
        if let Some(filling) = filling {
            revision = filling.mod_revision();
            positions = view.positions(first..revision.next());
        }
        // A deletion may have a record for each key of the store, so this must not grow in steps.
        let mut records = Vec::with_capacity(positions.size_hint().0);
        let mut attached = BTreeSet::new();
        for version in Resident::stream(positions.map(version)) {
            let version = version?;
            attached.extend(version.lease());
            records.push(Record::of(&version));
        }
        let ttl = |id| leases.get(id).map_or(UNKNOWN_TTL, |lease: Lease| lease.ttl);
        let leases = attached.into_iter().map(|id| (id, ttl(id))).collect();
        Ok(Moment { millis, revision, leases, records })
    }
}

impl ChangeFile {
    /// Encodes the file.
    pub fn encode(&self) -> Bytes {
        // Reserved memory costs nothing until it is written, and growing would copy the file.
        let leases = self.moments.iter().map(|moment| &moment.leases).chain(&self.leases);
        let bytes = self.moments.iter().map(Moment::bytes).sum::<usize>()
            + leases.map(|leases| size_of_val(&leases[..])).sum::<usize>();
        let mut out = Vec::with_capacity(bytes);
        out.resize(HEADER_BYTES, 0);
        for number in [self.cluster_id, self.after.0, self.last.0, self.digest] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        length(&mut out, self.moments.len());
        for moment in &self.moments {
            out.extend_from_slice(&moment.millis.to_le_bytes());
            out.extend_from_slice(&moment.revision.0.to_le_bytes());
            let at = out.len();
            length(&mut out, 0);
            let (start, mut len) = (out.len(), Vec::new());
            replay(&mut out, &moment.leases, &moment.records);
            length(&mut len, out.len() - start);
            out[at..start].copy_from_slice(&len);
        }
        out.push(u8::from(self.leases.is_some()));
        if let Some(leases) = &self.leases {
            length(&mut out, leases.len());
            for (id, ttl) in leases {
                out.extend_from_slice(&id.to_le_bytes());
                out.extend_from_slice(&ttl.to_le_bytes());
            }
        }
        out.push(u8::from(self.auth.is_some()));
        if let Some(auth) = &self.auth {
            auth.encode_for_snapshot(&mut out);
        }
        let checksum = hash(&out[HEADER_BYTES..], FORMAT.into());
        out[..4].copy_from_slice(&MAGIC);
        out[4..8].copy_from_slice(&FORMAT.to_le_bytes());
        out[8..HEADER_BYTES].copy_from_slice(&checksum.to_le_bytes());
        Bytes::from(out)
    }

    /// Decodes a file.
    ///
    /// # Errors
    ///
    /// It is no such file, is damaged, or has a later format.
    pub fn decode(file: &Bytes) -> Result<ChangeFile, ChangeFileError> {
        let (header, body) = file.split_at_checked(HEADER_BYTES).ok_or(ChangeFileError::Damaged)?;
        let number =
            |at: usize| u32::from_le_bytes(header[at..at + 4].try_into().expect("4 bytes"));
        if header[..4] != MAGIC {
            return Err(ChangeFileError::Other);
        }
        let format = number(4);
        if format != FORMAT {
            return Err(ChangeFileError::Format(format));
        }
        if header[8..] != hash(body, FORMAT.into()).to_le_bytes() {
            return Err(ChangeFileError::Damaged);
        }
        ChangeFile::read(&file.slice(HEADER_BYTES..)).ok_or(ChangeFileError::Damaged)
    }

    fn read(body: &Bytes) -> Option<ChangeFile> {
        let mut reader = Reader::new(body);
        let mut number = || reader.unsigned().ok();
        let (cluster_id, after, last, digest) = (number()?, number()?, number()?, number()?);
        let moments = reader.list(20, |reader| {
            let (millis, revision) = (reader.unsigned()?, Revision(reader.unsigned()?));
            Ok((millis, revision, reader.blob()?))
        });
        let moments = moments.ok()?.into_iter().map(|(millis, revision, changes)| {
            let changes = FollowChange::decode(&changes).ok()?;
            let FollowChange::Replay { leases, records } = changes else { return None };
            Some(Moment { millis, revision, leases, records })
        });
        let moments = moments.collect::<Option<Vec<Moment>>>()?;
        let leases = match reader.flag("whether leases follow").ok()? {
            true => Some(reader.list(16, |reader| Ok((reader.signed()?, reader.signed()?))).ok()?),
            false => None,
        };
        let auth = match reader.flag("whether users and roles follow").ok()? {
            true => Some(Auth::decode(&mut reader).ok()?),
            false => None,
        };
        reader.finish().ok()?;
        let (after, last) = (Revision(after), Revision(last));
        Some(ChangeFile { cluster_id, after, last, digest, moments, leases, auth })
    }
}

impl StateMachine {
    /// Makes the changes of a file, as far as they are wanted and not made yet.
    ///
    /// # Errors
    ///
    /// Something is missing before it, or it does not fit. The state machine must then be
    /// discarded.
    pub fn catch_up(
        &mut self,
        file: &ChangeFile,
        until: Until,
    ) -> Result<CaughtUp, ChangeFileError> {
        let reached = self.view().revision();
        if reached < file.after {
            return Err(ChangeFileError::Gap { after: file.after, reached });
        }
        let mut caught_up = CaughtUp { millis: None, is_end: false };
        for moment in &file.moments {
            let last = match until {
                Until::Time(millis) if millis < moment.millis => return Ok(caught_up),
                Until::Revision(revision) => revision.min(moment.revision),
                Until::Time(_) | Until::End => moment.revision,
            };
            let before = self.view().revision();
            let end_of = |at| moment.records.partition_point(|it| it.change.revision <= at);
            let records = moment.records.get(end_of(before)..end_of(last)).unwrap_or_default();
            self.replay(&moment.leases, records)
                .map_err(|_| ChangeFileError::Contradiction(before))?;
            if last < moment.revision {
                return Ok(caught_up);
            }
            caught_up.millis = Some(moment.millis);
        }
        let view = self.view();
        if view.revision() == file.last && view.digest() != file.digest {
            return Err(ChangeFileError::Digest(file.last));
        }
        if let Some(leases) = &file.leases {
            self.take_over_leases(leases);
        }
        if let Some(auth) = &file.auth {
            self.auth = auth.clone();
        }
        caught_up.is_end = true;
        Ok(caught_up)
    }

    /// Grants the given leases, and revokes all others that have no keys.
    fn take_over_leases(&mut self, wanted: &[(i64, i64)]) {
        self.grant_missing(wanted);
        let wanted: BTreeSet<i64> = wanted.iter().map(|(id, _)| *id).collect();
        let gone = self.leases.table.iter().map(|lease| lease.id).filter(|id| !wanted.contains(id));
        for id in gone.collect::<Vec<i64>>() {
            if self.leases.attached.keys(id).len() == 0 {
                self.leases.revoke(id);
            }
        }
    }
}
