//! Flow control for what a client sends (RFC 9113 §6.9).

use crate::frame::{self, StreamId, kind};

/// The window of each stream and of the connection before any settings, in bytes.
pub(crate) const FIRST_BYTES: u32 = 65_535;

/// Released bytes are given back to the client at the latest when they are this many.
const RETURNED_BYTES: u32 = 1 << 20;

/// The window of a stream or a connection. Each of its bytes is available, held or released.
#[derive(Debug)]
pub(crate) struct Window {
    /// What the client may still send, in bytes.
    available: u32,
    /// What the caller has received and not released yet.
    held: u32,
    /// What the caller has released and the client does not know of yet.
    released: u32,
}

impl Window {
    pub(crate) fn new(bytes: u32) -> Window {
        Window { available: bytes, held: 0, released: 0 }
    }

    pub(crate) fn held(&self) -> u32 {
        self.held
    }

    /// Counts bytes that have arrived. Returns false if they exceed the window.
    pub(crate) fn take(&mut self, len: u32) -> bool {
        let Some(left) = self.available.checked_sub(len) else { return false };
        (self.available, self.held) = (left, self.held + len);
        true
    }

    /// Releases bytes that are held.
    pub(crate) fn release(&mut self, len: u32) {
        self.held = self.held.checked_sub(len).expect("only what has arrived is released");
        self.released += len;
    }

    /// Gives the released bytes back to the client, if that is worth a frame.
    pub(crate) fn update(&mut self, stream: StreamId, out: &mut Vec<u8>) {
        if (self.available / 2).min(RETURNED_BYTES) < self.released {
            frame::put_number(out, kind::WINDOW_UPDATE, stream, self.released);
            self.available += std::mem::take(&mut self.released);
        }
    }
}
