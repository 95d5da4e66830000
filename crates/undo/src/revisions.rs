//! A set of revisions, written like `7,10-12`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A set of revisions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Revisions {
    /// The last revision of each range, by its first. Ranges do not touch each other.
    ranges: BTreeMap<i64, i64>,
}

/// A text is not a set of revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevisionsError;

impl Revisions {
    pub(crate) fn insert(&mut self, revision: i64) {
        self.insert_range(revision, revision);
    }

    fn insert_range(&mut self, mut first: i64, mut last: i64) {
        while let Some((&start, &end)) = self.ranges.range(..=last.saturating_add(1)).next_back()
            && first <= end.saturating_add(1)
        {
            self.ranges.remove(&start);
            first = first.min(start);
            last = last.max(end);
        }
        self.ranges.insert(first, last);
    }

    fn has_any(&self, first: i64, last: i64) -> bool {
        self.ranges.range(..=last).next_back().is_some_and(|(_, end)| first <= *end)
    }

    /// Returns whether it holds a revision.
    pub fn contains(&self, revision: i64) -> bool {
        self.has_any(revision, revision)
    }

    /// Returns the first and the last revision, unless it is empty.
    pub fn bounds(&self) -> Option<(i64, i64)> {
        Some((*self.ranges.first_key_value()?.0, *self.ranges.last_key_value()?.1))
    }

    /// Fills the gaps that hold none of the `relevant` revisions, which shortens the text.
    pub(crate) fn bridged(&self, relevant: &Revisions) -> Revisions {
        let mut bridged = self.clone();
        for (end, start) in self.ranges.values().zip(self.ranges.keys().skip(1)) {
            if !relevant.has_any(end + 1, start - 1) {
                bridged.insert_range(*end, *start);
            }
        }
        bridged
    }
}

impl FromStr for Revisions {
    type Err = RevisionsError;

    fn from_str(text: &str) -> Result<Revisions, RevisionsError> {
        let number = |text: &str| text.trim().parse::<i64>().map_err(|_| RevisionsError);
        let mut revisions = Revisions::default();
        for range in text.split(',') {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let first = number(first)?;
            let last = number(last)?;
            if first < 1 || last < first {
                return Err(RevisionsError);
            }
            revisions.insert_range(first, last);
        }
        Ok(revisions)
    }
}

impl fmt::Display for Revisions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (first, last)) in self.ranges.iter().enumerate() {
            write!(f, "{}{first}", if at == 0 { "" } else { "," })?;
            if first < last {
                write!(f, "-{last}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for RevisionsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected revisions as `history` shows them, like 4711 or 4711,4715-4720")
    }
}

impl std::error::Error for RevisionsError {}
