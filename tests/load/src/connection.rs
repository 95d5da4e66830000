//! An HTTP/2 connection for gRPC calls, with only the features that these need.
//!
//! The headers of answers are not decoded. A successful call is answered with a message, and a
//! failed one only with headers, which is sufficient here: errors are counted, but not identified.

use std::collections::VecDeque;
use std::net::{SocketAddr, TcpStream};

use anyhow::{Context, Result, bail, ensure};

use crate::call::{Call, HeaderTable};
use crate::frame::{self, HEADER_BYTES, Header, PAYLOAD_BYTES_MAX, flag, kind, setting};
use crate::message::Watched;
use crate::socket::Socket;

const READ_BYTES: usize = 256 * 1024;
/// Flow control window that we grant to the server, for each stream and the connection: the
/// maximum.
const WINDOW_BYTES: u32 = 0x7fff_ffff;
/// Initial window, before any settings.
const WINDOW_BYTES_AT_FIRST: u32 = 65_535;

/// A connection and its pending calls.
pub(crate) struct Connection {
    socket: Socket,
    headers: HeaderTable,
    /// Output buffer. Bytes before `written` are already sent.
    out: Vec<u8>,
    written: usize,
    /// Input buffer. The first `unread` bytes are an incomplete frame.
    input: Vec<u8>,
    unread: usize,
    /// Pending calls, ordered by stream. The first one is stream `first_stream`. `None` for calls
    /// that have ended.
    flights: VecDeque<Option<Flight>>,
    first_stream: u32,
    under_way_len: usize,
    /// Windows granted by the server: bytes left for the connection, and bytes for a new stream.
    window: usize,
    stream_window: u32,
    streams_max: u32,
    /// Bytes received since the last update of the connection's window.
    received: u32,
    /// Whether the messages of answers are kept.
    bodies: Bodies,
    uploads: Vec<Upload>,
    watched: Watched,
}

/// A request of several frames that is not completely sent.
struct Upload {
    stream: u32,
    body: Vec<u8>,
    sent: usize,
    /// Bytes that the server has added to the stream's first window.
    granted: usize,
}

/// What to do with the messages of answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bodies {
    /// Return them with the answer.
    Keep,
    /// Discard them.
    Drop,
}

struct Flight {
    tag: u64,
    body: Vec<u8>,
    body_bytes: usize,
    is_watch: bool,
}

/// A finished call.
#[derive(Debug)]
pub(crate) struct Completion {
    /// Tag that the caller passed with the call.
    pub(crate) tag: u64,
    pub(crate) outcome: Outcome,
    /// The message, if messages are kept.
    pub(crate) body: Vec<u8>,
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// With a message.
    Answered,
    /// With an error status.
    Refused,
    /// The stream was reset.
    Reset,
}

impl Connection {
    /// Connects and sends the settings, without waiting for the server.
    pub(crate) fn open(address: SocketAddr, bodies: Bodies) -> Result<Connection> {
        let socket = Socket::connect(address)?;
        let mut out = frame::PREFACE.to_vec();
        Header { length: 12, kind: kind::SETTINGS, flags: 0, stream: 0 }.write(&mut out);
        frame::write_setting(setting::ENABLE_PUSH, 0, &mut out);
        frame::write_setting(setting::INITIAL_WINDOW_SIZE, WINDOW_BYTES, &mut out);
        frame::write_window_update(0, WINDOW_BYTES - WINDOW_BYTES_AT_FIRST, &mut out);
        Ok(Connection {
            socket,
            headers: HeaderTable::new(&address.to_string()),
            out,
            written: 0,
            input: vec![0; READ_BYTES],
            unread: 0,
            flights: VecDeque::new(),
            first_stream: 1,
            under_way_len: 0,
            window: WINDOW_BYTES_AT_FIRST as usize,
            stream_window: WINDOW_BYTES_AT_FIRST,
            streams_max: u32::MAX,
            received: 0,
            bodies,
            uploads: Vec::new(),
            watched: Watched::default(),
        })
    }

    /// Returns the socket, for polling.
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket.tcp
    }

    /// Returns whether the server accepts another call with a body of `bytes`.
    pub(crate) fn has_room(&self, bytes: usize) -> bool {
        (bytes <= self.window || bytes > PAYLOAD_BYTES_MAX)
            && self.under_way_len < self.streams_max as usize
    }

    /// Returns the tags of all pending calls.
    pub(crate) fn tags(&self) -> impl Iterator<Item = u64> {
        self.flights.iter().flatten().map(|flight| flight.tag)
    }

    /// Queues a call for the next [`flush`](Self::flush). The server must have room for it.
    pub(crate) fn send(&mut self, call: Call, body: &[u8], tag: u64) -> Result<()> {
        assert!(self.has_room(body.len()), "a call was sent without room for it");
        let position = u32::try_from(self.flights.len()).expect("there are 2^31 streams");
        let stream = self.first_stream + 2 * position;
        ensure!(stream < 0x7fff_fff0, "the connection has used up its streams");
        let frame_at = self.out.len();
        self.out.resize(frame_at + HEADER_BYTES, 0);
        self.headers.write(call, &mut self.out);
        let length = self.out.len() - frame_at - HEADER_BYTES;
        let mut head = Vec::with_capacity(HEADER_BYTES);
        Header { length, kind: kind::HEADERS, flags: flag::END_HEADERS, stream }.write(&mut head);
        self.out[frame_at..frame_at + HEADER_BYTES].copy_from_slice(&head);

        // The stream of a watch stays open.
        let is_watch = call == Call::Watch;
        if body.len() <= PAYLOAD_BYTES_MAX {
            self.write_data(stream, body, if is_watch { 0 } else { flag::END_STREAM });
        } else {
            self.uploads.push(Upload { stream, body: body.to_vec(), sent: 0, granted: 0 });
        }
        self.flights.push_back(Some(Flight { tag, body: Vec::new(), body_bytes: 0, is_watch }));
        self.under_way_len += 1;
        Ok(())
    }

    fn write_data(&mut self, stream: u32, payload: &[u8], flags: u8) {
        Header { length: payload.len(), kind: kind::DATA, flags, stream }.write(&mut self.out);
        self.out.extend_from_slice(payload);
        self.window -= payload.len();
    }

    /// Queues as much of long requests as the server's windows allow.
    fn continue_uploads(&mut self) {
        let mut uploads = std::mem::take(&mut self.uploads);
        uploads.retain_mut(|Upload { stream, body, sent, granted }| {
            let allowed = (self.stream_window as usize + *granted).min(*sent + self.window);
            for payload in body[*sent..allowed.clamp(*sent, body.len())].chunks(PAYLOAD_BYTES_MAX) {
                *sent += payload.len();
                let flags = if *sent == body.len() { flag::END_STREAM } else { 0 };
                self.write_data(*stream, payload, flags);
            }
            *sent < body.len()
        });
        self.uploads = uploads;
    }

    /// Writes as much as the socket accepts. The rest is written when the socket is ready again.
    pub(crate) fn flush(&mut self) -> Result<()> {
        self.continue_uploads();
        let written = self.socket.write(&self.out[self.written..]);
        self.written += written.context("cannot write to the server")?;
        if self.out.len() <= 2 * self.written {
            self.out.drain(..self.written);
            self.written = 0;
        }
        Ok(())
    }

    /// Returns what the watches of this connection have received.
    pub(crate) fn watched(&self) -> Watched {
        self.watched
    }

    /// Reads everything that has arrived, and appends the finished calls to `completions`.
    pub(crate) fn receive(&mut self, completions: &mut Vec<Completion>) -> Result<()> {
        loop {
            let read = self.socket.read(&mut self.input[self.unread..]);
            let (bytes, is_last) = read.context("cannot read from the server")?;
            self.consume(self.unread + bytes, completions)?;
            if is_last {
                break;
            }
        }
        if self.received > WINDOW_BYTES / 2 {
            frame::write_window_update(0, self.received, &mut self.out);
            self.received = 0;
        }
        Ok(())
    }

    /// Handles all complete frames in the first `filled` bytes of the input.
    fn consume(&mut self, filled: usize, completions: &mut Vec<Completion>) -> Result<()> {
        let input = std::mem::take(&mut self.input);
        let mut at = 0;
        while let Some(header) = Header::read(&input[at..filled]) {
            ensure!(
                header.length <= PAYLOAD_BYTES_MAX,
                "the server sent a frame of {} bytes; at most {PAYLOAD_BYTES_MAX} are allowed",
                header.length
            );
            let end = at + HEADER_BYTES + header.length;
            if end > filled {
                break;
            }
            self.on_frame(header, &input[at + HEADER_BYTES..end], completions)?;
            at = end;
        }
        self.input = input;
        self.input.copy_within(at..filled, 0);
        self.unread = filled - at;
        Ok(())
    }

    fn on_frame(
        &mut self,
        header: Header,
        payload: &[u8],
        completions: &mut Vec<Completion>,
    ) -> Result<()> {
        let ends = header.flags & flag::END_STREAM != 0;
        match header.kind {
            kind::DATA => {
                self.received += u32::try_from(payload.len()).expect("frames are small");
                self.on_data(header.stream, payload);
                if ends {
                    self.end(header.stream, None, completions);
                }
            }
            kind::HEADERS if ends => self.end(header.stream, None, completions),
            kind::RST_STREAM => self.end(header.stream, Some(Outcome::Reset), completions),
            kind::SETTINGS if header.flags & flag::ACK == 0 => self.on_settings(payload)?,
            kind::PING if header.flags & flag::ACK == 0 => {
                Header { flags: flag::ACK, ..header }.write(&mut self.out);
                self.out.extend_from_slice(payload);
            }
            kind::WINDOW_UPDATE => {
                let bytes = (frame::number(payload) & 0x7fff_ffff) as usize;
                match self.uploads.iter_mut().find(|upload| upload.stream == header.stream) {
                    Some(upload) => upload.granted += bytes,
                    None if header.stream == 0 => self.window += bytes,
                    None => {}
                }
            }
            kind::GOAWAY => bail!("the server has sent GOAWAY"),
            // Headers of a continuing answer, acknowledgements, and unknown frames.
            _ => {}
        }
        Ok(())
    }

    fn on_settings(&mut self, payload: &[u8]) -> Result<()> {
        for (name, value) in frame::settings(payload) {
            match name {
                setting::HEADER_TABLE_SIZE => ensure!(
                    value >= 4096,
                    "the server remembers only {value} bytes of headers; 4096 are needed"
                ),
                setting::MAX_CONCURRENT_STREAMS => self.streams_max = value,
                setting::INITIAL_WINDOW_SIZE => self.stream_window = value,
                _ => {}
            }
        }
        Header { length: 0, kind: kind::SETTINGS, flags: flag::ACK, stream: 0 }
            .write(&mut self.out);
        Ok(())
    }

    /// Returns the index of a stream in `flights`.
    fn position(&self, stream: u32) -> Option<usize> {
        usize::try_from(stream.checked_sub(self.first_stream)? / 2).ok()
    }

    fn on_data(&mut self, stream: u32, payload: &[u8]) {
        let Some(position) = self.position(stream) else { return };
        let Some(Some(flight)) = self.flights.get_mut(position) else { return };
        flight.body_bytes += payload.len();
        if flight.is_watch {
            if flight.body.is_empty() {
                // Complete messages are counted without copying them.
                flight.body.extend_from_slice(&payload[self.watched.count(payload)..]);
            } else {
                flight.body.extend_from_slice(payload);
                flight.body.drain(..self.watched.count(&flight.body));
            }
            if let Some(rest) = flight.body_bytes.checked_sub(WINDOW_BYTES as usize / 2) {
                frame::write_window_update(stream, WINDOW_BYTES / 2, &mut self.out);
                flight.body_bytes = rest;
            }
        } else if self.bodies == Bodies::Keep {
            flight.body.extend_from_slice(payload);
        }
    }

    /// Ends a call. Without an `outcome`, the call succeeded if there was a message.
    fn end(&mut self, stream: u32, outcome: Option<Outcome>, completions: &mut Vec<Completion>) {
        let Some(position) = self.position(stream) else { return };
        let Some(flight) = self.flights.get_mut(position).and_then(Option::take) else { return };
        self.uploads.retain(|upload| upload.stream != stream);
        let told = if flight.body_bytes > 0 { Outcome::Answered } else { Outcome::Refused };
        let outcome = outcome.unwrap_or(told);
        completions.push(Completion { tag: flight.tag, outcome, body: flight.body });
        self.under_way_len -= 1;
        while let Some(None) = self.flights.front() {
            self.flights.pop_front();
            self.first_stream += 2;
        }
    }
}
