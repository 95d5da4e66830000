//! Encodes the headers of responses (RFC 7541 §5 and §6).
//!
//! Only the two fields of every successful gRPC call enter the client's table. All others are
//! spelled out.

use super::table::FIRST_DYNAMIC;
use super::{TABLE_BYTES, field_size};

/// The fields that enter the client's table.
const COMMON: [(&[u8], &[u8]); 2] =
    [(b"content-type", b"application/grpc"), (b"grpc-status", b"0")];

/// The index of `:status: 200` in the static table.
const STATUS_OK: usize = 8;

/// The state of the headers that the server sends.
#[derive(Debug)]
pub(crate) struct Encoder {
    /// The ranks in [`COMMON`] of the fields in the client's table, the newest first.
    indexed: Vec<usize>,
    /// The size of the client's table, in bytes. It never grows.
    table_bytes: usize,
    /// Whether the next block must announce that size.
    has_shrunk: bool,
}

impl Encoder {
    pub(crate) fn new() -> Encoder {
        Encoder { indexed: Vec::new(), table_bytes: TABLE_BYTES, has_shrunk: false }
    }

    /// Takes the client's limit for its table.
    pub(crate) fn limit(&mut self, table_bytes: usize) {
        if table_bytes < self.table_bytes {
            (self.table_bytes, self.has_shrunk) = (table_bytes, true);
        }
    }

    /// Appends a block with these fields.
    pub(crate) fn encode<'f>(
        &mut self,
        fields: impl IntoIterator<Item = (&'f [u8], &'f [u8])>,
        out: &mut Vec<u8>,
    ) {
        if std::mem::take(&mut self.has_shrunk) {
            put_integer(out, 0x20, 5, self.table_bytes);
        }
        let needed: usize = COMMON.iter().map(|(name, value)| field_size(name, value)).sum();
        for field in fields {
            let rank = COMMON.iter().position(|common| *common == field);
            match rank.filter(|_| needed <= self.table_bytes) {
                Some(rank) => self.put_common(rank, out),
                None if field == (b":status", b"200") => put_integer(out, 0x80, 7, STATUS_OK),
                None => put_literal(out, 0, field),
            }
        }
    }

    fn put_common(&mut self, rank: usize, out: &mut Vec<u8>) {
        match self.indexed.iter().position(|indexed| *indexed == rank) {
            Some(age) => put_integer(out, 0x80, 7, FIRST_DYNAMIC + age),
            None => {
                put_literal(out, 0x40, COMMON[rank]);
                self.indexed.insert(0, rank);
            }
        }
    }
}

fn put_literal(out: &mut Vec<u8>, kind: u8, (name, value): (&[u8], &[u8])) {
    out.push(kind);
    for text in [name, value] {
        put_integer(out, 0, 7, text.len());
        out.extend_from_slice(text);
    }
}

/// Appends an integer that begins in the low `bits` of a byte whose other bits are `kind`.
fn put_integer(out: &mut Vec<u8>, kind: u8, bits: u32, number: usize) {
    let low = |number: usize| number.to_le_bytes()[0] & 0x7f;
    let full = (1 << bits) - 1;
    out.push(kind | low(number.min(full)));
    let Some(mut rest) = number.checked_sub(full) else { return };
    while 0x80 <= rest {
        out.push(0x80 | low(rest));
        rest >>= 7;
    }
    out.push(low(rest));
}
