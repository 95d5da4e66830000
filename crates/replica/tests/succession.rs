//! Elections after the leader's process has died.

use raft::RoleKind;
use replica::Event;
use store::{Command, Put};

use crate::test_cluster::{Settings, TestCluster};

/// Returns a cluster whose leader m1 is gone. Its last entry has not reached the members `behind`.
fn without_leader(members: u64, behind: &[u64]) -> TestCluster {
    let mut cluster = TestCluster::new(Settings::default());
    cluster.found(members);
    cluster.elect(1);
    cluster.run(2);
    behind.iter().for_each(|member| cluster.block(1, *member));
    cluster.propose(1, Command::Put(Put { key: "a".into(), ..Put::default() }));
    cluster.stabilize();
    cluster.close(1);
    cluster
}

#[test]
fn two_of_three_elect_a_leader_without_a_tick_whoever_learns_first_or_is_behind() {
    for behind in [&[][..], &[2], &[3]] {
        for (order, is_apart) in [([2, 3], false), ([2, 3], true), ([3, 2], true)] {
            let mut cluster = without_leader(3, behind);
            let term = cluster.published(2).term;
            for member in order {
                cluster.feed(member, Event::LeaderGone);
                if is_apart {
                    cluster.stabilize();
                }
            }
            cluster.stabilize();
            let terms = order.map(|member| cluster.published(member).applied.term.0);
            assert_eq!(terms, [term.0 + 1; 2], "{behind:?} behind, {order:?}, {is_apart}");
        }
    }
}

/// More steps than an election takes in `run_in_steps`.
const STEPS: u64 = 28;

/// Lets m2 and m3 receive and sync in turn, one step each. Feeds each event before its step.
fn run_in_steps(cluster: &mut TestCluster, mut events: Vec<(u64, u64, Event)>) {
    for step in 0..STEPS {
        (2..=3).for_each(|member| cluster.hold_disk(member));
        for (_, member, event) in events.extract_if(.., |it| it.0 == step) {
            cluster.feed(member, event);
        }
        let member = 2 + step / 2 % 2;
        match step % 2 {
            0 => cluster.deliver(|flying| flying.to == member),
            _ => cluster.release_disk(member),
        }
    }
    (2..=3).for_each(|member| cluster.release_disk(member));
    cluster.stabilize();
}

#[test]
fn tick_at_any_step_of_the_election_does_not_start_another() {
    for behind in [&[][..], &[2], &[3]] {
        for learns in [[0, 0], [0, 3], [0, 5], [3, 0]] {
            for (step, ticked) in (0..STEPS).flat_map(|step| [(step, 2), (step, 3)]) {
                let mut cluster = without_leader(3, behind);
                let term = cluster.published(2).term;
                let events = vec![
                    (learns[0], 2, Event::LeaderGone),
                    (learns[1], 3, Event::LeaderGone),
                    (step, ticked, Event::Tick),
                ];
                run_in_steps(&mut cluster, events);
                let terms = [2, 3].map(|member| cluster.published(member).applied.term.0);
                assert_eq!(terms, [term.0 + 1; 2], "{behind:?}, {learns:?}, m{ticked} at {step}");
            }
        }
    }
}

#[test]
fn member_that_still_hears_its_leader_does_not_campaign_after_a_refusal() {
    let mut cluster = without_leader(3, &[2]);
    cluster.feed(2, Event::LeaderGone);
    cluster.stabilize();
    assert_eq!(cluster.published(3).leader, Some(raft::MemberId(1)));
}

#[test]
fn member_with_the_better_log_waits_if_the_others_can_win_without_it() {
    let mut cluster = without_leader(5, &[2, 4, 5]);
    (2..=5).for_each(|member| cluster.feed(member, Event::LeaderGone));
    cluster.deliver(|_| true);
    assert_eq!(cluster.published(3).role, RoleKind::Follower);
    cluster.stabilize();
    assert_eq!(cluster.published(2).role, RoleKind::Leader);
}

#[test]
fn two_members_that_have_refused_do_not_split_the_votes() {
    let mut cluster = without_leader(4, &[2]);
    (2..=4).for_each(|member| cluster.feed(member, Event::LeaderGone));
    cluster.stabilize();
    cluster.run(2);
    assert_eq!(cluster.published(3).role, RoleKind::Leader);
}
