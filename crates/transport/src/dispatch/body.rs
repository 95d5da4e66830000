//! The body of a response, whose bytes are counted until the socket has taken them.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::Response;
use http_body::{Body, Frame, SizeHint};
use http_body_util::Full;
use tonic::Status;

use super::traced::TracedBody;
use crate::limit::Limit;
use crate::memory::{Charge, Reserving, Use};
use crate::unary::Long;

/// The body of a response.
pub(crate) struct AnswerBody {
    content: Content,
    /// The memory of the call. `None` if it was refused for lack of it.
    call: Option<Charge>,
    /// The memory of a content that exists as a whole before it is asked for.
    whole: Option<Charge>,
    /// What is not encoded yet of a long answer.
    long: Long,
    reserving: Reserving,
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
    pub(crate) fn of_call(
        response: Response<tonic::body::Body>,
        call: Option<Charge>,
    ) -> Response<AnswerBody> {
        AnswerBody::wrap(response.map(Content::Call), call)
    }

    pub(super) fn wrap(response: Response<Content>, call: Option<Charge>) -> Response<AnswerBody> {
        let long = response.extensions().get().copied().unwrap_or_default();
        response.map(|content| {
            let reserving = Reserving::default();
            let mut body = AnswerBody { content, call, whole: None, long, reserving };
            let len = body.size_hint().exact().and_then(|len| usize::try_from(len).ok());
            body.whole =
                len.zip(body.call.as_ref()).map(|(len, it)| it.account().count(Use::Answer, len));
            body
        })
    }
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let AnswerBody { content, call, whole, long, reserving } = self.get_mut();
        let account = call.as_ref().map(Charge::account);
        let mut charge = whole.take();
        if let (Some(account), None) = (account, &charge)
            && !matches!(content, Content::Page(_))
        {
            let kind = if long.len == 0 { Use::Buffer } else { Use::Answer };
            let reserved = ready!(reserving.poll(cx, account, kind, long.len.min(long.at_once)));
            charge = Some(reserved.inspect_err(|_| account.close(Limit::LargestHolder))?);
        }
        let frame = ready!(match content {
            Content::Call(body) => Pin::new(body).poll_frame(cx),
            Content::Traced(body) => Pin::new(body.as_mut()).poll_frame(cx),
            Content::Page(body) => Pin::new(body).poll_frame(cx).map_err(|never| match never {}),
            Content::Empty => Poll::Ready(None),
        });
        let Some(frame) = frame.transpose()? else { return Poll::Ready(None) };
        let (Some(mut charge), Some(len)) = (charge, frame.data_ref().map(Bytes::len)) else {
            return Poll::Ready(Some(Ok(frame)));
        };
        long.len = long.len.saturating_sub(len);
        charge.force(len);
        Poll::Ready(Some(Ok(frame.map_data(|bytes| charge.attach(bytes)))))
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
