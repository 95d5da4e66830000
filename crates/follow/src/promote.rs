//! Promotion: makes this cluster independent of the source.
//!
//! ```text
//!   checks ─► Attempt ─► alarm CORRUPT at the source ─► its last revision ─► Promote
//!                         └────────── nobody can write ──────────────────────┘
//! ```
//!
//! The alarm ends all writes at one place in the source's log. If something fails afterwards, a new
//! attempt is recorded first, so that this promotion can no longer succeed, and only then the alarm
//! is cleared. Otherwise both could take writes. Each attempt has an alarm of its own, because
//! somebody else may have begun a later attempt by then.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use replica::Unavailable;
use store::{Command, FollowChange, FollowStage, Rejection};
use tokio::time::timeout;
use tracing::info;

use crate::source::{Attempt, SourceClient};
use crate::{Mirror, Stop};

/// How many revisions this cluster may be behind when a promotion begins.
const BEHIND_MAX: u64 = 1000;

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

impl Mirror {
    /// Checks whether this cluster can be promoted, and estimates the pause. Changes nothing.
    ///
    /// # Errors
    ///
    /// If it cannot be promoted now.
    pub async fn check_promotion(&self) -> Result<Promoted> {
        let (source, revision) = self.ready_source().await?;
        // The pause takes an entry in the log of both, and the way between them.
        let begun = Instant::now();
        source.revision().await?;
        self.handle.propose(Command::Nothing).await?;
        Ok(Promoted { revision, pause: begun.elapsed() * 2 })
    }

    /// Ends writes at the source, and promotes this cluster.
    ///
    /// # Errors
    ///
    /// If it cannot be promoted now. The source then takes writes, unless the error says otherwise.
    pub async fn promote(&self) -> Result<Promoted> {
        let (source, _) = self.ready_source().await?;
        let attempt = self.new_attempt().await?;
        info!(source = source.text, attempt = attempt.number, "ending writes at the source");
        let begun = Instant::now();
        match self.take_over(&source, attempt).await {
            Ok(revision) => {
                let pause = begun.elapsed();
                info!(revision, ?pause, "promoted: clients can write to this cluster");
                Ok(Promoted { revision, pause })
            }
            Err(error) => match self.cancel_promotion().await {
                Ok(()) => Err(error.context("the source takes writes again")),
                // The answer was lost.
                Err(_) if self.is_promoted() => Ok(Promoted {
                    revision: self.handle.published().view.revision().0,
                    pause: begun.elapsed(),
                }),
                Err(second) => Err(error.context(format!(
                    "the source still takes no writes, because {second:#}: run `holdfast follow \
                     cancel`"
                ))),
            },
        }
    }

    /// Promotes this cluster with what it has. The source is not asked.
    ///
    /// # Errors
    ///
    /// If there is nothing here yet, or this cluster cannot commit.
    pub async fn promote_without_source(&self) -> Result<Promoted> {
        let attempt = self.new_attempt().await?.number;
        let published = self.handle.read_index().await?;
        let revision = published.view.revision().0;
        match published.follow.stage() {
            FollowStage::Following | FollowStage::Parted(_) if revision > 1 => {}
            FollowStage::Never
            | FollowStage::Copying
            | FollowStage::Following
            | FollowStage::Parted(_)
            | FollowStage::Promoted(_) => {
                bail!("there is nothing here yet: {}", self.lag().explanation)
            }
        }
        self.propose(FollowChange::Promote { revision, attempt }).await??;
        info!(revision, "promoted without the source: clients can write to this cluster");
        Ok(Promoted { revision, pause: Duration::ZERO })
    }

    /// Lets the source take writes again.
    ///
    /// # Errors
    ///
    /// If this cluster is promoted, or a call fails.
    pub async fn cancel_promotion(&self) -> Result<()> {
        // From here on, earlier attempts can no longer succeed.
        let attempt = self.new_attempt().await?;
        let source = SourceClient::connect(&self.config, 0).await?;
        source.unfreeze(attempt).await?;
        if source.is_corrupt(attempt).await? {
            bail!(
                "the source takes no writes for another reason: its members differ, or another \
                 copy of it was promoted"
            );
        }
        info!(source = source.text, "the source takes writes again");
        Ok(())
    }

    /// Copies the source anew.
    ///
    /// # Errors
    ///
    /// If this cluster does not follow, or the source cannot be reached.
    pub async fn restart(&self) -> Result<()> {
        let source = SourceClient::connect(&self.config, 0).await?;
        let (source, revision) = source.revision().await?;
        let ours = self.handle.read_index().await?.view.revision().0;
        if revision < ours {
            bail!(
                "the source is at revision {revision}, and this cluster at {ours}: its revisions \
                 must not go back, so begin with empty data directories"
            );
        }
        self.propose(FollowChange::Begin { source, again: true }).await??;
        Ok(())
    }

    /// Returns a connection to the source if this cluster can be promoted now.
    async fn ready_source(&self) -> Result<(SourceClient, u64)> {
        let published = self.handle.read_index().await?;
        match published.follow.stage() {
            FollowStage::Following => {}
            FollowStage::Promoted(revision) => {
                bail!("this cluster was promoted at revision {revision}")
            }
            FollowStage::Never | FollowStage::Copying | FollowStage::Parted(_) => {
                bail!("this cluster cannot be promoted: {}", self.lag().explanation)
            }
        }
        let source = SourceClient::connect(&self.config, 0).await?;
        let (cluster, revision) = source.revision().await?;
        if cluster != published.follow.source() {
            bail!("the source is another cluster than before: {cluster:x}");
        }
        let ours = self.handle.published().view.revision().0;
        if ours + BEHIND_MAX < revision {
            bail!("this cluster is at revision {ours}, and the source at {revision}: wait");
        }
        if source.is_corrupt(self.last_attempt()).await? {
            bail!(
                "the source has the alarm CORRUPT: its members differ, so repair it first, or \
                 another copy of it was promoted"
            );
        }
        if published.follow.is_comparable() {
            match self.compare(&source).await {
                Ok(()) => {}
                Err(Stop::Failed(error)) => return Err(error),
                Err(Stop::Behind(why) | Stop::Diverged(why)) => bail!(why),
            }
        }
        Ok((source, revision))
    }

    /// Returns the last attempt that this member knows.
    pub(crate) fn last_attempt(&self) -> Attempt {
        let number = self.handle.published().follow.attempt();
        Attempt { copy: self.handle.identity().cluster_id, number }
    }

    async fn new_attempt(&self) -> Result<Attempt> {
        match self.propose(FollowChange::Attempt).await? {
            Ok(()) => Ok(self.last_attempt()),
            Err(Rejection::OutOfStep) => {
                bail!("this cluster follows no other one: {}", self.lag().explanation)
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn take_over(&self, source: &SourceClient, attempt: Attempt) -> Result<u64> {
        let last = source.freeze(attempt).await?;
        let mut changes = self.handle.changes();
        let reached = async {
            while self.handle.published().view.revision().0 < last {
                changes.changed().await.map_err(|_| Unavailable::Stopped)?;
            }
            Ok::<(), Unavailable>(())
        };
        timeout(LAST_CHANGES_TIMEOUT, reached)
            .await
            .with_context(|| format!("revision {last} of the source did not arrive in time"))??;
        match self.take_leases(source).await {
            Ok(()) => {}
            Err(Stop::Failed(error)) => return Err(error.context("taking over leases")),
            Err(Stop::Behind(why) | Stop::Diverged(why)) => bail!(why),
        }
        let promote = FollowChange::Promote { revision: last, attempt: attempt.number };
        self.propose(promote).await??;
        Ok(last)
    }
}
