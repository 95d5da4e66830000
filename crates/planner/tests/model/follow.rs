//! Following another cluster in the model.

use std::time::Duration;

use planner::crd::{FollowSpec, FollowState};
use planner::observed::{FollowReport, ObservedCluster, may_be_following};
use planner::step::FollowStep;

use super::world::{Objects, World};

/// The followed cluster.
#[derive(Debug, Default)]
pub(super) struct CertificateSource {
    /// Whether it takes no writes, because of a promotion.
    is_frozen: bool,
    /// Whether the next promotion stops halfway, and the user withdraws it then.
    pub(super) breaks_promotion: bool,
}

impl World {
    /// The user creates another cluster, which follows the source.
    pub(super) fn create_follower(&mut self) {
        self.objects = Objects::default();
        self.disks.clear();
        self.rafts.clear();
        self.spec.follow = Some(FollowSpec::default());
        self.create();
    }

    pub(super) fn ask_for_promotion(&mut self, promote: bool) {
        self.spec.follow.as_mut().unwrap().promote = promote;
    }

    /// The members follow the source, if their cluster has no data of its own.
    pub(super) fn follow_source(&mut self) {
        for raft in self.rafts.values_mut().filter(|raft| raft.leader.is_some()) {
            if raft.follow == FollowState::Copying {
                raft.follow = FollowState::Following;
            } else if raft.follow == FollowState::NotFollowing && self.spec.follow.is_some() {
                assert!(raft.users.root.is_none(), "a cluster with a user cannot follow");
                raft.follow = FollowState::Copying;
            }
            let is_promoted = raft.follow == FollowState::Promoted;
            assert!(!is_promoted || self.source.is_frozen, "both clusters take writes");
        }
    }

    fn follow_state(&self) -> FollowState {
        let mut led = self.rafts.values().filter(|raft| raft.leader.is_some());
        led.next().map_or(FollowState::NotFollowing, |raft| raft.follow)
    }

    pub(super) fn follow_seen(&self, cluster: &ObservedCluster) -> Option<FollowReport> {
        self.heard_report().filter(|_| may_be_following(&self.spec, &cluster.status))?;
        Some(FollowReport {
            state: self.follow_state(),
            explanation: String::new(),
            revision: 1,
            source_revision: Some(1),
            lag: Some(Duration::ZERO),
        })
    }

    /// Executes a step that ends following, with the refusals of the server.
    pub(super) fn end_following(&mut self, step: FollowStep) -> bool {
        let status = self.objects.cluster.as_mut().map(|cluster| &mut cluster.status);
        let recorded = status.and_then(|status| status.follow.as_mut());
        let mut led = self.rafts.values_mut().filter(|raft| raft.leader.is_some());
        let (Some(recorded), Some(raft)) = (recorded, led.next()) else { return false };
        match (step, raft.follow) {
            (FollowStep::Promote, FollowState::Following) => {
                let asked = self.spec.follow.as_mut().expect("the specification has the source");
                if !asked.promote {
                    // The executor reads the specification again.
                    return false;
                }
                recorded.promoting = true;
                self.source.is_frozen = true;
                if self.source.breaks_promotion {
                    asked.promote = false;
                    return false;
                }
                raft.follow = FollowState::Promoted;
            }
            (FollowStep::CallOff, FollowState::Following) => {
                self.source.is_frozen = false;
                recorded.promoting = false;
            }
            (FollowStep::Promote | FollowStep::PromoteAlone | FollowStep::CallOff, _) => {
                return false;
            }
        }
        true
    }

    /// Returns whether exactly that cluster takes writes that the user wants.
    pub(super) fn is_follow_reached(&self) -> bool {
        let Some(asked) = &self.spec.follow else { return true };
        let wanted = if asked.promote { FollowState::Promoted } else { FollowState::Following };
        self.follow_state() == wanted && self.source.is_frozen == asked.promote
    }
}
