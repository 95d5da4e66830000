//! Decides which operator manages a cluster, if the scopes of several cover it. Two of them with
//! different settings would undo each other's changes, and restart members without end.
//!
//! `status.operator` names the one that manages it. An operator writes the status before its first
//! step, on the condition that the object has not changed, so only one can take a cluster.
//!
//! An operator may not read another's Lease. To learn whether the other still exists, it writes
//! `status.claim`. The managing operator removes that; if it stays, the cluster is free.

use std::time::Duration;

use crate::crd::{Claim, RaftClusterStatus};

/// Time that the managing operator has to remove a claim, and the pause between two claims.
pub const CLAIM_PATIENCE: Duration = Duration::from_secs(45);

/// What an operator does with a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContestStep {
    /// It plans, and executes the plan.
    Manage,
    /// It writes a claim.
    Claim,
    /// It waits for this duration, or until the object changes.
    Wait(Duration),
}

/// What an operator has seen of a cluster that another one manages.
#[derive(Clone, Debug, Default)]
pub struct Contest {
    /// The claim in the status, and since when it has been there or absent.
    seen: Option<(Option<Claim>, Duration)>,
}

impl Contest {
    /// Returns whether another operator managed the cluster at the last step.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.seen.is_some()
    }

    /// Decides for the operator `me`. `now` is read from a monotonic clock of this process; the
    /// clocks of different operators are never compared.
    pub fn step(&mut self, status: &RaftClusterStatus, me: &str, now: Duration) -> ContestStep {
        if status.operator.as_deref().is_none_or(|operator| operator == me) {
            self.seen = None;
            return ContestStep::Manage;
        }
        let is_first = self.seen.is_none();
        let same = self.seen.take().filter(|(claim, _)| *claim == status.claim);
        let since = same.map_or(now, |(_, since)| since);
        let left = CLAIM_PATIENCE.saturating_sub(now.saturating_sub(since));
        let (step, since) = match &status.claim {
            Some(_) if left.is_zero() => (ContestStep::Manage, since),
            None if left.is_zero() || is_first => (ContestStep::Claim, now),
            Some(_) | None => (ContestStep::Wait(left), since),
        };
        self.seen = Some((status.claim.clone(), since));
        step
    }
}
