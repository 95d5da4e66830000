//! Lists keys like the files of a directory, and the versions of a key. Each answer is limited, and
//! takes O(log n) for each of its rows.

use std::num::NonZeroUsize;

use bytes::Bytes;
use etcd_api::holdfast as api;
use member::{Readers, Reuse};
use mvcc::{RangeRequest, Revision, Version, View};
use tonic::Status;
use undo::Object;

use super::viewer::Span;

/// Maximum number of rows in a page of keys.
const ROWS_MAX: usize = 100;

/// Total length of keys after which a page ends, in bytes.
pub(super) const PAGE_BYTES_MAX: usize = 256 << 10;

/// Maximum number of versions in an answer.
const VERSIONS_MAX: usize = 20;

/// Maximum number of owners that are named for an object.
const OWNERS_MAX: usize = 5;

/// Length after which a value is cut, in bytes, unless the whole one is asked for.
const VALUE_BYTES_MAX: usize = 2 << 10;

/// Returns the first key of a span, and the number of its keys.
fn first(view: &View, span: &Span) -> Option<(Version, usize)> {
    let request = RangeRequest { limit: Some(NonZeroUsize::MIN), ..RangeRequest::of(span.keys()) };
    let found = view.range(&request).expect("the current revision can be read");
    Some((found.versions.into_iter().next()?, found.count))
}

/// Returns the row for the first key of a span, and where the keys after that row begin.
fn row(view: &View, span: &Span, prefix_len: usize) -> Option<(api::KeyRow, Option<Vec<u8>>)> {
    let (version, _) = first(view, span)?;
    let key = version.key();
    let Some(slash) = key[prefix_len..].iter().position(|byte| *byte == b'/') else {
        let row = api::KeyRow {
            key: Bytes::copy_from_slice(key),
            keys: 0,
            value_bytes: version.value_len() as u64,
            mod_revision: version.mod_revision().0,
        };
        return Some((row, Span::of_request(key, &[]).end));
    };
    let key = &key[..=prefix_len + slash];
    let below = Span::of_prefix(key).within(span);
    let keys = first(view, &below).map_or(0, |(_, count)| count as u64);
    Some((api::KeyRow { key: Bytes::copy_from_slice(key), keys, ..Default::default() }, below.end))
}

/// Returns a page of the keys below a prefix. It has only keys in `readable`, which must be sorted
/// by their start.
pub(super) fn list(
    view: &View,
    readable: &[Span],
    request: &api::KeysRequest,
) -> api::KeysResponse {
    let mut page = api::KeysResponse { revision: view.revision().0, ..Default::default() };
    let from = Span { start: request.from.to_vec(), end: None };
    // The keys that no row covers yet.
    let mut rest = Span::of_prefix(&request.prefix).within(&from);
    let mut bytes = 0;
    for span in readable {
        while let Some((row, after)) = row(view, &rest.within(span), request.prefix.len()) {
            if let Some(last) = page.rows.last_mut().filter(|last| last.key == row.key) {
                // Several spans have keys with this prefix.
                last.keys += row.keys;
            } else if page.rows.len() == ROWS_MAX || PAGE_BYTES_MAX < bytes {
                page.next = row.key;
                return page;
            } else {
                bytes += row.key.len();
                page.rows.push(row);
            }
            let Some(after) = after else { return page };
            rest.start = after;
        }
    }
    page
}

/// Like [`list`], for deleted keys. The revision of a row is that of the deletion.
pub(super) fn list_deleted(
    view: &View,
    readable: &[Span],
    request: &api::KeysRequest,
) -> api::KeysResponse {
    let mut page = api::KeysResponse { revision: view.revision().0, ..Default::default() };
    let from = Span { start: request.from.to_vec(), end: None };
    let (mut rest, mut bytes) = (Span::of_prefix(&request.prefix).within(&from), 0);
    for span in readable {
        for tombstone in view.tombstones(rest.within(span).keys()) {
            let key = Bytes::copy_from_slice(tombstone.key());
            if page.rows.len() == ROWS_MAX || PAGE_BYTES_MAX < bytes {
                return api::KeysResponse { next: key, ..page };
            }
            (rest.start, bytes) = ([&key, &[0][..]].concat(), bytes + key.len());
            let mod_revision = tombstone.mod_revision().0;
            page.rows.push(api::KeyRow { key, mod_revision, ..Default::default() });
        }
    }
    page
}

/// Describes a value, if it is an object of Kubernetes.
pub(super) fn object(value: &[u8]) -> Option<api::KubernetesObject> {
    let object = Object::decode(value)?;
    let owners = object.owners.iter().take(OWNERS_MAX);
    Some(api::KubernetesObject {
        title: object.to_string(),
        uid: format!("{:.64}", object.uid),
        owners: owners.map(|owner| format!("{:.64} {:.256}", owner.kind, owner.name)).collect(),
        is_terminating: object.is_terminating,
    })
}

/// Returns the latest versions of a key up to a revision.
pub(super) async fn history(
    view: View,
    readers: &Readers,
    request: &api::HistoryRequest,
) -> Result<api::HistoryResponse, Status> {
    let upto = if request.revision == 0 { view.revision() } else { Revision(request.revision) };
    let (len, bytes_max) =
        if request.whole { (1, usize::MAX) } else { (VERSIONS_MAX, VALUE_BYTES_MAX) };
    let mut found: Vec<Version> =
        view.versions(&request.key, upto.min(view.revision())).take(len + 1).collect();
    let more = len < found.len();
    found.truncate(len);
    let compacted_revision = view.compacted().map_or(0, |revision| revision.0);
    drop(view);
    let mut versions = Vec::new();
    // One at a time, because only the beginning of each is kept.
    for version in found {
        let version = readers.load(vec![version], Reuse::Unlikely).await?.remove(0);
        let value = version.value();
        versions.push(api::KeyVersion {
            revision: version.mod_revision().0,
            version: version.version(),
            lease: version.lease().unwrap_or(0),
            value: Bytes::copy_from_slice(&value[..value.len().min(bytes_max)]),
            value_bytes: value.len() as u64,
            object: object(value),
        });
    }
    Ok(api::HistoryResponse { versions, more, compacted_revision })
}
