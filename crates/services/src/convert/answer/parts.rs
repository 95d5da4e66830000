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

use std::borrow::Borrow;
use std::collections::VecDeque;
use std::task::{Poll, ready};

use bytes::{BufMut, Bytes, BytesMut};
use etcd_api::Encode;
use mvcc::Version;

use super::{KeyForm, Listing, Loaded, wire};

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
    lists: Vec<List>,
    lists_len: usize,
}

/// Versions to be inserted at a position of the frame, each as one field.
#[derive(Clone, Debug)]
struct List {
    at: usize,
    tag: u8,
    form: KeyForm,
    versions: Vec<Version>,
}

/// A version, and the form in which it is sent.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Which fields are sent.
    pub form: KeyForm,
    /// The version.
    pub version: Version,
}

impl Listing for Vec<Listed> {
    fn cold(&mut self) -> impl Iterator<Item = &mut Version> {
        let cold = self.iter_mut().filter(|listed| listed.form.must_load(&listed.version));
        cold.map(|listed| &mut listed.version)
    }
}

impl Loaded<Vec<Listed>> {
    /// Returns the versions one by one.
    #[must_use]
    pub fn into_each(self) -> Vec<Loaded<Listed>> {
        self.0.into_iter().map(Loaded).collect()
    }
}

impl Loaded<Listed> {
    /// Returns the length of the version in its form, in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        self.0.form.encoded_len(&self.0.version)
    }

    /// Begins to load the bytes of the version into the processor's cache.
    pub fn prefetch(&self) {
        mvcc::prefetch_bytes(self.0.form.stored(&self.0.version).unwrap_or_default());
    }

    /// Appends the version as a field.
    pub fn put(&self, tag: u8, buffer: &mut dyn BufMut) {
        let Listed { form, version } = &self.0;
        wire::put_field(buffer, tag, form.encoded_len(version));
        form.encode(version, buffer);
    }

    /// The same, but returns the content of a long field instead of copying it.
    pub fn put_or_share(self, tag: u8, buffer: &mut dyn BufMut) -> Option<Bytes> {
        let (Listed { form, version }, len) = (&self.0, self.encoded_len());
        wire::put_field(buffer, tag, len);
        if len >= SHARED_BYTES_MIN && form.stored(version).is_some() {
            return Some(Bytes::from_owner(Stored { form: *form, version: self.0.version }));
        }
        form.encode(version, buffer);
        None
    }
}

impl Listing for Parts {
    fn cold(&mut self) -> impl Iterator<Item = &mut Version> {
        self.lists.iter_mut().flat_map(|List { form, versions, .. }| {
            versions.iter_mut().filter(|version| form.must_load(version))
        })
    }
}

impl Parts {
    /// Returns the memory of all but the versions, in bytes.
    pub(crate) fn frame_bytes(&self) -> usize {
        self.frame.capacity() + self.lists.capacity() * size_of::<List>()
    }

    pub(super) fn new() -> Parts {
        Parts { frame: Vec::with_capacity(FRAME_BYTES), lists: Vec::new(), lists_len: 0 }
    }

    /// Returns the length of the encoded response, in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        self.frame.len() + self.lists_len
    }

    /// Returns the versions in the response.
    pub fn versions(&self) -> impl Iterator<Item = &Version> {
        self.lists.iter().flat_map(|list| &list.versions)
    }

    /// Appends a field for each version.
    pub(super) fn list(&mut self, tag: u8, form: KeyForm, versions: Vec<Version>) {
        if versions.is_empty() {
            return;
        }
        self.lists_len += fields_len(form, &versions);
        self.lists.push(List { at: self.frame.len(), tag, form, versions });
    }

    /// Returns the encoder of the pieces, and the versions that it needs.
    pub fn into_pieces(self) -> (Pieces, impl Iterator<Item = Listed> + Send) {
        let gap = |list: &List| Gap { at: list.at, tag: list.tag, left: list.versions.len() };
        let pieces = Pieces::new(self.frame, self.lists.iter().map(gap).collect());
        let listed = |List { form, versions, .. }| {
            versions.into_iter().map(move |version| Listed { form, version })
        };
        (pieces, self.lists.into_iter().flat_map(listed))
    }
}

/// Returns the total length of the fields with these versions, in bytes.
pub fn fields_len(form: KeyForm, versions: impl IntoIterator<Item: Borrow<Version>>) -> usize {
    versions.into_iter().map(|version| wire::field_len(form.encoded_len(version.borrow()))).sum()
}

impl Encode for Loaded<Parts> {
    fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        let Parts { frame, lists, lists_len: _ } = &self.0;
        let mut written = 0;
        for list in lists {
            buffer.put_slice(&frame[written..list.at]);
            written = list.at;
            for version in &list.versions {
                wire::put_field(buffer, list.tag, list.form.encoded_len(version));
                list.form.encode(version, buffer);
            }
        }
        buffer.put_slice(&frame[written..]);
    }
}

/// Encodes a response piece by piece. It is given the versions when it needs them.
#[derive(Debug)]
pub struct Pieces {
    frame: Vec<u8>,
    /// Length of the part of `frame` that is in earlier pieces or in `piece`.
    written: usize,
    /// The remaining lists.
    gaps: VecDeque<Gap>,
    /// The piece that is being filled.
    piece: BytesMut,
    /// The next piece, if it is sent from the memory of its version.
    shared: Option<Bytes>,
}

/// A position in the frame where versions are yet to be inserted.
#[derive(Debug)]
struct Gap {
    at: usize,
    tag: u8,
    /// Number of these versions.
    left: usize,
}

impl Pieces {
    fn new(frame: Vec<u8>, gaps: VecDeque<Gap>) -> Pieces {
        Pieces { frame, written: 0, gaps, piece: BytesMut::new(), shared: None }
    }

    /// Encodes a response with one list, given its tag and length. `before` and `behind` are the
    /// fields around the list.
    pub(super) fn of_list(before: &[u8], (tag, left): (u8, usize), behind: &[u8]) -> Pieces {
        Pieces::new([before, behind].concat(), [Gap { at: before.len(), tag, left }].into())
    }

    /// Returns the next piece; `None` after the last one. `next_version` returns the versions of
    /// all lists in order.
    ///
    /// # Errors
    ///
    /// Those of `next_version`.
    pub fn poll_next<E>(
        &mut self,
        mut next_version: impl FnMut() -> Poll<Result<Loaded<Listed>, E>>,
    ) -> Poll<Option<Result<Bytes, E>>> {
        if let Some(shared) = self.shared.take() {
            return Poll::Ready(Some(Ok(shared)));
        }
        let piece = &mut self.piece;
        while piece.len() < PIECE_BYTES {
            let end = self.gaps.front().map_or(self.frame.len(), |gap| gap.at);
            piece.extend_from_slice(&self.frame[self.written..end]);
            self.written = end;
            let Some(gap) = self.gaps.front_mut() else { break };
            if gap.left == 0 {
                self.gaps.pop_front();
                continue;
            }
            let version = ready!(next_version())?;
            gap.left -= 1;
            if piece.capacity() < PIECE_BYTES {
                piece.reserve(PIECE_BYTES + SHARED_BYTES_MIN);
            }
            self.shared = version.put_or_share(gap.tag, piece);
            if self.shared.is_some() {
                break;
            }
        }
        Poll::Ready((!piece.is_empty()).then(|| Ok(std::mem::take(piece).freeze())))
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
