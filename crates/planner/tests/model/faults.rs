//! The operator in the model, and its faults.

use std::collections::VecDeque;

use planner::plan;

use super::world::{Objects, World};
use crate::reference::conditions::assert_documented;

/// Number of observations that a cache may be behind.
const HISTORY_MAX: usize = 8;

/// A fault at one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The operator crashes before the write. A write that is refused because of a conflict looks
    /// the same.
    Before,
    /// The operator crashes after the step and before it writes the status. A write whose answer is
    /// lost looks the same.
    After,
    /// The step is executed twice.
    Twice,
}

pub(super) const FAULTS: [Fault; 3] = [Fault::Before, Fault::After, Fault::Twice];

/// The faults of one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trouble {
    /// Number of the write at which the fault occurs, counted over the whole run.
    pub(super) at: usize,
    pub(super) fault: Fault,
    /// Age of the cache after the fault, in observations. It lasts for as many observations.
    pub(super) stale: usize,
    /// Number of ticks without watch events after the fault.
    pub(super) missed: usize,
}

/// The operator.
pub(super) struct Operator {
    history: VecDeque<Objects>,
    trouble: Option<Trouble>,
    /// Number of observations for which the cache remains stale.
    old_for: usize,
    asleep: usize,
}

impl Operator {
    pub(super) fn new(trouble: Option<Trouble>) -> Operator {
        Operator { history: VecDeque::new(), trouble, old_for: 0, asleep: 0 }
    }

    /// Runs one reconciliation. Returns whether it wrote anything.
    pub(super) fn look(&mut self, world: &mut World) -> bool {
        self.history.push_front(world.objects.clone());
        self.history.truncate(HISTORY_MAX);
        if self.asleep > 0 {
            self.asleep -= 1;
            return true;
        }
        let behind = match self.trouble {
            Some(trouble) if self.old_for > 0 => {
                self.old_for -= 1;
                trouble.stale.min(self.history.len() - 1)
            }
            Some(_) | None => 0,
        };
        let cache = self.history[behind].clone();
        let Some(observed) = world.observe(&cache) else { return false };
        world.planned_pods.clone_from(&observed.wanted_pods);
        let made = plan(&world.spec, &observed);
        assert_documented(&made.status);
        if self.trouble.is_none() || behind > 0 {
            assert_eq!(made, plan(&world.spec, &observed), "the same twice is decided differently");
        }
        let fault = self.trouble.filter(|trouble| trouble.at == world.writes);
        if let (Some(trouble), Some(_)) = (fault, &made.step) {
            self.old_for = trouble.stale;
            self.asleep = trouble.missed;
            // The write counts even if it fails, so that the fault occurs only once.
            world.writes += 1;
        }
        let fault = fault.map(|trouble| trouble.fault);
        if let Some(step) = &made.step {
            match fault {
                Some(Fault::Before) => return true,
                Some(Fault::After) => {
                    world.apply(step);
                    return true;
                }
                Some(Fault::Twice) => {
                    world.apply(step);
                    world.apply(step);
                }
                None => drop(world.apply(step)),
            }
        }
        // The status is written with the version that was read. An outdated version is refused.
        let is_new = made.status != observed.cluster.status;
        if let Some(cluster) = &mut world.objects.cluster
            && is_new
            && cluster.uid == observed.cluster.uid
            && cluster.status == observed.cluster.status
        {
            assert!(
                cluster.status.cluster_id.is_none()
                    || cluster.status.cluster_id == made.status.cluster_id
                    || world.rafts.values().any(|raft| raft.log.is_lost),
                "the cluster's ID changes"
            );
            cluster.status = made.status;
        }
        made.step.is_some() || is_new
    }
}
