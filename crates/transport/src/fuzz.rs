//! The parsers of this crate, for the fuzz targets in `tests/fuzz`, which can call only public
//! functions.

use crate::authority::Rewriter;
use crate::socket::OPENING_BYTES_MAX;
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

/// Reads bytes as the frames of HTTP/2, and as a compressed message. The first byte selects how
/// they are split.
///
/// # Panics
///
/// If the frames depend on how they are split, or a message exceeds its limit.
pub fn read_as_frames(data: &[u8]) {
    let Some((chunk, frames)) = data.split_first() else { return };
    let [whole, split] = [usize::MAX, usize::from(*chunk) + 1].map(|len| {
        let mut rewriter = Rewriter::new();
        rewriter.feed(&[0; OPENING_BYTES_MAX]);
        frames.chunks(len).for_each(|bytes| rewriter.feed(bytes));
        rewriter.output
    });
    assert_eq!(whole, split, "the frames depend on how they arrive");
    let expanded = gzip::expand(frames, 1000).map_or(0, |message| message.len());
    assert!(expanded <= 1005, "a message was expanded to {expanded} bytes");
}
