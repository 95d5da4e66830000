//! Runs every transition with every fault at every write.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use planner::observed::{Location, Ordinal};

use super::faults::{FAULTS, Operator, Trouble};
use super::world::World;

/// Number of ticks after which a transition counts as stuck.
const TICKS_MAX: usize = 400;

/// Number of threads that share the transitions.
const PARTS: usize = 2;

/// Minimum number of runs with a fault at every write.
const RUNS_MIN: usize = 5000;

/// Without `TESTS_ALL_FAULTS=1`, which the full gate sets, only one write in so many gets faults:
/// the whole takes minutes.
const WRITES_SKIPPED: usize = 10;

/// A user's action on a settled cluster.
type Act = fn(&mut World);

struct Transition {
    name: &'static str,
    replicas: u32,
    acts: &'static [Act],
    /// Number of voters in the settled cluster after each act.
    voters: &'static [usize],
}

const TRANSITIONS: &[Transition] = &[
    Transition { name: "bootstrap of one", replicas: 1, acts: &[], voters: &[1] },
    Transition { name: "bootstrap of three", replicas: 3, acts: &[], voters: &[3] },
    Transition {
        name: "one, three, five, three, one",
        replicas: 1,
        acts: &[
            |world| world.spec.replicas = 3,
            |world| world.spec.replicas = 5,
            |world| world.spec.replicas = 3,
            |world| world.spec.replicas = 1,
            |world| world.spec.replicas = 3,
        ],
        voters: &[1, 3, 5, 3, 1, 3],
    },
    Transition {
        name: "in with kept volumes, and out again",
        replicas: 3,
        acts: &[
            |world| {
                world.spec.storage.retention.when_scaled = planner::crd::Retention::Retain;
                world.spec.replicas = 1;
            },
            |world| world.spec.replicas = 3,
        ],
        voters: &[3, 1, 3],
    },
    Transition {
        name: "sleep and wake",
        replicas: 3,
        acts: &[|world| world.spec.replicas = 0, |world| world.spec.replicas = 1],
        voters: &[3, 0, 1],
    },
    Transition {
        name: "roll, bad roll and back",
        replicas: 3,
        acts: &[
            |world| world.digest = "v2".to_owned(),
            |world| {
                world.bad.insert("bad".to_owned());
                world.digest = "bad".to_owned();
            },
            |world| world.digest = "v2".to_owned(),
        ],
        voters: &[3, 3, 3, 3],
    },
    Transition {
        name: "bad roll of one and back",
        replicas: 1,
        acts: &[
            |world| {
                world.bad.insert("bad".to_owned());
                world.digest = "bad".to_owned();
            },
            |world| world.digest = "v1".to_owned(),
        ],
        voters: &[1, 0, 1],
    },
    Transition {
        name: "pod lost",
        replicas: 3,
        acts: &[|world| lose_pod(world, 0)],
        voters: &[3, 3],
    },
    Transition {
        name: "volume lost",
        replicas: 3,
        acts: &[|world| {
            lose_volume(world, 1);
            lose_pod(world, 1);
        }],
        voters: &[3, 3],
    },
    Transition {
        name: "volume deleted under a running pod",
        replicas: 3,
        acts: &[|world| lose_volume(world, 0)],
        voters: &[3, 3],
    },
    Transition {
        name: "all volumes deleted under running pods",
        replicas: 3,
        acts: &[|world| (0..3).for_each(|ordinal| lose_volume(world, ordinal))],
        voters: &[3, 3],
    },
    Transition {
        name: "in, and other pods, at once",
        replicas: 5,
        acts: &[|world| {
            world.digest = "v2".to_owned();
            world.spec.replicas = 3;
        }],
        voters: &[5, 3],
    },
    Transition {
        name: "out, and other pods, at once",
        replicas: 3,
        acts: &[|world| {
            world.digest = "v2".to_owned();
            world.spec.replicas = 5;
        }],
        voters: &[3, 5],
    },
    Transition {
        name: "set deleted with its pods",
        replicas: 3,
        acts: &[|world| {
            world.objects.set = None;
            world.objects.pods.clear();
        }],
        voters: &[3, 3],
    },
    Transition {
        name: "node lost",
        replicas: 5,
        acts: &[|world| {
            world.objects.volumes.get_mut(&Ordinal(2)).unwrap().location = Location::Gone;
        }],
        voters: &[5, 5],
    },
    Transition {
        name: "deleted and made again over old volumes",
        replicas: 3,
        acts: &[|world| world.objects.cluster.as_mut().unwrap().is_deleting = true, World::create],
        voters: &[3, 0, 3],
    },
    Transition {
        name: "deleted with its volumes",
        replicas: 3,
        acts: &[World::delete_volumes_too, |world| {
            world.objects.cluster.as_mut().unwrap().is_deleting = true;
        }],
        voters: &[3, 3, 0],
    },
    Transition {
        name: "authentication on, another password, off, on, and left alone",
        replicas: 3,
        acts: &[
            |world| {
                world.password = Some("first".to_owned());
                world.ask_for_auth(true);
            },
            |world| world.password = Some("second".to_owned()),
            |world| world.ask_for_auth(false),
            |world| {
                // The operator crashed before it recorded the password of the user `root`.
                world.objects.token.as_mut().unwrap().applied = None;
                world.ask_for_auth(true);
            },
            |world| {
                world.spec.auth = None;
                world.digest = "v2".to_owned();
            },
        ],
        voters: &[3, 3, 3, 3, 3, 3],
    },
    Transition {
        name: "authentication by certificate, then by password",
        replicas: 1,
        acts: &[
            |world| world.ask_for_auth(true),
            |world| world.ask_for_auth(false),
            |world| {
                world.password = Some("first".to_owned());
                world.ask_for_auth(true);
            },
            |world| world.spec.replicas = 3,
        ],
        voters: &[1, 1, 1, 1, 3],
    },
    Transition {
        name: "authentication by hand, then by the operator, with a member more",
        replicas: 3,
        acts: &[|world| {
            world.enable_auth_by_hand();
            world.password = Some("first".to_owned());
            world.ask_for_auth(true);
            world.spec.replicas = 5;
        }],
        voters: &[3, 5],
    },
    Transition {
        name: "authentication by hand with certificates, then by the operator, with a member more",
        replicas: 3,
        acts: &[|world| {
            world.has_certificate = true;
            world.enable_auth_by_hand();
            world.password = Some("first".to_owned());
            world.ask_for_auth(true);
            world.spec.replicas = 5;
        }],
        voters: &[3, 5],
    },
    Transition {
        name: "authentication by hand while a learner joins, then by the operator",
        replicas: 1,
        acts: &[|world| {
            world.surprises_learner = true;
            world.spec.replicas = 3;
            world.ask_for_auth(true);
        }],
        voters: &[1, 3],
    },
    Transition {
        name: "authentication by hand with certificates while a learner joins, then by us",
        replicas: 1,
        acts: &[|world| {
            world.has_certificate = true;
            world.surprises_learner = true;
            world.spec.replicas = 3;
            world.ask_for_auth(true);
        }],
        voters: &[1, 3],
    },
    Transition {
        name: "authentication with an administrator who exists",
        replicas: 3,
        acts: &[|world| {
            world.enable_auth_by_hand();
            world.rafts.values_mut().for_each(|raft| raft.users.is_enabled = false);
            world.ask_for_auth(true);
        }],
        voters: &[3, 3],
    },
    Transition {
        name: "token lost while authentication is on",
        replicas: 3,
        acts: &[|world| world.ask_for_auth(true), |world| world.objects.token = None],
        voters: &[3, 3, 3],
    },
    Transition {
        name: "following with users to come, a promotion that is withdrawn, and one that succeeds",
        replicas: 3,
        acts: &[
            |world| {
                world.ask_for_auth(true);
                world.create_follower();
            },
            |world| {
                world.source.breaks_promotion = true;
                world.ask_for_promotion(true);
            },
            |world| {
                world.source.breaks_promotion = false;
                world.ask_for_promotion(true);
            },
            |world| {
                world.spec.follow = None;
                world.digest = "v2".to_owned();
            },
        ],
        voters: &[3, 3, 3, 3, 3],
    },
    Transition {
        name: "roll with a canary",
        replicas: 3,
        acts: &[|world| {
            world.spec.update.canary_seconds = 900;
            world.digest = "v2".to_owned();
        }],
        voters: &[3, 3],
    },
    Transition {
        name: "larger volumes, beside other pods, and with a member more",
        replicas: 3,
        acts: &[
            |world| world.ask_for_size("16Gi"),
            |world| {
                world.ask_for_size("32Gi");
                world.digest = "v2".to_owned();
            },
            |world| {
                world.ask_for_size("64Gi");
                world.spec.replicas = 5;
            },
        ],
        voters: &[3, 3, 3, 5],
    },
    Transition {
        name: "larger volumes with a driver that works offline",
        replicas: 3,
        acts: &[|world| {
            world.driver.is_offline = true;
            world.ask_for_size("16Gi");
        }],
        voters: &[3, 3],
    },
    Transition {
        name: "volumes that grow by themselves",
        replicas: 3,
        acts: &[
            |world| {
                world.spec.storage.max_size = Some(Quantity("64Gi".to_owned()));
                world.driver.used = 10 << 30;
            },
            |world| world.spec.replicas = 5,
        ],
        voters: &[3, 3, 5],
    },
    Transition {
        name: "another StorageClass, and another with larger volumes, members and pods",
        replicas: 3,
        acts: &[
            |world| world.ask_for_class("fast"),
            |world| {
                world.ask_for_class("slow");
                world.ask_for_size("16Gi");
                world.digest = "v2".to_owned();
                world.spec.replicas = 5;
            },
        ],
        voters: &[3, 3, 5],
    },
    Transition {
        name: "a StorageClass that does not exist, and back",
        replicas: 3,
        acts: &[|world| world.ask_for_class("absent"), |world| world.ask_for_class("fast")],
        voters: &[3, 2, 3],
    },
    Transition {
        name: "another StorageClass while the cluster sleeps",
        replicas: 3,
        acts: &[
            |world| world.spec.replicas = 0,
            |world| world.ask_for_class("fast"),
            |world| world.spec.replicas = 3,
        ],
        voters: &[3, 0, 0, 3],
    },
    Transition {
        name: "volumes that cannot be so large, and then smaller ones",
        replicas: 3,
        acts: &[
            |world| {
                world.driver.size_max = Some(20 << 30);
                world.ask_for_size("100Ti");
            },
            |world| world.ask_for_size("16Gi"),
        ],
        voters: &[3, 3, 3],
    },
];

fn lose_pod(world: &mut World, ordinal: u32) {
    world.objects.pods.get_mut(&Ordinal(ordinal)).unwrap().is_deleting = true;
}

fn lose_volume(world: &mut World, ordinal: u32) {
    let volume = world.objects.volumes.get_mut(&Ordinal(ordinal)).unwrap();
    volume.is_deleting = true;
    world.sacrificed.insert(volume.uid.clone());
}

/// Runs until the operator writes nothing any more, and waits for nothing.
pub(super) fn settle(world: &mut World, operator: &mut Operator, voters: usize, name: &str) {
    let mut calm = 0;
    for _ in 0..TICKS_MAX {
        let wrote = operator.look(world);
        if !wrote && is_reached(world, voters) {
            calm += 1;
        } else {
            calm = 0;
        }
        // This is longer than any delay of the operator.
        if calm == 5 {
            return;
        }
        world.tick();
    }
    let observed = world.observe(&world.objects.clone());
    let made = observed.map(|observed| planner::plan(&world.spec, &observed));
    panic!("{name} does not come to {voters} voters and rest: {made:#?}");
}

fn is_reached(world: &World, voters: usize) -> bool {
    if voters == 0 {
        return world.leader_report().is_none();
    }
    let Some(leader_report) = world.leader_report() else { return false };
    let found = leader_report.members.values().filter(|member| !member.is_learner).count();
    let set = world.objects.set.as_ref();
    let spread = set.is_some_and(|set| {
        let pods = world.objects.pods.values();
        let fresh = pods.filter(|pod| Some(&pod.revision) == set.revision.as_ref()).count();
        let is_bad = world.is_bad(&world.digest);
        // A bad change must stop at the first pod.
        let blocked = set.replicas == 0 || (is_bad && fresh == 1);
        blocked || (!is_bad && fresh == world.objects.pods.len())
    });
    let serving =
        leader_report.members.values().filter(|member| member.health.is_serving()).count();
    let missing = usize::from(world.is_bad(&world.digest));
    found == voters
        && serving + missing == voters
        && spread
        && world.is_auth_reached()
        && world.is_follow_reached()
        && world.is_storage_reached()
}

/// Runs a transition, and returns the number of its writes.
fn run(transition: &Transition, trouble: Option<Trouble>) -> usize {
    let name = format!("{} with {trouble:?}", transition.name);
    let mut world = World::new(transition.replicas);
    let mut operator = Operator::new(trouble);
    settle(&mut world, &mut operator, transition.voters[0], &name);
    for (act, voters) in transition.acts.iter().zip(&transition.voters[1..]) {
        act(&mut world);
        world.tick();
        settle(&mut world, &mut operator, *voters, &name);
    }
    world.writes
}

#[test]
fn transitions_come_to_rest_without_faults() {
    for transition in TRANSITIONS {
        run(transition, None);
    }
}

/// Runs a share of the transitions with every fault at one write in `step`, so that several threads
/// divide the work.
fn run_with_faults(part: usize, step: usize) -> usize {
    let mut runs = 0;
    for transition in TRANSITIONS.iter().skip(part).step_by(PARTS) {
        // Clusters of one size begin alike, so only the first of them has faults while it does.
        let first = TRANSITIONS.iter().find(|other| other.replicas == transition.replicas).unwrap();
        let beginning = Transition { acts: &[], ..*transition };
        let from = if first.name == transition.name { 0 } else { run(&beginning, None) };
        for at in (from..run(transition, None)).skip(first_write()).step_by(step) {
            for fault in FAULTS {
                for stale in [0, 2, 6] {
                    for missed in [0, 3] {
                        run(transition, Some(Trouble { at, fault, stale, missed }));
                        runs += 1;
                    }
                }
            }
        }
    }
    runs
}

/// Returns the distance between two writes with faults.
pub(super) fn writes_step() -> usize {
    if std::env::var_os("TESTS_ALL_FAULTS").is_some() { 1 } else { WRITES_SKIPPED }
}

/// Returns the first write with faults. The gate changes it with the commit, by `TESTS_SAMPLE`.
pub(super) fn first_write() -> usize {
    let sample = std::env::var("TESTS_SAMPLE");
    sample.map_or(0, |sample| sample.parse().expect("TESTS_SAMPLE is a number")) % writes_step()
}

#[test]
fn transitions_come_to_rest_with_a_fault_at_every_write() {
    let step = writes_step();
    let runs: usize = std::thread::scope(|scope| {
        let parts = (0..PARTS).map(|part| scope.spawn(move || run_with_faults(part, step)));
        let parts: Vec<_> = parts.collect();
        parts.into_iter().map(|part| part.join().unwrap()).sum()
    });
    assert!(RUNS_MIN / step < runs, "only {runs} runs were made");
}
