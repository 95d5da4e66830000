//! Serves clients whose `:authority` is not a host and a port.
//!
//! Many gRPC clients send whatever they were told to dial: a list of addresses, a URL, or the path
//! of a socket. etcd ignores that header, but `h2` resets such a stream. So the first request of
//! each connection is looked at. If its authority is valid, the bytes of the connection pass
//! untouched from then on. Otherwise every invalid authority is replaced by letters. The length
//! stays, so that the HPACK tables of both sides evict the same entries.
//!
//! References: RFC 9113 §4.1 and §6.2 (frames), RFC 7541 §5 and §6 (fields).

mod huffman;

use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, BytesMut};
use http::uri::Authority;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::socket::OPENING_BYTES_MAX;

const FRAME_HEAD_BYTES: usize = 9;

/// Maximum length of a frame's payload, in bytes. `h2` refuses longer ones.
const PAYLOAD_BYTES_MAX: usize = 16_384;

/// The type of a frame that begins a request, and two of its flags.
const HEADERS: u8 = 1;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

/// Index of the name `:authority` in HPACK's static table.
const AUTHORITY_INDEX: usize = 1;

/// The bytes of an HTTP/2 connection, with valid authorities.
pub(crate) struct Authorities<S> {
    stream: S,
    /// `None` once the connection is known to need none.
    rewriter: Option<Box<Rewriter>>,
}

/// Rewrites the bytes that a client sends.
pub(crate) struct Rewriter {
    /// Bytes that are not looked at yet.
    input: BytesMut,
    pub(crate) output: BytesMut,
    /// Number of further bytes that pass unchanged.
    passing: usize,
    has_rewritten: bool,
    /// Whether the first request had a valid authority.
    is_needless: bool,
}

impl<S> Authorities<S> {
    pub(crate) fn new(stream: S) -> Authorities<S> {
        Authorities { stream, rewriter: Some(Box::new(Rewriter::new())) }
    }
}

impl Rewriter {
    pub(crate) fn new() -> Rewriter {
        let (input, output) = (BytesMut::new(), BytesMut::new());
        Rewriter {
            input,
            output,
            passing: OPENING_BYTES_MAX,
            has_rewritten: false,
            is_needless: false,
        }
    }

    /// Takes the next bytes. A frame with headers is held back until it is complete.
    pub(crate) fn feed(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        loop {
            let len =
                if self.is_needless { usize::MAX } else { self.passing }.min(self.input.len());
            self.output.extend_from_slice(&self.input[..len]);
            self.input.advance(len);
            self.passing = self.passing.saturating_sub(len);
            let Some(mut head) = self.input.get(..FRAME_HEAD_BYTES) else { return };
            let payload_len = usize::try_from(head.get_uint(3)).expect("it has three bytes");
            let len = FRAME_HEAD_BYTES + payload_len;
            if head.get_u8() != HEADERS || PAYLOAD_BYTES_MAX < payload_len {
                self.passing = len;
                continue;
            }
            let Some(frame) = self.input.get(..len) else { return };
            match rewritten(frame) {
                Some(frame) => {
                    self.output.extend_from_slice(&frame);
                    self.input.advance(len);
                    self.has_rewritten = true;
                }
                None => (self.passing, self.is_needless) = (len, !self.has_rewritten),
            }
        }
    }
}

/// Returns a frame of headers with a valid authority; `None` if it needs no change.
fn rewritten(frame: &[u8]) -> Option<Vec<u8>> {
    let flags = frame[4];
    let (mut at, mut end) = (FRAME_HEAD_BYTES, frame.len());
    if flags & PADDED != 0 {
        end = end.checked_sub(usize::from(*frame.get(at)?))?;
        at += 1;
    }
    if flags & PRIORITY != 0 {
        at += 5;
    }
    let (place, value) = find_authority(&frame[..end], at)?;
    if value.is_empty() || Authority::try_from(&value[..]).is_ok() {
        return None;
    }
    let mut changed = frame[..place.start].to_vec();
    put_len(&mut changed, value.len());
    changed.put_bytes(b'x', value.len());
    changed.extend_from_slice(&frame[place.end..]);
    let payload_len = changed.len() - FRAME_HEAD_BYTES;
    (&mut changed[..3]).put_uint(payload_len as u64, 3);
    (payload_len <= PAYLOAD_BYTES_MAX).then_some(changed)
}

/// Returns where the value of `:authority` is among the fields from `at` on, and its text. `None`
/// if it is not spelled out there: then it is in the table, as an earlier request has left it.
fn find_authority(block: &[u8], mut at: usize) -> Option<(Range<usize>, Vec<u8>)> {
    loop {
        let (bits, has_value) = match block.get(at)? {
            0x80.. => (7, false),
            0x40.. => (6, true),
            0x20.. => (5, false),
            _ => (4, true),
        };
        let index = integer(block, &mut at, bits)?;
        if !has_value {
            continue;
        }
        let is_authority = match index {
            0 => text(block, &mut at)? == b":authority",
            _ => index == AUTHORITY_INDEX,
        };
        let start = at;
        let value = text(block, &mut at)?;
        if is_authority {
            return Some((start..at, value));
        }
    }
}

/// Reads an integer that begins in the low bits of a byte.
fn integer(block: &[u8], at: &mut usize, bits: u32) -> Option<usize> {
    let mut next = || block.get(*at).map(|byte| usize::from(*byte)).inspect(|_| *at += 1);
    let full = (1 << bits) - 1;
    let mut number = next()? & full;
    if number < full {
        return Some(number);
    }
    for shift in [0, 7, 14] {
        let byte = next()?;
        number += (byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn text(block: &[u8], at: &mut usize) -> Option<Vec<u8>> {
    let is_coded = block.get(*at)? & 0x80 != 0;
    let len = integer(block, at, 7)?;
    let bytes = block.get(*at..*at + len)?;
    *at += len;
    if is_coded { huffman::decode(bytes) } else { Some(bytes.to_vec()) }
}

/// Appends the length of a text that is not coded.
fn put_len(out: &mut Vec<u8>, len: usize) {
    let low = |number: usize| u8::try_from(number & 0x7f).expect("it has seven bits");
    let Some(mut rest) = len.checked_sub(0x7f) else { return out.push(low(len)) };
    out.push(0x7f);
    while 0x80 <= rest {
        out.push(0x80 | low(rest));
        rest >>= 7;
    }
    out.push(low(rest));
}

impl<S: AsyncRead + Unpin> AsyncRead for Authorities<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let me = self.get_mut();
        let Some(rewriter) = &mut me.rewriter else {
            return Pin::new(&mut me.stream).poll_read(cx, buffer);
        };
        let before = buffer.filled().len();
        while rewriter.output.is_empty() {
            ready!(Pin::new(&mut me.stream).poll_read(cx, buffer))?;
            if buffer.filled().len() == before {
                return Poll::Ready(Ok(()));
            }
            rewriter.feed(&buffer.filled()[before..]);
            buffer.set_filled(before);
        }
        let len = rewriter.output.len().min(buffer.remaining());
        buffer.put_slice(&rewriter.output[..len]);
        rewriter.output.advance(len);
        if rewriter.is_needless && rewriter.output.is_empty() {
            me.rewriter = None;
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Authorities<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a padded frame with a priority, and with an authority between two indexed fields.
    fn headers(authority: &[u8]) -> Vec<u8> {
        let mut payload = vec![2, 0, 0, 0, 0, 16, 0x83, 0x41];
        put_len(&mut payload, authority.len());
        payload.extend([authority, &[0x86, 0, 0]].concat());
        let mut frame = Vec::new();
        frame.put_uint(payload.len() as u64, 3);
        [&frame[..], &[HEADERS, PADDED | PRIORITY | 4, 0, 0, 0, 1], &payload].concat()
    }

    fn connection(authorities: [&[u8]; 2]) -> Vec<u8> {
        let data = [0, 0, 3, 0, 0, 0, 0, 0, 1, 0x41, 1, b'/'];
        [&[0; OPENING_BYTES_MAX][..], &headers(authorities[0]), &data, &headers(authorities[1])]
            .concat()
    }

    #[test]
    fn authorities_are_replaced_only_on_connections_that_begin_with_an_invalid_one() {
        let (long, letters) = ([b'/'; 300], [b'x'; 300]);
        for (sent, expected) in [
            ([&b"a:1,b:1"[..], &long], [&b"xxxxxxx"[..], &letters]),
            ([b"/run", b"a:1"], [b"xxxx", b"a:1"]),
            ([b"a:1", b"/run"], [b"a:1", b"/run"]),
        ] {
            for chunk in [1, 7, 1000] {
                let mut rewriter = Rewriter::new();
                connection(sent).chunks(chunk).for_each(|bytes| rewriter.feed(bytes));
                assert_eq!(rewriter.output, connection(expected), "in chunks of {chunk}");
            }
        }
    }
}
