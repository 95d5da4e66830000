//! Files that are written and read again. The process tests give them to etcd's own tools.

use bytes::Bytes;
use mvcc::Revision;

use super::pages::{
    CHECKSUM_AT, LEAF, LEAF_ELEMENT_BYTES, META as META_PAGE, PAGE_BYTES, PAGE_HEAD_BYTES, checksum,
};
use super::*;
use crate::{
    AuthChange, Command, DeleteRange, Imported, Permission, PermissionKind, Put, StateMachine,
};

fn put(key: &str, value: &[u8], lease: i64) -> Command {
    let key = Bytes::copy_from_slice(key.as_bytes());
    Command::Put(Put { key, value: Bytes::copy_from_slice(value), lease, ..Put::default() })
}

/// Returns a state machine with this number of keys, and everything else that a file contains.
fn state_machine(keys: usize) -> StateMachine {
    let mut state_machine = StateMachine::new();
    let name = |name: &str| name.to_owned();
    let bytes = Bytes::from_static;
    let permission =
        Permission { kind: PermissionKind::ReadWrite, key: bytes(b"a"), range_end: bytes(b"b") };
    let mut commands = vec![
        Command::LeaseGrant { id: 7, ttl: 60 },
        Command::LeaseGrant { id: -7, ttl: 600 },
        Command::LeaseCheckpoint { remaining: vec![(7, 30)] },
        Command::Auth(AuthChange::UserAdd { name: name("root"), password_hash: Some(name("h")) }),
        Command::Auth(AuthChange::UserAdd { name: name("tls"), password_hash: None }),
        Command::Auth(AuthChange::UserGrantRole { user: name("root"), role: name("root") }),
        Command::Auth(AuthChange::RoleAdd { name: name("r") }),
        Command::Auth(AuthChange::UserGrantRole { user: name("tls"), role: name("r") }),
        Command::Auth(AuthChange::RoleGrantPermission {
            role: name("r"),
            permission: Some(permission),
        }),
        put("leased", b"1", -7),
        put("large", &[b'x'; 3 * PAGE_BYTES], 0),
    ];
    commands.extend((0..keys).map(|at| put(&format!("key{at:06}"), &[b'v'; 50], 0)));
    let delete = DeleteRange { key: bytes(b"key000001"), ..DeleteRange::default() };
    commands.extend([put("large", b"small", 0), Command::DeleteRange(delete)]);
    for command in commands {
        state_machine.apply(&command).result.unwrap();
    }
    state_machine
}

fn written(state_machine: &StateMachine) -> Vec<u8> {
    let file = EtcdFile::new(&state_machine.snapshot(), 9, 4);
    let len = file.len_bytes();
    let bytes = file.map(Result::unwrap).collect::<Vec<_>>().concat();
    assert_eq!(bytes.len() as u64, len, "the planned length");
    bytes
}

/// Returns everything that a file should keep.
fn contents(state_machine: &StateMachine) -> impl PartialEq + std::fmt::Debug + use<> {
    let hash = crate::hash_kv(&state_machine.view(), 0).map(|hash| hash.hash);
    let auth = state_machine.auth();
    let users = auth.users().map(|name| {
        let user = auth.user(name).unwrap();
        (name.to_owned(), user.password_hash.clone(), user.roles.clone())
    });
    let auth = (users.collect::<Vec<_>>(), auth.role("r").cloned(), auth.revision());
    (hash, state_machine.leases().digest(), auth)
}

fn read(file: &Vec<u8>) -> Result<StateMachine, String> {
    let imported = EtcdDatabase::open(file).and_then(|database| {
        database.check_meta()?;
        database.import()
    });
    imported.map(|imported| imported.state_machine).map_err(|error| error.to_string())
}

#[test]
fn what_is_written_is_read_back() {
    // From one leaf to three levels of branches.
    for keys in [2, 40, 8_000] {
        for compacted in [None, Some(keys as i64 / 2 + 3)] {
            let mut before = state_machine(keys);
            if let Some(revision) = compacted {
                before.apply(&Command::Compact { revision }).result.unwrap();
            }
            let file = written(&before);
            let database = EtcdDatabase::open(&file).unwrap();
            assert_eq!((database.index(), database.term()), (9, 4));
            let Imported { state_machine: after, detached, .. } = database.import().unwrap();
            assert_eq!(detached, 0);
            let what = format!("{keys} keys, compacted: {compacted:?}");
            assert_eq!(contents(&after), contents(&before), "{what}");
            assert_eq!(after.lease_keys(-7).iter().collect::<Vec<_>>(), [b"leased"]);
        }
    }
}

#[test]
fn revision_of_an_empty_or_restored_store_is_kept() {
    let empty = StateMachine::new();
    let read = |state_machine: &StateMachine| {
        let file = written(state_machine);
        EtcdDatabase::open(&file).unwrap().import().unwrap().state_machine.view().revision()
    };
    assert_eq!(read(&empty), Revision(1));
    let mut skipped = state_machine(2);
    skipped.reset_for_new_cluster(1_000, crate::History::Kept);
    assert_eq!(read(&skipped), skipped.view().revision());
}

#[test]
fn damage_is_found_and_named() {
    let good = written(&state_machine(300));
    let refused = |file: &Vec<u8>| read(file).map(drop).unwrap_err();
    let with = |at: usize, byte: u8| {
        let mut bad = good.clone();
        bad[at] = byte;
        refused(&bad)
    };
    assert_eq!(with(20, 9), "page 0 is damaged: its checksum does not match");
    assert_eq!(with(PAGE_BYTES + 20, 9), "page 1 is damaged: its checksum does not match");
    assert!(refused(&Vec::new()).contains("not a database of etcd"));
    let pages = good.len() / PAGE_BYTES;
    for page in 1..pages {
        let text = format!("page {page} is missing or cut off, and {pages} pages are expected");
        for more in [0, PAGE_BYTES - 1] {
            let cut = good[..page * PAGE_BYTES + more].to_vec();
            assert!(refused(&cut).contains(&text), "{}", refused(&cut));
        }
    }
    let last = good.len() - PAGE_BYTES;
    assert!(with(last + 8, 7).contains("neither branch nor leaf"));
    // The name of the first bucket follows the elements.
    let names = last + PAGE_HEAD_BYTES + 10 * LEAF_ELEMENT_BYTES;
    assert_eq!(
        with(names, b'z'),
        format!("page {} is damaged: its keys are out of order", pages - 1)
    );
    let key = (names..).find(|at| good[*at..].starts_with(b"key")).unwrap();
    assert_eq!(with(key, b'j'), "the bucket key is missing");
    // A page that is its own child.
    let mut circle = good.clone();
    circle[key + 3..key + 11].copy_from_slice(&(last as u64 / PAGE_BYTES as u64).to_le_bytes());
    assert!(read(&circle).is_err(), "a bucket whose root is the list of buckets");
}

/// Distance of the bits that are flipped. Use 1 by hand.
const STEP: usize = 13;

#[test]
fn flipped_bits_in_the_structure_are_found_or_harmless() {
    let good = written(&state_machine(80));
    let expected = contents(&read(&good).unwrap());
    let mut next = 0;
    while next < good.len() {
        let page = next;
        let half = |at: usize| u16::from_le_bytes([good[page + at], good[page + at + 1]]);
        // A large value continues in the pages behind.
        next += (1 + usize::from(half(12))) * PAGE_BYTES;
        let elements = usize::from(half(10)) * LEAF_ELEMENT_BYTES;
        let structure = match half(8) {
            META_PAGE => CHECKSUM_AT + 8,
            // Nothing but a SHA-256 protects values.
            LEAF if page + PAGE_BYTES < good.len() => PAGE_HEAD_BYTES + elements,
            // Branches, and the list of buckets.
            _ => PAGE_HEAD_BYTES + elements + 300,
        };
        // All bits take a minute. These are others in each page.
        let number = page / PAGE_BYTES;
        for bit in (number % STEP..structure * 8).step_by(STEP) {
            let mut bad = good.clone();
            bad[page + bit / 8] ^= 1 << (bit % 8);
            if let Ok(read) = read(&bad) {
                assert_eq!(contents(&read), expected, "bit {bit} of page {number}");
            }
        }
    }
}

#[test]
fn no_damage_is_a_panic() {
    let good = written(&state_machine(40));
    for at in (0..good.len()).step_by(53) {
        let mut bad = good.clone();
        bad[at] ^= 0x55;
        let _found_or_not = read(&bad);
    }
}

#[test]
fn checksum_is_fnv() {
    assert_eq!(checksum(b""), 0xcbf2_9ce4_8422_2325);
    assert_eq!(checksum(b"a"), 0xaf63_dc4c_8601_ec8c);
    assert_eq!(CHECKSUM_AT, 72);
}
