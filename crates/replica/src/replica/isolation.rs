//! Keeps clients away from a member in [`Quarantine`].

use super::Replica;
use crate::event::Event;
use crate::output::{Reply, Unavailable};
use crate::quarantine::Quarantine;

/// The quarantine of this member.
#[derive(Debug)]
pub(super) struct Isolation {
    /// The cause, also if differences are only reported.
    pub(super) cause: Option<Quarantine>,
    is_unsaved: bool,
}

impl Isolation {
    pub(super) fn new(cause: Option<Quarantine>) -> Isolation {
        Isolation { cause, is_unsaved: false }
    }
}

impl Replica {
    /// Returns the quarantine that is in force.
    pub(super) fn quarantine(&self) -> Option<Quarantine> {
        self.isolation.cause.filter(|_| self.options.checks.enforces || self.has_forked())
    }

    pub(super) fn has_forked(&self) -> bool {
        matches!(self.isolation.cause, Some(Quarantine::Forked { .. }))
    }

    /// Stops serving and leading.
    pub(super) fn enter_quarantine(&mut self, cause: Quarantine) {
        if self.has_forked() {
            return;
        }
        self.core.resign();
        self.set_quarantine(Some(cause));
        // Their answers would come from the data that is in doubt.
        self.give_up_until(u64::MAX);
        // So do the answers of this turn that have not left yet.
        for (_, reply) in &mut self.out.replies {
            match reply {
                Reply::Applied { .. }
                | Reply::ReadReady
                | Reply::LeaseRenewed(_)
                | Reply::LeaseTimeToLive(_) => *reply = Reply::Unavailable(Unavailable::Timeout),
                Reply::Membership(_) | Reply::Transferred(_) | Reply::Unavailable(_) => {}
            }
        }
    }

    pub(super) fn set_quarantine(&mut self, cause: Option<Quarantine>) {
        self.isolation = Isolation { cause, is_unsaved: true };
        self.publication.is_stale = true;
        self.limit_campaigns();
        self.save_quarantine();
    }

    /// Saves a change. Each tick tries again: a member that stopped instead would forget it.
    pub(super) fn save_quarantine(&mut self) {
        let Isolation { cause, is_unsaved } = &mut self.isolation;
        *is_unsaved = *is_unsaved && Quarantine::save(*cause, &self.reports.files).is_err();
    }

    /// Refuses an event that the quarantine does not allow. Returns whether it did.
    pub(super) fn turns_away(&mut self, event: &Event) -> bool {
        if self.quarantine().is_none() {
            return false;
        }
        if let Event::Propose { ticket, .. }
        | Event::Read(ticket)
        | Event::ChangeMembership { ticket, .. }
        | Event::LeaseRenew { ticket, .. }
        | Event::LeaseTimeToLive { ticket, .. } = event
        {
            self.out.replies.push((*ticket, Reply::Unavailable(Unavailable::Quarantined)));
            return true;
        }
        self.has_forked() && matches!(event, Event::Peer { .. })
    }
}
