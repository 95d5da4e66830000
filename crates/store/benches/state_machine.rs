//! Speed of the state machine itself: one thread, a million keys of 32 bytes with values of 256
//! bytes, and a million leases.
//!
//! `cargo bench -p store` prints the time per operation in nanoseconds: the median of all rounds,
//! with the fastest and the slowest. Keys and leases are chosen at random, so most of them are not
//! in the CPU's cache. An argument sets another number of keys and leases.
#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

use std::hint::black_box;
use std::sync::LazyLock;
use std::time::Instant;

use bytes::Bytes;
use fastrand::Rng;
use store::{
    Command, Compare, CompareResult, CompareWith, Operation, Put, Range, RequestId, SnapshotLoader,
    StateMachine, Txn,
};

const KEYS_LEN: u64 = 1_000_000;
const ROUNDS: usize = 5;
const VALUE: [u8; 256] = [b'v'; 256];
const ID: RequestId = RequestId { origin: 1, sequence: 1 };

fn key(number: u64) -> Bytes {
    Bytes::from(format!("/registry/pods/{number:016}x"))
}

fn lease(number: u64) -> i64 {
    // IDs are spread over the whole range, like those that servers choose.
    number.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15).cast_signed()
}

fn put(number: u64, lease: i64) -> Put {
    Put { key: key(number), value: Bytes::from_static(&VALUE), lease, ..Put::default() }
}

/// Returns a transaction as Kubernetes sends it for every change: a put on condition that the key
/// has not changed.
fn guarded_put(number: u64) -> Txn {
    Txn {
        compare: vec![Compare {
            key: key(number),
            range_end: Bytes::new(),
            result: CompareResult::NotEqual,
            with: CompareWith::ModRevision(1),
        }],
        success: vec![Operation::Put(put(number, 0))],
        failure: vec![Operation::Range(Range { key: key(number), ..Range::default() })],
    }
}

/// Returns the CPU time of this thread in nanoseconds, or the time since the first call where the
/// system does not report it.
fn nanoseconds() -> f64 {
    static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let told = std::fs::read_to_string("/proc/thread-self/schedstat").ok();
    let busy = told.and_then(|text| text.split(' ').next()?.parse().ok());
    busy.unwrap_or_else(|| BEGAN.elapsed().as_secs_f64() * 1e9)
}

/// Runs an operation in several rounds, each with its own prepared input, and prints the time per
/// operation.
fn measure<T>(
    name: &str,
    operations: u64,
    mut prepare: impl FnMut(&mut Rng) -> T,
    mut round: impl FnMut(T),
) {
    let mut times: Vec<f64> = Vec::new();
    for at in 0..ROUNDS {
        let prepared = prepare(&mut Rng::with_seed(at as u64));
        let began = nanoseconds();
        round(prepared);
        times.push((nanoseconds() - began) / operations as f64);
    }
    times.sort_by(f64::total_cmp);
    let (fastest, median, slowest) = (times[0], times[ROUNDS / 2], times[ROUNDS - 1]);
    println!("{name:40} {median:10.0} ns   {fastest:.0} to {slowest:.0}");
}

/// Returns many encoded commands.
fn encoded(count: u64, mut command: impl FnMut() -> Command) -> Vec<Bytes> {
    (0..count).map(|_| command().encode(ID)).collect()
}

fn apply_all(state_machine: &mut StateMachine, commands: &[Bytes]) {
    for command in commands {
        let (_, applied) = state_machine.apply_encoded(command).expect("the encoding is valid");
        assert!(applied.result.is_ok(), "{:?}", applied.result);
        black_box(applied);
    }
}

fn compact(state_machine: &mut StateMachine) {
    let revision = state_machine.view_now().revision().0.cast_signed();
    state_machine.apply(&Command::Compact { revision });
    let changes_max = std::num::NonZeroUsize::MAX;
    while state_machine.compact_step(changes_max) == mvcc::Progress::Unfinished {}
    state_machine.take_lease_changes();
}

fn measure_commands(state_machine: &mut StateMachine, keys: u64) {
    let count = keys / 10;
    let draw = |rng: &mut Rng| encoded(count, || Command::Put(put(rng.u64(..keys), 0)));
    measure("put, from its encoding", count, draw, |commands| apply_all(state_machine, &commands));
    compact(state_machine);
    let draw = |rng: &mut Rng| encoded(count, || Command::Put(put(rng.u64(..keys), 0)));
    measure("put, and take a view after each", count, draw, |commands| {
        for command in &commands {
            apply_all(state_machine, std::slice::from_ref(command));
            black_box(state_machine.view());
        }
    });
    compact(state_machine);
    let draw = |rng: &mut Rng| {
        encoded(count, || Command::Put(put(rng.u64(..keys), lease(rng.u64(..keys)))))
    };
    measure("put to another lease", count, draw, |commands| apply_all(state_machine, &commands));
    compact(state_machine);
    let draw = |rng: &mut Rng| encoded(count, || Command::Txn(guarded_put(rng.u64(..keys))));
    measure("put if not changed", count, draw, |commands| apply_all(state_machine, &commands));
    compact(state_machine);
    let draw = |rng: &mut Rng| encoded(count, || Command::Put(put(rng.u64(..keys), 0)));
    measure("decode a put", count, draw, |commands| {
        for command in &commands {
            black_box(Command::decode(command).expect("the encoding is valid"));
        }
    });
    let draw = |rng: &mut Rng| (0..count).map(|_| Command::Put(put(rng.u64(..keys), 0))).collect();
    measure("encode a put", count, draw, |commands: Vec<Command>| {
        for command in &commands {
            black_box(command.encode(ID));
        }
    });
}

fn measure_leases(state_machine: &mut StateMachine, keys: u64) {
    let count = keys / 10;
    let mut next = keys;
    measure(
        "grant and revoke, a snapshot every 1000",
        2 * count,
        |_| {
            let first = next;
            next += count;
            let grants =
                (first..next).map(|number| Command::LeaseGrant { id: lease(number), ttl: 60 });
            grants.map(|grant| grant.encode(ID)).collect()
        },
        |grants: Vec<Bytes>| {
            for grants in grants.chunks(1_000) {
                let snapshot = state_machine.snapshot();
                apply_all(state_machine, grants);
                for change in state_machine.take_lease_changes() {
                    if let store::LeaseChange::Granted { id, .. } = change {
                        black_box(state_machine.apply(&Command::LeaseRevoke { id }));
                    }
                }
                state_machine.take_lease_changes();
                drop(snapshot);
            }
        },
    );
}

fn measure_snapshots(state_machine: &StateMachine, keys: u64) {
    measure(
        "take a snapshot",
        100_000,
        |_| (),
        |()| {
            for _ in 0..100_000 {
                black_box(state_machine.snapshot());
            }
        },
    );
    let write = |()| {
        for chunk in state_machine.snapshot().chunks().map(Result::unwrap) {
            black_box(chunk);
        }
    };
    measure("encode a snapshot, per key", keys, |_| (), write);
    let chunks: Vec<Vec<u8>> = state_machine.snapshot().chunks().map(Result::unwrap).collect();
    measure(
        "load a snapshot, per key",
        keys,
        |_| (),
        |()| {
            let mut loader = SnapshotLoader::new();
            for chunk in &chunks {
                loader.push(chunk).expect("the snapshot is valid");
            }
            black_box(loader.finish().expect("the snapshot is valid"));
        },
    );
}

fn main() {
    // Cargo passes arguments of its own.
    let argument = std::env::args().skip(1).find_map(|argument| argument.parse().ok());
    let keys = argument.unwrap_or(KEYS_LEN);
    let mut state_machine = StateMachine::new();
    for number in 0..keys {
        state_machine.apply(&Command::LeaseGrant { id: lease(number), ttl: 60 });
        state_machine.apply_put(&put(number, lease(number)));
    }
    compact(&mut state_machine);
    println!("{keys} keys and {keys} leases");
    measure_commands(&mut state_machine, keys);
    measure_leases(&mut state_machine, keys);
    measure_snapshots(&state_machine, keys);
}
