//! What two members tell each other about their disks and their clusters, even if each refuses the
//! other's messages.

use std::collections::{BTreeMap, BTreeSet};

use crate::identity::{Identity, KnownDisks};
use crate::recoveries::{Clock, Recovery};
use crate::rollback::Report;

/// A member's description of itself, at one moment. All of it is about one disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// Its cluster, and its ID.
    pub identity: Identity,
    /// Its disk, and those of its peers.
    pub disks: KnownDisks,
    /// The peer URLs of each member of its cluster.
    pub peer_urls: BTreeMap<u64, Vec<String>>,
    /// The members of which its cluster has recorded that they have run.
    pub started: BTreeSet<u64>,
    /// The members that its cluster has removed.
    pub removed: BTreeSet<u64>,
    /// Whether clients have stored keys, leases or users, or may have.
    pub has_data: bool,
    /// Its log, with the whole history.
    pub report: Report,
    /// The recoveries from which its cluster descends, the oldest first.
    pub recoveries: Vec<Recovery>,
    /// The [IDs](Recovery::id) of the recoveries despite which its cluster continues.
    pub overruled: Vec<u64>,
    /// Its clocks.
    pub clock: Clock,
}

/// A member without data that is about to bootstrap a cluster from its flags.
#[derive(Clone, Copy)]
pub struct Founder<'a> {
    /// The IDs that follow from its flags.
    pub identity: Identity,
    /// Returns whether a peer URL leads to it.
    pub is_own_url: &'a dyn Fn(&str) -> bool,
    /// Returns whether a peer URL leads to one of the other members that its flags name.
    pub is_url_of_peer: &'a dyn Fn(&str) -> bool,
}

/// Why a member without data must not bootstrap a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    /// Its ID was used before, with data that it does not have.
    HasRun,
    /// A cluster that has data lists its address.
    AddressListed {
        /// That cluster, and the ID of its member at this address.
        identity: Identity,
        /// The peer URL that it lists.
        url: String,
    },
    /// A member that its flags name belongs to another cluster, which has data. After a recovery,
    /// that cluster no longer lists the addresses of the lost members.
    PeerTaken {
        /// That cluster.
        cluster_id: u64,
        /// The peer URL of that member.
        url: String,
    },
}

impl Profile {
    /// Returns why the founder must not bootstrap while the member with this profile runs.
    #[must_use]
    pub fn objection_to(&self, founder: &Founder<'_>) -> Option<Objection> {
        let Identity { cluster_id, member_id } = founder.identity;
        let is_same_cluster = self.identity.cluster_id == cluster_id;
        if is_same_cluster && self.has_seen_run(member_id) {
            return Some(Objection::HasRun);
        }

        // An initial member that has never run may start at any time.
        let is_late_starter = is_same_cluster && self.peer_urls.contains_key(&member_id);
        if is_late_starter || !self.has_data {
            return None;
        }
        self.listing_of(founder).or_else(|| {
            let mut own_urls = self.peer_urls.get(&self.identity.member_id)?.iter();
            let url = own_urls.find(|url| (founder.is_url_of_peer)(url))?.clone();
            Some(Objection::PeerTaken { cluster_id: self.identity.cluster_id, url })
        })
    }

    fn listing_of(&self, founder: &Founder<'_>) -> Option<Objection> {
        self.peer_urls.iter().find_map(|(&member_id, urls)| {
            let url = urls.iter().find(|url| (founder.is_own_url)(url))?.clone();
            let identity = Identity { cluster_id: self.identity.cluster_id, member_id };
            Some(Objection::AddressListed { identity, url })
        })
    }

    fn has_seen_run(&self, member: u64) -> bool {
        self.disks.met.contains_key(&member)
            || self.started.contains(&member)
            || self.removed.contains(&member)
    }

    /// Returns whether its cluster lists the address of one of these peer URLs.
    pub(crate) fn lists_any<'u>(&self, mut urls: impl Iterator<Item = &'u String>) -> bool {
        urls.any(|url| self.peer_urls.values().flatten().any(|listed| is_same_address(listed, url)))
    }

    /// Returns whether its cluster lists this member at the address of one of these peer URLs.
    pub(crate) fn lists_member_at(&self, member: u64, urls: &[String]) -> bool {
        let mut listed = self.peer_urls.get(&member).into_iter().flatten();
        listed.any(|listed| urls.iter().any(|url| is_same_address(listed, url)))
    }
}

/// Returns whether two peer URLs have the same host and port. TLS does not change an address.
#[must_use]
pub fn is_same_address(one: &str, other: &str) -> bool {
    fn address(url: &str) -> &str {
        url.split_once("://").map_or(url, |(_, address)| address)
    }
    address(one).eq_ignore_ascii_case(address(other))
}
