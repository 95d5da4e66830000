//! Unary calls that a service answers without tonic.
//!
//! For each call, tonic builds maps of headers and trailers, and copies both messages. A method
//! that is called very often is therefore added to the [`Routes`](crate::Routes) a second time.
//! That form gets the requests that are uncompressed, arrive in one frame and are not traced.

use std::pin::Pin;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use etcd_api::{Encode, Encoded};
use futures_util::{StreamExt, stream};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use http2::Head;
use tonic::Status;
use tonic::body::Body;

use crate::memory::UNRESERVED_BYTES_MAX;
use crate::peer::Peer;
use crate::piecewise::{PIECE_BYTES_MAX, Piecewise};
use crate::request::HEAD_BYTES;

/// A unary call whose message has arrived.
#[derive(Debug)]
pub struct UnaryRequest {
    pub(crate) head: Arc<Head>,
    /// The client.
    pub peer: Arc<Peer>,
    /// The message, which is not decoded.
    pub message: Bytes,
}

/// The response of a unary call.
pub enum Reply {
    /// A message that is encoded at once.
    Whole(Encoded),
    /// A message that is encoded while the client reads.
    InPieces(Piecewise),
}

/// Marks a response that waits for memory before it is encoded. Lengths are in bytes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Long {
    pub(crate) len: usize,
    /// How much of it is encoded at a time.
    pub(crate) at_once: usize,
}

/// Lets each message of a stream wait for about this many bytes of memory, like a piece of a long
/// answer.
#[must_use]
pub fn paced_stream<S>(mut response: tonic::Response<S>, at_once: usize) -> tonic::Response<S> {
    response.extensions_mut().insert(Long { len: usize::MAX, at_once });
    response
}

/// A unary call that runs.
pub(crate) type UnaryCall = Pin<Box<dyn Future<Output = Result<Reply, Status>> + Send>>;

/// The number of a unary method among the routes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnaryId(pub(crate) usize);

impl AsRef<HeaderMap> for UnaryRequest {
    /// Returns the headers, which are gRPC's metadata.
    fn as_ref(&self) -> &HeaderMap {
        &self.head.headers
    }
}

impl Reply {
    /// Returns the response for tonic.
    #[must_use]
    pub fn into_response(self) -> tonic::Response<Encoded> {
        let long = self.long();
        let mut response = match self {
            Reply::Whole(message) => tonic::Response::new(message),
            Reply::InPieces(message) => message.into_response(),
        };
        long.into_iter().for_each(|long| _ = response.extensions_mut().insert(long));
        response
    }

    fn long(&self) -> Option<Long> {
        let (len, at_once) = match self {
            Reply::Whole(message) => (message.encoded_len(), usize::MAX),
            Reply::InPieces(message) => (message.encoded_len(), PIECE_BYTES_MAX),
        };
        (UNRESERVED_BYTES_MAX < len).then_some(Long { len, at_once: at_once.min(len) })
    }
}

/// Makes a response of tonic wait for room before it is encoded, if it is long.
#[must_use]
pub fn paced<M: prost::Message>(mut response: tonic::Response<M>) -> tonic::Response<M> {
    let len = response.get_ref().encoded_len();
    if UNRESERVED_BYTES_MAX < len {
        response.extensions_mut().insert(Long { len, at_once: len });
    }
    response
}

/// Appends a message of `len` bytes with its head.
pub(crate) fn put_framed(message: &Encoded, len: usize, out: &mut Vec<u8>) {
    out.reserve(HEAD_BYTES + len);
    out.put_u8(0);
    out.put_u32(u32::try_from(len).expect("a long message is sent in pieces"));
    message.encode(out);
}

/// Returns a message with its head.
pub(crate) fn framed(message: &Encoded) -> Bytes {
    let mut bytes = Vec::new();
    put_framed(message, message.encoded_len(), &mut bytes);
    bytes.into()
}

/// Returns the result of a unary call as a response. Its message is encoded when it is asked for.
pub(crate) fn response(result: Result<Reply, Status>) -> Response<Body> {
    let long = result.as_ref().ok().and_then(Reply::long);
    let body = match result {
        Err(status) => return status.into_http(),
        Ok(Reply::InPieces(message)) => message.into_body(),
        Ok(Reply::Whole(message)) => {
            let trailers = [(Status::GRPC_STATUS, HeaderValue::from_static("0"))];
            let frames = stream::iter([Some(message), None]).map(move |message| match message {
                Some(message) => Frame::data(framed(&message)),
                None => Frame::trailers(trailers.iter().cloned().collect()),
            });
            Body::new(StreamBody::new(frames.map(Ok::<_, Status>)))
        }
    };
    let mut response = Response::new(body);
    long.into_iter().for_each(|long| _ = response.extensions_mut().insert(long));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}
