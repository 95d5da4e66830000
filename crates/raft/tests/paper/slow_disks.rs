//! Slow and stalled disks: §5.2 and §5.6 promise a leader and progress as long as a majority works,
//! and a member with a slow disk works.

use std::collections::BTreeMap;

use raft::RoleKind;
use sim::test_cluster::{Kind, TestCluster, kind, to};

/// Shortest election timeout, in ticks.
const ELECTION_TICKS: u32 = 5;

/// A cluster with slow disks and the server's settings.
struct Slow {
    cluster: TestCluster,
    /// Duration of a sync in ticks, by member.
    sync_ticks: BTreeMap<u64, u32>,
    /// Current sync by member: the number of writes that it covers, and the ticks that are left.
    syncs: BTreeMap<u64, (usize, u32)>,
}

impl Slow {
    /// Starts one member for each disk. `seed` determines when each member's clock starts.
    fn start(sync_ticks: &[u32], seed: u32) -> Slow {
        let voters = sync_ticks.len() as u64;
        let configure = |config: &mut raft::Config| {
            config.election_ticks = ELECTION_TICKS;
            config.patience = 2;
        };
        let mut cluster = TestCluster::builder(voters).configure(configure).build();
        for (member, factor) in (1..=voters).zip(1..) {
            cluster.hold_disk(member);
            for _ in 0..(seed * 7 + seed / 5 * factor * 3) % ELECTION_TICKS {
                cluster.tick(member);
            }
        }
        let sync_ticks = (1..).zip(sync_ticks.iter().copied()).collect();
        Slow { cluster, sync_ticks, syncs: BTreeMap::new() }
    }

    /// Lets a tick pass at all members. Messages take no time, and a sync covers all writes that
    /// wait when it starts.
    fn tick(&mut self) {
        self.cluster.tick_all(1);
        self.cluster.stabilize();
        for (member, ticks) in &self.sync_ticks {
            let waiting = self.cluster.waiting_writes(*member);
            if waiting == 0 {
                continue;
            }
            let (writes, left) = self.syncs.entry(*member).or_insert((waiting, *ticks));
            *left = left.saturating_sub(1);
            if *left == 0 {
                let writes = *writes;
                self.syncs.remove(member);
                self.cluster.release_writes(*member, writes);
                self.cluster.stabilize();
            }
        }
    }

    /// Returns the number of ticks until a leader has committed an entry of its term.
    fn ticks_until_commit(&mut self, ticks_max: u32) -> Option<u32> {
        (1..=ticks_max).find(|_| {
            self.tick();
            let leader = self.cluster.leader();
            leader.is_some_and(|leader| self.cluster.committed(leader) > 0)
        })
    }

    /// Stops the disk of `member` while commands are proposed, and asserts that `leader` keeps
    /// leading and committing.
    fn stall(&mut self, member: u64, leader: u64, ticks: u32) {
        let term = self.cluster.term(leader);
        self.syncs.remove(&member);
        let sync_ticks = self.sync_ticks.insert(member, ticks);
        for tick in 0..ticks {
            let before = self.cluster.committed(leader);
            self.cluster.propose(leader, "a=1").expect("it leads");
            self.tick();
            self.tick();
            assert_eq!(self.cluster.role(leader), RoleKind::Leader, "after {tick} ticks");
            assert!(before < self.cluster.committed(leader), "nothing is committed after {tick}");
        }
        self.sync_ticks.insert(member, sync_ticks.expect("it has a disk"));
        assert_eq!(self.cluster.term(leader), term, "there was an election");
    }
}

/// However long a sync takes, on all disks or on some, the cluster elects a leader, which commits
/// within a few syncs. An election takes about four: the candidate's vote, the voters' votes, which
/// may have to wait for another write, and the first entry.
#[test]
fn slow_disks_elect_a_leader_that_commits() {
    for ticks in [1, 3, 7, 10, 30, 50, 100] {
        let clusters: [&[u32]; 7] = [
            &[ticks],
            &[ticks, ticks],
            &[ticks, ticks, ticks],
            &[ticks, ticks, 1],
            &[1, ticks, 1],
            &[ticks, ticks + ticks / 2, ticks / 2 + 1],
            &[ticks, 1, ticks, ticks, 1],
        ];
        for disks in clusters {
            for seed in 0..25 {
                let limit = 8 * (ticks + ticks / 2) + 12 * ELECTION_TICKS;
                let elected = Slow::start(disks, seed).ticks_until_commit(limit);
                assert!(elected.is_some(), "disks {disks:?}, seed {seed}: no commit in {limit}");
            }
        }
    }
}

/// Members with slow disks replace a leader that has crashed.
#[test]
fn slow_disks_replace_a_leader_that_died() {
    for ticks in [7, 30, 100] {
        for seed in 0..10 {
            let mut slow = Slow::start(&[ticks, ticks, ticks], seed);
            slow.ticks_until_commit(20 * ticks).expect("a leader");
            let leader = slow.cluster.leader().expect("it has committed");
            slow.cluster.crash(leader);
            slow.sync_ticks.remove(&leader);
            slow.syncs.remove(&leader);
            let limit = 8 * ticks + 12 * ELECTION_TICKS;
            let next = slow.ticks_until_commit(limit);
            assert!(next.is_some(), "{ticks} ticks, seed {seed}: no new leader in {limit}");
        }
    }
}

/// §5.3: a majority commits. If the disk of one member stops for ten election timeouts, the leader
/// stays and commits continue, even if it is the leader's disk.
#[test]
fn stall_of_one_disk_changes_no_leader() {
    for is_leaders in [true, false] {
        let mut slow = Slow::start(&[1, 1, 1], 0);
        slow.ticks_until_commit(100).expect("a leader");
        let leader = slow.cluster.leader().expect("it has committed");
        let member = if is_leaders { leader } else { leader % 3 + 1 };
        slow.stall(member, leader, 10 * ELECTION_TICKS);
    }
}

/// A voter whose disk stops once while it writes a vote helps with the next election as soon as the
/// disk works again, if the candidate is gone.
#[test]
fn stall_during_a_vote_does_not_delay_the_next_election() {
    let mut cluster = TestCluster::new(3);
    cluster.elect(1);
    for _ in 0..3 {
        cluster.propose(1, "a=1").expect("m1 leads");
        cluster.run(1);
    }
    cluster.crash(1);
    cluster.hold_disk(3);
    cluster.run(10);
    cluster.campaign(2);
    cluster.stabilize();
    for _ in 0..100 {
        cluster.tick(3);
    }
    assert_eq!(cluster.term(3), 2, "m3 votes for m2");
    cluster.crash(2);
    cluster.restart(1);
    cluster.release_disk(3);
    cluster.run(60);
    assert!(cluster.leader().is_some(), "m1 and m3 are a majority");
}

/// A leader whose disk seems to hang for ever asks another member to take over, if the others are a
/// majority. If they are not, no other leader could commit either, and it stays.
#[test]
fn leader_whose_disk_hangs_hands_over_if_others_can_commit() {
    let mut cluster = TestCluster::new(3);
    cluster.elect(1);
    cluster.hold_disk(1);
    cluster.propose(1, "a=1").expect("m1 leads");
    cluster.run(299);
    assert_eq!(cluster.role(1), RoleKind::Leader);
    cluster.tick_all(1);
    assert_eq!(cluster.role(1), RoleKind::Follower);
    assert!(cluster.in_flight().any(kind(Kind::TimeoutNow)), "another is asked to campaign");
    cluster.stabilize();
    assert!(cluster.leader().is_some_and(|leader| leader != 1), "{:?}", cluster.leader());
    cluster.campaign(1);
    assert_eq!(cluster.role(1), RoleKind::Follower, "m1 cannot write a vote");

    let mut cluster = TestCluster::new(3);
    cluster.elect(1);
    cluster.crash(3);
    cluster.hold_disk(1);
    cluster.propose(1, "a=1").expect("m1 leads");
    cluster.run(400);
    assert_eq!(cluster.role(1), RoleKind::Leader, "m2 alone is not a majority");
}

/// A leader whose disk does not answer limits the bytes that it keeps in memory for it.
#[test]
fn leader_hands_over_when_too_much_waits_for_its_disk() {
    let mut cluster =
        TestCluster::builder(3).configure(|config| config.uncommitted_bytes_max = 200).build();
    cluster.elect(1);
    cluster.hold_disk(1);
    for _ in 0..30 {
        cluster.propose(1, "a=1").expect("a majority has it");
        cluster.stabilize();
    }
    cluster.run(9);
    assert_eq!(cluster.role(1), RoleKind::Leader, "its disk may be slow for a moment");
    cluster.run(1);
    assert_ne!(cluster.leader(), Some(1), "m1 keeps more than 400 bytes for its disk");
}

/// If a driver reports that its disk is full, another member takes over at once.
#[test]
fn leader_that_resigns_is_replaced_at_once() {
    let mut cluster = TestCluster::new(3);
    cluster.elect(1);
    cluster.resign(1);
    assert_eq!(cluster.role(1), RoleKind::Follower);
    cluster.stabilize();
    assert!(cluster.leader().is_some_and(|leader| leader != 1), "{:?}", cluster.leader());
    cluster.resign(1);
    assert!(cluster.in_flight().next().is_none(), "only a leader can resign");
}

/// A driver may ask for a campaign as soon as a member's vote is written, before the member hears
/// from the winner. This does not disturb the election.
#[test]
fn request_to_campaign_is_ignored_while_votes_may_come() {
    let mut cluster = TestCluster::new(3);
    cluster.hold_disk(1);
    cluster.hold_disk(2);
    cluster.campaign(1);
    cluster.stabilize();
    for member in [1, 2] {
        for _ in 0..30 {
            cluster.tick(member);
        }
        cluster.release_disk(member);
        cluster.deliver(to(2));
    }
    cluster.campaign(2);
    assert_eq!((cluster.role(2), cluster.term(2)), (RoleKind::Follower, 1));
    cluster.stabilize();
    assert_eq!((cluster.leader(), cluster.term(1)), (Some(1), 1));
}

#[test]
fn voter_with_a_slow_disk_that_cannot_campaign_grants_pre_votes_after_a_lost_election() {
    use raft::{Ballot, Body, EntryId, Input, MemberId, Message, Term};

    let config =
        raft::Config { election_ticks: ELECTION_TICKS, ..raft::Config::new(MemberId(1), 1) };
    // It does not know yet that it is a voter.
    let mut member =
        raft::Raft::restore(config, raft::DurableState::bootstrap(raft::Membership::default()))
            .unwrap();
    let last = EntryId::ZERO;
    let ask = |term, body| {
        Input::Message(Message { from: MemberId(2), to: MemberId(1), term: Term(term), body })
    };
    let wait =
        |member: &mut raft::Raft, ticks| (0..ticks).for_each(|_| drop(member.step(Input::Tick)));
    wait(&mut member, 20);
    for term in 1..=3 {
        let write = member
            .step(ask(term, Body::RequestVote { last, campaign: raft::Campaign::Timeout }))
            .persist
            .unwrap();
        wait(&mut member, 8);
        drop(member.step(Input::Durable(write.ack)));
    }
    wait(&mut member, 200);
    let answers = member.step(ask(4, Body::PreVote { last })).send_now;
    assert_eq!(answers[0].body, Body::PreVoteResponse { ballot: Ballot::Granted });
}
