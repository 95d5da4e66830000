//! Requests that clients have compressed with gzip. Answers are never compressed.

use std::io::Read;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{BufMut, Bytes, BytesMut};
use flate2::bufread::MultiGzDecoder;
use http::{HeaderMap, HeaderName};
use http_body::{Body, Frame};
use tonic::Status;

use crate::memory::Charge;
use crate::offload;
use crate::oversize::too_large;
use crate::request::{HEAD_BYTES, PassedTurn, RequestBody, message_len};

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
    pub(crate) turn: PassedTurn,
}

impl Expanded {
    pub(crate) fn new(body: RequestBody, bytes_max: usize) -> Expanded {
        Expanded {
            body,
            bytes_max,
            read: BytesMut::new(),
            charge: None,
            expansion: None,
            turn: PassedTurn::default(),
        }
    }

    /// Expands a message when it has its turn.
    fn begin(&self, message: Bytes) -> Expansion {
        // gzip ends with the expanded length. If that is wrong, the result is still counted.
        let len = message.last_chunk().map_or(0, |len| u32::from_le_bytes(*len) as usize);
        let (max, len, passed) = (self.bytes_max, len.min(self.bytes_max), self.turn.clone());
        let turn = self.body.turn_for(len);
        Box::pin(async move {
            if let Some(turn) = turn {
                let turn = turn.await?;
                *passed.lock() = Some(turn);
            }
            offload::run(move || expand(&message[HEAD_BYTES..], max)).await
        })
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
                    let message = me.read.split_to(HEAD_BYTES + len).freeze();
                    if message[0] != 1 {
                        return Poll::Ready(Some(Ok(Frame::data(message))));
                    }
                    me.expansion = Some(me.begin(message));
                    continue;
                }
                Some(_) | None => {}
            }
            let frame = ready!(me.body.poll_counted(cx));
            // The turn is given up, because the expanded message waits for one of its own.
            if let Some(held) = me.body.held.take() {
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

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::bufread::GzEncoder;
    use http_body_util::{BodyExt, Full};
    use tonic::body::Body;

    use super::*;
    use crate::memory::Memory;
    use crate::request::{MessageSource, take_held};

    #[tokio::test]
    async fn call_holds_the_memory_of_its_expanded_message_after_the_request_has_ended() {
        let mut message = vec![1; HEAD_BYTES];
        let mut encoder = GzEncoder::new(&[7; 100_000][..], Compression::best());
        let len = encoder.read_to_end(&mut message).unwrap();
        (&mut message[1..]).put_u32(len.try_into().unwrap());
        let account = Memory::new(&::memory::Plan::default()).account();
        let counted = |body, source| RequestBody::new(body, source, "/", account.clone());
        let sent = Body::new(Full::new(Bytes::from(message)));
        let expanded = Expanded::new(counted(sent, MessageSource::Client(None)), 1 << 20);
        let source = MessageSource::Expanded(expanded.turn.clone());
        let read = counted(Body::new(expanded), source).collect().await.unwrap();
        assert_eq!(read.to_bytes().len(), HEAD_BYTES + 100_000);
        assert!(take_held().is_some());
    }
}
