//! Connections made by peers, used to send messages while this member cannot connect to them.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use replica::PeerMessage;

use super::outbox::{Outbox, Posted};

/// The latest connection of each peer on which the peer also accepts messages.
#[derive(Debug, Default)]
pub(crate) struct ReverseConnections {
    by_peer: Mutex<HashMap<u64, ReverseConnection>>,
}

#[derive(Debug)]
struct ReverseConnection {
    outbox: Arc<Outbox>,
    /// Whether messages were sent on it, which may be lost when it breaks.
    is_used: bool,
}

impl ReverseConnections {
    /// Records that the peer accepts messages on this connection.
    pub(crate) fn open(&self, peer: u64, outbox: Arc<Outbox>) {
        self.by_peer.lock().insert(peer, ReverseConnection { outbox, is_used: false });
    }

    /// Removes a connection that has ended. Returns whether messages may have been lost.
    pub(crate) fn close(&self, peer: u64, outbox: &Arc<Outbox>) -> bool {
        let mut by_peer = self.by_peer.lock();
        let is_current =
            by_peer.get(&peer).is_some_and(|current| Arc::ptr_eq(&current.outbox, outbox));
        is_current && by_peer.remove(&peer).is_some_and(|ended| ended.is_used)
    }

    /// Returns whether the peer accepts messages on a connection that it made.
    pub(crate) fn is_open(&self, peer: u64) -> bool {
        self.by_peer.lock().get(&peer).is_some_and(|current| current.outbox.is_connected())
    }

    /// Sends a message, as far as that is possible without waiting.
    pub(crate) fn post(&self, peer: u64, message: &PeerMessage) -> Posted {
        let Some(outbox) = self.outbox(peer) else { return Posted::Dropped };
        let posted = outbox.post(message);
        outbox.flush();
        posted
    }

    /// Sends bytes that are already framed.
    pub(crate) fn post_frame(&self, peer: u64, put: impl FnOnce(&mut Vec<u8>)) {
        if let Some(outbox) = self.outbox(peer) {
            outbox.post_frame(put);
            outbox.flush();
        }
    }

    fn outbox(&self, peer: u64) -> Option<Arc<Outbox>> {
        let mut by_peer = self.by_peer.lock();
        let current = by_peer.get_mut(&peer)?;
        current.is_used = true;
        Some(current.outbox.clone())
    }
}
