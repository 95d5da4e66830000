//! gRPC's health checking protocol.

use std::pin::Pin;
use std::sync::Arc;

use etcd_api::health::health_check_response::ServingStatus;
use etcd_api::health::health_server::Health;
use etcd_api::health::{HealthCheckRequest, HealthCheckResponse};
use member::Handle;
use tokio::sync::watch;
use tokio_stream::wrappers::WatchStream;
use tokio_stream::{Stream, StreamExt};
use tonic::{Request, Response, Status};

use crate::call::{Counted, Method};
use crate::counters::Metrics;

const NAME: &str = "grpc.health.v1.Health";

/// Reports that the server is healthy, unless it is in quarantine. As in etcd, there is one status
/// for all services, under the empty name.
#[derive(Clone, Debug)]
pub(crate) struct HealthService {
    methods: Methods,
    quarantined: watch::Receiver<bool>,
}

impl HealthService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(handle: &Handle, metrics: &Arc<Metrics>) -> HealthService {
        HealthService { methods: Methods::new(metrics), quarantined: handle.quarantined() }
    }
}

fn answer(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

fn of_member(is_quarantined: bool) -> HealthCheckResponse {
    answer(if is_quarantined { ServingStatus::NotServing } else { ServingStatus::Serving })
}

/// The responses of `Watch`: the current status, and each later one.
type Changes = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

#[derive(Clone, Debug)]
struct Methods {
    check: Method,
    watch: Method,
}

impl Methods {
    fn new(metrics: &Arc<Metrics>) -> Methods {
        let method = |name| Method::new(metrics, NAME, name);
        Methods { check: method("Check"), watch: method("Watch") }
    }
}

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = Counted<Changes>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let check = async {
            if request.get_ref().service.is_empty() {
                Ok(of_member(*self.quarantined.borrow()))
            } else {
                Err(Status::not_found("unknown service"))
            }
        };
        self.methods.check.answer(check).await
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let watch = async {
            let changes: Changes = if request.get_ref().service.is_empty() {
                Box::pin(WatchStream::new(self.quarantined.clone()).map(of_member).map(Ok))
            } else {
                // The protocol requires this answer, because a service may be added later.
                let now = tokio_stream::once(Ok(answer(ServingStatus::ServiceUnknown)));
                Box::pin(now.chain(tokio_stream::pending()))
            };
            Ok(changes)
        };
        self.methods.watch.stream(watch).await
    }
}
