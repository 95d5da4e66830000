//! Responses of any length: a short one is sent as one buffer, a long one in pieces.
//!
//! Slow work is done by `member::bulk`, so that heartbeats and small requests keep their latency:
//!
//! ```text
//!              few versions            many versions
//! read         on this thread          on another thread, one response at a time
//! encode       at once, if short       piece by piece, while the client reads
//! cold values  all at once, if short   a window at a time, ahead of the client
//! memory       one buffer              a view of the store, buffers, and two windows
//! ```
//!
//! etcd keeps a copy of the whole response as long as the connection exists. Here, the response is
//! aborted if the client reads nothing for some minutes, or so slowly that its view grows large.

mod ahead;
mod idle;
mod outgrown;

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes};
use etcd_api::{Encode, Encoded};
use member::{Handle, Reuse, refused};
use mvcc::{RecentViews, Revision, Version, View};
use store::{LISTED_COLD_BYTES, Lists, Operation, Order, Range, Target, Txn, listed_bytes};
use tokio_stream::Stream;
use tonic::Status;
use transport::{Piecewise, Reply, Reservation};

use crate::ANSWER_BYTES_MAX;
use crate::convert::{Loaded, Parts, Pieces};

pub(crate) use ahead::{Ahead, Source};
pub(crate) use outgrown::outgrown;

/// Maximum number of versions that are read on the thread that serves the client. This takes some
/// hundred microseconds.
pub(crate) const VERSIONS_AT_ONCE: usize = 2_000;

/// Maximum length of a response that is encoded into one buffer, in bytes.
pub(crate) const WHOLE_BYTES_MAX: usize = 256 * 1024;

/// Cold values up to this length are a part of their call's memory, in bytes.
pub(crate) const UNRESERVED_BYTES_MAX: usize = 4 << 10;

/// Creates a response, for which about `versions_len` versions are read.
pub(crate) async fn make(
    handle: &Handle,
    (versions_len, reuse): (usize, Reuse),
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Reply, Status> {
    if VERSIONS_AT_ONCE < versions_len {
        return Box::pin(make_elsewhere(handle, (versions_len, reuse), parts)).await;
    }
    let mut parts = parts()?;
    if parts.encoded_len() <= WHOLE_BYTES_MAX {
        parts = match Loaded::check(parts) {
            Ok(loaded) => return Ok(Reply::Whole(Encoded::new(loaded))),
            Err(cold) => cold,
        };
    }
    Box::pin(of_parts(handle, parts, reuse)).await
}

/// Like [`make`], on another thread, once there is memory for the versions.
pub(crate) async fn make_elsewhere(
    handle: &Handle,
    (versions_len, reuse): (usize, Reuse),
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Reply, Status> {
    make_reserved(handle, reserve_list(handle, versions_len).await?, reuse, parts).await
}

/// Like [`make_elsewhere`], if the memory was reserved before.
pub(crate) async fn make_reserved(
    handle: &Handle,
    reserved: Option<Reservation>,
    reuse: Reuse,
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Reply, Status> {
    let (parts, reserved) = handle.bulk().run(|| (parts(), reserved)).await.map_err(refused)?;
    match parts? {
        short if short.encoded_len() <= WHOLE_BYTES_MAX => of_parts(handle, short, reuse).await,
        long => Long::of(long, reuse).answer(handle, reserved).await,
    }
}

/// A response with the memory of the values that were read for it.
struct Reserved {
    parts: Loaded<Parts>,
    _memory: Option<Reservation>,
}

impl Encode for Reserved {
    fn encoded_len(&self) -> usize {
        self.parts.encoded_len()
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        self.parts.encode(buffer);
    }
}

/// Creates a response that may be long or have cold values.
pub(crate) async fn of_parts(handle: &Handle, parts: Parts, reuse: Reuse) -> Result<Reply, Status> {
    if parts.encoded_len() <= WHOLE_BYTES_MAX {
        let (held, len) = (held_bytes(parts.versions()), parts.encoded_len());
        let _memory = match len {
            ..=UNRESERVED_BYTES_MAX => None,
            _ => Some(handle.bulk().reserve_short(held, len).await?),
        };
        let parts = Loaded::load(parts, handle.readers(), reuse).await?;
        return Ok(Reply::Whole(Encoded::new(Reserved { parts, _memory })));
    }
    Long::of(parts, reuse).answer(handle, None).await
}

/// A response whose length is known but which is not encoded yet.
pub(crate) struct Long {
    pub(crate) len: usize,
    pub(crate) pieces: Pieces,
    pub(crate) source: Source,
}

impl Long {
    /// Prepares a response that holds all its versions.
    pub(crate) fn of(parts: Parts, reuse: Reuse) -> Long {
        let (len, held_bytes) = (parts.encoded_len(), held_bytes(parts.versions()));
        let may_be_cold = parts.versions().any(Version::is_cold);
        let (pieces, versions) = parts.into_pieces();
        let versions = Box::new(versions);
        Long { len, pieces, source: Source { versions, held_bytes, may_be_cold, reuse } }
    }

    /// Waits for memory and for the first values.
    pub(crate) async fn answer(
        self,
        handle: &Handle,
        reserved: Option<Reservation>,
    ) -> Result<Reply, Status> {
        let Long { len, pieces, source } = self;
        check_len(len)?;
        let pools = (handle.bulk(), handle.readers());
        let (versions, end) = Ahead::open(pools, source, reserved, outgrown(handle)).await?;
        Ok(Reply::InPieces(Piecewise::new(len, Encoding { pieces, versions }, end)))
    }
}

/// Waits for the memory of this many versions that are all found before the first is sent.
/// Returns `None` at once if they take little.
pub(crate) async fn reserve_list(
    handle: &Handle,
    versions_len: usize,
) -> Result<Option<Reservation>, Status> {
    let versions_min = handle.bulk().long().bytes() / 8 / listed_bytes(&handle.published().view);
    if versions_len < versions_min {
        return Ok(None);
    }
    reserve_versions(handle, versions_len).await.map(Some)
}

/// Like [`reserve_list`], however little they take.
pub(crate) async fn reserve_versions(handle: &Handle, len: usize) -> Result<Reservation, Status> {
    let bytes = len.saturating_mul(listed_bytes(&handle.published().view));
    handle.bulk().long().reserve(0, bytes.saturating_add(3 * ahead::WINDOW_BYTES)).await
}

/// Refuses a message that no client can receive.
pub(crate) fn check_len(len: usize) -> Result<(), Status> {
    if len > ANSWER_BYTES_MAX {
        return Err(Status::resource_exhausted(format!(
            "grpc: trying to send message larger than max ({len} vs. {ANSWER_BYTES_MAX})"
        )));
    }
    Ok(())
}

/// The pieces of a long response.
pub(crate) struct Encoding {
    pub(crate) pieces: Pieces,
    pub(crate) versions: Ahead,
}

impl Stream for Encoding {
    type Item = Result<Bytes, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Encoding { pieces, versions } = self.get_mut();
        pieces.poll_next(|| versions.poll_version(context))
    }
}

/// Returns the memory of a list of versions besides what it shares with the store, in bytes.
pub(crate) fn held_bytes<'v>(versions: impl Iterator<Item = &'v Version>) -> usize {
    versions.map(|it| if it.is_cold() { LISTED_COLD_BYTES } else { size_of::<Version>() }).sum()
}

// === Sorting by value ===

/// Returns whether reading a range may wait for the disk, because it is sorted by value.
pub(crate) fn sorts_cold(view: &View, range: &Range) -> bool {
    range.target == Target::Value && !range.count_only && view.may_be_cold()
}

// === Transactions ===

/// Returns how many versions a transaction can list, unless they would take too much memory.
pub(crate) fn check_lists(view: &View, txn: &Txn, handle: &Handle) -> Result<usize, Status> {
    let lists = Lists::of(view, txn);
    if 0 < lists.all && handle.bulk().plan().lists < lists.extra_bytes(view) {
        let versions_max = handle.bulk().plan().lists / listed_bytes(view);
        return Err(Status::resource_exhausted(format!(
            "holdfast: the ranges of the transaction list more than {versions_max} keys besides \
             the longest one, which takes too much memory: set limits, read them one by one at the \
             same revision, or raise the memory limit and --memory-budget-bytes"
        )));
    }
    Ok(lists.all)
}

/// Returns whether a range in either branch of a transaction satisfies a condition.
pub(crate) fn any_range(txn: &Txn, holds: &mut impl FnMut(&Range) -> bool) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match operation {
        Operation::Range(range) => holds(range),
        Operation::Txn(txn) => any_range(txn, holds),
        Operation::Put(_) | Operation::DeleteRange(_) => false,
    })
}

// === Reuse ===

/// Returns whether the values of a range are likely to be read again: that of a single key is.
pub(crate) fn range_reuse(range: &Range) -> Reuse {
    if range.range_end.is_empty() { Reuse::Likely } else { Reuse::Unlikely }
}

/// Like [`range_reuse`], for all ranges of a transaction.
pub(crate) fn txn_reuse(txn: &Txn) -> Reuse {
    let lists = any_range(txn, &mut |range| range_reuse(range) == Reuse::Unlikely);
    if lists { Reuse::Unlikely } else { Reuse::Likely }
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
