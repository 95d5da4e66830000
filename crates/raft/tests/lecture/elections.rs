//! How a cluster elects a leader, and never two in one term.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use raft::{MemberId, Message, RoleKind};
use sim::test_cluster::{Kind, TestCluster, from, kind, link};

use super::{LONG, T, between, make_candidates, new_cluster, under_way};

/// A term has at most one leader, however many messages are lost, late, reordered or duplicated.
/// Two members may lead at the same time, but in different terms.
#[test]
fn a_term_has_at_most_one_leader() {
    let (mut elections, mut two_at_once) = (0, 0);
    for seed in 0..200 {
        let mut rng = Rng::with_seed(seed);
        // The cluster's own check is off, because this test makes the check visible.
        let mut cluster =
            TestCluster::builder(5).unchecked().configure(|c| c.election_ticks = 3).build();
        let mut leaders: BTreeMap<u64, u64> = BTreeMap::new();
        for _ in 0..1500 {
            disturb(&mut cluster, &mut rng);
            let leading = (1..=5).filter(|member| cluster.role(*member) == RoleKind::Leader);
            let leading: Vec<u64> = leading.collect();
            for member in &leading {
                let term = cluster.term(*member);
                let first = leaders.entry(term).or_insert(*member);
                assert_eq!(first, member, "seed {seed}: two leaders in term {term}");
            }
            two_at_once += usize::from(leading.len() > 1);
        }
        elections += leaders.len();
    }
    assert!(elections > 500, "only {elections} elections: too few messages were disturbed");
    assert!(two_at_once > 0, "two members never led at the same time");
}

/// Lets time pass at a member, or delivers, loses or duplicates one of the messages under way.
fn disturb(cluster: &mut TestCluster, rng: &mut Rng) {
    let position = rng.usize(..cluster.in_flight().count().max(1));
    match rng.usize(..100) {
        0..25 => cluster.tick(rng.usize(..5) as u64 + 1),
        25..85 => drop(cluster.deliver_one(nth(position))),
        85..95 => drop(cluster.discard(nth(position))),
        95.. => drop(cluster.duplicate(nth(position))),
    }
}

/// Selects a message by its position among those under way.
fn nth(position: usize) -> impl Fn(&Message) -> bool {
    let seen = Cell::new(0);
    move |_| seen.replace(seen.get() + 1) == position
}

/// A member votes once per term. It sends its vote only when the vote is on disk. So it still knows
/// the vote after a restart, and does not vote for another candidate.
#[test]
fn a_member_has_one_vote_in_a_term_and_remembers_it() {
    let mut cluster = new_cluster(3);
    make_candidates(&mut cluster, [1, 3]);
    cluster.duplicate(link(1, 2));
    cluster.hold_disk(2);
    cluster.deliver_one(link(1, 2));
    assert!(under_way(&cluster, from(2)).is_empty(), "m2 sent a vote that is not on disk");
    cluster.release_disk(2);
    assert_eq!(under_way(&cluster, from(2)), ["m2@1 → m1 VoteResponse granted"]);
    cluster.discard(from(2));

    cluster.crash(2);
    cluster.restart(2);
    assert_eq!(cluster.status(2).vote, Some(MemberId(1)), "m2 forgot its vote");
    cluster.deliver(link(3, 2));
    assert_eq!(under_way(&cluster, from(2)), ["m2@1 → m3 VoteResponse refused"]);
    cluster.discard(from(2));
    cluster.deliver(link(1, 2));
    assert_eq!(under_way(&cluster, from(2)), ["m2@1 → m1 VoteResponse granted"]);
}

/// A candidate votes for itself and asks all others, even those that it cannot reach. They are
/// members too, and may be back in time.
#[test]
fn a_candidate_votes_for_itself_and_asks_also_the_unreachable() {
    let mut cluster = new_cluster(5);
    cluster.crash(4);
    cluster.isolate(5);
    cluster.campaign(1);
    cluster.deliver(kind(Kind::PreVote));
    cluster.take_lines();
    cluster.deliver(kind(Kind::PreVoteResponse));
    assert_eq!(cluster.role(1), RoleKind::Candidate);
    assert_eq!(cluster.durable(1).hard_state.vote, Some(MemberId(1)), "its own vote is on disk");
    let mut asked = cluster.take_lines();
    asked.retain(|line| line.contains("RequestVote"));
    assert_eq!(
        asked,
        [
            "m1@1 → m2 RequestVote last=0@0",
            "m1@1 → m3 RequestVote last=0@0",
            "m1@1 ⇥ m4 RequestVote last=0@0",
            "m1@1 ⇥ m5 RequestVote last=0@0",
        ],
        "m1 asks all others, also m4 and m5"
    );

    cluster.deliver(kind(Kind::RequestVote));
    cluster.deliver_one(link(2, 1));
    assert_eq!(cluster.role(1), RoleKind::Candidate, "two votes of five are not enough");
    cluster.deliver_one(link(3, 1));
    assert_eq!(cluster.role(1), RoleKind::Leader, "three votes of five are enough");
}

/// A new election timeout is drawn whenever the timer is reset, uniformly from `T` to `2 * T`. So
/// members rarely time out together, and do not keep doing so.
#[test]
fn election_timeouts_differ_at_every_reset() {
    const RESETS: usize = 10_000;
    // Each of the T timeouts has probability p = 1/T. So it should be drawn RESETS × p = 1000
    // times, with a standard deviation of √(RESETS × p × (1 − p)) = 30. Two draws are equal with
    // probability p too, so the same holds for the other two counts. A count is off by more than
    // five standard deviations once in 1.7 million times, and there are twelve counts.
    let fair = 1000 - 150..=1000 + 150;

    let mut cluster = new_cluster(3);
    cluster.elect(1);
    let mut drawn: BTreeMap<u32, usize> = BTreeMap::new();
    let (mut repeated, mut shared, mut before) = (0, 0, 0);
    for _ in 0..RESETS {
        cluster.tick(1);
        cluster.stabilize();
        let [one, other] = [2, 3].map(|member| cluster.status(member).election_timeout_ticks);
        *drawn.entry(one).or_default() += 1;
        repeated += usize::from(one == before);
        shared += usize::from(one == other);
        before = one;
    }
    assert!(drawn.keys().copied().eq(T..2 * T), "unexpected timeouts: {drawn:?}");
    assert!(drawn.values().all(|times| fair.contains(times)), "not uniform: {drawn:?}");
    assert!(fair.contains(&repeated), "{repeated} times a member drew its previous timeout");
    assert!(fair.contains(&shared), "{shared} times two members drew the same timeout");

    cluster.crash(1);
    let waited: BTreeSet<u32> = (0..100).map(|_| cluster.tick_until_campaign(2)).collect();
    assert!(waited.into_iter().eq(T..2 * T), "m2 did not campaign at its timeout");
}

/// If the votes are split, the term has no leader and never will have one. The members time out at
/// different times, and a later term has a leader.
#[test]
fn a_split_vote_resolves_in_a_later_term() {
    let mut cluster = new_cluster(4);
    make_candidates(&mut cluster, [1, 2]);
    cluster.deliver(link(1, 3));
    cluster.deliver(link(2, 4));
    cluster.stabilize();
    let votes = [1, 2, 3, 4].map(|member| cluster.status(member).vote.map(|candidate| candidate.0));
    assert_eq!(votes, [Some(1), Some(2), Some(1), Some(2)], "the vote is split");
    assert_eq!(cluster.leader(), None, "two votes of four were enough");

    cluster.run(LONG);
    let leader = cluster.leader().expect("a later election succeeds");
    let term = cluster.term(leader);
    assert!(term > 1, "m{leader} leads term {term}, in which the vote was split");
    for member in 1..=4 {
        let status = cluster.status(member);
        assert_eq!(status.leader, Some(MemberId(leader)), "m{member} follows another leader");
        assert_eq!(status.term.0, term, "m{member} is in another term");
    }
}

/// An AppendEntries shows that the leader is alive. A candidate that receives one gives up, and a
/// follower that receives them in time does not campaign. Without them, it campaigns when its
/// timeout has passed.
#[test]
fn append_entries_resets_the_timer_and_stops_elections() {
    let mut cluster = new_cluster(3);
    make_candidates(&mut cluster, [1, 3]);
    cluster.deliver(between(1, 2));
    cluster.deliver(between(1, 2));
    assert_eq!([1, 3].map(|m| cluster.role(m)), [RoleKind::Leader, RoleKind::Candidate]);
    cluster.deliver(kind(Kind::Append));
    assert_eq!(cluster.role(3), RoleKind::Follower, "m3 campaigns although the term has a leader");
    assert_eq!(cluster.status(3).leader, Some(MemberId(1)));
    cluster.stabilize();

    for _ in 0..20 {
        wait_almost_until_timeout(&mut cluster, 2);
        cluster.tick(1);
        cluster.stabilize();
        assert_eq!(cluster.leader(), Some(1), "m1 no longer leads");
        assert_eq!(cluster.term(2), 1, "there was another election");
    }
    wait_almost_until_timeout(&mut cluster, 2);
    cluster.tick(2);
    assert_eq!(cluster.role(2), RoleKind::PreCandidate, "m2 did not campaign at its timeout");
}

/// Lets time pass at `member` until one tick before its timeout.
fn wait_almost_until_timeout(cluster: &mut TestCluster, member: u64) {
    for _ in 1..cluster.status(member).election_timeout_ticks {
        cluster.tick(member);
    }
    assert_eq!(cluster.role(member), RoleKind::Follower, "m{member} campaigned before its timeout");
}
