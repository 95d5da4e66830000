//! The compression of headers (RFC 7541).

mod decoder;
mod encoder;
mod huffman;
mod table;

pub(crate) use decoder::Decoder;
pub(crate) use encoder::Encoder;

/// The size of the dynamic table before any settings, in bytes. The server allows no larger one.
const TABLE_BYTES: usize = 4096;

/// Returns the size of a field, as tables and limits count it.
pub(crate) fn field_size(name: &[u8], value: &[u8]) -> usize {
    name.len() + value.len() + 32
}
