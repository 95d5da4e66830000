//! The pieces of a file that arrive one after the other.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use mvcc::{Blob, BlobReader, SegmentFile, Unreadable, hash};

use crate::etcd_db::{Contents, DatabaseError, EtcdDatabase, ReadAt};

/// The beginning of a file. Clones share the pieces. Which of them are saved differs between
/// members, and changes no result.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pieces {
    pub(crate) blob: Blob,
    /// Hash of all pieces, in order.
    pub(super) digest: u64,
}

impl Pieces {
    /// Returns the length of all pieces in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.blob.bytes()
    }

    /// Returns the whole file. **Waits for the disk.**
    pub(crate) fn joined(&self) -> Result<Bytes, Unreadable> {
        let mut joined = Vec::with_capacity(usize::try_from(self.len()).unwrap_or(0));
        while let Some(piece) = self.blob.piece_at(joined.len() as u64)? {
            joined.extend_from_slice(&piece);
        }
        Ok(joined.into())
    }

    /// Reads the file as a database of etcd. If pieces are saved, the values stay in them. The
    /// outer error is this member's, the inner one that of all members. **Waits for the disk.**
    pub(crate) fn contents(&self) -> Result<Result<Contents, DatabaseError>, Unreadable> {
        let file = Arc::new(self.blob.reader());
        let contents = EtcdDatabase::open(&*file).and_then(|database| match self.blob.segments() {
            [] => database.contents(),
            _ => database.leaving_values_in(file.clone()).contents(),
        });
        // A failed read can look like damage of the database, or lead to its older first page.
        file.check().map(|()| contents)
    }

    /// Adds the next piece. The first one of a file replaces all others. Returns false if it is
    /// neither.
    pub(crate) fn add(&mut self, at: u64, bytes: &[u8]) -> bool {
        if at == 0 {
            *self = Pieces::default();
        }
        if at != self.len() || bytes.is_empty() {
            return false;
        }
        self.blob.push(bytes);
        self.digest = hash(bytes, self.digest);
        true
    }
}

impl PartialEq for Pieces {
    fn eq(&self, other: &Pieces) -> bool {
        (self.len(), self.digest) == (other.len(), other.digest)
    }
}

impl Eq for Pieces {}

impl ReadAt for BlobReader {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        SegmentFile::read_at(self, offset, buffer)
    }
}
