//! The queue in which other threads offer the writer values that they have read from the disk.
//!
//! Only the writer's thread allocates resident values: see the module `store::adoption`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use crate::meta::Body;
use crate::revision::Change;
use crate::slot::{Slot, lock};

/// The queue refuses offers while it has this many bytes. Their values stay cold.
pub(crate) const OFFERED_BYTES_MAX: usize = 8 << 20;

/// The offers to one store. Clones share them, and their address identifies the store.
#[derive(Clone, Default)]
pub(crate) struct Offers(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    offers: VecDeque<Offer>,
    bytes: usize,
}

/// The value that a change wrote, for the slot of its key.
pub(crate) struct Offer {
    pub(crate) slot: Slot,
    pub(crate) change: Change,
    pub(crate) body: Body,
    /// Whether a client has read the value.
    pub(crate) is_used: bool,
}

impl Offer {
    /// Returns the memory of an offer in bytes, given the length of its message.
    pub(crate) fn bytes(encoded_len: usize) -> usize {
        size_of::<Offer>() + encoded_len
    }

    /// Returns whether the value is the latest one of its key, and cold.
    pub(crate) fn is_wanted(&self) -> bool {
        let latest = self.slot.lock();
        latest.stored.meta.change() == self.change && latest.stored.body.is_none()
    }
}

impl Offers {
    pub(crate) fn is_same(&self, other: &Offers) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub(crate) fn bytes(&self) -> usize {
        lock(&self.0).bytes
    }

    /// Adds an offer, unless the store does not want it or the queue is full.
    pub(crate) fn push(&self, offer: Offer) {
        if !offer.is_wanted() {
            return;
        }
        let mut queue = lock(&self.0);
        if queue.bytes < OFFERED_BYTES_MAX {
            queue.bytes += Offer::bytes(offer.body.slice.len());
            queue.offers.push_back(offer);
        }
    }

    pub(crate) fn pop(&self) -> Option<Offer> {
        let mut queue = lock(&self.0);
        let offer = queue.offers.pop_front()?;
        queue.bytes -= Offer::bytes(offer.body.slice.len());
        Some(offer)
    }
}
