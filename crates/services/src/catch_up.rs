//! Keeps a member that has restarted from showing the state in which it stopped.
//!
//! A client cannot tell that state from the present one: the term may be the same. So calls that
//! do not ask the leader wait until the member has caught up once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use member::{Handle, background};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

/// Time between two checks whether a leader is known.
const INTERVAL: Duration = Duration::from_millis(100);

/// Number of election timeouts in which a member finds its leader, or one is elected.
const SEARCH_TIMEOUTS: u32 = 2;

/// Time without an applied entry after which a leader cannot help. A state transfer takes less.
const STANDSTILL_MAX: Duration = Duration::from_secs(300);

/// What becomes of a call that reads the member's own state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reads {
    Wait,
    Served,
    Refused,
}

/// Whether a member has caught up since its start.
#[derive(Debug)]
pub struct CatchUp {
    is_done: AtomicBool,
    reads: watch::Sender<Reads>,
}

impl CatchUp {
    /// Watches a member that has just started. `is_required` is `--require-catch-up`.
    #[must_use]
    pub fn start(handle: Handle, is_required: bool) -> Arc<CatchUp> {
        let reads = watch::Sender::new(Reads::Wait);
        let catch_up = Arc::new(CatchUp { is_done: AtomicBool::new(false), reads });
        let if_stuck = if is_required { Reads::Refused } else { Reads::Served };
        tokio::spawn(Arc::clone(&catch_up).run(handle, if_stuck));
        catch_up
    }

    async fn run(self: Arc<Self>, handle: Handle, if_stuck: Reads) {
        let patience = SEARCH_TIMEOUTS * handle.identity().election_timeout;
        let mut caught_up = std::pin::pin!(background::catch_up(&handle));
        let mut deadline = Instant::now() + patience;
        let mut progress = (handle.published().applied.index, Instant::now());
        let is_done = loop {
            tokio::select! {
                state = &mut caught_up => break state.is_some(),
                () = sleep(INTERVAL) => {}
            }
            let index = handle.published().applied.index;
            if index != progress.0 {
                progress = (index, Instant::now());
            }
            if can_advance(&handle) && progress.1.elapsed() < STANDSTILL_MAX {
                deadline = Instant::now() + patience;
            }
            self.reads.send_replace(if Instant::now() < deadline { Reads::Wait } else { if_stuck });
        };
        self.is_done.store(is_done, Ordering::Release);
        self.reads.send_replace(if is_done { Reads::Served } else { Reads::Refused });
    }

    /// Returns whether the member has caught up.
    pub(crate) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::Acquire)
    }

    /// Waits until the member may show its state.
    pub(crate) async fn wait(&self, patience: Duration) -> Result<(), Status> {
        let mut reads = self.reads.subscribe();
        match timeout(patience, reads.wait_for(|reads| *reads != Reads::Wait)).await {
            Ok(Ok(reads)) if *reads == Reads::Served => Ok(()),
            // After etcd's "no leader", Go's client would give up its watches.
            _ => Err(Status::unavailable(
                "holdfast: this member has not caught up since its start: use another member",
            )),
        }
    }
}

/// Returns whether a member has entries to apply, or a leader whose entries it can store.
fn can_advance(handle: &Handle) -> bool {
    let published = handle.published();
    let status = handle.status();
    let follows = published.leader.is_some() && published.role != raft::RoleKind::Leader;
    !status.disk_full && (follows || published.applied.index < status.core.committed)
}
