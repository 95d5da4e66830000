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

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes, BytesMut};
use etcd_api::{Encode, Encoded};
use http::{HeaderMap, Response};
use http_body::{Body, Frame};
use tonic::Status;

use crate::expiring::Expiring;

/// The pieces of a message.
type Pieces = Box<dyn Iterator<Item = Bytes> + Send>;

/// A message of known length, whose pieces are encoded when they are needed. Clones share the
/// pieces.
#[derive(Clone)]
pub struct Piecewise {
    len: usize,
    pieces: Arc<Expiring<Pieces>>,
}

impl Piecewise {
    /// Creates a message from pieces with a total of `len` bytes.
    #[must_use]
    pub fn new(len: usize, pieces: impl Iterator<Item = Bytes> + Send + 'static) -> Piecewise {
        assert!(u32::try_from(len).is_ok(), "a message of {len} bytes is too long for gRPC");
        Piecewise { len, pieces: Arc::new(Expiring::new(Box::new(pieces))) }
    }

    /// Returns a response with this message.
    #[must_use]
    pub fn into_response(self) -> tonic::Response<Encoded> {
        let mut response = tonic::Response::new(Encoded::new(self.clone()));
        response.extensions_mut().insert(self);
        response
    }
}

/// For callers that use tonic's encoding, such as tests.
impl Encode for Piecewise {
    fn encoded_len(&self) -> usize {
        self.len
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        self.pieces.with(|pieces| pieces.for_each(|piece| buffer.put_slice(&piece)));
    }
}

/// Replaces the body of a response that carries a [`Piecewise`].
pub(crate) fn unwrap(mut response: Response<tonic::body::Body>) -> Response<tonic::body::Body> {
    match response.extensions_mut().remove::<Piecewise>() {
        None => response,
        Some(message) => response.map(|_| {
            tonic::body::Body::new(PiecewiseBody { left: message.len, message, state: State::Head })
        }),
    }
}

/// Sends a message and the trailers of a successful call.
struct PiecewiseBody {
    message: Piecewise,
    /// Total length of the pieces that are not encoded yet, in bytes.
    left: usize,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    Head,
    Pieces,
    Ended,
}

impl PiecewiseBody {
    fn head(&self) -> Frame<Bytes> {
        let mut head = BytesMut::with_capacity(5);
        head.put_u8(0);
        head.put_u32(u32::try_from(self.left).expect("the length was checked"));
        Frame::data(head.freeze())
    }

    fn piece(&mut self) -> Result<Frame<Bytes>, Status> {
        let piece = self.message.pieces.with(|pieces| pieces.next());
        let piece = piece.ok_or_else(|| Status::aborted("the client has stopped reading"))?;
        let piece = piece.expect("the pieces have the announced length");
        let left = self.left.checked_sub(piece.len());
        self.left = left.expect("the pieces have the announced length");
        Ok(Frame::data(piece))
    }
}

impl Body for PiecewiseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Poll::Ready(match self.state {
            State::Head => {
                self.state = State::Pieces;
                Some(Ok(self.head()))
            }
            State::Pieces if self.left > 0 => Some(self.piece()),
            State::Pieces => {
                self.state = State::Ended;
                let mut trailers = HeaderMap::new();
                Some(Status::ok("").add_header(&mut trailers).map(|()| Frame::trailers(trailers)))
            }
            State::Ended => None,
        })
    }

    fn is_end_stream(&self) -> bool {
        matches!(self.state, State::Ended)
    }
}
