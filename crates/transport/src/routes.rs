//! Routes gRPC calls to services by name.

use std::convert::Infallible;
use std::sync::Arc;

use http::{Request, Response};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::server::NamedService;
use tower_service::Service;

use crate::request::RequestBody;
use crate::unary::{Reply, UnaryCall, UnaryId, UnaryRequest};

/// The pending response of a service.
pub(crate) type Call = BoxFuture<Response<Body>, Infallible>;

/// The services of one shard, by name.
#[derive(Default)]
pub struct Routes {
    services: Vec<(&'static str, Box<dyn Answers>)>,
    /// Methods by path.
    unary: Vec<(&'static str, UnaryMethod)>,
}

type UnaryMethod = Box<dyn Fn(UnaryRequest) -> UnaryCall + Send + Sync>;

/// A service of any type.
trait Answers: Send + Sync {
    fn answer(&self, request: Request<RequestBody>) -> Call;
}

impl<S> Answers for S
where
    S: Service<
            Request<RequestBody>,
            Response = Response<Body>,
            Error = Infallible,
            Future = BoxFuture<Response<Body>, Infallible>,
        > + Clone
        + Send
        + Sync,
{
    fn answer(&self, request: Request<RequestBody>) -> Call {
        // Generated services are always ready, and cheap to clone (an `Arc`).
        self.clone().call(request)
    }
}

impl Routes {
    /// Creates routes without services.
    #[must_use]
    pub fn new() -> Routes {
        Routes::default()
    }

    /// Adds a service that tonic has generated.
    #[must_use]
    pub fn add_service<S>(mut self, service: S) -> Routes
    where
        S: Service<
                Request<RequestBody>,
                Response = Response<Body>,
                Error = Infallible,
                Future = BoxFuture<Response<Body>, Infallible>,
            > + NamedService
            + Clone
            + Send
            + Sync
            + 'static,
    {
        let name = S::NAME;
        assert!(self.find(name).is_none(), "service {name} was added twice");
        self.services.push((name, Box::new(service)));
        self
    }

    /// Adds a faster form of the unary method at `path`, which must answer like the service's.
    #[must_use]
    pub fn add_unary<S, F>(
        mut self,
        path: &'static str,
        service: &Arc<S>,
        method: impl Fn(Arc<S>, UnaryRequest) -> F + Send + Sync + 'static,
    ) -> Routes
    where
        S: Send + Sync + 'static,
        F: Future<Output = Result<Reply, Status>> + Send + 'static,
    {
        let service = Arc::clone(service);
        let call = move |request| Box::pin(method(Arc::clone(&service), request)) as UnaryCall;
        self.unary.push((path, Box::new(call)));
        self
    }

    pub(crate) fn find_unary(&self, path: &str) -> Option<UnaryId> {
        self.unary.iter().position(|(known, _)| *known == path).map(UnaryId)
    }

    pub(crate) fn call_unary(&self, UnaryId(at): UnaryId, request: UnaryRequest) -> UnaryCall {
        self.unary[at].1(request)
    }

    fn find(&self, name: &str) -> Option<&dyn Answers> {
        let (_, service) = self.services.iter().find(|(known, _)| *known == name)?;
        Some(service.as_ref())
    }

    /// Calls the service in the path `/service/method`.
    pub fn answer(&self, request: Request<RequestBody>) -> Result<Call, Status> {
        let path = request.uri().path();
        let Some((name, _method)) = path.strip_prefix('/').and_then(|path| path.rsplit_once('/'))
        else {
            return Err(Status::unimplemented(format!("malformed method name: {path:?}")));
        };
        match self.find(name) {
            Some(service) => Ok(service.answer(request)),
            None => Err(Status::unimplemented(format!("unknown service {name}"))),
        }
    }
}
