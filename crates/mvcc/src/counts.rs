//! Remembers how many keys a range had at a past revision.
//!
//! Each page of a list tells the number of all remaining keys. A later page subtracts the keys
//! since a remembered count, also if other members have served the pages in between.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use crate::key_range::KeyRange;
use crate::offers::Offers;
use crate::range::{Answer, RangeRequest, RangeResult};
use crate::revision::Revision;
use crate::slot::lock;
use crate::view::{ReadError, View};

/// Number of lists that can be read at a time without counting again.
const COUNTS_MAX: usize = 256;

/// Ranges whose two keys are longer are not remembered, in bytes.
const KEYS_BYTES_MAX: usize = 4 << 10;

/// The latest counts, oldest first. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Counts(Arc<Mutex<VecDeque<Arc<Count>>>>);

struct Count {
    store: Offers,
    revision: Revision,
    start: Vec<u8>,
    end: Option<Vec<u8>>,
    keys: usize,
}

fn bounds(keys: KeyRange<'_>) -> Option<(&[u8], Option<&[u8]>)> {
    match keys {
        KeyRange::Between(start, end) if start < end => Some((start, Some(end))),
        KeyRange::From(start) => Some((start, None)),
        KeyRange::Single(_) | KeyRange::Between(..) => None,
    }
}

impl Counts {
    /// Returns the nearest count of a range with the same end, if it saves work.
    fn find(
        &self,
        view: &View,
        keys: KeyRange<'_>,
        revision: Revision,
    ) -> Option<(Arc<Count>, usize)> {
        let ((start, end), counts) = (bounds(keys)?, lock(&self.0));
        let same = counts.iter().filter(|it| {
            it.revision == revision && it.end.as_deref() == end && it.store.is_same(&view.offers)
        });
        let nearest = same.filter(|it| *it.start <= *start).max_by_key(|it| &it.start)?;
        let gap = view.versions_read(KeyRange::Between(&nearest.start, start), Some(revision));
        (gap <= view.versions_read(keys, Some(revision))).then(|| (Arc::clone(nearest), gap))
    }

    /// Returns how many keys [`Counts::range`] visits at most for the first `limit` of a range.
    pub(crate) fn versions_read(
        &self,
        view: &View,
        keys: KeyRange<'_>,
        revision: Revision,
        limit: usize,
    ) -> usize {
        let all = view.versions_read(keys, Some(revision));
        let Some((count, gap)) = self.find(view, keys, revision) else { return all };
        let absent = (gap + all).saturating_sub(count.keys);
        gap + limit.saturating_add(absent).min(all)
    }

    /// Like [`View::range`], for a past revision.
    pub(crate) fn range(
        &self,
        view: &View,
        request: &RangeRequest<'_>,
        revision: Revision,
    ) -> Result<RangeResult, ReadError> {
        let len = if request.answer == Answer::Count { 0 } else { request.needed() };
        let is_page = len < usize::MAX && !request.sorts_backwards();
        let Some((start, end)) = bounds(request.keys).filter(|_| is_page) else {
            return view.range(request);
        };
        let mut versions = Vec::from_iter(view.iter_at(request.keys, revision)?.take(len));
        let count_of = |keys| view.all_at(keys, revision).count();
        let count = match self.find(view, request.keys, revision) {
            _ if versions.len() < len => versions.len(),
            Some((known, _)) => known.keys - count_of(KeyRange::Between(&known.start, start)),
            None => count_of(request.keys),
        };
        // The next page begins at or after the last key that is returned.
        let passed = versions.len().saturating_sub(2);
        let start = if passed == 0 { start } else { versions[passed].key() };
        if versions.len() < count && start.len() + end.map_or(0, <[u8]>::len) <= KEYS_BYTES_MAX {
            let (store, start, end) =
                (view.offers.clone(), start.to_vec(), end.map(<[u8]>::to_vec));
            let mut counts = lock(&self.0);
            if counts.len() == COUNTS_MAX {
                counts.pop_front();
            }
            counts.push_back(Arc::new(Count { store, revision, start, end, keys: count - passed }));
        }
        let more = request.finish(&mut versions)?;
        Ok(RangeResult { revision: view.revision, count, more, versions })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Store;

    #[test]
    fn pages_in_turn_on_three_members_are_right_and_counted_once() {
        let (mut store, members) = (Store::new(), [(); 3].map(|()| Counts::default()));
        (1..=200).for_each(|key| _ = store.write().put(&[key], b"old", None));
        let past = store.now().revision();
        store.write().delete(KeyRange::Between(&[50], &[70]));
        store.write().put(&[90, 1], b"new", None);
        let view = store.now();
        for page in 0..20_u8 {
            let (start, counts) = ([page * 10, 0], &members[usize::from(page % 3)]);
            let (keys, limit) = (KeyRange::From(&start), 10.try_into().ok());
            let request = RangeRequest { revision: Some(past), limit, ..RangeRequest::of(keys) };
            assert_eq!(counts.versions_read(view, keys, past, 10) <= 33, page >= 3, "page {page}");
            assert_eq!(counts.range(view, &request, past), view.range(&request), "page {page}");
        }
    }
}
