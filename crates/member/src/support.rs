//! What all members support.
//!
//! Each peer announces its [`Level`] when it connects. The leader records the lowest one in the
//! cluster's version, as in `3.7.0+4`, so that it is known while members are down. A member that is
//! added later must have that level too. The leader lowers the record when an older member
//! connects. A cluster with a member of 0.1.0 has no record.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use replica::Published;
use tokio::time::{Instant, sleep};
use versions::{Capability, Level};

/// The version of etcd that members of this release announce.
const ETCD_VERSION: &str = "3.7.0";

/// How long a request waits for peers to say what they support.
const SUPPORT_TIMEOUT: Duration = Duration::from_secs(3);
const SUPPORT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns whether `is_supported` holds, after peers that have just started had time to connect.
pub(crate) async fn await_support(is_supported: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + SUPPORT_TIMEOUT;
    while !is_supported() {
        if deadline <= Instant::now() {
            return false;
        }
        sleep(SUPPORT_POLL_INTERVAL).await;
    }
    true
}

/// The level of each peer that has called since this member started.
#[derive(Debug, Default)]
pub(crate) struct PeerLevels {
    by_peer: Mutex<BTreeMap<u64, Level>>,
}

impl PeerLevels {
    pub(crate) fn set(&self, peer: u64, level: Level) {
        self.by_peer.lock().insert(peer, level);
    }

    /// Returns whether a peer has announced a capability.
    pub(crate) fn supports(&self, peer: u64, capability: Capability) -> bool {
        self.by_peer.lock().get(&peer).is_some_and(|level| level.supports(capability))
    }

    /// Returns the lowest level of all members. For those that have not called, the replicated
    /// state decides.
    pub(crate) fn lowest(&self, me: u64, published: &Published) -> Level {
        let recorded = published.cluster_version.split_once('+');
        let recorded = Level(recorded.and_then(|(_, level)| level.parse().ok()).unwrap_or(0));
        let by_peer = self.by_peer.lock();
        let members = published.membership.members();
        let peers = members.iter().filter(|member| member.0 != me);
        let levels = peers.map(|peer| by_peer.get(&peer.0).copied().unwrap_or(recorded));
        let lowest = levels.fold(Level::CURRENT, Level::min);
        let uses_users = !published.auth.is_new() || published.follow.is_active();
        if uses_users { lowest.max(Capability::Users.level()) } else { lowest }
    }

    /// Returns the version that the cluster should have.
    pub(crate) fn cluster_version(&self, me: u64, published: &Published) -> String {
        let level = self.lowest(me, published);
        match level.supports(Capability::Reports) {
            true => format!("{ETCD_VERSION}+{}", level.0),
            false => ETCD_VERSION.to_owned(),
        }
    }
}
