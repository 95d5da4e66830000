//! Encodes and decodes the few messages of etcd's API that are needed.
//!
//! They are encoded by hand because a request is prepared once and sent a million times, with only
//! the digits of its key changed.

/// Size of the prefix of a gRPC message: a compression flag and the length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// Maximum size of a field's tag and its number or length.
const FIELD_HEAD_BYTES_MAX: usize = 15;
/// A message grows by this much more than it needs, so that short fields need no allocation.
const SPARE_BYTES: usize = 256;

/// A protobuf message that is being built.
#[derive(Default)]
pub(crate) struct Message(Vec<u8>);

impl Message {
    /// Adds a field of bytes, unless it is empty.
    pub(crate) fn bytes(self, field: u32, value: &[u8]) -> Message {
        if value.is_empty() { self } else { self.with_length(field, value) }
    }

    /// Adds a field that is a message.
    pub(crate) fn message(self, field: u32, Message(value): Message) -> Message {
        self.with_length(field, &value)
    }

    fn with_length(mut self, field: u32, value: &[u8]) -> Message {
        self.make_room(value.len());
        self.put_varint(u64::from(field) << 3 | 2);
        self.put_varint(value.len() as u64);
        self.0.extend_from_slice(value);
        self
    }

    /// Adds a field that is a number, an enum or a bool, unless it is zero.
    pub(crate) fn number(mut self, field: u32, value: u64) -> Message {
        if value != 0 {
            self.make_room(0);
            self.put_varint(u64::from(field) << 3);
            self.put_varint(value);
        }
        self
    }

    /// Makes room for a field with this many bytes after its length.
    fn make_room(&mut self, bytes: usize) {
        if self.0.capacity() - self.0.len() < FIELD_HEAD_BYTES_MAX + bytes {
            self.0.reserve(SPARE_BYTES + bytes);
        }
    }

    fn put_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.0.push(number.to_le_bytes()[0]);
    }

    /// Returns the body of a gRPC call with this message.
    pub(crate) fn into_body(self) -> Vec<u8> {
        let length = u32::try_from(self.0.len()).expect("requests are small");
        let mut body = Vec::with_capacity(PREFIX_BYTES + self.0.len());
        body.push(0);
        body.extend_from_slice(&crate::frame::split(length));
        body.extend(self.0);
        body
    }
}

/// Creates a `PutRequest`.
pub(crate) fn put(key: &[u8], value: &[u8]) -> Message {
    Message::default().bytes(1, key).bytes(2, value)
}

/// Options of a range.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RangeOptions {
    /// Maximum number of keys; 0 for no limit.
    pub(crate) limit: u64,
    pub(crate) count_only: bool,
    pub(crate) serializable: bool,
}

/// Creates a `RangeRequest`. With an empty `end`, it is for a single key.
pub(crate) fn range(key: &[u8], end: &[u8], options: RangeOptions) -> Message {
    Message::default()
        .bytes(1, key)
        .bytes(2, end)
        .number(3, options.limit)
        .number(7, u64::from(options.serializable))
        .number(9, u64::from(options.count_only))
}

/// Creates a `TxnRequest` with one put and no comparisons.
pub(crate) fn txn_put(key: &[u8], value: &[u8]) -> Message {
    let operation = Message::default().message(2, put(key, value));
    Message::default().message(2, operation)
}

/// Creates a `CompactionRequest`.
pub(crate) fn compact(revision: u64) -> Message {
    Message::default().number(1, revision)
}

/// Creates a `WatchRequest` that watches `key`.
pub(crate) fn watch(key: &[u8]) -> Message {
    Message::default().message(1, Message::default().bytes(1, key))
}

/// Returns the end of the range of all keys with a prefix of ASCII text.
pub(crate) fn prefix_end(prefix: &str) -> Vec<u8> {
    [prefix.as_bytes(), &[0xff]].concat()
}

/// Creates a `WatchRequest` for all keys with a prefix, with or without their previous values.
pub(crate) fn watch_prefix(prefix: &str, previous: bool) -> Message {
    let create = Message::default().bytes(1, prefix.as_bytes()).bytes(2, &prefix_end(prefix));
    Message::default().message(1, create.number(6, u64::from(previous)))
}

/// Creates the `TxnRequest` with which Kubernetes updates an object: it writes the key if that was
/// last changed at `revision`, and reads it otherwise. With the revision 0, it creates the key.
pub(crate) fn update(key: &[u8], value: &[u8], revision: u64) -> Message {
    if_unchanged(txn_put(key, value), key, revision)
}

/// Creates the `TxnRequest` with which Kubernetes deletes an object, under the same condition.
pub(crate) fn delete(key: &[u8], revision: u64) -> Message {
    let operation = Message::default().message(3, Message::default().bytes(1, key));
    if_unchanged(Message::default().message(2, operation), key, revision)
}

fn if_unchanged(txn: Message, key: &[u8], revision: u64) -> Message {
    const MOD_REVISION: u64 = 2;
    let compare = Message::default().number(2, MOD_REVISION).bytes(3, key).number(6, revision);
    let read = Message::default().message(1, range(key, &[], RangeOptions::default()));
    txn.message(1, compare).message(3, read)
}

/// Decodes the revision of a transaction from its answer. `None` if its comparison failed.
pub(crate) fn read_update(body: &[u8]) -> Option<u64> {
    let mut fields = fields(body.get(PREFIX_BYTES..)?);
    fields.find(|field| matches!(field, (2, Value::Number(1))))?;
    // All answers have the same header.
    Some(read_status(body)?.revision)
}

/// Counts of what watches have received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watched {
    pub(crate) created: u64,
    pub(crate) events: u64,
}

impl Watched {
    /// Counts the complete `WatchResponse` messages at the start of `body`, and returns their size.
    pub(crate) fn count(&mut self, body: &[u8]) -> usize {
        let mut rest = body;
        while let Some((prefix, after)) = rest.split_at_checked(PREFIX_BYTES)
            && let Some((message, after)) =
                after.split_at_checked(crate::frame::number(&prefix[1..]) as usize)
        {
            for (field, _) in fields(message) {
                self.created += u64::from(field == 3);
                self.events += u64::from(field == 11);
            }
            rest = after;
        }
        body.len() - rest.len()
    }
}

/// Fields of a `StatusResponse`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Status {
    pub(crate) member: u64,
    pub(crate) revision: u64,
    pub(crate) leader: u64,
    pub(crate) version: String,
}

/// Decodes the body of an answer to a status request.
pub(crate) fn read_status(body: &[u8]) -> Option<Status> {
    let mut status = Status::default();
    for (field, value) in fields(body.get(PREFIX_BYTES..)?) {
        match (field, value) {
            (1, Value::Bytes(header)) => {
                for (field, value) in fields(header) {
                    match (field, value) {
                        (2, Value::Number(member)) => status.member = member,
                        (3, Value::Number(revision)) => status.revision = revision,
                        _ => {}
                    }
                }
            }
            (2, Value::Bytes(version)) => {
                status.version = String::from_utf8_lossy(version).into_owned();
            }
            (4, Value::Number(leader)) => status.leader = leader,
            _ => {}
        }
    }
    Some(status)
}

/// Decodes the number of keys from the body of an answer to a range.
pub(crate) fn read_count(body: &[u8]) -> Option<u64> {
    let mut count = 0;
    for (field, value) in fields(body.get(PREFIX_BYTES..)?) {
        if let (4, Value::Number(number)) = (field, value) {
            count = number;
        }
    }
    Some(count)
}

/// Value of a field, by its wire type.
enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

/// Returns the fields of a message, up to the end or the first invalid one.
fn fields(mut bytes: &[u8]) -> impl Iterator<Item = (u64, Value<'_>)> {
    std::iter::from_fn(move || {
        let tag = take_varint(&mut bytes)?;
        let value = match tag & 7 {
            0 => Value::Number(take_varint(&mut bytes)?),
            2 => {
                let length = usize::try_from(take_varint(&mut bytes)?).ok()?;
                let (value, rest) = bytes.split_at_checked(length)?;
                bytes = rest;
                Value::Bytes(value)
            }
            _ => return None,
        };
        Some((tag >> 3, value))
    })
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_count_when_their_message_is_complete() {
        let body = Message::default().bytes(11, b"a").bytes(11, b"b").into_body().repeat(2);
        let mut watched = Watched::default();
        assert_eq!(watched.count(&body[..body.len() - 1]), body.len() / 2);
        assert_eq!(watched, Watched { created: 0, events: 2 });
    }

    #[test]
    fn update_has_a_revision_only_if_it_succeeded() {
        let answer = || Message::default().message(1, Message::default().number(3, 7));
        assert_eq!(read_update(&answer().number(2, 1).into_body()), Some(7));
        assert_eq!(read_update(&answer().into_body()), None);
    }

    #[test]
    fn put_is_two_fields_behind_its_length() {
        let body = put(b"k", b"value").into_body();
        assert_eq!(body, b"\x00\x00\x00\x00\x0a\x0a\x01k\x12\x05value");
    }

    #[test]
    fn range_leaves_out_what_is_not_asked_for() {
        let options = RangeOptions { limit: 300, count_only: true, serializable: true };
        let body = range(b"a", b"b", options).into_body();
        assert_eq!(body[PREFIX_BYTES..], *b"\x0a\x01a\x12\x01b\x18\xac\x02\x38\x01\x48\x01");
        let body = range(b"a", b"", RangeOptions::default()).into_body();
        assert_eq!(body[PREFIX_BYTES..], *b"\x0a\x01a");
    }

    #[test]
    fn count_is_read_behind_the_header() {
        let header = Message::default().number(3, 300);
        let body = Message::default().message(1, header).number(4, 1_000_000).into_body();
        assert_eq!(read_count(&body), Some(1_000_000));
    }

    #[test]
    fn status_is_read_past_fields_that_do_not_matter() {
        let header = Message::default().number(1, 9).number(2, u64::MAX).number(3, 300);
        let body = Message::default()
            .message(1, header)
            .bytes(2, b"3.7.1")
            .number(3, 20)
            .number(4, 7)
            .number(5, 70)
            .into_body();
        let status = read_status(&body).unwrap();
        let expected =
            Status { member: u64::MAX, revision: 300, leader: 7, version: "3.7.1".to_owned() };
        assert_eq!(status, expected);
    }
}
