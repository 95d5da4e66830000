//! The body of a response, on its way from a service to the connection.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf, Bytes};
use http::Response;
use http::header::CONTENT_LENGTH;
use http_body::Body;
use http2::{Code, Connection, StreamId};
use tokio::time::Instant;

use crate::dispatch::AnswerBody;

/// Number of unsent bytes from which on bodies wait. Otherwise the responses for a client that does
/// not read would fill the memory. After half as many, a body gives way to the others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Room(usize);

impl Room {
    pub(crate) const USUAL: Room = Room(64 << 10);
    /// While many connections have unsent bytes.
    pub(crate) const SMALL: Room = Room(8 << 10);

    /// Returns whether there is room for more responses.
    pub(super) fn is_left(self, connection: &mut Connection) -> bool {
        connection.output().len() < self.0
    }
}

/// A body that is being sent.
pub(super) struct Outflow {
    body: AnswerBody,
    /// What is left of its last piece.
    piece: Bytes,
    /// Since when the window of its stream has let nothing pass.
    pub(super) stalled_since: Option<Instant>,
}

/// How far a response has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// It waits for its service, or for the window of its stream.
    Waiting,
    /// It has more to send as soon as the connection can.
    Blocked,
    /// It is complete.
    Done,
}

impl Outflow {
    /// Sends the head of a response. Returns its body, if it has one and that is wanted.
    pub(super) fn begin(
        connection: &mut Connection,
        stream: StreamId,
        response: Response<AnswerBody>,
        wants_body: bool,
    ) -> Option<Outflow> {
        let (mut head, body) = response.into_parts();
        if let Some(len @ 1..) = body.size_hint().exact() {
            head.headers.entry(CONTENT_LENGTH).or_insert(len.into());
        }
        let is_end = !wants_body || body.is_end_stream();
        connection.send_head(stream, head.status, &head.headers, is_end);
        (!is_end).then(|| Outflow { body, piece: Bytes::new(), stalled_since: None })
    }

    /// Sends a share of the body.
    pub(super) fn poll(
        &mut self,
        connection: &mut Connection,
        stream: StreamId,
        cx: &mut Context<'_>,
        room: Room,
    ) -> Progress {
        let mut left = room.0 / 2;
        loop {
            // Trailers need no window, and a blocked call continues only with one.
            let may_end = self.piece.is_empty() && !connection.has_window();
            if !may_end && (left == 0 || !room.is_left(connection)) {
                return Progress::Blocked;
            }
            if self.piece.is_empty() {
                if let Some(progress) = self.next_piece(connection, stream, cx) {
                    return progress;
                }
                continue;
            }
            let len = self.piece.len().min(left);
            let is_end = len == self.piece.len() && self.body.is_end_stream();
            let sent = connection.send_data(stream, &self.piece[..len], is_end);
            self.piece.advance(sent);
            left -= sent;
            self.stalled_since.take_if(|_| 0 < sent);
            if sent < len && connection.has_stream_window(stream) {
                return Progress::Blocked;
            }
            if sent < len {
                self.stalled_since.get_or_insert_with(Instant::now);
                return Progress::Waiting;
            }
            if is_end {
                return Progress::Done;
            }
        }
    }

    /// Takes the next piece from the body. Returns `None` if there was one.
    fn next_piece(
        &mut self,
        connection: &mut Connection,
        stream: StreamId,
        cx: &mut Context<'_>,
    ) -> Option<Progress> {
        // The memory of the last piece counts until it is dropped.
        self.piece = Bytes::new();
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
            return Some(Progress::Waiting);
        };
        match frame.map(|frame| frame.map(http_body::Frame::into_data)) {
            Some(Ok(Ok(piece))) => {
                self.piece = piece;
                return None;
            }
            Some(Ok(Err(trailers))) => {
                connection.send_trailers(stream, &trailers.into_trailers().unwrap_or_default());
            }
            // Clients of gRPC turn this code into the same status.
            Some(Err(status)) if status.code() == tonic::Code::ResourceExhausted => {
                connection.reset(stream, Code::EnhanceYourCalm);
            }
            Some(Err(_)) => connection.reset(stream, Code::Internal),
            None => _ = connection.send_data(stream, &[], true),
        }
        Some(Progress::Done)
    }
}
