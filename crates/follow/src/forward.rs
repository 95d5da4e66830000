//! Passing clients' writes on to the source, so that clients can move to this cluster before it is
//! promoted.
//!
//! A client is answered only when this cluster has its write too, so that it reads what it wrote.
//! During a promotion, the source refuses writes because of its alarm. A refused write was not
//! executed, so it waits, and is executed here once this cluster is promoted.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use etcd_api::Refusal;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::{self as api, ResponseHeader};
use member::refused;
use replica::Published;
use store::FollowChange;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Response, Status};
use transport::channel::Channel;

use crate::Mirror;
use crate::source::SourceClient;

/// Time limit for a write, also if it waits for a promotion.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Pause before a write that the source refused during a promotion is tried again.
const PAUSE: Duration = Duration::from_millis(10);

impl Mirror {
    /// Returns whether clients' writes are passed on now. Users are not known at the source, so
    /// this needs authentication to be off.
    #[must_use]
    pub fn forwards(&self, published: &Published) -> bool {
        self.config.forwards_writes && published.follow.is_active() && !published.auth.is_enabled()
    }

    /// Has the source execute a call that may write. Returns `None` if this cluster was promoted
    /// meanwhile and has to execute it.
    ///
    /// # Errors
    ///
    /// Those of the source. Also if it cannot be reached, or this cluster does not catch up in
    /// time.
    pub async fn forward<T, C>(&self, call: impl Fn(Upstream) -> C) -> Result<Option<T>, Status>
    where
        T: Answer,
        C: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + TIMEOUT;
        while !self.is_promoted() {
            let source = self.connected().await?;
            let answer = timeout_at(deadline, call(Upstream(source))).await;
            match answer.map_err(|_| Refusal::Timeout)? {
                Ok(answer) => {
                    let mut answer = answer.into_inner();
                    if let Some(header) = answer.header() {
                        self.catch_up(header.revision, deadline).await?;
                        let identity = self.handle.identity();
                        (header.cluster_id, header.member_id) =
                            (identity.cluster_id, identity.member_id);
                    }
                    return Ok(Some(answer));
                }
                Err(status) if status.message() == Refusal::Corrupt.text() => {
                    if deadline <= Instant::now() {
                        return Err(Refusal::Timeout.into());
                    }
                    sleep(PAUSE).await;
                }
                Err(status) => {
                    // The connection may be broken.
                    *self.forwarding.lock() = None;
                    return Err(status);
                }
            }
        }
        Ok(None)
    }

    /// Takes over a lease that a client was granted, so that it is known here at once.
    ///
    /// # Errors
    ///
    /// If this cluster cannot commit.
    pub async fn take_lease(&self, id: i64, ttl: i64) -> Result<(), Status> {
        let leases = FollowChange::Leases { granted: vec![(id, ttl)], gone: Vec::new() };
        // If this cluster was promoted meanwhile, it has taken over all leases.
        let _known = self.propose(leases).await.map_err(refused)?;
        Ok(())
    }

    /// Renews a lease. Returns its time to live, 0 if it does not exist, and `None` if this cluster
    /// has to renew it.
    ///
    /// # Errors
    ///
    /// If the source cannot be reached.
    pub async fn renew(&self, id: i64) -> Result<Option<i64>, Status> {
        if self.is_promoted() {
            return Ok(None);
        }
        let source = self.connected().await?;
        let request = tokio_stream::once(api::LeaseKeepAliveRequest { id });
        let mut answers = source.lease().lease_keep_alive(request).await?.into_inner();
        let answer = timeout_at(Instant::now() + TIMEOUT, answers.message()).await;
        let answer = answer.map_err(|_| Refusal::Timeout)??;
        Ok(Some(answer.map_or(0, |answer| answer.ttl)))
    }

    /// Waits until this cluster has everything that the source has acknowledged.
    ///
    /// # Errors
    ///
    /// If the source cannot be reached, or this cluster does not catch up in time.
    pub async fn read_like_source(&self) -> Result<(), Status> {
        if self.is_promoted() {
            return Ok(());
        }
        let source = self.connected().await?;
        let revision = source.revision().await.map_err(|error| unreachable_source(&error))?.1;
        let revision = i64::try_from(revision).unwrap_or(i64::MAX);
        self.catch_up(revision, Instant::now() + TIMEOUT).await
    }

    async fn catch_up(&self, revision: i64, deadline: Instant) -> Result<(), Status> {
        let revision = u64::try_from(revision).unwrap_or(0);
        let mut changes = self.handle.changes();
        while self.handle.published().view.revision().0 < revision {
            let changed = timeout_at(deadline, changes.changed()).await;
            changed
                .map_err(|_| Refusal::TimeoutWaitingForApplied)?
                .map_err(|_| Refusal::Stopped)?;
        }
        Ok(())
    }

    async fn connected(&self) -> Result<Arc<SourceClient>, Status> {
        let connected = self.forwarding.lock().clone();
        if let Some(source) = connected {
            return Ok(source);
        }
        let source = SourceClient::connect(&self.config, 0).await;
        let source = Arc::new(source.map_err(|error| unreachable_source(&error))?);
        *self.forwarding.lock() = Some(Arc::clone(&source));
        Ok(source)
    }
}

/// An answer with a header.
pub trait Answer {
    /// Returns the header.
    fn header(&mut self) -> &mut Option<ResponseHeader>;
}

macro_rules! answers {
    ($($answer:ident),+ $(,)?) => {
        $(impl Answer for api::$answer {
            fn header(&mut self) -> &mut Option<ResponseHeader> {
                &mut self.header
            }
        })+
    };
}

answers!(
    PutResponse,
    DeleteRangeResponse,
    TxnResponse,
    CompactionResponse,
    LeaseGrantResponse,
    LeaseRevokeResponse,
    LeaseTimeToLiveResponse,
);

/// A connection for one call of a client.
#[derive(Debug)]
pub struct Upstream(Arc<SourceClient>);

impl Upstream {
    /// Returns a client for keys.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        self.0.kv()
    }

    /// Returns a client for leases.
    #[must_use]
    pub fn lease(&self) -> LeaseClient<Channel> {
        self.0.lease()
    }
}

fn unreachable_source(error: &anyhow::Error) -> Status {
    Status::unavailable(format!("holdfast: the followed cluster does not answer: {error:#}"))
}
