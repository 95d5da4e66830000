//! Speed of the store itself, next to a `BTreeMap`: one thread, a million keys of 32 bytes with
//! values of 256 bytes.
//!
//! `cargo bench -p mvcc` prints the time per operation in nanoseconds: the median of all rounds,
//! with the fastest and the slowest. Keys are chosen at random, so most of them are not in the
//! CPU's cache. An argument sets another number of keys.
#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

use std::collections::{BTreeMap, VecDeque};
use std::hint::black_box;
use std::num::NonZeroUsize;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::LazyLock;
use std::time::Instant;

use fastrand::Rng;
use mvcc::{
    Answer, EventFilter, EventLimits, KeyRange, Loader, Previous, Progress, RangeRequest, Revision,
    Snapshot, Store,
};

const KEYS_LEN: u64 = 1_000_000;
const ROUNDS: usize = 5;
const VALUE: [u8; 256] = [b'v'; 256];
/// Number of views held during writes, as a server does for reads of old revisions.
const VIEWS_MAX: usize = 1_000;

fn key(number: u64) -> [u8; 32] {
    let mut key = *b"/registry/pods/0000000000000000x";
    let digits = format!("{number:016}");
    key[15..31].copy_from_slice(digits.as_bytes());
    key
}

/// Returns the CPU time of this thread in nanoseconds, or the time since the first call where the
/// system does not report it.
fn nanoseconds() -> f64 {
    static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let told = std::fs::read_to_string("/proc/thread-self/schedstat").ok();
    let busy = told.and_then(|text| text.split(' ').next()?.parse().ok());
    busy.unwrap_or_else(|| BEGAN.elapsed().as_secs_f64() * 1e9)
}

/// Runs an operation in several rounds and prints the time per operation.
fn measure(name: &str, operations: u64, mut round: impl FnMut(&mut Rng)) {
    let mut times: Vec<f64> = Vec::new();
    for at in 0..ROUNDS {
        let mut rng = Rng::with_seed(at as u64);
        let began = nanoseconds();
        round(&mut rng);
        times.push((nanoseconds() - began) / operations as f64);
    }
    times.sort_by(f64::total_cmp);
    let (fastest, slowest) = (times[0], times[ROUNDS - 1]);
    println!("{name:44} {:>12.0} ns  ({fastest:.0} to {slowest:.0})", times[ROUNDS / 2]);
}

fn put(store: &mut Store, number: u64) {
    let mut transaction = store.write();
    transaction.put(&key(number), &VALUE, None);
    black_box(transaction.commit());
}

fn compacted(store: &mut Store) {
    let revision = store.now().revision();
    if store.compact(revision).is_ok() {
        while store.compact_step(NonZeroUsize::MAX) == Progress::Unfinished {}
    }
}

/// Returns the numbers of all keys in random order.
fn shuffled(keys: u64) -> Vec<u64> {
    let mut numbers: Vec<u64> = (0..keys).collect();
    let mut rng = Rng::with_seed(99);
    for at in (1..numbers.len()).rev() {
        let other = rng.u64(..at as u64 + 1);
        numbers.swap(at, usize::try_from(other).expect("an index"));
    }
    numbers
}

fn standard_map(keys: u64) {
    let numbers = shuffled(keys);
    let mut map: BTreeMap<Box<[u8]>, Box<[u8]>> = BTreeMap::new();
    measure("std: load in ascending order", keys, |_| {
        map = BTreeMap::new();
        for number in 0..keys {
            map.insert(key(number).into(), VALUE.into());
        }
    });
    measure("std: load in random order", keys, |_| {
        map = BTreeMap::new();
        for number in &numbers {
            map.insert(key(*number).into(), VALUE.into());
        }
    });
    measure("std: overwrite", 200_000, |rng| {
        for _ in 0..200_000 {
            map.insert(key(rng.u64(..keys)).into(), VALUE.into());
        }
    });
    measure("std: get", 200_000, |rng| {
        for _ in 0..200_000 {
            black_box(map.get(&key(rng.u64(..keys))[..]).map(|value| value[0]));
        }
    });
    measure("std: range of 100, one byte of each", 20_000, |rng| {
        for _ in 0..20_000 {
            let start = key(rng.u64(..keys));
            let range = map.range::<[u8], _>((Included(&start[..]), Unbounded)).take(100);
            black_box(range.fold(0, |sum, (_, value)| sum + u64::from(value[0])));
        }
    });
    measure("std: count of a tenth of the keys", 5, |rng| {
        for _ in 0..5 {
            let start = rng.u64(..keys - keys / 10);
            let (start, end) = (key(start), key(start + keys / 10));
            black_box(map.range::<[u8], _>((Included(&start[..]), Excluded(&end[..]))).count());
        }
    });
}

fn writes(store: &mut Store, keys: u64) {
    let numbers = shuffled(keys);
    measure("store: put new keys in ascending order", keys, |_| {
        *store = Store::new();
        for number in 0..keys {
            put(store, number);
        }
    });
    measure("store: put new keys in random order", keys, |_| {
        *store = Store::new();
        for number in &numbers {
            put(store, *number);
        }
    });
    measure("store: overwrite", 200_000, |rng| {
        for _ in 0..200_000 {
            put(store, rng.u64(..keys));
        }
    });
    for (every, name) in [
        (100, "store: overwrite, a view held of each 100th"),
        (1, "store: overwrite, a view held of each"),
    ] {
        compacted(store);
        let mut views = VecDeque::new();
        measure(name, 200_000, |rng| {
            for at in 0..200_000 {
                put(store, rng.u64(..keys));
                if at % every == 0 {
                    views.push_back(store.view());
                    if views.len() > VIEWS_MAX {
                        views.pop_front();
                    }
                }
            }
        });
    }
}

/// Updates keys as Kubernetes does: a comparison, a put, one watcher with previous versions, a view
/// for every 16 writes, and compaction. Of 13 updates, 10 renew the lease of one of a tenth of the
/// keys in turn, and the others go to any key.
fn updates(keys: u64) {
    const UPDATES: u64 = 400_000;
    const BATCH: usize = 16;
    let value = [b'v'; 3000];
    let filter = EventFilter { keys: KeyRange::all(), kind: None, previous: Previous::Wanted };
    let limits = EventLimits { events_max: 100, bytes_max: usize::MAX, changes_max: usize::MAX };
    let (mut store, order) = (Store::new(), shuffled(keys / 10));
    let mut leases = order.iter().cycle();
    // With the sizes of the updates, so that the store does not grow.
    let mut sizes = fastrand::Rng::with_seed(1);
    for number in 0..keys {
        let len = if number < keys / 10 { 500 } else { sizes.usize(500..value.len()) };
        store.write().put(&key(number), &value[..len], None);
    }
    store.drop_history();
    let mut view = store.view();
    measure("store: update as Kubernetes does", UPDATES, |rng| {
        for first in (0..UPDATES).step_by(BATCH) {
            let batch: [_; BATCH] = std::array::from_fn(|at| {
                match leases.next().filter(|_| (first + at as u64) % 13 < 10) {
                    Some(lease) => (key(*lease), 500),
                    None => (key(rng.u64(..keys)), rng.usize(500..value.len())),
                }
            });
            store.prefetch(batch.iter().map(|(key, _)| &key[..]));
            for (key, len) in batch {
                black_box(store.meta(&key).map(|meta| meta.mod_revision()));
                store.write().put(&key, &value[..len], None);
            }
            let next = std::mem::replace(&mut view, store.view()).revision().next();
            black_box(view.events(next, &filter, &limits).expect("it is not compacted"));
        }
        // Without the hash of the compaction, which a member computes on another thread.
        store.drop_history();
        view = store.view();
    });
}

/// Deletes all keys and compacts the history.
fn deletion(keys: u64) {
    let mut store = Store::new();
    for number in 0..keys {
        put(&mut store, number);
    }
    compacted(&mut store);
    // Held during the deletion, as by a server that publishes views.
    let view = store.view();
    let began = nanoseconds();
    let mut transaction = store.write();
    black_box(transaction.delete(KeyRange::all()));
    black_box(transaction.commit());
    let each = (nanoseconds() - began) / keys as f64;
    println!("{:44} {each:>12.0} ns", "store: delete one of all keys");
    drop(view);
    let revision = store.now().revision();
    store.compact(revision).expect("the revision can be read");
    let _hashed = store.now().hash_kv(Some(revision));
    let view = store.view();
    let began = nanoseconds();
    while store.compact_step(NonZeroUsize::new(1000).expect("not zero")) == Progress::Unfinished {}
    let each = (nanoseconds() - began) / keys as f64;
    println!("{:44} {each:>12.0} ns", "store: compact one deleted key away");
    drop(view);
}

fn reads(store: &Store, keys: u64) {
    let view = store.view();
    measure("store: get", 200_000, |rng| {
        for _ in 0..200_000 {
            black_box(view.get(&key(rng.u64(..keys))).map(|version| version.key()[0]));
        }
    });
    measure("store: range of 100, one byte of each", 20_000, |rng| {
        for _ in 0..20_000 {
            let start = key(rng.u64(..keys));
            let limit = NonZeroUsize::new(100);
            let request = RangeRequest { limit, ..RangeRequest::of(KeyRange::From(&start)) };
            let result = view.range(&request).expect("the current revision can be read");
            let bytes = result.versions.iter().map(|version| version.key()[0]);
            black_box(bytes.fold(0, |sum, byte| sum + u64::from(byte)));
        }
    });
    measure("store: count of a tenth of the keys", 20_000, |rng| {
        for _ in 0..20_000 {
            let start = rng.u64(..keys - keys / 10);
            let (start, end) = (key(start), key(start + keys / 10));
            let keys = KeyRange::Between(&start, &end);
            let request = RangeRequest { answer: Answer::Count, ..RangeRequest::of(keys) };
            black_box(view.range(&request).expect("the current revision can be read").count);
        }
    });
}

fn history(store: &mut Store, keys: u64) {
    compacted(store);
    let began = store.now().revision();
    let mut rng = Rng::with_seed(5);
    for _ in 0..200_000 {
        put(store, rng.u64(..keys));
    }
    let view = store.view();
    let then = Some(Revision(began.0 + 100_000));
    measure("store: range of 1000 at an old revision", 500, |rng| {
        for _ in 0..500 {
            let start = rng.u64(..keys - 1000);
            let (start, end) = (key(start), key(start + 1000));
            let request = RangeRequest {
                revision: then,
                ..RangeRequest::of(KeyRange::Between(&start, &end))
            };
            black_box(view.range(&request).expect("the revision can be read").count);
        }
    });
    measure("store: catch up with an event", 200_000, |_| {
        let filter =
            EventFilter { keys: KeyRange::all(), kind: None, previous: Previous::Unwanted };
        let limits =
            EventLimits { events_max: 100, bytes_max: usize::MAX, changes_max: usize::MAX };
        let mut cursor = began.next();
        while cursor <= view.revision() {
            let events = view.events(cursor, &filter, &limits).expect("nothing is compacted");
            cursor = black_box(events).next;
        }
    });
    drop(view);
    let revision = store.now().revision();
    store.compact(revision).expect("the revision can be read");
    let began = nanoseconds();
    while store.compact_step(NonZeroUsize::new(1000).expect("not zero")) == Progress::Unfinished {}
    let each = (nanoseconds() - began) / 200_000.0;
    println!("{:44} {each:>12.0} ns", "store: compact one version away");
}

fn snapshot(store: &Store, keys: u64) {
    let chunks: Vec<Vec<u8>> = Snapshot::new(store.view(), 1 << 20).map(Result::unwrap).collect();
    let bytes: usize = chunks.iter().map(Vec::len).sum();
    println!("{:44} {:>12.0} bytes", "snapshot: of one key", bytes as f64 / keys as f64);
    measure("snapshot: write one key", keys, |_| {
        black_box(
            Snapshot::new(store.view(), 1 << 20)
                .map(Result::unwrap)
                .map(|chunk| chunk.len())
                .sum::<usize>(),
        );
    });
    measure("snapshot: load one key", keys, |_| {
        let mut loader = Loader::new();
        for chunk in &chunks {
            loader.push(chunk).expect("the chunk is whole");
        }
        black_box(loader.finish().expect("the stream is whole"));
    });
    measure("hash of one key", keys, |_| {
        black_box(store.now().hash_kv(None).expect("the current revision can be read"));
    });
}

fn main() {
    let given = std::env::args().find_map(|argument| argument.parse().ok());
    let keys = given.unwrap_or(KEYS_LEN);
    assert!(keys >= 10_000, "{keys} keys are too few: the benchmark needs at least 10000");
    standard_map(keys);
    let mut store = Store::new();
    writes(&mut store, keys);
    reads(&store, keys);
    history(&mut store, keys);
    snapshot(&store, keys);
    drop(store);
    updates(keys);
    deletion(keys);
}
