//! Which clients are served, and passing their calls on to the source, so that they can move to
//! this cluster before it is promoted.
//!
//! During a promotion, the source refuses writes because of its alarm. A refused write was not
//! executed, so it waits, and is executed here once this cluster is promoted.

use std::sync::Arc;
use std::time::Duration;

use mvcc::{Revision, View};
use replica::Unavailable;
use store::{Auth, Follow, FollowChange, FollowStage};

use crate::error::{CallError, Error};
use crate::follower::Follower;
use crate::link::Link;
use crate::world::{Rights, Source, State, World, within};

/// Time limit for a call, also if it waits for a promotion.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Time after which a call that may be repeated is sent to another member. It is short, because
/// leases are.
const FIRST_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before a write that the source refused during a promotion is tried again.
const PAUSE: Duration = Duration::from_millis(10);

/// Whether a call may be sent again if its outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeat {
    /// It may: a read or a renewal.
    Allowed,
    /// It may not: a write.
    Never,
}

/// Returns whether a cluster that is to follow has nothing of its source yet. Then it knows neither
/// keys nor users, and must serve no client. One with data of its own never follows, and serves it.
#[must_use]
pub fn awaits_first_copy(view: &View, auth: &Auth, follow: &Follow) -> bool {
    let has_not_loaded = matches!(follow.stage(), FollowStage::Never | FollowStage::Copying);
    has_not_loaded && view.revision() == Revision::FIRST && auth.is_new()
}

/// Returns whether clients' calls can be passed on now. Their tokens are not valid at the source,
/// so this needs authentication to be off.
#[must_use]
pub fn forwards(auth: &Auth, follow: &Follow) -> bool {
    matches!(follow.stage(), FollowStage::Copying | FollowStage::Following) && !auth.is_enabled()
}

impl<W: World> Follower<W> {
    /// Has the source execute a client's call. Returns `None` if this cluster was promoted
    /// meanwhile and has to execute it.
    ///
    /// # Errors
    ///
    /// If the source cannot be reached, or wants a user by now.
    pub async fn forward<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        mut repeat: Repeat,
        call: impl Fn(Arc<W::Source>, Rights) -> F,
    ) -> Result<Option<T>, Error> {
        let deadline = self.world.now() + TIMEOUT;
        while !self.is_promoted() {
            let left = deadline.saturating_sub(self.world.now());
            let link = within(&*self.world, left, self.forwarding()).await;
            let link = link.ok_or(Unavailable::Timeout)??;
            let left = deadline.saturating_sub(self.world.now());
            let limit = if repeat == Repeat::Allowed { FIRST_TIMEOUT.min(left) } else { left };
            let answer = call(Arc::clone(&link.source), Rights::Nobody);
            link.note_call();
            let answer = link.once("a call of a client", limit, answer).await;
            link.note_end();
            let error = match answer {
                Ok(answer) => return Ok(Some(answer)),
                Err(error) => error,
            };
            match error.cause_at_source() {
                Some(CallError::Frozen) if left.is_zero() => {
                    return Err(Unavailable::Timeout.into());
                }
                Some(CallError::Frozen) => self.world.sleep(PAUSE).await,
                Some(CallError::Denied(_)) => return Err(error),
                Some(CallError::Timeout | CallError::Failed(_) | CallError::Compacted(_))
                | None => {
                    self.give_up(&link).await;
                    if std::mem::replace(&mut repeat, Repeat::Never) == Repeat::Never {
                        return Err(error);
                    }
                }
            }
        }
        Ok(None)
    }

    /// Waits until this cluster has everything that the source has acknowledged.
    ///
    /// # Errors
    ///
    /// As for [`Follower::forward`], and if this cluster does not catch up in time.
    pub async fn read_like_source(&self) -> Result<(), Error> {
        let read = |source: Arc<W::Source>, rights| async move { source.position(rights).await };
        match self.forward(Repeat::Allowed, read).await? {
            Some(position) => self.catch_up(position.revision).await,
            None => Ok(()),
        }
    }

    /// Waits until this cluster has a revision, so that a client reads what it wrote.
    ///
    /// # Errors
    ///
    /// If it does not arrive in time.
    pub async fn catch_up(&self, revision: u64) -> Result<(), Error> {
        let has_it = move |state: &State| revision <= state.view.revision().0;
        let reached = within(&*self.world, TIMEOUT, self.world.until(&has_it)).await;
        reached.ok_or_else(|| Error::Behind(format!("revision {revision} did not arrive in time")))
    }

    /// Takes over a lease that a client was granted, so that it is known here at once.
    ///
    /// # Errors
    ///
    /// If this cluster cannot commit.
    pub async fn take_lease(&self, id: i64, ttl: i64) -> Result<(), Error> {
        let leases = FollowChange::Leases { granted: vec![(id, ttl)], gone: Vec::new() };
        // If this cluster was promoted meanwhile, it has taken over all leases.
        self.propose(leases).await.map(drop)
    }

    /// Returns the connection for calls of clients.
    async fn forwarding(&self) -> Result<Arc<Link<W>>, Error> {
        let mut forwarding = self.forwarding.lock().await;
        // Clients may give up before a call times out here.
        let works =
            |link: &&Arc<Link<W>>| !link.source.is_closed() && link.silence() < FIRST_TIMEOUT;
        if let Some(link) = forwarding.link.as_ref().filter(works) {
            return Ok(Arc::clone(link));
        }
        let link = Arc::new(self.connect(forwarding.failed).await?);
        let cluster = link.position().await?.cluster_id;
        if cluster != self.world.state().follow.source() {
            return Err(Error::NotNow(format!("{} is of another cluster: {cluster:x}", link.url)));
        }
        (forwarding.link, forwarding.failed) = (Some(Arc::clone(&link)), Some(link.index));
        Ok(link)
    }

    /// Has the next call use another connection, unless that is so already.
    async fn give_up(&self, link: &Arc<Link<W>>) {
        self.forwarding.lock().await.link.take_if(|current| Arc::ptr_eq(current, link));
    }
}
