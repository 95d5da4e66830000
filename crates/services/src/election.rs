//! Elections among clients: the client whose key is the oldest leads, with the key's value.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use etcd_api::Encoded;
use etcd_api::etcdserverpb::WatchCreateRequest;
use etcd_api::v3electionpb as api;
use etcd_api::v3electionpb::election_server::Election;
use member::Reuse;
use mvcc::{EventFilter, EventLimits, KeyRange, Previous, Revision, Version};
use store::{DeleteRange, Operation, Put};
use tokio_stream::Stream;
use tonic::{Request, Response, Status};
use transport::{Replies, Reply};

use crate::admission::{Admission, WhileServing};
use crate::answer::{ListMemory, Long, of_parts};
use crate::call::Method;
use crate::convert::{Header, put_answer};
use crate::counters::Metrics;
use crate::queue::{self, Queues, plain};
use crate::watch::WatchService;

const NAME: &str = "v3electionpb.Election";

/// An observer reads its leader's changes one by one.
const ONE: EventLimits = EventLimits { events_max: 1, bytes_max: 1, changes_max: 10_000 };

/// Elects one client at a time.
#[derive(Clone)]
pub(crate) struct ElectionService {
    queues: Queues,
    methods: Methods,
}

#[derive(Clone)]
struct Methods {
    campaign: Method,
    leader: Method,
    observe: Method,
    proclaim: Method,
    resign: Method,
}

impl ElectionService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(
        admission: Admission,
        watch: WatchService,
        metrics: &Arc<Metrics>,
    ) -> ElectionService {
        let method = |name| Method::new(metrics, NAME, name);
        let methods = Methods {
            campaign: method("Campaign"),
            leader: method("Leader"),
            observe: method("Observe"),
            proclaim: method("Proclaim"),
            resign: method("Resign"),
        };
        ElectionService { queues: Queues::new(admission, watch), methods }
    }

    async fn stand(
        queues: Queues,
        request: api::CampaignRequest,
    ) -> Result<api::CampaignResponse, Status> {
        let api::CampaignRequest { name, lease, value } = request;
        let place = queues.enter(&name, lease, value.clone()).await?;
        let created = place.created.0.cast_signed();
        if place.is_outdated
            && let Err(refusal) = put(&queues, place.key(), created, place.lease, value).await
        {
            // As in etcd, the key is gone before the client can campaign again.
            let delete = Operation::DeleteRange(DeleteRange {
                key: place.key().clone(),
                ..DeleteRange::default()
            });
            if queues.transact(place.key(), created, delete, None).await.is_ok() {
                place.keep();
            }
            return Err(refusal);
        }
        if place.wait(&name).await?.is_none() {
            return Err(not_leader());
        }
        let (header, lease) = (Some(place.header.message()), place.lease);
        let leader = api::LeaderKey { name, key: place.keep(), rev: created, lease };
        Ok(api::CampaignResponse { header, leader: Some(leader) })
    }

    async fn change(
        queues: Queues,
        request: api::ProclaimRequest,
    ) -> Result<api::ProclaimResponse, Status> {
        let api::ProclaimRequest { leader, value } = request;
        let api::LeaderKey { key, rev, lease, .. } = leader.ok_or_else(without_leader)?;
        let header = Some(put(&queues, &key, rev, lease, value).await?.message());
        Ok(api::ProclaimResponse { header })
    }

    async fn end(
        queues: Queues,
        request: api::ResignRequest,
    ) -> Result<api::ResignResponse, Status> {
        let api::LeaderKey { key, rev, .. } = request.leader.ok_or_else(without_leader)?;
        let delete = DeleteRange { key: key.clone(), ..DeleteRange::default() };
        let delete = Operation::DeleteRange(delete);
        let (header, _) = queues.transact(&key, rev, delete, None).await?;
        Ok(api::ResignResponse { header: Some(header.message()) })
    }

    async fn find(queues: Queues, request: api::LeaderRequest) -> Result<Reply, Status> {
        let admission = &queues.admission;
        let published = admission.read_index().await?;
        let leader = queues.first(&published, &queue::oldest(&request.name))?;
        let leader = leader.ok_or_else(|| Status::unknown("election: no leader"))?;
        let header = admission.header(&published);
        drop(published);
        answer(&queues, header, leader).await
    }

    async fn follow(
        &self,
        request: Request<api::LeaderRequest>,
    ) -> Result<WhileServing<Leaders>, Status> {
        let queues = self.queues.admit(&request).await?;
        queues.admission.own_state().await?;
        let (metadata, _, api::LeaderRequest { name }) = request.into_parts();
        let observer = Observer { queues, name, leader: None };
        let leaders = Leaders { next: Some(Box::pin(observer.next())) };
        Ok(self.queues.admission.while_serving(&metadata, leaders))
    }
}

/// Changes the value of a candidate.
async fn put(
    queues: &Queues,
    key: &Bytes,
    created: i64,
    lease: i64,
    value: Bytes,
) -> Result<Header, Status> {
    let put = Operation::Put(Put { key: key.clone(), value, lease, ..Put::default() });
    let (header, response) = queues.transact(key, created, put, None).await?;
    if response.succeeded { Ok(header) } else { Err(not_leader()) }
}

fn not_leader() -> Status {
    Status::unknown("election: not leader")
}

fn without_leader() -> Status {
    Status::unknown("\"leader\" field must be provided")
}

/// Returns a `LeaderResponse`, which has the fields of a `PutResponse`.
async fn answer(queues: &Queues, header: Header, leader: Version) -> Result<Reply, Status> {
    let (handle, len) = (queues.admission.handle(), leader.encoded_len());
    let parts = put_answer(header, Some(leader));
    if len <= transport::UNRESERVED_BYTES_MAX {
        return of_parts(handle, ListMemory::NONE, parts, Reuse::Likely).await;
    }
    // In pieces, all observers share the store's copy of the value.
    Long::of(parts, Reuse::Likely).answer(handle, ListMemory::NONE).await
}

/// Follows the leaders of an election.
struct Observer {
    queues: Queues,
    name: Bytes,
    /// The leader's key, and the revision from which on its changes are not returned yet.
    leader: Option<(Bytes, Revision)>,
}

/// What an observer finds in a state.
enum Observation {
    /// A value or a leader that was not returned yet.
    Leader(Header, Version),
    /// Nothing new. The next change will be one of these.
    Nothing(WatchCreateRequest),
}

type Next = Pin<Box<dyn Future<Output = (Observer, Result<Reply, Status>)> + Send>>;

/// The responses of `Observe`.
pub(crate) struct Leaders {
    /// `None` once the stream has ended.
    next: Option<Next>,
}

impl Observer {
    async fn next(mut self) -> (Observer, Result<Reply, Status>) {
        let response = self.wait().await;
        (self, response)
    }

    /// Waits for the next value or the next leader.
    async fn wait(&mut self) -> Result<Reply, Status> {
        loop {
            let changes = match self.look()? {
                Observation::Leader(header, leader) => {
                    return answer(&self.queues, header, leader).await;
                }
                Observation::Nothing(changes) => changes,
            };
            self.queues.until_changed(&changes).await?;
        }
    }

    /// Looks for the next value or leader in the current state. Does not keep the state, because
    /// that would keep all later writes in memory.
    fn look(&mut self) -> Result<Observation, Status> {
        let published = self.queues.admission.handle().published();
        let range = queue::oldest(&self.name);
        self.queues.check_read(&published, &range)?;
        let header = self.queues.admission.header(&published);
        let next_revision = published.view.revision().next();
        while let Some((key, from)) = &mut self.leader {
            let keys = KeyRange::of_request(key, &[]);
            let filter = EventFilter { keys, kind: None, previous: Previous::Unwanted };
            // Values that were compacted are passed over.
            let changed = published.view.next_change(keys, *from);
            let Ok(found) = published.view.events(changed, &filter, &ONE) else { break };
            *from = found.next;
            match found.events.first().map(|event| &event.version) {
                Some(version) if version.is_tombstone() => break,
                Some(version) => return Ok(Observation::Leader(header, version.clone())),
                None if found.next < next_revision => {}
                None => {
                    return Ok(Observation::Nothing(queue::watch(
                        key.clone(),
                        Bytes::new(),
                        *from,
                    )));
                }
            }
        }
        let leader = self.queues.first(&published, &range)?;
        self.leader =
            leader.as_ref().map(|leader| (Bytes::copy_from_slice(leader.key()), next_revision));
        Ok(match leader {
            Some(leader) => Observation::Leader(header, leader),
            None => Observation::Nothing(queue::watch(range.key, range.range_end, next_revision)),
        })
    }
}

impl Stream for Leaders {
    type Item = Result<Reply, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(next) = &mut self.next else { return Poll::Ready(None) };
        let (observer, response) = ready!(next.as_mut().poll(context));
        self.next = response.is_ok().then(|| Box::pin(observer.next()) as Next);
        Poll::Ready(Some(response))
    }
}

#[tonic::async_trait]
impl Election for ElectionService {
    type ObserveStream = Replies;

    async fn campaign(
        &self,
        request: Request<api::CampaignRequest>,
    ) -> Result<Response<api::CampaignResponse>, Status> {
        self.methods
            .campaign
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::stand(queues, request.into_inner()).await.map_err(plain)
            })
            .await
    }

    async fn proclaim(
        &self,
        request: Request<api::ProclaimRequest>,
    ) -> Result<Response<api::ProclaimResponse>, Status> {
        self.methods
            .proclaim
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::change(queues, request.into_inner()).await.map_err(plain)
            })
            .await
    }

    async fn leader(
        &self,
        request: Request<api::LeaderRequest>,
    ) -> Result<Response<Encoded>, Status> {
        self.methods
            .leader
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::find(queues, request.into_inner()).await.map_err(plain)
            })
            .await
            .map(|reply| reply.into_inner().into_response())
    }

    async fn observe(
        &self,
        request: Request<api::LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        Ok(Replies::response(self.methods.observe.stream(self.follow(request)).await?.into_inner()))
    }

    async fn resign(
        &self,
        request: Request<api::ResignRequest>,
    ) -> Result<Response<api::ResignResponse>, Status> {
        self.methods
            .resign
            .answer(async {
                let queues = self.queues.admit(&request).await?;
                Self::end(queues, request.into_inner()).await.map_err(plain)
            })
            .await
    }
}

impl fmt::Debug for ElectionService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ElectionService").finish_non_exhaustive()
    }
}
