//! Messages to watchers. Their content is encoded once for all watchers that get the same.
//!
//! ```text
//! WatchResponse   1 header   3 created   4 canceled   5 compact_revision   6 cancel_reason
//!                 7 fragment   11 events …                                  2 watch_id
//!                 └─ shared by all watchers with the same content ────────┘ └ its own ┘
//! Event           1 type (0 put, 1 delete)   2 kv   3 prev_kv
//! ```
//!
//! Protobuf allows fields in any order. So the field that differs between watchers comes last,
//! after bytes that are shared by all of them. While a response waits to be sent, later events are
//! appended to it, so a slow client gets few but large responses:
//!
//! ```text
//!                 11 events …  11 events …     1 header   11 events …      2 watch_id
//!                 └ earlier, no headers ─┘     └── the latest part ─┘
//! ```

mod long;
mod tally;

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use etcd_api::{Encode, Encoded};
use mvcc::{Kind, Resident, Revision, Version};
use transport::{Piecewise, Reply};

use crate::convert::{Header, wire};
use long::Events;
pub(super) use long::{EventPieces, LargeRevision, Referred, long_messages};
pub(super) use tally::Tally;

const WATCH_ID: u8 = wire::number_tag(2);
const CREATED: u8 = wire::number_tag(3);
const CANCELED: u8 = wire::number_tag(4);
const COMPACT_REVISION: u8 = wire::number_tag(5);
const CANCEL_REASON: u8 = wire::length_tag(6);
const FRAGMENT: u8 = wire::number_tag(7);
const EVENTS: u8 = wire::length_tag(11);

const EVENT_TYPE: u8 = wire::number_tag(1);
const EVENT_KV: u8 = wire::length_tag(2);
const EVENT_PREV_KV: u8 = wire::length_tag(3);

/// Maximum length of the fields that are not shared or not in every fragment, in bytes.
const OWN_FIELDS_BYTES: usize = 11 + 2;

/// Memory that a message occupies in addition to its shared bytes, in bytes.
const OVERHEAD_BYTES: usize = 64;

/// A stream copies up to this many bytes at a time. It sends longer parts from the shared memory.
const COPIED_BYTES_MAX: usize = 8 << 10;

/// One response to one watcher.
#[derive(Debug)]
pub(super) struct Outgoing {
    /// Earlier events without their headers.
    earlier: Vec<Bytes>,
    /// The latest part with its header, without the watch ID.
    latest: Bytes,
    /// Length of the header, which is cut from `latest` when more events are added, in bytes. Zero
    /// if no events may be added.
    header_len: usize,
    /// The watch ID.
    watch_id: i64,
    /// Number of events in the response.
    events_len: usize,
    /// The events, if they are not encoded yet.
    long: Option<Arc<Events>>,
}

/// How a response is sent.
pub(super) enum Form {
    Whole(Whole),
    InPieces(EventPieces),
}

/// A response whose events are encoded.
pub(super) struct Whole(Outgoing);

/// A message without events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// The watch was created.
    Created,
    /// The watch was refused for this reason.
    Refused(&'static str),
    /// The client has lost its permission, for this reason.
    Revoked(&'static str),
    /// The watch was cancelled by the client.
    Canceled,
    /// The watch ended because its next revision was compacted. The history is compacted up to this
    /// revision.
    Compacted(Revision),
    /// Everything up to the revision in the header has been sent.
    Progress,
}

/// An event: the change, and the previous version if that is wanted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shown<'v> {
    kind: Kind,
    /// The encoded new version, or tombstone.
    version: &'v [u8],
    /// The encoded previous version.
    previous: Option<&'v [u8]>,
}

/// Events for any number of watchers.
#[derive(Clone, Debug)]
pub(super) struct Message {
    bytes: Bytes,
    /// As in [`Outgoing`].
    header_len: usize,
    events_len: usize,
    /// The events, if `bytes` has only the other fields.
    long: Option<Arc<Events>>,
}

impl Outgoing {
    /// Creates a message without events.
    pub(super) fn notice(header: Header, watch_id: i64, notice: Notice) -> Outgoing {
        let (created, compacted, reason) = match notice {
            Notice::Created => (true, 0, ""),
            Notice::Refused(reason) => (true, 0, reason),
            Notice::Revoked(reason) => (false, 0, reason),
            Notice::Compacted(revision) => (false, revision.0, ""),
            Notice::Canceled | Notice::Progress => (false, 0, ""),
        };
        let canceled = match notice {
            Notice::Refused(_) | Notice::Revoked(_) | Notice::Canceled | Notice::Compacted(_) => {
                true
            }
            Notice::Created | Notice::Progress => false,
        };
        let mut bytes = Vec::with_capacity(header.field_len() + 16 + reason.len());
        header.encode_field(&mut bytes);
        wire::put_flag(&mut bytes, CREATED, created);
        wire::put_flag(&mut bytes, CANCELED, canceled);
        wire::put_number(&mut bytes, COMPACT_REVISION, compacted);
        if !reason.is_empty() {
            wire::put_bytes(&mut bytes, CANCEL_REASON, reason.as_bytes());
        }
        let latest = bytes.into();
        Outgoing { earlier: Vec::new(), latest, header_len: 0, watch_id, events_len: 0, long: None }
    }

    /// Creates a response with events.
    pub(super) fn events(watch_id: i64, message: &Message) -> Outgoing {
        let Message { bytes, header_len, events_len, long } = message.clone();
        Outgoing { earlier: Vec::new(), latest: bytes, header_len, watch_id, events_len, long }
    }

    /// Appends later events if the response then has at most `bytes_max` bytes. Returns whether it
    /// did.
    pub(super) fn add(&mut self, later: &Message, bytes_max: usize) -> bool {
        let may_follow = self.header_len > 0 && later.header_len > 0;
        if !may_follow || bytes_max < self.encoded_len() + later.bytes.len() {
            return false;
        }
        self.latest.advance(self.header_len);
        self.earlier.push(std::mem::replace(&mut self.latest, later.bytes.clone()));
        self.header_len = later.header_len;
        self.events_len += later.events_len;
        true
    }

    /// Returns the number of events.
    pub(super) fn events_len(&self) -> usize {
        self.events_len
    }

    /// Returns how much this counts towards the limit of a queue, in bytes.
    pub(super) fn weight(&self) -> usize {
        OVERHEAD_BYTES + self.latest.len() + self.long.as_ref().map_or(0, |events| events.len)
    }

    pub(super) fn into_form(mut self) -> Form {
        let Some(events) = self.long.take() else { return Form::Whole(Whole(self)) };
        let (mut before, counted) = (Vec::new(), self.latest.clone());
        Whole(self).encode(&mut before);
        Form::InPieces(EventPieces::new(before, events, counted))
    }

    /// Returns the length of all that is encoded, in bytes.
    fn encoded_len(&self) -> usize {
        let earlier: usize = self.earlier.iter().map(Bytes::len).sum();
        earlier + self.latest.len() + wire::number_len(self.watch_id.cast_unsigned())
    }

    /// Returns the response as its client gets it.
    #[cfg(test)]
    pub(super) fn into_bytes(self) -> Vec<u8> {
        let whole = match self.into_form() {
            Form::Whole(whole) => whole,
            Form::InPieces(pieces) => return pieces.joined(),
        };
        let mut bytes = Vec::new();
        whole.encode(&mut bytes);
        assert_eq!(bytes.len(), whole.encoded_len(), "{:?}", whole.0);
        bytes
    }
}

impl Whole {
    pub(super) fn into_reply(self) -> Reply {
        let len = self.encoded_len();
        if len <= COPIED_BYTES_MAX {
            return Reply::Whole(Encoded::new(self));
        }
        let (Outgoing { earlier, latest, watch_id, .. }, mut own) = (self.0, Vec::new());
        wire::put_number(&mut own, WATCH_ID, watch_id.cast_unsigned());
        let mut parts = earlier.into_iter().chain([latest, own.into()]).peekable();
        let pieces = std::iter::from_fn(move || {
            let mut joined = Vec::new();
            while let Some(part) = parts.next_if(|it| joined.len() + it.len() <= COPIED_BYTES_MAX) {
                joined.extend_from_slice(&part);
            }
            if joined.is_empty() { parts.next() } else { Some(joined.into()) }
        });
        Reply::InPieces(Piecewise::of_encoded(len, pieces))
    }
}

impl Encode for Whole {
    fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        for bytes in &self.0.earlier {
            buffer.put_slice(bytes);
        }
        buffer.put_slice(&self.0.latest);
        wire::put_number(buffer, WATCH_ID, self.0.watch_id.cast_unsigned());
    }
}

/// Encodes events into one message, or into several if one would have `divide_at` bytes or more.
/// Each message has at least one event.
pub(super) fn messages(
    header: Header,
    events: &[Shown<'_>],
    divide_at: Option<usize>,
) -> Vec<Message> {
    let message = |part: &[Shown<'_>], more_follows| Message::new(header, part, more_follows);
    divide(header, events, divide_at, Shown::encoded_len, message)
}

/// Divides events as for [`messages`]. `message` gets each part, and whether another follows.
fn divide<E>(
    header: Header,
    events: &[E],
    divide_at: Option<usize>,
    len_of: impl Fn(&E) -> usize,
    mut message: impl FnMut(&[E], bool) -> Message,
) -> Vec<Message> {
    let divide_at = divide_at.unwrap_or(usize::MAX);
    let frame = header.field_len() + OWN_FIELDS_BYTES;
    let mut messages = Vec::with_capacity(1);
    let mut rest = events;
    while !rest.is_empty() {
        let mut bytes = frame;
        let is_over = |event: &E| {
            bytes += wire::field_len(len_of(event));
            divide_at <= bytes
        };
        let fitting = rest.iter().position(is_over).unwrap_or(rest.len()).max(1);
        let (part, behind) = rest.split_at(fitting);
        messages.push(message(part, !behind.is_empty()));
        rest = behind;
    }
    if let [_, _, ..] = &mut *messages {
        for message in &mut messages {
            message.header_len = 0;
        }
    }
    messages
}

impl Message {
    /// Returns its memory, in bytes.
    pub(super) fn memory(&self) -> usize {
        size_of::<Outgoing>() + self.bytes.len() + self.long.as_ref().map_or(0, |it| it.memory())
    }

    /// Returns the number of events.
    pub(super) fn events_len(&self) -> usize {
        self.events_len
    }

    fn new(header: Header, events: &[Shown<'_>], more_follows: bool) -> Message {
        let lens = events.iter().map(|event| wire::field_len(event.encoded_len()));
        let len = header.field_len() + 2 * usize::from(more_follows) + lens.sum::<usize>();
        let mut bytes = Vec::with_capacity(len);
        header.encode_field(&mut bytes);
        wire::put_flag(&mut bytes, FRAGMENT, more_follows);
        for event in events {
            wire::put_field(&mut bytes, EVENTS, event.encoded_len());
            event.encode(&mut bytes);
        }
        assert!(bytes.len() == len, "the message has {} bytes instead of {len}", bytes.len());
        let (header_len, events_len) = (header.field_len(), events.len());
        Message { bytes: bytes.into(), header_len, events_len, long: None }
    }
}

impl<'v> Shown<'v> {
    /// Returns the event with these versions; `None` if one of them is cold.
    pub(super) fn of(version: &'v Version, previous: Option<&'v Version>) -> Option<Shown<'v>> {
        let previous = match previous {
            Some(previous) => Some(previous.encoded()?),
            None => None,
        };
        Some(Shown { kind: version.kind(), version: version.encoded()?, previous })
    }

    /// Returns the event with these versions.
    pub(super) fn of_resident(version: &'v Resident, previous: Option<&'v Resident>) -> Shown<'v> {
        let previous = previous.map(Resident::encoded);
        Shown { kind: version.kind(), version: version.encoded(), previous }
    }

    fn encoded_len(&self) -> usize {
        event_len(self.kind, self.version.len(), self.previous.map(<[u8]>::len))
    }

    fn encode(&self, buffer: &mut dyn BufMut) {
        wire::put_number(buffer, EVENT_TYPE, event_type(self.kind));
        wire::put_bytes(buffer, EVENT_KV, self.version);
        if let Some(previous) = self.previous {
            wire::put_bytes(buffer, EVENT_PREV_KV, previous);
        }
    }
}

/// Returns the length of an event whose versions have these lengths, in bytes.
fn event_len(kind: Kind, version: usize, previous: Option<usize>) -> usize {
    let versions = wire::field_len(version) + previous.map_or(0, wire::field_len);
    wire::number_len(event_type(kind)) + versions
}

fn event_type(kind: Kind) -> u64 {
    match kind {
        Kind::Put => 0,
        Kind::Delete => 1,
    }
}

#[cfg(test)]
mod tests {
    use etcd_api::etcdserverpb::WatchResponse;
    use mvcc::{KeyRange, Store};
    use prost::Message as _;

    use super::*;

    const HEADER: Header = Header { cluster_id: 7, member_id: 300, revision: 9, raft_term: 2 };

    fn decoded(outgoing: Outgoing) -> WatchResponse {
        WatchResponse::decode(&*outgoing.into_bytes()).unwrap()
    }

    #[test]
    fn notices_are_what_prost_reads() {
        let header = Some(HEADER.message());
        let blank = WatchResponse { header, watch_id: -1, ..WatchResponse::default() };
        let canceled = WatchResponse { canceled: true, ..blank.clone() };
        let refused =
            WatchResponse { created: true, cancel_reason: "why".into(), ..canceled.clone() };
        for (notice, wanted) in [
            (Notice::Created, WatchResponse { created: true, ..blank.clone() }),
            (Notice::Refused("why"), refused),
            (Notice::Canceled, canceled.clone()),
            (Notice::Compacted(Revision(5)), WatchResponse { compact_revision: 5, ..canceled }),
            (Notice::Progress, blank),
        ] {
            assert_eq!(decoded(Outgoing::notice(HEADER, -1, notice)), wanted, "{notice:?}");
        }
    }

    #[test]
    fn answer_that_waits_takes_later_events_and_their_header() {
        let mut store = Store::new();
        let mut outgoing = None;
        for number in 1..=3 {
            let mut transaction = store.write();
            transaction.put(b"k", &[b'0', number], None);
            transaction.commit();
            let version = &store.get(b"k").unwrap();
            let header = HEADER.at(version.mod_revision());
            let message = messages(header, &[Shown::of(version, None).unwrap()], None).remove(0);
            let Some(waiting) = &mut outgoing else {
                outgoing = Some(Outgoing::events(5, &message));
                continue;
            };
            assert!(
                !waiting.add(&message, waiting.encoded_len()),
                "events were added beyond the limit"
            );
            assert!(waiting.add(&message, 1_000), "events were not added");
        }
        let outgoing = outgoing.unwrap();
        let (events_len, response) = (outgoing.events_len(), decoded(outgoing));
        assert_eq!((response.watch_id, events_len), (5, 3));
        assert_eq!(response.header, Some(HEADER.at(Revision(4)).message()));
        let values = response.events.iter().map(|event| event.kv.as_ref().unwrap().value[1]);
        assert_eq!(values.collect::<Vec<_>>(), [1, 2, 3]);
    }

    #[test]
    fn events_are_divided_below_the_limit_and_only_the_last_part_says_that_it_is() {
        let mut store = Store::new();
        let mut transaction = store.write();
        for number in 0..10 {
            transaction.put(&[b'k', number], &[0; 100], None);
        }
        transaction.commit();
        let mut transaction = store.write();
        transaction.delete(KeyRange::Single(&[b'k', 0]));
        transaction.commit();
        let all = mvcc::EventFilter {
            keys: KeyRange::all(),
            kind: None,
            previous: mvcc::Previous::Unwanted,
        };
        let limits = mvcc::EventLimits { events_max: 99, bytes_max: usize::MAX, changes_max: 99 };
        let events = store.now().events(Revision::FIRST, &all, &limits).unwrap().events;
        let events: Vec<_> = events.into_iter().map(|event| event.version).collect();
        let shown: Vec<_> =
            events.iter().map(|version| Shown::of(version, events.first()).unwrap()).collect();
        for (divide_at, parts) in [(None, 1), (Some(100_000), 1), (Some(800), 4), (Some(1), 11)] {
            let messages = messages(HEADER, &shown, divide_at);
            assert_eq!(messages.len(), parts, "divided at {divide_at:?}");
            let mut seen = Vec::new();
            let mut first = Outgoing::events(7, &messages[0]);
            assert_eq!(
                first.add(&messages[0], 100_000),
                parts == 1,
                "only an unfragmented response can be extended"
            );
            for (number, message) in (1..).zip(&messages) {
                let outgoing = Outgoing::events(7, message);
                let response = decoded(Outgoing::events(7, message));
                assert_eq!(response.fragment, number < parts);
                assert_eq!(response.events.len(), outgoing.events_len());
                assert_eq!(response.watch_id, 7);
                assert!(outgoing.encoded_len() < 800 || divide_at != Some(800));
                seen.extend(response.events);
            }
            assert_eq!(seen.len(), 11);
            assert_eq!(seen[10].r#type, 1);
            assert_eq!(seen[9].kv.as_ref().unwrap().key, &[b'k', 9][..]);
            assert_eq!(seen[3].prev_kv.as_ref().unwrap().key, &[b'k', 0][..]);
        }
    }
}
