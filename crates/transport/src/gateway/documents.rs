//! The body of a call, made from the JSON documents that a client sends.

mod fields;
mod forgiven;
mod once;

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{BufMut, Bytes, BytesMut};
use http_body::{Body, Frame};
use prost::Message as _;
use prost_reflect::{DeserializeOptions, DynamicMessage, MessageDescriptor};
use serde::de::IgnoredAny;
use tonic::Status;

use self::once::OnceEach;
use super::methods::{Method, Shape};
use crate::arrival::Arrival;
use crate::memory::Account;
use crate::offload;
use crate::request::HEAD_BYTES;

/// Unknown fields are ignored, as in etcd.
const OPTIONS: DeserializeOptions = DeserializeOptions::new().deny_unknown_fields(false);

/// Maximum length of text that is converted on the connection's own thread, in bytes.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// The first document of a text as a frame, if it is complete, and the text that is left.
type Taken = Result<(Option<Bytes>, BytesMut), Status>;

/// Reads JSON documents, and returns them as frames of gRPC. A method with one request gets the
/// first document, or an empty message if there is none.
pub(super) struct Documents {
    method: &'static Method,
    body: tonic::body::Body,
    arrival: Arrival,
    /// What was read and is not converted yet.
    text: BytesMut,
    /// Maximum length of `text`, in bytes.
    text_max: usize,
    state: State,
    /// Whether `text` was found to have no whole document, and nothing has arrived since.
    is_incomplete: bool,
    /// The conversion of a long text, which another thread has taken.
    taking: Option<Pin<Box<dyn Future<Output = Taken> + Send>>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Reading,
    /// The client's body has ended.
    Read,
    Ended,
}

impl Documents {
    pub(super) fn new(
        method: &'static Method,
        body: tonic::body::Body,
        text_max: usize,
        account: &Arc<Account>,
    ) -> Documents {
        Documents {
            method,
            body,
            arrival: Arrival::new(account),
            text: BytesMut::new(),
            text_max,
            state: State::Reading,
            is_incomplete: false,
            taking: None,
        }
    }

    /// Takes the next complete document, and returns it as a frame.
    fn poll_take(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let (input, may_grow) = (&self.method.input, self.state == State::Reading);
        let taken = if self.taking.is_none() && self.text.len() <= SMALL_BYTES_MAX {
            take(input, std::mem::take(&mut self.text), may_grow)
        } else {
            let text = &mut self.text;
            let taking = self.taking.get_or_insert_with(|| {
                let text = std::mem::take(text);
                Box::pin(offload::run(move || take(input, text, may_grow)))
            });
            let taken = ready!(taking.as_mut().poll(cx));
            self.taking = None;
            taken
        };
        let frame;
        (frame, self.text) = taken?;
        if frame.is_some() || self.text.is_empty() {
            self.arrival.restart();
            self.arrival.on_data(self.text.len())?;
        }
        Poll::Ready(Ok(frame))
    }

    /// Reads more. Returns whether the body has ended.
    fn poll_text(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, Status>> {
        let Poll::Ready(read) = Pin::new(&mut self.body).poll_frame(cx) else {
            let may_be_silent = self.method.requests == Shape::Stream && self.text.is_empty();
            return if may_be_silent {
                Poll::Pending
            } else {
                self.arrival.poll_stalled(cx).map(Err)
            };
        };
        self.is_incomplete = false;
        let Some(read) = read else { return Poll::Ready(Ok(true)) };
        if let Ok(data) = read?.into_data() {
            let len = self.text.len() + data.len();
            if self.text_max < len {
                return Poll::Ready(Err(crate::oversize::too_large(len, self.text_max)));
            }
            self.arrival.on_data(data.len())?;
            self.text.extend_from_slice(&data);
        }
        Poll::Ready(Ok(false))
    }
}

impl Body for Documents {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let me = &mut *self;
        loop {
            // The document of a method with one request is converted only once it is complete.
            let may_take = me.method.requests == Shape::Stream || me.state == State::Read;
            if me.state != State::Ended && may_take && !me.is_incomplete {
                match ready!(me.poll_take(cx)) {
                    Ok(None) => me.is_incomplete = true,
                    Ok(Some(frame)) => {
                        if me.method.requests == Shape::One {
                            me.state = State::Ended;
                        }
                        return Poll::Ready(Some(Ok(Frame::data(frame))));
                    }
                    Err(status) => {
                        me.state = State::Ended;
                        return Poll::Ready(Some(Err(status)));
                    }
                }
            }
            match me.state {
                State::Reading => match ready!(me.poll_text(cx)) {
                    Ok(false) => {}
                    Ok(true) => me.state = State::Read,
                    Err(status) => {
                        me.state = State::Ended;
                        return Poll::Ready(Some(Err(status)));
                    }
                },
                State::Read => {
                    me.state = State::Ended;
                    if me.method.requests == Shape::One {
                        let empty = frame(&me.method.input, b"{}");
                        return Poll::Ready(Some(empty.map(Frame::data)));
                    }
                }
                State::Ended => return Poll::Ready(None),
            }
        }
    }
}

/// Converts the first document of a text. `may_grow` says whether more text can follow.
pub(super) fn take(input: &MessageDescriptor, mut text: BytesMut, may_grow: bool) -> Taken {
    match first_len(&text) {
        Ok(Some(len)) => Ok((Some(frame(input, &text.split_to(len))?), text)),
        Ok(None) => Ok((None, BytesMut::new())),
        Err(error) if error.is_eof() && may_grow => Ok((None, text)),
        Err(error) => Err(malformed(&error)),
    }
}

/// Returns the length of the first document, with the space before it. `None` if there is only
/// space.
fn first_len(text: &[u8]) -> Result<Option<usize>, serde_json::Error> {
    let mut documents = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match documents.next() {
        None => Ok(None),
        Some(document) => document.map(|_| Some(documents.byte_offset())),
    }
}

/// Converts a document to a message with the head that gRPC puts before it.
fn frame(input: &MessageDescriptor, document: &[u8]) -> Result<Bytes, Status> {
    serde_json::from_slice::<OnceEach>(document).map_err(|error| malformed(&error))?;
    let mut frame = vec![0; HEAD_BYTES];
    fields::encode(input, document, &mut frame).map_err(|error| malformed(&error))?;
    let len = u32::try_from(frame.len() - HEAD_BYTES);
    (&mut frame[1..]).put_u32(len.map_err(|_| Status::out_of_range("the document is too long"))?);
    Ok(frame.into())
}

/// Appends the message for a document, which is converted at once.
fn encode_whole(
    input: &MessageDescriptor,
    document: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), serde_json::Error> {
    let mut json = serde_json::Deserializer::from_slice(document);
    let message = DynamicMessage::deserialize_with_options(input.clone(), &mut json, &OPTIONS)
        .or_else(|error| {
            let mut document = serde_json::from_slice(document)?;
            forgiven::rewrite(input, &mut document);
            // The first error has the position in the client's text.
            DynamicMessage::deserialize_with_options(input.clone(), document, &OPTIONS)
                .or(Err(error))
        })?;
    out.reserve(message.encoded_len());
    message.encode(out).expect("a vector grows");
    Ok(())
}

fn malformed(error: &serde_json::Error) -> Status {
    Status::invalid_argument(format!("the body is not the JSON of this request: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_found_one_by_one() {
        assert_eq!(first_len(b" {\"a\":1} {}").unwrap(), Some(8));
        assert_eq!(first_len(b" \n").unwrap(), None);
        assert!(first_len(b"{\"a\":").unwrap_err().is_eof());
        assert!(!first_len(b"key=foo").unwrap_err().is_eof());
    }

    #[test]
    fn fields_have_two_names_and_numbers_are_exact() {
        let range = super::super::methods::find(&http::Method::POST, "/v3/kv/range").unwrap();
        let of = |text: &str| frame(&range.input, text.as_bytes()).map_err(|error| error.code());
        let snake = of(r#"{"key":"Zm8_","range_end":"Zm9w","limit":"9007199254740993"}"#).unwrap();
        let camel =
            of(r#"{"key":"Zm8/","rangeEnd":"Zm9w","limit":9007199254740993,"x":[1]}"#).unwrap();
        assert_eq!(snake, camel);
        assert_eq!(of(r#"{"key":null}"#).unwrap(), of("{}").unwrap());
        let forgiven = of(r#"{"key":"Zm\r\n8/\n","limit":"1e3","revision":2.0}"#).unwrap();
        assert_eq!(forgiven, of(r#"{"key":"Zm8/","limit":1000,"revision":2}"#).unwrap());
        for refused in [
            r#"{"limit":"1.5"}"#,
            r#"{"limit":"9007199254740993.0"}"#,
            r#"{"key":7}"#,
            r#"{"key":"YQ==","key":"Yg=="}"#,
            r#"{"range_end":"YQ==","rangeEnd":"Yg=="}"#,
        ] {
            assert_eq!(of(refused).unwrap_err(), tonic::Code::InvalidArgument, "{refused}");
        }
    }
}
