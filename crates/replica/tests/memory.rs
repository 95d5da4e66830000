//! Members keep to their shares of the memory.

use replica::{Full, StorageFormat};
use store::{AlarmAction, AlarmKind, Command, Operation, Put, Range, Txn};

use crate::segments::{compact, delete, fill, filled, put, settings};
use crate::test_cluster::{Settings, TestCluster};

#[test]
fn alarm_is_raised_when_the_index_fills_the_budget_and_lowered_when_it_shrinks() {
    let mut settings = settings(None);
    settings.storage.index_bytes_max = 11_000;
    let mut cluster = filled(settings);
    assert_eq!(cluster.status(1).full, Some(replica::Full::Index));
    assert!((30..50).contains(&cluster.status(1).sizes.keys), "{:?}", cluster.status(1));
    cluster.run(400);
    assert!(!cluster.published(1).alarms.is_empty(), "nothing was freed");
    delete(&mut cluster, "key0", "key9");
    compact(&mut cluster);
    cluster.run(400);
    assert!(cluster.published(1).alarms.is_empty());
    // These keys count less for the quota than the earlier ones.
    for key in 0..60 {
        cluster.propose(1, Command::Put(Put { value: "".into(), ..put(&format!("new{key}")) }));
        cluster.stabilize();
    }
    assert!(!cluster.published(1).alarms.is_empty(), "the index grows without a limit");
}

#[test]
fn values_are_evicted_within_the_budget_while_the_process_has_too_much_memory() {
    let mut settings = settings(None);
    (settings.storage.memory_bytes, settings.storage.process_bytes_max) = (1 << 20, 2 << 20);
    let mut cluster = filled(settings);
    let mut resident_with = |process_bytes| {
        cluster.note_process_bytes(1, process_bytes);
        cluster.run(2);
        cluster.status(1).footprint.value_bytes
    };
    let all = resident_with(2 << 20);
    assert!(60 * 500 < all, "{all}");
    assert!((all - 11_000..=all - 10_000).contains(&resident_with((2 << 20) + 10_000)));
    assert!(resident_with(3 << 20) < all / 4);
}

#[test]
fn writes_wait_while_the_process_is_close_to_its_limit_and_are_then_refused() {
    let mut settings = settings(None);
    settings.storage.short_above_bytes = 2 << 20;
    let mut cluster = filled(settings);
    let revision = cluster.published(1).view.revision();
    cluster.note_process_bytes(1, 3 << 20);
    cluster.propose(1, Command::Put(put("late")));
    cluster.run(2);
    assert_eq!(cluster.published(1).view.revision(), revision);
    cluster.note_process_bytes(1, 1 << 20);
    cluster.run(2);
    assert_eq!(cluster.published(1).view.revision(), revision.next());
    (0..100).for_each(|_| cluster.note_process_bytes(1, 3 << 20));
    delete(&mut cluster, "key0", "key9");
    assert_eq!(cluster.published(1).view.revision(), revision.next().next());
    assert_eq!(cluster.status(1).full, Some(Full::Memory));
}

#[test]
fn member_with_a_slow_checkpoint_takes_no_more_entries_and_catches_up_later() {
    for slow in [1, 3] {
        let mut settings = settings(None);
        settings.storage.unsaved_bytes_max = 4000;
        let mut cluster = filled(settings);
        let before = cluster.status(1).core.last.index.0;
        cluster.hold_jobs(slow);
        fill(&mut cluster, 60..100);
        let third = cluster.status(1).core.members.into_iter().find(|it| it.id.0 == 3).unwrap();
        assert!(third.matched.0 < before + 12, "{third:?} after {before}");
        assert!(cluster.status(slow).footprint.unsaved_bytes < 7000);
        cluster.release_jobs(slow);
        cluster.run(30);
        assert!(before + 12 < cluster.status(3).applied.0);
        assert_eq!(cluster.replica(3).digest(), cluster.replica(1).digest());
    }
}

#[test]
fn neither_a_burst_nor_disarming_takes_keys_or_leases_beyond_their_memory() {
    for format in [StorageFormat::Segments, StorageFormat::Snapshots] {
        let mut settings = settings(Some(format));
        (settings.storage.index_bytes_max, settings.storage.whole_bytes_max) = (30_000, 80_000);
        let mut cluster = filled(settings);
        for round in 0..20 {
            for id in round * 100 + 1..round * 100 + 100 {
                cluster.propose(1, Command::LeaseGrant { id, ttl: 1000 });
            }
            cluster.run(1);
            let (action, kind) = (AlarmAction::Deactivate, AlarmKind::NoSpace);
            cluster.propose(1, Command::Alarm { action, member: 1, kind });
        }
        cluster.run(1);
        let status = cluster.status(1);
        assert!((20..250).contains(&status.leases_len), "{status:?}");
        assert_eq!(status.full, Some(Full::Index));
    }
}

#[test]
fn transaction_whose_own_puts_make_its_lists_too_long_is_executed_without_them() {
    let mut settings = settings(None);
    (settings.storage.lists_bytes_max, settings.executed_keys_max) = (500, 5);
    settings.command_bytes_max = 10_000;
    let mut cluster = filled(settings);
    let range = Range { key: "new".into(), range_end: "nex".into(), ..Range::default() };
    let mut success = Vec::from_iter((0..10).map(|key| Operation::Put(put(&format!("new{key}")))));
    success.extend(vec![Operation::Range(range); 10]);
    cluster.take_lines();
    cluster.propose(1, Command::Txn(Txn { success, ..Txn::default() }));
    cluster.run(2);
    let said = cluster.take_lines().join("\n");
    assert!(said.contains(&replica::Unavailable::Timeout.to_string()), "{said}");
    assert!((1..=3).all(|member| cluster.status(member).sizes.keys == 70));
}

#[test]
fn old_entries_stay_in_memory_only_while_a_member_may_lack_them() {
    let mut cluster = TestCluster::new(Settings {
        catch_up_entries: u64::MAX,
        catch_up_bytes: usize::MAX,
        snapshot_log_bytes_min: 1 << 30,
        storage: replica::StorageOptions::new(None, usize::MAX, 100),
        ..Settings::default()
    });
    cluster.found(3);
    cluster.elect(1);
    for (member, peer) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
        let peer = raft::MemberId(peer);
        cluster.feed(
            member,
            replica::Event::Connected { peer, reporting: replica::Reporting::Stamps },
        );
    }
    cluster.run(20);
    cluster.isolate(3);
    cluster.hold_disk(1);
    cluster.hold_disk(2);
    for _ in 0..5100 {
        cluster.propose(1, Command::Put(Put { key: "a".into(), ..Put::default() }));
    }
    cluster.release_disk(1);
    cluster.release_disk(2);
    cluster.run(20);
    let evicted = |cluster: &TestCluster| [1, 2].map(|it| cluster.status(it).core.evicted.index.0);
    assert_eq!(evicted(&cluster), [cluster.status(3).durable.0; 2]);
    cluster.heal();
    cluster.run(20);
    assert_eq!(evicted(&cluster), [cluster.status(1).applied.0 - 5000; 2]);
}
