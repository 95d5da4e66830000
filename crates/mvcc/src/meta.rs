//! What is known of a version without its value, and the bytes of a version in memory.

use triomphe::ThinArc;

use crate::encoding::KeyValue;
use crate::revision::{Change, Revision};

/// The bit of a word that marks a tombstone. The other bits are the number of the change.
pub(crate) const TOMBSTONE: u32 = 1 << 31;

/// Bytes that each version counts towards the quota in addition to its message. All members must
/// count the same, so this value must never change.
const OVERHEAD_BYTES: usize = 80;

/// Bytes of a [`Body`] before its message.
const BODY_HEAD_BYTES: usize = 24;
/// Bytes that the log needs to point to a body.
const BODY_POINTER_BYTES: usize = 16;
/// The allocator has four sizes from one power of two to the next. Of a large allocation, only the
/// pages that are used take memory.
const ROUNDING_BYTES_MAX: usize = 32 << 10;

/// A version in one immutable allocation: its word, and the encoded `mvccpb.KeyValue` as ranges and
/// watches send it. A tombstone has only its key and `mod_revision`.
pub(crate) type Body = ThinArc<u32, u8>;

/// Whether a version is a put or a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The key was written.
    Put,
    /// The key was deleted. The version is a tombstone.
    Delete,
}

/// The numbers of a version. They are always in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Meta {
    revision: Revision,
    word: u32,
    len: u32,
    create_revision: Revision,
    version: u64,
    lease: i64,
}

/// A version without its key, as the store holds it.
#[derive(Clone)]
pub(crate) struct Stored {
    pub(crate) meta: Meta,
    /// `None` for a tombstone, and for a put that is only in a segment.
    pub(crate) body: Option<Body>,
}

/// The numbers of two successive versions of a key without their leases, in less memory than two
/// [`Meta`]s.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    pub(crate) revisions: [Revision; 2],
    pub(crate) words: [u32; 2],
    pub(crate) lens: [u32; 2],
    /// This and `version` belong to the last put of the two. The other's are derived from them.
    pub(crate) create_revision: Revision,
    pub(crate) version: u64,
}

/// Returns the number of a change and its kind in one word.
pub(crate) fn word_of(sub: u32, kind: Kind) -> u32 {
    assert!(sub < TOMBSTONE, "change number {sub} is too large");
    match kind {
        Kind::Put => sub,
        Kind::Delete => sub | TOMBSTONE,
    }
}

/// Returns the number of the change and the kind in a word.
pub(crate) fn split_word(word: u32) -> (u32, Kind) {
    (word & !TOMBSTONE, if word & TOMBSTONE == 0 { Kind::Put } else { Kind::Delete })
}

impl Meta {
    /// Describes a version whose encoded message has `len` bytes.
    pub(crate) fn new(word: u32, fields: &KeyValue<'_>, len: usize) -> Meta {
        Meta {
            revision: Revision(fields.mod_revision),
            word,
            len: u32::try_from(len).expect("a version is shorter than 4 GiB"),
            create_revision: Revision(fields.create_revision),
            version: fields.version,
            lease: fields.lease,
        }
    }

    /// Returns the change that wrote the version.
    pub fn change(&self) -> Change {
        Change { revision: self.revision, sub: split_word(self.word).0 }
    }

    /// Returns whether it is a put or a deletion.
    pub fn kind(&self) -> Kind {
        split_word(self.word).1
    }

    /// Returns whether it is a tombstone.
    pub fn is_tombstone(&self) -> bool {
        self.kind() == Kind::Delete
    }

    /// Returns the revision of the transaction that wrote the version.
    pub fn mod_revision(&self) -> Revision {
        self.revision
    }

    /// Returns the revision at which the key was last created; zero for a tombstone.
    pub fn create_revision(&self) -> Revision {
        self.create_revision
    }

    /// Returns the number of writes since the key was created, from 1; zero for a tombstone.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the lease that the key is attached to, if any.
    pub fn lease(&self) -> Option<i64> {
        Some(self.lease).filter(|lease| *lease != 0)
    }

    /// Returns the length of the encoded `mvccpb.KeyValue` in bytes.
    pub fn encoded_len(&self) -> usize {
        self.len as usize
    }

    pub(crate) fn word(&self) -> u32 {
        self.word
    }

    /// Returns the size that the version counts towards the quota, in bytes.
    pub(crate) fn counted_bytes(&self) -> usize {
        self.encoded_len() + OVERHEAD_BYTES
    }

    /// Returns the memory that the version's body takes while it is resident, in bytes.
    pub(crate) fn body_bytes(&self) -> usize {
        let bytes = self.encoded_len() + BODY_HEAD_BYTES;
        let rounding = (bytes.next_power_of_two() / 8).min(ROUNDING_BYTES_MAX);
        bytes.next_multiple_of(rounding) + BODY_POINTER_BYTES
    }

    /// Returns the fields of the message, without the value.
    pub(crate) fn fields<'k>(&self, key: &'k [u8]) -> KeyValue<'k> {
        KeyValue {
            key,
            create_revision: self.create_revision.0,
            mod_revision: self.revision.0,
            version: self.version,
            value: &[],
            lease: self.lease,
        }
    }

    /// Returns whether this can be the next version of a key. `before` is `None` if the earlier
    /// versions are not known.
    pub(crate) fn may_follow(&self, before: Option<&Meta>) -> bool {
        match (self.kind(), before) {
            (Kind::Delete, _) => {
                (self.create_revision.0, self.version, self.lease) == (0, 0, 0)
                    && before.is_none_or(|before| !before.is_tombstone())
            }
            (Kind::Put, Some(before)) if !before.is_tombstone() => {
                self.create_revision == before.create_revision
                    && Some(self.version) == before.version.checked_add(1)
            }
            (Kind::Put, Some(_)) => self.create_revision == self.revision && self.version == 1,
            (Kind::Put, None) => {
                (Revision::FIRST..=self.revision).contains(&self.create_revision)
                    && self.version > 0
            }
        }
    }
}

impl Step {
    pub(crate) fn new(before: &Meta, after: &Meta) -> Step {
        let put = if after.is_tombstone() { before } else { after };
        let step = Step {
            revisions: [before.revision, after.revision],
            words: [before.word, after.word],
            lens: [before.len, after.len],
            create_revision: put.create_revision,
            version: put.version,
        };
        let is_whole = (step.before(before.lease), step.after(after.lease)) == (*before, *after);
        assert!(is_whole && before.change() < after.change(), "{after:?} follows {before:?}");
        step
    }

    pub(crate) fn before(&self, lease: i64) -> Meta {
        let is_updated = self.words[1] & TOMBSTONE == 0;
        self.meta(0, self.version.wrapping_sub(is_updated.into()), lease)
    }

    pub(crate) fn after(&self, lease: i64) -> Meta {
        self.meta(1, self.version, lease)
    }

    fn meta(&self, at: usize, version: u64, lease: i64) -> Meta {
        let (revision, word, len) = (self.revisions[at], self.words[at], self.lens[at]);
        let is_put = word & TOMBSTONE == 0;
        let (create_revision, version) =
            if is_put { (self.create_revision, version) } else { (Revision(0), 0) };
        Meta { revision, word, len, create_revision, version, lease }
    }
}

impl Stored {
    /// What precedes the first version of a key. It looks like a tombstone at revision 0.
    pub(crate) const ABSENT: Stored = Stored {
        meta: Meta {
            revision: Revision(0),
            word: TOMBSTONE,
            len: 0,
            create_revision: Revision(0),
            version: 0,
            lease: 0,
        },
        body: None,
    };

    /// Creates a resident version from its fields and their encoding.
    pub(crate) fn of(word: u32, fields: &KeyValue<'_>, encoded: &[u8]) -> Stored {
        let meta = Meta::new(word, fields, encoded.len());
        let body = (!meta.is_tombstone()).then(|| Body::from_header_and_slice(word, encoded));
        Stored { meta, body }
    }

    pub(crate) fn is_absent(&self) -> bool {
        self.meta.revision == Revision(0)
    }

    /// Returns the memory of the body in bytes; zero if it is not resident.
    pub(crate) fn resident_bytes(&self) -> usize {
        if self.body.is_some() { self.meta.body_bytes() } else { 0 }
    }
}
