//! A cache from keys to slots, which saves the writer the search in the tree.
//!
//! A full bucket replaces its oldest entry. The tree has all keys anyway, so chosen keys can do no
//! harm.

use crate::hash::hash;
use crate::meta::Meta;
use crate::slot::{PREFETCHED, Slot};
use crate::touch::touch_all;

/// Smallest and largest number of buckets.
const LEN_MIN: usize = 1 << 3;
const LEN_MAX: usize = 1 << 19;

/// Number of entries in a bucket.
const WAYS: usize = 7;
/// The table grows when it has this many keys for each bucket.
const KEYS_PER_BUCKET: usize = 4;

#[derive(Default)]
pub(crate) struct Hints {
    buckets: Vec<Bucket>,
    /// The buckets below this one have not been rehashed since the table grew.
    unmoved: usize,
}

/// The entries in one line of the processor's cache.
#[derive(Clone, Default)]
#[repr(align(64))]
struct Bucket {
    /// A byte of each key's hash, so that only one slot is visited. No two entries have the same.
    tags: [u8; WAYS],
    /// The entry that is replaced next.
    next: u8,
    slots: [Option<Slot>; WAYS],
}

impl Bucket {
    fn position(&self, tag: u8) -> Option<usize> {
        self.tags.iter().position(|known| *known == tag)
    }

    fn get(&self, tag: u8) -> Option<&Slot> {
        self.slots[self.position(tag)?].as_ref()
    }
}

impl Hints {
    /// Returns the slot of a key and its latest version, if the key exists and has a hint.
    pub(crate) fn get(&self, key: &[u8]) -> Option<(&Slot, Meta)> {
        let (place, tag) = self.place(key);
        let slot = self.buckets.get(place)?.get(tag).filter(|slot| slot.key() == key)?;
        // A deleted key may have another slot by now.
        let meta = slot.lock().stored.meta;
        (!meta.is_tombstone()).then_some((slot, meta))
    }

    /// Loads the buckets of the next [`PREFETCHED`] keys, and then their slots, into the cache.
    pub(crate) fn prefetch<'k>(&self, mut keys: impl Iterator<Item = &'k [u8]>) {
        let buckets = [(); PREFETCHED].map(|()| {
            let (place, tag) = self.place(keys.next()?);
            Some((self.buckets.get(place)?, tag))
        });
        touch_all(buckets.iter().flatten().map(|(bucket, _)| usize::from(bucket.next)));
        let slots = buckets.map(|found| found.and_then(|(bucket, tag)| bucket.get(tag)));
        let slots = slots.iter().flatten();
        touch_all(slots.clone().map(|slot| slot.holders() + slot.key().len()));
        touch_all(slots.filter_map(|slot| slot.key().last().copied().map(usize::from)));
    }

    /// Remembers a slot of a store with this number of keys.
    pub(crate) fn insert(&mut self, slot: &Slot, keys: usize) {
        let len = keys.div_ceil(KEYS_PER_BUCKET).next_power_of_two().clamp(LEN_MIN, LEN_MAX);
        if self.buckets.len() < len {
            self.unmoved = self.buckets.len();
            self.buckets.resize(len, Bucket::default());
        }
        // Moving all entries at once would stop the writer for long.
        if let Some(at) = self.unmoved.checked_sub(1) {
            self.unmoved = at;
            let Bucket { slots, .. } = std::mem::take(&mut self.buckets[at]);
            touch_all(slots.iter().flatten().map(Slot::holders));
            slots.into_iter().flatten().for_each(|slot| self.put(slot));
        }
        self.put(slot.clone());
    }

    fn put(&mut self, slot: Slot) {
        let (place, tag) = self.place(slot.key());
        let bucket = &mut self.buckets[place];
        let way = bucket.position(tag).unwrap_or_else(|| {
            let way = usize::from(bucket.next);
            bucket.next = if way + 1 == WAYS { 0 } else { bucket.next + 1 };
            way
        });
        (bucket.tags[way], bucket.slots[way]) = (tag, Some(slot));
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.buckets)
    }

    /// Returns the bucket of a key, and its tag. Only unused entries have the tag zero.
    fn place(&self, key: &[u8]) -> (usize, u8) {
        let (hash, mask) = (hash(key, 0), self.buckets.len().saturating_sub(1) as u64);
        let [.., tag] = hash.to_le_bytes();
        (usize::try_from(hash & mask).expect("the mask is a length"), tag.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::KeyValue;
    use crate::meta::Stored;

    #[test]
    fn nearly_all_keys_keep_their_hints_while_the_table_grows() {
        let (mut hints, len) = (Hints::default(), 1024 * KEYS_PER_BUCKET);
        let keys: Vec<String> = (0..len).map(|number| format!("/pods/{number}")).collect();
        for (before, key) in keys.iter().map(String::as_bytes).enumerate() {
            let slot = Slot::new(key);
            slot.lock().stored = Stored::of(0, &KeyValue { key, ..KeyValue::default() }, key);
            hints.insert(&slot, before + 1);
        }
        let found = keys.iter().filter(|key| hints.get(key.as_bytes()).is_some()).count();
        assert!(len * 95 / 100 < found, "only {found} of {len} keys have a hint");
        assert_eq!(hints.bytes(), 16 * len);
    }
}
