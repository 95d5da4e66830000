//! What all members support.
//!
//! Each peer says what it supports when it connects. Once all support this release, the leader
//! records that in the cluster's version, as in `3.7.0+4`. So it is known while members are down,
//! and a member that is added later must support it too. A leader of 0.1.0 removes the record, and
//! so does any leader when a member of 0.1.0 connects.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use replica::Published;
use tokio::time::{Instant, sleep};

/// The version of etcd that members of this release announce.
const ETCD_VERSION: &str = "3.7.0";

/// How long a request waits for peers to say what they support.
const SUPPORT_TIMEOUT: Duration = Duration::from_secs(3);
const SUPPORT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A feature that needs all members to support it. A member that supports one supports all that
/// are listed before it. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// What every version supports.
    Base = 0,
    /// Transactions that are nested deeper than the first log format allows.
    DeepTransactions = 1,
    /// Commands about users, roles and following another cluster.
    Users = 2,
    /// The command that gives the history an ID, and snapshots with it.
    Histories = 3,
    /// Reports between peers, replacing the secret for tokens, following changes of users, and
    /// sending segments.
    Reports = 4,
}

/// Returns whether a feature is supported, after peers that have just started had time to connect.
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

/// The newest feature of each peer that has called since this member started.
#[derive(Debug, Default)]
pub(crate) struct Features {
    by_peer: Mutex<BTreeMap<u64, Feature>>,
}

impl Features {
    pub(crate) fn set(&self, peer: u64, feature: Feature) {
        self.by_peer.lock().insert(peer, feature);
    }

    /// Returns whether a peer has said that it supports a feature.
    pub(crate) fn supports(&self, peer: u64, feature: Feature) -> bool {
        self.by_peer.lock().get(&peer).is_some_and(|supported| feature <= *supported)
    }

    /// Returns whether all members but `me` support a feature. For those that have not called, the
    /// replicated state decides.
    pub(crate) fn all_support(&self, me: u64, published: &Published, feature: Feature) -> bool {
        let recorded = published.cluster_version.split_once('+');
        let recorded = recorded.and_then(|(_, level)| level.parse::<u8>().ok()).unwrap_or(0);
        let uses_users = !published.auth.is_new() || published.follow.is_active();
        let is_used = feature <= Feature::Users && uses_users;
        let by_peer = self.by_peer.lock();
        published.membership.members().iter().all(|member| match by_peer.get(&member.0) {
            _ if member.0 == me || is_used => true,
            Some(supported) => feature <= *supported,
            None => feature as u8 <= recorded,
        })
    }

    /// Returns the version that the cluster should have.
    pub(crate) fn cluster_version(&self, me: u64, published: &Published) -> String {
        match self.all_support(me, published, Feature::Reports) {
            true => format!("{ETCD_VERSION}+{}", Feature::Reports as u8),
            false => ETCD_VERSION.to_owned(),
        }
    }
}
