//! A sole voter after its restart.

use raft::{EntryId, Index, MemberId};
use replica::{Event, PeerMessage, Report};
use store::Command;

use crate::test_cluster::{Settings, TestCluster};

/// Returns the cluster, and the last entry before the restart.
fn restarted() -> (TestCluster, EntryId) {
    let settings =
        Settings { catch_up_entries: u64::MAX, catch_up_bytes: 0, ..Settings::default() };
    let mut cluster = TestCluster::new(settings);
    cluster.found(1);
    cluster.elect(1);
    let last = cluster.published(1).applied;
    cluster.close(1);
    cluster.restart(1);
    (cluster, last)
}

#[test]
fn it_is_starting_until_it_has_applied_an_entry_of_its_new_term() {
    let (mut cluster, last) = restarted();
    for _ in 0..20 {
        let published = cluster.published(1);
        assert_eq!(published.is_starting, published.applied.term <= last.term);
        cluster.run(1);
    }
    assert!(!cluster.published(1).is_starting);
}

#[test]
fn start_ends_although_it_cannot_lead() {
    let (mut cluster, _) = restarted();
    cluster.hold_disk(1);
    cluster.run(20);
    assert!(cluster.published(1).is_starting);
    cluster.run(100);
    let published = cluster.published(1);
    assert_eq!((published.is_starting, published.leader), (false, None));
}

#[test]
fn fork_is_found_among_entries_that_have_left_the_memory() {
    let (mut cluster, last) = restarted();
    cluster.elect(1);
    (0..5).for_each(|_| _ = cluster.propose(1, Command::Nothing));
    cluster.close(1);
    cluster.restart(1);
    cluster.elect(1);
    // A member that the disk has forgotten has committed more in the first term.
    let kept = EntryId::new(Index(last.index.0 + 2), last.term);
    assert!(kept.index < cluster.status(1).core.evicted.index);
    let report = Report { term: kept.term, last: kept, kept, ..Report::default() };
    let message = PeerMessage::Report(Box::new(report));
    cluster.feed(1, Event::Peer { from: MemberId(2), message });
    assert!(cluster.published(1).quarantine.is_some());
}
