//! Reads the frames of a client, and those among them that carry requests.

use std::time::Duration;

use bytes::Buf;

use super::{Block, Closing, Connection, Event, Opening, Stream};
use crate::credit;
use crate::error::{Code, Error, ensure};
use crate::frame::{Frame, NUMBER_MAX, PREFACE, StreamId, flag, kind};
use crate::head::{TIMEOUT, parse_timeout};
use crate::hpack::field_size;
use crate::window::Window;

/// What a frame has led to.
pub(super) type Outcome<'i> = Result<Option<Event<'i>>, Error>;

/// Headers of up to this many times their limit are refused. Larger ones end the connection.
const HEADERS_FACTOR: usize = 2;

/// A frame of headers that is not the last one costs credit if it has fewer bytes than this.
const FRAGMENT_BYTES_MIN: usize = 1024;

impl Connection {
    /// Takes frames from the beginning of `input`, until one leads to an event. Returns `None` if
    /// less than a frame is left, which the caller passes again when more has arrived.
    ///
    /// # Errors
    ///
    /// The client has violated the protocol, or floods the server.
    pub fn receive<'i>(&mut self, input: &mut &'i [u8]) -> Result<Option<Event<'i>>, Error> {
        self.next_event(input).inspect_err(|error| self.put_go_away(self.last_served(), *error))
    }

    fn next_event<'i>(&mut self, input: &mut &'i [u8]) -> Outcome<'i> {
        if self.opening == Opening::Preface {
            let fits = input.iter().zip(PREFACE).all(|(found, wanted)| found == wanted);
            ensure(fits, Code::Protocol, "the connection does not begin with HTTP/2's preface")?;
            if input.split_off(..PREFACE.len()).is_none() {
                return Ok(None);
            }
            self.opening = Opening::Settings;
        }
        while let Some(frame) = Frame::take(input)? {
            if let Some(event) = self.on_frame(frame)? {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    fn on_frame<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        if self.opening == Opening::Settings {
            let is_settings = frame.kind == kind::SETTINGS && !frame.has(flag::ACK);
            ensure(is_settings, Code::Protocol, "the first frame has no settings")?;
            self.opening = Opening::Done;
        }
        if let Some((block, bytes)) = self.unfinished.take() {
            let continues = frame.kind == kind::CONTINUATION && frame.stream == block.stream;
            ensure(continues, Code::Protocol, "another frame interrupts headers")?;
            return self.on_fragment(block, bytes, frame.payload, frame.has(flag::END_HEADERS));
        }
        match frame.kind {
            kind::DATA => self.on_data(frame),
            kind::HEADERS => self.on_headers(frame),
            _ => self.on_control(frame),
        }
    }

    fn on_headers<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        let (stream, mut bytes) = (frame.stream, frame.unpadded()?);
        ensure(!stream.0.is_multiple_of(2), Code::Protocol, "a stream has an even number")?;
        let mut depends_on_itself = false;
        if frame.has(flag::PRIORITY) {
            let reason = "a frame is too short for its priority";
            let mut priority =
                bytes.split_off(..5).ok_or(Error { code: Code::FrameSize, reason })?;
            depends_on_itself = priority.get_u32() & NUMBER_MAX == stream.0;
        }
        let block = Block { stream, is_end: frame.has(flag::END_STREAM), depends_on_itself };
        match frame.has(flag::END_HEADERS) {
            true => self.on_block(block, bytes),
            false => self.on_fragment(block, Vec::new(), bytes, false),
        }
    }

    fn on_fragment<'i>(
        &mut self,
        block: Block,
        mut bytes: Vec<u8>,
        fragment: &[u8],
        is_last: bool,
    ) -> Outcome<'i> {
        self.check_header_bytes(bytes.len() + fragment.len())?;
        bytes.extend_from_slice(fragment);
        if is_last {
            return self.on_block(block, &bytes);
        }
        if fragment.len() < FRAGMENT_BYTES_MIN {
            self.credit.spend(credit::ERROR)?;
        }
        self.unfinished = Some((block, bytes));
        Ok(None)
    }

    fn check_header_bytes(&self, bytes: usize) -> Result<(), Error> {
        check_header_bytes(bytes, self.limits.header_bytes_max as usize)
    }

    /// Handles complete headers. They are decoded even if they are not used, because they change
    /// the decoder's table.
    fn on_block<'i>(&mut self, block: Block, bytes: &[u8]) -> Outcome<'i> {
        let (size_max, mut size) = (self.limits.header_bytes_max as usize, 0);
        let mut timeout = None;
        self.decoder.decode(bytes, |name, value| {
            size += field_size(name, value);
            if name == TIMEOUT {
                timeout = parse_timeout(value);
            } else if size <= size_max {
                self.fields.push(name, value);
            }
            check_header_bytes(size, size_max)
        })?;
        self.credit.spend_on_headers(bytes.len(), size)?;
        let outcome = match self.has_begun(block.stream) {
            true => self.on_trailers(block, size <= size_max),
            false => self.on_request(block, size <= size_max, timeout),
        };
        self.fields.clear();
        outcome
    }

    fn on_request<'i>(
        &mut self,
        block: Block,
        fits: bool,
        timeout: Option<Duration>,
    ) -> Outcome<'i> {
        let Block { stream: id, is_end, depends_on_itself } = block;
        self.last = id;
        if let Closing::After(_) = self.closing {
            return self.credit.spend(credit::FRAME).map(|()| None);
        }
        if self.limits.streams_max as usize <= self.streams.len() {
            // A client may begin any number before it knows the limit.
            self.put_reset(id, Code::RefusedStream);
            return self.credit.spend(credit::FRAME).map(|()| None);
        }
        if !fits {
            self.put_headers(id, [(&b":status"[..], &b"431"[..])], true);
            if !is_end {
                self.put_reset(id, Code::NoError);
            }
            return self.credit.spend(credit::ERROR).map(|()| None);
        }
        let Some(head) = self.recent.head(&self.fields).filter(|_| !depends_on_itself) else {
            return self.fail_stream(id, Code::Protocol);
        };
        let mut stream = Stream {
            window: Window::default(),
            send_window: self.first_send_window,
            missing: head.content_length,
            is_receiving: true,
            is_sending: true,
        };
        if let Err(code) = stream.take((0, 0), 0, is_end) {
            return self.fail_stream(id, code);
        }
        self.streams.insert(id, stream);
        Ok(Some(Event::Request { stream: id, head, timeout, is_end }))
    }

    fn on_trailers<'i>(&mut self, block: Block, fits: bool) -> Outcome<'i> {
        let id = block.stream;
        let Some(stream) = self.streams.get_mut(&id) else {
            ensure(self.is_ignored(id), Code::StreamClosed, "headers came for a closed stream")?;
            return self.credit.spend(credit::FRAME).map(|()| None);
        };
        if let Err(code) = stream.take((0, 0), 0, block.is_end) {
            return self.fail_stream(id, code);
        }
        if !block.is_end || block.depends_on_itself || !fits || !self.fields.are_trailers() {
            return self.fail_stream(id, Code::Protocol);
        }
        if !stream.is_sending {
            self.remove(id);
        }
        Ok(Some(Event::Data { stream: id, bytes: &[], is_end: true }))
    }

    fn on_data<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        let (id, bytes, is_end) = (frame.stream, frame.unpadded()?, frame.has(flag::END_STREAM));
        ensure(self.has_begun(id), Code::Protocol, "data came before the headers of its stream")?;
        let len = u32::try_from(frame.payload.len()).expect("a frame is short");
        let size = self.limits.connection_window;
        let fits = self.window.take(len, size);
        ensure(fits, Code::FlowControl, "data exceeds the connection's window")?;
        // If waiting requests could fill it, the others could never be completed.
        self.window.release(len);
        self.window.update(StreamId::CONNECTION, size, &mut self.out);
        let Some(stream) = self.streams.get_mut(&id) else {
            if !self.is_ignored(id) {
                self.put_reset(id, Code::StreamClosed);
            }
            // The rest of a long request arrives after the request was refused.
            let cost = if bytes.len() < FRAGMENT_BYTES_MIN { credit::FRAME } else { 0 };
            return self.credit.spend(cost).map(|()| None);
        };
        if let Err(code) = stream.take((len, self.limits.stream_window), bytes.len(), is_end) {
            return self.fail_stream(id, code);
        }
        if is_end && !stream.is_sending {
            self.remove(id);
        } else if let padding @ 1.. = frame.payload.len() - bytes.len() {
            self.release(id, padding);
        }
        if bytes.is_empty() && !is_end {
            return self.credit.spend(credit::FRAME).map(|()| None);
        }
        Ok(Some(Event::Data { stream: id, bytes, is_end }))
    }

    /// Resets a stream on which the client has made an error.
    pub(super) fn fail_stream<'i>(&mut self, stream: StreamId, code: Code) -> Outcome<'i> {
        self.credit.spend(credit::ERROR)?;
        self.put_reset(stream, code);
        Ok(self.remove(stream).then_some(Event::Reset(stream)))
    }
}

fn check_header_bytes(bytes: usize, bytes_max: usize) -> Result<(), Error> {
    ensure(bytes <= HEADERS_FACTOR * bytes_max, Code::EnhanceYourCalm, "headers are far too long")
}

impl Stream {
    /// Counts a frame with a payload of `len` bytes, of which `data_len` belong to the body. After
    /// an error, the window is unchanged.
    fn take(
        &mut self,
        (len, window): (u32, u32),
        data_len: usize,
        is_end: bool,
    ) -> Result<(), Code> {
        if !self.is_receiving {
            return Err(Code::StreamClosed);
        }
        if let Some(missing) = &mut self.missing {
            let left = missing.checked_sub(data_len as u64).filter(|left| !is_end || *left == 0);
            *missing = left.ok_or(Code::Protocol)?;
        }
        self.is_receiving = !is_end;
        if self.window.take(len, window) { Ok(()) } else { Err(Code::FlowControl) }
    }
}
