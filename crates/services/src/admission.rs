//! Checks that run before every RPC: can this member serve it?

mod consensus;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use etcd_api::Refusal;
use follow::Mirror;
use http::HeaderName;
use member::{Executed, Handle, refused};
use mvcc::Revision;
use prost::Message;
use replica::Published;
use store::{Access, Auth, Caller, Command, Rejection};
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use tokio::time::timeout;
use tokio_stream::Stream;
use tonic::{Request, Status};

use crate::audit;
use crate::authentication::{Authenticator, Sender};
use crate::call::Metadata;
use crate::catch_up::CatchUp;
use crate::convert::{Header, wire};
use crate::weight::weight;

/// The header of clients that prefer a refusal to an answer from a member without a leader.
static HAS_LEADER: HeaderName = HeaderName::from_static("hasleader");

/// The header with the client's version.
static CLIENT_VERSION: HeaderName = HeaderName::from_static("client-api-version");

/// How long a call waits for a member that does not serve clients yet, in addition to two election
/// timeouts.
const SERVICE_PATIENCE: Duration = Duration::from_secs(5);

/// Number of election timeouts without a leader after which streams end, if their client requires a
/// leader.
const LEADERLESS_MAX: u32 = 3;

/// Length of the header with an ID that etcd adds to a request before it compares the length with
/// the limit, in bytes.
const ENVELOPE_BYTES: usize = 14;

/// Whether a learner serves a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Learner {
    /// Yes.
    Serves,
    /// No.
    Refuses,
}

/// Checks every RPC before it is served. Clones share their state.
#[derive(Clone, Debug)]
pub struct Admission {
    handle: Handle,
    authenticator: Arc<Authenticator>,
    /// The task that follows another cluster, with `--follow`.
    mirror: Option<Arc<Mirror>>,
    catch_up: Arc<CatchUp>,
    /// Ends the streams whose clients require a leader.
    leader_lost: Arc<Notify>,
    /// Ends the other streams.
    quarantined: Arc<Notify>,
    /// `--max-request-bytes`.
    request_bytes_max: usize,
}

impl Admission {
    /// Creates the checks for a member.
    #[must_use]
    pub fn new(
        handle: Handle,
        authenticator: Arc<Authenticator>,
        mirror: Option<Arc<Mirror>>,
        catch_up: Arc<CatchUp>,
        request_bytes_max: usize,
    ) -> Admission {
        Admission {
            handle,
            authenticator,
            mirror,
            catch_up,
            leader_lost: Arc::default(),
            quarantined: Arc::default(),
            request_bytes_max,
        }
    }

    /// Returns the handle of the member.
    #[must_use]
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Waits until this member serves clients, and checks the call. Returns the current state.
    ///
    /// # Errors
    ///
    /// If the member does not serve clients in time, is a learner that refuses this call, or has no
    /// leader although the client requires one. Also if the client's version is not valid text,
    /// or the cluster waits for the first copy of another one.
    pub async fn admit(
        &self,
        metadata: &impl Metadata,
        learner: Learner,
    ) -> Result<Arc<Published>, Status> {
        let published = self.admit_own(metadata, learner).await?;
        self.check_write(&published, metadata)?;
        Ok(published)
    }

    /// Returns the state for an admitted call that does not ask the leader. Waits while this member
    /// catches up after its start.
    pub(crate) async fn own_state(&self) -> Result<Arc<Published>, Status> {
        if !self.catch_up.is_done() {
            Box::pin(self.catch_up.wait(self.patience())).await?;
        }
        let published = self.handle.published();
        self.check_data(&published).map(|()| published)
    }

    fn patience(&self) -> Duration {
        SERVICE_PATIENCE + 2 * self.handle.identity().election_timeout
    }

    /// Like [`Admission::check_data`], but makes etcd's Go client try another member even with a
    /// write. Only that client tells its version.
    pub(crate) fn check_write(
        &self,
        published: &Published,
        metadata: &impl Metadata,
    ) -> Result<(), Status> {
        if published.quarantine.is_some() && metadata.as_ref().contains_key(&CLIENT_VERSION) {
            return Err(Refusal::NoConnection.into());
        }
        self.check_data(published)
    }

    /// Refuses a call about keys, leases or users while this member's are in quarantine, or those
    /// of the followed cluster are unknown.
    pub(crate) fn check_data(&self, published: &Published) -> Result<(), Status> {
        if let Some(quarantine) = published.quarantine {
            return Err(refused(quarantine));
        }
        let follows = self.mirror.is_some() || published.follow.is_active();
        if follows && follow::awaits_first_copy(published) {
            return Err(Status::unavailable(
                "holdfast: this cluster follows another one, and serves no clients before its \
                 first copy is complete: see `holdfast follow status`",
            ));
        }
        Ok(())
    }

    /// Like [`Admission::admit`], for calls about this cluster itself, which need no copy.
    pub(crate) async fn admit_own(
        &self,
        metadata: &impl Metadata,
        learner: Learner,
    ) -> Result<Arc<Published>, Status> {
        if !self.serves(&self.handle.published(), metadata) {
            Box::pin(self.await_service(metadata)).await?;
        }
        self.check(metadata, learner)
    }

    /// Like [`Admission::admit`], for a request that may have any length and is not for learners.
    pub(crate) async fn admit_sized(
        &self,
        request: &Request<impl Message>,
    ) -> Result<Arc<Published>, Status> {
        let published = self.admit(request.metadata(), Learner::Refuses).await?;
        self.check_size(request.get_ref().encoded_len())?;
        Ok(published)
    }

    /// Refuses a request that is too large, by the same length that etcd compares.
    pub(crate) fn check_size(&self, request_len: usize) -> Result<(), Status> {
        if self.request_bytes_max < ENVELOPE_BYTES + wire::field_len(request_len) {
            return Err(refused(Refusal::RequestTooLarge));
        }
        Ok(())
    }

    /// Returns the task that follows another cluster, if there is one.
    pub(crate) fn mirror(&self) -> Option<&Arc<Mirror>> {
        self.mirror.as_ref()
    }

    /// Returns the forwarder, if writes go to another cluster.
    #[must_use]
    pub fn forwarder(&self) -> Option<&Arc<Mirror>> {
        self.mirror().filter(|mirror| mirror.forwards(&self.handle.published()))
    }

    // === Permissions ===

    /// Returns what checks tokens and passwords.
    #[must_use]
    pub fn authenticator(&self) -> &Authenticator {
        &self.authenticator
    }

    /// Returns who sent a request, if authentication is on and something proves it.
    ///
    /// # Errors
    ///
    /// If the token is invalid.
    pub fn caller(&self, auth: &Auth, sender: &Sender) -> Result<Option<Caller>, Refusal> {
        audit::note_client(sender.remote());
        let caller = self.authenticator.identify(auth, sender)?;
        audit::note_caller(caller.as_ref());
        Ok(caller)
    }

    /// Names the sender of a stream in the audit log. Its requests are checked one by one.
    pub(crate) fn note_sender(&self, auth: &Auth, sender: &Sender) {
        audit::note_client(sender.remote());
        audit::note_caller(self.authenticator.identify(auth, sender).ok().flatten().as_ref());
    }

    /// Checks that the sender of a request is known.
    ///
    /// # Errors
    ///
    /// If authentication is on and nothing proves who sent it.
    pub fn check_identity(&self, published: &Published, sender: &Sender) -> Result<(), Status> {
        let caller = self.caller(&published.auth, sender)?;
        published.auth.check_identity(caller.as_ref().map(Caller::as_ref)).map_err(refused)
    }

    /// Checks that the sender of a request is an administrator.
    ///
    /// # Errors
    ///
    /// If authentication is on and the sender lacks the role `root`.
    pub fn check_admin(&self, published: &Published, sender: &Sender) -> Result<(), Status> {
        if published.has_old_rights && !self.authenticator.is_operator(sender) {
            return Err(Refusal::NoLeader.into());
        }
        let caller = self.caller(&published.auth, sender)?;
        published.auth.check_admin(caller.as_ref().map(Caller::as_ref)).map_err(refused)
    }

    /// Checks that the sender of a request may change the membership.
    pub(crate) fn check_membership(
        &self,
        published: &Published,
        sender: &Sender,
    ) -> Result<(), Status> {
        self.check_admin(published, sender)?;
        self.authenticator.check_membership_token(sender)
    }

    /// Checks that the sender of a request may read a range.
    ///
    /// # Errors
    ///
    /// If authentication is on and the sender has no permission for some key of the range.
    pub fn check_read(
        &self,
        published: &Published,
        sender: &Sender,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<(), Status> {
        audit::note_range(key, range_end);
        let caller = self.caller(&published.auth, sender)?;
        let caller = caller.as_ref().map(Caller::as_ref);
        published.auth.check_range(caller, Access::Read, key, range_end).map_err(refused)
    }

    /// Has the cluster execute a command of a client. Its permissions are checked when the command
    /// is executed.
    ///
    /// # Errors
    ///
    /// If the token is invalid, or the cluster cannot execute the command now.
    pub async fn propose(&self, sender: &Sender, command: Command) -> Result<Executed, Status> {
        audit::note_command(&command);
        let _admitted = self.handle.bulk().admit(self.written_bytes(&command)?).await;
        let caller = self.caller(&self.handle.published().auth, sender)?;
        let may_repeat = caller.is_none() && !sender.is_anonymous();
        let mut done = self.propose_unchecked(command.by(caller)).await?;
        if may_repeat && let Some(encoded) = &done.anonymous {
            // Authentication was turned on before the command was executed, and this member did not
            // know it yet. The refused command has changed nothing.
            let (_, command) = Command::decode(encoded).expect("the state machine has decoded it");
            let caller = self.caller(&self.handle.published().auth, sender)?;
            done = Box::pin(self.propose_unchecked(command.by(caller))).await?;
        }
        audit::note_result(&done.applied);
        if matches!(done.applied.result, Err(Rejection::PermissionDenied)) {
            self.authenticator.check_connection(&self.handle.published().auth, sender)?;
        }
        Ok(done)
    }

    /// Returns about how much a command writes. With `ignore_value`, that is more than its length.
    fn written_bytes(&self, command: &Command) -> Result<usize, Status> {
        let kept = command.kept_bytes(&self.handle.published().view);
        if 2 * self.request_bytes_max < kept {
            let max = self.handle.bulk().plan().store.unsaved;
            if max < kept {
                transport::Limit::TransactionSize.count();
                return Err(Status::resource_exhausted(format!(
                    "holdfast: the transaction keeps more than {max} bytes with ignore_value, \
                     which takes too much memory: split it, or raise the memory limit"
                )));
            }
        }
        Ok(weight(command) + kept)
    }

    /// Like [`Admission::admit`], for calls that only administrators may make.
    ///
    /// # Errors
    ///
    /// Also if authentication is on and the sender lacks the role `root`.
    pub async fn admit_admin(
        &self,
        sender: &Sender,
        metadata: &impl Metadata,
        learner: Learner,
    ) -> Result<Arc<Published>, Status> {
        let published = self.admit_own(metadata, learner).await?;
        self.check_admin(&published, sender)?;
        Ok(published)
    }

    /// Returns whether this member serves a client: it has started, has received its first snapshot
    /// and, if it was added as a voter, has become one. Before that, its state is missing or
    /// outdated. A removed member also counts, because it is about to stop. While its users and
    /// roles may be outdated, it serves only the operator, whose rights do not depend on them.
    fn serves(&self, published: &Published, metadata: &impl Metadata) -> bool {
        let member = self.handle.identity().member_id;
        let has_state = match published.members.get(&member) {
            Some(known) => !known.becomes_voter,
            None => published.removed.contains(&member),
        };
        let is_operator = || self.authenticator.is_operator(&Sender::with_token(metadata));
        let has_state = (has_state && !published.is_starting) || published.quarantine.is_some();
        has_state && (!published.has_old_rights || is_operator())
    }

    async fn await_service(&self, metadata: &impl Metadata) -> Result<(), Status> {
        let mut changes = self.handle.changes();
        let serves = async {
            while !self.serves(&self.handle.published(), metadata) {
                changes.changed().await.map_err(|_| Refusal::Stopped)?;
            }
            Ok(())
        };
        timeout(self.patience(), serves)
            .await
            .unwrap_or(Err(Refusal::Timeout))
            .map_err(Status::from)
    }

    fn check(&self, metadata: &impl Metadata, learner: Learner) -> Result<Arc<Published>, Status> {
        let published = self.handle.published();
        if learner == Learner::Refuses && self.is_learner(&published) {
            return Err(Refusal::NotSupportedForLearner.into());
        }
        if let Some(version) = metadata.as_ref().get(&CLIENT_VERSION)
            && std::str::from_utf8(version.as_bytes()).is_err()
        {
            return Err(Refusal::InvalidClientVersion.into());
        }
        if published.leader.is_none() && published.quarantine.is_none() && wants_leader(metadata) {
            return Err(Refusal::NoLeader.into());
        }
        Ok(published)
    }

    /// Makes a stream end in a quarantine, or if its client requires a leader and there has been
    /// none for some time. Call this when the call begins.
    pub fn while_serving<S>(&self, metadata: &impl Metadata, answers: S) -> WhileServing<S> {
        let end = if wants_leader(metadata) { &self.leader_lost } else { &self.quarantined };
        let lost = Some(Box::pin(Arc::clone(end).notified_owned()));
        WhileServing { answers: Some(Box::pin(answers)), lost, handle: self.handle.clone() }
    }

    /// Watches for both on behalf of all streams, and for deleted users on behalf of connections.
    /// Runs as long as the member. One task is enough for all clones.
    pub async fn watch_service(&self) {
        let (mut leaderless, mut quarantined) = (0, self.handle.quarantined());
        loop {
            let _changed =
                timeout(self.handle.identity().election_timeout, quarantined.changed()).await;
            let published = self.handle.published();
            self.authenticator.close_outdated_connections(&published.auth);
            leaderless = if published.leader.is_some() { 0 } else { leaderless + 1 };
            if published.quarantine.is_some() {
                self.quarantined.notify_waiters();
            }
            if leaderless >= LEADERLESS_MAX || published.quarantine.is_some() {
                self.leader_lost.notify_waiters();
            }
        }
    }

    /// Returns whether this member is a learner.
    #[must_use]
    pub fn is_learner(&self, published: &Published) -> bool {
        published.is_learner(self.handle.identity().member_id)
    }

    /// Returns the header of responses without a revision.
    #[must_use]
    pub fn header_without_revision(&self, published: &Published) -> Header {
        let identity = self.handle.identity();
        Header {
            cluster_id: identity.cluster_id,
            member_id: identity.member_id,
            revision: 0,
            raft_term: published.term.0,
        }
    }

    /// Returns the header of a response that was read from `published`.
    #[must_use]
    pub fn header(&self, published: &Published) -> Header {
        self.header_without_revision(published).at(published.view.revision())
    }

    /// Returns the header of a response to an executed command.
    #[must_use]
    pub fn header_of(&self, executed: &Executed) -> Header {
        let identity = self.handle.identity();
        let Revision(revision) = executed.applied.revision;
        Header {
            cluster_id: identity.cluster_id,
            member_id: identity.member_id,
            revision,
            raft_term: executed.at.term.0,
        }
    }
}

fn wants_leader(metadata: &impl Metadata) -> bool {
    metadata.as_ref().get(&HAS_LEADER).is_some_and(|value| value.as_bytes() == b"true")
}

/// Panics: the state machine must answer each command with a response of its kind.
pub(crate) fn unexpected() -> ! {
    panic!("the response does not match the command")
}

/// A stream of responses that ends when the member can no longer serve it.
#[derive(Debug)]
pub struct WhileServing<S> {
    /// `None` once the stream has ended.
    answers: Option<Pin<Box<S>>>,
    /// `None` if nothing ends it.
    lost: Option<Pin<Box<OwnedNotified>>>,
    handle: Handle,
}

impl<S> WhileServing<S> {
    /// Lets a stream that begins during a quarantine run to its end.
    pub(crate) fn despite_quarantine(mut self) -> WhileServing<S> {
        self.lost.take_if(|_| self.handle.published().quarantine.is_some());
        self
    }
}

impl<S, T> Stream for WhileServing<S>
where
    S: Stream<Item = Result<T, Status>>,
{
    type Item = Result<T, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let WhileServing { answers, lost, handle } = &mut *self;
        let Some(open) = answers else { return Poll::Ready(None) };
        // Responses first: there may be thousands in a row, and without a leader they soon stop.
        let next = open.as_mut().poll_next(context);
        if next.is_pending()
            && let Some(lost) = lost
            && lost.as_mut().poll(context).is_ready()
        {
            *answers = None;
            let why = handle.published().quarantine.map_or(Refusal::NoLeader.into(), refused);
            return Poll::Ready(Some(Err(why)));
        }
        next
    }
}
