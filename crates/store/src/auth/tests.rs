//! Changes to users and roles, and what they allow, as in etcd.

use std::sync::Arc;

use bytes::Bytes;

use super::{Access, Auth, ROOT, SecretKind, UsersUpdate};
use crate::{
    AuthChange, Caller, Command, Compare, CompareResult, CompareWith, DeleteRange, History,
    Operation, Permission, PermissionKind, Put, Range, Rejection, Response, SnapshotLoader,
    StateMachine, Txn,
};

fn user_add(name: &str) -> AuthChange {
    AuthChange::UserAdd { name: name.into(), password_hash: Some(format!("hash of {name}")) }
}

fn grant_role(user: &str, role: &str) -> AuthChange {
    AuthChange::UserGrantRole { user: user.into(), role: role.into() }
}

fn revoke_role(user: &str, role: &str) -> AuthChange {
    AuthChange::UserRevokeRole { user: user.into(), role: role.into() }
}

fn permission(kind: PermissionKind, key: &[u8], range_end: &[u8]) -> Permission {
    let bytes = Bytes::copy_from_slice;
    Permission { kind, key: bytes(key), range_end: bytes(range_end) }
}

fn grant(role: &str, kind: PermissionKind, key: &[u8], range_end: &[u8]) -> AuthChange {
    let permission = Some(permission(kind, key, range_end));
    AuthChange::RoleGrantPermission { role: role.into(), permission }
}

fn revoke(role: &str, key: &str, range_end: &str) -> AuthChange {
    let bytes = |text: &str| Bytes::copy_from_slice(text.as_bytes());
    AuthChange::RoleRevokePermission {
        role: role.into(),
        key: bytes(key),
        range_end: bytes(range_end),
    }
}

#[test]
fn deleted_user_is_refused_after_a_snapshot_and_an_unknown_name_is_not() {
    let admits = |auth: &Auth, name| {
        auth.check_identity(Some(crate::command::CallerRef::User {
            name,
            revision: auth.revision(),
        }))
        .is_ok()
    };
    let auth = after(&[
        user_add(ROOT),
        grant_role(ROOT, ROOT),
        enable(),
        user_add("app"),
        user_delete("app"),
    ]);
    let mut saved = Vec::new();
    auth.encode_for_snapshot(&mut saved);
    let mut loaded = Auth::decode(&mut crate::codec::Reader::new(&Bytes::from(saved))).unwrap();
    assert_eq!(loaded, auth);
    assert_eq!(["app", "monitor", ROOT].map(|name| admits(&loaded, name)), [false, true, true]);
    loaded.change(&user_add("app")).unwrap();
    assert!(admits(&loaded, "app"));
}

fn role_add(name: &str) -> AuthChange {
    AuthChange::RoleAdd { name: name.into() }
}

fn role_delete(name: &str) -> AuthChange {
    AuthChange::RoleDelete { name: name.into() }
}

fn user_delete(name: &str) -> AuthChange {
    AuthChange::UserDelete { name: name.into() }
}

fn password(name: &str) -> AuthChange {
    AuthChange::UserChangePassword { name: name.into(), password_hash: "new".into() }
}

fn enable() -> AuthChange {
    AuthChange::Enable { secret: Bytes::from_static(b"secret") }
}

/// Returns a state in which each of these changes was accepted.
fn after(changes: &[AuthChange]) -> Auth {
    let mut auth = Auth::default();
    for change in changes {
        auth.change(change).unwrap_or_else(|refusal| panic!("{change:?}: {refusal}"));
    }
    auth
}

/// Returns a state machine with authentication on, in which the user `alice` has these permissions,
/// and `root` everything.
fn with_permissions(permissions: &[(PermissionKind, &str, &str)]) -> StateMachine {
    let mut state_machine = StateMachine::new();
    let mut changes = vec![user_add(ROOT), grant_role(ROOT, ROOT), user_add("alice")];
    changes.extend([role_add("r"), grant_role("alice", "r")]);
    for (kind, key, range_end) in permissions {
        changes.push(grant("r", *kind, key.as_bytes(), range_end.as_bytes()));
    }
    changes.push(enable());
    for change in changes {
        state_machine.apply(&Command::Auth(change)).result.unwrap();
    }
    state_machine
}

fn by(name: &str, revision: u64, command: Command) -> Command {
    Command::By(Caller::User { name: Arc::from(name), revision }, Box::new(command))
}

fn put(key: &str) -> Put {
    Put { key: Bytes::copy_from_slice(key.as_bytes()), ..Put::default() }
}

#[test]
fn changes_are_refused_and_counted_as_in_etcd() {
    use PermissionKind::{Read, Write};
    use Rejection::{
        InvalidAuthManagement, PermissionNotGiven, PermissionNotGranted, RoleExists, RoleNameEmpty,
        RoleNotFound, RoleNotGranted, RootRoleNotGranted, RootUserNotFound, UserExists,
        UserNameEmpty, UserNotFound,
    };
    let nothing_given = AuthChange::RoleGrantPermission { role: "r".into(), permission: None };
    let mut auth = Auth::default();
    assert_eq!(auth.revision(), 1, "of a new cluster");
    for (change, expected) in [
        (enable(), Err(RootUserNotFound)),
        (AuthChange::Disable, Ok(0)),
        (user_add(""), Err(UserNameEmpty)),
        (user_add(ROOT), Ok(1)),
        (user_add(ROOT), Err(UserExists)),
        (enable(), Err(RootRoleNotGranted)),
        (grant_role("bob", "r"), Err(UserNotFound)),
        (grant_role(ROOT, "r"), Err(RoleNotFound)),
        (grant_role(ROOT, ROOT), Ok(1)),
        (grant_role(ROOT, ROOT), Ok(0)),
        (role_add(""), Err(RoleNameEmpty)),
        (role_add("r"), Ok(1)),
        (role_add("r"), Err(RoleExists)),
        (nothing_given, Err(PermissionNotGiven)),
        (grant("r", Read, b"", b""), Err(InvalidAuthManagement)),
        (grant("r", Read, b"b", b"a"), Err(InvalidAuthManagement)),
        (grant("r", Read, b"a", b"a"), Err(InvalidAuthManagement)),
        (grant("s", Read, b"a", b"b"), Err(RoleNotFound)),
        (grant("r", Read, b"a", b"b"), Ok(1)),
        (grant("r", Read, b"a", b"b"), Ok(1)),
        (grant("r", Write, b"\0", b"\0"), Ok(1)),
        (revoke("s", "a", "b"), Err(RoleNotFound)),
        (revoke("r", "a", "c"), Err(PermissionNotGranted)),
        (revoke("r", "a", "b"), Ok(1)),
        (password("bob"), Err(UserNotFound)),
        (password(ROOT), Ok(1)),
        (enable(), Ok(0)),
        (enable(), Ok(0)),
        (user_delete(ROOT), Err(InvalidAuthManagement)),
        (revoke_role(ROOT, ROOT), Err(InvalidAuthManagement)),
        (role_delete(ROOT), Err(InvalidAuthManagement)),
        (revoke_role("bob", "r"), Err(UserNotFound)),
        (revoke_role(ROOT, "r"), Err(RoleNotGranted)),
        (role_delete("s"), Err(RoleNotFound)),
        (AuthChange::Disable, Ok(1)),
        (revoke_role(ROOT, ROOT), Ok(1)),
        (role_delete("r"), Ok(1)),
        (user_delete("bob"), Err(UserNotFound)),
        (user_delete(ROOT), Ok(1)),
    ] {
        let before = auth.clone();
        let result = auth.change(&change).map(|()| auth.revision() - before.revision());
        assert_eq!(result, expected, "{change:?}");
        assert!(result.is_ok() || auth == before, "the refused {change:?} has an effect");
    }
}

#[test]
fn permission_is_replaced_only_if_it_is_the_first_with_its_key() {
    use PermissionKind::{Read, ReadWrite, Write};
    let grants = [(Read, "b", ""), (Read, "a", "c"), (Read, "a", "b"), (Write, "a", "c")];
    let grants = grants.map(|(kind, key, end)| grant("r", kind, key.as_bytes(), end.as_bytes()));
    let mut auth = after(&[&[role_add("r")], &grants[..]].concat());
    let permissions =
        |auth: &Auth| auth.role("r").unwrap().permissions.iter().cloned().collect::<Vec<_>>();
    let expected = [(Write, "a", "c"), (Read, "a", "b"), (Read, "b", "")]
        .map(|(kind, key, end)| permission(kind, key.as_bytes(), end.as_bytes()));
    assert_eq!(permissions(&auth), expected);
    auth.change(&grant("r", ReadWrite, b"a", b"b")).unwrap();
    assert_eq!(permissions(&auth).len(), 4, "the second with the key was replaced");
    auth.change(&revoke("r", "a", "b")).unwrap();
    assert_eq!(permissions(&auth).len(), 2, "a revocation removes all equal permissions");
}

/// Permissions of one role, a range, and whether the role may read it.
type Case = (&'static [(&'static [u8], &'static [u8])], (&'static [u8], &'static [u8]), bool);

#[test]
fn range_is_allowed_if_permissions_cover_it_without_a_gap() {
    let cases: [Case; 22] = [
        (&[(b"a", b"c"), (b"x", b"z")], (b"a", b"z"), false),
        (&[(b"a", b"f"), (b"c", b"d"), (b"f", b"z")], (b"a", b"z"), true),
        (&[(b"a", b""), (b"a\0", b"b")], (b"a", b"b"), true),
        (&[(b"a", b"z")], (b"a", b"\0"), false),
        (&[(b"a", b"\0")], (b"b", b"c"), true),
        (&[(b"a", b"\0")], (b"\xff\xff", b""), true),
        (&[(b"a", b"\0")], (b"b", b"\0"), true),
        (&[(b"a", b"\0"), (b"b", b"c")], (b"d", b"\0"), true),
        (&[(b"b", b"\0")], (b"a", b"\0"), false),
        (&[(b"foo", b"")], (b"foo", b"\0"), false),
        (&[(b"foo", b"")], (b"foo", b""), true),
        (&[(b"foo", b"")], (b"foo\0", b""), false),
        (&[(b"a", b"c")], (b"b", b"a"), true),
        (&[(b"a", b"c")], (b"b", b"b"), true),
        (&[(b"a", b"c")], (b"c", b"b"), false),
        (&[(b"/prefix/", b"/prefix0")], (b"/prefix0", b""), false),
        (&[(b"/prefix/", b"/prefix0")], (b"/prefix/", b"/prefix0"), true),
        (&[(b"/prefix/", b"/prefix0")], (b"/prefix", b"/prefix0"), false),
        (&[(b"a", b"z"), (b"b", b"c")], (b"d", b"e"), true),
        (&[(b"\0", b"\0")], (b"\0", b"\0"), true),
        (&[], (b"a", b""), false),
        (&[(b"b", b"c")], (b"a", b"c"), false),
    ];
    for (granted, (key, range_end), expected) in cases {
        let mut state_machine = with_permissions(&[]);
        for (key, range_end) in granted {
            let change = grant("r", PermissionKind::Read, key, range_end);
            state_machine.apply(&by(ROOT, 9, Command::Auth(change))).result.unwrap();
        }
        let alice = Caller::User { name: "alice".into(), revision: 9 };
        let may = |access| {
            state_machine.auth().check_range(Some(alice.as_ref()), access, key, range_end).is_ok()
        };
        assert_eq!(may(Access::Read), expected, "{granted:?} for {key:?} {range_end:?}");
        assert!(!may(Access::Write), "{granted:?} allows to write {key:?} {range_end:?}");
    }
}

#[test]
fn reading_and_writing_are_separate() {
    use PermissionKind::{Read, ReadWrite, Write};
    let state_machine =
        with_permissions(&[(Read, "a", "c"), (Write, "c", "e"), (ReadWrite, "x", "")]);
    let alice = Caller::User { name: "alice".into(), revision: 9 };
    for (access, key, range_end, expected) in [
        (Access::Read, "a", "c", true),
        (Access::Read, "a", "e", false),
        (Access::Write, "c", "e", true),
        (Access::Write, "a", "", false),
        (Access::Read, "x", "", true),
        (Access::Write, "x", "", true),
    ] {
        let (key, range_end) = (key.as_bytes(), range_end.as_bytes());
        let checked =
            state_machine.auth().check_range(Some(alice.as_ref()), access, key, range_end);
        assert_eq!(checked.is_ok(), expected, "{access:?} {key:?} {range_end:?}");
    }
}

/// Reads are not in the log. The member that receives them asks these functions.
#[test]
fn reads_need_an_identity_and_permission_for_every_key() {
    let mut state_machine = with_permissions(&[(PermissionKind::Read, "r", "s")]);
    for (lease, keys) in [(1, ["r1", "r2"]), (2, ["r3", "x"])] {
        state_machine.apply(&by(ROOT, 9, Command::LeaseGrant { id: lease, ttl: 60 }));
        for key in keys {
            let leased = Command::Put(Put { lease, ..put(key) });
            state_machine.apply(&by(ROOT, 9, leased)).result.unwrap();
        }
    }
    let auth = state_machine.auth();
    let read = |key: &str| {
        let range = Operation::Range(Range { key: put(key).key, ..Range::default() });
        Txn { success: vec![range], ..Txn::default() }
    };
    let lease = |id| state_machine.lease_keys(id);
    let alice = Caller::User { name: "alice".into(), revision: 9 };
    for (caller, allowed, denied) in [
        (Some(alice.as_ref()), Ok(()), Err(Rejection::PermissionDenied)),
        (Some(Caller::Operator.as_ref()), Ok(()), Ok(())),
        (None, Err(Rejection::UserNameEmpty), Err(Rejection::UserNameEmpty)),
    ] {
        assert_eq!(auth.check_identity(caller), allowed, "{caller:?}");
        assert_eq!(auth.check_read_txn(caller, &read("r1")), allowed, "{caller:?}");
        assert_eq!(auth.check_read_txn(caller, &read("x")), denied, "{caller:?}");
        assert_eq!(auth.check_lease(caller, Access::Read, &lease(1)), allowed, "{caller:?}");
        assert_eq!(auth.check_lease(caller, Access::Read, &lease(2)), denied, "{caller:?}");
        assert_eq!(auth.check_lease(caller, Access::Write, &lease(1)), denied, "{caller:?}");
    }
}

#[test]
fn every_change_of_a_role_concerns_all_its_users_at_once() {
    let mut auth = after(&[user_add(ROOT), grant_role(ROOT, ROOT), enable(), role_add("r")]);
    let users = ["alice", "bob"];
    for user in users {
        auth.change(&user_add(user)).unwrap();
        auth.change(&grant_role(user, "r")).unwrap();
    }
    let grant = || grant("r", PermissionKind::Read, b"a", b"");
    for (change, expected) in [
        (grant(), [true, true]),
        (revoke("r", "a", ""), [false, false]),
        (grant(), [true, true]),
        (revoke_role("alice", "r"), [false, true]),
        (grant_role("alice", "r"), [true, true]),
        (role_delete("r"), [false, false]),
        // Another role with the same name has no users.
        (role_add("r"), [false, false]),
        (grant(), [false, false]),
    ] {
        auth.change(&change).unwrap();
        let may_read = users.map(|name| {
            let caller = Caller::User { name: name.into(), revision: 99 };
            auth.check_range(Some(caller.as_ref()), Access::Read, b"a", b"").is_ok()
        });
        assert_eq!(may_read, expected, "alice and bob after {change:?}");
    }
}

/// Every command that concerns keys, with the result for a user who may read `r…` and write `w…`.
#[test]
fn commands_need_permission_for_every_key_that_they_touch() {
    use PermissionKind::{Read, Write};
    let range = |key: &str| Operation::Range(Range { key: put(key).key, ..Range::default() });
    let delete =
        |key: &str, previous| DeleteRange { key: put(key).key, range_end: Bytes::new(), previous };
    let compare = |key: &str| Compare {
        key: put(key).key,
        range_end: Bytes::new(),
        result: CompareResult::Equal,
        with: CompareWith::Version(7),
    };
    let compare_up_to = |end: &str| Compare { range_end: put(end).key, ..compare("r1") };
    let txn = |txn: Txn| Command::Txn(txn);
    let leased = |key: &str, lease| Command::Put(Put { lease, ..put(key) });
    let nested = |operation| Txn { success: vec![operation], ..Txn::default() };
    for (command, is_allowed) in [
        (Command::Put(put("w1")), true),
        (Command::Put(put("r1")), false),
        (Command::Put(Put { previous: true, ..put("w1") }), false),
        (Command::Put(Put { previous: true, ..put("wr") }), true),
        (leased("w1", 1), true),
        (leased("w1", 2), false),
        (Command::DeleteRange(delete("w1", false)), true),
        (Command::DeleteRange(delete("w1", true)), false),
        (Command::DeleteRange(delete("r1", false)), false),
        (Command::DeleteRange(DeleteRange { range_end: "z".into(), ..delete("w1", false) }), false),
        (Command::LeaseRevoke { id: 1 }, true),
        (Command::LeaseRevoke { id: 2 }, false),
        (txn(Txn { compare: vec![compare("r1")], ..Txn::default() }), true),
        (txn(Txn { compare: vec![compare("w1")], ..Txn::default() }), false),
        (txn(Txn { compare: vec![compare_up_to("w")], ..Txn::default() }), false),
        // The comparison fails, so neither of these is executed.
        (txn(Txn { compare: vec![compare("r1")], ..nested(range("w1")) }), false),
        (txn(Txn { compare: vec![compare("r1")], ..nested(Operation::Put(put("x"))) }), false),
        (txn(Txn { failure: vec![Operation::Put(put("x"))], ..Txn::default() }), false),
        (txn(nested(Operation::Txn(nested(Operation::Put(put("x")))))), false),
        (txn(nested(Operation::Txn(nested(Operation::Put(put("w1")))))), true),
        (txn(nested(Operation::Put(Put { lease: 2, ..put("w1") }))), false),
        (txn(nested(Operation::DeleteRange(delete("w1", true)))), false),
        (Command::Auth(role_add("s")), false),
        (Command::LeaseGrant { id: 9, ttl: 60 }, true),
    ] {
        let permissions = [(Read, "r", "s"), (Write, "w", "x"), (Read, "wr", "")];
        let mut state_machine = with_permissions(&permissions);
        for command in [
            Command::LeaseGrant { id: 1, ttl: 60 },
            Command::LeaseGrant { id: 2, ttl: 60 },
            leased("w5", 1),
            leased("w6", 2),
            leased("other", 2),
        ] {
            state_machine.apply(&by(ROOT, 9, command)).result.unwrap();
        }
        let before = state_machine.digest();
        let id = crate::RequestId { origin: 1, sequence: 1 };
        let encoded = by("alice", 9, command.clone()).encode(id);
        let (_, applied) = state_machine.apply_encoded(&encoded).unwrap();
        let denied = (!is_allowed).then_some(Rejection::PermissionDenied);
        assert_eq!(applied.result.err(), denied, "{command:?}");
        assert!(
            is_allowed || state_machine.digest() == before,
            "{command:?} has changed something"
        );
    }
}

#[test]
fn lease_needs_permission_for_all_its_keys_whether_they_are_few_or_many() {
    for (len, last) in [(2, "w"), (2, "other"), (100, "w"), (100, "other")] {
        let mut state_machine = with_permissions(&[(PermissionKind::Write, "w", "x")]);
        let revision = state_machine.auth.revision();
        let keys = (0..len).map(|at| format!("w{at}")).chain([last.to_owned()]);
        let puts = keys.map(|key| Command::Put(Put { lease: 1, ..put(&key) }));
        for command in [Command::LeaseGrant { id: 1, ttl: 60 }].into_iter().chain(puts) {
            state_machine.apply(&by(ROOT, revision, command)).result.unwrap();
        }
        let revoked = state_machine.apply(&by("alice", revision, Command::LeaseRevoke { id: 1 }));
        let denied = (last == "other").then_some(Rejection::PermissionDenied);
        assert_eq!(revoked.result.err(), denied, "{len} keys and {last}");
    }
}

#[test]
fn identities_are_needed_and_end_with_the_password_or_the_user() {
    use Rejection::{OldAuthRevision, PermissionDenied, UserNameEmpty, UserNotFound};
    let mut state_machine = with_permissions(&[(PermissionKind::Write, "a", "")]);
    let write = || Command::Put(put("a"));
    let mut check = |command: Command, expected: Option<Rejection>| {
        let applied = state_machine.apply(&command);
        assert_eq!(applied.result.err(), expected, "{command:?}");
    };
    check(write(), Some(UserNameEmpty));
    check(Command::Auth(role_add("s")), Some(UserNameEmpty));
    check(by("bob", 9, write()), Some(PermissionDenied));
    check(by("bob", 9, Command::Auth(role_add("s"))), Some(UserNotFound));
    let operator = |command| Command::By(Caller::Operator, Box::new(command));
    check(operator(write()), None);
    let revision = 8;
    check(by("alice", revision, write()), None);
    // A change to another user does not disturb this one.
    check(operator(Command::Auth(user_add("carol"))), None);
    check(by("alice", revision, write()), None);
    check(by(ROOT, revision, Command::Auth(password("alice"))), None);
    check(by("alice", revision, write()), Some(OldAuthRevision));
    check(by("alice", revision + 1, write()), None);
    check(by(ROOT, revision, Command::Auth(password(ROOT))), None);
    check(by(ROOT, revision, Command::Auth(role_add("s"))), Some(OldAuthRevision));
    check(operator(Command::Auth(user_delete("alice"))), None);
    check(by("alice", 99, write()), Some(PermissionDenied));
    check(operator(Command::Auth(user_add("alice"))), None);
    check(by("alice", revision + 1, write()), Some(OldAuthRevision));
    check(operator(Command::Auth(AuthChange::Disable)), None);
    check(write(), None);
    check(by("alice", 1, write()), None);
}

#[test]
fn commands_of_the_cluster_itself_need_no_user() {
    let mut state_machine = with_permissions(&[]);
    let grant = by("alice", 9, Command::LeaseGrant { id: 1, ttl: 60 });
    state_machine.apply(&grant).result.unwrap();
    let leased = Command::Put(Put { lease: 1, ..put("k") });
    state_machine.apply(&by(ROOT, 9, leased)).result.unwrap();
    let expired = state_machine.apply(&Command::LeaseExpire { ids: vec![1] });
    assert_eq!(expired.result, Ok(Response::Done));
    assert!(state_machine.view().get(b"k").is_none());
}

#[test]
fn snapshots_contain_users_and_roles_and_restores_make_old_identities_invalid() {
    let mut state_machine = with_permissions(&[(PermissionKind::ReadWrite, "a", "c")]);
    let without_password = AuthChange::UserAdd { name: "tls".into(), password_hash: None };
    state_machine.apply(&by(ROOT, 9, Command::Auth(without_password))).result.unwrap();
    let mut loader = SnapshotLoader::new();
    for chunk in state_machine.snapshot().chunks().map(Result::unwrap) {
        loader.push(&chunk).unwrap();
    }
    let mut loaded = loader.finish().unwrap();
    assert_eq!(loaded.auth(), state_machine.auth());
    assert_eq!(loaded.snapshot().into_state_machine().auth(), state_machine.auth());
    loaded.reset_for_new_cluster(1000, History::Kept);
    assert!(loaded.auth().is_enabled(), "a restore turns authentication off");
    let now = loaded.auth().revision();
    assert_eq!(now, state_machine.auth().revision() + 1000);
    let write = |revision| by("alice", revision, Command::Put(put("a")));
    assert_eq!(loaded.apply(&write(now - 1)).result, Err(Rejection::OldAuthRevision));
    assert_eq!(loaded.apply(&write(now)).result, Ok(Response::Put(None)));
}

#[test]
fn roles_of_a_user_cover_a_range_together() {
    let read = |role, key: &[u8], end: &[u8]| grant(role, PermissionKind::Read, key, end);
    let mut changes = vec![user_add(ROOT), grant_role(ROOT, ROOT), user_add("alice"), enable()];
    changes.extend(
        ["x", "y"].into_iter().flat_map(|role| [role_add(role), grant_role("alice", role)]),
    );
    changes.extend([read("x", b"a", b"c"), read("y", b"b", b"d"), read("x", b"d", b"e")]);
    changes.extend([read("y", b"f", b"g"), read("x", b"g", b"\0")]);
    let auth = after(&changes);
    let alice = Caller::User { name: "alice".into(), revision: auth.revision() };
    let may = |key: &[u8], end: &[u8]| {
        auth.check_range(Some(alice.as_ref()), Access::Read, key, end).is_ok()
    };
    assert!(may(b"a", b"e") && may(b"c", b"") && may(b"f", b"\0"));
    assert!(!may(b"a", b"e1") && !may(b"a", b"g") && !may(b"e", b"") && !may(b"a", b"\0"));
}

#[test]
fn streams_outlast_a_password_but_not_their_user() {
    let mut auth = after(&[user_add("alice")]);
    let alice = Caller::User { name: "alice".into(), revision: auth.revision() };
    auth.change(&password("alice")).unwrap();
    assert!(auth.is_outdated(&alice) && !auth.is_outdated(&auth.renewed(&alice)));
    [user_delete("alice"), user_add("alice")]
        .iter()
        .for_each(|change| auth.change(change).unwrap());
    assert!(auth.is_outdated(&auth.renewed(&alice)));
}

#[test]
fn files_and_restored_clusters_have_no_secret() {
    let mut state_machine = with_permissions(&[]);
    let has_secret = |file: &[u8]| file.windows(6).any(|bytes| bytes == b"secret");
    let own: Vec<Vec<u8>> = state_machine.snapshot().chunks().map(Result::unwrap).collect();
    let exported: Vec<Vec<u8>> =
        state_machine.snapshot().without_secret().chunks().map(Result::unwrap).collect();
    let pages = crate::EtcdFile::new(&state_machine.snapshot(), 1, 1).map(Result::unwrap);
    assert!(has_secret(&own.concat()) && !has_secret(&exported.concat()));
    assert!(!pages.into_iter().any(|page| has_secret(&page)));
    let mut loader = SnapshotLoader::new();
    exported.iter().for_each(|chunk| loader.push(chunk).unwrap());
    assert!(loader.finish().unwrap().auth().is_enabled());
    state_machine.reset_for_new_cluster(1000, History::Kept);
    assert!(state_machine.auth().secret().is_empty());
}

#[test]
fn snapshot_without_users_has_format_1() {
    let mut state_machine = StateMachine::new();
    state_machine.reset_for_new_cluster(1000, History::Kept);
    let format = |state_machine: &StateMachine| {
        state_machine.snapshot().chunks().map(Result::unwrap).next().unwrap()
            [crate::CHUNK_HEADER_BYTES]
    };
    assert_eq!(format(&state_machine), 1);
    state_machine.apply(&Command::Auth(role_add("r"))).result.unwrap();
    assert_eq!(format(&state_machine), 2);
}

#[test]
fn secret_is_replaced_alike_whatever_a_member_had() {
    let with = |kind: SecretKind, byte| AuthChange::Enable { secret: kind.mark([byte; 32]).into() };
    let root = [user_add(ROOT), grant_role(ROOT, ROOT)];
    let result = |more: &[AuthChange]| {
        let auth = after(&[&root, more].concat());
        (auth.is_enabled(), auth.secret().first().copied())
    };
    let replacing = with(SecretKind::Replacing, 2);
    assert_eq!(result(&[with(SecretKind::Exposed, 1), replacing.clone()]), (true, Some(2)));
    assert_eq!(result(&[with(SecretKind::Enabling, 1), replacing.clone()]), (true, Some(2)));
    assert_eq!(
        result(&[with(SecretKind::Enabling, 1), with(SecretKind::Filling, 2)]),
        (true, Some(1))
    );
    assert_eq!(result(&[replacing]), (false, None), "it comes after `auth disable`");
}

#[test]
fn update_survives_the_log_and_fits_only_the_state_that_it_was_made_for() {
    let first = [user_add("stays"), user_add("goes"), role_add("old")];
    let second = [user_delete("goes"), role_delete("old"), role_add("r"), grant_role("stays", "r")];
    let (mut ours, theirs) = (after(&first), after(&[&first[..], &second].concat()));
    let update = ours.update_to(&theirs).unwrap();
    assert_eq!(UsersUpdate::decode(&update.encode()).as_ref(), Ok(&update));
    ours.update(&update).unwrap();
    assert_eq!((ours.listing(), ours.update_to(&theirs)), (theirs.listing(), None));
    assert_eq!(ours.update(&update), Err(Rejection::OutOfStep));
}

/// Each change leaves the earlier state to a reader, as in a member.
#[test]
fn ten_thousand_users_and_permissions_take_space_in_proportion() {
    let (mut auth, mut readers) = (after(&[role_add("r")]), Vec::new());
    for at in 0..10_000 {
        let name = format!("{at:05}");
        let permission = grant("r", PermissionKind::Read, name.as_bytes(), b"");
        for change in [permission, user_add(&name), grant_role(&name, "r")] {
            readers.push(auth.clone());
            auth.change(&change).unwrap();
        }
    }
    assert!((1_000_000..4_000_000).contains(&auth.bytes()), "{} bytes", auth.bytes());
    assert_eq!(readers[15_000].users().count(), 5000);
}
