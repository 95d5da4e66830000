//! Requests that clients have compressed with gzip. Answers are never compressed.

use std::io::Read;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{BufMut, Bytes, BytesMut};
use flate2::bufread::MultiGzDecoder;
use http::{HeaderMap, HeaderName};
use http_body::{Body, Frame};
use tonic::Status;

use crate::elsewhere;
use crate::memory::Charge;
use crate::oversize::too_large;
use crate::request::{HEAD_BYTES, RequestBody, message_len, take_held};

static ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

/// Returns whether a call names any compression.
pub(crate) fn may_be_compressed(headers: &HeaderMap) -> bool {
    headers.get(&ENCODING).is_some_and(|name| name != "identity")
}

/// Returns whether a call's messages may be compressed with gzip, and removes the header that says
/// so.
pub(crate) fn take_encoding(headers: &mut HeaderMap) -> bool {
    headers.get(&ENCODING).is_some_and(|name| name == "gzip") && headers.remove(&ENCODING).is_some()
}

type Expansion = Pin<Box<dyn Future<Output = Result<Bytes, Status>> + Send>>;

/// The messages of a request, expanded.
pub(crate) struct Expanded {
    body: RequestBody,
    /// Maximum length of a message in both forms, in bytes.
    bytes_max: usize,
    read: BytesMut,
    /// The memory of the last complete message.
    charge: Option<Charge>,
    expansion: Option<Expansion>,
}

impl Expanded {
    pub(crate) fn new(body: RequestBody, bytes_max: usize) -> Expanded {
        Expanded { body, bytes_max, read: BytesMut::new(), charge: None, expansion: None }
    }
}

impl Body for Expanded {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let me = self.get_mut();
        loop {
            if let Some(expansion) = &mut me.expansion {
                let message = ready!(expansion.as_mut().poll(cx));
                (me.expansion, me.charge) = (None, None);
                return Poll::Ready(Some(message.map(Frame::data)));
            }
            match message_len(&me.read) {
                Some(len) if me.bytes_max < len => {
                    return Poll::Ready(Some(Err(too_large(len, me.bytes_max))));
                }
                Some(len) if HEAD_BYTES + len <= me.read.len() => {
                    let (message, max) =
                        (me.read.split_to(HEAD_BYTES + len).freeze(), me.bytes_max);
                    if message[0] != 1 {
                        return Poll::Ready(Some(Ok(Frame::data(message))));
                    }
                    let work = move || expand(&message[HEAD_BYTES..], max);
                    me.expansion = Some(Box::pin(elsewhere::run(work)));
                    continue;
                }
                Some(_) | None => {}
            }
            let frame = ready!(Pin::new(&mut me.body).poll_frame(cx));
            // The turn is given up, because the expanded message waits for one of its own.
            if let Some(held) = take_held() {
                me.charge = Some(held.charge);
            }
            match frame.transpose()?.map(Frame::into_data) {
                Some(Ok(data)) => me.read.extend_from_slice(&data),
                Some(Err(trailers)) => return Poll::Ready(Some(Ok(trailers))),
                None if me.read.is_empty() => return Poll::Ready(None),
                None => return Poll::Ready(Some(Err(Status::internal("unexpected EOF")))),
            }
        }
    }
}

/// Returns a message with its head. The errors have the codes and texts of gRPC for Go.
pub(crate) fn expand(compressed: &[u8], bytes_max: usize) -> Result<Bytes, Status> {
    let mut message = vec![0; HEAD_BYTES];
    MultiGzDecoder::new(compressed).take(bytes_max as u64 + 1).read_to_end(&mut message).map_err(
        |error| {
            Status::internal(format!("grpc: failed to decompress the received message: {error}"))
        },
    )?;
    let len = message.len() - HEAD_BYTES;
    let len = u32::try_from(len).ok().filter(|_| len <= bytes_max).ok_or_else(|| {
        Status::resource_exhausted(format!(
            "grpc: received message after decompression larger than max {bytes_max}"
        ))
    })?;
    (&mut message[1..HEAD_BYTES]).put_u32(len);
    Ok(message.into())
}
