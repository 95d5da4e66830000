//! Streams of responses, any of which may be encoded piece by piece.
//!
//! tonic encodes each message of a stream into one buffer. As in `piecewise`, a service
//! attaches its stream to the response, and the connection sends that instead of tonic's body.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use etcd_api::{Encode, Encoded};
use futures_util::Stream;
use http::Response;
use http_body::{Body, Frame};
use http2::PAYLOAD_BYTES_MAX;
use parking_lot::Mutex;
use tonic::Status;

use crate::piecewise::{Piecewise, PiecewiseBody, trailers};
use crate::unary::{Reply, put_framed};

/// Length of short messages after which they are passed on, even if more are ready, in bytes.
const BATCH_BYTES: usize = 8 * 1024;

type Source = Pin<Box<dyn Stream<Item = Result<Reply, Status>> + Send>>;

/// A stream of responses. Clones share it.
#[derive(Clone)]
pub struct Replies(Arc<Mutex<Source>>);

impl Replies {
    /// Returns a response with this stream. It ends with its first error.
    pub fn response(
        replies: impl Stream<Item = Result<Reply, Status>> + Send + 'static,
    ) -> tonic::Response<Replies> {
        let replies = Replies(Arc::new(Mutex::new(Box::pin(replies))));
        let mut response = tonic::Response::new(replies.clone());
        response.extensions_mut().insert(replies);
        response
    }

    fn into_body(self) -> tonic::body::Body {
        tonic::body::Body::new(RepliesBody {
            replies: self,
            state: State::Between,
            rest: Bytes::new(),
        })
    }

    fn poll_reply(&self, cx: &mut Context<'_>) -> Poll<Option<Result<Reply, Status>>> {
        self.0.lock().as_mut().poll_next(cx)
    }
}

/// For tests that use tonic's encoding.
impl Stream for Replies {
    type Item = Result<Encoded, Status>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_reply(cx).map_ok(|reply| reply.into_response().into_inner())
    }
}

/// Replaces the body of a response that carries [`Replies`] or a [`Piecewise`].
pub(crate) fn unwrap(mut response: Response<tonic::body::Body>) -> Response<tonic::body::Body> {
    let carried = response.extensions_mut();
    let message = carried.remove().map(Piecewise::into_body);
    match message.or_else(|| carried.remove().map(Replies::into_body)) {
        None => response,
        Some(body) => response.map(|_| body),
    }
}

/// Sends the messages and the trailers.
struct RepliesBody {
    replies: Replies,
    state: State,
    /// What is left of the last batch. The service counts it until it is asked for more.
    rest: Bytes,
}

enum State {
    /// The next message is not known yet.
    Between,
    /// A message is being sent in pieces.
    Within(PiecewiseBody),
    /// Only the trailers with this status are left.
    Ending(Status),
    Ended,
}

impl RepliesBody {
    /// Returns the short messages that are ready, up to a long one or the end.
    fn batch(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let mut batch = Vec::new();
        while batch.len() < BATCH_BYTES
            && matches!(self.state, State::Between)
            && let Poll::Ready(reply) = self.replies.poll_reply(cx)
        {
            match reply.unwrap_or_else(|| Err(Status::ok(""))) {
                Ok(Reply::Whole(message)) => {
                    put_framed(&message, message.encoded_len(), &mut batch);
                }
                Ok(Reply::InPieces(message)) => self.state = State::Within(message.into()),
                Err(status) => self.state = State::Ending(status),
            }
        }
        batch
    }
}

impl Body for RepliesBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let me = self.get_mut();
        loop {
            if !me.rest.is_empty() {
                let piece = me.rest.split_to(me.rest.len().min(PAYLOAD_BYTES_MAX));
                return Poll::Ready(Some(Ok(Frame::data(piece))));
            }
            match &mut me.state {
                State::Between => {
                    me.rest = me.batch(cx).into();
                    if me.rest.is_empty() && matches!(me.state, State::Between) {
                        return Poll::Pending;
                    }
                }
                State::Within(message) => match ready!(message.poll_data(cx)) {
                    Some(Ok(piece)) => me.rest = piece,
                    Some(Err(status)) => me.state = State::Ending(status),
                    None => me.state = State::Between,
                },
                State::Ending(status) => {
                    let last = trailers(status);
                    me.state = State::Ended;
                    return Poll::Ready(Some(last));
                }
                State::Ended => return Poll::Ready(None),
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(self.state, State::Ended)
    }
}
