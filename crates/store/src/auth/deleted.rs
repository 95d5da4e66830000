//! The names of deleted users. A certificate with such a name is refused, whereas one that never
//! had a user may use leases and ask for the status, as in etcd.
//!
//! Releases before 0.4.0 forget these names, so members may differ in them. They never decide the
//! result of a command, and are in no digest.

use std::collections::VecDeque;
use std::sync::Arc;

/// Number of names that are kept.
const NAMES_MAX: usize = 10_000;

/// The most bytes in the 64 characters of a common name (RFC 5280, appendix A.1).
const NAME_BYTES_MAX: usize = 256;

/// The names, the oldest first. All values count as equal.
#[derive(Clone, Debug, Default, Eq)]
pub(super) struct Deleted(Arc<VecDeque<Arc<str>>>);

impl Deleted {
    pub(super) fn names(&self) -> impl ExactSizeIterator<Item = &Arc<str>> {
        self.0.iter()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|it| **it == *name)
    }

    pub(super) fn add(&mut self, name: &str) {
        if name.len() <= NAME_BYTES_MAX {
            let names = Arc::make_mut(&mut self.0);
            if names.len() == NAMES_MAX {
                names.pop_front();
            }
            names.push_back(name.into());
        }
    }

    pub(super) fn remove(&mut self, name: &str) {
        if self.contains(name) {
            Arc::make_mut(&mut self.0).retain(|it| **it != *name);
        }
    }
}

impl PartialEq for Deleted {
    fn eq(&self, _: &Deleted) -> bool {
        true
    }
}
