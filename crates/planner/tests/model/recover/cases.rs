//! Ways to lose a majority, each with every moment of return and a fault at every write.

use std::ops::Range;

use crate::model::faults::{FAULTS, Operator, Trouble};
use crate::model::transitions::{first_write, settle, writes_step};
use crate::model::world::World;

/// Number of ticks after a loss in which the lost members return in one of the runs.
const RETURNS_MAX: usize = 24;

/// Members of a cluster that are lost, and how.
struct Case {
    name: &'static str,
    replicas: u32,
    lose: fn(&mut World),
    /// Whether the cluster serves again although nobody returns.
    is_recovered: bool,
}

const CASES: &[Case] = &[
    Case {
        name: "one of three destroyed, one cut off",
        replicas: 3,
        lose: |world| {
            world.destroy(0);
            world.cut_off(1);
        },
        is_recovered: true,
    },
    Case {
        name: "two of three cut off",
        replicas: 3,
        lose: |world| (0..2).for_each(|ordinal| world.cut_off(ordinal)),
        is_recovered: false,
    },
    Case {
        name: "two of three cut off, and their pods and claims deleted",
        replicas: 3,
        lose: |world| {
            (1..3).for_each(|ordinal| {
                world.cut_off(ordinal);
                world.delete_by_force(ordinal);
            });
        },
        is_recovered: false,
    },
    Case {
        name: "one of five destroyed, two cut off one after the other",
        replicas: 5,
        lose: |world| {
            world.cut_off(4);
            world.tick();
            world.destroy(0);
            world.cut_off(3);
        },
        is_recovered: true,
    },
    Case {
        name: "one of five destroyed, two cut off, and one of the others behind",
        replicas: 5,
        lose: |world| {
            world.cut_off(1);
            world.tick();
            world.reconnect();
            world.destroy(0);
            world.cut_off(3);
            world.cut_off(4);
        },
        is_recovered: true,
    },
    Case {
        name: "two of five destroyed, two cut off that have more than the survivor",
        replicas: 5,
        lose: |world| {
            [0, 3, 4].into_iter().for_each(|ordinal| world.cut_off(ordinal));
            world.tick();
            world.destroy(0);
            world.destroy(1);
        },
        is_recovered: true,
    },
    Case {
        name: "the backups have more than the survivor",
        replicas: 3,
        lose: lose_with_newer_backups,
        is_recovered: true,
    },
    Case {
        name: "the backups have more than the survivor, and are damaged",
        replicas: 3,
        lose: |world| {
            lose_with_newer_backups(world);
            world.loss.is_backup_damaged = true;
        },
        is_recovered: true,
    },
    Case {
        name: "two of three destroyed, one cut off, and backups",
        replicas: 3,
        lose: lose_all,
        is_recovered: true,
    },
    Case {
        name: "one of three destroyed, two cut off, and backups",
        replicas: 3,
        lose: |world| {
            world.back_up();
            world.destroy(0);
            world.delete_by_force(0);
            (1..3).for_each(|ordinal| world.cut_off(ordinal));
        },
        is_recovered: false,
    },
];

fn lose_with_newer_backups(world: &mut World) {
    world.back_up();
    world.cut_off(2);
    (0..3).for_each(|_| world.tick());
    world.reconnect();
    world.destroy(0);
    world.cut_off(1);
}

/// No member answers, and two pods start on empty volumes.
fn lose_all(world: &mut World) {
    world.back_up();
    world.cut_off(2);
    for ordinal in 0..2 {
        world.destroy(ordinal);
        world.delete_by_force(ordinal);
    }
}

/// Loses members of a settled cluster. Those that are cut off return after some ticks. Returns the
/// numbers of the writes after the loss: other tests put faults into the bootstrap.
fn run(case: &Case, returns_in: Option<usize>, trouble: Option<Trouble>) -> Range<usize> {
    let name = format!("{}, back in {returns_in:?}, {trouble:?}", case.name);
    let mut world = World::new(case.replicas);
    let mut operator = Operator::new(trouble);
    let voters = usize::try_from(case.replicas).unwrap();
    settle(&mut world, &mut operator, voters, &name);
    // An approval that somebody left behind has no effect.
    world.spec.approve = Some("recover-00000000".to_owned());
    world.loss.is_approving = true;
    let first = world.writes;
    (case.lose)(&mut world);
    world.loss.returns_in = returns_in;
    if returns_in.is_none() && !case.is_recovered {
        for _ in 0..RETURNS_MAX {
            operator.look(&mut world);
            world.tick();
        }
        assert!(world.loss.approved.is_empty(), "{name}: a recovery is proposed");
        return first..world.writes;
    }
    world.tick();
    settle(&mut world, &mut operator, voters, &name);
    let is_new = world.rafts.values().any(|raft| raft.log.is_lost);
    assert!(is_new || returns_in.is_some(), "{name}: the old cluster serves");
    first..world.writes
}

#[test]
fn lost_majority_is_recovered_only_if_the_lost_cannot_return() {
    for case in CASES {
        for returns_in in std::iter::once(None).chain((0..RETURNS_MAX).map(Some)) {
            run(case, returns_in, None);
        }
    }
}

#[test]
fn lost_majority_is_recovered_with_a_fault_at_every_write() {
    for case in CASES {
        for returns_in in [None, Some(7), Some(9), Some(11)] {
            for at in run(case, returns_in, None).skip(first_write()).step_by(writes_step()) {
                for fault in FAULTS {
                    for stale in [0, 3] {
                        let trouble = Trouble { at, fault, stale, missed: stale };
                        run(case, returns_in, Some(trouble));
                    }
                }
            }
        }
    }
}

#[test]
fn survivor_that_missed_a_promotion_does_not_continue() {
    let mut world = World::new(3);
    let mut operator = Operator::new(None);
    settle(&mut world, &mut operator, 3, "bootstrap");
    world.destroy(0);
    let mut is_learning = false;
    for _ in 0..100 {
        operator.look(&mut world);
        let mut members = world.rafts.values().flat_map(|raft| raft.members.values());
        let has_learner = members.any(|member| member.is_learner);
        if is_learning && !has_learner {
            break;
        }
        is_learning = has_learner;
        world.tick();
    }
    assert!(is_learning, "the member is not replaced");
    // The third member does not learn that the new one votes. Both others continue without it, and
    // then the operator reaches only the third.
    world.cut_off(2);
    world.tick();
    operator.look(&mut world);
    world.reconnect();
    (0..2).for_each(|ordinal| world.cut_off(ordinal));
    world.loss.is_approving = true;
    for _ in 0..RETURNS_MAX {
        world.tick();
        operator.look(&mut world);
    }
    assert!(world.loss.approved.is_empty(), "a recovery is proposed");
}

#[test]
fn cluster_is_recovered_only_if_an_earlier_restore_cannot_serve() {
    let mut world = World::new(3);
    let mut operator = Operator::new(None);
    settle(&mut world, &mut operator, 3, "bootstrap");
    lose_all(&mut world);
    world.loss.is_approving = true;
    let is_restored = (0..RETURNS_MAX).any(|_| {
        world.tick();
        operator.look(&mut world);
        world.rafts.len() == 2
    });
    assert!(is_restored, "the backups are not restored");
    // The operator never sees the new cluster, which keeps running.
    world.cut_off(0);
    world.delete_by_force(0);
    for _ in 0..RETURNS_MAX {
        world.tick();
        operator.look(&mut world);
    }
    assert_eq!(world.loss.approved.len(), 1, "another recovery is proposed");
}
