//! The pieces of a file that a cluster copies from its source all come from one leader.

use store::{Command, FollowChange};

use crate::test_cluster::{Settings, TestCluster};

fn first_piece(bytes: &'static str) -> Command {
    Command::Follow(FollowChange::Piece { at: 0, bytes: bytes.into() })
}

#[test]
fn piece_of_a_deposed_leader_does_not_replace_that_of_the_next() {
    let mut cluster = TestCluster::new(Settings::default());
    cluster.found(3);
    cluster.elect(1);
    cluster.propose(1, Command::Follow(FollowChange::Begin { source: 7, again: false }));
    cluster.stabilize();
    cluster.isolate(1);
    cluster.propose(1, first_piece("lost"));
    cluster.elect(2);
    cluster.propose(2, first_piece("of the new leader"));
    cluster.stabilize();
    cluster.heal();
    cluster.run(5);
    cluster.propose(1, first_piece("too late"));
    cluster.run(5);
    for member in 1..=3 {
        assert_eq!(cluster.published(member).follow.copied_bytes(), 17);
        assert_eq!(cluster.status(member).waiting_len, 0);
    }
}
