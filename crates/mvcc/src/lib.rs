//! A multi-version key-value store with etcd's semantics: revisions, reads at any revision that is
//! not compacted, watches, compaction, snapshots. Its index is in memory. Its values are in memory,
//! in segments on a disk, or both.
//!
//! A [`Store`] has one owner, which writes transactions one after the other. A [`View`] shows the
//! store at one moment. It costs a few pointers and can be read on any thread.
//!
//! ```text
//!   write ─► Transaction                       compact, compact_step       evict
//!                │                                      │                    │
//!   ┌────────────▼───────────────────── Store ──────────▼────────────────────▼─────────┐
//!   │  live, deleted  counted B+trees of slots; only creations and deletions change them│
//!   │  slot           a key and its latest version, behind a lock                      │
//!   │  log            a row for each change: its version, and the one before           │
//!   │  segments       the versions up to the last save, by change                      │
//!   └──────┬────────────────────────────────────────────────────────┬──────────────────┘
//!          │ view                                                   │ begin_save, end_save
//!          ▼                                                        ▼
//!   View ─► range · get · events · hash_kv ─► Version ─► load     Save ─► SegmentSink ─► Saved
//!     └───► Snapshot ─► chunks with all versions ─► Loader ◄─ chunks that name segments ◄┘
//! ```
//!
//! A read finds a slot in its view's tree. While the version there is too new, it goes back through
//! the rows of that key. So a view ignores later writes, also half a transaction.
//!
//! # Contract
//!
//! 1. The store is deterministic: the same operations in the same order give the same results, the
//!    same [`View::digest`], the same [`View::hash_kv`] and the same snapshot on every member. The
//!    exceptions are [`Sizes::past_versions`], [`Sizes::past_bytes`] and all durations. They depend
//!    on [`Store::compact_step`], which each member calls at its own pace. So do the segments, and
//!    which values are cold: that changes the time of a read, never its result. Also, a loaded
//!    store no longer has the hashes of earlier compactions ([`CompactionHash`]).
//! 2. A transaction cannot fail. The caller must check beforehand everything that could be refused:
//!    quotas, leases, comparisons, empty keys, duplicate keys.
//! 3. Revisions are never zero or negative here. The caller converts such values to `None` for the
//!    current revision, or to etcd's error.
//! 4. A watcher stores [`Events::next`] and passes it to a later view. If that revision has been
//!    compacted, the watcher gets an error with the compacted revision. It never misses events
//!    silently.
//! 5. To list keys in pages at one revision, use [`RecentViews`]. The newest view gives the same
//!    results, but counting then takes time proportional to the range.
//! 6. This crate opens no files, and uses no clock or random numbers. The caller decides where
//!    bytes are stored and when they are durable. Functions that read a [`SegmentFile`] say that
//!    they **wait for the disk**. No write does.
//! 7. A view keeps all later rows alive, and all files that it may need. Do not hold it for long.
//!
//! # Invariants
//!
//! - Later operations do not change what a view shows.
//! - A value is evicted only if every view that can read it finds it in a segment.
//! - Only the writer changes a slot. Readers offer it values: see [`Store::adopt_values`].
//! - A record is marked dead only after all earlier versions of its key.
//! - Changes of one revision are numbered in order. Revisions have no gaps, except those made by
//!   [`Store::skip_revisions`].
//! - `live` contains a key if and only if the key exists. Its older versions are in the rows that
//!   superseded them.
//! - The log is complete from the compacted revision on, so a watcher can miss no event, however
//!   slow it is.
//! - The revision and the compacted revision are stored, and never derived from the remaining keys.
//! - One rule defines which versions are kept after [`Store::compact`]: those written at the
//!   compacted revision or later, and the version of each key that was in force at that revision. A
//!   tombstone at the compacted revision is kept for watches that start there.
//!
//! # Decisions
//!
//! - **Separate trees for existing and deleted keys.** The number of keys in a range is then the
//!   difference of two ranks.
//! - **An update changes a slot, not a tree.** Views share the nodes of trees, so a change copies a
//!   path, and with it the reference counts of hundreds of scattered entries. The price is that a
//!   store cannot be cloned, and that creations and deletions still copy a path.
//! - **The log has no limit of its own.** Compaction removes its rows. So all watchers read events
//!   from the same place, however slow they are, and find the previous version in the same row.
//! - **The index stays in memory.** On the disk, it would make start and memory constant, but every
//!   comparison could wait for a read, on all members. Memory thus depends on the number of
//!   versions, and no longer on their size: see [`Footprint`].
//! - **Segments are never changed**, and a version's address is its change. So a crash leaves
//!   nothing to repair, and cleaning does not touch the index.
//! - **No storage library.** Those that were measured open their own files or run their own
//!   threads, so they cannot be simulated, or took five to ten times as long for a write. None
//!   counts a range, so this index would be needed anyway.
//! - **Reading ahead before changing reference counts.** They are scattered in memory. Reading all
//!   of them first lets the processor fetch them in parallel.
//!
//! # Not implemented
//!
//! - *etcd's order of equal values in sorted results.* Go's sort is unstable for more than twelve
//!   elements. Here, equal values are in the order of their keys.
//! - *Counting in O(log n) at any revision.* It needs a two-dimensional tree, and clients ask
//!   mostly for recent revisions.
//! - *Grouping watchers by key.* The server does this, so that many watchers share one pass over
//!   the log.
//!
//! References: etcd's documentation of its API guarantees; `mvccpb/kv.proto` for the message.

mod blob;
mod changes;
mod columns;
mod counts;
mod crc;
mod encoding;
mod hash;
mod hints;
mod key_range;
mod key_set;
mod log;
mod meta;
mod offers;
mod range;
mod recent;
mod repair;
mod replay;
mod retained;
mod revision;
mod save;
mod segment;
mod slot;
mod snapshot;
mod sorter;
mod spill;
mod store;
mod touch;
mod tree;
mod usage;
mod version;
mod view;
mod warming;
mod watch;

pub use blob::{Blob, BlobReader};
pub use changes::Changes;
pub use encoding::{put_varint, take_varint};
pub use hash::hash;
pub use key_range::{KeyRange, prefix_end};
pub use key_set::KeySet;
pub use meta::{Kind, Meta};
pub use range::{Answer, Filter, RangeRequest, RangeResult, SortOrder, SortTarget};
pub use recent::RecentViews;
pub use replay::{Difference, ReplayError, Replayed};
pub use revision::{Change, Revision};
pub use save::{Base, Save, Saved};
pub use segment::{Finding, Segment, SegmentBytes, SegmentFile, SegmentSink, Unreadable};
pub use slot::PREFETCHED;
pub use snapshot::{
    Census, ChunkContent, LoadError, Loader, Records, RecordsError, SegmentFiles, Snapshot,
};
pub use spill::{Scratch, ScratchError, Spill};
pub use store::{CompactError, Footprint, Progress, Store, Transaction};
pub use touch::{prefetch_bytes, touch_all};
pub use usage::{Amount, Depth, RowKind, UsageRow};
pub use version::{Resident, Version};
pub use view::{CompactionHash, ContentHashes, HashKv, Other, ReadError, Sizes, View};
pub use warming::Warming;
pub use watch::{Event, EventFilter, EventLimits, Events, Previous};
