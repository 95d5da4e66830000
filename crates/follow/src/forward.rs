//! Passes clients' calls on to the source, and turns failures into etcd's errors.

use std::sync::Arc;

use client::Channel;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::{self as api, ResponseHeader};
use follow_core::{CallError, Error, Repeat, Rights};
use member::refused;
use replica::Published;
use tonic::{Code, Response, Status};

use crate::Mirror;
use crate::feed::failure;
use crate::source::SourceClient;

/// Returns whether a cluster that is to follow has nothing of its source yet.
#[must_use]
pub fn awaits_first_copy(published: &Published) -> bool {
    follow_core::awaits_first_copy(&published.view, &published.auth, &published.follow)
}

impl Mirror {
    /// Returns whether clients' writes are passed on now.
    #[must_use]
    pub fn forwards(&self, published: &Published) -> bool {
        self.follower.world().config.forwards_writes
            && follow_core::forwards(&published.auth, &published.follow)
    }

    /// Has the source execute a call, and waits until this cluster has what it wrote. Returns
    /// `None` if this cluster was promoted meanwhile and has to execute it.
    ///
    /// # Errors
    ///
    /// Those of the source. Also if it cannot be reached, or this cluster does not catch up in
    /// time.
    pub async fn forward<T, C>(
        &self,
        repeat: Repeat,
        call: impl Fn(Upstream) -> C,
    ) -> Result<Option<T>, Status>
    where
        T: Answer,
        C: Future<Output = Result<Response<T>, Status>>,
    {
        let call = |source, rights| sorted(call(Upstream(source, rights)));
        let answer = self.follower.forward(repeat, call).await.map_err(status_of)?;
        let Some(mut answer) = answer.transpose()?.map(Response::into_inner) else {
            return Ok(None);
        };
        if let Some(header) = answer.header() {
            let revision = u64::try_from(header.revision).unwrap_or(0);
            self.follower.catch_up(revision).await.map_err(status_of)?;
            let identity = self.handle().identity();
            (header.cluster_id, header.member_id) = (identity.cluster_id, identity.member_id);
        }
        Ok(Some(answer))
    }

    /// Takes over a lease that a client was granted, so that it is known here at once.
    ///
    /// # Errors
    ///
    /// If this cluster cannot commit.
    pub async fn take_lease(&self, id: i64, ttl: i64) -> Result<(), Status> {
        self.follower.take_lease(id, ttl).await.map_err(status_of)
    }

    /// Renews a lease. Returns its time to live, 0 if it does not exist, and `None` if this cluster
    /// has to renew it.
    ///
    /// # Errors
    ///
    /// If the source cannot be reached.
    pub async fn renew(&self, id: i64) -> Result<Option<i64>, Status> {
        let renew = |source: Arc<SourceClient>, rights| {
            sorted(async move {
                let request = tokio_stream::once(api::LeaseKeepAliveRequest { id });
                let mut answers =
                    source.lease(rights).lease_keep_alive(request).await?.into_inner();
                // An end without an answer must not tell the client that its lease is gone.
                let answer = answers.message().await?.ok_or(Refusal::Stopped)?;
                Ok(answer.ttl)
            })
        };
        self.follower.forward(Repeat::Allowed, renew).await.map_err(status_of)?.transpose()
    }

    /// Waits until this cluster has everything that the source has acknowledged.
    ///
    /// # Errors
    ///
    /// If the source cannot be reached, or this cluster does not catch up in time.
    pub async fn read_like_source(&self) -> Result<(), Status> {
        self.follower.read_like_source().await.map_err(status_of)
    }
}

/// Tells the source's verdict on a request, which is the inner result, from a failure of the
/// source.
async fn sorted<T>(
    call: impl Future<Output = Result<T, Status>>,
) -> Result<Result<T, Status>, CallError> {
    let verdicts = [
        Code::InvalidArgument,
        Code::NotFound,
        Code::OutOfRange,
        Code::FailedPrecondition,
        Code::ResourceExhausted,
    ];
    match call.await {
        Ok(answer) => Ok(Ok(answer)),
        Err(status) => {
            let failure = failure(status.clone());
            let is_verdict =
                matches!(failure, CallError::Failed(_)) && verdicts.contains(&status.code());
            if is_verdict { Ok(Err(status)) } else { Err(failure) }
        }
    }
}

fn status_of(error: Error) -> Status {
    match error {
        Error::Source { cause: CallError::Denied(_), .. } => Refusal::UserNameEmpty.into(),
        Error::Source { cause: CallError::Timeout, .. } => Refusal::Timeout.into(),
        Error::Member(why) => refused(why),
        Error::Behind(_) => Refusal::TimeoutWaitingForApplied.into(),
        Error::Source { .. } | Error::Rejected(_) | Error::Diverged(_) | Error::NotNow(_) => {
            Status::unavailable(format!("holdfast: the followed cluster does not answer: {error}"))
        }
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
pub struct Upstream(Arc<SourceClient>, Rights);

impl Upstream {
    /// Returns a client for keys.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        self.0.kv(self.1)
    }

    /// Returns a client for leases.
    #[must_use]
    pub fn lease(&self) -> LeaseClient<Channel> {
        self.0.lease(self.1)
    }
}
