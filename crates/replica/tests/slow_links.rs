//! Long messages that hold up heartbeats.

use raft::MemberId;
use replica::Event;

use crate::test_cluster::{Settings, TestCluster};

/// Delivers no message of the leader m1 for ten election timeouts. Returns whom m1 and m2 follow
/// after they got these events at each tick.
fn leaders_after(events: impl Fn() -> [Event; 2]) -> [Option<MemberId>; 2] {
    let mut cluster = TestCluster::new(Settings::default());
    cluster.found(3);
    cluster.elect(1);
    cluster.isolate(1);
    for _ in 0..100 {
        (1..).zip(events()).for_each(|(member, event)| cluster.feed(member, event));
        cluster.run(1);
    }
    [1, 2].map(|member| cluster.published(member).leader)
}

#[test]
fn leader_stays_while_its_message_arrives_at_a_quorum() {
    let events = || [Event::ArrivingAt(MemberId(2)), Event::ArrivingFrom(MemberId(1))];
    assert_eq!(leaders_after(events), [Some(MemberId(1)); 2]);
}

#[test]
fn other_long_messages_do_not_keep_a_silent_leader() {
    for event in [|| Event::ArrivingAt(MemberId(1)), || Event::ArrivingFrom(MemberId(3))] {
        let leaders = leaders_after(|| [Event::ArrivingAt(MemberId(9)), event()]);
        assert!(matches!(leaders, [None, Some(MemberId(2 | 3))]), "{leaders:?}");
    }
}
