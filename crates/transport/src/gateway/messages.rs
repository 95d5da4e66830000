//! The messages in the response of a call, and their JSON.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http_body::Body as _;
use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions};
use tonic::body::Body;
use tonic::{Code, Status};

use super::long::Conversion;
use super::methods::{Method, Shape};
use crate::memory::{Account, Charge, Reserving, UNRESERVED_BYTES_MAX, Use};
use crate::request::{HEAD_BYTES, message_len};
use crate::unary::Long;
use crate::workers::Workers;

/// Fields have the names of `proto/`, and those without a value are left out. Clients rely on that:
/// a keepalive of an expired lease has no `TTL`.
const OPTIONS: SerializeOptions = SerializeOptions::new().use_proto_field_name(true);

/// Maximum length of messages that are converted on the connection's own thread, in bytes.
const SMALL_BYTES_MAX: usize = 64 << 10;

/// Maximum length of the only message of a call that is converted as a whole, in bytes.
const ONE_BYTES_MAX: usize = 256 << 10;

/// The same for a message of a stream. Some clients need each line in one chunk, and this length
/// holds an event with two values of the usual maximum size.
const LINE_BYTES_MAX: usize = 4 << 20;

/// Length of the text after which a piece of a long message ends, in bytes.
const PIECE_BYTES: usize = 32 << 10;

static CONVERTERS: Workers = Workers::new(2);

/// Number of bytes after which reading a message gives way to other tasks.
const TURN_BYTES_MAX: usize = 256 << 10;

/// The next message of a response.
pub(super) enum Message {
    Whole(Bytes),
    /// One with this length in bytes, which [`Messages::poll_piece`] must read.
    Long(usize),
}

/// Reads the messages of a response.
pub(super) struct Messages {
    body: Body,
    /// What was read and is not returned yet.
    read: BytesMut,
    is_ended: bool,
    whole_bytes_max: usize,
    account: Arc<Account>,
    /// Counts a message while it is collected and converted.
    charge: Option<Charge>,
    reserving: Reserving,
    /// The bytes that the next read encodes, if they need a reservation.
    expected: Option<usize>,
}

impl Messages {
    pub(super) fn new(
        response: http::Response<Body>,
        answers: Shape,
        account: Arc<Account>,
    ) -> Messages {
        let whole_bytes_max = match answers {
            Shape::One => ONE_BYTES_MAX,
            Shape::Stream => LINE_BYTES_MAX,
        };
        let read = BytesMut::new();
        let expected = response
            .extensions()
            .get::<Long>()
            .map(|long| if long.len <= whole_bytes_max { long.len } else { long.at_once });
        Messages {
            body: response.into_body(),
            read,
            is_ended: false,
            whole_bytes_max,
            account,
            charge: None,
            reserving: Reserving::default(),
            expected,
        }
    }

    /// Frees the memory of the last message, once it is converted.
    pub(super) fn release(&mut self) {
        if self.charge.take().is_some() || self.read.is_empty() {
            // The buffer may be as large as that message.
            self.read = self.read[..].into();
        }
    }

    /// Waits for the memory of a message of this length, its copy, and its JSON.
    fn poll_room(&mut self, len: usize, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        if UNRESERVED_BYTES_MAX < len && self.charge.is_none() {
            let bytes = 2 * len + len / 2;
            self.charge = Some(ready!(self.reserving.poll(cx, &self.account, Use::Text, bytes))?);
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the next message; the status if the call has failed; `None` if it has succeeded.
    pub(super) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Message, Status>>> {
        let before = self.read.len();
        if let Some(len) = self.expected {
            ready!(self.poll_room(len, cx))?;
        }
        loop {
            if let Some(len) = message_len(&self.read) {
                if self.whole_bytes_max < len {
                    self.read.advance(HEAD_BYTES);
                    return Poll::Ready(Some(Ok(Message::Long(len))));
                }
                ready!(self.poll_room(len, cx))?;
                if len <= self.read.len() - HEAD_BYTES {
                    self.read.advance(HEAD_BYTES);
                    return Poll::Ready(Some(Ok(Message::Whole(self.read.split_to(len).freeze()))));
                }
            }
            if self.is_ended {
                return Poll::Ready(None);
            }
            if before + TURN_BYTES_MAX < self.read.len() {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            ready!(self.poll_read(cx))?;
        }
    }

    pub(super) async fn next(&mut self) -> Option<Result<Message, Status>> {
        std::future::poll_fn(|cx| self.poll_next(cx)).await
    }

    /// Returns the next piece of the JSON of a long message.
    pub(super) fn poll_piece(
        &mut self,
        conversion: &mut Conversion,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Vec<u8>, Status>> {
        while conversion.text.len() < PIECE_BYTES && !conversion.is_done() {
            if conversion.step(&mut self.read)? {
                continue;
            }
            if self.is_ended {
                return Poll::Ready(Err(Status::internal("the call ended within a message")));
            }
            ready!(self.poll_read(cx))?;
        }
        let charge = self.charge.get_or_insert_with(|| self.account.charge(Use::Text));
        charge.force(self.read.capacity().max(PIECE_BYTES));
        Poll::Ready(Ok(std::mem::take(&mut conversion.text)))
    }

    /// Reads the next frame. Fails if the call has failed.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        let status = match frame.map(|frame| frame.map(http_body::Frame::into_data)) {
            Some(Ok(Ok(data))) => {
                self.read.extend_from_slice(&data);
                return Poll::Ready(Ok(()));
            }
            Some(Ok(Err(frame))) => {
                Status::from_header_map(&frame.into_trailers().unwrap_or_default())
            }
            Some(Err(status)) => Some(status),
            None => None,
        };
        self.is_ended = true;
        Poll::Ready(status.filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err))
    }
}

/// Converts a response of `method` to JSON. A long one does not delay the other clients of this
/// thread.
pub(super) async fn to_json(method: &'static Method, message: Bytes) -> Result<Vec<u8>, Status> {
    if message.len() <= SMALL_BYTES_MAX {
        return convert(&method.output, message);
    }
    let converted = CONVERTERS.run(|| convert(&method.output, message)).await;
    converted.map_err(|error| Status::internal(error.to_string()))?
}

pub(super) fn convert(output: &MessageDescriptor, message: Bytes) -> Result<Vec<u8>, Status> {
    let internal = |error: &dyn std::error::Error| Status::internal(error.to_string());
    let message =
        DynamicMessage::decode(output.clone(), message).map_err(|error| internal(&error))?;
    let mut text = Vec::new();
    let mut json = serde_json::Serializer::new(&mut text);
    message.serialize_with_options(&mut json, &OPTIONS).map_err(|error| internal(&error))?;
    Ok(text)
}
