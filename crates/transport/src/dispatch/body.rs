//! The body of a response, whose bytes are counted until the socket has taken them.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::Full;
use tonic::Status;

use super::traced::TracedBody;
use crate::memory::Charge;

/// The body of a response.
pub(crate) struct AnswerBody {
    content: Content,
    /// The memory of the call. `None` if it was refused for lack of it.
    call: Option<Charge>,
    /// The memory of a content that exists as a whole before it is asked for.
    whole: Option<Charge>,
}

/// Where the bytes of a response come from.
pub(crate) enum Content {
    /// A gRPC call, or the gateway.
    Call(tonic::body::Body),
    /// A gRPC call with a span.
    Traced(Box<TracedBody>),
    /// A page.
    Page(Full<Bytes>),
    /// Nowhere, because the call is refused. The status is in the headers.
    Empty,
}

impl AnswerBody {
    /// Wraps the body of a gRPC call.
    pub(crate) fn of_call(body: tonic::body::Body, call: Option<Charge>) -> AnswerBody {
        AnswerBody::new(Content::Call(body), call)
    }

    pub(super) fn new(content: Content, call: Option<Charge>) -> AnswerBody {
        let mut body = AnswerBody { content, call, whole: None };
        let len = body.size_hint().exact().and_then(|len| usize::try_from(len).ok());
        body.whole = body.call.as_ref().zip(len).map(|(call, len)| call.account().answer(len));
        body
    }
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let AnswerBody { content, call, whole } = self.get_mut();
        let account = call.as_ref().map(Charge::account);
        if let (Some(account), None) = (account, &whole) {
            ready!(account.poll_room(cx));
        }
        let frame = ready!(match content {
            Content::Call(body) => Pin::new(body).poll_frame(cx),
            Content::Traced(body) => Pin::new(body.as_mut()).poll_frame(cx),
            Content::Page(body) => Pin::new(body).poll_frame(cx).map_err(|never| match never {}),
            Content::Empty => Poll::Ready(None),
        });
        let counted = |bytes: Bytes| match account {
            Some(account) => {
                whole.take().unwrap_or_else(|| account.answer(bytes.len())).attach(bytes)
            }
            None => bytes,
        };
        Poll::Ready(frame.map(|frame| frame.map(|frame| frame.map_data(counted))))
    }

    fn is_end_stream(&self) -> bool {
        match &self.content {
            Content::Call(body) => body.is_end_stream(),
            Content::Traced(body) => body.is_end_stream(),
            Content::Page(body) => body.is_end_stream(),
            Content::Empty => true,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.content {
            Content::Call(body) => body.size_hint(),
            Content::Traced(body) => body.size_hint(),
            Content::Page(body) => body.size_hint(),
            Content::Empty => SizeHint::with_exact(0),
        }
    }
}
