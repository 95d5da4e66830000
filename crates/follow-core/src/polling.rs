//! State of the source that a watch does not report, apart from users: leases without keys,
//! compactions, and alarms that failed promotions have left.

use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::time::Duration;

use store::FollowChange;

use crate::error::Error;
use crate::follower::Follower;
use crate::link::Link;
use crate::world::{Source, World};

/// How often leases are compared.
const INTERVAL: Duration = Duration::from_secs(10);

/// How often the source's compacted revision is asked for, in intervals.
const COMPACTION_INTERVALS: u32 = 6;

/// For how much longer than the source this cluster keeps history, if it has the space. Clients of
/// Kubernetes may resume a watch from ten minutes ago.
const HISTORY_KEPT: Duration = Duration::from_secs(15 * 60);

impl<W: World> Follower<W> {
    /// Keeps leases and the compacted revision up to date.
    pub(crate) async fn poll_source(&self, link: &Link<W>) -> Result<Infallible, Error> {
        let mut compactions = VecDeque::new();
        loop {
            for _ in 0..COMPACTION_INTERVALS {
                if self.world.space().is_short() {
                    self.compact(link, &mut compactions, Duration::ZERO).await?;
                }
                self.take_leases(link).await?;
                // The alarm of a canceled promotion may have been raised after that was canceled.
                self.unfreeze(link, self.last_attempt()).await?;
                self.world.sleep(INTERVAL).await;
            }
            self.compact(link, &mut compactions, HISTORY_KEPT).await?;
        }
    }

    /// Takes over leases that have no keys.
    pub(crate) async fn take_leases(&self, link: &Link<W>) -> Result<(), Error> {
        let known = self.world.leases().await?;
        let theirs: BTreeSet<i64> =
            link.call("the list of leases", || link.source.leases()).await?.into_iter().collect();
        let (mut granted, mut gone) = (Vec::new(), Vec::new());
        for id in theirs.iter().copied().filter(|id| known.get(*id).is_none()) {
            granted.extend(
                link.call("a lease", || link.source.lease_ttl(id)).await?.map(|ttl| (id, ttl)),
            );
        }
        for lease in known.iter().filter(|lease| !theirs.contains(&lease.id)) {
            // The list is that of one member, which may lag. The leader answers this.
            if link.call("a lease", || link.source.lease_ttl(lease.id)).await?.is_none() {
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
        link: &Link<W>,
        observed: &mut VecDeque<(Duration, u64)>,
        ago: Duration,
    ) -> Result<(), Error> {
        // A view that is held during a call would keep all later writes in memory.
        let (ours, compacted) = {
            let view = self.world.state().view;
            (view.revision().0, view.compacted())
        };
        let last = observed.back().map(|(_, revision)| *revision);
        let from = last.or(compacted.map(|revision| revision.0)).unwrap_or(1);
        if let Some(revision) = compacted_revision(link, from, ours).await? {
            observed.push_back((self.world.now(), revision));
        }
        let mut due = None;
        while let Some((_, revision)) =
            observed.pop_front_if(|(at, _)| *at + ago <= self.world.now())
        {
            due = Some(revision);
        }
        let is_new = |due: &u64| compacted.is_none_or(|compacted| compacted.0 < *due);
        let Some(revision) = due.filter(is_new) else { return Ok(()) };
        self.propose(FollowChange::Compact { revision: revision.cast_signed() }).await??;
        Ok(())
    }
}

/// Returns the first revision in `from..=to` that the source can still read; `None` if it can read
/// all of them.
async fn compacted_revision<W: World>(
    link: &Link<W>,
    from: u64,
    to: u64,
) -> Result<Option<u64>, Error> {
    let can_read_at = |revision| link.call("reading", move || link.source.can_read_at(revision));
    if can_read_at(from).await? {
        return Ok(None);
    }
    let (mut compacted, mut readable) = (from, to);
    while compacted + 1 < readable {
        let middle = compacted + (readable - compacted) / 2;
        if can_read_at(middle).await? {
            readable = middle;
        } else {
            compacted = middle;
        }
    }
    Ok(Some(readable))
}
