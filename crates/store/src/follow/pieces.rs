//! The pieces of a file that arrive one after the other.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use mvcc::hash;

use crate::etcd_db::ReadAt;

/// The beginning of a file. Clones share the pieces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pieces {
    /// Each piece with its position.
    pieces: Arc<Vec<(u64, Bytes)>>,
    len: u64,
    /// Hash of all pieces, in order.
    digest: u64,
}

impl Pieces {
    /// Returns the length of all pieces in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    /// Returns the whole file.
    pub(crate) fn joined(&self) -> Bytes {
        match self.pieces.as_slice() {
            [(_, only)] => only.clone(),
            pieces => pieces.iter().flat_map(|(_, bytes)| bytes).copied().collect(),
        }
    }

    /// Adds the next piece. The first one of a file replaces all others. Returns false if it is
    /// neither.
    pub(crate) fn add(&mut self, at: u64, bytes: &Bytes) -> bool {
        if at == 0 {
            *self = Pieces::default();
        }
        if at != self.len || bytes.is_empty() {
            return false;
        }
        Arc::make_mut(&mut self.pieces).push((at, bytes.clone()));
        self.len += bytes.len() as u64;
        self.digest = hash(bytes, self.digest);
        true
    }

    /// Returns the piece that begins at a position.
    pub(crate) fn at(&self, position: u64) -> Option<&Bytes> {
        let found = self.pieces.binary_search_by_key(&position, |(at, _)| *at).ok()?;
        Some(&self.pieces[found].1)
    }
}

impl ReadAt for Pieces {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let first = self.pieces.partition_point(|(at, _)| *at <= offset).saturating_sub(1);
        let (mut offset, mut rest) = (offset, buffer);
        for (at, bytes) in &self.pieces[first..] {
            if rest.is_empty() {
                break;
            }
            let within = usize::try_from(offset - at).map_err(io::Error::other)?;
            let found = bytes.get(within..).ok_or(io::ErrorKind::UnexpectedEof)?;
            let len = found.len().min(rest.len());
            let (now, later) = rest.split_at_mut(len);
            now.copy_from_slice(&found[..len]);
            (offset, rest) = (offset + len as u64, later);
        }
        if rest.is_empty() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_read_like_one_file() {
        let all: Vec<u8> = (0..100).collect();
        let mut pieces = Pieces::default();
        assert!(pieces.add(0, &Bytes::from_static(b"an earlier file")));
        for (at, end) in [(0_usize, 1), (1, 40), (40, 99), (99, 100)] {
            assert!(!pieces.add(at as u64 + 1000, &Bytes::from_static(b"x")), "it leaves a gap");
            assert!(pieces.add(at as u64, &Bytes::copy_from_slice(&all[at..end])));
        }
        for at in 0..=100_usize {
            for end in at..=100 {
                let mut read = vec![0; end - at];
                pieces.read_at(at as u64, &mut read).unwrap();
                assert_eq!(read, all[at..end]);
            }
            assert!(pieces.read_at(at as u64, &mut vec![0; 101 - at]).is_err(), "from {at}");
        }
    }
}
