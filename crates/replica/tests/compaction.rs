//! How fast a busy member drops its history.

use replica::{Event, Status, StorageFormat, StorageOptions, Ticket};
use store::{Command, Operation, Put, Txn};

use crate::test_cluster::{Settings, TestCluster};

fn settings() -> Settings {
    Settings { storage: StorageOptions::new(None, usize::MAX, 100), ..Settings::default() }
}

fn write(cluster: &mut TestCluster) {
    let put = |key: u32| Operation::Put(Put { key: key.to_string().into(), ..Put::default() });
    let success = (0..100).map(put).collect();
    cluster.propose(1, Command::Txn(Txn { compare: vec![], success, failure: vec![] }));
}

/// Compacts 20,000 changes beside writes. Returns the status before, and after a few ticks.
fn compact(settings: Settings, is_awaited: bool) -> (Status, Status) {
    let mut cluster = TestCluster::new(settings);
    cluster.found(1);
    cluster.elect(1);
    (0..200).for_each(|_| write(&mut cluster));
    let before = cluster.status(1);
    cluster.propose(1, Command::Compact { revision: 200 });
    (before, stay_busy(&mut cluster, is_awaited))
}

/// Returns the status after a few ticks with writes and many turns.
fn stay_busy(cluster: &mut TestCluster, is_awaited: bool) -> Status {
    for _ in 0..4 {
        write(cluster);
        cluster.tick(1);
        if is_awaited {
            cluster.feed(1, Event::CompactionAwaited);
        }
        (0..100).for_each(|_| cluster.feed(1, Event::Forget(Ticket(0))));
    }
    assert!(cluster.published(1).alarms.is_empty(), "an alarm would make it hurry too");
    cluster.status(1)
}

#[test]
fn busy_member_compacts_slowly_unless_a_client_waits() {
    let finished = [false, true].map(|is_awaited| !compact(settings(), is_awaited).1.compacting);
    assert_eq!(finished, [false, true]);
}

#[test]
fn busy_member_hurries_close_to_the_limit_of_its_index_and_to_its_quota() {
    let (full, slow) = compact(settings(), false);
    let mut by_index = settings();
    by_index.storage.index_bytes_max = full.footprint.index_bytes * 11 / 10;
    let counted = store::counted_bytes(full.live_bytes, full.sizes.past_bytes as u64);
    let by_quota = Settings { quota_bytes: Some(counted * 11 / 10), ..settings() };
    for near in [by_index, by_quota] {
        let left = compact(near.clone(), false).1.sizes.past_bytes;
        assert!(left < slow.sizes.past_bytes, "{near:?}");
    }
}

#[test]
fn busy_member_hurries_if_no_value_can_be_evicted_before_the_compaction_ends() {
    let is_finished = |first_format| {
        let storage = StorageOptions::new(Some(first_format), usize::MAX, 100);
        // The start then executes the compaction before the first save begins.
        let executed_keys_max = usize::MAX;
        let mut cluster = TestCluster::new(Settings { storage, executed_keys_max, ..settings() });
        cluster.found(1);
        cluster.elect(1);
        (0..400).for_each(|_| write(&mut cluster));
        cluster.propose(1, Command::Compact { revision: 400 });
        write(&mut cluster);
        cluster.close(1);
        cluster.settings.storage.format = Some(StorageFormat::Segments);
        cluster.restart(1);
        cluster.elect(1);
        !stay_busy(&mut cluster, false).compacting
    };
    assert_eq!([StorageFormat::Segments, StorageFormat::Snapshots].map(is_finished), [false, true]);
}

#[test]
fn status_counts_the_changes_that_wait_for_the_throttle() {
    let [slow, finished] = [false, true].map(|is_awaited| compact(settings(), is_awaited).1);
    assert!((10_000..19_800).contains(&slow.compaction_backlog), "{slow:?}");
    assert_eq!(finished.compaction_backlog, 0);
}

#[test]
fn member_that_only_serves_reads_compacts_slowly_too() {
    let mut cluster = TestCluster::new(settings());
    cluster.found(1);
    cluster.elect(1);
    (0..200).for_each(|_| write(&mut cluster));
    cluster.propose(1, Command::Compact { revision: 200 });
    for _ in 0..5 {
        cluster.tick(1);
        (0..100).for_each(|_| _ = cluster.read(1, "1"));
    }
    assert!((10_000..19_800).contains(&cluster.status(1).compaction_backlog));
}
