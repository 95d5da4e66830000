//! Counts and times all calls.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use http::HeaderMap;
use tokio_stream::Stream;
use tonic::{Code, Response, Status};

use crate::audit;
use crate::counters::{MethodMetrics, Metrics, RequestKind, Timed};

/// The headers of a call, as tonic or [`transport::UnaryRequest`] has them.
pub trait Metadata: AsRef<HeaderMap> + Sync {}

impl<M: AsRef<HeaderMap> + Sync> Metadata for M {}

/// A method of a service, with its metrics.
#[derive(Clone, Debug)]
pub(crate) struct Method {
    service: &'static str,
    name: &'static str,
    rpc: Arc<MethodMetrics>,
    metrics: Arc<Metrics>,
}

/// A unary call in progress. If the client disconnects, it is dropped.
struct Unary<'m> {
    method: &'m Method,
    begun: Instant,
    is_ended: bool,
}

impl Method {
    /// Creates a method.
    #[must_use]
    pub(crate) fn new(metrics: &Arc<Metrics>, service: &'static str, name: &'static str) -> Method {
        let rpc = metrics.rpc.method(service, name).expect("every method has metrics");
        Method { service, name, rpc: Arc::clone(rpc), metrics: Arc::clone(metrics) }
    }

    /// Serves a unary call.
    ///
    /// # Errors
    ///
    /// If `work` fails.
    pub(crate) async fn answer<T>(
        &self,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<Response<T>, Status> {
        self.rpc.on_start();
        self.rpc.on_received();
        let call = Unary { method: self, begun: Instant::now(), is_ended: false };
        let result = if self.metrics.audit_log {
            Box::pin(audit::log(self.service, self.name, work)).await
        } else {
            work.await
        };
        call.end(&result);
        result.map(Response::new)
    }

    /// Serves a unary call that also counts as a request of a kind.
    ///
    /// # Errors
    ///
    /// If `work` fails.
    pub(crate) async fn answer_kind<T>(
        &self,
        kind: RequestKind,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<Response<T>, Status> {
        self.answer_timed(self.metrics.requests.time(kind, Instant::now()), work).await
    }

    /// Like [`Method::answer_kind`], for a request that is timed already.
    ///
    /// # Errors
    ///
    /// If `work` fails.
    pub(crate) async fn answer_timed<T>(
        &self,
        timed: Timed<'_>,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<Response<T>, Status> {
        let result = self.answer(work).await;
        timed.end(&result);
        result
    }

    /// Serves a call with a stream of responses.
    ///
    /// # Errors
    ///
    /// If `work` fails.
    pub(crate) async fn stream<S>(
        &self,
        work: impl Future<Output = Result<S, Status>>,
    ) -> Result<Response<Counted<S>>, Status> {
        self.rpc.on_start();
        let begun = Instant::now();
        let opened = if self.metrics.audit_log {
            Box::pin(audit::log(self.service, self.name, work)).await
        } else {
            work.await
        };
        match opened {
            Ok(answers) => {
                let call = Some((self.clone(), begun));
                Ok(Response::new(Counted { answers: Box::pin(answers), call }))
            }
            Err(status) => {
                self.on_end(begun, Some(&status));
                Err(status)
            }
        }
    }

    /// Counts a message from the client. [`Method::answer`] does this itself.
    pub(crate) fn on_received(&self) {
        self.rpc.on_received();
    }

    fn on_end(&self, begun: Instant, refusal: Option<&Status>) {
        self.rpc.on_end(refusal.map_or(Code::Ok, Status::code), begun.elapsed());
        if let Some(status) = refusal {
            let (service, name) = (self.service, self.name);
            tracing::debug!(service, method = name, %status, "call refused");
        }
    }
}

impl Unary<'_> {
    fn end<T>(mut self, result: &Result<T, Status>) {
        self.is_ended = true;
        if result.is_ok() {
            self.method.rpc.on_sent();
        }
        self.method.on_end(self.begun, result.as_ref().err());
    }
}

impl Drop for Unary<'_> {
    fn drop(&mut self) {
        if !self.is_ended {
            self.method.on_end(self.begun, Some(&gone()));
        }
    }
}

fn gone() -> Status {
    Status::cancelled("the client has disconnected")
}

/// A stream of responses that counts its messages and its end.
#[derive(Debug)]
pub(crate) struct Counted<S> {
    answers: Pin<Box<S>>,
    /// The method, and the start of the call. `None` once the call has ended.
    call: Option<(Method, Instant)>,
}

impl<S, T> Stream for Counted<S>
where
    S: Stream<Item = Result<T, Status>>,
{
    type Item = Result<T, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let next = std::task::ready!(self.answers.as_mut().poll_next(context));
        let refusal = match &next {
            Some(Ok(_)) => {
                if let Some((method, _)) = &self.call {
                    method.rpc.on_sent();
                }
                return Poll::Ready(next);
            }
            Some(Err(status)) => Some(status),
            None => None,
        };
        if let Some((method, begun)) = self.call.take() {
            method.on_end(begun, refusal);
        }
        Poll::Ready(next)
    }
}

impl<S> Drop for Counted<S> {
    fn drop(&mut self) {
        if let Some((method, begun)) = self.call.take() {
            method.on_end(begun, Some(&gone()));
        }
    }
}
