//! Simulation of accidents that can give one cluster two histories.
//!
//! The other simulations have one true history, and so must avoid these situations. Here each seed
//! draws one accident with its timing, sizes and distances, between crashes and resets. Real
//! replicas run on simulated disks. Each write has its own key, so the keys of a member, in the
//! order of their revisions, show its history without the product's help.
//!
//! The oracles: no process loses a key that it has shown; a key always follows the same key; at
//! most one history takes writes in the end; a majority that has served goes on; reports name the
//! right revisions; and resets cause no election.

mod machine;
mod oracles;
mod stories;
mod world;

use std::collections::BTreeMap;

use self::world::{STEP_MICROS, World};
use crate::probe::probes;
use crate::run::{Outcome, Record, violation_of};

probes! {
    MinorityStopped "A minority stopped beside a majority that had been put back.",
    RollbackHealed "Several disks were put back, and all members caught up.",
    SoleVoterStopped "A sole voter was stopped that had been put back and restarted.",
    FounderClaimed "A founder without its disk was stopped by its former peers.",
    StrangerIgnored "A lone member with data went on although another cluster called it.",
    FlagIgnored "A leftover --force-new-cluster was ignored.",
    RestoreRepeated "A majority was restored a second time, and a member of the first returned.",
    StatesKeptApart "A member was restored with another state than its peers.",
    AddressesChanged "All members got other addresses.",
    ResetSurvived "A follower called its leader after a reset, and kept it.",
    SnapshotInstalled "A member got a snapshot.",
    EntriesReleased "A member freed entries that all had reported.",
}

/// Runs a seed.
#[must_use]
pub fn run(seed: u64, record: Record) -> Outcome<String, Probes> {
    let mut world = World::new(seed, record);
    let (word, story) = world.random.weighted(&stories::ALL);
    let violation = violation_of(|| story(&mut world));
    let World { trace, probes, now, .. } = world;
    let struck = BTreeMap::from([(word.to_owned(), 1)]);
    Outcome { violation, trace, probes, struck, simulated: now * STEP_MICROS, events: now }
        .with_violation_noted()
}
