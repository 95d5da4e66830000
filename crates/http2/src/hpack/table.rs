//! The static and the dynamic table of a decoder (RFC 7541 §2.3 and §4).

use std::collections::VecDeque;

use super::{TABLE_BYTES, field_size};

/// The fields with the indexes from 1 on.
const STATIC: [(&str, &str); 61] = [
    (":authority", ""),
    (":method", "GET"),
    (":method", "POST"),
    (":path", "/"),
    (":path", "/index.html"),
    (":scheme", "http"),
    (":scheme", "https"),
    (":status", "200"),
    (":status", "204"),
    (":status", "206"),
    (":status", "304"),
    (":status", "400"),
    (":status", "404"),
    (":status", "500"),
    ("accept-charset", ""),
    ("accept-encoding", "gzip, deflate"),
    ("accept-language", ""),
    ("accept-ranges", ""),
    ("accept", ""),
    ("access-control-allow-origin", ""),
    ("age", ""),
    ("allow", ""),
    ("authorization", ""),
    ("cache-control", ""),
    ("content-disposition", ""),
    ("content-encoding", ""),
    ("content-language", ""),
    ("content-length", ""),
    ("content-location", ""),
    ("content-range", ""),
    ("content-type", ""),
    ("cookie", ""),
    ("date", ""),
    ("etag", ""),
    ("expect", ""),
    ("expires", ""),
    ("from", ""),
    ("host", ""),
    ("if-match", ""),
    ("if-modified-since", ""),
    ("if-none-match", ""),
    ("if-range", ""),
    ("if-unmodified-since", ""),
    ("last-modified", ""),
    ("link", ""),
    ("location", ""),
    ("max-forwards", ""),
    ("proxy-authenticate", ""),
    ("proxy-authorization", ""),
    ("range", ""),
    ("referer", ""),
    ("refresh", ""),
    ("retry-after", ""),
    ("server", ""),
    ("set-cookie", ""),
    ("strict-transport-security", ""),
    ("transfer-encoding", ""),
    ("user-agent", ""),
    ("vary", ""),
    ("via", ""),
    ("www-authenticate", ""),
];

/// The index of the newest field of a dynamic table.
pub(super) const FIRST_DYNAMIC: usize = STATIC.len() + 1;

/// The fields that a client can name by their index.
#[derive(Debug)]
pub(super) struct Table {
    /// The newest first.
    entries: VecDeque<Entry>,
    size: usize,
    size_max: usize,
}

/// A field of the dynamic table.
#[derive(Debug)]
pub(super) struct Entry {
    /// Name and value.
    bytes: Box<[u8]>,
    name_len: usize,
}

impl Entry {
    pub(super) fn new(name: &[u8], value: &[u8]) -> Entry {
        Entry { bytes: [name, value].concat().into(), name_len: name.len() }
    }

    fn field(&self) -> (&[u8], &[u8]) {
        self.bytes.split_at(self.name_len)
    }

    fn size(&self) -> usize {
        field_size(&self.bytes, &[])
    }
}

impl Table {
    pub(super) fn new() -> Table {
        Table { entries: VecDeque::new(), size: 0, size_max: TABLE_BYTES }
    }

    /// Returns the name and the value with an index.
    pub(super) fn get(&self, index: usize) -> Option<(&[u8], &[u8])> {
        if let Some(age) = index.checked_sub(FIRST_DYNAMIC) {
            return self.entries.get(age).map(Entry::field);
        }
        let (name, value) = STATIC[index.checked_sub(1)?];
        Some((name.as_bytes(), value.as_bytes()))
    }

    /// Adds a field. One that is too large for the table empties it.
    pub(super) fn insert(&mut self, entry: Entry) {
        self.size += entry.size();
        self.entries.push_front(entry);
        self.resize(self.size_max);
    }

    /// Sets the limit, and evicts the oldest fields that exceed it.
    pub(super) fn resize(&mut self, size_max: usize) {
        self.size_max = size_max;
        while size_max < self.size
            && let Some(oldest) = self.entries.pop_back()
        {
            self.size -= oldest.size();
        }
    }
}
