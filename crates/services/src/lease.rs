//! The service for leases.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use etcd_api::etcdserverpb::lease_server::Lease;
use etcd_api::{Refusal, etcdserverpb as api};
use follow::{Repeat, Upstream};
use member::{random, refused};
use replica::Unavailable;
use store::{Access, Caller, Command, LeaseKeys, LeaseTable, Response as Executed};
use tokio_stream::{Stream, StreamExt};
use tonic::{Request, Response, Status, Streaming};
use transport::{Account, Use, Workers, paced};

use crate::admission::{Admission, Learner, WhileServing, unexpected};
use crate::answer::ListMemory;
use crate::authentication::Sender;
use crate::call::{Counted, Method};
use crate::counters::{Metrics, RequestKind};

/// Lists leases and their keys.
static WORKER: Workers = Workers::new(1);

/// Memory of a lease while all are listed, in bytes.
const LISTED_BYTES: usize = 40;

const NAME: &str = "etcdserverpb.Lease";

/// Grants leases and keeps them alive.
#[derive(Clone, Debug)]
pub(crate) struct LeaseService {
    admission: Admission,
    /// The minimum time to live, in seconds. It is long enough for a lease to survive an election.
    ttl_min: i64,
    methods: Methods,
}

impl LeaseService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(admission: Admission, metrics: &Arc<Metrics>) -> LeaseService {
        let ttl_min = ttl_min(admission.handle().identity().election_timeout);
        LeaseService { admission, ttl_min, methods: Methods::new(metrics) }
    }

    async fn grant(
        &self,
        request: Request<api::LeaseGrantRequest>,
    ) -> Result<api::LeaseGrantResponse, Status> {
        let sender = Sender::of(&request);
        let published = self.admission.admit(request.metadata(), Learner::Refuses).await?;
        self.admission.check_identity(&published, &sender)?;
        let request = request.into_inner();
        if let Some(mirror) = self.admission.forwarder() {
            let call = |source: Upstream| async move { source.lease().lease_grant(request).await };
            if let Some(granted) = mirror.forward(Repeat::Never, call).await? {
                mirror.take_lease(granted.id, granted.ttl).await?;
                return Ok(granted);
            }
        }
        let id = if request.id == 0 { random_id() } else { request.id };
        let ttl = request.ttl.max(self.ttl_min);
        let done = self.admission.propose(&sender, Command::LeaseGrant { id, ttl }).await?;
        let header = Some(self.admission.header_of(&done).message());
        let Executed::LeaseGrant { ttl } = done.applied.result.map_err(refused)? else {
            unexpected()
        };
        Ok(api::LeaseGrantResponse { header, id, ttl, error: String::new() })
    }

    async fn revoke(
        &self,
        request: Request<api::LeaseRevokeRequest>,
    ) -> Result<api::LeaseRevokeResponse, Status> {
        let sender = Sender::of(&request);
        self.admission.admit(request.metadata(), Learner::Refuses).await?;
        let request = request.into_inner();
        if let Some(mirror) = self.admission.forwarder() {
            let call = |source: Upstream| async move { source.lease().lease_revoke(request).await };
            if let Some(revoked) = mirror.forward(Repeat::Never, call).await? {
                return Ok(revoked);
            }
        }
        let id = request.id;
        let done = self.admission.propose(&sender, Command::LeaseRevoke { id }).await?;
        let header = Some(self.admission.header_of(&done).message());
        done.applied.result.map_err(refused)?;
        Ok(api::LeaseRevokeResponse { header })
    }

    async fn keep_alive(
        &self,
        request: Request<Streaming<api::LeaseKeepAliveRequest>>,
    ) -> Result<WhileServing<KeptAlive>, Status> {
        let metadata = request.metadata().clone();
        let sender = Sender::of(&request);
        let published = self.admission.admit(&metadata, Learner::Refuses).await?;
        let sender = self.admission.authenticator().prove(&published.auth, sender);
        self.admission.note_sender(&published.auth, &sender);
        drop(published);
        let method = self.methods.keep_alive.clone();
        let admission = self.admission.clone();
        let answers = request.into_inner().then(move |request| {
            method.on_received();
            let (admission, sender) = (admission.clone(), sender.clone());
            async move { renew(&admission, &sender, request?.id).await }
        });
        Ok(self.admission.while_serving(&metadata, Box::pin(answers)))
    }

    async fn time_to_live(
        &self,
        request: Request<api::LeaseTimeToLiveRequest>,
    ) -> Result<api::LeaseTimeToLiveResponse, Status> {
        let sender = Sender::of(&request);
        let published = self.admission.admit(request.metadata(), Learner::Refuses).await?;
        self.admission.check_identity(&published, &sender)?;
        drop(published);
        let request = request.into_inner();
        if let Some(mirror) = self.admission.forwarder() {
            let call =
                |source: Upstream| async move { source.lease().lease_time_to_live(request).await };
            if let Some(answer) = mirror.forward(Repeat::Allowed, call).await? {
                return Ok(answer);
            }
        }
        let api::LeaseTimeToLiveRequest { id, keys } = request;
        let ttl = self.admission.handle().lease_time_to_live(id).await;
        let ttl = ttl.map_err(|why| unanswered(&self.admission, why))?;
        let published = self.admission.handle().published();
        let header = Some(self.admission.header(&published).message());
        let Some(granted_ttl) = ttl.granted else {
            let keys = Vec::new();
            return Ok(api::LeaseTimeToLiveResponse { header, id, ttl: -1, granted_ttl: 0, keys });
        };
        let keys = if keys {
            let keys = self.admission.handle().lease_keys(id).await.map_err(refused)?;
            check_keys(&self.admission, &sender, Access::Read, &keys)?;
            copy_keys(keys).await?
        } else {
            Vec::new()
        };
        Ok(api::LeaseTimeToLiveResponse { header, id, ttl: ttl.remaining, granted_ttl, keys })
    }

    async fn list(
        &self,
        request: Request<api::LeaseLeasesRequest>,
    ) -> Result<api::LeaseLeasesResponse, Status> {
        let sender = Sender::of(&request);
        self.admission.admit(request.metadata(), Learner::Refuses).await?;
        let published = self.admission.own_state().await?;
        self.admission.check_identity(&published, &sender)?;
        let header = Some(self.admission.header(&published).message());
        let handle = self.admission.handle();
        let reserved = ListMemory::reserve(handle.status().leases_len * LISTED_BYTES).await?;
        let (leases, order) = handle.leases().await.map_err(refused)?;
        let attached = match may_be_limited(&self.admission, &sender)? {
            true => Some(handle.attached().await.map_err(refused)?),
            false => None,
        };
        let auth = handle.published().auth.clone();
        let caller = self.admission.caller(&auth, &sender)?;
        let work = move || {
            let (_reserved, caller) = (reserved, caller.as_ref().map(Caller::as_ref));
            let mut keys = attached.iter().flat_map(|all| leases.iter().map(|it| all.share(it.id)));
            let checked = keys.try_for_each(|keys| auth.check_lease(caller, Access::Read, &keys));
            checked.map(|()| listed(&leases, &order)).map_err(refused)
        };
        let leases = WORKER.run(work).await.map_err(|_| Refusal::Stopped)??;
        Ok(api::LeaseLeasesResponse { header, leases })
    }
}

/// Copies the keys of a lease once there is memory. There may be a million.
async fn copy_keys(keys: LeaseKeys) -> Result<Vec<Bytes>, Status> {
    let measured = WORKER.run(move || (keys.iter().map(<[u8]>::len).sum::<usize>(), keys));
    let (len, keys) = measured.await.map_err(|_| Refusal::Stopped)?;
    let bytes = len + keys.iter().len() * size_of::<Bytes>();
    let memory = Account::current().reserve(Use::Values, bytes).await?;
    let copied = WORKER.run(move || {
        let mut bytes = Vec::with_capacity(len);
        keys.iter().for_each(|key| bytes.extend_from_slice(key));
        let mut rest = memory.attach(bytes.into());
        keys.iter().map(|key| rest.split_to(key.len())).collect()
    });
    Ok(copied.await.map_err(|_| Refusal::Stopped)?)
}

/// Checks that a client may read or write all keys of a lease.
fn check_keys(
    admission: &Admission,
    sender: &Sender,
    access: Access,
    keys: &LeaseKeys,
) -> Result<(), Status> {
    let auth = &admission.handle().published().auth;
    let caller = admission.caller(auth, sender)?;
    auth.check_lease(caller.as_ref().map(Caller::as_ref), access, keys).map_err(refused)
}

/// Returns whether a client may lack permission for some keys, so that those of a lease must be
/// checked.
fn may_be_limited(admission: &Admission, sender: &Sender) -> Result<bool, Status> {
    let published = admission.handle().published();
    admission.check_identity(&published, sender)?;
    Ok(admission.check_admin(&published, sender).is_err())
}

/// Returns all leases: first those that have expired and are being revoked, then the others in the
/// order in which they expire. If the order is unknown, they are sorted by ID.
fn listed(leases: &LeaseTable, order: &[i64]) -> Vec<api::LeaseStatus> {
    // A lease that was renewed meanwhile is listed twice in `order`. The later position counts.
    let places: HashMap<i64, usize> = order.iter().copied().zip(1..).collect();
    let mut leases: Vec<api::LeaseStatus> =
        leases.iter().map(|lease| api::LeaseStatus { id: lease.id }).collect();
    leases.sort_by_key(|lease| places.get(&lease.id).copied().unwrap_or(0));
    leases
}

async fn renew(
    admission: &Admission,
    sender: &Sender,
    id: i64,
) -> Result<api::LeaseKeepAliveResponse, Status> {
    if may_be_limited(admission, sender)? {
        let keys = admission.handle().lease_keys(id).await.map_err(refused)?;
        check_keys(admission, sender, Access::Write, &keys)?;
    }
    if let Some(mirror) = admission.forwarder()
        && let Some(ttl) = Box::pin(mirror.renew(id)).await?
    {
        let header = Some(admission.header(&admission.handle().published()).message());
        return Ok(api::LeaseKeepAliveResponse { header, id, ttl });
    }
    if admission.handle().published().follow.is_active() {
        return Err(Refusal::Follows.into());
    }
    // The header has the revision before the renewal. If the client later sees the lease end at a
    // higher revision, it knows that the lease was alive at this one.
    let header = Some(admission.header(&admission.handle().published()).message());
    let ttl = admission.handle().lease_renew(id).await.map_err(|why| unanswered(admission, why))?;
    Ok(api::LeaseKeepAliveResponse { header, id, ttl: ttl.granted.unwrap_or(0) })
}

/// Returns the status of a question that no leader has answered. Unlike a write, it gets
/// `UNAVAILABLE` from etcd, after which clients such as Patroni try another member.
fn unanswered(admission: &Admission, why: Unavailable) -> Status {
    if why == Unavailable::NoLeader { Refusal::NoLeader.into() } else { admission.refused(why) }
}

/// Returns one and a half election timeouts in seconds, rounded up.
fn ttl_min(election_timeout: Duration) -> i64 {
    let millis = election_timeout.as_millis() * 3 / 2;
    i64::try_from(millis.div_ceil(1_000)).unwrap_or(i64::MAX)
}

/// Returns a random positive ID, which is almost certainly unused.
pub(crate) fn random_id() -> i64 {
    (random::random() >> 1).max(1).cast_signed()
}

/// The stream of responses of `LeaseKeepAlive`.
type KeptAlive = Pin<Box<dyn Stream<Item = Result<api::LeaseKeepAliveResponse, Status>> + Send>>;

#[derive(Clone, Debug)]
struct Methods {
    grant: Method,
    revoke: Method,
    keep_alive: Method,
    time_to_live: Method,
    leases: Method,
}

impl Methods {
    fn new(metrics: &Arc<Metrics>) -> Methods {
        let method = |name| Method::new(metrics, NAME, name);
        Methods {
            grant: method("LeaseGrant"),
            revoke: method("LeaseRevoke"),
            keep_alive: method("LeaseKeepAlive"),
            time_to_live: method("LeaseTimeToLive"),
            leases: method("LeaseLeases"),
        }
    }
}

#[tonic::async_trait]
impl Lease for LeaseService {
    type LeaseKeepAliveStream = Counted<WhileServing<KeptAlive>>;

    async fn lease_grant(
        &self,
        request: Request<api::LeaseGrantRequest>,
    ) -> Result<Response<api::LeaseGrantResponse>, Status> {
        self.methods.grant.answer_kind(RequestKind::LeaseGrant, self.grant(request)).await
    }

    async fn lease_revoke(
        &self,
        request: Request<api::LeaseRevokeRequest>,
    ) -> Result<Response<api::LeaseRevokeResponse>, Status> {
        self.methods.revoke.answer_kind(RequestKind::LeaseRevoke, self.revoke(request)).await
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<api::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        self.methods.keep_alive.stream(self.keep_alive(request)).await
    }

    async fn lease_time_to_live(
        &self,
        request: Request<api::LeaseTimeToLiveRequest>,
    ) -> Result<Response<api::LeaseTimeToLiveResponse>, Status> {
        self.methods.time_to_live.answer(self.time_to_live(request)).await.map(paced)
    }

    async fn lease_leases(
        &self,
        request: Request<api::LeaseLeasesRequest>,
    ) -> Result<Response<api::LeaseLeasesResponse>, Status> {
        self.methods.leases.answer(self.list(request)).await
    }
}

#[cfg(test)]
mod tests {
    use store::StateMachine;

    use super::*;

    #[test]
    fn leases_are_listed_once_and_in_the_order_in_which_they_run_out() {
        let mut state_machine = StateMachine::new();
        for id in 1..=4 {
            assert!(
                state_machine.apply(&Command::LeaseGrant { id, ttl: 9 }).result.is_ok(),
                "{id}"
            );
        }
        let ids = |order: &[i64]| {
            listed(state_machine.leases(), order).iter().map(|lease| lease.id).collect::<Vec<i64>>()
        };
        assert_eq!(ids(&[]), [1, 2, 3, 4]);
        // Meanwhile, 1 was renewed and 9 was granted. 3 is being revoked.
        assert_eq!(ids(&[4, 1, 9, 2, 1]), [3, 4, 2, 1]);
    }

    #[test]
    fn lease_survives_an_election_and_a_half() {
        for (millis, seconds) in [(1_000, 2), (100, 1), (2_000, 3), (50_000, 75)] {
            assert_eq!(ttl_min(Duration::from_millis(millis)), seconds, "{millis} ms");
        }
    }
}
