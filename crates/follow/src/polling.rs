//! State of the source that a watch does not report: leases without keys, users and roles,
//! compactions, and alarms that failed promotions have left.

use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::time::{Duration, Instant};

use store::FollowChange;
use tokio::time::{MissedTickBehavior, interval};

use crate::source::SourceClient;
use crate::{Mirror, Stop};

/// How often leases and users are compared.
const INTERVAL: Duration = Duration::from_secs(10);

/// How often the source's compacted revision is asked for, in intervals.
const COMPACTION_INTERVALS: u32 = 6;

/// For how much longer than the source this cluster keeps history. Clients of Kubernetes may resume
/// a watch from ten minutes ago.
const HISTORY_KEPT: Duration = Duration::from_secs(15 * 60);

impl Mirror {
    /// Keeps leases, users and the compacted revision up to date. `users` is the revision of the
    /// source's users when following began.
    pub(crate) async fn poll_source(
        &self,
        source: &SourceClient,
        users: Option<u64>,
    ) -> Result<Infallible, Stop> {
        let mut clock = interval(INTERVAL);
        clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut compactions = VecDeque::new();
        for round in 0_u32.. {
            clock.tick().await;
            self.take_leases(source).await?;
            // The alarm of a canceled promotion may have been raised after that was canceled.
            source.unfreeze(self.last_attempt()).await?;
            if users != source.auth_revision().await? {
                return Err(Stop::Behind("users or roles have changed at the source".to_owned()));
            }
            if round.is_multiple_of(COMPACTION_INTERVALS) {
                self.compact(source, &mut compactions).await?;
            }
        }
        unreachable!("rounds are not counted to their end")
    }

    /// Takes over leases that have no keys.
    pub(crate) async fn take_leases(&self, source: &SourceClient) -> Result<(), Stop> {
        let known = self.handle.lease_table().await?;
        let theirs: BTreeSet<i64> = source.leases().await?.into_iter().collect();
        let (mut granted, mut gone) = (Vec::new(), Vec::new());
        for id in theirs.iter().copied().filter(|id| known.get(*id).is_none()) {
            granted.extend(source.lease_ttl(id).await?.map(|ttl| (id, ttl)));
        }
        for lease in known.iter().filter(|lease| !theirs.contains(&lease.id)) {
            // The list is that of one member, which may lag. The leader answers this.
            if source.lease_ttl(lease.id).await?.is_none() {
                gone.push(lease.id);
            }
        }
        if !granted.is_empty() || !gone.is_empty() {
            self.propose(FollowChange::Leases { granted, gone }).await??;
        }
        Ok(())
    }

    /// Compacts up to where the source was compacted some time ago.
    async fn compact(
        &self,
        source: &SourceClient,
        observed: &mut VecDeque<(Instant, u64)>,
    ) -> Result<(), Stop> {
        let view = self.handle.published().view.clone();
        let last = observed.back().map(|(_, revision)| *revision);
        let from = last.or(view.compacted().map(|revision| revision.0)).unwrap_or(1);
        if let Some(revision) = compacted_revision(source, from, view.revision().0).await? {
            observed.push_back((Instant::now(), revision));
        }
        let mut due = None;
        while let Some((_, revision)) =
            observed.pop_front_if(|(at, _)| at.elapsed() >= HISTORY_KEPT)
        {
            due = Some(revision);
        }
        let is_new = |due: &u64| view.compacted().is_none_or(|ours| ours.0 < *due);
        let Some(revision) = due.filter(is_new) else { return Ok(()) };
        self.propose(FollowChange::Compact { revision: i64::try_from(revision)? }).await??;
        Ok(())
    }
}

/// Returns the first revision in `from..=to` that the source can still read; `None` if it can read
/// all of them.
async fn compacted_revision(
    source: &SourceClient,
    from: u64,
    to: u64,
) -> Result<Option<u64>, Stop> {
    if source.can_read_at(from).await? {
        return Ok(None);
    }
    let (mut compacted, mut readable) = (from, to);
    while compacted + 1 < readable {
        let middle = compacted + (readable - compacted) / 2;
        if source.can_read_at(middle).await? {
            readable = middle;
        } else {
            compacted = middle;
        }
    }
    Ok(Some(readable))
}
