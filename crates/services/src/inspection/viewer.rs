//! Decides who may see the live page, and which keys it shows them.

use bytes::Bytes;
use etcd_api::holdfast as api;
use mvcc::{KeyRange, prefix_end};
use store::{Access, Auth, Caller, PermissionKind, Rejection};

/// Maximum number of prefixes that a user is offered.
const PREFIXES_MAX: usize = 50;

/// The keys from `start` on, up to but not including `end`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) start: Vec<u8>,
    /// `None` for no end.
    pub(super) end: Option<Vec<u8>>,
}

impl Span {
    /// Converts the fields `key` and `range_end` of etcd's requests.
    pub(super) fn of_request(key: &[u8], range_end: &[u8]) -> Span {
        let end = match range_end {
            [] => Some([key, &[0]].concat()),
            [0] => None,
            end => Some(end.to_vec()),
        };
        Span { start: key.to_vec(), end }
    }

    /// Returns the keys with a prefix.
    pub(super) fn of_prefix(prefix: &[u8]) -> Span {
        Span::of_request(prefix, &prefix_end(prefix))
    }

    pub(super) fn keys(&self) -> KeyRange<'_> {
        match &self.end {
            Some(end) => KeyRange::Between(&self.start, end),
            None => KeyRange::From(&self.start),
        }
    }

    /// Returns the keys that are in both spans.
    pub(super) fn within(&self, other: &Span) -> Span {
        let end = self.end.iter().chain(&other.end).min().cloned();
        Span { start: (&self.start).max(&other.start).clone(), end }
    }
}

/// A caller who may see the page.
#[derive(Debug)]
pub(super) struct Viewer {
    auth: Auth,
    caller: Option<Caller>,
    is_admin: bool,
}

impl Viewer {
    /// Accepts anybody while authentication is off, and otherwise every existing user.
    pub(super) fn new(auth: Auth, caller: Option<Caller>) -> Result<Viewer, Rejection> {
        let is_admin = match auth.check_admin(caller.as_ref().map(Caller::as_ref)) {
            Ok(()) => true,
            Err(Rejection::PermissionDenied) => false,
            Err(rejection) => return Err(rejection),
        };
        Ok(Viewer { auth, caller, is_admin })
    }

    /// Returns the user's name; empty if authentication is off.
    pub(super) fn name(&self) -> &str {
        match &self.caller {
            Some(Caller::User { name, .. }) => name,
            Some(Caller::Operator) => "(operator)",
            None => "",
        }
    }

    fn may_read(&self, key: &[u8], range_end: &[u8]) -> bool {
        let caller = self.caller.as_ref().map(Caller::as_ref);
        self.auth.check_range(caller, Access::Read, key, range_end).is_ok()
    }

    /// Returns the ranges that the roles of a user name for reading.
    fn granted(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        let roles = self.auth.user(self.name()).into_iter().flat_map(|user| &user.roles);
        let permissions = roles.filter_map(|role| self.auth.role(role));
        (permissions.flat_map(|role| role.permissions.iter()))
            .filter(|permission| permission.kind != PermissionKind::Write)
            .map(|permission| (&permission.key, &permission.range_end))
            // The state machine has the last word on what a permission means.
            .filter(|(key, range_end)| self.may_read(key, range_end))
    }

    /// Returns all keys that the viewer may read, sorted by their start. They may overlap.
    pub(super) fn spans(&self) -> Vec<Span> {
        if self.is_admin {
            return vec![Span::default()];
        }
        let mut spans: Vec<Span> =
            self.granted().map(|(key, range_end)| Span::of_request(key, range_end)).collect();
        spans.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        spans
    }

    /// Returns prefixes of which the viewer may read all keys.
    pub(super) fn prefixes(&self) -> Vec<Bytes> {
        if self.is_admin || self.may_read(&[0], &[0]) {
            return vec![Bytes::new()];
        }
        let prefixes = self.granted().filter(|(key, range_end)| prefix_end(key) == **range_end);
        let mut prefixes: Vec<Bytes> =
            prefixes.map(|(key, _)| key.clone()).take(PREFIXES_MAX).collect();
        prefixes.sort_unstable();
        prefixes.dedup();
        prefixes
    }

    /// Removes what the viewer may not see. Only administrators see the addresses of clients, and
    /// requests whose keys are not known completely.
    pub(super) fn restrict(&self, delays: &mut api::ClientDelays) {
        if self.is_admin {
            return;
        }
        let is_readable = |keys: Option<&api::KeySpan>| {
            keys.is_some_and(|keys| !keys.is_cut && self.may_read(&keys.key, &keys.range_end))
        };
        delays.requests.retain(|request| is_readable(request.keys.as_ref()));
        delays.watchers.retain(|watcher| is_readable(watcher.keys.as_ref()));
        delays.watchers.iter_mut().for_each(|watcher| watcher.client.clear());
    }
}
