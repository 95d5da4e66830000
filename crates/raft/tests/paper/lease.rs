//! Reads from a leader's lease: thesis §6.4.1.

use std::time::Duration;

use bytes::Bytes;
use raft::membership::Change;
use raft::{
    Body, Config, DropReason, EntryId, Index, Input, MemberId, ReadConfirmation, ReadOutcome,
    RoleKind, Round, Term,
};
use sim::test_cluster::{Kind, TestCluster, any, kind, link, to};

use super::one::{
    One, accepted, accepted_in, append, disk, granted, id, pre_granted, pre_refused, request_vote,
    voters,
};
use super::read::{leader, read, ready, rounds};

/// Returns such a leader with leases, which last ten ticks minus two for clock drift.
fn leader_with_leases() -> One {
    let mut one = One::start(config_with_leases(), disk(&voters(3), 0, &[]));
    one.tick(10);
    let mut one = one.lead();
    one.hear(2, 1, accepted(1));
    one.hear(3, 1, accepted(1));
    one
}

fn config_with_leases() -> Config {
    let read_confirmation = ReadConfirmation::LeaderLease { drift_ticks: 2 };
    Config { read_confirmation, ..Config::new(MemberId(1), 1) }
}

/// Returns the response to `round` of a follower with leases off, or without support for them: it
/// repeats that the leader asks for a promise of ten ticks.
fn repeated_in(round: u64, matched: u64) -> Body {
    accepted_in(round | 10 << 47, matched)
}

/// Returns the response to `round` of a follower that gives this promise.
fn promised_in(round: u64, matched: u64) -> Body {
    accepted_in(round | 10 << 47 | 1 << 63, matched)
}

/// Thesis §6.4.1: during the lease, reads are answered at once, without messages.
#[test]
fn read_within_the_lease_is_answered_at_once() {
    let mut one = leader_with_leases();
    one.tick(1);
    one.hear(2, 1, promised_in(1, 1));
    assert_eq!(read(&mut one, 7), []);
    assert_eq!(one.reads, [ready(7, 1)]);
}

/// Thesis §6.4.1: the lease starts when the round was sent, not when it was answered. It lasts for
/// an election timeout minus the margin for clock drift.
#[test]
fn lease_lasts_an_election_timeout_less_the_drift_from_the_sending_of_the_round() {
    for (answered_after, holds_for) in [(0, 7), (5, 2)] {
        let mut one = leader_with_leases();
        one.tick(1);
        one.tick(answered_after);
        one.hear(2, 1, promised_in(1, 1));
        one.tick(holds_for);
        read(&mut one, 1);
        assert_eq!(one.reads, [ready(1, 1)], "answered after {answered_after} ticks");
        one.tick(1);
        read(&mut one, 2);
        assert_eq!(one.reads.len(), 1, "answered after {answered_after} ticks");
    }
}

/// Thesis §6.4.1: every heartbeat that a majority answers extends the lease.
#[test]
fn heartbeats_extend_the_lease() {
    let configure = |config: &mut Config| {
        config.read_confirmation = ReadConfirmation::LeaderLease { drift_ticks: 2 };
    };
    let mut cluster = TestCluster::builder(3).configure(configure).build();
    cluster.tick_all(9);
    cluster.discard(any);
    cluster.run(60);
    let leader = cluster.leader().expect("a leader is elected");
    for round in 0..50 {
        cluster.run(1);
        cluster.read(leader, round).expect("it leads");
        assert!(cluster.read_outcome(leader, round).is_some(), "read {round} is answered at once");
    }
}

/// Thesis §6.4.1: without leases, which is the default, every read needs a round.
#[test]
fn leases_are_off_unless_asked_for() {
    let mut one = leader();
    assert_eq!(Config::new(MemberId(1), 1).read_confirmation, ReadConfirmation::Quorum);
    one.tick(1);
    one.hear(2, 1, accepted_in(0, 1));
    assert_eq!(rounds(&read(&mut one, 7)), [1, 1]);
}

/// Thesis §6.4.1: a pause ends the lease, because the process has missed ticks.
#[test]
fn pause_voids_the_lease() {
    let mut one = leader_with_leases();
    one.tick(2);
    one.hear(2, 1, promised_in(1, 1));
    one.give(Input::Paused);
    read(&mut one, 7);
    one.hear(2, 1, promised_in(2, 1));
    assert_eq!(one.reads, [], "round 2 was sent before the pause");
    read(&mut one, 8);
    assert_eq!(one.reads, [], "so it gives no lease either");
}

/// Members with leases off, or without support for them, repeat the leader's question for a
/// promise. Their responses confirm reads, but a lease does not count them.
#[test]
fn member_that_only_repeats_the_question_confirms_reads_but_no_lease() {
    let mut one = leader_with_leases();
    one.tick(1);
    one.hear(2, 1, repeated_in(1, 1));
    one.hear(3, 1, repeated_in(1, 1));
    read(&mut one, 7);
    assert_eq!(one.reads, [], "there is no lease");
    one.hear(3, 1, repeated_in(2, 1));
    assert_eq!(one.reads, [ready(7, 1)], "m3 has confirmed the read");
    one.tick(1);
    one.hear(3, 1, promised_in(3, 1));
    assert_eq!(read(&mut one, 8), []);
    assert_eq!(one.reads.len(), 2, "m3 has been restarted with leases");
}

/// A response to a question that the leader has not asked cannot be true.
#[test]
fn promise_of_another_time_is_dropped() {
    let mut one = leader_with_leases();
    one.tick(1);
    one.hear(2, 1, accepted_in(1 | 9 << 47 | 1 << 63, 1));
    read(&mut one, 7);
    assert_eq!((one.reads.len(), one.dropped.as_slice()), (0, &[DropReason::ImpossibleAck][..]));
}

/// A follower promises only what it does: it needs leases, and the leader's election timeout. It
/// never sends a leader without lease support, which does not ask, anything but the round.
#[test]
fn follower_promises_only_the_time_for_which_it_refuses_votes() {
    let (asked, promised) = (3 | 10 << 47, 3 | 10 << 47 | 1 << 63);
    let longer = Config { election_ticks: 11, ..config_with_leases() };
    let cases = [
        (config_with_leases(), None, 3, 3),
        (config_with_leases(), None, asked, promised),
        (Config::new(MemberId(1), 1), None, asked, asked),
        (longer.clone(), None, asked, asked),
        // A tick of the leader is 110 µs long, and one of this member 100 µs.
        (longer, Some(100), 3 | 1 << 47, 3 | 1 << 47 | 1 << 63),
        (config_with_leases(), Some(100_000), 3 | 1000 << 47, 3 | 1000 << 47 | 1 << 63),
        (config_with_leases(), Some(50_000), 3 | 1000 << 47, 3 | 1000 << 47),
    ];
    for (config, tick_micros, round, expected) in cases {
        let mut one = One::start(config, disk(&voters(3), 1, &[]));
        if let Some(micros) = tick_micros {
            one.raft.set_tick_length(Duration::from_micros(micros));
        }
        let body = Body::AppendEntries {
            prev: EntryId::ZERO,
            entries: Vec::new(),
            commit: Index::ZERO,
            round: Round(round),
        };
        let Body::AppendResponse { round, .. } = one.answer(2, 1, body) else {
            panic!("a response to an append");
        };
        assert_eq!(round, Round(expected));
    }
}

/// A leader without leases asks for no promise, and one with leases for its election timeout.
#[test]
fn leader_asks_for_a_promise_only_with_leases() {
    assert_eq!(rounds(&read(&mut leader(), 7)), [1, 1]);
    let asked = 1 | 10 << 47;
    assert_eq!(rounds(&read(&mut leader_with_leases(), 7)), [asked, asked]);
}

/// Thesis §6.4.1: a member that restarts without leases keeps the promise that it may have given
/// before. It neither votes nor campaigns.
#[test]
fn promise_from_before_a_restart_without_leases_is_kept() {
    let mut one = One::start(Config::new(MemberId(1), 1), disk(&voters(3), 1, &[]));
    one.raft.refuse_votes(30);
    one.hear(2, 1, append(EntryId::ZERO, &[], 0));
    let sent = one.tick(29);
    assert_eq!(sent, [], "it does not campaign");
    assert_eq!(one.give(Input::Campaign), [], "not even if it is told to");
    assert_eq!(one.hear(3, 2, request_vote(EntryId::ZERO)), []);
    assert_eq!(one.dropped, [DropReason::LeaderAlive]);
    assert!(one.tick(1).iter().all(kind(Kind::PreVote)), "now it campaigns");
    assert_eq!(one.answer(3, 2, request_vote(EntryId::ZERO)), granted());
}

/// Thesis §6.4.1: a leadership transfer ends the lease for good, because the others vote in spite
/// of it.
#[test]
fn transfer_ends_the_lease_for_the_term() {
    let mut one = leader_with_leases();
    one.tick(1);
    one.hear(2, 1, promised_in(1, 1));
    one.raft.transfer(Some(MemberId(2))).expect("m2 votes");
    one.settle();
    one.raft.transfer(Some(MemberId(1))).expect("it cancels the transfer");
    read(&mut one, 7);
    assert_eq!(one.reads, [], "m2 may be campaigning");
    one.hear(2, 1, promised_in(2, 1));
    assert_eq!(one.reads, [ready(7, 1)]);
    one.tick(1);
    one.hear(2, 1, promised_in(3, 1));
    read(&mut one, 8);
    assert_eq!(one.reads.len(), 1);
}

/// Thesis §6.4.1: a configuration change ends the lease, because it was confirmed by a majority of
/// the previous configuration.
#[test]
fn change_of_the_configuration_voids_the_lease() {
    let mut one = leader_with_leases();
    one.tick(1);
    one.hear(2, 1, promised_in(1, 1));
    one.raft.change_membership(&[Change::AddVoter(MemberId(4))], Bytes::new()).expect("it may");
    one.settle();
    read(&mut one, 7);
    assert_eq!(one.reads, []);
}

/// Thesis §6.4.1: a restarted member may have answered a leader before. So it refuses to vote until
/// an election timeout has passed.
#[test]
fn member_that_restarts_gives_no_vote_while_a_lease_may_hold() {
    let mut one = One::start(config_with_leases(), disk(&voters(3), 1, &[]));
    one.tick(9);
    assert_eq!(one.hear(2, 2, request_vote(EntryId::ZERO)), []);
    assert_ne!(one.answer(2, 2, Body::PreVote { last: EntryId::ZERO }), pre_granted());
    one.raft.feed(Input::Tick);
    assert_eq!(
        one.hear(2, 2, request_vote(EntryId::ZERO)).last().map(|m| &m.body),
        Some(&granted())
    );
}

/// Thesis §6.4.1: with leases, a member that hears from a leader ignores requests to campaign or to
/// forget that leader. Without leases, it obeys them.
#[test]
fn follower_keeps_the_promise_that_a_lease_rests_on() {
    for (config, keeps) in [(config_with_leases(), true), (Config::new(MemberId(1), 1), false)] {
        let mut one = One::start(config, disk(&voters(3), 1, &[1]));
        one.tick(10);
        one.hear(2, 1, append(id(1, 1), &[], 0));
        one.give(Input::ForgetLeader);
        assert_eq!(one.raft.leader() == Some(MemberId(2)), keeps);
        one.hear(2, 1, append(id(1, 1), &[], 0));
        one.give(Input::Campaign);
        assert_eq!(one.raft.role() == RoleKind::Follower, keeps);
    }
}

/// Thesis §6.4.1: a member refuses to vote for the duration of the lease even if it learns of a
/// later term meanwhile, whatever message tells it.
#[test]
fn promise_of_a_lease_outlives_the_term() {
    let mut one = One::start(config_with_leases(), disk(&voters(3), 1, &[]));
    one.tick(10);
    one.hear(2, 1, append(EntryId::ZERO, &[], 0));
    one.hear(3, 2, pre_refused());
    assert_eq!(one.raft.term(), Term(2));
    let answer = one.hear(3, 2, request_vote(EntryId::ZERO));
    assert!(answer.iter().all(|message| message.body != granted()), "{answer:?}");
    one.tick(10);
    one.hear(3, 2, request_vote(EntryId::ZERO));
    assert_eq!(one.raft.status().vote, Some(MemberId(3)), "the time to refuse votes has passed");
}

/// The same with five members. m3 has asked for votes before m2 and m5 confirm the lease of m1,
/// which was cut off for a moment. m2 must not elect m3 while m1 answers reads without asking.
#[test]
fn campaign_from_before_the_lease_elects_nobody_while_it_holds() {
    let lease = ReadConfirmation::LeaderLease { drift_ticks: 2 };
    let mut cluster =
        TestCluster::builder(5).configure(move |c| c.read_confirmation = lease).build();
    cluster.run(30);
    let first = cluster.leader().expect("there is a leader");
    cluster.transfer(first, Some(1)).expect("m1 votes");
    cluster.stabilize();
    cluster.run(2);
    let term = cluster.term(1);
    assert_eq!(cluster.role(1), RoleKind::Leader);
    cluster.partition(&[&[1], &[2, 3, 4, 5]]);
    // The last answers were under way for two ticks, so eight ticks for m1 are ten for the others.
    (0..8).for_each(|_| cluster.tick(1));
    (2..=5).for_each(|member| (0..10).for_each(|_| cluster.tick(member)));
    cluster.discard(any);
    cluster.campaign(3);
    cluster.deliver(|m| kind(Kind::PreVote)(m) && !to(2)(m));
    cluster.deliver(kind(Kind::PreVoteResponse));
    cluster.deliver(|m| kind(Kind::RequestVote)(m) && to(4)(m));
    assert_eq!((cluster.role(3), cluster.term(4)), (RoleKind::Candidate, term + 1));
    cluster.campaign(2);
    cluster.deliver(|m| link(2, 4)(m));
    // Two messages are still under way to m2: m3's request, and m4's answer with the later term.
    cluster.heal();
    cluster.tick(1);
    cluster.deliver(|m| link(1, 2)(m) || link(1, 5)(m));
    cluster.deliver(to(1));
    assert_eq!(cluster.role(1), RoleKind::Leader, "m2 and m5 follow it");
    cluster.partition(&[&[1], &[2, 3, 4, 5]]);
    cluster.deliver(link(4, 2));
    cluster.stabilize();
    if cluster.role(3) == RoleKind::Leader {
        cluster.propose(3, "a=1").expect("m3 leads");
        cluster.stabilize();
    }
    cluster.read(1, 7).expect("m1 leads");
    let outcome = cluster.read_outcome(1, 7);
    let elsewhere = cluster.committed(3);
    assert!(
        !matches!(outcome, Some(ReadOutcome::Ready { index, .. }) if index.0 < elsewhere),
        "{outcome:?}, and m3 has committed {elsewhere}"
    );
}
