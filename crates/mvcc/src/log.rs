//! The log: one row for each change, with the version that it wrote and the one before.
//!
//! ```text
//!   a view's tree   chunk 7 · chunk 8 · chunk 9            all rows of the view
//!                                          ▲
//!   its tail                             link 9 ─► link 10 ─► link 11    rows written later
//! ```
//!
//! Rows are appended in place. A slot may have a later version than a view, so the view must be
//! able to go back through the later rows. It reaches them by links, and **keeps them all alive**.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};

use crate::meta::{Meta, Stored};
use crate::revision::Change;
use crate::slot::{Earlier, Slot, lock};
use crate::tree::{Entry, Probe, Tree};

/// Number of rows in a chunk. A chunk is freed as a whole, so up to this many versions stay in
/// memory at each end of the log after a compaction.
pub(crate) const ROWS: u64 = 64;

/// Memory of a row in bytes, with its share of the chunk.
pub(crate) const ROW_BYTES: usize = size_of::<Mutex<Option<Row>>>() + 4;

/// Number of rows whose reference counts are read together.
pub(crate) const TOUCHED_MAX: usize = 16;

/// A link whose number is a multiple of one of these leads to the link that much later.
const STRIDES: [u64; 4] = [1, 16, 256, 4096];

/// One change.
#[derive(Clone)]
pub(crate) struct Row {
    pub(crate) slot: Slot,
    pub(crate) own: Stored,
    pub(crate) before: Stored,
    back: u32,
    skip: u32,
}

struct Chunk {
    first: Change,
    /// `None` until the row is written. Afterwards only its bodies change, by being dropped.
    rows: Box<[Mutex<Option<Row>>]>,
}

/// A chunk in the chain of all chunks.
struct Link {
    number: u64,
    chunk: Arc<Chunk>,
    next: [OnceLock<Arc<Link>>; STRIDES.len()],
}

/// The rows of a view, and access to all later ones. Rows are numbered from [`ROWS`].
#[derive(Clone)]
pub(crate) struct Log {
    chunks: Tree<Arc<Chunk>>,
    tail: Tail,
    start: u64,
}

/// A position in the chain, from which all later rows can be read.
#[derive(Clone)]
pub(crate) struct Tail {
    link: Arc<Link>,
    /// The number of the next row.
    end: u64,
}

/// What only the writer of a log needs: the last link of each stride, if a view still holds it.
#[derive(Default)]
pub(crate) struct Appender([Weak<Link>; STRIDES.len()]);

/// A row that is locked.
pub(crate) struct Locked<'l>(MutexGuard<'l, Option<Row>>);

impl std::ops::Deref for Locked<'_> {
    type Target = Row;

    fn deref(&self) -> &Row {
        self.0.as_ref().expect("rows are written before they are named")
    }
}

impl std::ops::DerefMut for Locked<'_> {
    fn deref_mut(&mut self) -> &mut Row {
        self.0.as_mut().expect("rows are written before they are named")
    }
}

impl Chunk {
    fn cell(&self, row: u64) -> &Mutex<Option<Row>> {
        &self.rows[usize::try_from(row % ROWS).expect("a chunk is short")]
    }

    fn row(&self, row: u64) -> Locked<'_> {
        Locked(lock(self.cell(row)))
    }
}

/// Reads reference counts that are about to change. Changing them one by one would wait for the
/// memory of each in turn. Reading all of them first loads them in parallel.
pub(crate) fn touch_all(counts: impl Iterator<Item = usize>) {
    std::hint::black_box(counts.fold(0, usize::wrapping_add));
}

impl Drop for Chunk {
    fn drop(&mut self) {
        let rows = self.rows.iter_mut().filter_map(|cell| cell.get_mut().ok()?.as_ref());
        touch_all(rows.map(|row| row.slot.touch() ^ row.own.touch() ^ row.before.touch()));
    }
}

impl Entry for Arc<Chunk> {
    fn probe(&self) -> Probe<'_> {
        Probe::change(self.first)
    }

    fn touch(&self) -> usize {
        Arc::strong_count(self)
    }
}

impl Drop for Link {
    /// Frees the chain in a loop. Recursion would overflow the stack.
    fn drop(&mut self) {
        let cut = |link: &mut Link| {
            let [next, ..] = std::mem::take(&mut link.next);
            next.into_inner()
        };
        let mut next = cut(self);
        while let Some(mut link) = next.and_then(Arc::into_inner) {
            next = cut(&mut link);
        }
    }
}

impl Tail {
    /// Returns the chunk with a number, which is that of this link or a later one.
    fn chunk(&self, number: u64) -> &Chunk {
        let mut link = &*self.link;
        while link.number < number {
            let fits = |(stride, _): &(u64, _)| link.number + stride <= number;
            let mut steps = STRIDES.into_iter().zip(&link.next).rev().filter(fits);
            let next = steps.find_map(|(_, next)| next.get());
            link = next.expect("rows are written before they are named");
        }
        &link.chunk
    }

    /// Iterates over the versions that the rows from this position up to `end` have written.
    pub(crate) fn written(&self, end: u64) -> impl Iterator<Item = (Slot, Stored)> {
        (self.end..end).step_by(TOUCHED_MAX).flat_map(move |first| {
            let locked = rows(first..end, |number| self.chunk(number)).take(TOUCHED_MAX);
            let locked: Vec<Locked<'_>> = locked.map(|(_, row)| row).collect();
            touch_all(locked.iter().map(|row| row.slot.touch() ^ row.own.touch()));
            locked.iter().map(|row| (row.slot.clone(), row.own.clone())).collect::<Vec<_>>()
        })
    }
}

fn rows<'l>(
    rows: Range<u64>,
    chunk: impl Fn(u64) -> &'l Chunk,
) -> impl Iterator<Item = (u64, Locked<'l>)> {
    let mut held = None;
    rows.map(move |row| {
        held.take_if(|_| row.is_multiple_of(ROWS));
        (row, held.get_or_insert_with(|| chunk(row / ROWS)).row(row))
    })
}

impl Log {
    pub(crate) fn new() -> Log {
        let chunk = Arc::new(Chunk { first: Change::MIN, rows: Box::default() });
        let link = Arc::new(Link { number: 0, chunk, next: Default::default() });
        Log { chunks: Tree::new(), tail: Tail { link, end: ROWS }, start: ROWS }
    }

    /// Returns the number of the first row.
    pub(crate) fn start(&self) -> u64 {
        self.start
    }

    /// Returns the number after the last row.
    pub(crate) fn end(&self) -> u64 {
        self.tail.end
    }

    pub(crate) fn len(&self) -> usize {
        usize::try_from(self.end() - self.start).expect("the rows are in memory")
    }

    pub(crate) fn tail(&self) -> &Tail {
        &self.tail
    }

    fn chunk(&self, number: u64) -> &Chunk {
        if self.tail.link.number <= number {
            return self.tail.chunk(number);
        }
        let rank = usize::try_from(number - self.start / ROWS).expect("the chunks are in memory");
        self.chunks.nth(rank).expect("the tree has the chunks up to the tail")
    }

    /// Locks a row of this log, or a later one. No slot may be locked while it is held.
    pub(crate) fn row(&self, row: u64) -> Locked<'_> {
        self.chunk(row / ROWS).row(row)
    }

    /// Locks rows one after the other.
    pub(crate) fn rows(&self, range: Range<u64>) -> impl Iterator<Item = (u64, Locked<'_>)> {
        rows(range, |number| self.chunk(number))
    }

    /// Returns the first row that is not before a change.
    pub(crate) fn position(&self, change: Change) -> u64 {
        let Some(rank) = self.chunks.rank(Probe::change(change)).checked_sub(1) else {
            return self.start;
        };
        let number = self.start / ROWS + rank as u64;
        let chunk = self.chunk(number);
        let (mut low, mut high) =
            (self.start.max(number * ROWS), self.end().min(ROWS * (number + 1)));
        while low < high {
            let middle = low.midpoint(high);
            if chunk.row(middle).own.meta.change() < change {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Returns the last version of a key that was written before the row `end`, and its row. `end`
    /// must not be before the first row.
    pub(crate) fn find(&self, slot: &Slot, end: u64) -> (Stored, u64) {
        let mut at = {
            let latest = slot.lock();
            if latest.row < end {
                return (latest.stored.clone(), latest.row);
            }
            latest.row
        };
        loop {
            let row = self.row(at);
            let [back, skip] = [row.back, row.skip].map(|far| at.saturating_sub(far.into()));
            if back < end {
                return (row.before.clone(), back);
            }
            at = if end <= skip { skip } else { back };
        }
    }

    /// Like [`Log::find`], and protects the latest value from the next eviction.
    pub(crate) fn find_used(&self, slot: &Slot, end: u64) -> Stored {
        let mut latest = slot.lock();
        if latest.row < end {
            latest.is_used = true;
            return latest.stored.clone();
        }
        drop(latest);
        self.find(slot, end).0
    }

    /// Returns the version before the one that a row wrote, and its row.
    pub(crate) fn before(&self, at: u64) -> (Stored, u64) {
        let row = self.row(at);
        (row.before.clone(), at.saturating_sub(row.back.into()))
    }

    /// Appends a version of a key, and returns the previous one.
    pub(crate) fn append(&mut self, appender: &mut Appender, slot: &Slot, own: Stored) -> Meta {
        let at = self.end();
        if at.is_multiple_of(ROWS) {
            self.begin_chunk(appender, own.meta.change());
        }
        // The row must exist before a reader can see the slot's new version.
        let mut latest = slot.lock();
        let Earlier { before, back, skip } = latest.replace(own.clone(), at);
        let previous = before.meta;
        assert!(previous.change() < own.meta.change(), "{:?} follows {previous:?}", own.meta);
        let row = Row { slot: slot.clone(), own, before, back, skip };
        *lock(self.tail.link.chunk.cell(at)) = Some(row);
        self.tail.end += 1;
        previous
    }

    fn begin_chunk(&mut self, appender: &mut Appender, first: Change) {
        let chunk = Arc::new(Chunk { first, rows: (0..ROWS).map(|_| Mutex::default()).collect() });
        self.chunks.push(Arc::clone(&chunk));
        let number = self.tail.link.number + 1;
        let link = Arc::new(Link { number, chunk, next: Default::default() });
        appender.0[0] = Arc::downgrade(&self.tail.link);
        for (level, last) in appender.0.iter_mut().enumerate() {
            if number.is_multiple_of(STRIDES[level])
                && let Some(last) = std::mem::replace(last, Arc::downgrade(&link)).upgrade()
            {
                last.next[level].get_or_init(|| Arc::clone(&link));
            }
        }
        self.tail.link = link;
    }

    /// Removes the first row.
    pub(crate) fn remove_first(&mut self) {
        self.start += 1;
        if self.start.is_multiple_of(ROWS) {
            self.chunks.remove_range(0..1);
        }
    }

    /// Replaces the full chunk with this row by a copy without the bodies that earlier transactions
    /// wrote. Older views keep the original.
    pub(crate) fn copy_without_earlier(&mut self, row: u64) {
        let chunk = self.chunk(row / ROWS);
        let copy = |cell: &Mutex<Option<Row>>| {
            let mut row = Locked(lock(cell)).clone();
            let is_earlier = row.before.meta.mod_revision() < row.own.meta.mod_revision();
            row.before.body.take_if(|_| is_earlier);
            Mutex::new(Some(row))
        };
        let copy = Chunk { first: chunk.first, rows: chunk.rows.iter().map(copy).collect() };
        self.chunks.insert(Arc::new(copy));
    }
}
