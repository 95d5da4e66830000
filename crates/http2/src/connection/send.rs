//! Writes responses.

use http::{HeaderMap, StatusCode};

use super::Connection;
use crate::frame::{self, PAYLOAD_BYTES_MAX, StreamId, flag, kind};
use crate::head::is_allowed;

/// The buffer for encoding headers keeps at most this many bytes.
const BLOCK_BYTES_KEPT: usize = 256;

type Field<'f> = (&'f [u8], &'f [u8]);

/// The head and the trailer of a successful gRPC call.
const CALL_HEAD: [Field<'_>; 2] = [(b":status", b"200"), (b"content-type", b"application/grpc")];
const CALL_TRAILER: [Field<'_>; 1] = [(b"grpc-status", b"0")];

impl Connection {
    /// Returns whether the window of the connection allows any data.
    pub fn has_window(&self) -> bool {
        0 < self.send_window
    }

    /// Returns whether the window of a stream allows any data.
    pub fn has_stream_window(&self, stream: StreamId) -> bool {
        self.streams.get(&stream).is_some_and(|stream| 0 < stream.send_window)
    }

    /// Begins a response. Headers that belong to HTTP/1 are left out.
    pub fn send_head(&mut self, id: StreamId, status: StatusCode, head: &HeaderMap, is_end: bool) {
        if self.is_sending(id) {
            let status = (&b":status"[..], status.as_str().as_bytes());
            self.put_headers(id, std::iter::once(status).chain(fields(head)), is_end);
            self.credit.on_response();
            if is_end {
                self.end_response(id);
            }
        }
    }

    /// Sends as many of these bytes as the windows allow, and returns how many. `is_end` counts
    /// only if that is all of them.
    pub fn send_data(&mut self, id: StreamId, bytes: &[u8], is_end: bool) -> usize {
        let Some(stream) = self.streams.get_mut(&id).filter(|stream| stream.is_sending) else {
            return 0;
        };
        let window = usize::try_from(stream.send_window.min(self.send_window)).unwrap_or(0);
        let len = bytes.len().min(window);
        let spent = i64::try_from(len).expect("it is within a window");
        stream.send_window -= spent;
        self.send_window -= spent;
        let (is_whole, mut rest) = (len == bytes.len(), &bytes[..len]);
        while PAYLOAD_BYTES_MAX < rest.len()
            && let Some(payload) = rest.split_off(..PAYLOAD_BYTES_MAX)
        {
            frame::put(&mut self.out, kind::DATA, 0, id, payload);
        }
        if is_whole && is_end {
            frame::put(&mut self.out, kind::DATA, flag::END_STREAM, id, rest);
            self.end_response(id);
        } else if !rest.is_empty() {
            frame::put(&mut self.out, kind::DATA, 0, id, rest);
        }
        if is_whole {
            self.credit.on_response();
        }
        len
    }

    /// Ends a response with trailers.
    pub fn send_trailers(&mut self, stream: StreamId, trailers: &HeaderMap) {
        if self.is_sending(stream) {
            self.put_headers(stream, fields(trailers), true);
            self.end_response(stream);
        }
    }

    /// Sends the whole response of a successful gRPC call, whose body of `len` bytes `write`
    /// appends to the output. Returns false, and sends nothing, if the body does not fit into one
    /// frame and the windows.
    pub fn send_call(
        &mut self,
        id: StreamId,
        len: usize,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> bool {
        let spent = i64::try_from(len).unwrap_or(i64::MAX);
        let fits = len <= PAYLOAD_BYTES_MAX && spent <= self.send_window;
        let stream = self.streams.get(&id).filter(|stream| stream.is_sending);
        if !stream.is_some_and(|stream| fits && spent <= stream.send_window) {
            return false;
        }
        self.send_window -= spent;
        self.put_headers(id, CALL_HEAD, false);
        frame::put_head(&mut self.out, len, kind::DATA, 0, id);
        let end = self.out.len() + len;
        write(&mut self.out);
        assert!(self.out.len() == end, "the body does not have the announced {len} bytes");
        self.put_headers(id, CALL_TRAILER, true);
        self.credit.on_response();
        self.end_response(id);
        true
    }

    pub(super) fn put_headers<'f>(
        &mut self,
        stream: StreamId,
        fields: impl IntoIterator<Item = Field<'f>>,
        is_end: bool,
    ) {
        self.encoder.encode(fields, &mut self.block);
        let (mut kind, mut flags) = (kind::HEADERS, if is_end { flag::END_STREAM } else { 0 });
        let mut rest = &self.block[..];
        while PAYLOAD_BYTES_MAX < rest.len()
            && let Some(payload) = rest.split_off(..PAYLOAD_BYTES_MAX)
        {
            frame::put(&mut self.out, kind, flags, stream, payload);
            (kind, flags) = (kind::CONTINUATION, 0);
        }
        frame::put(&mut self.out, kind, flags | flag::END_HEADERS, stream, rest);
        self.block.clear();
        self.block.shrink_to(BLOCK_BYTES_KEPT);
    }

    fn is_sending(&self, stream: StreamId) -> bool {
        self.streams.get(&stream).is_some_and(|stream| stream.is_sending)
    }

    fn end_response(&mut self, id: StreamId) {
        match self.streams.get_mut(&id) {
            Some(stream) if stream.is_receiving => stream.is_sending = false,
            Some(_) | None => _ = self.remove(id),
        }
    }
}

fn fields(headers: &HeaderMap) -> impl Iterator<Item = Field<'_>> {
    let fields = headers.iter().map(|(name, value)| (name.as_str().as_bytes(), value.as_bytes()));
    fields.filter(|(name, value)| is_allowed(name, value))
}
