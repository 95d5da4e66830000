//! What Holdfast does not promise. An oracle may excuse a run, and the simulator may avoid a
//! situation, only for a reason on this list. `bounds.txt` limits how many runs each may excuse.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::panic::Location;

use crate::probe::probes;

probes! {
    MajorityLost "Progress after a majority has lost its data, or is cut off.",
    OnlyCopyDamaged "Progress if the only copy of a record is damaged.",
    DamagedLeaderStays "That a leader stays which lacks records for long.",
    WritesCountAsHung "That a leader stays whose writes take so long that its disk counts as hung.",
    DamagedMemberStarts "That a member with damaged files starts again.",
    DamagedMemberRuns "That a member keeps running whose data is damaged, or differs.",
    DamagedBase "That such a member can add the leader's segments to its own.",
    RollbackUnknown "Noticing a rollback that no peer which the member meets can know.",
    RollbackHidden "Noticing a rollback if the member restarts before it hears from a peer.",
    SeveralRollbacks "Safety if a second disk is put back before the first has caught up.",
    RollbackWithoutVoters "Recovery from a rollback without a voter that has the newest log.",
    BypassedVoter "Safety of a rollback past a change of members that the only other voter missed.",
    LateCall "Keeping writes of a sole voter that was put back, if no peer calls in time.",
    CloneAlone "Stopping a clone that no member answers.",
    CloneOfUncalled "Stopping a clone with the settings of a member that no peer has ever called.",
    BeforeTheCheck "Right answers, snapshots and backups from a member before it finds it differs.",
    NoMajorityToCompare "Finding the member that differs without a majority of confirmed voters.",
    WitnessAwaitsSnapshot "A comparison with a voter that needs the differing member's snapshot.",
    QuarantineUnsaved "That a quarantine outlasts a restart if the disk could not store it.",
    BackupsHarmed "The bound on loss and on retention after files or keys of backups were lost.",
    NoLastingLeader "Repair of backups without a leader that lasts.",
    SlowRepair "Repair of backups in time if members are down or slow, or the store is slow.",
    RetryPending "Repair of backups during the pause after a failed upload.",
    PinExpired "That a named backup is there if it has expired before the answer arrives.",
    DamageUnread "Repair of a damaged file that the leader's checks have not reached yet.",
    OldKeyNeeded "A restore with the newest key alone while a snapshot is being uploaded.",
    FullCopyPromoted "Promotion of a copy that is full.",
    SuccessorUnreached "Stopping old members that kept running, or did not reach their successor.",
    ClustersNeverMeet "Reporting two clusters if neither calls the other, or one runs 0.4.0.",
    MajorityPutBack "That a majority goes on whose disks were put back past a change of members.",
    RefusalOfEarlierRelease "Telling which disk a refusal is about if one side runs 0.4.0.",
    SoleMemberRestarted "Sparing a sole member that wrote after a recovery, and then restarted.",
    TwoMajorities "That a majority goes on beside a diverged one that serves with other voters.",
}

pub use self::Probe as Limit;

/// A place in the simulator that asks for an excuse.
pub type Place = &'static Location<'static>;

/// The excuses of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    granted: RefCell<Probes>,
    asked: RefCell<BTreeSet<(Limit, Place)>>,
}

impl Limits {
    /// Returns the condition of an excuse, and counts it.
    ///
    /// Call it before the oracle judges, and let only its result excuse. An excuse that is counted
    /// only after a failure has the same count however wide its condition is.
    #[must_use]
    #[track_caller]
    pub(crate) fn excuses(&self, limit: Limit, condition: bool) -> bool {
        self.asked.borrow_mut().insert((limit, Location::caller()));
        if condition {
            self.granted.borrow_mut().hit(limit);
        }
        condition
    }

    pub(crate) fn add(&mut self, other: &Limits) {
        self.granted.get_mut().add(&other.granted.borrow());
        self.asked.get_mut().extend(other.asked());
    }

    /// Returns how often each excuse applied.
    #[must_use]
    pub fn granted(&self) -> Probes {
        self.granted.borrow().clone()
    }

    /// Returns the places that have asked for each excuse, whether it applied or not.
    #[must_use]
    pub fn asked(&self) -> BTreeSet<(Limit, Place)> {
        self.asked.borrow().clone()
    }
}
