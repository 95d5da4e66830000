//! Reads the versions of a range from a view in batches.

use std::vec;

use member::Reuse;
use mvcc::{KeyRange, Version, View};
use store::{Order, Range};

use crate::answer::{Source, past_revision};
use crate::convert::{KeyForm, Listed, fields_len, wire};

/// Number of versions in a batch.
pub(super) const BATCH_LEN: usize = 256;

/// Reads a range in the order of keys; at a past revision only in ascending order. Each read begins
/// where the previous one ended, so only the view is held in memory.
#[derive(Clone, Debug)]
pub(super) struct Fetch {
    view: View,
    /// The remaining range.
    rest: Range,
    left: usize,
    fetched: vec::IntoIter<Version>,
}

impl Fetch {
    /// Creates a reader for the first `len` versions of a range, which must have at least that
    /// many.
    pub(super) fn new(view: View, range: Range, len: usize) -> Fetch {
        let rest = Range { count_only: false, ..range };
        Fetch { view, rest, left: len, fetched: Vec::new().into_iter() }
    }

    /// Returns the total length of the fields with the versions, in bytes. `count` is the number of
    /// all keys in the range. No version may have been fetched yet.
    pub(super) fn fields_len(&self, form: KeyForm, count: usize) -> usize {
        if form != KeyForm::Whole || past_revision(&self.view, &self.rest).is_some() {
            return fields_len(form, self.clone());
        }
        let keys = KeyRange::of_request(&self.rest.key, &self.rest.range_end);
        let first = if self.rest.order == Order::Descending { count - self.left } else { 0 };
        let metas = self.view.metas(keys, first).take(self.left);
        metas.map(|meta| wire::field_len(meta.encoded_len())).sum()
    }

    /// Returns the versions as the source of a response.
    pub(super) fn into_source(self, form: KeyForm) -> Source {
        let held_bytes = self.left.min(BATCH_LEN) * store::listed_bytes(&self.view);
        let versions = Box::new(self.map(move |version| Listed { form, version }));
        Source { versions, held_bytes, reuse: Reuse::Unlikely }
    }

    /// Returns the next `len` versions. There must be at least that many.
    fn read(&mut self, len: usize) -> Vec<Version> {
        if len == 0 {
            return Vec::new();
        }
        self.rest.limit = i64::try_from(len).unwrap_or(i64::MAX);
        let keys = KeyRange::of_request(&self.rest.key, &self.rest.range_end);
        let versions = match past_revision(&self.view, &self.rest) {
            Some(past) => self.view.iter_at(keys, past).ok().map(|all| all.take(len).collect()),
            None => store::range(&self.view, None, &self.rest).ok().map(|found| found.versions),
        };
        let versions: Vec<Version> = versions.expect("the range was counted in this view");
        let found_len = versions.len();
        assert!(found_len == len, "{found_len} versions are left, and {len} are needed");
        if let Some(last) = versions.last() {
            match self.rest.order {
                Order::None | Order::Ascending => {
                    self.rest.key = [last.key(), &[0]].concat().into()
                }
                Order::Descending => self.rest.range_end = last.key().to_vec().into(),
            }
        }
        versions
    }
}

impl Iterator for Fetch {
    type Item = Version;

    fn next(&mut self) -> Option<Version> {
        if self.fetched.len() == 0 {
            let len = self.left.min(BATCH_LEN);
            self.left -= len;
            self.fetched = self.read(len).into_iter();
        }
        self.fetched.next()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_is_that_of_the_versions_that_are_fetched() {
        let mut store = mvcc::Store::new();
        let mut transaction = store.write();
        for key in b'a'..=b'z' {
            transaction.put(&[key], &vec![0; usize::from(key - b'a') * 20], None);
        }
        transaction.commit();
        for order in [Order::None, Order::Ascending, Order::Descending] {
            let range = Range { key: "c".into(), range_end: "m".into(), order, ..Range::default() };
            for len in [0, 3, 10] {
                let fetch = Fetch::new(store.now().clone(), range.clone(), len);
                let expected = fields_len(KeyForm::Whole, fetch.clone());
                assert_eq!(fetch.fields_len(KeyForm::Whole, 10), expected, "{order:?} {len}");
            }
        }
    }
}
