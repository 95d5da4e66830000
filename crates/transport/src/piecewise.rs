//! Responses that are encoded piece by piece while their clients read them.
//!
//! tonic encodes a message into one buffer, which for a whole store takes seconds and gigabytes. A
//! service with a large response attaches a [`Piecewise`] to it, and the connection sends that
//! instead of tonic's body:
//!
//! ```text
//! DATA   0 (u8), length of the message (u32)      the length is known before the first piece
//! DATA   piece                                    each encoded when the client has room for it
//! …
//! HEADERS   grpc-status: 0
//! ```
//!
//! If a piece cannot be made, the trailers with the error follow at once.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{BufMut, Bytes, BytesMut};
use etcd_api::{Encode, Encoded};
use futures_util::Stream;
use http::HeaderMap;
use http_body::{Body, Frame};
use tonic::Status;

use crate::expiring::Expiring;

/// A longer piece is passed on in parts, in bytes. It is a value, whose memory its service counts.
pub(crate) const PIECE_BYTES_MAX: usize = 48 << 10;

/// The pieces of a message.
type Pieces = Pin<Box<dyn Stream<Item = Result<Bytes, Status>> + Send>>;

/// A message of known length, whose pieces are encoded when they are needed. Clones share the
/// pieces.
#[derive(Clone)]
pub struct Piecewise {
    len: usize,
    pieces: Arc<Expiring<Pieces>>,
}

impl Piecewise {
    /// Creates a message from pieces with a total of `len` bytes. They are dropped when `end` is
    /// ready, and the response fails.
    #[must_use]
    pub fn new(
        len: usize,
        pieces: impl Stream<Item = Result<Bytes, Status>> + Send + 'static,
        end: impl Future<Output = ()> + Send + 'static,
    ) -> Piecewise {
        assert!(u32::try_from(len).is_ok(), "a message of {len} bytes is too long for gRPC");
        Piecewise { len, pieces: Arc::new(Expiring::new(Box::pin(pieces), end)) }
    }

    /// Creates a message from pieces that hold no view of the store, and so need no timer.
    #[must_use]
    pub fn of_encoded(
        len: usize,
        pieces: impl Iterator<Item = Bytes> + Send + 'static,
    ) -> Piecewise {
        let pieces = Box::pin(futures_util::stream::iter(pieces.map(Ok)));
        Piecewise { len, pieces: Arc::new(Expiring::never(pieces)) }
    }

    /// Returns a response with this message.
    #[must_use]
    pub fn into_response(self) -> tonic::Response<Encoded> {
        let mut response = tonic::Response::new(Encoded::new(self.clone()));
        response.extensions_mut().insert(self);
        response
    }

    /// Returns the body of a response with this message.
    pub(crate) fn into_body(self) -> tonic::body::Body {
        tonic::body::Body::new(PiecewiseBody::from(self))
    }

    fn poll_piece(&self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        self.pieces.poll_next(cx, |pieces, cx| pieces.as_mut().poll_next(cx))
    }
}

/// For tests that use tonic's encoding. It cannot wait, so all pieces must be ready.
impl Encode for Piecewise {
    fn encoded_len(&self) -> usize {
        self.len
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        let mut cx = Context::from_waker(Waker::noop());
        while let Poll::Ready(Some(Ok(piece))) = self.poll_piece(&mut cx) {
            buffer.put_slice(&piece);
        }
    }
}

/// Sends a message and the trailers.
pub(crate) struct PiecewiseBody {
    message: Piecewise,
    /// Total length of the pieces that are not encoded yet, in bytes.
    left: usize,
    state: State,
    /// What is left of the last piece.
    rest: Bytes,
}

#[derive(Clone, Copy)]
enum State {
    Head,
    Pieces,
    Ended,
}

impl From<Piecewise> for PiecewiseBody {
    fn from(message: Piecewise) -> PiecewiseBody {
        PiecewiseBody { left: message.len, message, state: State::Head, rest: Bytes::new() }
    }
}

/// Returns the trailers of a call that ends with this status.
pub(crate) fn trailers(status: &Status) -> Result<Frame<Bytes>, Status> {
    let mut trailers = HeaderMap::new();
    status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
}

impl PiecewiseBody {
    fn head(&self) -> Bytes {
        let mut head = BytesMut::with_capacity(5);
        head.put_u8(0);
        head.put_u32(u32::try_from(self.left).expect("the length was checked"));
        head.freeze()
    }

    /// Returns the head of the message, then its pieces.
    pub(crate) fn poll_data(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Status>>> {
        Poll::Ready(match self.state {
            State::Head => {
                self.state = State::Pieces;
                Some(Ok(self.head()))
            }
            State::Pieces if self.left > 0 => {
                if self.rest.is_empty() {
                    let piece = ready!(self.message.poll_piece(cx)?);
                    self.rest = piece.expect("the pieces have the announced length");
                }
                let piece = self.rest.split_to(self.rest.len().min(PIECE_BYTES_MAX));
                let left = self.left.checked_sub(piece.len());
                self.left = left.expect("the pieces have the announced length");
                Some(Ok(piece))
            }
            State::Pieces | State::Ended => None,
        })
    }
}

impl Body for PiecewiseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.is_end_stream() {
            return Poll::Ready(None);
        }
        let piece = ready!(self.poll_data(cx)).unwrap_or_else(|| Err(Status::ok("")));
        Poll::Ready(Some(piece.map(Frame::data).or_else(|status| {
            self.state = State::Ended;
            trailers(&status)
        })))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self.state, State::Ended)
    }
}
