//! Reads of keys, with etcd's semantics.

use std::num::NonZeroUsize;

use mvcc::{
    Answer, Filter, HashKv, KeyRange, RangeRequest, RangeResult, ReadError, RecentViews, Revision,
    SortOrder, SortTarget, View,
};

use crate::check::check_range;
use crate::command::{Order, Range, Target};
use crate::response::{RangeAnswer, Rejection};

/// Reads a range from a view. This is faster if the requested revision is available in `recent`.
/// Sorting by value waits for the disk if values are cold.
///
/// # Errors
///
/// The key is empty, or the view cannot be read at the requested revision.
pub fn range(
    view: &View,
    recent: Option<&RecentViews>,
    request: &Range,
) -> Result<RangeAnswer, Rejection> {
    check_range(request)?;
    let asked = asked(request);
    let result = match recent {
        Some(recent) => recent.range(view, &asked),
        None => view.range(&asked),
    };
    Ok(answer(result?, request))
}

/// Hashes a view's contents up to a revision. Zero or less stands for the current one.
///
/// # Errors
///
/// The view cannot be read at the requested revision.
pub fn hash_kv(view: &View, revision: i64) -> Result<HashKv, Rejection> {
    Ok(view.hash_kv(positive(revision))?)
}

/// Executes a read in a transaction that has already been validated.
pub(crate) fn range_checked(view: &View, request: &Range) -> Result<RangeAnswer, Rejection> {
    Ok(answer(view.range(&asked(request))?, request))
}

fn answer(result: RangeResult, request: &Range) -> RangeAnswer {
    RangeAnswer {
        versions: result.versions,
        more: result.more,
        count: i64::try_from(result.count).expect("there are fewer keys than 2^63"),
        keys_only: request.keys_only,
        target: request.target,
    }
}

/// Converts a request to the types of `mvcc`.
fn asked(request: &Range) -> RangeRequest<'_> {
    RangeRequest {
        keys: KeyRange::of_request(&request.key, &request.range_end),
        revision: positive(request.revision),
        limit: usize::try_from(request.limit).ok().and_then(NonZeroUsize::new),
        answer: if request.count_only { Answer::Count } else { Answer::Versions },
        target: match request.target {
            Target::Key => SortTarget::Key,
            Target::Version => SortTarget::Version,
            Target::CreateRevision => SortTarget::CreateRevision,
            Target::ModRevision => SortTarget::ModRevision,
            Target::Value => SortTarget::Value,
        },
        order: match request.order {
            Order::None => None,
            Order::Ascending => Some(SortOrder::Ascending),
            Order::Descending => Some(SortOrder::Descending),
        },
        filter: Filter {
            mod_revision_min: bound(request.mod_revision_min),
            mod_revision_max: bound(request.mod_revision_max),
            create_revision_min: bound(request.create_revision_min),
            create_revision_max: bound(request.create_revision_max),
        },
    }
}

/// Converts a requested revision. Zero or less stands for the current one.
pub(crate) fn positive(revision: i64) -> Option<Revision> {
    u64::try_from(revision).ok().filter(|revision| *revision != 0).map(Revision)
}

/// Converts a bound on revisions. All revisions are positive, so negative bounds are equivalent to
/// 0.
fn bound(revision: i64) -> Option<Revision> {
    let bound = u64::try_from(revision).unwrap_or(0);
    (revision != 0).then_some(Revision(bound))
}

impl From<ReadError> for Rejection {
    fn from(error: ReadError) -> Rejection {
        match error {
            ReadError::Compacted(_) => Rejection::Compacted,
            ReadError::Future(_) => Rejection::FutureRevision,
            ReadError::Unreadable(lost) => Rejection::Unreadable(lost),
        }
    }
}
