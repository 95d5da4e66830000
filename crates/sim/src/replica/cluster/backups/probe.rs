//! Situations in the simulation of backups.

use crate::probe::probes;

probes! {
    Restored "A claimed moment was restored.",
    RestoredWithinFile "A moment between the ends of two files was restored.",
    Gap "A history had several ranges.",
    LossRefused "A restore failed, because it would have given less than was asked for.",
    LossAccepted "A restore gave the last good moment, as it was allowed to.",
    FilePassedOver "A restore took other files instead of a damaged one.",
    SeveralHistories "A restore refused to choose among histories.",
    Deleted "Retention deleted files.",
    Pinned "A snapshot was kept under a name.",
    Flushed "A leader stored all changes on request.",
    Failing "A leader reported a fault.",
    ClockOffset "A leader reported that its clock is wrong.",
    Repaired "A leader had repaired its backups after files or keys were lost.",
    BoundHeld "In a calm run, no more than the permitted loss was missing.",
    ClusterRestored "A new cluster began with the backups of a lost one.",
}

impl Probes {
    /// Counts an occurrence of the situation if `has_happened` is true.
    pub(super) fn hit_if(&mut self, probe: Probe, has_happened: bool) {
        self.counts[probe as usize] += u64::from(has_happened);
    }
}
