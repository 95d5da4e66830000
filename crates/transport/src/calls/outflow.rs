//! The body of a response, on its way from a service to the connection.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf, Bytes};
use http::Response;
use http::header::CONTENT_LENGTH;
use http_body::Body;
use http2::{Code, Connection, StreamId};

use crate::dispatch::AnswerBody;

/// Number of unsent bytes from which on bodies wait. Otherwise the responses for a client that does
/// not read would fill the memory.
const OUTPUT_BYTES_MAX: usize = 64 << 10;

/// Number of bytes after which a body gives way to the others of its connection.
const SHARE_BYTES: usize = 32 << 10;

/// A body that is being sent.
pub(super) struct Outflow {
    body: AnswerBody,
    /// What is left of its last piece.
    piece: Bytes,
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

/// Returns whether there is room for more responses.
pub(super) fn has_room(connection: &mut Connection) -> bool {
    connection.output().len() < OUTPUT_BYTES_MAX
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
        (!is_end).then(|| Outflow { body, piece: Bytes::new() })
    }

    /// Sends a share of the body.
    pub(super) fn poll(
        &mut self,
        connection: &mut Connection,
        stream: StreamId,
        cx: &mut Context<'_>,
    ) -> Progress {
        let mut left = SHARE_BYTES;
        loop {
            if self.piece.is_empty() {
                if let Some(progress) = self.next_piece(connection, stream, cx) {
                    return progress;
                }
                continue;
            }
            if left == 0 || !has_room(connection) {
                return Progress::Blocked;
            }
            let len = self.piece.len().min(left);
            let is_end = len == self.piece.len() && self.body.is_end_stream();
            let sent = connection.send_data(stream, &self.piece[..len], is_end);
            self.piece.advance(sent);
            left -= sent;
            if sent < len {
                let is_open = connection.has_stream_window(stream);
                return if is_open { Progress::Blocked } else { Progress::Waiting };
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
            Some(Err(_)) => connection.reset(stream, Code::Internal),
            None => _ = connection.send_data(stream, &[], true),
        }
        Some(Progress::Done)
    }
}
