//! The changes that a watcher wants.

use std::sync::Arc;

use etcd_api::etcdserverpb::WatchCreateRequest;
use etcd_api::etcdserverpb::watch_create_request::FilterType;
use mvcc::{EventFilter, KeyRange, Kind, Previous};

/// The keys and kinds of changes that a watcher wants, and the form of the events. Shared by
/// watchers that want the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Interest {
    /// The first key.
    pub(super) start: Box<[u8]>,
    /// Whether it is one key or a range.
    pub(super) extent: Extent,
    /// The changes of these keys, and the form of the events.
    pub(super) wish: Wish,
}

/// The extent of a watcher's keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    /// One key.
    Single,
    /// A range.
    Range(End),
}

/// The end of a range. Later ends are greater.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum End {
    /// Before this key.
    Before(Arc<[u8]>),
    /// No end.
    Open,
}

/// The kinds of changes that a watcher wants, and the form of the events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wish {
    /// The kinds of changes.
    pub(super) kinds: Kinds,
    /// Whether events include the previous version.
    pub(super) previous: Previous,
    /// Whether the events of one revision may be fragmented.
    pub(super) parts: Parts,
}

/// The kinds of changes that are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kinds {
    puts: bool,
    deletes: bool,
}

/// Whether the events of one revision may be split into several responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Parts {
    /// No, however large the response is.
    Whole,
    /// Yes, if one response would be longer than a request may be.
    Divided,
}

/// The requested range contains no key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EmptyRange;

impl Interest {
    /// Returns the key and the range end, as in requests.
    pub(super) fn keys(&self) -> (&[u8], &[u8]) {
        let range_end = match &self.extent {
            Extent::Single => &[][..],
            Extent::Range(End::Before(end)) => end,
            Extent::Range(End::Open) => b"\0",
        };
        (&self.start, range_end)
    }

    /// Returns the filter for the events. At least one kind of them must be wanted.
    pub(super) fn filter(&self) -> EventFilter<'_> {
        let (key, range_end) = self.keys();
        let kind = match self.wish.kinds {
            Kinds { puts: true, deletes: true } => None,
            Kinds { puts: true, deletes: false } => Some(Kind::Put),
            Kinds { puts: false, .. } => Some(Kind::Delete),
        };
        EventFilter {
            keys: KeyRange::of_request(key, range_end),
            kind,
            previous: self.wish.previous,
        }
    }

    /// Reads the interest from a request.
    pub(super) fn of(request: &WatchCreateRequest) -> Result<Interest, EmptyRange> {
        // Keys are never empty, so this is the first possible key.
        let start: &[u8] = if request.key.is_empty() { b"\0" } else { &request.key };
        let extent = match &*request.range_end {
            [] => Extent::Single,
            [0] => Extent::Range(End::Open),
            end if start < end => Extent::Range(End::Before(end.into())),
            _ => return Err(EmptyRange),
        };
        let unwanted = |kind| request.filters.iter().any(|filter| *filter == i32::from(kind));
        let kinds =
            Kinds { puts: !unwanted(FilterType::Noput), deletes: !unwanted(FilterType::Nodelete) };
        let previous = if request.prev_kv { Previous::Wanted } else { Previous::Unwanted };
        let parts = if request.fragment { Parts::Divided } else { Parts::Whole };
        Ok(Interest { start: start.into(), extent, wish: Wish { kinds, previous, parts } })
    }
}

impl Parts {
    /// Returns the size at which events are fragmented, given that of the server.
    pub(super) fn divide_at(self, bytes: usize) -> Option<usize> {
        match self {
            Parts::Whole => None,
            Parts::Divided => Some(bytes),
        }
    }
}

impl Kinds {
    pub(super) fn holds(self, kind: Kind) -> bool {
        match kind {
            Kind::Put => self.puts,
            Kind::Delete => self.deletes,
        }
    }
}

impl End {
    /// Returns whether a key lies before the end.
    pub(super) fn is_behind(&self, key: &[u8]) -> bool {
        match self {
            End::Before(end) => key < &**end,
            End::Open => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interest(key: &'static [u8], range_end: &'static [u8]) -> Result<Interest, EmptyRange> {
        Interest::of(&WatchCreateRequest {
            key: key.into(),
            range_end: range_end.into(),
            ..WatchCreateRequest::default()
        })
    }

    #[test]
    fn range_is_what_etcd_takes_it_for() {
        let extent = |key, range_end| interest(key, range_end).map(|interest| interest.extent);
        let before = |end: &[u8]| Ok(Extent::Range(End::Before(end.into())));
        assert_eq!(extent(b"a", b""), Ok(Extent::Single));
        assert_eq!(extent(b"a", b"b"), before(b"b"));
        assert_eq!(extent(b"a", b"\0"), Ok(Extent::Range(End::Open)));
        assert_eq!(extent(b"b", b"b"), Err(EmptyRange));
        assert_eq!(extent(b"", b"\0\0"), before(b"\0\0"));
        assert_eq!(*interest(b"", b"").unwrap().start, *b"\0");
    }

    #[test]
    fn filters_take_kinds_away_and_unknown_ones_nothing() {
        let kinds = |filters: &[i32]| {
            let filters = filters.to_vec();
            let request =
                WatchCreateRequest { key: "a".into(), filters, ..WatchCreateRequest::default() };
            let kinds = Interest::of(&request).unwrap().wish.kinds;
            (kinds.holds(Kind::Put), kinds.holds(Kind::Delete))
        };
        assert_eq!(kinds(&[]), (true, true));
        assert_eq!(kinds(&[0]), (false, true));
        assert_eq!(kinds(&[1]), (true, false));
        assert_eq!(kinds(&[1, 0, 1]), (false, false));
        assert_eq!(kinds(&[7]), (true, true));
    }
}
