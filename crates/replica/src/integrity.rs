//! Answers whether this member may serve, vote and lead, from what its peers tell about their
//! disks and their data.

mod checks;
mod isolation;
mod reports;

use raft::{EntryId, Index, MemberId, Membership, Raft};
use store::StateMachine;

use self::checks::Checks;
use self::isolation::Isolation;
pub use self::reports::CALL_WAIT_MILLIS;
use self::reports::Reports;
use crate::fault::Fault;
use crate::journal::Journal;
use crate::message::PeerMessage;
use crate::options::{CheckOptions, Options};
use crate::output::Outgoing;
use crate::quarantine::Quarantine;
use crate::rollback::Files;

/// All evidence about this member's data, and what follows from it.
#[derive(Debug)]
pub(crate) struct Integrity {
    id: MemberId,
    options: CheckOptions,
    tick_millis: u32,
    /// The number of ticks since the start.
    now: u64,
    reports: Reports,
    checks: Checks,
    isolation: Isolation,
}

/// The other parts of the replica that [`Integrity`] works with.
pub(crate) struct Context<'r> {
    pub(crate) core: &'r mut Raft,
    pub(crate) journal: &'r Journal,
    pub(crate) state: &'r StateMachine,
    /// The last applied entry.
    pub(crate) applied: EntryId,
    /// The configuration at that entry.
    pub(crate) membership: &'r Membership,
    pub(crate) messages: &'r mut Vec<Outgoing>,
    pub(crate) changes: Changes,
}

/// What the replica must do after a call.
#[derive(Default)]
pub(crate) struct Changes {
    /// Whether its state must be published again.
    pub(crate) is_stale: bool,
    /// Whether a quarantine has begun, so that waiting clients must be turned away.
    pub(crate) has_stopped: bool,
    pub(crate) fault: Option<Box<Fault>>,
}

impl Context<'_> {
    fn is_sole_voter(&self) -> bool {
        self.core.membership().voters().eq([self.core.id()])
    }
}

impl Integrity {
    /// Reads the files. `names` are all that the directory has, and the log ends at `last`.
    pub(crate) fn read(
        files: Files,
        names: &[String],
        options: &Options,
        last: Index,
    ) -> Integrity {
        let reports = Reports::read(files, names);
        Integrity {
            id: options.core.id,
            options: options.checks,
            tick_millis: options.tick_millis,
            now: 0,
            checks: Checks::new(last, names),
            isolation: Isolation::new(Quarantine::read(&reports.files, names)),
            reports,
        }
    }

    pub(crate) fn count_tick(&mut self) {
        self.now += 1;
    }

    /// Returns what the comparison knows about the peers.
    pub(crate) fn checks(&self) -> &Checks {
        &self.checks
    }

    fn send(&self, cx: &mut Context<'_>, to: MemberId, message: PeerMessage) {
        if !self.has_forked() {
            cx.messages.push(Outgoing { to, message });
        }
    }

    fn ticks_of(&self, millis: u32) -> u64 {
        millis.div_ceil(self.tick_millis).into()
    }
}
