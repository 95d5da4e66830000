//! A cache from keys to slots, which saves the writer the search in the tree.
//!
//! A collision replaces the entry. The tree has all keys anyway, so chosen keys can do no harm.

use crate::hash::hash;
use crate::meta::Meta;
use crate::slot::Slot;

/// Smallest and largest number of entries.
const LEN_MIN: usize = 1 << 6;
const LEN_MAX: usize = 1 << 22;

#[derive(Default)]
pub(crate) struct Hints(Vec<Option<Slot>>);

impl Hints {
    /// Returns the slot of a key and its latest version, if the key exists and has a hint.
    pub(crate) fn get(&self, key: &[u8]) -> Option<(&Slot, Meta)> {
        let slot = self.0.get(self.place(key))?.as_ref().filter(|slot| slot.key() == key)?;
        // A deleted key may have another slot by now.
        let meta = slot.lock().stored.meta;
        (!meta.is_tombstone()).then_some((slot, meta))
    }

    /// Remembers a slot of a store with this number of keys.
    pub(crate) fn insert(&mut self, slot: &Slot, keys: usize) {
        let len = (2 * keys).next_power_of_two().clamp(LEN_MIN, LEN_MAX);
        if self.0.len() < len {
            // Most old entries are now in the wrong place, until they are replaced. Moving them
            // would stop the writer for long.
            self.0.resize(len, None);
        }
        let place = self.place(slot.key());
        self.0[place] = Some(slot.clone());
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.0)
    }

    fn place(&self, key: &[u8]) -> usize {
        let mask = self.0.len().saturating_sub(1) as u64;
        usize::try_from(hash(key, 0) & mask).expect("the mask is a length")
    }
}
