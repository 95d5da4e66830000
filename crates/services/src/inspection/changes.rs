//! Lists the last revisions that changed keys below a prefix.

use bytes::Bytes;
use etcd_api::holdfast as api;
use mvcc::{Event, Previous, Revision, Unreadable, View};
use tokio::sync::Mutex;

use super::keys::{PAGE_BYTES_MAX, object};
use super::viewer::Span;

/// Maximum number of revisions in a page.
const REVISIONS_MAX: usize = 20;

/// Number of keys that are named for each.
const KEYS_MAX: usize = 5;

/// Number of changes that are searched for a page. A revision is never split.
const SEARCHED_MAX: u64 = 200_000;

/// One search runs at a time, so that pages take at most one processor.
pub(super) static TURN: Mutex<()> = Mutex::const_new(());

/// Returns a page of changes to the keys in `readable`. **Waits for the disk.**
pub(super) fn list(
    view: &View,
    readable: &[Span],
    request: &api::ChangesRequest,
) -> Result<api::ChangesResponse, Unreadable> {
    let compacted = view.compacted().unwrap_or_default();
    let mut page = api::ChangesResponse { compacted_revision: compacted.0, ..Default::default() };
    let upto = Revision(if request.revision == 0 { u64::MAX } else { request.revision });
    let all = view.positions(compacted.next()..upto.min(view.revision()).next());
    let event = |at| view.event_at(at, Previous::Unwanted);
    let is_shown = |event: &Event| {
        let key = event.version.key();
        key.starts_with(&request.prefix) && readable.iter().any(|span| span.keys().contains(key))
    };
    let (mut end, mut bytes) = (all.end, 0);
    while all.start < end {
        let last = event(end - 1).version.change();
        let is_full = page.revisions.len() == REVISIONS_MAX || PAGE_BYTES_MAX < bytes;
        if is_full || SEARCHED_MAX < all.end - end {
            return Ok(api::ChangesResponse { next: last.revision.0, ..page });
        }
        let own = view.positions(last.revision..last.revision.next());
        end = own.start;
        let mut found = api::RevisionChanges { revision: last.revision.0, ..Default::default() };
        for event in own.map(event).filter(is_shown) {
            let key = event.version.key();
            if found.keys.is_empty() || (found.keys.len() < KEYS_MAX && bytes <= PAGE_BYTES_MAX) {
                bytes += key.len();
                found.keys.push(describe(view, &event)?);
            }
            count(&mut found, key, event.version.version());
        }
        page.revisions.extend(Some(found).filter(|found| !found.keys.is_empty()));
    }
    Ok(page)
}

fn count(found: &mut api::RevisionChanges, key: &[u8], version: u64) {
    if found.deleted + found.created + found.changed == 0 {
        found.common_prefix = Bytes::copy_from_slice(key);
    }
    let common = found.common_prefix.iter().zip(key).take_while(|(a, b)| a == b).count();
    found.common_prefix.truncate(common);
    match version {
        0 => found.deleted += 1,
        1 => found.created += 1,
        _ => found.changed += 1,
    }
}

fn describe(view: &View, event: &Event) -> Result<api::KeyChange, Unreadable> {
    let (own, before) = (&event.version, view.before(event));
    let put = if own.is_tombstone() { before.as_ref() } else { Some(own) };
    Ok(api::KeyChange {
        key: Bytes::copy_from_slice(own.key()),
        version: own.version(),
        object: put.map(|put| put.load()).transpose()?.and_then(|put| object(put.value())),
        has_lease: before.iter().chain([own]).any(|version| version.lease().is_some()),
    })
}
