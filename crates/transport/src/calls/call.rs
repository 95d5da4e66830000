//! One request of an HTTP/2 connection, from its head to the end of its response.
//!
//! ```text
//!  Arriving ─► Unary ─► the response fits into the output
//!     │          └───────────┐
//!     ▼                      ▼
//!  Answering ───────────► Sending ─► Draining
//! ```

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Buf, Bytes};
use etcd_api::Encode;
use http::header::CONTENT_TYPE;
use http::{Method, Response};
use http2::{Code, Connection, Head, StreamId};
use tokio::time::Instant;
use tonic::Status;

use super::inflow::{Inflow, inflow};
use super::outflow::{Outflow, Progress, Room};
use super::packing;
use super::ready::CallWaker;
use crate::dispatch::{Answer, AnswerBody, Dispatch, is_grpc};
use crate::limit::Limit;
use crate::memory::{Charge, Span, Use};
use crate::request::{HEAD_BYTES, TINY_BYTES_MAX, message_len};
use crate::unary::{self, Reply, UnaryCall, UnaryId};

/// A request and its response.
pub(super) struct Call {
    pub(super) waker: Arc<CallWaker>,
    /// When the client stops waiting.
    pub(super) deadline: Option<Instant>,
    /// The memory of a unary request that is not tiny.
    request: Option<Charge>,
    head: Arc<Head>,
    state: State,
    /// The body of the request, unless it is a unary call.
    inflow: Option<Inflow>,
}

enum State {
    /// A unary call whose request may still turn out to be one short message.
    Arriving {
        method: UnaryId,
        charge: Charge,
        /// The message with its head.
        message: Option<Bytes>,
    },
    /// A unary call that runs. Only a call that is being polled has no memory.
    Unary(UnaryCall, Option<Charge>),
    /// Any other request that waits for its response.
    Answering(Box<Answer>),
    Sending(Box<Outflow>),
    /// The response is complete, and the request is not.
    Draining {
        _charge: Charge,
    },
}

impl Call {
    /// Begins a call. `None` if memory is short.
    pub(super) fn new(dispatch: &Dispatch, head: Arc<Head>, waker: Arc<CallWaker>) -> Option<Call> {
        let charged = dispatch.charge(&head.uri, &head.headers);
        let (state, inflow) = match (dispatch.unary(&head), charged) {
            (_, Err(Limit::Memory)) => return None,
            (Some(method), Ok(charge)) => (State::Arriving { method, charge, message: None }, None),
            (_, charged) => {
                let (state, inflow) = answering(dispatch, &head, &waker, charged);
                (state, Some(inflow))
            }
        };
        Some(Call { waker, deadline: None, request: None, head, state, inflow })
    }

    pub(super) fn is_arriving(&self) -> bool {
        matches!(self.state, State::Arriving { .. })
    }

    pub(super) fn is_draining(&self) -> bool {
        matches!(self.state, State::Draining { .. })
    }

    /// Returns since when the client has read nothing of the response.
    pub(super) fn unread_since(&self) -> Option<Instant> {
        let State::Sending(outflow) = &self.state else { return None };
        outflow.stalled_since
    }

    /// Ends the response with an error, and closes the stream.
    pub(super) fn abort(&self, connection: &mut Connection, stream: StreamId, status: Status) {
        // Go's client reports `Internal` for trailers in the middle of a message, but
        // `DeadlineExceeded` for a reset after its deadline. Other errors keep their trailers:
        // etcd's client resumes a watch after `Internal`, and not after `Canceled`.
        let is_sending = matches!(self.state, State::Sending(_));
        let is_late = status.code() == tonic::Code::DeadlineExceeded;
        if !is_grpc(&self.head.headers) || (is_sending && is_late) {
            return connection.reset(stream, Code::Cancel);
        }
        let mut head = status.into_http::<()>().into_parts().0;
        if is_sending {
            head.headers.remove(CONTENT_TYPE);
            connection.send_trailers(stream, &head.headers);
        } else {
            connection.send_head(stream, head.status, &head.headers, true);
        }
        connection.reset(stream, Code::NoError);
    }

    /// Takes a part of the request. Returns how many bytes to release.
    pub(super) fn on_data(&mut self, dispatch: &Dispatch, bytes: &[u8], is_end: bool) -> usize {
        let State::Arriving { method, charge, message } = &mut self.state else {
            return self.inflow.as_ref().map_or(0, |inflow| inflow.push(bytes, is_end));
        };
        let is_whole = message.is_none()
            && bytes.first() == Some(&0)
            && message_len(bytes).is_some_and(|len| HEAD_BYTES + len == bytes.len())
            && (bytes.len() <= TINY_BYTES_MAX
                || self
                    .request
                    .insert(dispatch.account.charge(Use::Request))
                    .try_grow(Span::Short, bytes.len())
                    .is_ok());
        if is_whole {
            *message = Some(packing::copy(bytes));
        }
        if !is_whole && (message.is_none() || !bytes.is_empty()) {
            let released = self.leave_to_service(dispatch);
            return released + self.on_data(dispatch, bytes, is_end);
        }
        if let Some(mut message) = message.take_if(|_| is_end) {
            message.advance(HEAD_BYTES);
            let call = dispatch.call_unary(*method, Arc::clone(&self.head), message);
            self.state = State::Unary(call, Some(charge.take()));
        }
        // The bytes are released when the stream closes.
        0
    }

    /// Lets the service read the request itself, if it is still arriving. Returns how many bytes to
    /// release.
    pub(super) fn leave_to_service(&mut self, dispatch: &Dispatch) -> usize {
        let State::Arriving { message, charge, .. } = &mut self.state else { return 0 };
        let arrived = message.take().unwrap_or_default();
        let (state, inflow) = answering(dispatch, &self.head, &self.waker, Ok(charge.take()));
        let released = inflow.push(&arrived, false);
        (self.state, self.inflow, self.request) = (state, Some(inflow), None);
        released
    }

    /// Waits for the rest of a request that is answered, because clients of plain HTTP may take a
    /// reset for a failure. Returns false if the stream must be reset at once.
    pub(super) fn drain(&mut self, dispatch: &Dispatch) -> bool {
        let is_plain = !is_grpc(&self.head.headers);
        let charge =
            is_plain.then(|| dispatch.charge(&self.head.uri, &self.head.headers).ok()).flatten();
        self.inflow = None;
        charge.map(|_charge| self.state = State::Draining { _charge }).is_some()
    }

    /// Lets the call do what it can.
    pub(super) fn poll(
        &mut self,
        connection: &mut Connection,
        stream: StreamId,
        waker: &Waker,
        room: Room,
    ) -> Progress {
        let progress = self.advance(connection, stream, &mut Context::from_waker(waker), room);
        if let Some(read @ 1..) = self.inflow.as_ref().map(Inflow::take_read) {
            connection.release(stream, read);
        }
        if let Some(wanted @ 1..) = self.inflow.as_ref().map(Inflow::take_wanted) {
            connection.expect(stream, wanted);
        }
        progress
    }

    fn advance(
        &mut self,
        connection: &mut Connection,
        stream: StreamId,
        cx: &mut Context<'_>,
        room: Room,
    ) -> Progress {
        let response = match &mut self.state {
            State::Arriving { .. } | State::Draining { .. } => return Progress::Waiting,
            State::Sending(outflow) => return outflow.poll(connection, stream, cx, room),
            State::Unary(call, charge) => {
                let Poll::Ready(result) = call.as_mut().poll(cx) else { return Progress::Waiting };
                match send_at_once(connection, stream, result, charge.take(), room) {
                    Some(response) => response,
                    None => return Progress::Done,
                }
            }
            State::Answering(answer) => match Pin::new(answer.as_mut()).poll(cx) {
                Poll::Ready(Ok(response)) => response,
                Poll::Pending => return Progress::Waiting,
            },
        };
        let wants_body = self.head.method != Method::HEAD;
        let Some(outflow) = Outflow::begin(connection, stream, response, wants_body) else {
            return Progress::Done;
        };
        self.state = State::Sending(Box::new(outflow));
        self.advance(connection, stream, cx, room)
    }
}

/// Passes a request to its service or page.
fn answering(
    dispatch: &Dispatch,
    head: &Head,
    waker: &Arc<CallWaker>,
    charged: Result<Charge, Limit>,
) -> (State, Inflow) {
    let (inflow, body) =
        inflow(Waker::from(Arc::clone(waker)), dispatch.account.charge(Use::Request));
    let mut request = head.request(tonic::body::Body::new(body));
    request.extensions_mut().insert(inflow.1.clone());
    let answer = dispatch.answer_charged(request, charged);
    (State::Answering(Box::new(answer)), inflow)
}

/// Encodes the reply of a unary call straight into the output. Returns it as a response if that is
/// not possible.
fn send_at_once(
    connection: &mut Connection,
    stream: StreamId,
    result: Result<Reply, Status>,
    charge: Option<Charge>,
    room: Room,
) -> Option<Response<AnswerBody>> {
    if let Ok(Reply::Whole(message)) = &result {
        let len = message.encoded_len();
        let write = |out: &mut Vec<u8>| unary::put_framed(message, len, out);
        if room.is_left(connection) && connection.send_call(stream, HEAD_BYTES + len, write) {
            return None;
        }
    }
    Some(AnswerBody::of_call(unary::response(result), charge))
}
