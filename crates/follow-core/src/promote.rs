//! Promotion: makes this cluster independent of the source.
//!
//! ```text
//!   checks ─► Attempt ─► alarm CORRUPT at the source ─► last revision, leases, users ─► Promote
//!                         └────────────────── nobody can write ─────────────────────────┘
//! ```
//!
//! The alarm ends all writes at one place in the source's log. If something fails afterwards, a new
//! attempt is recorded first, so that this promotion can no longer succeed, and only then the alarm
//! is cleared. Otherwise both could take writes. Each attempt has an alarm of its own, because
//! somebody else may have begun a later attempt by then.
//!
//! Canceling records an attempt too. A promotion takes only the number after the one that it found
//! when it was requested, so canceling also stops a promotion that is still at its checks.

use std::time::Duration;

use store::{Command, FollowChange, FollowStage, Rejection};
use tracing::info;
use versions::promotion::{ATTEMPTS, alarm_id};

use crate::error::Error;
use crate::follower::Follower;
use crate::link::Link;
use crate::users::{Care, Replay};
use crate::world::{Position, Source, Space, State, World, race, within};

/// Percentage of the quota from which on this cluster is too full to be promoted.
const FULL_PERCENT: u64 = 95;

/// How many revisions this cluster may be behind when a promotion begins.
const BEHIND_MAX: u64 = 1000;
/// If it is further behind, it must catch up within this time. The promotion pauses writes for
/// about as long as catching up takes.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);

/// How long to wait for the last changes of the source.
const LAST_CHANGES_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of a promotion, or of its checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promoted {
    /// The last revision of the source.
    pub revision: u64,
    /// How long nobody could write, or an estimate.
    pub pause: Duration,
}

/// An attempt to promote a copy of the source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attempt {
    /// The cluster ID of the copy.
    copy: u64,
    /// Number of the attempt.
    number: u64,
}

fn not_now<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::NotNow(why.into()))
}

impl<W: World> Follower<W> {
    /// Does all that a promotion does, except to end writes, and estimates the pause.
    ///
    /// # Errors
    ///
    /// If this cluster cannot be promoted now.
    pub async fn check_promotion(&self) -> Result<Promoted, Error> {
        let link = self.ready_source().await?;
        let begun = self.world.now();
        // No attempt has this number, so this only shows whether alarms may be changed.
        self.set_alarm(&link, Attempt { number: u64::MAX, ..self.last_attempt() }, false).await?;
        let revision = link.position().await?.revision;
        self.take_last_state(&link, revision, Replay::GoesOn).await?;
        self.world.propose(Command::Nothing).await??;
        Ok(Promoted { revision, pause: self.world.now() - begun })
    }

    /// Ends writes at the source, and promotes this cluster.
    ///
    /// # Errors
    ///
    /// If it cannot be promoted now. The source then takes writes, unless the error says otherwise.
    pub async fn promote(&self) -> Result<Promoted, Error> {
        let (_pending, found) = (self.note_promotion(), self.last_attempt());
        let link = self.unless_superseded(found, self.ready_source()).await?;
        let attempt = self.attempt_after(found).await?;
        info!(source = link.url, attempt = attempt.number, "stopping writes at the source");
        let begun = self.world.now();
        let promoted = |revision| Promoted { revision, pause: self.world.now() - begun };
        match self.take_over(&link, attempt).await {
            Ok(revision) => {
                let promoted = promoted(revision);
                let pause = promoted.pause;
                info!(revision, ?pause, "promoted: clients can write to this cluster");
                Ok(promoted)
            }
            Err(error) => match self.cancel_promotion().await {
                Ok(()) => not_now(format!("the source takes writes again: {error}")),
                // The answer was lost.
                Err(_) if self.is_promoted() => Ok(promoted(self.revision())),
                Err(second) => not_now(format!(
                    "the source still takes no writes, because {second}: run `holdfast follow \
                     cancel`: {error}"
                )),
            },
        }
    }

    /// Checks whether this cluster can be promoted with what it has. The source is not asked.
    ///
    /// # Errors
    ///
    /// If there is nothing here yet.
    pub async fn check_promotion_without_source(&self) -> Result<Promoted, Error> {
        let state = self.world.latest().await?;
        let revision = state.view.revision().0;
        match state.follow.stage() {
            FollowStage::Following | FollowStage::Parted(_) if revision > 1 => {
                Ok(Promoted { revision, pause: Duration::ZERO })
            }
            FollowStage::Never
            | FollowStage::Copying
            | FollowStage::Following
            | FollowStage::Parted(_)
            | FollowStage::Promoted(_) => {
                not_now(format!("there is nothing here yet: {}", self.explain(&state)))
            }
        }
    }

    /// Promotes this cluster with what it has. The source is not asked.
    ///
    /// # Errors
    ///
    /// If there is nothing here yet, or this cluster cannot commit.
    pub async fn promote_without_source(&self) -> Result<Promoted, Error> {
        let (_pending, found) = (self.note_promotion(), self.last_attempt());
        let attempt = self.attempt_after(found).await?.number;
        let promoted = self.check_promotion_without_source().await?;
        let revision = promoted.revision;
        self.propose(FollowChange::Promote { revision, attempt }).await??;
        info!(revision, "promoted without the source: clients can write to this cluster");
        Ok(promoted)
    }

    /// Stops all promotions that have begun, and lets the source take writes again.
    ///
    /// # Errors
    ///
    /// If this cluster is promoted, or a call fails.
    pub async fn cancel_promotion(&self) -> Result<(), Error> {
        // From here on, earlier attempts can no longer succeed.
        let attempt = self.new_attempt().await?;
        let link = self.connect(None).await.or_else(|error| {
            not_now(format!(
                "no promotion can complete any more, but the source cannot be asked whether it \
                 takes writes: {error}"
            ))
        })?;
        self.unfreeze(&link, attempt).await?;
        if is_corrupt(&link, attempt).await? {
            return not_now(
                "the source refuses writes for another reason: its members' data differs, or \
                 another copy of it was promoted",
            );
        }
        info!(source = link.url, "the source takes writes again");
        Ok(())
    }

    /// Copies the source anew.
    ///
    /// # Errors
    ///
    /// If this cluster does not follow, or the source cannot be reached.
    pub async fn restart(&self) -> Result<(), Error> {
        let ours = self.world.latest().await?.view.revision().0;
        let Position { cluster_id, revision } = self.connect(None).await?.position().await?;
        if revision < ours {
            return not_now(format!(
                "the source is at revision {revision}, and this cluster at {ours}: its revisions \
                 must not go back, so begin with empty data directories"
            ));
        }
        Ok(self.propose(FollowChange::Begin { source: cluster_id, again: true }).await??)
    }

    /// Returns a connection to the source if this cluster can be promoted now.
    async fn ready_source(&self) -> Result<Link<W>, Error> {
        let state = self.world.latest().await?;
        match state.follow.stage() {
            FollowStage::Following => {}
            FollowStage::Promoted(revision) => {
                return not_now(format!("this cluster was promoted at revision {revision}"));
            }
            FollowStage::Never | FollowStage::Copying | FollowStage::Parted(_) => {
                return not_now(format!(
                    "this cluster cannot be promoted: {}",
                    self.explain(&state)
                ));
            }
        }
        self.check_space()?;
        let link = self.connect(None).await?;
        let Position { cluster_id: cluster, revision } = link.position().await?;
        if cluster != state.follow.source() {
            return not_now(format!("the source is another cluster than before: {cluster:x}"));
        }
        if self.revision() + BEHIND_MAX < revision && !self.reaches(revision, CATCH_UP_MAX).await {
            let ours = self.revision();
            return not_now(format!(
                "this cluster is at revision {ours}, over a second behind the source at \
                 {revision}: wait until it has caught up, or write less to the source"
            ));
        }
        if is_corrupt(&link, self.last_attempt()).await? {
            return not_now(
                "the source has the alarm CORRUPT: its members differ, so repair it first, or \
                 another copy of it was promoted",
            );
        }
        if state.follow.is_comparable() {
            self.compare(&link).await?;
        }
        // Then little is left for the pause.
        self.take_users(&link, Care::Roles, Replay::GoesOn).await?;
        Ok(link)
    }

    /// Checks that this cluster could take writes.
    fn check_space(&self) -> Result<(), Error> {
        let Space { counted, quota, has_alarm, .. } = self.world.space();
        match quota.filter(|quota| quota / 100 * FULL_PERCENT <= counted) {
            Some(quota) => not_now(format!(
                "this cluster could take no writes: it holds {counted} bytes, and its quota is \
                 {quota}; raise --quota-backend-bytes on all its members"
            )),
            None if has_alarm => not_now(
                "this cluster could take no writes, because it has an alarm: see \
                 `holdfast alarm list`",
            ),
            None => Ok(()),
        }
    }

    /// Says why this cluster does not follow.
    fn explain(&self, state: &State) -> String {
        let is_parted = matches!(state.follow.stage(), FollowStage::Parted(_));
        self.fault().filter(|_| !is_parted).unwrap_or_else(|| match state.follow.stage() {
            FollowStage::Never => "it has not reached a source".to_owned(),
            FollowStage::Copying => "the first copy of the source is in progress".to_owned(),
            FollowStage::Following => "the source is empty".to_owned(),
            FollowStage::Parted(why) => why.to_string(),
            FollowStage::Promoted(revision) => format!("promoted at revision {revision}"),
        })
    }

    /// Returns the last attempt that this member knows.
    pub(crate) fn last_attempt(&self) -> Attempt {
        Attempt { copy: self.world.cluster_id(), number: self.world.state().follow.attempt() }
    }

    async fn new_attempt(&self) -> Result<Attempt, Error> {
        match self.propose(FollowChange::Attempt).await? {
            Ok(()) => Ok(self.last_attempt()),
            Err(Rejection::OutOfStep) => {
                let why = self.explain(&self.world.state());
                not_now(format!("this cluster follows no other one: {why}"))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Records the attempt that directly follows `found`. Fails if another one came in between.
    async fn attempt_after(&self, found: Attempt) -> Result<Attempt, Error> {
        let attempt = self.new_attempt().await?;
        if attempt.number != found.number + 1 {
            return not_now(SUPERSEDED);
        }
        Ok(attempt)
    }

    /// Gives up work as soon as there is a later attempt than `last`.
    async fn unless_superseded<T>(
        &self,
        last: Attempt,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let superseded = async {
            self.world.until(&move |state| state.follow.attempt() != last.number).await;
            not_now(SUPERSEDED)
        };
        race(superseded, work).await
    }

    async fn take_over(&self, link: &Link<W>, attempt: Attempt) -> Result<u64, Error> {
        let last = match self.set_alarm(link, attempt, true).await? {
            Some(revision) => revision,
            None => link.position().await?.revision,
        };
        self.unless_superseded(attempt, self.take_last_state(link, last, Replay::Waits)).await?;
        self.propose(FollowChange::Promote { revision: last, attempt: attempt.number }).await??;
        Ok(last)
    }

    /// Waits for a revision. Returns whether it has arrived in time.
    async fn reaches(&self, revision: u64, limit: Duration) -> bool {
        let has_it = move |state: &State| revision <= state.view.revision().0;
        within(&*self.world, limit, self.world.until(&has_it)).await.is_some()
    }

    /// Waits for a revision, and takes over all that no watch carries.
    async fn take_last_state(
        &self,
        link: &Link<W>,
        last: u64,
        replay: Replay,
    ) -> Result<(), Error> {
        if !self.reaches(last, LAST_CHANGES_TIMEOUT).await {
            return not_now(format!("revision {last} of the source did not arrive in time"));
        }
        self.take_leases(link).await?;
        self.take_users(link, Care::Passwords, replay).await?;
        self.check_space()
    }

    /// Allows writes again, as far as they ended for attempts before this one. A later attempt, by
    /// somebody else, may need that they stay ended.
    pub(crate) async fn unfreeze(&self, link: &Link<W>, attempt: Attempt) -> Result<(), Error> {
        let raised = link.call(ALARM, || link.source.alarms()).await?;
        if raised.is_empty() {
            return Ok(());
        }
        for earlier in attempt.and_earlier().skip(1) {
            if raised.contains(&earlier.member_id()) {
                self.set_alarm(link, earlier, false).await?;
            }
        }
        Ok(())
    }

    async fn set_alarm(
        &self,
        link: &Link<W>,
        attempt: Attempt,
        is_raised: bool,
    ) -> Result<Option<u64>, Error> {
        link.call(ALARM, || link.source.set_alarm(attempt.member_id(), is_raised)).await
    }
}

const SUPERSEDED: &str =
    "the promotion was canceled, or another promotion or a new copy has begun meanwhile";

const ALARM: &str = "the alarm CORRUPT";

/// Returns whether the source takes no writes for another reason than earlier attempts: its members
/// differ, or another copy was promoted.
async fn is_corrupt<W: World>(link: &Link<W>, last: Attempt) -> Result<bool, Error> {
    let raised = link.call(ALARM, || link.source.alarms()).await?;
    Ok(raised.into_iter().any(|member| !last.and_earlier().any(|one| one.member_id() == member)))
}

impl Attempt {
    /// Returns the member for which the attempt raises the alarm.
    fn member_id(self) -> u64 {
        alarm_id(self.copy, self.number)
    }

    /// Returns this attempt and the earlier ones, the latest first.
    fn and_earlier(self) -> impl Iterator<Item = Attempt> {
        let numbers = self.number.saturating_sub(ATTEMPTS)..=self.number;
        numbers.rev().map(move |number| Attempt { number, ..self })
    }
}
