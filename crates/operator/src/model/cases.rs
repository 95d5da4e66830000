//! Cases that must keep passing: written ones, and the seeds that find the planted bugs.

use serde_json::json;

use super::world::Space;
use super::{Run, run};

#[test]
fn authorities_return_before_the_first_claim_is_marked() {
    run(0..2, async |run| {
        run.grow_to(1).await;
        run.create_again(true).await;
    });
}

#[test]
fn damaged_member_and_volume_that_needs_a_restart_do_not_block_each_other() {
    for replicas in [3, 5] {
        run(0..1, async |run| {
            run.world.lock().edit(&json!({"replicas": replicas, "version": "0.3.0"}));
            run.settle().await;
            let mut world = run.world.lock();
            world.platform.grows_offline = true;
            world.disks.get_mut(&1).unwrap().is_damaged = true;
            world.disks.get_mut(&2).unwrap().space = Space::Short;
        });
    }
}

#[test]
fn empty_learner_is_no_lost_data() {
    run(0..1, async |run| {
        run.world.lock().edit(&json!({"replicas": 3, "version": "0.3.0"}));
        run.grow_to(3).await;
        run.reconcile(true).await;
        let mut world = run.world.lock();
        world.disks.get_mut(&0).unwrap().space = Space::Full;
        world.leader = None;
    });
}

/// Declares a test for the first seed that finds each planted bug.
macro_rules! known_seeds {
    ($($name:ident = $seed:literal,)+) => {
        $(#[test] fn $name() { run($seed..=$seed, Run::disturb); })+
    };
}

known_seeds! {
    full_member_is_no_part_of_a_quorum = 4,
    member_short_of_space_stands_in_for_nobody = 70,
    last_copy_stays = 13,
    retain_holds_during_a_pause = 30,
    unknown_storage_class_costs_no_member = 24,
    refused_pod_costs_no_member = 32,
    correction_needs_no_leader = 38,
    volumes_wait_for_no_other_member = 55,
    damaged_member_is_replaced = 14,
    authorities_return = 30,
    storage_format_returns = 30,
}
