//! Keeps clients away from a member in [`Quarantine`].

use super::{Context, Integrity};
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

impl Integrity {
    /// Returns the quarantine that is in force.
    pub(crate) fn quarantine(&self) -> Option<Quarantine> {
        self.isolation.cause.filter(|_| self.options.enforces || self.has_forked())
    }

    pub(crate) fn has_forked(&self) -> bool {
        matches!(self.isolation.cause, Some(Quarantine::Forked { .. }))
    }

    /// Stops serving and leading.
    pub(crate) fn enter_quarantine(&mut self, cx: &mut Context<'_>, cause: Quarantine) {
        if self.has_forked() {
            return;
        }
        cx.core.resign();
        self.set_quarantine(cx, Some(cause));
        cx.changes.has_stopped = true;
    }

    pub(crate) fn set_quarantine(&mut self, cx: &mut Context<'_>, cause: Option<Quarantine>) {
        self.isolation = Isolation { cause, is_unsaved: true };
        cx.changes.is_stale = true;
        self.limit_campaigns(cx);
        self.save_quarantine();
    }

    /// Saves a change. Each tick tries again: a member that stopped instead would forget it.
    pub(crate) fn save_quarantine(&mut self) {
        let Isolation { cause, is_unsaved } = &mut self.isolation;
        *is_unsaved = *is_unsaved && Quarantine::save(*cause, &self.reports.files).is_err();
    }

    /// Returns whether this member has found that its data differs, even if it still serves.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.isolation.cause.is_some()
    }
}
