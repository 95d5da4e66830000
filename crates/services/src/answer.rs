//! Responses of any length: a short one is sent as one buffer, a long one in pieces.
//!
//! Slow work is done by `member::bulk`, so that heartbeats and small requests keep their latency:
//!
//! ```text
//!              few versions            many versions
//! read         on this thread          on another thread, one response at a time
//! encode       at once, if short       piece by piece, while the client reads
//! memory       one buffer              a view of the store, and half a megabyte of buffers
//! ```
//!
//! A view shares its versions with the store. While the client reads, it keeps those alive that are
//! overwritten, deleted or compacted. etcd keeps a copy of the whole response as long as the
//! connection exists. Here, the response is aborted if the client reads nothing for some minutes.

use bytes::Bytes;
use etcd_api::{Encode, Encoded};
use member::{Handle, refused};
use mvcc::{RecentViews, Revision, Version, View};
use store::{Operation, Order, Range, Target, Txn};
use tonic::{Response, Status};
use transport::Piecewise;

use crate::ANSWER_BYTES_MAX;
use crate::convert::Parts;

/// Maximum number of versions that are read on the thread that serves the client. This takes some
/// hundred microseconds.
pub(crate) const VERSIONS_AT_ONCE: usize = 2_000;

/// Maximum length of a response that is encoded into one buffer, in bytes.
pub(crate) const WHOLE_BYTES_MAX: usize = 256 * 1024;

/// Memory that a response in pieces holds for each version that it lists, in bytes.
const HELD_VERSION_BYTES: usize = size_of::<Version>();

/// A response with one message.
pub(crate) enum Answer {
    /// One buffer.
    Whole(Encoded),
    /// Encoded while the client reads.
    InPieces(Piecewise),
}

impl Answer {
    pub(crate) fn into_response(self) -> Response<Encoded> {
        match self {
            Answer::Whole(encoded) => Response::new(encoded),
            Answer::InPieces(message) => message.into_response(),
        }
    }
}

/// Creates a response, for which about `versions_len` versions are read.
pub(crate) async fn make(
    handle: &Handle,
    versions_len: usize,
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Answer, Status> {
    let parts = if versions_len <= VERSIONS_AT_ONCE {
        parts()?
    } else {
        Box::pin(handle.bulk().run(parts)).await.map_err(refused)??
    };
    let len = parts.encoded_len();
    if len <= WHOLE_BYTES_MAX {
        return Ok(Answer::Whole(Encoded::new(parts)));
    }
    let held_bytes = parts.versions_len() * HELD_VERSION_BYTES;
    Box::pin(in_pieces(handle, len, parts.into_pieces(), held_bytes)).await
}

/// Creates a response from pieces with a total of `len` bytes. The pieces hold `held_bytes` of
/// memory until they are sent.
pub(crate) async fn in_pieces(
    handle: &Handle,
    len: usize,
    mut pieces: impl Iterator<Item = Bytes> + Send + 'static,
    held_bytes: usize,
) -> Result<Answer, Status> {
    if len > ANSWER_BYTES_MAX {
        return Err(Status::resource_exhausted(format!(
            "grpc: trying to send message larger than max ({len} vs. {ANSWER_BYTES_MAX})"
        )));
    }
    let reservation = handle.bulk().reserve(held_bytes).await.map_err(refused)?;
    let pieces = std::iter::from_fn(move || {
        // The reservation is dropped together with the pieces.
        let _reservation = &reservation;
        pieces.next()
    });
    Ok(Answer::InPieces(Piecewise::new(len, pieces)))
}

// === Effort ===

/// Estimates how many versions are read for a range.
pub(crate) fn range_effort(view: &View, recent: Option<&RecentViews>, range: &Range) -> usize {
    if range.range_end.is_empty() {
        return 1;
    }
    let past = past_revision(view, range);
    if past.is_some_and(|past| !recent.is_some_and(|recent| recent.remembers(past))) {
        let sizes = view.sizes();
        return sizes.keys + sizes.past_versions;
    }
    let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0);
    let limit = limit.filter(|_| is_in_key_order(range));
    if range.count_only || limit.is_some_and(|limit| limit <= VERSIONS_AT_ONCE) {
        return 1;
    }
    let count = store::range(view, recent, &Range { count_only: true, ..range.clone() });
    // A refused range costs nothing.
    let count = count.map_or(0, |answer| usize::try_from(answer.count).unwrap_or(usize::MAX));
    limit.map_or(count, |limit| count.min(limit))
}

/// Returns the revision of a range if it is older than that of the view.
pub(crate) fn past_revision(view: &View, range: &Range) -> Option<Revision> {
    let revision = u64::try_from(range.revision).ok().map(Revision);
    revision.filter(|revision| Revision(0) < *revision && *revision < view.revision())
}

/// Returns whether a range is sorted by key and has no filter.
pub(crate) fn is_in_key_order(range: &Range) -> bool {
    let bounds = [
        range.mod_revision_min,
        range.mod_revision_max,
        range.create_revision_min,
        range.create_revision_max,
    ];
    let is_sorted_by_key = range.target == Target::Key || range.order == Order::None;
    is_sorted_by_key && bounds == [0; 4]
}

/// Estimates how many versions are read for a read-only transaction.
pub(crate) fn txn_effort(view: &View, txn: &Txn) -> usize {
    let compared = txn.compare.iter().map(|compare| {
        let (key, range_end) = (compare.key.clone(), compare.range_end.clone());
        range_effort(view, None, &Range { key, range_end, ..Range::default() })
    });
    let read = txn.success.iter().chain(&txn.failure).map(|operation| match operation {
        Operation::Range(range) => range_effort(view, None, range),
        Operation::Txn(txn) => txn_effort(view, txn),
        Operation::Put(_) | Operation::DeleteRange(_) => 1,
    });
    compared.chain(read).sum()
}
