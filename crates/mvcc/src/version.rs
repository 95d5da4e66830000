//! One version of one key, as a read returns it: in memory, or as a reference into a segment.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use crate::crc::RecordCrc;
use crate::encoding::{self, KeyValue};
use crate::hash::hash;
use crate::meta::{Body, Kind, Meta, Stored, split_word};
use crate::offers::{Offer, Offers};
use crate::revision::{Change, Revision};
use crate::segment::{Segment, Unreadable};
use crate::slot::Slot;

/// Number of bytes before the message in the input of the digest.
const DIGEST_PREFIX: usize = 16;

/// One version of one key. Everything but the value is always in memory. Clones are cheap.
#[derive(Clone)]
pub struct Version(Form);

#[derive(Clone)]
enum Form {
    Resident(Body),
    Cold(Arc<Cold>),
}

/// A version whose value is only in a segment. Its size does not depend on its key.
struct Cold {
    meta: Meta,
    segment: Arc<Segment>,
    record: usize,
    slot: Slot,
    offers: Offers,
}

/// A version whose value is in memory.
#[derive(Clone, PartialEq, Eq)]
pub struct Resident(Version);

/// Encodes a version in `scratch`, and returns it with the next digest of the store.
pub(crate) fn encode(
    word: u32,
    fields: &KeyValue<'_>,
    digest: u64,
    scratch: &mut Vec<u8>,
) -> (Stored, u64) {
    begin_digest(Revision(fields.mod_revision), word, fields.key, scratch);
    fields.encode(scratch);
    (Stored::of(word, fields, &scratch[DIGEST_PREFIX..]), hash(scratch, digest))
}

fn begin_digest(revision: Revision, word: u32, key: &[u8], scratch: &mut Vec<u8>) {
    let key_len = u32::try_from(key.len()).expect("a key is shorter than 4 GiB");
    scratch.clear();
    scratch.extend_from_slice(&revision.0.to_le_bytes());
    scratch.extend_from_slice(&word.to_le_bytes());
    scratch.extend_from_slice(&key_len.to_le_bytes());
}

impl Version {
    pub(crate) fn of_body(body: Body) -> Version {
        Version(Form::Resident(body))
    }

    /// Creates a resident version.
    pub(crate) fn of_fields(word: u32, fields: &KeyValue<'_>) -> Version {
        let mut encoded = Vec::new();
        fields.encode(&mut encoded);
        Version::of_body(Body::from_header_and_slice(word, &encoded))
    }

    /// Creates a reference to a record.
    pub(crate) fn cold(
        slot: &Slot,
        meta: Meta,
        at: (&Arc<Segment>, usize),
        offers: &Offers,
    ) -> Version {
        let (segment, slot, offers) = (at.0.clone(), slot.clone(), offers.clone());
        Version(Form::Cold(Arc::new(Cold { meta, segment, record: at.1, slot, offers })))
    }

    /// Returns the numbers of the version.
    pub fn meta(&self) -> Meta {
        match &self.0 {
            Form::Resident(body) => Meta::new(body.header.header, &self.fields(), body.slice.len()),
            Form::Cold(cold) => cold.meta,
        }
    }

    /// Returns the change that wrote this version.
    pub fn change(&self) -> Change {
        Change { revision: self.mod_revision(), sub: split_word(self.word()).0 }
    }

    /// Returns whether this is a put or a deletion.
    pub fn kind(&self) -> Kind {
        split_word(self.word()).1
    }

    /// Returns whether this is a tombstone.
    pub fn is_tombstone(&self) -> bool {
        self.kind() == Kind::Delete
    }

    /// Returns the key.
    pub fn key(&self) -> &[u8] {
        match &self.0 {
            Form::Resident(body) => encoding::split_key(&body.slice).0,
            Form::Cold(cold) => cold.slot.key(),
        }
    }

    /// Returns the revision of the transaction that wrote this version.
    pub fn mod_revision(&self) -> Revision {
        match &self.0 {
            Form::Resident(_) => Revision(encoding::mod_revision(self.after_key())),
            Form::Cold(cold) => cold.meta.mod_revision(),
        }
    }

    /// Returns the revision at which the key was last created; zero for a tombstone.
    pub fn create_revision(&self) -> Revision {
        self.meta().create_revision()
    }

    /// Returns the number of writes since the key was created, from 1; zero for a tombstone.
    pub fn version(&self) -> u64 {
        self.meta().version()
    }

    /// Returns the lease that the key is attached to, if any.
    pub fn lease(&self) -> Option<i64> {
        self.meta().lease()
    }

    /// Returns whether the value is only on the disk.
    pub fn is_cold(&self) -> bool {
        matches!(self.0, Form::Cold(_))
    }

    /// Returns the value, if it is in memory.
    pub fn value(&self) -> Option<&[u8]> {
        (!self.is_cold()).then(|| self.fields().value)
    }

    /// Returns the length of the value in bytes.
    pub fn value_len(&self) -> usize {
        match &self.0 {
            Form::Resident(_) => self.fields().value.len(),
            Form::Cold(cold) => cold.meta.fields(self.key()).value_len(cold.meta.encoded_len()),
        }
    }

    /// Returns the encoded `mvccpb.KeyValue`, if it is in memory.
    pub fn encoded(&self) -> Option<&[u8]> {
        (!self.is_cold()).then(|| self.message())
    }

    /// Returns the length of the encoded `mvccpb.KeyValue` in bytes.
    pub fn encoded_len(&self) -> usize {
        match &self.0 {
            Form::Resident(body) => body.slice.len(),
            Form::Cold(cold) => cold.meta.encoded_len(),
        }
    }

    /// Returns the encoded `mvccpb.KeyValue` without value and lease, which is the response to a
    /// read of keys only.
    pub fn encoded_key_only(&self) -> Cow<'_, [u8]> {
        if let Form::Cold(cold) = &self.0 {
            let mut message = Vec::with_capacity(cold.slot.key().len() + 32);
            KeyValue { lease: 0, ..cold.meta.fields(cold.slot.key()) }.encode(&mut message);
            return message.into();
        }
        let (message, after_key) = (self.message(), self.after_key());
        let key_end = message.len() - after_key.len();
        message[..key_end + encoding::before_value(after_key)].into()
    }

    /// Returns the length of [`Resident::record`] in bytes.
    pub fn record_len(&self) -> usize {
        if !self.is_tombstone() {
            return self.encoded_len();
        }
        let message = self.encoded_key_only();
        message.len() - encoding::split_key(&message).1.len()
    }

    /// Returns the version with its value, if that is in memory.
    ///
    /// # Errors
    ///
    /// Returns the version itself if it is cold.
    pub fn into_resident(self) -> Result<Resident, Version> {
        if self.is_cold() { Err(self) } else { Ok(Resident(self)) }
    }

    /// Returns the version with its value. **Waits for the disk** if it is cold.
    ///
    /// # Errors
    ///
    /// The record is damaged, or the disk fails.
    pub fn load(&self) -> Result<Resident, Unreadable> {
        let mut one = [self.clone()];
        Version::load_all(&mut one)?;
        let [loaded] = one;
        Ok(Resident(loaded))
    }

    /// Offers the loaded value of this version to its store. If it is still the latest one,
    /// [`crate::Store::adopt_values`] makes it resident. For reads of single keys, which are likely
    /// to be repeated. Does nothing while too many offers wait.
    pub fn offer(&self, loaded: &Resident) {
        if let (Form::Cold(cold), Form::Resident(body)) = (&self.0, &loaded.0.0) {
            let (slot, change) = (cold.slot.clone(), cold.meta.change());
            assert!(loaded.change() == change, "the value is that of another version");
            cold.offers.push(Offer { slot, change, body: body.clone(), is_used: true });
        }
    }

    /// Replaces all cold versions by resident ones. **Waits for the disk**, which it reads in the
    /// order of the files.
    ///
    /// # Errors
    ///
    /// As [`Version::load`]. Some versions may have been replaced.
    pub fn load_all<'v>(
        versions: impl IntoIterator<Item = &'v mut Version>,
    ) -> Result<(), Unreadable> {
        let cold = versions.into_iter().filter_map(|version| match &version.0 {
            Form::Resident(_) => None,
            Form::Cold(cold) => Some((Arc::clone(cold), version)),
        });
        let mut cold: Vec<(Arc<Cold>, &mut Version)> = cold.collect();
        cold.sort_by_key(|(cold, _)| cold.meta.change());
        for run in cold.chunk_by_mut(|a, b| Arc::ptr_eq(&a.0.segment, &b.0.segment)) {
            let segment = Arc::clone(&run[0].0.segment);
            let records: Vec<usize> = run.iter().map(|(cold, _)| cold.record).collect();
            let mut places = run.iter_mut();
            segment.read(&records, |_, bytes| {
                let (cold, version) = places.next().expect("each record is visited once");
                let body = Body::from_header_and_slice(cold.meta.word(), bytes?);
                **version = Version::of_body(body);
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns whether [`Resident::record`] has these bytes. A cold value is compared by its CRC.
    pub fn has_record(&self, record: &[u8]) -> bool {
        match &self.0 {
            Form::Resident(_) => self.record() == record,
            Form::Cold(_) => self.crc() == RecordCrc::of(self.change(), self.kind(), record),
        }
    }

    /// Returns the CRC of the version's record in etcd's database, without reading the disk.
    pub(crate) fn crc(&self) -> RecordCrc {
        match &self.0 {
            Form::Resident(_) => RecordCrc::of(self.change(), self.kind(), self.record()),
            Form::Cold(cold) => cold.segment.table().entry(cold.record).crc(),
        }
    }

    pub(crate) fn word(&self) -> u32 {
        match &self.0 {
            Form::Resident(body) => body.header.header,
            Form::Cold(cold) => cold.meta.word(),
        }
    }

    fn record(&self) -> &[u8] {
        &self.message()[..self.record_len()]
    }

    /// Returns the message of a resident version.
    fn message(&self) -> &[u8] {
        match &self.0 {
            Form::Resident(body) => &body.slice,
            Form::Cold(_) => unreachable!("a cold version has no message"),
        }
    }

    fn after_key(&self) -> &[u8] {
        encoding::split_key(self.message()).1
    }

    fn fields(&self) -> KeyValue<'_> {
        KeyValue::decode_after_key(self.after_key())
            .expect("the bytes of a version are well formed")
    }
}

impl Resident {
    /// Loads versions like [`Version::load_all`].
    ///
    /// # Errors
    ///
    /// As [`Version::load`].
    pub fn load_all(mut versions: Vec<Version>) -> Result<Vec<Resident>, Unreadable> {
        Version::load_all(&mut versions)?;
        Ok(versions.into_iter().map(Resident).collect())
    }

    /// Loads a sequence of versions in batches, so that only a few megabytes are in memory.
    pub fn stream(
        mut versions: impl Iterator<Item = Version>,
    ) -> impl Iterator<Item = Result<Resident, Unreadable>> {
        const BATCH_BYTES: usize = 1 << 20;
        /// A batch without cold values ends while it is still in the processor's cache.
        const RESIDENT_BYTES: usize = 32 << 10;
        let batches = std::iter::from_fn(move || {
            let (mut batch, mut bytes, mut has_cold) = (Vec::new(), 0, false);
            while bytes < if has_cold { BATCH_BYTES } else { RESIDENT_BYTES }
                && let Some(version) = versions.next()
            {
                bytes += version.encoded_len();
                has_cold |= version.is_cold();
                batch.push(version);
            }
            (!batch.is_empty()).then(|| Resident::load_all(batch))
        });
        batches.flat_map(|batch| {
            let (loaded, error) =
                batch.map_or_else(|lost| (Vec::new(), Some(lost)), |all| (all, None));
            loaded.into_iter().map(Ok).chain(error.map(Err))
        })
    }

    /// Returns the value.
    pub fn value(&self) -> &[u8] {
        self.0.fields().value
    }

    /// Returns the encoded `mvccpb.KeyValue`.
    pub fn encoded(&self) -> &[u8] {
        self.0.message()
    }

    /// Returns the value of the version's record in etcd's database: the encoded `mvccpb.KeyValue`,
    /// of a tombstone with the key alone.
    pub fn record(&self) -> &[u8] {
        self.0.record()
    }

    /// Returns the next digest of a store: the hash of the revision, the number of the change, the
    /// kind, the length of the key, and the message. `scratch` is a reusable buffer.
    pub(crate) fn hash(&self, digest: u64, scratch: &mut Vec<u8>) -> u64 {
        begin_digest(self.mod_revision(), self.word(), self.key(), scratch);
        scratch.extend_from_slice(self.encoded());
        hash(scratch, digest)
    }
}

impl Deref for Resident {
    type Target = Version;

    fn deref(&self) -> &Version {
        &self.0
    }
}

impl From<Resident> for Version {
    fn from(resident: Resident) -> Version {
        resident.0
    }
}

impl PartialEq for Version {
    /// Compares the values of cold versions by their CRCs.
    fn eq(&self, other: &Version) -> bool {
        match (self.encoded(), other.encoded()) {
            (Some(one), Some(another)) => self.word() == other.word() && one == another,
            _ => (self.meta(), self.key(), self.crc()) == (other.meta(), other.key(), other.crc()),
        }
    }
}

impl Eq for Version {}

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Change { revision, sub } = self.change();
        let key = self.key().escape_ascii();
        match (self.kind(), self.value()) {
            (Kind::Put, Some(value)) => {
                write!(f, "put {key}@{revision}.{sub}={}", value.escape_ascii())
            }
            (Kind::Put, None) => write!(f, "put {key}@{revision}.{sub} (cold)"),
            (Kind::Delete, _) => write!(f, "delete {key}@{revision}.{sub}"),
        }
    }
}

impl fmt::Debug for Resident {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meta::word_of;

    #[test]
    fn version_gives_back_what_it_was_made_of() {
        for key_len in [1, 127, 128, 20_000] {
            let key = vec![b'k'; key_len];
            let (create_revision, mod_revision, value) = (200, 300, b"v");
            let fields =
                KeyValue { key: &key, create_revision, mod_revision, version: 4, value, lease: 9 };
            let version = Version::of_fields(7, &fields);
            assert_eq!(version.key(), key);
            assert_eq!(version.change(), Change { revision: Revision(300), sub: 7 });
            assert_eq!(version.create_revision(), Revision(200));
            assert_eq!((version.version(), version.lease()), (4, Some(9)));
            assert_eq!(version.value(), Some(&b"v"[..]));
            let only_key = version.encoded_key_only();
            let only_key = KeyValue::decode(&only_key).unwrap();
            assert_eq!(only_key, KeyValue { value: b"", lease: 0, ..fields });
        }
    }

    #[test]
    fn tombstone_holds_key_and_revision() {
        let fields = KeyValue { key: b"k", mod_revision: 5, ..KeyValue::default() };
        let word = word_of(0, Kind::Delete);
        let version = Version::of_fields(word, &fields).load().unwrap();
        assert!(version.is_tombstone());
        assert_eq!(version.encoded(), [0x0a, 1, b'k', 0x18, 5]);
        assert_eq!(version.encoded_key_only(), version.encoded());
        let mut hashed = Vec::new();
        assert_eq!(encode(word, &fields, 0, &mut Vec::new()).1, version.hash(0, &mut hashed));
        assert_eq!(hashed[..16], [5, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80, 1, 0, 0, 0]);
        assert_eq!(hashed[16..], *version.encoded());
    }
}
