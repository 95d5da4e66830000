//! Flow control for what a client sends (RFC 9113 §6.9).

use crate::frame::{self, StreamId, kind};

/// The window of each stream and of the connection before any settings, in bytes.
pub(crate) const FIRST_BYTES: u32 = 65_535;

/// Released bytes are given back to the client at the latest when they are this many.
const RETURNED_BYTES: u32 = 1 << 20;

/// The window of a stream or a connection, relative to its size, which settings can change.
#[derive(Debug, Default)]
pub(crate) struct Window {
    /// What was given back to the client, less what it has sent, in bytes.
    credit: i64,
    /// What the caller has received and not released yet.
    held: u32,
    /// What the caller takes beyond the size.
    expected: u32,
}

impl Window {
    /// Counts bytes that have arrived. Returns false if they exceed a window of this size.
    pub(crate) fn take(&mut self, len: u32, size: u32) -> bool {
        if 0 < len && self.credit + i64::from(size) < len.into() {
            return false;
        }
        self.credit -= i64::from(len);
        (self.held, self.expected) = (self.held + len, self.expected.saturating_sub(len));
        true
    }

    /// Releases bytes that are held.
    pub(crate) fn release(&mut self, len: u32) {
        self.held = self.held.checked_sub(len).expect("only what has arrived is released");
    }

    /// Lets the client send this many bytes, whatever the size is.
    pub(crate) fn expect(&mut self, len: u32) {
        self.expected = len;
    }

    /// Tells the client what it may send, if that is worth a frame.
    pub(crate) fn update(&mut self, stream: StreamId, size: u32, out: &mut Vec<u8>) {
        let available = i64::from(size) + self.credit;
        let wanted = size.saturating_sub(self.held).max(self.expected);
        let Ok(more @ 1..) = u32::try_from(i64::from(wanted) - available) else { return };
        let is_much = (available / 2).min(RETURNED_BYTES.into()) < more.into();
        if 0 < wanted && (is_much || available < self.expected.into()) {
            frame::put_number(out, kind::WINDOW_UPDATE, stream, more);
            self.credit += i64::from(more);
        }
    }
}
