//! What the leader does: decides between copying and replaying, and begins anew after each failure.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::{FutureExt, TryFutureExt};
use store::{FollowChange, FollowStage, Rejection};
use tracing::{error, info, warn};

use crate::error::Error;
use crate::follower::{Follower, is_promoted};
use crate::link::{Link, is_denial};
use crate::users::{Care, Replay};
use crate::world::{Position, Source, State, Support, World, race};

/// Pause before the source is called again after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Number of revisions behind the source from which copying again is cheaper for it.
const BEHIND_MAX: u64 = 10_000;

/// Why a cluster does not begin to follow.
pub const HAS_OWN_DATA: &str = "this cluster has data of its own, as after a restore, so it takes \
                                writes and cannot follow another one: remove --follow. To copy the \
                                source instead, stop the members, and move their data directories \
                                aside";

impl<W: World> Follower<W> {
    /// Follows the source whenever this member leads. After the promotion, keeps its leases.
    pub async fn lead(&self) -> Infallible {
        let mut last = None;
        loop {
            self.world.until(&|state| state.leads).await;
            let deposed = self.world.until(&|state| !state.leads).map(|()| None);
            let work = async {
                // Leases run from the promotion on, even if the source hangs in a call.
                race(self.world.until(&is_promoted).map(Ok), self.follow(&mut last)).await?;
                self.keep_shared_leases().await
            };
            let error = match race(work.map(Some), deposed).await {
                Some(Ok(never)) => match never {},
                Some(Err(error)) => error,
                None => {
                    self.set_fault(None);
                    continue;
                }
            };
            self.on_failure(error).await;
            if self.is_promoted() {
                self.world.sleep(RETRY_PAUSE / 10).await;
            } else {
                race(self.world.sleep(RETRY_PAUSE), self.world.until(&is_promoted)).await;
            }
        }
    }

    async fn on_failure(&self, error: Error) {
        if self.is_promoted() {
            return;
        }
        let mut why = error.to_string();
        if let Error::Diverged(_) = error {
            error!(why, "stopped following the source; `holdfast follow restart` copies it again");
            if let Err(error) = self.propose(FollowChange::Part { why }).await {
                warn!(%error, "cannot record why following stopped");
            }
            return;
        }
        if is_denial(&error) {
            why += ": --follow-user or --follow-cert must be a user with the role root";
            if let Err(error) = self.close().await {
                why += &format!("; this cluster still serves clients without a user: {error}");
            }
        }
        // It may fail every second for hours.
        if self.fault().as_ref() != Some(&why) {
            warn!(why, "cannot follow the source for now");
            self.set_fault(Some(why));
        }
    }

    /// Follows the source until something stops it. `last` is the member that was used last.
    async fn follow(&self, last: &mut Option<usize>) -> Result<(), Error> {
        let is_parted = |state: &State| matches!(state.follow.stage(), FollowStage::Parted(_));
        if is_parted(&self.world.latest().await?) {
            // A person has to restart it.
            self.world.until(&move |state| !is_parted(state)).await;
        }
        if self.is_promoted() {
            return Ok(());
        }
        let link = self.connect(*last).await?;
        *last = Some(link.index);
        let must_copy = self.must_copy(&link).await?;
        let ours = self.revision();
        info!(source = link.url, ours, must_copy, "following");
        // Beside a copy, this watch would fill memory with the source's whole history.
        let watched = match must_copy {
            true => None,
            false => Some(link.call("watching", || link.source.watch(ours)).await),
        };
        let mut feed = match watched {
            None | Some(Err(Error::Behind(_))) => self.copy(&link).await?,
            Some(watched) => watched?,
        };
        self.set_fault(None);
        let polling = race(self.poll_source(&link), self.compare_regularly(&link));
        let working = race(self.replay(&link, &mut *feed), polling).map_ok(|never| match never {});
        race(working, self.until_ended()).await
    }

    /// Checks that the source is the one that was followed, or begins to follow it. Returns whether
    /// it must be copied as a whole.
    async fn must_copy(&self, link: &Link<W>) -> Result<bool, Error> {
        // The source is asked last, so that it has all that is here.
        let state = self.world.state();
        let Position { cluster_id: cluster, revision } = link.position().await?;
        let (ours, known) = (state.view.revision().0, state.follow.source());
        match state.follow.stage() {
            FollowStage::Never => self.begin(cluster).await?,
            FollowStage::Copying if known != cluster => self.begin(cluster).await?,
            _ if known != cluster => {
                return Err(Error::Diverged(format!(
                    "the source is cluster {cluster:x}, and was {known:x} before"
                )));
            }
            FollowStage::Copying
            | FollowStage::Following
            | FollowStage::Parted(_)
            | FollowStage::Promoted(_) => {}
        }
        if revision < ours {
            return Err(Error::Diverged(format!(
                "the source is at revision {revision}, which is before revision {ours} here: it \
                 was restored from a backup, or this cluster was recovered"
            )));
        }
        if *state.follow.stage() != FollowStage::Following {
            return Ok(true);
        }
        // A copy takes long, and the old keys are served meanwhile.
        match self.take_users(link, Care::Roles, Replay::Waits).await {
            Ok(()) if BEHIND_MAX < revision - ours => Ok(true),
            // A watch is created first, and reports a compaction only afterwards.
            Ok(()) => Ok(!link.call("reading", || link.source.can_read_at(ours)).await?),
            Err(Error::Behind(_)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    async fn begin(&self, cluster: u64) -> Result<(), Error> {
        let not_now = |why: &str| Err(Error::NotNow(why.to_owned()));
        if self.world.support() == Support::Nothing {
            return not_now(
                "a member cannot follow yet: it has not connected, or needs an upgrade to 0.2.0",
            );
        }
        match self.propose(FollowChange::Begin { source: cluster, again: false }).await? {
            Ok(()) => Ok(()),
            Err(Rejection::NotEmpty) => not_now(HAS_OWN_DATA),
            Err(error) => Err(error.into()),
        }
    }

    /// Waits until this cluster is promoted, or somebody has it begin again.
    async fn until_ended(&self) -> Result<(), Error> {
        let has_ended =
            |state: &State| is_promoted(state) || *state.follow.stage() == FollowStage::Copying;
        self.world.until(&has_ended).await;
        self.is_promoted().then_some(()).ok_or(Error::Behind("the copy begins again".to_owned()))
    }
}
