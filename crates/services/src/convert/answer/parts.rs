//! Responses that list versions, and their encoding in pieces.
//!
//! ```text
//! frame   header ─────┬── fields ─────┬── fields      the message without its lists
//!                     │ at            │ at
//! lists               └ version …     └ version …     inserted at their positions
//! ```
//!
//! Small versions are copied into a piece. Large ones are sent from the store's memory. So a
//! response needs the memory of one piece, however long it is.

use std::collections::VecDeque;
use std::vec;

use bytes::{BufMut, Bytes, BytesMut};
use etcd_api::Encode;
use mvcc::Version;

use super::{KeyForm, wire};

/// Length of a piece, in bytes. It is exceeded if the last version in it is longer.
const PIECE_BYTES: usize = 32 * 1024;

/// Length of the frame of most responses, in bytes.
const FRAME_BYTES: usize = 64;

/// Length from which on a version is not copied into a piece, in bytes.
const SHARED_BYTES_MIN: usize = 8 * 1024;

/// A response, split into its own bytes and the versions that it lists.
#[derive(Clone, Debug)]
pub struct Parts {
    pub(super) frame: Vec<u8>,
    lists: Vec<List<Vec<Version>>>,
    lists_len: usize,
}

/// Versions to be inserted at a position of the frame, each as one field.
#[derive(Clone, Debug)]
struct List<V> {
    at: usize,
    tag: u8,
    form: KeyForm,
    versions: V,
}

impl Parts {
    pub(super) fn new() -> Parts {
        Parts { frame: Vec::with_capacity(FRAME_BYTES), lists: Vec::new(), lists_len: 0 }
    }

    /// Returns the number of versions in the response.
    #[must_use]
    pub fn versions_len(&self) -> usize {
        self.lists.iter().map(|list| list.versions.len()).sum()
    }

    /// Appends a field for each version.
    pub(super) fn list(&mut self, tag: u8, form: KeyForm, versions: Vec<Version>) {
        if versions.is_empty() {
            return;
        }
        self.lists_len += fields_len(form, &versions);
        self.lists.push(List { at: self.frame.len(), tag, form, versions });
    }

    /// Encodes the response piece by piece.
    #[must_use]
    pub fn into_pieces(self) -> Pieces {
        let lists = self.lists.into_iter().map(|List { at, tag, form, versions }| List {
            at,
            tag,
            form,
            versions: Versions::Held(versions.into_iter()),
        });
        Pieces { frame: self.frame, written: 0, lists: lists.collect(), shared: None }
    }
}

/// Returns the total length of the fields with these versions, in bytes.
pub fn fields_len<'v>(form: KeyForm, versions: impl IntoIterator<Item = &'v Version>) -> usize {
    versions.into_iter().map(|version| wire::field_len(form.encoded_len(version))).sum()
}

impl Encode for Parts {
    fn encoded_len(&self) -> usize {
        self.frame.len() + self.lists_len
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        let mut written = 0;
        for list in &self.lists {
            buffer.put_slice(&self.frame[written..list.at]);
            written = list.at;
            for version in &list.versions {
                wire::put_field(buffer, list.tag, list.form.encoded_len(version));
                list.form.encode(version, buffer);
            }
        }
        buffer.put_slice(&self.frame[written..]);
    }
}

/// The encoded response as an iterator over pieces.
pub struct Pieces {
    frame: Vec<u8>,
    /// Length of the part of `frame` that is in earlier pieces.
    written: usize,
    /// The remaining lists.
    lists: VecDeque<List<Versions>>,
    /// The next piece, if it is sent from the store's memory.
    shared: Option<Bytes>,
}

/// The source of a list's versions.
enum Versions {
    /// A list in memory.
    Held(vec::IntoIter<Version>),
    /// A reader that fetches them when they are needed.
    Fetched(Box<dyn Iterator<Item = Version> + Send>),
}

impl Iterator for Versions {
    type Item = Version;

    fn next(&mut self) -> Option<Version> {
        match self {
            Versions::Held(versions) => versions.next(),
            Versions::Fetched(versions) => versions.next(),
        }
    }
}

impl Pieces {
    /// Encodes a response with one list, whose versions are fetched when they are needed. `before`
    /// and `behind` are the fields around the list.
    pub(super) fn fetched(
        before: Vec<u8>,
        list: (u8, KeyForm, Box<dyn Iterator<Item = Version> + Send>),
        behind: &[u8],
    ) -> Pieces {
        let (tag, form, versions) = list;
        let list = List { at: before.len(), tag, form, versions: Versions::Fetched(versions) };
        let frame = [&before, behind].concat();
        Pieces { frame, written: 0, lists: [list].into(), shared: None }
    }
}

impl Iterator for Pieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if let Some(shared) = self.shared.take() {
            return Some(shared);
        }
        let mut piece = BytesMut::new();
        while piece.len() < PIECE_BYTES {
            let end = self.lists.front().map_or(self.frame.len(), |list| list.at);
            piece.extend_from_slice(&self.frame[self.written..end]);
            self.written = end;
            let Some(list) = self.lists.front_mut() else { break };
            let Some(version) = list.versions.next() else {
                self.lists.pop_front();
                continue;
            };
            if piece.capacity() < PIECE_BYTES {
                piece.reserve(PIECE_BYTES + SHARED_BYTES_MIN);
            }
            let len = list.form.encoded_len(&version);
            wire::put_field(&mut piece, list.tag, len);
            if len >= SHARED_BYTES_MIN && list.form.stored(&version).is_some() {
                self.shared = Some(Bytes::from_owner(Stored { form: list.form, version }));
                break;
            }
            list.form.encode(&version, &mut piece);
        }
        (!piece.is_empty()).then(|| piece.freeze())
    }
}

/// A version whose bytes are sent from the store's memory.
struct Stored {
    form: KeyForm,
    version: Version,
}

impl AsRef<[u8]> for Stored {
    fn as_ref(&self) -> &[u8] {
        self.form.stored(&self.version).expect("the store holds this form")
    }
}
