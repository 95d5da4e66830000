//! Walks through states of a store in the order of their keys, a page at a time.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::selection::Span;

/// A key with its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pair {
    /// The key.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
    /// Revision of its last change.
    pub revision: i64,
    /// ID of its lease.
    pub lease: Option<i64>,
}

impl Pair {
    /// Stands for a lease whose ID is not known. A plan only asks whether there is one.
    pub const UNKNOWN_LEASE: i64 = -1;
}

/// The first keys of a span.
#[derive(Debug, Default)]
pub struct Page {
    /// The keys, in order.
    pub pairs: Vec<Pair>,
    /// Where the next page begins, unless this is the last one.
    pub next: Option<Bytes>,
}

/// The keys of a store at one revision.
pub trait State {
    /// Why it cannot be read.
    type Error;

    /// Returns the first keys of a span.
    fn page(&mut self, span: &Span) -> impl Future<Output = Result<Page, Self::Error>>;
}

/// A position in a state.
#[derive(Debug)]
pub struct Cursor<S> {
    state: S,
    unread: VecDeque<Span>,
    pairs: VecDeque<Pair>,
}

impl<S: State> Cursor<S> {
    /// Begins before the first key of sorted spans.
    pub fn new(state: S, spans: &[Span]) -> Cursor<S> {
        Cursor { state, unread: spans.iter().cloned().collect(), pairs: VecDeque::new() }
    }

    async fn peek(&mut self) -> Result<Option<&Bytes>, S::Error> {
        while self.pairs.is_empty()
            && let Some(span) = self.unread.pop_front()
        {
            let Page { pairs, next } = Box::pin(self.state.page(&span)).await?;
            self.pairs = pairs.into();
            if let Some(start) = next.filter(|next| span.contains(next)) {
                self.unread.push_front(Span { start, end: span.end });
            }
        }
        Ok(self.pairs.front().map(|pair| &pair.key))
    }

    /// Returns the next key.
    pub async fn next(&mut self) -> Result<Option<Pair>, S::Error> {
        self.peek().await?;
        Ok(self.pairs.pop_front())
    }
}

/// A position in two states.
#[derive(Debug)]
pub struct Merge<A, B>(Cursor<A>, Cursor<B>);

impl<A: State, B: State<Error = A::Error>> Merge<A, B> {
    /// Begins before the first key of sorted spans.
    pub fn new(earlier: A, now: B, spans: &[Span]) -> Merge<A, B> {
        Merge(Cursor::new(earlier, spans), Cursor::new(now, spans))
    }

    /// Returns the next key of either state: as it was, and as it is.
    pub async fn next(&mut self) -> Result<Option<[Option<Pair>; 2]>, A::Error> {
        let Merge(earlier, now) = self;
        let (was_there, is_there) = match (earlier.peek().await?, now.peek().await?) {
            (None, None) => return Ok(None),
            (Some(earlier), Some(now)) => (earlier <= now, now <= earlier),
            (earlier, now) => (earlier.is_some(), now.is_some()),
        };
        Ok(Some([earlier.pairs.pop_front_if(|_| was_there), now.pairs.pop_front_if(|_| is_there)]))
    }
}
