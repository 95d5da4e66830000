//! Locks: the client whose key is the oldest has the lock.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use etcd_api::v3lockpb as api;
use etcd_api::v3lockpb::lock_server::Lock;
use member::refused;
use store::{Command, DeleteRange};
use tonic::{Request, Response, Status};

use crate::admission::Admission;
use crate::call::Method;
use crate::counters::Metrics;
use crate::queue::{Queues, plain};
use crate::watch::WatchService;

const NAME: &str = "v3lockpb.Lock";

/// Grants locks, one client at a time.
#[derive(Clone)]
pub(crate) struct LockService {
    queues: Queues,
    lock: Method,
    unlock: Method,
}

impl LockService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(
        admission: Admission,
        watch: WatchService,
        metrics: &Arc<Metrics>,
    ) -> LockService {
        let method = |name| Method::new(metrics, NAME, name);
        let queues = Queues::new(admission, watch);
        LockService { queues, lock: method("Lock"), unlock: method("Unlock") }
    }

    async fn wait(queues: Queues, request: api::LockRequest) -> Result<api::LockResponse, Status> {
        let api::LockRequest { name, lease } = request;
        let place = queues.enter(&name, lease, Bytes::new()).await?;
        let Some(published) = place.wait(&name).await? else {
            return Err(Status::unknown("mutex: session is expired"));
        };
        let header = Some(queues.admission.header(&published).message());
        Ok(api::LockResponse { header, key: place.keep() })
    }

    async fn release(
        queues: Queues,
        request: api::UnlockRequest,
    ) -> Result<api::UnlockResponse, Status> {
        let delete = DeleteRange { key: request.key, ..DeleteRange::default() };
        store::check_delete_range(&delete).map_err(refused)?;
        let done = queues.propose(Command::DeleteRange(delete)).await?;
        let header = Some(queues.admission.header_of(&done).message());
        done.applied.result.map_err(refused)?;
        Ok(api::UnlockResponse { header })
    }
}

#[tonic::async_trait]
impl Lock for LockService {
    async fn lock(
        &self,
        request: Request<api::LockRequest>,
    ) -> Result<Response<api::LockResponse>, Status> {
        self.lock
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::wait(queues, request.into_inner()).await.map_err(plain)
            })
            .await
    }

    async fn unlock(
        &self,
        request: Request<api::UnlockRequest>,
    ) -> Result<Response<api::UnlockResponse>, Status> {
        self.unlock
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::release(queues, request.into_inner()).await.map_err(plain)
            })
            .await
    }
}

impl fmt::Debug for LockService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LockService").finish_non_exhaustive()
    }
}
