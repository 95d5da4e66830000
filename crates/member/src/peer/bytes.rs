//! Encoding of numbers, bytes and lists in messages between members.

use bytes::{Buf, Bytes};
use thiserror::Error;

/// Maximum number of items to allocate in advance, because the length of a list is untrusted.
const RESERVED_ITEMS_MAX: usize = 4096;

/// Why a peer's message cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    /// The message ends too early.
    #[error("the message ends {missing} bytes too early")]
    Short {
        /// Number of missing bytes, at least.
        missing: usize,
    },
    /// A tag that no release writes.
    #[error("expected {what}, found {found}")]
    Unknown {
        /// What was expected.
        what: &'static str,
        /// The tag.
        found: u64,
    },
    /// Bytes are left over after the message.
    #[error("{0} bytes are left over at the end of the message")]
    Long(usize),
    /// A text is not UTF-8.
    #[error("a text is not UTF-8")]
    NotText,
    /// The parts of a configuration contradict each other.
    #[error("the parts of a configuration contradict each other")]
    Contradiction,
    /// The checksum of a frame is wrong.
    #[error("wrong checksum of a frame: computed {expected:08x}, found {found:08x}")]
    Checksum {
        /// The checksum of the body.
        expected: u32,
        /// The checksum in the frame.
        found: u32,
    },
    /// A frame exceeds the size limit.
    #[error("the frame has {found} bytes, and the limit is {max}")]
    TooLong {
        /// The frame's length, in bytes.
        found: usize,
        /// The limit, in bytes.
        max: usize,
    },
}

/// Decodes a message from front to back.
#[derive(Debug)]
pub(crate) struct Reader {
    rest: Bytes,
}

impl Reader {
    pub(crate) fn new(rest: Bytes) -> Reader {
        Reader { rest }
    }

    fn need(&self, bytes: usize) -> Result<(), WireError> {
        match bytes.checked_sub(self.rest.len()) {
            None | Some(0) => Ok(()),
            Some(missing) => Err(WireError::Short { missing }),
        }
    }

    pub(crate) fn u8(&mut self) -> Result<u8, WireError> {
        self.need(1)?;
        Ok(self.rest.get_u8())
    }

    pub(crate) fn u32(&mut self) -> Result<u32, WireError> {
        self.need(4)?;
        Ok(self.rest.get_u32_le())
    }

    pub(crate) fn u64(&mut self) -> Result<u64, WireError> {
        self.need(8)?;
        Ok(self.rest.get_u64_le())
    }

    pub(crate) fn i64(&mut self) -> Result<i64, WireError> {
        self.need(8)?;
        Ok(self.rest.get_i64_le())
    }

    /// Reads bytes after their length. They share the message's allocation.
    pub(crate) fn bytes(&mut self) -> Result<Bytes, WireError> {
        let len = self.u32()? as usize;
        self.need(len)?;
        Ok(self.rest.split_to(len))
    }

    pub(crate) fn text(&mut self) -> Result<String, WireError> {
        String::from_utf8(self.bytes()?.to_vec()).map_err(|_| WireError::NotText)
    }

    /// Reads a list after its length.
    pub(crate) fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Reader) -> Result<T, WireError>,
    ) -> Result<Vec<T>, WireError> {
        let len = self.u32()? as usize;
        // Each item has at least one byte.
        self.need(len)?;
        let mut items = Vec::with_capacity(len.min(RESERVED_ITEMS_MAX));
        for _ in 0..len {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Checks that nothing is left.
    pub(crate) fn finish(self) -> Result<(), WireError> {
        match self.rest.len() {
            0 => Ok(()),
            left => Err(WireError::Long(left)),
        }
    }
}

pub(crate) fn put_u8(out: &mut Vec<u8>, value: u8) {
    out.push(value);
}

pub(crate) fn put_u32(out: &mut Vec<u8>, value: u32) {
    out.extend_from_slice(&value.to_le_bytes());
}

pub(crate) fn put_u64(out: &mut Vec<u8>, value: u64) {
    out.extend_from_slice(&value.to_le_bytes());
}

pub(crate) fn put_i64(out: &mut Vec<u8>, value: i64) {
    out.extend_from_slice(&value.to_le_bytes());
}

pub(crate) fn put_len(out: &mut Vec<u8>, len: usize) {
    put_u32(out, u32::try_from(len).expect("nothing that members send has 4 GiB"));
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_len(out, bytes.len());
    out.extend_from_slice(bytes);
}

pub(crate) fn put_list<T>(
    out: &mut Vec<u8>,
    items: impl ExactSizeIterator<Item = T>,
    mut item: impl FnMut(&mut Vec<u8>, T),
) {
    put_len(out, items.len());
    for one in items {
        item(out, one);
    }
}
