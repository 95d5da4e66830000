//! What a viewer gets of keys, slow requests and watchers.

use bytes::Bytes;
use etcd_api::holdfast as api;
use store::{
    AuthChange, Caller, Command, DeleteRange, Permission, PermissionKind, Put, Rejection,
    StateMachine,
};

use super::viewer::Viewer;
use super::{changes, keys};
use crate::counters::key_span;

fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn put(state: &mut StateMachine, key: &[u8], value: &str) {
    let put = Put { key: Bytes::copy_from_slice(key), value: bytes(value), ..Put::default() };
    state.apply_put(&put).result.unwrap();
}

/// Returns a store with a few keys, and the users `root` and `alice`.
fn with_users() -> StateMachine {
    let mut state = StateMachine::new();
    for key in ["a/1", "a/2", "a/3", "b/1", "b/2", "b/3", "b/4", "c", "cc", "w/1"] {
        put(&mut state, key.as_bytes(), "v");
    }
    let name = |name: &str| name.to_owned();
    let grant = |kind, key, range_end| AuthChange::RoleGrantPermission {
        role: name("some"),
        permission: Some(Permission { kind, key: bytes(key), range_end: bytes(range_end) }),
    };
    for change in [
        AuthChange::UserAdd { name: name("root"), password_hash: None },
        AuthChange::UserGrantRole { user: name("root"), role: name("root") },
        AuthChange::UserAdd { name: name("alice"), password_hash: None },
        AuthChange::RoleAdd { name: name("some") },
        AuthChange::UserGrantRole { user: name("alice"), role: name("some") },
        grant(PermissionKind::Read, "a/", "a0"),
        grant(PermissionKind::Read, "a/2", "a/4"),
        grant(PermissionKind::ReadWrite, "b/1", ""),
        grant(PermissionKind::Read, "b/3", "b/4"),
        grant(PermissionKind::Read, "c", ""),
        grant(PermissionKind::Write, "w/", "w0"),
        AuthChange::Enable { secret: bytes("secret") },
    ] {
        state.apply(&Command::Auth(change)).result.unwrap();
    }
    state
}

fn viewer(state: &StateMachine, name: Option<&str>) -> Result<Viewer, Rejection> {
    let revision = state.auth().revision();
    Viewer::new(state.auth().clone(), name.map(|name| Caller::User { name: name.into(), revision }))
}

/// Returns the rows of all pages, with the number of keys behind each prefix.
fn pages(state: &StateMachine, name: Option<&str>, prefix: &[u8]) -> Vec<Vec<String>> {
    let spans = viewer(state, name).unwrap().spans();
    let mut request = api::KeysRequest { prefix: prefix.to_vec().into(), ..Default::default() };
    let mut pages = Vec::new();
    loop {
        let page = keys::list(state.view_now(), &spans, &request);
        let text = |row: &api::KeyRow| format!("{} {}", row.key.escape_ascii(), row.keys);
        pages.push(page.rows.iter().map(text).collect());
        if page.next.is_empty() {
            return pages;
        }
        request.from = page.next;
    }
}

#[test]
fn only_existing_users_are_viewers_once_authentication_is_on() {
    assert!(viewer(&StateMachine::new(), None).is_ok());
    let state = with_users();
    assert_eq!(viewer(&state, None).unwrap_err(), Rejection::UserNameEmpty);
    assert_eq!(viewer(&state, Some("stranger")).unwrap_err(), Rejection::UserNotFound);
    let outdated = Caller::User { name: "alice".into(), revision: 1 };
    let refused = Viewer::new(state.auth().clone(), Some(outdated));
    assert_eq!(refused.unwrap_err(), Rejection::OldAuthRevision);
}

#[test]
fn user_lists_and_counts_only_readable_keys() {
    let state = with_users();
    assert_eq!(pages(&state, Some("root"), b""), [["a/ 3", "b/ 4", "c 0", "cc 0", "w/ 1"]]);
    assert_eq!(pages(&state, Some("alice"), b""), [["a/ 3", "b/ 2", "c 0"]]);
    assert_eq!(pages(&state, Some("alice"), b"b/"), [["b/1 0", "b/3 0"]]);
    assert_eq!(pages(&state, Some("alice"), b"w/"), [[""; 0]]);
    assert_eq!(viewer(&state, Some("alice")).unwrap().prefixes(), ["a/", "b/3"]);
    assert_eq!(viewer(&state, Some("root")).unwrap().prefixes(), [""]);
}

#[test]
fn user_sees_only_delays_of_readable_keys_and_no_addresses() {
    let state = with_users();
    let long = format!("a/{}", "x".repeat(1_000));
    let spans = [("a/1", ""), ("a/", "a0"), ("a/", "b0"), ("w/1", ""), (&long, "")];
    let spans = spans.map(|(key, end)| Some(key_span(key.as_bytes(), end.as_bytes())));
    let spans = || spans.iter().cloned().chain([None]);
    let watcher = |keys| api::LaggingWatcher { keys, client: "at".into(), ..Default::default() };
    let all = api::ClientDelays {
        requests: spans().map(|keys| api::SlowRequest { keys, ..Default::default() }).collect(),
        watchers: spans().map(watcher).collect(),
        ..Default::default()
    };
    let seen_by = |name| {
        let mut delays = all.clone();
        viewer(&state, Some(name)).unwrap().restrict(&mut delays);
        delays
    };
    assert_eq!(seen_by("root"), all);
    let seen = seen_by("alice");
    assert_eq!(seen.requests, all.requests[..2]);
    let watchers: Vec<_> = seen.watchers.into_iter().map(|at| (at.keys, at.client)).collect();
    assert_eq!(watchers, spans().take(2).map(|keys| (keys, String::new())).collect::<Vec<_>>());
}

#[test]
fn pages_have_each_row_once_whatever_bytes_keys_have() {
    let mut state = StateMachine::new();
    for byte in 0..=u8::MAX {
        put(&mut state, &[0xff, byte], "v");
        put(&mut state, &[0xff, byte, b'/', 0xff], "v");
    }
    let pages = pages(&state, None, &[0xff]);
    assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [100, 100, 100, 100, 100, 11]);
    let rows = pages.concat();
    assert_eq!(rows[..2], [r"\xff\x00 0", r"\xff\x00/ 1"]);
    assert_eq!(rows[94], r"\xff/ 2");
    assert_eq!(rows[509..], [r"\xff\xff 0", r"\xff\xff/ 1"]);
}

#[tokio::test]
async fn history_has_deletions_and_cuts_values_unless_one_is_asked_for() {
    let mut state = StateMachine::new();
    (0..20).for_each(|_| put(&mut state, b"k", "old"));
    let delete = DeleteRange { key: bytes("k"), ..DeleteRange::default() };
    state.apply(&Command::DeleteRange(delete)).result.unwrap();
    put(&mut state, b"k", &"x".repeat(5_000));
    crate::tests::evicted::Segments::default().evict(state.store_mut());
    let history = async |revision, whole| {
        let request = api::HistoryRequest { key: bytes("k"), revision, whole };
        let api::HistoryResponse { versions, more, .. } =
            keys::history(state.view(), &member::Readers::default(), &request).await.unwrap();
        let facts = |at: api::KeyVersion| (at.revision, at.version, at.value.len());
        (versions.into_iter().map(facts).collect::<Vec<_>>(), more)
    };
    let (latest, more) = history(0, false).await;
    assert_eq!((&latest[..3], more), (&[(23, 1, 2_048), (22, 0, 0), (21, 20, 3)][..], true));
    assert_eq!(history(latest[19].0 - 1, false).await, (vec![(3, 2, 3), (2, 1, 3)], false));
    assert_eq!(history(u64::MAX, true).await, (vec![(23, 1, 5_000)], true));
}

#[test]
fn changes_and_deleted_keys_are_only_those_that_the_viewer_may_read() {
    let mut state = with_users();
    let root = Caller::User { name: "root".into(), revision: state.auth().revision() };
    let all = DeleteRange { key: bytes("a/2"), range_end: bytes("z"), previous: false };
    state.apply(&Command::DeleteRange(all).by(Some(root))).result.unwrap();
    let (view, spans) = (state.view(), viewer(&state, Some("alice")).unwrap().spans());
    let deleted = keys::list_deleted(&view, &spans, &api::KeysRequest::default()).rows;
    assert_eq!(
        Vec::from_iter(deleted.iter().map(|row| &row.key)),
        ["a/2", "a/3", "b/1", "b/3", "c"]
    );
    let request = api::ChangesRequest { prefix: bytes("b"), revision: 0 };
    let found = changes::list(&view, &spans, &request).unwrap().revisions.into_iter();
    let found = found.map(|it| (it.revision, it.deleted, it.created, it.common_prefix));
    let expected = [(12, 2, 0, bytes("b/")), (7, 0, 1, bytes("b/3")), (5, 0, 1, bytes("b/1"))];
    assert_eq!(Vec::from_iter(found), expected);
}

#[test]
fn pages_of_changes_have_each_revision_once() {
    let mut state = StateMachine::new();
    (0..50).for_each(|_| put(&mut state, b"k", "v"));
    let (spans, mut found) = (viewer(&state, None).unwrap().spans(), Vec::new());
    let mut request = api::ChangesRequest::default();
    while found.is_empty() || request.revision != 0 {
        let page = changes::list(state.view_now(), &spans, &request).unwrap();
        found.extend(page.revisions.iter().map(|it| it.revision));
        request.revision = page.next;
    }
    assert_eq!(found, Vec::from_iter((2..=51).rev()));
}
