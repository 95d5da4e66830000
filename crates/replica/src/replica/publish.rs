//! Publishes the state that clients can see.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft::{Membership, Payload};
use store::{MemberAttributes, MembershipContext, StateMachine};

use super::Replica;
use super::change::decode_context;
use super::rights::LastChange;
use crate::output::Published;

/// The last published state.
#[derive(Debug)]
pub(super) struct Publication {
    pub(super) published: Arc<Published>,
    /// Whether the state must be published although the log and the role are as before: it takes
    /// less memory, or a rollback or a quarantine has begun or ended.
    pub(super) is_stale: bool,
    rights: LastChange,
}

impl Replica {
    /// Publishes the state if clients can tell it from the last published one.
    pub(super) fn publish(&mut self) {
        if self.state_machine.removed().contains(&self.id.0) && !self.is_removal_reported {
            self.is_removal_reported = true;
            self.out.removed = true;
        }
        let last = &self.publication.published;
        let core = &self.core;
        let is_same = last.applied == self.applied
            && last.term == core.term()
            && last.role == core.role()
            && last.leader == core.leader()
            && last.is_starting == self.integrity.is_starting(&self.core, self.applied)
            && *last.membership == *core.membership();
        if is_same && !self.publication.is_stale {
            return;
        }
        let published = Arc::new(self.published_now());
        (self.publication.published, self.publication.is_stale) = (published.clone(), false);
        self.out.published = Some(published);
    }

    fn published_now(&self) -> Published {
        let (core, state_machine, last) =
            (&self.core, &self.state_machine, &*self.publication.published);
        let membership = if *last.membership == *core.membership() {
            last.membership.clone()
        } else {
            Arc::new(core.membership().clone())
        };
        Published {
            view: state_machine.view(),
            applied: self.applied,
            term: core.term(),
            role: core.role(),
            leader: core.leader(),
            membership,
            members: self.members_now(),
            removed: state_machine.removed().clone(),
            alarms: state_machine.alarms().clone(),
            cluster_version: state_machine
                .cluster_version()
                .unwrap_or(&last.cluster_version)
                .clone(),
            downgrade: state_machine.downgrade().cloned(),
            auth: state_machine.auth().clone(),
            has_old_rights: self.publication.rights.is_after(self.applied)
                || self.integrity.behind(&self.core, &self.applied_membership).is_some(),
            is_starting: self.integrity.is_starting(&self.core, self.applied),
            quarantine: self.integrity.quarantine(),
            follow: state_machine.follow().clone(),
            lineage: state_machine.lineage(),
            tally: state_machine.tally(),
        }
    }

    /// Returns the names and addresses of the members. Includes a member whose addition is not
    /// committed yet, because its vote may be needed to commit it.
    pub(super) fn members_now(&self) -> Arc<BTreeMap<u64, MemberAttributes>> {
        let mut members = self.state_machine.members().clone();
        if *self.core.membership() != self.applied_membership {
            for entry in self.core.entries().filter(|entry| self.applied.index < entry.index) {
                if let Payload::Membership(change) = &entry.payload
                    && let Ok((_, context)) = decode_context(&change.context)
                    && let MembershipContext::Added { member, attributes } = context
                {
                    Arc::make_mut(&mut members).entry(member).or_insert(attributes);
                }
            }
        }
        if let Some(moves) = &self.moves {
            moves.apply(Arc::make_mut(&mut members));
        }
        members
    }
}

impl Publication {
    /// Returns the first published state of a member that starts.
    pub(super) fn first(
        core: &raft::Raft,
        state_machine: &StateMachine,
        (applied, membership): (raft::EntryId, Membership),
    ) -> Publication {
        let unapplied = core.entries().filter(|entry| applied.index < entry.index);
        let rights = LastChange::find(state_machine.auth(), unapplied);
        let status = core.status();
        let published = Arc::new(Published {
            view: state_machine.view(),
            applied: raft::EntryId::ZERO,
            term: status.term,
            role: status.role,
            leader: None,
            membership: Arc::new(membership),
            members: state_machine.members().clone(),
            removed: state_machine.removed().clone(),
            alarms: state_machine.alarms().clone(),
            cluster_version: state_machine
                .cluster_version()
                .cloned()
                .unwrap_or_else(|| Arc::from("")),
            downgrade: state_machine.downgrade().cloned(),
            auth: state_machine.auth().clone(),
            has_old_rights: rights.is_after(applied),
            is_starting: false,
            quarantine: None,
            follow: state_machine.follow().clone(),
            lineage: state_machine.lineage(),
            tally: state_machine.tally(),
        });
        Publication { published, is_stale: true, rights }
    }
}
