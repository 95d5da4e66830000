//! A source and a copy of it. The database file that the copy reads is the one that a source sends.

#[path = "../../../mvcc/tests/files.rs"]
#[expect(dead_code, reason = "the tests of `mvcc` use the rest")]
mod files;
mod saved;

use bytes::Bytes;
use mvcc::{Changes, Revision};

use super::*;
use crate::{
    AuthChange, Command, DeleteRange, EtcdFile, FollowChange, LeaseChange, Operation, Put, Record,
    Rejection, SnapshotLoader, StateMachine, Txn,
};

const SOURCE: u64 = 5;

fn put(key: &'static str, value: &'static str, lease: i64) -> Command {
    Command::Put(Put { key: key.into(), value: value.into(), lease, ..Put::default() })
}

fn apply(state_machine: &mut StateMachine, command: &Command) {
    state_machine.apply(command).result.unwrap_or_else(|error| panic!("{command:?}: {error}"));
}

fn change(state_machine: &mut StateMachine, change: FollowChange) -> Result<(), Rejection> {
    state_machine.apply(&Command::Follow(change)).result.map(drop)
}

/// Returns a source at revision 5 with a lease.
fn source() -> StateMachine {
    let mut source = StateMachine::new();
    for command in [
        Command::LeaseGrant { id: 7, ttl: 60 },
        Command::LeaseCheckpoint { remaining: vec![(7, 30)] },
        put("a", "1", 7),
        put("b", "2", 0),
        put("a", "3", 7),
        Command::DeleteRange(DeleteRange { key: "b".into(), ..DeleteRange::default() }),
    ] {
        apply(&mut source, &command);
    }
    source
}

fn file(source: &StateMachine) -> Bytes {
    EtcdFile::new(&source.snapshot(), 9, 4).flat_map(Result::unwrap).collect::<Vec<u8>>().into()
}

/// Sends a copy of the source in pieces, and loads it.
fn copy(state_machine: &mut StateMachine, source: &StateMachine) {
    let file = file(source);
    send(state_machine, &file);
    change(state_machine, FollowChange::Load { bytes: file.len() as u64 }).unwrap();
}

fn send(state_machine: &mut StateMachine, file: &Bytes) {
    for at in (0..file.len()).step_by(5000) {
        let bytes = file.slice(at..file.len().min(at + 5000));
        change(state_machine, FollowChange::Piece { at: at as u64, bytes }).unwrap();
    }
}

/// Returns a cluster that follows the source.
fn follower(source: &StateMachine) -> StateMachine {
    let mut follower = StateMachine::new();
    change(&mut follower, FollowChange::Begin { source: SOURCE, again: false }).unwrap();
    copy(&mut follower, source);
    assert_eq!(*follower.follow().stage(), FollowStage::Following);
    follower
}

/// Returns the changes after a revision.
fn records(source: &StateMachine, after: u64) -> Vec<Record> {
    let changes = Changes::of(source.view());
    let new = changes.iter_from(0).filter(|version| after < version.mod_revision().0);
    new.map(|version| Record::of(&version.load().unwrap())).collect()
}

fn assert_same(follower: &StateMachine, source: &StateMachine) {
    let (ours, theirs) = (follower.view_now(), source.view_now());
    assert_eq!(ours.revision(), theirs.revision());
    assert_eq!(ours.hash_kv(None), theirs.hash_kv(None));
    let ids =
        |of: &StateMachine| of.leases().iter().map(|one| (one.id, one.ttl)).collect::<Vec<_>>();
    assert_eq!(ids(follower), ids(source));
    for (id, _) in ids(source) {
        let keys =
            |of: &StateMachine| of.lease_keys(id).iter().map(<[u8]>::to_vec).collect::<Vec<_>>();
        assert_eq!(keys(follower), keys(source), "lease {id}");
    }
}

#[test]
fn follower_has_what_the_source_has_revision_by_revision() {
    let mut source = source();
    let mut follower = follower(&source);
    assert_same(&follower, &source);
    let delete = |key: &'static str| {
        Operation::DeleteRange(DeleteRange { key: key.into(), ..DeleteRange::default() })
    };
    let put_b = Put { key: "b".into(), ..Put::default() };
    let several = vec![Operation::Put(put_b), delete("a"), delete("c")];
    let several = Command::Txn(Txn { success: several, ..Txn::default() });
    for command in
        [Command::LeaseGrant { id: 8, ttl: 9 }, put("c", "4", 8), several, put("a", "5", 0)]
    {
        apply(&mut source, &command);
    }
    let records = records(&source, 5);
    let replay = FollowChange::Replay { leases: vec![(7, 1), (8, 9)], records: records.clone() };
    change(&mut follower, replay.clone()).unwrap();
    assert_same(&follower, &source);
    let before = follower.digest();
    assert_eq!(change(&mut follower, replay), Err(Rejection::OutOfStep), "it comes only once");

    // A revision that is too large for a log entry arrives in pieces.
    apply(&mut source, &put("d", "6", 0));
    let replay = FollowChange::Replay { leases: Vec::new(), records: self::records(&source, 8) };
    let encoded = replay.encode();
    for (at, bytes) in [(0, encoded.slice(..9)), (9, encoded.slice(9..))] {
        change(&mut follower, FollowChange::Piece { at, bytes }).unwrap();
    }
    change(&mut follower, FollowChange::ReplayPieces { bytes: encoded.len() as u64 }).unwrap();
    assert_same(&follower, &source);

    apply(&mut source, &Command::LeaseRevoke { id: 8 });
    let leases = FollowChange::Leases { granted: vec![(9, 60)], gone: vec![8, 10] };
    change(&mut follower, leases).unwrap();
    apply(&mut source, &Command::LeaseGrant { id: 9, ttl: 60 });
    assert_same(&follower, &source);
    assert_ne!(follower.digest(), before);
}

#[test]
fn change_that_does_not_fit_has_no_effect_at_all() {
    let mut source = source();
    let mut follower = follower(&source);
    for value in ["4", "5"] {
        apply(&mut source, &put("a", value, 7));
    }
    apply(&mut source, &Command::LeaseGrant { id: 8, ttl: 9 });
    apply(&mut source, &put("a", "6", 8));
    let records = records(&source, 5);
    let before = follower.digest();
    let gap = records[1..].to_vec();
    let lease_unknown = records.clone();
    let mut another_history = StateMachine::new();
    for key in ["z", "z", "z", "z", "a"] {
        apply(&mut another_history, &put(key, "4", 0));
    }
    let wrong_version = self::records(&another_history, 5);
    let mut other = self::source();
    for key in ["x", "y"] {
        apply(&mut other, &put(key, "1", 0));
    }
    let gap_before_new_key = self::records(&other, 6);
    for records in [gap, gap_before_new_key, lease_unknown, wrong_version] {
        let replay = FollowChange::Replay { leases: vec![(11, 5)], records };
        assert_eq!(change(&mut follower, replay), Err(Rejection::OutOfStep));
        assert_eq!(follower.digest(), before);
    }
}

#[test]
fn clients_cannot_write_until_the_cluster_is_promoted_at_the_last_revision() {
    let source = source();
    let mut follower = follower(&source);
    let commands = [
        put("a", "x", 0),
        Command::Txn(Txn::default()),
        Command::Compact { revision: 3 },
        Command::LeaseGrant { id: 1, ttl: 5 },
        Command::LeaseExpire { ids: vec![7] },
        Command::Auth(AuthChange::RoleAdd { name: "r".to_owned() }),
    ];
    for command in &commands {
        assert_eq!(follower.apply(command).result, Err(Rejection::Follows), "{command:?}");
        let encoded = command.encode(crate::RequestId { origin: 1, sequence: 1 });
        let (_, applied) = follower.apply_encoded(&encoded).unwrap();
        assert_eq!(applied.result, Err(Rejection::Follows), "{command:?}");
    }
    assert_same(&follower, &source);
    change(&mut follower, FollowChange::Attempt).unwrap();
    let attempt = follower.follow().attempt();
    for (revision, attempt) in [(4, attempt), (6, attempt), (5, attempt - 1)] {
        let promote = FollowChange::Promote { revision, attempt };
        assert_eq!(change(&mut follower, promote), Err(Rejection::OutOfStep));
    }
    assert_eq!(follower.take_lease_changes(), [LeaseChange::Restarted]);
    change(&mut follower, FollowChange::Promote { revision: 5, attempt }).unwrap();
    assert_eq!(follower.lease(7).unwrap().remaining, None, "clients need time to come over");
    assert_eq!(follower.take_lease_changes(), [LeaseChange::Restarted]);
    for command in &commands {
        follower.apply(command).result.unwrap();
    }
    let again = FollowChange::Begin { source: SOURCE, again: true };
    assert_eq!(change(&mut follower, again), Err(Rejection::OutOfStep));
}

#[test]
fn newer_copy_replaces_the_contents_only_if_it_continues_them() {
    let mut source = source();
    let mut same = follower(&source);
    let mut parted = same.snapshot().into_state_machine();
    for value in ["4", "5"] {
        apply(&mut source, &put("c", value, 0));
    }
    let next = records(&source, 5)[..1].to_vec();
    apply(&mut source, &Command::Compact { revision: 7 });
    copy(&mut same, &source);
    assert_same(&same, &source);

    let mut restored = self::source();
    for command in [put("x", "1", 0), put("x", "2", 0)] {
        apply(&mut restored, &command);
    }
    change(&mut parted, FollowChange::Replay { leases: Vec::new(), records: next }).unwrap();
    let before = parted.view_now().hash_kv(None);
    copy(&mut parted, &restored);
    let FollowStage::Parted(why) = parted.follow().stage() else { panic!("{:?}", parted.follow()) };
    assert!(why.contains("restored or replaced"), "{why}");
    assert_eq!(parted.view_now().hash_kv(None), before, "everything stays");

    // A person tells it to begin anew.
    let begin = |again| FollowChange::Begin { source: SOURCE, again };
    assert_eq!(change(&mut parted, begin(false)), Err(Rejection::OutOfStep));
    change(&mut parted, begin(true)).unwrap();
    copy(&mut parted, &restored);
    assert_same(&parted, &restored);
    assert_eq!(*parted.follow().stage(), FollowStage::Following);
}

#[test]
fn cluster_with_data_cannot_begin_and_a_damaged_file_is_refused() {
    let begin = FollowChange::Begin { source: SOURCE, again: true };
    let mut with_data = source();
    assert_eq!(change(&mut with_data, begin.clone()), Err(Rejection::NotEmpty));
    let mut with_one_key = StateMachine::new();
    apply(&mut with_one_key, &put("a", "1", 0));
    assert_eq!(change(&mut with_one_key, begin.clone()), Err(Rejection::NotEmpty));
    let mut follower = StateMachine::new();
    let file = file(&source());
    let piece = FollowChange::Piece { at: 0, bytes: file.clone() };
    assert_eq!(change(&mut follower, piece), Err(Rejection::OutOfStep), "it does not follow yet");
    change(&mut follower, begin).unwrap();
    send(&mut follower, &file);
    let short = FollowChange::Load { bytes: file.len() as u64 - 1 };
    assert_eq!(change(&mut follower, short), Err(Rejection::OutOfStep));
    let cut = file.slice(..8192);
    send(&mut follower, &cut);
    change(&mut follower, FollowChange::Load { bytes: 8192 }).unwrap();
    let FollowStage::Parted(why) = follower.follow().stage() else { panic!("it was loaded") };
    assert!(why.contains("cannot be read"), "{why}");
}

#[test]
fn snapshot_contains_how_far_the_cluster_has_come() {
    let source = source();
    let mut copying = StateMachine::new();
    change(&mut copying, FollowChange::Begin { source: SOURCE, again: false }).unwrap();
    send(&mut copying, &file(&source));
    let mut parted = follower(&source);
    let part = FollowChange::Part { why: "a \"reason\"".to_owned() };
    change(&mut parted, part).unwrap();
    let mut promoted = follower(&source);
    change(&mut promoted, FollowChange::Promote { revision: 5, attempt: 1 }).unwrap();
    for state_machine in [copying, follower(&source), parted, promoted] {
        let mut loader = SnapshotLoader::new();
        for chunk in state_machine.snapshot().chunks().map(Result::unwrap) {
            loader.push(&chunk).unwrap();
        }
        let loaded = loader.finish().unwrap();
        assert_eq!(loaded.follow(), state_machine.follow());
        assert_eq!(loaded.digest(), state_machine.digest());
        let rebuilt = state_machine.snapshot().into_state_machine();
        assert_eq!(rebuilt.follow(), state_machine.follow());
    }
}

#[test]
fn revisions_that_a_restore_skipped_are_known_for_hashes() {
    let mut source = source();
    source.reset_for_new_cluster(1000, crate::History::Kept);
    let mut follower = follower(&source);
    assert_eq!(follower.follow().skips(), [Revision(1005)]);
    apply(&mut source, &put("a", "4", 0));
    let records = records(&source, 1005);
    change(&mut follower, FollowChange::Replay { leases: Vec::new(), records }).unwrap();
    assert_same(&follower, &source);
}

#[test]
fn promotion_fails_if_a_copy_has_replaced_the_users_since_it_began() {
    let source = source();
    let (mut follower, file) = (follower(&source), file(&source));
    change(&mut follower, FollowChange::Attempt).unwrap();
    let promote = FollowChange::Promote { revision: 5, attempt: follower.follow().attempt() };
    assert_eq!(change(&mut follower.snapshot().into_state_machine(), promote.clone()), Ok(()));
    send(&mut follower, &file);
    change(&mut follower, FollowChange::Reload { bytes: file.len() as u64 }).unwrap();
    assert_eq!(change(&mut follower, promote), Err(Rejection::OutOfStep));
}
