//! A member in quarantine gives no answers from its data.

use raft::{EntryId, MemberId};
use replica::{Event, PeerMessage, Reply, Report, Unavailable};
use store::{Command, DeleteRange, Put};

use crate::draw;
use crate::test_cluster::{Settings, TestCluster};

/// Lets a sole voter answer a command, a read and two requests about a lease, and handle one more
/// event in the same turn. `event` gets the last entry before the member's restart. Returns the
/// answers that leave the member.
fn answers_of_a_turn_with(event: fn(EntryId) -> Event) -> Vec<String> {
    let mut cluster = TestCluster::new(Settings { executed_keys_max: 2, ..Settings::default() });
    cluster.found(1);
    cluster.elect(1);
    let last = cluster.published(1).applied;
    cluster.close(1);
    cluster.restart(1);
    cluster.elect(1);
    cluster.propose(1, Command::LeaseGrant { id: 7, ttl: 100 });
    for key in ["a", "b", "c"] {
        cluster.propose(1, Command::Put(Put { key: key.into(), ..Put::default() }));
    }
    cluster.take_lines();

    // A job executes the deletion, and the other requests wait for it.
    cluster.hold_jobs(1);
    let all = DeleteRange { key: "a".into(), range_end: "z".into(), ..DeleteRange::default() };
    let tickets = [
        cluster.propose(1, Command::DeleteRange(all)),
        cluster.read(1, "a"),
        cluster.ask(1, |ticket| Event::LeaseRenew { ticket, id: 7 }),
        cluster.ask(1, |ticket| Event::LeaseTimeToLive { ticket, id: 7 }),
    ];
    assert_eq!(cluster.take_lines(), [""; 0], "all requests wait");
    cluster.finish_jobs_without_flush(1);
    cluster.feed(1, event(last));

    let lines = cluster.take_lines();
    let prefixes = tickets.map(|ticket| format!("m1 t{} ", ticket.0));
    let answer = |line: &String| {
        prefixes.iter().find_map(|prefix| line.strip_prefix(prefix)).map(str::to_owned)
    };
    lines.iter().filter_map(answer).collect()
}

/// Returns the report of a peer that has committed one more entry in the term of `last`.
fn report_of_fork(last: EntryId) -> Event {
    let kept = EntryId::new(last.index.next(), last.term);
    let report = Report { term: kept.term, last: kept, kept, ..Report::default() };
    Event::Peer { from: MemberId(2), message: PeerMessage::Report(Box::new(report)) }
}

#[test]
fn unsent_answers_are_withdrawn_when_a_quarantine_begins() {
    let withdrawn = draw::reply(&Reply::Unavailable(Unavailable::Timeout));
    let usual = answers_of_a_turn_with(|_| Event::Tick);
    assert!(usual.len() == 4 && !usual.contains(&withdrawn), "{usual:?}");
    assert_eq!(answers_of_a_turn_with(report_of_fork), vec![withdrawn; 4]);
}
