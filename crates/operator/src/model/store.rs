//! What the model's members replicate besides the member list: users, following, and a size.

use etcd_api::holdfast::FollowState;

/// Size of the keys at first, in bytes.
pub(super) const STORE_BYTES: u64 = 100 << 20;

#[derive(Debug, Default)]
pub(super) struct Store {
    pub(super) bytes: u64,
    pub(super) is_auth_enabled: bool,
    pub(super) auth_revision: u64,
    /// The password of the user `root`, and whether it has the role `root`.
    pub(super) root: Option<(String, bool)>,
    /// Whether the user of the only `RaftUser` exists.
    pub(super) has_user: bool,
    pub(super) follow: FollowState,
    /// What the members say about following.
    pub(super) explanation: &'static str,
    /// Whether the log of the only member was deleted.
    pub(super) is_log_lost: bool,
    /// The page `/metrics` of the members.
    pub(super) metrics: &'static str,
}
