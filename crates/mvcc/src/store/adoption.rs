//! Copies values that other threads have allocated, so that resident values belong to the writer's.
//!
//! The allocator gives the space of an evicted value only to the thread that allocated it. If
//! several threads made values resident, each could come to hold as much memory as the budget.
//!
//! Such values have two sources: the offers of readers, and the writes to a store that was lent.

use std::num::NonZeroUsize;
use std::ops::Range;

use super::{Progress, Store};
use crate::meta::Body;

/// One call ends when it has copied this many bytes, which takes less than a millisecond.
const COPIED_BYTES_MAX: usize = 1 << 20;

/// The rows whose values another thread may have allocated.
#[derive(Default)]
pub(super) struct Foreign {
    rows: Range<u64>,
    /// The end of the log when the store was lent, until the writer has looked at it again.
    lent_at: Option<u64>,
}

impl Foreign {
    pub(super) fn on_lent(&mut self, end: u64) {
        self.lent_at.get_or_insert(end);
    }
}

fn copy(body: &Body) -> Body {
    Body::from_header_and_slice(body.header.header, &body.slice)
}

impl Store {
    /// Makes the values resident that readers have offered, and replaces those that were written
    /// while the store was lent by copies. Looks at up to `steps_max` values.
    ///
    /// Call this on the thread that usually writes.
    pub fn adopt_values(&mut self, steps_max: NonZeroUsize) -> Progress {
        self.assert_writable();
        let Foreign { rows, lent_at } = &mut self.foreign;
        if let Some(lent_at) = lent_at.take() {
            *rows = if rows.is_empty() { lent_at } else { rows.start }..self.now.log.end();
        }
        let mut copied = 0;
        for _ in 0..steps_max.get() {
            let Some(bytes) = self.adopt_row().or_else(|| self.adopt_offer()) else {
                return Progress::Finished;
            };
            copied += bytes;
            if COPIED_BYTES_MAX <= copied {
                break;
            }
        }
        Progress::Unfinished
    }

    /// Looks at the next foreign row, if there is one. Returns the number of bytes copied.
    fn adopt_row(&mut self) -> Option<usize> {
        let (rows, log) = (&mut self.foreign.rows, &self.now.log);
        rows.start = rows.start.max(log.start());
        let at = rows.next()?;
        let row = log.row(at);
        let mut latest = row.slot().lock();
        // A value that is superseded leaves memory with the window of history.
        let is_latest = latest.row == at;
        let Some(body) = latest.stored.body.as_mut().filter(|_| is_latest) else { return Some(0) };
        *body = copy(body);
        row.bodies().exchange_own(body);
        Some(body.slice.len())
    }

    /// Takes the next offer, if there is one. Returns the number of bytes copied.
    fn adopt_offer(&mut self) -> Option<usize> {
        let offer = self.now.offers.pop()?;
        // The key may have been written since the offer was made.
        if !offer.is_wanted() {
            return Some(0);
        }
        let body = copy(&offer.body);
        let mut latest = offer.slot.lock();
        (latest.stored.body, latest.is_used) = (Some(body), offer.is_used);
        self.memory.on_adopted(latest.stored.resident_bytes());
        Some(offer.body.slice.len())
    }
}
