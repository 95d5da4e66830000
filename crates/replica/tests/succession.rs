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
