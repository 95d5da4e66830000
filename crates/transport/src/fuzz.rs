//! The parsers of this crate, for the fuzz targets in `tests/fuzz`, which can call only public
//! functions.

use crate::{gateway, gzip};

/// Converts JSON to a request, and that back to JSON. The first byte selects the method. Returns
/// whether the JSON is accepted.
///
/// # Panics
///
/// If an accepted request changes when it is converted again.
pub fn read_as_json(data: &[u8]) -> bool {
    data.split_first().is_some_and(|(method, text)| gateway::convert_twice(*method, text))
}

/// Reads bytes as a compressed message.
///
/// # Panics
///
/// If the message exceeds its limit.
pub fn read_as_compressed(data: &[u8]) {
    let expanded = gzip::expand(data, 1000).map_or(0, |message| message.len());
    assert!(expanded <= 1005, "a message was expanded to {expanded} bytes");
}
