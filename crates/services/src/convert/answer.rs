//! Responses that contain versions of keys, encoded from the versions in the store.
//!
//! ```text
//! PutResponse           1 header   2 prev_kv
//! RangeResponse         1 header   2 kvs …        3 more     4 count
//! RangeStreamResponse   1 range_response
//! DeleteRangeResponse   1 header   2 deleted      3 prev_kvs …
//! TxnResponse           1 header   2 succeeded    3 responses …
//! ResponseOp            1 range    2 put   3 delete range   4 txn
//! ```

mod parts;
mod txn;

use bytes::BufMut;
use etcd_api::Encode;
use member::{Readers, Reuse};
use mvcc::Version;
use store::Target;
use tonic::Status;

use super::header::Header;
use super::wire;

pub use parts::{Listed, Parts, Pieces, fields_len};
pub use txn::txn_answer;

/// Which fields of a version are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// All fields.
    Whole,
    /// All fields except value and lease.
    KeyOnly,
    /// All fields except the value. etcd sends this when it sorts by value.
    KeyAndLease,
}

impl KeyForm {
    /// Returns the form for a range. To sort by value, etcd reads whole versions, and then removes
    /// the value but not the lease.
    #[must_use]
    pub fn of(keys_only: bool, target: Target) -> KeyForm {
        match target {
            _ if !keys_only => KeyForm::Whole,
            Target::Value => KeyForm::KeyAndLease,
            Target::Key | Target::Version | Target::CreateRevision | Target::ModRevision => {
                KeyForm::KeyOnly
            }
        }
    }

    /// Returns whether a version must be read from the disk to be sent in this form.
    #[must_use]
    pub fn must_load(self, version: &Version) -> bool {
        self == KeyForm::Whole && version.is_cold()
    }

    /// Returns the bytes to send, if the store holds them in this form.
    fn stored(self, version: &Version) -> Option<&[u8]> {
        match self {
            KeyForm::Whole => Some(version.encoded().expect("only `Loaded` versions are encoded")),
            KeyForm::KeyOnly => {
                version.encoded().map(|all| &all[..version.encoded_key_only().len()])
            }
            KeyForm::KeyAndLease => None,
        }
    }

    /// Returns the length of a version in this form, in bytes.
    #[must_use]
    pub fn encoded_len(self, version: &Version) -> usize {
        match self {
            KeyForm::Whole => version.encoded_len(),
            KeyForm::KeyOnly => version.encoded_key_only().len(),
            KeyForm::KeyAndLease => {
                version.encoded_key_only().len() + wire::number_len(lease_of(version))
            }
        }
    }

    fn encode(self, version: &Version, buffer: &mut dyn BufMut) {
        if let Some(bytes) = self.stored(version) {
            return buffer.put_slice(bytes);
        }
        buffer.put_slice(&version.encoded_key_only());
        if let KeyForm::KeyAndLease = self {
            wire::put_number(buffer, wire::number_tag(6), lease_of(version));
        }
    }
}

/// A response or a version whose values to send are in memory. Nothing else can be encoded.
#[derive(Clone, Debug)]
pub struct Loaded<T>(T);

impl<T: Listing> Loaded<T> {
    /// Checks that no value has to be read from the disk.
    ///
    /// # Errors
    ///
    /// Returns the argument if one has to.
    pub fn check(mut listing: T) -> Result<Loaded<T>, T> {
        if listing.cold().next().is_some() { Err(listing) } else { Ok(Loaded(listing)) }
    }

    /// Reads the cold values from the disk.
    ///
    /// # Errors
    ///
    /// A value cannot be read, or the member stops.
    pub async fn load(
        mut listing: T,
        readers: &Readers,
        reuse: Reuse,
    ) -> Result<Loaded<T>, Status> {
        let cold = listing.cold().collect();
        readers.load_in_place(cold, reuse).await?;
        Ok(Loaded(listing))
    }
}

/// Something that sends versions.
pub trait Listing {
    /// Returns the versions that must be read from the disk to be sent.
    fn cold(&mut self) -> impl Iterator<Item = &mut Version>;
}

impl Listing for RangeAnswer {
    fn cold(&mut self) -> impl Iterator<Item = &mut Version> {
        let form = self.form;
        self.versions.iter_mut().filter(move |version| form.must_load(version))
    }
}

fn lease_of(version: &Version) -> u64 {
    version.lease().unwrap_or(0).cast_unsigned()
}

const PUT_PREVIOUS: u8 = wire::length_tag(2);
const KEYS: u8 = wire::length_tag(2);
const DELETED_PREVIOUS: u8 = wire::length_tag(3);

/// Returns the response to a put. `previous` is the previous version, if it was requested and
/// exists.
#[must_use]
pub fn put_answer(header: Header, previous: Option<Version>) -> Parts {
    let mut parts = Parts::new();
    parts.put(header, previous);
    parts
}

/// Returns the response to a deletion. `previous` has the deleted versions, if they were requested.
#[must_use]
pub fn delete_range_answer(header: Header, deleted: u64, previous: Vec<Version>) -> Parts {
    let mut parts = Parts::new();
    parts.delete_range(header, deleted, previous);
    parts
}

impl Parts {
    fn put(&mut self, header: Header, previous: Option<Version>) {
        header.encode_field(&mut self.frame);
        if let Some(version) = previous {
            self.list(PUT_PREVIOUS, KeyForm::Whole, vec![version]);
        }
    }

    fn delete_range(&mut self, header: Header, deleted: u64, previous: Vec<Version>) {
        header.encode_field(&mut self.frame);
        wire::put_number(&mut self.frame, wire::number_tag(2), deleted);
        self.list(DELETED_PREVIOUS, KeyForm::Whole, previous);
    }

    fn range(&mut self, answer: RangeAnswer) {
        let RangeAnswer { header, versions, form, more, count } = answer;
        let fields = RangeFields { header, versions: &[], form, more, count };
        fields.encode_before(&mut self.frame);
        self.list(KEYS, form, versions);
        fields.encode_behind(&mut self.frame);
    }
}

impl From<RangeAnswer> for Parts {
    fn from(answer: RangeAnswer) -> Parts {
        let mut parts = Parts::new();
        parts.range(answer);
        parts
    }
}

/// The response to a range, or a part of it.
#[derive(Clone, Debug)]
pub struct RangeAnswer {
    /// The header. Only the last of several parts has one.
    pub header: Option<Header>,
    /// The versions, sorted.
    pub versions: Vec<Version>,
    /// Which fields of the versions are sent.
    pub form: KeyForm,
    /// Whether the limit cut off some keys.
    pub more: bool,
    /// Number of keys in the range. Zero in all parts but the last.
    pub count: u64,
}

impl RangeAnswer {
    fn fields(&self) -> RangeFields<'_> {
        let RangeAnswer { header, ref versions, form, more, count } = *self;
        RangeFields { header, versions, form, more, count }
    }
}

impl RangeAnswer {
    /// Returns the length of the encoded response, in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        self.fields().encoded_len()
    }

    /// Returns the length and the pieces of this response with other versions than its own:
    /// `versions_len` of them, whose encoded fields have a total of `fields_len` bytes.
    #[must_use]
    pub fn with_other_versions(self, versions_len: usize, fields_len: usize) -> (usize, Pieces) {
        let (mut before, mut behind) = (Vec::new(), Vec::new());
        self.fields().encode_before(&mut before);
        self.fields().encode_behind(&mut behind);
        let len = before.len() + fields_len + behind.len();
        (len, Pieces::of_list(&before, (KEYS, versions_len), &behind))
    }
}

impl Encode for Loaded<RangeAnswer> {
    fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        self.0.fields().encode(buffer);
    }
}

/// The fields of a range response, alone or in a transaction.
struct RangeFields<'a> {
    header: Option<Header>,
    versions: &'a [Version],
    form: KeyForm,
    more: bool,
    count: u64,
}

impl RangeFields<'_> {
    fn encoded_len(&self) -> usize {
        self.header.map_or(0, Header::field_len)
            + fields_len(self.form, self.versions)
            + wire::number_len(u64::from(self.more))
            + wire::number_len(self.count)
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        self.encode_before(buffer);
        for version in self.versions {
            wire::put_field(buffer, KEYS, self.form.encoded_len(version));
            self.form.encode(version, buffer);
        }
        self.encode_behind(buffer);
    }

    /// Appends the fields before the versions.
    fn encode_before(&self, buffer: &mut dyn BufMut) {
        if let Some(header) = self.header {
            header.encode_field(buffer);
        }
    }

    /// Appends the fields after the versions.
    fn encode_behind(&self, buffer: &mut dyn BufMut) {
        wire::put_flag(buffer, wire::number_tag(3), self.more);
        wire::put_number(buffer, wire::number_tag(4), self.count);
    }
}

/// A part of a range, as `RangeStream` sends it.
#[derive(Clone, Debug)]
pub struct Part {
    answer: Loaded<RangeAnswer>,
    answer_len: usize,
}

impl Part {
    /// Creates a part with the fields of `answer`, and with `versions` instead of its own. They
    /// must have been loaded for its form.
    #[must_use]
    pub fn of(answer: RangeAnswer, versions: Vec<Loaded<Listed>>) -> Part {
        let is_same = |listed: &Loaded<Listed>| listed.0.form == answer.form;
        assert!(versions.iter().all(is_same), "a version was loaded for another form");
        let versions = versions.into_iter().map(|listed| listed.0.version).collect();
        let answer = Loaded(RangeAnswer { versions, ..answer });
        Part { answer_len: answer.encoded_len(), answer }
    }

    /// Returns the length of the response without its wrapper, in bytes.
    #[must_use]
    pub fn answer_len(&self) -> usize {
        self.answer_len
    }
}

impl Encode for Part {
    fn encoded_len(&self) -> usize {
        wire::field_len(self.answer_len)
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        wire::put_field(buffer, wire::length_tag(1), self.answer_len);
        self.answer.encode(buffer);
    }
}
