//! The state that one member keeps for following.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::lock::Mutex as AsyncMutex;
use store::{Command, FollowChange, FollowStage, Rejection};

use crate::error::Error;
use crate::link::Link;
use crate::world::{State, World};

/// Largest piece of a file in one command, in bytes. Every setting of `--max-request-bytes` allows
/// commands of this size.
pub(crate) const PIECE_BYTES: usize = 384 << 10;

/// Follows the source, as far as one member takes part.
pub struct Follower<W: World> {
    pub(crate) world: Arc<W>,
    fault: Mutex<Option<String>>,
    pub(crate) former: Mutex<FormerSource>,
    pub(crate) compared: AtomicU64,
    /// Number of promotions that this member is running.
    promotions: AtomicU64,
    /// The connection for calls of clients.
    pub(crate) forwarding: AsyncMutex<Forwarding<W>>,
}

/// What the source of a promoted cluster does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FormerSource {
    /// It does not answer.
    #[default]
    Silent,
    /// It runs, and takes no writes.
    Frozen,
    /// It takes writes, or has taken some since the promotion.
    Writes,
}

impl FormerSource {
    /// Says what the user must do, if anything.
    #[must_use]
    pub fn warning(self) -> Option<&'static str> {
        match self {
            FormerSource::Silent => None,
            FormerSource::Frozen => Some(
                "the source still runs, and its clients read old data: stop all its members to \
                 finish the move",
            ),
            FormerSource::Writes => Some(
                "the source takes writes again, so there are two stores: stop all its members, and \
                 look there for revisions after the promotion",
            ),
        }
    }
}

/// The connection for calls of clients, or else the member of the last one.
pub(crate) struct Forwarding<W: World> {
    pub(crate) link: Option<Arc<Link<W>>>,
    pub(crate) failed: Option<usize>,
}

/// Counts a promotion as running until it is dropped.
pub(crate) struct Pending<'a>(&'a AtomicU64);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl<W: World> Follower<W> {
    /// Creates the follower of a member.
    pub fn new(world: W) -> Follower<W> {
        Follower {
            world: Arc::new(world),
            fault: Mutex::default(),
            former: Mutex::default(),
            compared: AtomicU64::new(0),
            promotions: AtomicU64::new(0),
            forwarding: AsyncMutex::new(Forwarding { link: None, failed: None }),
        }
    }

    /// Returns the member.
    pub fn world(&self) -> &W {
        &self.world
    }

    /// Returns why this member cannot follow for now, if it leads.
    pub fn fault(&self) -> Option<String> {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the last revision at which this member found equal hashes; 0 if it compared none.
    pub fn compared(&self) -> u64 {
        self.compared.load(Ordering::Relaxed)
    }

    /// Returns whether this member is running a promotion.
    pub fn is_promoting(&self) -> bool {
        self.promotions.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn note_promotion(&self) -> Pending<'_> {
        self.promotions.fetch_add(1, Ordering::Relaxed);
        Pending(&self.promotions)
    }

    /// Returns whether this cluster is promoted.
    pub fn is_promoted(&self) -> bool {
        is_promoted(&self.world.state())
    }

    /// Connects to a member of the source, if possible to another one than `failed`.
    ///
    /// # Errors
    ///
    /// If none is usable.
    pub async fn connect(&self, failed: Option<usize>) -> Result<Link<W>, Error> {
        Link::connect(&self.world, failed).await
    }

    pub(crate) fn set_fault(&self, fault: Option<String>) {
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = fault;
    }

    pub(crate) fn revision(&self) -> u64 {
        self.world.state().view.revision().0
    }

    pub(crate) async fn propose(
        &self,
        change: FollowChange,
    ) -> Result<Result<(), Rejection>, Error> {
        Ok(self.world.propose(Command::Follow(change)).await?)
    }
}

pub(crate) fn is_promoted(state: &State) -> bool {
    matches!(state.follow.stage(), FollowStage::Promoted(_))
}
