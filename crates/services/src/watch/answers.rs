//! One watch stream of a client: reads requests, and returns responses.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use etcd_api::Refusal;
use etcd_api::etcdserverpb::WatchRequest;
use tokio_stream::Stream as _;
use tonic::{Status, Streaming};
use transport::Reply;

use super::arena::Key;
use super::hub::Stream;
use super::outgoing::{Form, Outgoing};
use super::shard::Shard;
use crate::authentication::Sender;
use crate::call::Method;

/// Number of requests that are read before the resulting responses are sent.
const REQUESTS_MAX: usize = 64;

/// Capacity above which an empty queue is freed, in messages.
const SPARE_LEN_MAX: usize = 64;

type Opening = Pin<Box<dyn Future<Output = Result<Reply, Status>> + Send>>;

/// The responses of one stream. Requests are read only while the client accepts responses, so a
/// slow client cannot create more work.
pub(crate) struct Answers {
    shard: Arc<Shard>,
    stream: Key<Stream>,
    /// `None` once the client has closed its side. It still receives changes.
    requests: Option<Streaming<WatchRequest>>,
    /// Messages that were taken from the hub and not sent yet.
    taken: VecDeque<Outgoing>,
    /// A long message that waits for memory and for its first values.
    opening: Option<Opening>,
    method: Method,
    is_ended: bool,
}

impl Answers {
    pub(super) fn open(
        shard: &Arc<Shard>,
        sender: Sender,
        requests: Streaming<WatchRequest>,
        method: Method,
    ) -> Result<Answers, Refusal> {
        let stream = shard.open_for(sender)?;
        Ok(Answers {
            shard: Arc::clone(shard),
            stream,
            requests: Some(requests),
            taken: VecDeque::new(),
            opening: None,
            method,
            is_ended: false,
        })
    }

    /// Reads requests. Ready only if that fails.
    fn poll_requests(&mut self, context: &mut Context<'_>) -> Poll<Status> {
        for _ in 0..REQUESTS_MAX {
            let Some(requests) = &mut self.requests else { return Poll::Pending };
            match ready!(Pin::new(requests).poll_next(context)) {
                None => self.requests = None,
                Some(Ok(WatchRequest { request_union })) => {
                    self.method.on_received();
                    // Unknown requests are ignored, as in etcd.
                    if let Some(request) = request_union {
                        self.shard.on_request(self.stream, &request);
                    }
                }
                Some(Err(status)) => return Poll::Ready(status),
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }

    fn poll_reply(&mut self, context: &mut Context<'_>) -> Poll<Result<Reply, Status>> {
        if let Some(opening) = &mut self.opening {
            let reply = ready!(opening.as_mut().poll(context));
            self.opening = None;
            return Poll::Ready(reply);
        }
        if self.taken.is_empty() {
            if let Poll::Ready(status) = self.poll_requests(context) {
                return Poll::Ready(Err(status));
            }
            if self.taken.capacity() > SPARE_LEN_MAX {
                self.taken = VecDeque::new();
            }
            ready!(self.shard.poll_take(self.stream, &mut self.taken, context))?;
        }
        let outgoing = self.taken.pop_front().expect("the hub returned at least one message");
        match outgoing.into_form() {
            Form::Whole(whole) => Poll::Ready(Ok(whole.into_reply())),
            Form::InPieces(pieces) => {
                self.opening = Some(Box::pin(pieces.answer(self.shard.handle().clone())));
                self.poll_reply(context)
            }
        }
    }
}

impl tokio_stream::Stream for Answers {
    type Item = Result<Reply, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_ended {
            return Poll::Ready(None);
        }
        let reply = ready!(self.poll_reply(context));
        self.is_ended = reply.is_err();
        Poll::Ready(Some(reply))
    }
}

impl Drop for Answers {
    fn drop(&mut self) {
        self.shard.close(self.stream);
    }
}
