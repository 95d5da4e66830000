//! A multi-version key-value store in memory, with etcd's semantics: revisions, reads at any
//! revision that is not compacted, watches, compaction, snapshots.
//!
//! A [`Store`] has one owner, which writes transactions one after the other. A [`View`] is an
//! immutable copy of the store at one moment. It costs a few pointers and can be read on any
//! thread.
//!
//! ```text
//!   write ─► Transaction ─► Commit (revision, events)         compact, compact_step
//!                │                                                     │
//!   ┌────────────▼───────────────────── Store ─────────────────────────▼───────────────┐
//!   │ revision · compacted revision · digest · sizes                                   │
//!   │                                                                                  │
//!   │  live  by key             the latest version of each existing key                │
//!   │  past  by key and change  superseded versions and tombstones                     │
//!   │  log   by change          all changes since the compacted revision               │
//!   │                                                                                  │
//!   │  Each is a counted B+tree that shares its nodes with all its views. Its entries  │
//!   │  are Versions: one allocation each, holding the encoded message for clients.     │
//!   └───────────────────────────────────┬──────────────────────────────────────────────┘
//!                                       │ view (copies the three roots)
//!                                       ▼
//!     View ─► range · get_at · events · hash_kv · Snapshot ─► bytes ─► Loader ─► Store
//! ```
//!
//! # Contract
//!
//! 1. The store is deterministic: the same operations in the same order give the same results, the
//!    same [`View::digest`], the same [`View::hash_kv`] and the same snapshot on every member. The
//!    exceptions are [`Sizes::past_versions`], [`Sizes::past_bytes`] and all durations. They depend
//!    on [`Store::compact_step`], which each member calls at its own pace. Also, a loaded store no
//!    longer has the hashes of earlier compactions ([`CompactionHash`]).
//! 2. A transaction cannot fail. The caller must check beforehand everything that could be refused:
//!    quotas, leases, comparisons, empty keys, duplicate keys.
//! 3. Revisions are never zero or negative here. The caller converts such values to `None` for the
//!    current revision, or to etcd's error.
//! 4. A watcher stores [`Events::next`] and passes it to a later view. If that revision has been
//!    compacted, the watcher gets an error with the compacted revision. It never misses events
//!    silently.
//! 5. To list keys in pages at one revision, use [`RecentViews`]. The newest view gives the same
//!    results, but counting then takes time proportional to the range.
//! 6. This crate opens no files, does not block, and uses no clock or random numbers. The caller
//!    decides where bytes are stored and when they are durable.
//!
//! # Invariants
//!
//! - Versions are immutable. Later operations do not affect existing views.
//! - Changes of one revision are numbered in order. Revisions have no gaps, except those made by
//!   [`Store::skip_revisions`].
//! - `live` contains a key if and only if the key exists. Its older versions are in `past`, each
//!   with a smaller change than the version that superseded it.
//! - The log is complete from the compacted revision on, so a watcher can miss no event, however
//!   slow it is.
//! - The revision and the compacted revision are stored, and never derived from the remaining keys.
//! - One rule defines which versions are kept after [`Store::compact`]: those written at the
//!   compacted revision or later, and the version of each key that was in force at that revision. A
//!   tombstone at the compacted revision is kept for watches that start there.
//!
//! # Decisions
//!
//! - **Separate trees for existing keys and for the past.** The number of keys in a range is then
//!   the difference of two ranks, independent of deletions and overwrites, and only reads of old
//!   revisions touch the past. With a chain of versions per key, deleted keys would make this count
//!   wrong, and keys with a million versions would be slow.
//! - **Compaction goes through the past by key.** Its cost depends on the size of the history, not
//!   on the number of keys. Following the log would touch only garbage, but it would search and
//!   copy a path of the tree for each version.
//! - **The log has no limit of its own.** It holds pointers (two words each) to versions that the
//!   history keeps anyway, and compaction removes both. So all watchers read events from the same
//!   place, however slow they are.
//! - **Reading ahead before incrementing reference counts.** Changing a node that a view shares
//!   means copying it, which increments the reference count of each of its versions. These are
//!   scattered in memory. Reading all of them first lets the processor fetch them in parallel.
//!
//! # Not implemented
//!
//! - *Values outside of memory.* [`ValueRef`] is prepared for it: it would get a second variant,
//!   and a version would hold a file position instead of the value. This needs a cache, and reads
//!   that wait.
//! - *etcd's order of equal values in sorted results.* Go's sort is unstable for more than twelve
//!   elements. Here, equal values are in the order of their keys.
//! - *Counting in O(log n) at any revision.* It needs a two-dimensional tree, and clients ask
//!   mostly for recent revisions.
//! - *Grouping watchers by key.* The server does this, so that many watchers share one pass over
//!   the log.
//!
//! References: etcd's documentation of its API guarantees; `mvccpb/kv.proto` for the message.

mod changes;
mod crc;
mod encoding;
mod hash;
mod hints;
mod key_range;
mod key_set;
mod log;
mod meta;
mod range;
mod recent;
mod replay;
mod retained;
mod revision;
mod save;
mod segment;
mod slot;
mod snapshot;
mod spill;
mod store;
mod tree;
mod upkeep;
mod usage;
mod version;
mod view;
mod watch;

pub use changes::Changes;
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
pub use snapshot::{
    ChunkContent, LoadError, Loader, Records, RecordsError, SegmentFiles, Snapshot,
};
pub use spill::{Scratch, ScratchError, Spill};
pub use store::{CompactError, Footprint, Progress, Store, Transaction};
pub use usage::{Amount, Depth, RowKind, UsageRow};
pub use version::{Resident, Version};
pub use view::{CompactionHash, HashKv, Other, ReadError, Sizes, View};
pub use watch::{Event, EventFilter, EventLimits, Events, Previous};
