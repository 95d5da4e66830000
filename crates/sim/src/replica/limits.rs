//! What Holdfast does not promise. An oracle may excuse a run, and the simulator may avoid a
//! situation, only for a reason on this list. Runs count how often each was needed.

use crate::probe::probes;

probes! {
    MajorityLost "Progress after a majority has lost its data, or is cut off.",
    OnlyCopyDamaged "Progress if the only copy of a record is damaged.",
    DamagedLeaderStays "That a leader stays which lacks records for long.",
    WritesCountAsHung "That a leader stays whose writes take so long that its disk counts as hung.",
    DamagedMemberStarts "That a member with damaged files starts again.",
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
    QuarantineUnsaved "That a quarantine outlasts a restart if the disk could not store it.",
    BackupsHarmed "The bound on loss and on retention after files or keys of backups were lost.",
    NoLastingLeader "Repair of backups without a leader that lasts, and is fast enough.",
    FullCopyPromoted "Promotion of a copy that is full.",
}

pub use self::{Probe as Limit, Probes as Limits};
