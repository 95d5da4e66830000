//! A gRPC call with a span, which ends with the status of the response.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::{HeaderMap, Response};
use http_body::{Body, Frame, SizeHint};
use tonic::{Code, Status};

use super::body::Content;
use crate::routes::Call;
use crate::spans::CallSpan;
use crate::{oversize, replies};

/// A pending call with its span.
pub(crate) struct TracedCall {
    call: Call,
    /// `None` once there is a response.
    span: Option<CallSpan>,
}

/// The response body of such a call. Its trailers end the span.
pub(crate) struct TracedBody {
    body: tonic::body::Body,
    /// `None` once the span has ended.
    span: Option<CallSpan>,
}

impl TracedCall {
    pub(crate) fn new(call: Call, span: CallSpan) -> TracedCall {
        TracedCall { call, span: Some(span) }
    }

    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Response<Content>> {
        let Ok(mut response) = ready!(self.call.as_mut().poll(cx));
        oversize::reword(response.headers_mut());
        // A response without messages has the status in its headers, and no trailers.
        let status = Status::from_header_map(response.headers());
        let span = self.span.take().expect("no poll after the response");
        Poll::Ready(match status {
            Some(status) => {
                span.end(&status);
                response.map(Content::Call)
            }
            None => replies::unwrap(response)
                .map(|body| Content::Traced(Box::new(TracedBody { body, span: Some(span) }))),
        })
    }
}

impl TracedBody {
    fn end(&mut self, status: &Status) {
        if let Some(span) = self.span.take() {
            span.end(status);
        }
    }

    fn on_trailers(&mut self, trailers: &HeaderMap) {
        match Status::from_header_map(trailers) {
            Some(status) => self.end(&status),
            None => self.end(&Status::new(Code::Unknown, "the call ended without a status")),
        }
    }
}

impl Body for TracedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) => {
                if let Some(trailers) = frame.trailers_ref() {
                    self.on_trailers(trailers);
                }
            }
            Some(Err(status)) => self.end(status),
            None => {}
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
