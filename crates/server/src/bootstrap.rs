//! The initial members of a cluster, and the identity of this one.
//!
//! IDs are computed like in etcd, so that the same flags give the same IDs: a member's ID from its
//! peer URLs and the cluster's token, the cluster's ID from those of its initial members. This
//! module opens no connections: callers pass the members of an existing cluster, and a function
//! that resolves host names.

mod existing;
mod founding;
mod ids;
mod peer_urls;

pub(crate) use existing::{JoiningIds, RemoteCluster, RemoteMember, admission, find_by_peer_urls};
pub(crate) use founding::{Founders, Founding, founding, founding_of};
pub(crate) use ids::{
    cluster_id, hash_with_flags, member_id, recovered_cluster_id, restored_cluster_id,
    restored_hash,
};
pub(crate) use peer_urls::{leads_to, resolve};

/// Minimum number of revisions that a restored or recovered cluster skips, which exceeds what
/// clients may have seen of the old one. Also the default of `--bump-revision`.
pub(crate) const REVISIONS_SKIPPED_MIN: u64 = 1_000_000_000;

/// Why a member without data cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BootstrapError {
    /// The initial cluster does not contain this member.
    #[error(
        "couldn't find local name {name:?} in the initial cluster configuration ({initial}): set \
         --name to one of its names, or add this member to --initial-cluster"
    )]
    NameMissing {
        /// Name of the member.
        name: String,
        /// The initial cluster.
        initial: String,
    },
    /// The initial cluster has other URLs for this member than the member advertises.
    #[error(
        "--initial-cluster has {initial} for this member, but --initial-advertise-peer-urls has \
         {advertised}: both must have the same addresses"
    )]
    AdvertisedElsewhere {
        /// URLs in the initial cluster.
        initial: String,
        /// Advertised URLs.
        advertised: String,
    },
    /// A URL occurs twice in the initial cluster.
    #[error("initial cluster {initial} has duplicate url {url}")]
    DuplicateUrl {
        /// The initial cluster.
        initial: String,
        /// The URL.
        url: String,
    },
    /// The existing cluster has more or fewer members than the initial cluster.
    #[error(
        "member count is unequal: --initial-cluster has {local}, but the cluster has {remote}; add \
         this member to the cluster before it starts, and list all members in --initial-cluster"
    )]
    CountUnequal {
        /// Number of members in the initial cluster.
        local: usize,
        /// Number of members in the existing cluster.
        remote: usize,
    },
    /// The initial cluster does not have the URLs of an existing member.
    #[error(
        "PeerURLs: no match found for existing member {member:x} at {urls}; --initial-cluster has \
         {initial}"
    )]
    MemberUnmatched {
        /// ID of the member.
        member: u64,
        /// Peer URLs of the member.
        urls: String,
        /// The initial cluster.
        initial: String,
    },
    /// The cluster has more learners than this member allows.
    #[error("the cluster has {learners} learners, but --max-learners is {learners_max}")]
    TooManyLearners {
        /// Number of learners.
        learners: usize,
        /// Maximum number of learners.
        learners_max: usize,
    },
}

#[cfg(test)]
mod tests;
