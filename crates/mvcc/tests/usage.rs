//! What fills the store, by prefixes.

use mvcc::{Amount, Depth, Revision, RowKind, Store, UsageRow, View};

use crate::contract::{delete, put};

/// Returns each row's name and number of keys.
fn shown(view: &View, prefix: &str, rows_max: usize, depth: Depth) -> Vec<String> {
    let text = |row: &UsageRow| {
        let mark = match row.kind {
            RowKind::Prefix => "*",
            RowKind::Key => "",
            RowKind::Others => " (others)",
        };
        format!("{}{mark} {}", row.prefix.escape_ascii(), row.amount.keys)
    };
    view.usage(prefix.as_bytes(), rows_max, depth).iter().map(text).collect()
}

fn kubernetes() -> Store {
    let mut store = Store::new();
    for (prefix, keys) in [("events/a", 300), ("events/b", 200), ("pods/a", 100), ("nodes", 30)] {
        (0..keys).for_each(|key| _ = put(&mut store, &format!("/registry/{prefix}/{key}"), "v"));
    }
    store
}

#[test]
fn largest_prefix_is_split_until_the_rows_are_used() {
    let store = kubernetes();
    let rows = |rows_max| shown(store.now(), "", rows_max, Depth::Largest);
    assert_eq!(rows(1), ["/registry/* 630"]);
    assert_eq!(rows(2), ["/registry/events/* 500", "/registry/ (others) 130"]);
    assert_eq!(rows(3), ["/registry/events/* 500", "/registry/pods/* 100", "/registry/nodes/* 30"]);
    let leaves = ["events/a/* 300", "events/b/* 200", "pods/a/* 100", "nodes/* 30"];
    assert_eq!(rows(20), leaves.map(|leaf| format!("/registry/{leaf}")));
}

#[test]
fn one_level_is_split_at_the_next_slash() {
    let store = kubernetes();
    let rows = |prefix| shown(store.now(), prefix, 3, Depth::OneLevel);
    assert_eq!(rows(""), ["/* 630"]);
    assert_eq!(rows("/registry/p"), ["/registry/pods/* 100"]);
    let nodes = ["/registry/nodes/ (others) 28", "/registry/nodes/10 1", "/registry/nodes/11 1"];
    assert_eq!(rows("/registry/nodes/"), nodes);
    assert_eq!(rows("/none"), [""; 0]);
}

#[test]
fn one_large_key_among_many_gets_a_row() {
    let mut store = kubernetes();
    put(&mut store, "/registry/nodes/large", &"v".repeat(10_000));
    let rows = shown(store.now(), "", 20, Depth::Largest);
    let nodes: Vec<&String> = rows.iter().filter(|row| row.contains("nodes")).collect();
    assert_eq!(nodes, ["/registry/nodes/large 1", "/registry/nodes/ (others) 30"]);
}

#[test]
fn keys_directly_below_the_given_prefix_fill_the_rows() {
    assert_eq!(shown(kubernetes().now(), "/registry/nodes/", 20, Depth::Largest).len(), 20);
}

#[test]
fn deleted_keys_count_as_history_until_they_are_compacted() {
    let mut store = Store::new();
    put(&mut store, "a/kept", "v");
    put(&mut store, "b/gone", "v");
    delete(&mut store, "b/gone");
    let rows = store.now().usage(b"b/", 20, Depth::Largest);
    let history_bytes = store.now().sizes().past_bytes as u64;
    assert_eq!(rows[0].amount, Amount { keys: 0, live_bytes: 0, history_bytes, writes: 2 });
    put(&mut store, "c", "v");
    store.compact(Revision(4)).unwrap();
    let writes = |prefix| store.now().usage(prefix, 1, Depth::Largest)[0].amount.writes;
    assert_eq!((writes(b"a/"), writes(b"c")), (0, 1));
}

#[test]
fn each_key_is_in_exactly_one_row() {
    for seed in seeds::range(0..300) {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut store = Store::new();
        for _ in 0..random.usize(..200) {
            let key: String =
                (0..random.usize(1..7)).map(|_| random.choice(['a', 'b', '/']).unwrap()).collect();
            if random.u8(..4) == 0 {
                delete(&mut store, &key);
            } else {
                put(&mut store, &key, &"v".repeat(random.usize(..500)));
            }
        }
        let (view, rows_max) = (store.now(), random.usize(1..30));
        let depth = random.choice([Depth::OneLevel, Depth::Largest]).unwrap();
        let rows = view.usage(b"", rows_max, depth);
        assert!(rows.len() <= rows_max, "seed {seed}");
        assert!(rows.is_sorted_by_key(|row| u64::MAX - row.amount.bytes()), "seed {seed}");
        let mut total = Amount::default();
        for row in &rows {
            total += row.amount;
            if row.kind == RowKind::Prefix {
                let alone = view.usage(&row.prefix, 1, depth);
                assert_eq!(alone[0].amount, row.amount, "seed {seed}");
            }
        }
        let sizes = view.sizes();
        let expected = Amount {
            keys: sizes.keys as u64,
            live_bytes: sizes.live_bytes as u64,
            history_bytes: sizes.past_bytes as u64,
            writes: view.revision().0 - 1,
        };
        assert_eq!(total, expected, "seed {seed}");
    }
}
