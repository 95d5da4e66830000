//! The memory of a transaction's ranges, whose versions are all found before the first is sent.

use mvcc::{KeyRange, Version, View};

use crate::command::{Operation, Txn};
use crate::range::positive;

/// Memory of a cold version with its place in a list, in bytes.
pub const LISTED_COLD_BYTES: usize = 160;

/// Returns the memory of a version in a list, in bytes.
pub fn listed_bytes(view: &View) -> usize {
    if view.may_be_cold() { LISTED_COLD_BYTES } else { size_of::<Version>() }
}

/// How many versions the ranges of a transaction can list.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lists {
    /// All together.
    pub all: usize,
    longest: usize,
}

impl Lists {
    /// Counts them for the more expensive branch.
    pub fn of(view: &View, txn: &Txn) -> Lists {
        Lists::after_puts(view, txn, &mut 0)
    }

    /// Each earlier put of the transaction can add a key to a range.
    fn after_puts(view: &View, txn: &Txn, puts: &mut usize) -> Lists {
        let mut of_operation = |operation: &Operation| match operation {
            Operation::Range(range) if !range.range_end.is_empty() && !range.count_only => {
                let keys = KeyRange::of_request(&range.key, &range.range_end);
                let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0);
                let past = positive(range.revision).filter(|past| *past < view.revision());
                let len = (view.versions_read(keys, past) + *puts).min(limit.unwrap_or(usize::MAX));
                Lists { all: len, longest: len }
            }
            Operation::Txn(txn) => Lists::after_puts(view, txn, puts),
            Operation::Put(_) => {
                *puts += 1;
                Lists::default()
            }
            Operation::Range(_) | Operation::DeleteRange(_) => Lists::default(),
        };
        let add =
            |a: Lists, b: Lists| Lists { all: a.all + b.all, longest: a.longest.max(b.longest) };
        let [a, b] = [&txn.success, &txn.failure]
            .map(|branch| branch.iter().map(&mut of_operation).fold(Lists::default(), add));
        Lists { all: a.all.max(b.all), longest: a.longest.max(b.longest) }
    }

    /// Returns the memory of all but the longest, in bytes. One list of any length is allowed, as
    /// it is outside a transaction.
    pub fn extra_bytes(self, view: &View) -> usize {
        (self.all - self.longest) * listed_bytes(view)
    }
}

/// Makes all ranges count their keys instead. That changes only the response.
pub(crate) fn omit_lists(txn: &mut Txn) {
    for operation in txn.success.iter_mut().chain(&mut txn.failure) {
        match operation {
            Operation::Range(range) => range.count_only = true,
            Operation::Txn(inner) => omit_lists(inner),
            Operation::Put(_) | Operation::DeleteRange(_) => {}
        }
    }
}
