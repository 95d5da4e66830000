//! Events that are too long to be encoded at once, such as those of a large deletion with
//! `prev_kv`.
//!
//! Watchers share references to the versions, which a compaction cannot invalidate. Each stream
//! loads and encodes them while its client reads, as for a long range.

use std::future::pending;
use std::ops::Range;
use std::sync::Arc;
use std::task::{Poll, ready};

use bytes::Bytes;
use futures_util::stream::poll_fn;
use member::{Handle, Reuse};
use mvcc::{Previous, Version, View};
use tonic::Status;
use transport::{Piecewise, Reply};

use super::{EVENT_KV, EVENT_PREV_KV, EVENT_TYPE, EVENTS, Message, divide, event_len, event_type};
use crate::answer::{Ahead, ListMemory, Source, check_len};
use crate::convert::{Header, KeyForm, Listed, Loaded, wire};

/// Length of a piece, in bytes. It is exceeded if the last version in it is longer.
const PIECE_BYTES: usize = 32 * 1024;

/// An event whose versions may be cold.
#[derive(Clone, Debug)]
pub(in super::super) struct Referred {
    version: Version,
    previous: Option<Version>,
}

/// The events of one message.
#[derive(Debug)]
pub(super) struct Events {
    events: References,
    /// Length of their fields, in bytes.
    pub(super) len: usize,
}

#[derive(Debug)]
enum References {
    Listed(Vec<Referred>),
    /// The changes with these numbers.
    InRevision(LargeRevision, Vec<u32>),
    /// The same without gaps, as those of a deleted range are.
    Run(LargeRevision, Range<u32>),
}

/// A revision with so many changes that references to their versions would take too much memory.
#[derive(Clone, Debug)]
pub(in super::super) struct LargeRevision {
    pub(in super::super) view: Arc<View>,
    /// The position of its first change.
    pub(in super::super) first: u64,
    pub(in super::super) previous: Previous,
}

impl LargeRevision {
    fn event(&self, number: u32) -> Referred {
        let event = self.view.event_at(self.first + u64::from(number), self.previous);
        Referred { version: event.version, previous: event.previous }
    }

    /// Returns the length of the event for the change with this number, in bytes.
    pub(in super::super) fn event_len(&self, number: u32) -> u32 {
        // No client can receive a longer one.
        u32::try_from(self.event(number).encoded_len()).unwrap_or(u32::MAX)
    }

    /// Like [`long_messages`], for the changes with these numbers and lengths.
    pub(in super::super) fn messages(
        &self,
        header: Header,
        mut numbers: &[u32],
        lens: &[u32],
        divide_at: Option<usize>,
    ) -> Vec<Message> {
        let message = |lens: &[u32], more_follows| {
            let len = lens.iter().map(|len| wire::field_len(*len as usize)).sum();
            let part = numbers.split_off(..lens.len()).expect("each length has a number");
            let run = part.first().zip(part.last()).map(|(first, last)| *first..last + 1);
            let events = match run.filter(|run| run.len() == part.len()) {
                Some(run) => References::Run(self.clone(), run),
                None => References::InRevision(self.clone(), part.to_vec()),
            };
            Events { events, len }.message(header, more_follows)
        };
        divide(header, lens, divide_at, |len| *len as usize, message)
    }
}

impl Events {
    fn count(&self) -> usize {
        match &self.events {
            References::Listed(events) => events.len(),
            References::InRevision(_, numbers) => numbers.len(),
            References::Run(_, run) => run.len(),
        }
    }

    fn get(&self, at: usize) -> Option<Referred> {
        match &self.events {
            References::Listed(events) => events.get(at).cloned(),
            References::InRevision(revision, numbers) => Some(revision.event(*numbers.get(at)?)),
            References::Run(revision, run) => Some(revision.event(run.clone().nth(at)?)),
        }
    }

    /// Returns the memory of the references, in bytes.
    pub(super) fn memory(&self) -> usize {
        let each = match self.events {
            References::Listed(_) => 512,
            References::InRevision(..) => size_of::<u32>(),
            References::Run(..) => 0,
        };
        self.count() * each
    }

    fn message(self, header: Header, more_follows: bool) -> Message {
        let Message { bytes, .. } = Message::new(header, &[], more_follows);
        Message { bytes, header_len: 0, events_len: self.count(), long: Some(Arc::new(self)) }
    }
}

/// Encodes a response piece by piece. It is given the versions when it needs them.
pub(in super::super) struct EventPieces {
    events: Arc<Events>,
    /// Number of events that are encoded.
    done: usize,
    /// Whether only the previous version is missing of the next event.
    lacks_previous: bool,
    /// The piece that is being filled.
    piece: Vec<u8>,
    /// The next piece, if it is sent from the memory of its version.
    shared: Option<Bytes>,
    /// Keeps the memory of the events counted.
    _counted: Bytes,
}

impl Referred {
    pub(in super::super) fn of(version: &Version, previous: Option<&Version>) -> Referred {
        Referred { version: version.clone(), previous: previous.cloned() }
    }

    fn encoded_len(&self) -> usize {
        let previous = self.previous.as_ref().map(Version::encoded_len);
        event_len(self.version.kind(), self.version.encoded_len(), previous)
    }
}

/// Like [`super::messages`], but encodes no events.
pub(in super::super) fn long_messages(
    header: Header,
    events: &[Referred],
    divide_at: Option<usize>,
) -> Vec<Message> {
    divide(header, events, divide_at, Referred::encoded_len, |part, more_follows| {
        let len = part.iter().map(|event| wire::field_len(event.encoded_len())).sum();

        let events = References::Listed(part.to_vec());
        Events { events, len }.message(header, more_follows)
    })
}

impl EventPieces {
    /// Begins a response. `before` has its other fields.
    pub(super) fn new(before: Vec<u8>, events: Arc<Events>, _counted: Bytes) -> EventPieces {
        EventPieces {
            events,
            done: 0,
            lacks_previous: false,
            piece: before,
            shared: None,
            _counted,
        }
    }

    /// Waits for memory and for the first values.
    pub(in super::super) async fn answer(mut self, handle: Handle) -> Result<Reply, Status> {
        let len = self.piece.len() + self.events.len;
        check_len(len)?;
        // The references are shared, and exist whether this stream waits or not.
        let source =
            Source { versions: Box::new(self.versions()), held_bytes: 0, reuse: Reuse::Unlikely };

        // The shard watches the views of large revisions, and other events hold none.
        let mut versions =
            Ahead::open(handle.readers(), source, ListMemory::NONE, pending()).await?;
        let pieces = poll_fn(move |context| self.poll_next(|| versions.poll_version(context)));
        Ok(Reply::InPieces(Piecewise::new(len, pieces, pending())))
    }

    /// Returns the versions in the order in which they are needed.
    fn versions(&self) -> impl Iterator<Item = Listed> + Send + use<> {
        let shared = Arc::clone(&self.events);
        let events = (0..).map_while(move |at| shared.get(at));
        let versions = events.flat_map(|it| std::iter::once(it.version).chain(it.previous));
        versions.map(|version| Listed { form: KeyForm::Whole, version })
    }

    fn poll_next(
        &mut self,
        mut next_version: impl FnMut() -> Poll<Result<Loaded<Listed>, Status>>,
    ) -> Poll<Option<Result<Bytes, Status>>> {
        if let Some(shared) = self.shared.take() {
            return Poll::Ready(Some(Ok(shared)));
        }
        let piece = &mut self.piece;
        while self.shared.is_none()
            && piece.len() < PIECE_BYTES
            && let Some(event) = self.events.get(self.done)
        {
            let version = ready!(next_version())?;
            if self.lacks_previous {
                self.shared = version.put_or_share(EVENT_PREV_KV, piece);
            } else {
                wire::put_field(piece, EVENTS, event.encoded_len());
                wire::put_number(piece, EVENT_TYPE, event_type(event.version.kind()));
                self.shared = version.put_or_share(EVENT_KV, piece);
            }
            self.lacks_previous = !self.lacks_previous && event.previous.is_some();
            self.done += usize::from(!self.lacks_previous);
        }
        Poll::Ready((!piece.is_empty()).then(|| Ok(std::mem::take(piece).into())))
    }

    /// Returns the whole response.
    #[cfg(test)]
    pub(super) fn joined(mut self) -> Vec<u8> {
        let load =
            |Listed { form, version }| Listed { form, version: version.load().unwrap().into() };
        let loaded = Loaded::check(self.versions().map(load).collect::<Vec<_>>()).unwrap();
        let (len, mut bytes) = (self.piece.len() + self.events.len, Vec::new());
        let mut loaded = loaded.into_each().into_iter();
        let mut next_version = || Poll::Ready(Ok(loaded.next().unwrap()));
        while let Poll::Ready(Some(piece)) = self.poll_next(&mut next_version) {
            bytes.extend(piece.unwrap());
        }
        assert_eq!(bytes.len(), len);
        bytes
    }
}
