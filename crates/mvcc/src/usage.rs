//! Counts what fills the store, by prefixes that end at a `/`.
//!
//! Each split reads the versions below one prefix, and keeps only the largest parts in memory.

use std::cmp::Reverse;
use std::iter;
use std::ops::{AddAssign, SubAssign};

use crate::key_range::{KeyRange, prefix_end};
use crate::meta::Meta;
use crate::slot::Slot;
use crate::view::View;

const SEPARATOR: u8 = b'/';

/// Below the first level, a single key gets a row only if it has at least this fraction of its
/// prefix. Otherwise a million equal keys would take the place of their prefix.
const KEY_FRACTION_MIN: u64 = 20;

/// Splitting ends when it has read each version this many times on average. Only keys with very
/// many levels reach the limit.
const PASSES_MAX: u64 = 32;

/// Numbers and sizes of some keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    /// Number of existing keys.
    pub keys: u64,
    /// Size of the latest versions of existing keys, in bytes.
    pub live_bytes: u64,
    /// Size of older versions and tombstones, in bytes.
    pub history_bytes: u64,
    /// Number of puts and deletions after the compacted revision.
    pub writes: u64,
}

/// Which keys a row counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowKind {
    /// All keys with the prefix.
    Prefix,
    /// The key that is equal to the prefix.
    Key,
    /// The keys with the prefix that are in no other row.
    Others,
}

/// A part of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsageRow {
    /// Beginning of the keys.
    pub prefix: Vec<u8>,
    /// Which of these keys are counted.
    pub kind: RowKind,
    /// Their sum.
    pub amount: Amount,
}

/// How far [`View::usage`] splits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// At the next `/`.
    OneLevel,
    /// The largest prefix again and again, until all rows are used.
    Largest,
}

impl Amount {
    /// Returns the size of all versions, in bytes.
    pub fn bytes(&self) -> u64 {
        self.live_bytes + self.history_bytes
    }
}

impl AddAssign for Amount {
    fn add_assign(&mut self, other: Amount) {
        self.keys += other.keys;
        self.live_bytes += other.live_bytes;
        self.history_bytes += other.history_bytes;
        self.writes += other.writes;
    }
}

impl SubAssign for Amount {
    fn sub_assign(&mut self, other: Amount) {
        self.keys -= other.keys;
        self.live_bytes -= other.live_bytes;
        self.history_bytes -= other.history_bytes;
        self.writes -= other.writes;
    }
}

/// A prefix that was read.
struct Level {
    /// The largest parts, largest first.
    parts: Vec<UsageRow>,
    total: Amount,
    versions: u64,
}

impl View {
    /// Divides the keys with a prefix into at most `rows_max` rows (and at least one, if there are
    /// keys), largest first. Each key is in exactly one row.
    pub fn usage(&self, prefix: &[u8], rows_max: usize, depth: Depth) -> Vec<UsageRow> {
        let rows_max = rows_max.max(1);
        let (mut done, mut open) = (Vec::new(), Vec::<UsageRow>::new());
        let mut next = Some(prefix.to_vec());
        let mut budget = None;
        while let Some(prefix) = next.take() {
            let prefix = match depth {
                Depth::OneLevel => prefix,
                Depth::Largest => self.common_prefix(prefix),
            };
            let free = rows_max - done.len() - open.len();
            let mut level = self.read_level(&prefix, free);
            if budget.is_some() {
                let bytes_min = level.total.bytes() / KEY_FRACTION_MIN;
                level.parts.retain(|it| it.kind != RowKind::Key || bytes_min <= it.amount.bytes());
            }
            let budget = budget.get_or_insert(level.versions * PASSES_MAX);
            *budget = budget.saturating_sub(level.versions);
            let (rows, is_split) = divide(prefix, level, free);
            for row in rows {
                let can_split = is_split && row.kind == RowKind::Prefix;
                if can_split { open.push(row) } else { done.push(row) }
            }
            sort(&mut open);
            let has_room = done.len() + open.len() < rows_max;
            if depth == Depth::Largest && has_room && *budget > 0 && !open.is_empty() {
                next = Some(open.remove(0).prefix);
            }
        }
        done.append(&mut open);
        sort(&mut done);
        done
    }

    /// Extends a prefix by the levels that all its keys share.
    fn common_prefix(&self, prefix: Vec<u8>) -> Vec<u8> {
        let end = prefix_end(&prefix);
        let keys = KeyRange::of_request(&prefix, &end);
        let ends = [&self.live, &self.deleted].into_iter().flat_map(|tree| {
            let mut slots = tree.range(keys.ranks(tree));
            [slots.next(), slots.next_back()]
        });
        let shared = ends.flatten().map(Slot::key).reduce(|shared, key| {
            &shared[..iter::zip(shared, key).take_while(|(one, other)| one == other).count()]
        });
        let shared = shared.unwrap_or_default();
        match shared.iter().rposition(|byte| *byte == SEPARATOR) {
            Some(at) if prefix.len() <= at => shared[..=at].to_vec(),
            Some(_) | None => prefix.clone(),
        }
    }

    /// Sums the keys with a prefix by their next level, and keeps the largest parts.
    fn read_level(&self, prefix: &[u8], parts_max: usize) -> Level {
        let end = prefix_end(prefix);
        let mut slots = self.slots(KeyRange::of_request(prefix, &end)).peekable();
        let mut level = Level { parts: Vec::new(), total: Amount::default(), versions: 0 };
        let mut bytes_min = 0;
        while let Some(key) = slots.peek().copied().map(Slot::key) {
            let (name, kind) = match key[prefix.len()..].iter().position(|b| *b == SEPARATOR) {
                Some(at) => (&key[..=prefix.len() + at], RowKind::Prefix),
                None => (key, RowKind::Key),
            };
            let belongs = |slot: &&Slot| match kind {
                RowKind::Key => slot.key() == name,
                RowKind::Prefix | RowKind::Others => slot.key().starts_with(name),
            };
            let mut amount = Amount::default();
            while let Some(slot) = slots.next_if(belongs) {
                for (at, stored) in self.history(slot, self.log.end()).enumerate() {
                    amount += self.amount_of(&stored.meta, at == 0);
                    level.versions += 1;
                }
            }
            level.total += amount;
            if bytes_min < amount.bytes() {
                level.parts.push(UsageRow { prefix: name.to_vec(), kind, amount });
            }
            if level.parts.len() / 2 >= parts_max {
                sort(&mut level.parts);
                level.parts.truncate(parts_max);
                bytes_min = level.parts[parts_max - 1].amount.bytes();
            }
        }
        sort(&mut level.parts);
        level.parts.truncate(parts_max);
        level
    }

    /// Counts a version. It is a write unless it was written before the history begins.
    fn amount_of(&self, version: &Meta, is_latest: bool) -> Amount {
        let is_recent = self.compacted.is_none_or(|compacted| compacted < version.mod_revision());
        let (writes, bytes) = (is_recent.into(), version.counted_bytes() as u64);
        if is_latest && !version.is_tombstone() {
            Amount { keys: 1, live_bytes: bytes, history_bytes: 0, writes }
        } else {
            Amount { keys: 0, live_bytes: 0, history_bytes: bytes, writes }
        }
    }
}

/// Turns a level into at most `rows_max` rows. Also returns whether any part got its own row.
fn divide(prefix: Vec<u8>, level: Level, rows_max: usize) -> (Vec<UsageRow>, bool) {
    let Level { parts: mut rows, total, .. } = level;
    let rest = |rows: &[UsageRow]| {
        let mut rest = total;
        rows.iter().for_each(|row| rest -= row.amount);
        rest
    };
    if rest(&rows).bytes() == 0 {
        return (rows, true);
    }
    rows.truncate(rows_max - 1);
    let is_split = !rows.is_empty();
    let kind = if is_split { RowKind::Others } else { RowKind::Prefix };
    rows.push(UsageRow { prefix, kind, amount: rest(&rows) });
    (rows, is_split)
}

/// Sorts by size, largest first. Rows of equal size keep their order.
fn sort(rows: &mut [UsageRow]) {
    rows.sort_by_key(|row| Reverse(row.amount.bytes()));
}
