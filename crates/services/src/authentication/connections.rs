//! Connections that log in with a certificate.
//!
//! A client shows its certificate only in the handshake. When the user in it is deleted, the client
//! may already have a new certificate, so it is asked to connect again before it is denied.

use std::sync::{Arc, Weak};

use etcd_api::Refusal;
use parking_lot::Mutex;
use store::Auth;
use transport::Peer;

#[derive(Default)]
pub(super) struct Connections(Mutex<Known>);

#[derive(Default)]
struct Known {
    peers: Vec<(Weak<Peer>, Box<str>)>,
    /// The auth revision at which all their users existed.
    checked: u64,
}

impl Connections {
    /// Checks a call whose certificate has this name.
    pub(super) fn check(&self, auth: &Auth, peer: &Arc<Peer>, name: &str) -> Result<(), Refusal> {
        match (auth.user(name).is_some(), peer.had_user()) {
            (true, false) => {
                peer.record_user();
                let Known { peers, .. } = &mut *self.0.lock();
                if peers.len() == peers.capacity() {
                    peers.retain(|(peer, _)| peer.strong_count() > 0);
                    peers.reserve(peers.len());
                }
                peers.push((Arc::downgrade(peer), name.into()));
                Ok(())
            }
            (false, true) => {
                peer.ask_to_reconnect();
                Err(Refusal::NoConnection)
            }
            (true, true) | (false, false) => Ok(()),
        }
    }

    /// Closes the connections of deleted users ahead of their next call, which not every client
    /// would repeat.
    pub(super) fn close_outdated(&self, auth: &Auth) {
        let Known { peers, checked } = &mut *self.0.lock();
        if std::mem::replace(checked, auth.revision()) != auth.revision() {
            let outdated = peers.extract_if(.., |(_, name)| auth.user(name).is_none());
            outdated.filter_map(|(peer, _)| peer.upgrade()).for_each(|it| it.ask_to_reconnect());
        }
    }
}
