//! The layout of frames (RFC 9113 §4.1 and §6). Numbers are big-endian.
//!
//! ```text
//! 0        3      4       5        9
//! length   kind   flags   stream   payload
//! ```

use bytes::{Buf, BufMut};

use crate::error::{Code, Error, ensure};

/// The bytes with which a client begins.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

const HEAD_BYTES: usize = 9;

/// Maximum length of a frame's payload in both directions, in bytes.
pub const PAYLOAD_BYTES_MAX: usize = 16_384;

/// Maximum length of a frame, in bytes.
pub const FRAME_BYTES_MAX: usize = HEAD_BYTES + PAYLOAD_BYTES_MAX;

/// The largest ID of a stream, and the largest window.
pub(crate) const NUMBER_MAX: u32 = 0x7fff_ffff;

pub(crate) mod kind {
    pub(crate) const DATA: u8 = 0;
    pub(crate) const HEADERS: u8 = 1;
    pub(crate) const PRIORITY: u8 = 2;
    pub(crate) const RST_STREAM: u8 = 3;
    pub(crate) const SETTINGS: u8 = 4;
    pub(crate) const PUSH_PROMISE: u8 = 5;
    pub(crate) const PING: u8 = 6;
    pub(crate) const GOAWAY: u8 = 7;
    pub(crate) const WINDOW_UPDATE: u8 = 8;
    pub(crate) const CONTINUATION: u8 = 9;
}

pub(crate) mod flag {
    pub(crate) const END_STREAM: u8 = 0x1;
    pub(crate) const ACK: u8 = 0x1;
    pub(crate) const END_HEADERS: u8 = 0x4;
    pub(crate) const PADDED: u8 = 0x8;
    pub(crate) const PRIORITY: u8 = 0x20;
}

pub(crate) mod setting {
    pub(crate) const HEADER_TABLE_SIZE: u16 = 1;
    pub(crate) const ENABLE_PUSH: u16 = 2;
    pub(crate) const MAX_CONCURRENT_STREAMS: u16 = 3;
    pub(crate) const INITIAL_WINDOW_SIZE: u16 = 4;
    pub(crate) const MAX_FRAME_SIZE: u16 = 5;
    pub(crate) const MAX_HEADER_LIST_SIZE: u16 = 6;
}

/// The number of a stream. Those of a client are odd and ascend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamId(pub u32);

impl StreamId {
    /// Stands for the whole connection.
    pub(crate) const CONNECTION: StreamId = StreamId(0);
}

/// A frame that was received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Frame<'i> {
    pub(crate) kind: u8,
    flags: u8,
    pub(crate) stream: StreamId,
    pub(crate) payload: &'i [u8],
}

impl<'i> Frame<'i> {
    /// Takes the first frame from the input. `None` if it is incomplete.
    pub(crate) fn take(input: &mut &'i [u8]) -> Result<Option<Frame<'i>>, Error> {
        let Some((mut head, rest)) = input.split_at_checked(HEAD_BYTES) else { return Ok(None) };
        let word = head.get_u32();
        let len = (word >> 8) as usize;
        ensure(len <= PAYLOAD_BYTES_MAX, Code::FrameSize, "a frame is longer than 16384 bytes")?;
        let Some((payload, rest)) = rest.split_at_checked(len) else { return Ok(None) };
        let [kind, ..] = word.to_le_bytes();
        let (flags, stream) = (head.get_u8(), StreamId(head.get_u32() & NUMBER_MAX));
        *input = rest;
        Ok(Some(Frame { kind, flags, stream, payload }))
    }

    pub(crate) fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns the payload of a frame of data or headers without its padding.
    pub(crate) fn unpadded(&self) -> Result<&'i [u8], Error> {
        if !self.has(flag::PADDED) {
            return Ok(self.payload);
        }
        let inner = |(padding, rest): (&u8, &'i [u8])| {
            rest.get(..rest.len().checked_sub(usize::from(*padding))?)
        };
        let reason = "the padding is longer than its frame";
        self.payload.split_first().and_then(inner).ok_or(Error { code: Code::Protocol, reason })
    }

    /// Returns the payload of a frame that must have a certain length.
    pub(crate) fn exactly(&self, len: usize) -> Result<&'i [u8], Error> {
        ensure(self.payload.len() == len, Code::FrameSize, "a frame has the wrong length")?;
        Ok(self.payload)
    }
}

/// Appends the head of a frame whose payload has `len` bytes.
pub(crate) fn put_head(out: &mut Vec<u8>, len: usize, kind: u8, flags: u8, stream: StreamId) {
    assert!(len <= PAYLOAD_BYTES_MAX, "a payload of {len} bytes is too long for a frame");
    let ([low, high, ..], [d, c, b, a]) = (len.to_le_bytes(), stream.0.to_le_bytes());
    out.extend_from_slice(&[0, high, low, kind, flags, a, b, c, d]);
}

/// Appends a frame.
pub(crate) fn put(out: &mut Vec<u8>, kind: u8, flags: u8, stream: StreamId, payload: &[u8]) {
    put_head(out, payload.len(), kind, flags, stream);
    out.extend_from_slice(payload);
}

/// Appends a frame whose payload is one number.
pub(crate) fn put_number(out: &mut Vec<u8>, kind: u8, stream: StreamId, number: u32) {
    put_head(out, 4, kind, 0, stream);
    out.put_u32(number);
}
