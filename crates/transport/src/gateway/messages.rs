//! The messages in the response of a call, and their JSON.

use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http_body::Body as _;
use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions};
use tonic::body::Body;
use tonic::{Code, Status};

use super::methods::Method;
use crate::memory::{Account, Charge};
use crate::queue::Queue;
use crate::request::{HEAD_BYTES, message_len};

/// Fields have the names of `proto/`, and those without a value are left out. Clients rely on that:
/// a keepalive of an expired lease has no `TTL`.
const OPTIONS: SerializeOptions = SerializeOptions::new().use_proto_field_name(true);

/// Maximum length of messages that are converted on the connection's own thread, in bytes.
const SMALL_BYTES_MAX: usize = 64 << 10;

/// Memory for the conversion of all long messages, in bytes.
const MEMORY_BYTES: usize = 256 << 20;

static CONVERSIONS: LazyLock<Queue> = LazyLock::new(|| Queue::new(MEMORY_BYTES));

/// Number of bytes after which reading a message gives way to other tasks.
const TURN_BYTES_MAX: usize = 256 << 10;

/// Reads the messages of a response.
pub(super) struct Messages {
    body: Body,
    /// What was read and is not returned yet.
    read: BytesMut,
    is_ended: bool,
    /// Counts a single message while it is collected and converted. `None` for a stream, whose
    /// lines are made only when there is room for them.
    account: Option<Arc<Account>>,
    charge: Option<Charge>,
}

impl Messages {
    pub(super) fn new(body: Body, account: Option<Arc<Account>>) -> Messages {
        Messages { body, read: BytesMut::new(), is_ended: false, account, charge: None }
    }

    /// Returns the next message; the status if the call has failed; `None` if it has succeeded.
    pub(super) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Status>>> {
        let before = self.read.len();
        if let (0, Some(account)) = (before, &self.account) {
            ready!(account.poll_room(cx));
        }
        loop {
            if let Some(len) = message_len(&self.read) {
                if let Some(account) = &self.account {
                    self.charge.get_or_insert_with(|| account.answer(len));
                }
                if len <= self.read.len() - HEAD_BYTES {
                    self.read.advance(HEAD_BYTES);
                    return Poll::Ready(Some(Ok(self.read.split_to(len).freeze())));
                }
            }
            if self.is_ended {
                return Poll::Ready(None);
            }
            if before + TURN_BYTES_MAX < self.read.len() {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(cx)) else {
                self.is_ended = true;
                continue;
            };
            let status = match frame.map(http_body::Frame::into_data) {
                Ok(Ok(data)) => {
                    self.read.extend_from_slice(&data);
                    continue;
                }
                Ok(Err(frame)) => {
                    let trailers = frame.into_trailers().unwrap_or_default();
                    Status::from_header_map(&trailers)
                }
                Err(status) => Some(status),
            };
            self.is_ended = true;
            if let Some(status) = status.filter(|status| status.code() != Code::Ok) {
                return Poll::Ready(Some(Err(status)));
            }
        }
    }

    pub(super) async fn next(&mut self) -> Option<Result<Bytes, Status>> {
        std::future::poll_fn(|cx| self.poll_next(cx)).await
    }
}

/// Converts a response of `method` to JSON. A long one does not delay the other clients of this
/// thread.
pub(super) async fn to_json(method: &'static Method, message: Bytes) -> Result<Vec<u8>, Status> {
    if message.len() <= SMALL_BYTES_MAX {
        return convert(&method.output, message);
    }
    let turn = CONVERSIONS.wait(message.len()).await?;
    let converted = tokio::task::spawn_blocking(|| convert(&method.output, message)).await;
    drop(turn);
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
