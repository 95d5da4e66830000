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
//! Versions are listed only with a [`ListMemory`], and values are loaded only with a reservation.
//!
//! etcd keeps a copy of the whole response as long as the connection exists. Here, the response is
//! aborted if the client reads nothing for some minutes, or so slowly that its view grows large.

mod ahead;
mod outgrown;

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes};
use etcd_api::{Encode, Encoded};
use member::{Handle, Reuse, refused};
use mvcc::{KeyRange, RecentViews, Revision, Version, View};
use store::{
    DeleteRange, LISTED_COLD_BYTES, Lists, Operation, Order, Range, Target, Txn, listed_bytes,
};
use tokio_stream::Stream;
use tonic::Status;
use transport::{Account, Charge, Limit, Piecewise, Reply, UNRESERVED_BYTES_MAX, Use};

use crate::ANSWER_BYTES_MAX;
use crate::convert::{Loaded, Parts, Pieces};

pub(crate) use ahead::{Ahead, Source};
pub(crate) use outgrown::outgrown;

/// Maximum number of versions that are read on the thread that serves the client. This takes some
/// hundred microseconds.
pub(crate) const VERSIONS_AT_ONCE: usize = 2_000;

/// Maximum length of a response that is encoded into one buffer, in bytes.
pub(crate) const WHOLE_BYTES_MAX: usize = 256 * 1024;

/// The memory for the references to the versions of a response. A few are a part of their call.
pub(crate) struct ListMemory {
    list: Option<Charge>,
    /// The values that they share with the store.
    pinned: Option<Charge>,
    /// Whether the client can simply ask again. The response to a write is not refused at once.
    is_read: bool,
}

impl ListMemory {
    /// For a few versions, or for those that a write has returned already.
    pub(crate) const NONE: ListMemory = ListMemory { list: None, pinned: None, is_read: false };

    /// Marks this as the memory of a read.
    pub(crate) fn for_read(self) -> ListMemory {
        ListMemory { is_read: true, ..self }
    }

    /// Waits for this many bytes. The caller must hold no view of the store meanwhile.
    pub(crate) async fn reserve(bytes: usize) -> Result<ListMemory, Status> {
        if ListMemory::is_free(bytes) {
            return Ok(ListMemory::NONE);
        }
        let list = Account::current().reserve(Use::List, bytes).await?;
        Ok(ListMemory { list: Some(list), ..ListMemory::NONE })
    }

    /// Returns whether this many bytes need no reservation.
    pub(crate) fn is_free(bytes: usize) -> bool {
        bytes <= UNRESERVED_BYTES_MAX
    }

    /// Counts what was really found.
    fn settle(self, bytes: usize) -> ListMemory {
        let list = (!ListMemory::is_free(bytes)).then(|| {
            let mut charge = self.list.unwrap_or_else(|| Account::current().charge(Use::List));
            charge.force(bytes);
            charge
        });
        ListMemory { list, pinned: self.pinned, is_read: self.is_read }
    }

    /// Counts the resident values, which the response keeps alive if the store evicts them.
    fn pin(self, bytes: usize) -> Result<ListMemory, Status> {
        let pinned = (!ListMemory::is_free(bytes)).then(|| match self.is_read {
            true => Account::current().pin(bytes),
            false => Ok(Account::current().count(Use::Shared, bytes)),
        });
        Ok(ListMemory { pinned: pinned.transpose()?, ..self })
    }

    /// Returns a response that keeps this memory until it is encoded.
    pub(crate) fn reply(self, message: impl Encode + 'static) -> Reply {
        Reply::Whole(match self {
            ListMemory { list: None, pinned: None, .. } => Encoded::new(message),
            _memory => Encoded::new(Reserved { message, _memory }),
        })
    }
}

/// A message with its memory.
struct Reserved<M, C> {
    message: M,
    _memory: C,
}

impl<M: Encode, C: Send> Encode for Reserved<M, C> {
    fn encoded_len(&self) -> usize {
        self.message.encoded_len()
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        self.message.encode(buffer);
    }
}

/// Creates a response, for which about `versions_len` versions are read.
pub(crate) async fn make(
    handle: &Handle,
    memory: ListMemory,
    (versions_len, reuse): (usize, Reuse),
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Reply, Status> {
    if VERSIONS_AT_ONCE < versions_len {
        return Box::pin(make_offloaded(handle, memory, reuse, parts)).await;
    }
    let mut parts = parts()?;
    if parts.encoded_len() <= UNRESERVED_BYTES_MAX {
        parts = match Loaded::check(parts) {
            Ok(loaded) => return Ok(memory.reply(loaded)),
            Err(cold) => cold,
        };
    }
    Box::pin(of_parts(handle, memory, parts, reuse)).await
}

/// Like [`make`], on another thread.
pub(crate) async fn make_offloaded(
    handle: &Handle,
    memory: ListMemory,
    reuse: Reuse,
    parts: impl FnOnce() -> Result<Parts, Status> + Send + 'static,
) -> Result<Reply, Status> {
    let (parts, memory) = handle.bulk().run(|| (parts(), memory)).await.map_err(refused)?;
    of_parts(handle, memory, parts?, reuse).await
}

/// Creates a response that may be long or have cold values.
pub(crate) async fn of_parts(
    handle: &Handle,
    memory: ListMemory,
    parts: Parts,
    reuse: Reuse,
) -> Result<Reply, Status> {
    let len = parts.encoded_len();
    if WHOLE_BYTES_MAX < len {
        return Long::of(parts, reuse).answer(handle, memory).await;
    }
    let memory = memory
        .settle(parts.frame_bytes() + held_bytes(parts.versions()))
        .pin(pinned_bytes(&parts))?;
    let cold = match Loaded::check(parts) {
        Ok(loaded) => return Ok(memory.reply(loaded)),
        Err(cold) => cold,
    };
    let loading = Loaded::load(cold, handle.readers(), reuse);
    if len <= UNRESERVED_BYTES_MAX {
        return Ok(memory.reply(loading.await?));
    }
    let _memory = Account::current().reserve(Use::Values, len).await?;
    Ok(memory.reply(Reserved { message: loading.await?, _memory }))
}

/// A response whose length is known but which is not encoded yet.
pub(crate) struct Long {
    pub(crate) len: usize,
    pub(crate) pieces: Pieces,
    pub(crate) source: Source,
    /// The length of the resident versions that the source holds.
    pub(crate) pinned_bytes: usize,
}

impl Long {
    /// Prepares a response that holds all its versions.
    pub(crate) fn of(parts: Parts, reuse: Reuse) -> Long {
        let (len, held_bytes) =
            (parts.encoded_len(), parts.frame_bytes() + held_bytes(parts.versions()));
        let pinned_bytes = pinned_bytes(&parts);
        let (pieces, versions) = parts.into_pieces();
        let versions = Box::new(versions);
        Long { len, pieces, source: Source { versions, held_bytes, reuse }, pinned_bytes }
    }

    /// Waits for memory and for the first values.
    pub(crate) async fn answer(self, handle: &Handle, memory: ListMemory) -> Result<Reply, Status> {
        let Long { len, pieces, source, pinned_bytes } = self;
        check_len(len)?;
        let memory = memory.pin(pinned_bytes)?;
        let mut end = Box::pin(outgrown(handle));
        let versions = Ahead::open(handle.readers(), source, memory, &mut end).await?;
        Ok(Reply::InPieces(Piecewise::new(len, Encoding { pieces, versions }, end)))
    }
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

fn pinned_bytes(parts: &Parts) -> usize {
    parts.versions().filter(|it| !it.is_cold()).map(Version::encoded_len).sum()
}

/// Returns the memory of the previous versions that a deletion lists, in bytes.
pub(crate) fn previous_bytes(view: &View, delete: &DeleteRange) -> usize {
    if !delete.previous || delete.range_end.is_empty() {
        return 0;
    }
    let keys = KeyRange::of_request(&delete.key, &delete.range_end);
    view.versions_read(keys, None) * listed_bytes(view)
}

// === Sorting by value ===

/// Returns whether reading a range may wait for the disk, because it is sorted by value.
pub(crate) fn sorts_cold(view: &View, range: &Range) -> bool {
    range.target == Target::Value && !range.count_only && view.may_be_cold()
}

// === Transactions ===

/// Returns the memory of the versions that a transaction can list, unless that is too much.
pub(crate) fn check_lists(view: &View, txn: &Txn, handle: &Handle) -> Result<usize, Status> {
    let lists = Lists::of(view, txn);
    if 0 < lists.all && handle.bulk().plan().lists < lists.extra_bytes(view) {
        Limit::TransactionSize.count();
        let versions_max = handle.bulk().plan().lists / listed_bytes(view);
        return Err(Status::resource_exhausted(format!(
            "holdfast: the ranges of the transaction list more than {versions_max} keys besides \
             the longest one, which takes too much memory: set limits, read them one by one at the \
             same revision, or raise the memory limit and --memory-budget-bytes"
        )));
    }
    Ok(lists.all * listed_bytes(view) + largest_deletion(view, txn))
}

/// Returns the most [`previous_bytes`] of a transaction. A sum would count keys twice.
fn largest_deletion(view: &View, txn: &Txn) -> usize {
    let each = txn.success.iter().chain(&txn.failure).map(|operation| match operation {
        Operation::DeleteRange(delete) => previous_bytes(view, delete),
        Operation::Txn(txn) => largest_deletion(view, txn),
        Operation::Put(_) | Operation::Range(_) => 0,
    });
    each.max().unwrap_or(0)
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
    let keys = KeyRange::of_request(&range.key, &range.range_end);
    let limit = limit_of(range).filter(|_| is_in_key_order(range));
    let limit = if range.count_only { 0 } else { limit.unwrap_or(usize::MAX) };
    match (past_revision(view, range), recent) {
        (None, _) if limit <= VERSIONS_AT_ONCE => 1,
        (None, _) => view.versions_read(keys, None).min(limit),
        (Some(past), Some(recent))
            if range.order != Order::Descending || recent.remembers(past) =>
        {
            recent.versions_read(view, keys, past, limit)
        }
        (past, _) => view.versions_read(keys, past),
    }
}

/// Returns the limit of a range, if it has one.
pub(crate) fn limit_of(range: &Range) -> Option<usize> {
    usize::try_from(range.limit).ok().filter(|limit| *limit > 0)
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
