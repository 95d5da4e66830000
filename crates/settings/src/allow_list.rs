//! Allow lists such as `--host-whitelist`.

use std::collections::BTreeSet;

/// Allowed values. As in etcd, `*` and an empty list allow everything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AllowList {
    /// Every value is allowed.
    All,
    /// Only these values are allowed; never empty.
    Only(BTreeSet<String>),
}

impl AllowList {
    /// Creates an allow list from the items of a flag.
    pub(crate) fn new(items: Vec<String>) -> AllowList {
        let items: BTreeSet<String> = items.into_iter().filter(|item| !item.is_empty()).collect();
        if items.is_empty() || items.contains("*") {
            AllowList::All
        } else {
            AllowList::Only(items)
        }
    }

    /// Returns whether `value` is allowed.
    #[must_use]
    pub fn allows(&self, value: &str) -> bool {
        match self {
            AllowList::All => true,
            AllowList::Only(items) => items.contains(value),
        }
    }
}
