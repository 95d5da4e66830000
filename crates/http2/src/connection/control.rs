//! The frames that control a connection: settings, windows, resets, pings, and its shutdown.

use bytes::{Buf, BufMut};

use super::receive::Outcome;
use super::{Closing, Connection, Event};
use crate::credit;
use crate::error::{Code, Error, ensure};
use crate::frame::{self, Frame, NUMBER_MAX, StreamId, flag, kind, setting};

/// The payload of a ping that checks whether the client is there.
const KEEPALIVE: &[u8] = b"are you?";

/// The payload of the ping after the announcement of a shutdown.
const SHUTDOWN: &[u8] = b"shutdown";

const NO_ERROR: Error = Error { code: Code::NoError, reason: "" };

/// An update of a window costs credit if it grants fewer bytes than this.
const INCREMENT_MIN: u32 = 1024;

const WINDOW_MAX: i64 = NUMBER_MAX as i64;

impl Connection {
    /// Sends a ping, which the client must answer.
    pub fn ping(&mut self) {
        frame::put(&mut self.out, kind::PING, 0, StreamId::CONNECTION, KEEPALIVE);
    }

    /// Asks the client to begin no more requests. Those that it has sent already are served.
    pub fn close(&mut self) {
        if self.closing == Closing::No {
            self.closing = Closing::Announced;
            self.put_go_away(StreamId(NUMBER_MAX), NO_ERROR);
            frame::put(&mut self.out, kind::PING, 0, StreamId::CONNECTION, SHUTDOWN);
        }
    }

    /// Returns whether [`Connection::close`] has taken effect, so that no more requests will come.
    pub fn is_closed(&self) -> bool {
        match self.closing {
            Closing::No => false,
            Closing::Announced => !self.is_opened(),
            Closing::After(_) => true,
        }
    }

    /// Returns the last stream that may have been processed.
    pub(super) fn last_served(&self) -> StreamId {
        if let Closing::After(last) = self.closing { last } else { self.last }
    }

    pub(super) fn put_go_away(&mut self, last: StreamId, error: Error) {
        let len = 8 + error.reason.len();
        frame::put_head(&mut self.out, len, kind::GOAWAY, 0, StreamId::CONNECTION);
        self.out.put_u32(last.0);
        self.out.put_u32(error.code as u32);
        self.out.extend_from_slice(error.reason.as_bytes());
    }

    /// Handles a frame that is not a part of a request.
    pub(super) fn on_control<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        if frame.kind == kind::WINDOW_UPDATE {
            return self.on_window_update(frame);
        }
        self.credit.spend(credit::FRAME)?;
        let is_in_place = match frame.kind {
            kind::SETTINGS | kind::PING | kind::GOAWAY => frame.stream == StreamId::CONNECTION,
            kind::PRIORITY => frame.stream != StreamId::CONNECTION,
            kind::RST_STREAM => self.has_begun(frame.stream),
            kind::PUSH_PROMISE | kind::CONTINUATION => false,
            _ => true,
        };
        ensure(is_in_place, Code::Protocol, "a frame is not allowed on its stream")?;
        match frame.kind {
            kind::SETTINGS => return self.on_settings(frame),
            kind::RST_STREAM => {
                frame.exactly(4)?;
                return Ok(self.remove(frame.stream).then_some(Event::Reset(frame.stream)));
            }
            kind::PING => self.on_ping(frame.exactly(8)?, frame.has(flag::ACK)),
            kind::PRIORITY => {
                let parent = frame.exactly(5)?.get_u32() & NUMBER_MAX;
                ensure(parent != frame.stream.0, Code::Protocol, "a stream depends on itself")?;
            }
            // The client still wants the responses to its requests, and then disconnects.
            kind::GOAWAY => ensure(8 <= frame.payload.len(), Code::FrameSize, "GOAWAY is short")?,
            _ => {}
        }
        Ok(None)
    }

    fn on_ping(&mut self, payload: &[u8], is_answer: bool) {
        if !is_answer {
            frame::put(&mut self.out, kind::PING, flag::ACK, StreamId::CONNECTION, payload);
        } else if payload == SHUTDOWN && self.closing == Closing::Announced {
            self.closing = Closing::After(self.last);
            self.put_go_away(self.last, NO_ERROR);
        }
    }

    fn on_settings<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        if frame.has(flag::ACK) {
            return frame.exactly(0).map(|_| None);
        }
        self.credit.spend(credit::SETTINGS)?;
        let is_whole = frame.payload.len().is_multiple_of(6);
        ensure(is_whole, Code::FrameSize, "settings have the wrong length")?;
        let mut window = self.first_send_window;
        for mut entry in frame.payload.chunks_exact(6) {
            match (entry.get_u16(), entry.get_u32()) {
                (setting::HEADER_TABLE_SIZE, bytes) => self.encoder.limit(bytes as usize),
                (setting::INITIAL_WINDOW_SIZE, bytes) => {
                    window = bytes.into();
                    check_window(window)?;
                }
                (setting::ENABLE_PUSH, 2..)
                | (setting::MAX_FRAME_SIZE, ..0x4000 | 0x100_0000..) => {
                    return Err(Error { code: Code::Protocol, reason: "a setting is invalid" });
                }
                _ => {}
            }
        }
        let growth = window - std::mem::replace(&mut self.first_send_window, window);
        for stream in self.streams.values_mut() {
            stream.send_window += growth;
            check_window(stream.send_window)?;
        }
        frame::put(&mut self.out, kind::SETTINGS, flag::ACK, StreamId::CONNECTION, &[]);
        Ok((0 < growth).then_some(Event::Windows))
    }

    fn on_window_update<'i>(&mut self, frame: Frame<'i>) -> Outcome<'i> {
        let (id, increment) = (frame.stream, frame.exactly(4)?.get_u32() & NUMBER_MAX);
        if increment < INCREMENT_MIN {
            self.credit.spend(credit::FRAME)?;
        }
        if id == StreamId::CONNECTION {
            ensure(increment != 0, Code::Protocol, "a window grows by nothing")?;
            self.send_window += i64::from(increment);
            return check_window(self.send_window).map(|()| None);
        }
        ensure(self.has_begun(id), Code::Protocol, "a window grows before its stream begins")?;
        let Some(stream) = self.streams.get_mut(&id) else {
            return self.credit.spend(credit::FRAME).map(|()| None);
        };
        let was_shut = stream.send_window <= 0;
        stream.send_window += i64::from(increment);
        match (increment, check_window(stream.send_window)) {
            (0, _) => self.fail_stream(id, Code::Protocol),
            (_, Err(error)) => self.fail_stream(id, error.code),
            (_, Ok(())) => Ok(was_shut.then_some(Event::Window(id))),
        }
    }
}

fn check_window(bytes: i64) -> Result<(), Error> {
    ensure(bytes <= WINDOW_MAX, Code::FlowControl, "a window is larger than 2 GiB")
}
