//! The state of a connection and of its streams.

mod control;
mod receive;
mod send;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::BufMut;

use crate::credit::Credit;
use crate::error::Code;
use crate::frame::{self, NUMBER_MAX, StreamId, kind, setting};
use crate::head::{Fields, Head, RecentHeads};
use crate::hpack::{Decoder, Encoder};
use crate::window::{FIRST_BYTES, Window};

/// Number of streams that are remembered after the server has reset them, because frames for them
/// may still arrive.
const RESETS_MAX: usize = 256;

/// What the server tells its clients.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum number of open streams. `u32::MAX` for no limit.
    pub streams_max: u32,
    /// The window of each stream, in bytes; at least 65,535.
    pub stream_window: u32,
    /// The window of the connection, in bytes; at least 65,535. It limits only what is on its way.
    pub connection_window: u32,
    /// Maximum size of the headers of a request, in bytes. Each counts 32 more.
    pub header_bytes_max: u32,
}

/// What a client has done.
#[derive(Debug)]
pub enum Event<'i> {
    /// It has begun a request.
    Request {
        /// The new stream.
        stream: StreamId,
        /// The head, which requests with the same headers may share.
        head: Arc<Head>,
        /// The time for which the client waits, from `grpc-timeout`.
        timeout: Option<Duration>,
        /// Whether the request has no body.
        is_end: bool,
    },
    /// It has sent a part of a request's body.
    Data {
        /// The stream.
        stream: StreamId,
        /// The part. It is empty only at the end.
        bytes: &'i [u8],
        /// Whether the request is complete.
        is_end: bool,
    },
    /// It has cancelled a stream, or made an error on it. The stream is closed.
    Reset(StreamId),
    /// It has opened the window of a stream that had none left.
    Window(StreamId),
    /// It has changed the windows of all streams.
    Windows,
}

/// One connection of a client.
#[derive(Debug)]
pub struct Connection {
    limits: Limits,
    out: Vec<u8>,
    opening: Opening,
    closing: Closing,
    /// The streams that are open in at least one direction.
    streams: BTreeMap<StreamId, Stream>,
    /// The last stream that the client has begun.
    last: StreamId,
    /// The streams that the server has reset last.
    resets: VecDeque<StreamId>,
    /// Headers whose last frame has not arrived.
    unfinished: Option<(Block, Vec<u8>)>,
    decoder: Decoder,
    encoder: Encoder,
    recent: RecentHeads,
    /// Buffers for the headers that are being decoded, and for those that are being encoded.
    fields: Fields,
    block: Vec<u8>,
    /// What the client may send.
    window: Window,
    /// The size of the windows of streams that the client was told last, in bytes.
    stream_window: u32,
    /// What the server may send, in bytes.
    send_window: i64,
    /// What it may send on a new stream.
    first_send_window: i64,
    credit: Credit,
}

/// What the client must send next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Opening {
    Preface,
    Settings,
    Done,
}

/// The steps of a shutdown (RFC 9113 §6.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Closing {
    No,
    /// The client was asked to begin no more streams. Some may be on their way.
    Announced,
    /// The client was told that this stream is the last one that is served.
    After(StreamId),
}

#[derive(Debug)]
struct Stream {
    window: Window,
    /// What the server may send, in bytes. Settings can make it negative.
    send_window: i64,
    /// Number of bytes that the body still lacks, if the request has announced its length.
    missing: Option<u64>,
    is_receiving: bool,
    is_sending: bool,
}

impl Stream {
    fn update_window(&mut self, id: StreamId, size: u32, out: &mut Vec<u8>) {
        if self.is_receiving {
            self.window.update(id, size, out);
        }
    }
}

/// What the first frame of some headers says.
#[derive(Clone, Copy, Debug)]
struct Block {
    stream: StreamId,
    is_end: bool,
    depends_on_itself: bool,
}

impl Connection {
    /// Creates a connection, with the server's settings as its first output.
    pub fn new(limits: Limits) -> Connection {
        let windows = [limits.stream_window, limits.connection_window];
        let is_valid = windows.iter().all(|bytes| (FIRST_BYTES..=NUMBER_MAX).contains(bytes));
        assert!(is_valid, "the windows {windows:?} are out of range");
        Connection {
            limits,
            out: greeting(limits),
            opening: Opening::Preface,
            closing: Closing::No,
            streams: BTreeMap::new(),
            last: StreamId::CONNECTION,
            resets: VecDeque::new(),
            unfinished: None,
            decoder: Decoder::new(),
            encoder: Encoder::new(),
            recent: RecentHeads::default(),
            fields: Fields::default(),
            block: Vec::new(),
            window: Window::default(),
            stream_window: limits.stream_window,
            send_window: FIRST_BYTES.into(),
            first_send_window: FIRST_BYTES.into(),
            credit: Credit::new(),
        }
    }

    /// Returns the bytes for the client. The caller removes what it has sent.
    pub fn output(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }

    /// Returns whether the client has sent its preface and its settings.
    pub fn is_opened(&self) -> bool {
        self.opening == Opening::Done
    }

    /// Returns whether a stream is open in at least one direction.
    pub fn has_stream(&self, stream: StreamId) -> bool {
        self.streams.contains_key(&stream)
    }

    /// Reports time that has passed.
    pub fn on_time(&mut self, passed: Duration) {
        self.credit.on_time(passed);
    }

    /// Lets the client send `len` more bytes, for as many of a stream that the caller has used.
    pub fn release(&mut self, id: StreamId, len: usize) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let len = u32::try_from(len).expect("only what has arrived is released");
        stream.window.release(len);
        stream.update_window(id, self.stream_window, &mut self.out);
    }

    /// Lets the client send the next `len` bytes of a stream at once, or 4 MiB of them.
    pub fn expect(&mut self, id: StreamId, len: usize) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.window.expect(u32::try_from(len.min(4 << 20)).expect("it is small"));
        stream.update_window(id, self.stream_window, &mut self.out);
    }

    /// Raises the limit for the window of each stream to that of the connection. The next
    /// [`Connection::narrow`] tells the client.
    pub fn widen(&mut self) {
        self.limits.stream_window = self.limits.stream_window.max(self.limits.connection_window);
    }

    /// Narrows the windows of all streams to this size in bytes, or widens them again with `None`.
    /// The client may have sent more before it learns that, so only [`Limits`] are enforced.
    pub fn narrow(&mut self, size: Option<u32>) {
        let size = size.unwrap_or(u32::MAX).min(self.limits.stream_window);
        if std::mem::replace(&mut self.stream_window, size) == size {
            return;
        }
        frame::put_head(&mut self.out, 6, kind::SETTINGS, 0, StreamId::CONNECTION);
        self.out.put_u16(setting::INITIAL_WINDOW_SIZE);
        self.out.put_u32(size);
        for (id, stream) in &mut self.streams {
            stream.update_window(*id, size, &mut self.out);
        }
    }

    /// Returns the memory of the output and of incomplete headers, in bytes.
    pub fn buffered_bytes(&self) -> usize {
        self.out.capacity() + self.unfinished.as_ref().map_or(0, |(_, bytes)| bytes.len())
    }

    /// Closes a stream at once, and tells the client why.
    pub fn reset(&mut self, stream: StreamId, code: Code) {
        if self.remove(stream) {
            self.put_reset(stream, code);
        }
    }

    /// Closes a stream. Returns whether it was open.
    fn remove(&mut self, stream: StreamId) -> bool {
        self.streams.remove(&stream).is_some()
    }

    fn put_reset(&mut self, stream: StreamId, code: Code) {
        frame::put_number(&mut self.out, kind::RST_STREAM, stream, code as u32);
        self.resets.truncate(RESETS_MAX - 1);
        self.resets.push_front(stream);
    }

    /// Returns whether the client may not know yet that a closed stream is closed.
    fn is_ignored(&self, stream: StreamId) -> bool {
        matches!(self.closing, Closing::After(last) if last < stream)
            || self.resets.contains(&stream)
    }

    /// Returns whether the client has begun a stream, or skipped it.
    fn has_begun(&self, stream: StreamId) -> bool {
        !stream.0.is_multiple_of(2) && stream <= self.last
    }
}

/// Returns the server's first frames.
fn greeting(limits: Limits) -> Vec<u8> {
    let (mut out, mut payload) = (Vec::new(), Vec::new());
    for (name, value) in [
        (setting::MAX_CONCURRENT_STREAMS, limits.streams_max),
        (setting::INITIAL_WINDOW_SIZE, limits.stream_window),
        (setting::MAX_HEADER_LIST_SIZE, limits.header_bytes_max),
    ] {
        if value != u32::MAX {
            payload.put_u16(name);
            payload.put_u32(value);
        }
    }
    frame::put(&mut out, kind::SETTINGS, 0, StreamId::CONNECTION, &payload);
    if let more @ 1.. = limits.connection_window - FIRST_BYTES {
        frame::put_number(&mut out, kind::WINDOW_UPDATE, StreamId::CONNECTION, more);
    }
    out
}
