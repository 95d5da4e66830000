//! Bootstrapping a new cluster together with other members.

use std::collections::BTreeMap;

use settings::{Config, InitialCluster, Url, joined};
use store::MemberAttributes;

use super::peer_urls::{Resolve, same_urls};
use super::{BootstrapError, cluster_id, member_id};

/// A new cluster. All initial members compute the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Founding {
    /// ID of the cluster.
    pub(crate) cluster_id: u64,
    /// ID of this member.
    pub(crate) member_id: u64,
    /// All members, with their names and peer URLs.
    pub(crate) members: BTreeMap<u64, MemberAttributes>,
}

/// The initial members of a new cluster, from the view of one of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Founders {
    /// Name of this member.
    pub(crate) name: String,
    /// All initial members.
    pub(crate) initial: InitialCluster,
    /// Peer URLs that this member advertises.
    pub(crate) advertised: Vec<Url>,
    /// Token that is hashed into the members' IDs.
    pub(crate) token: String,
}

/// Computes the new cluster from the settings.
///
/// # Errors
///
/// If the initial cluster does not contain this member, has other URLs for it than it advertises,
/// or contains a URL twice.
pub(crate) fn founding(config: &Config, resolve: Resolve<'_>) -> Result<Founding, BootstrapError> {
    let founders = Founders {
        name: config.name.clone(),
        initial: config.cluster.initial.clone(),
        advertised: config.urls.advertise_peer.clone(),
        token: config.cluster.token.clone(),
    };
    founding_of(&founders, resolve)
}

/// Computes the new cluster from its initial members.
///
/// # Errors
///
/// As for [`founding`].
pub(crate) fn founding_of(
    founders: &Founders,
    resolve: Resolve<'_>,
) -> Result<Founding, BootstrapError> {
    let Founders { name, initial, advertised, token } = founders;
    let own = own_urls(initial, name)?;
    if !same_urls(own, advertised, resolve) {
        return Err(BootstrapError::AdvertisedElsewhere {
            initial: joined(own),
            advertised: joined(advertised),
        });
    }
    check_duplicates(initial)?;
    Ok(Founding::new(initial, token, member_id(own, token)))
}

impl Founding {
    /// Creates the description of a new cluster. `member_id` must be one of its members.
    pub(crate) fn new(initial: &InitialCluster, token: &str, member_id: u64) -> Founding {
        let members: BTreeMap<u64, MemberAttributes> = initial
            .members()
            .map(|(name, urls)| {
                let attributes = MemberAttributes {
                    name: name.to_owned(),
                    peer_urls: urls.iter().map(Url::to_string).collect(),
                    ..MemberAttributes::default()
                };
                (super::member_id(urls, token), attributes)
            })
            .collect();
        assert!(members.contains_key(&member_id), "{member_id:x} is not among {initial}");
        Founding { cluster_id: cluster_id(members.keys().copied()), member_id, members }
    }
}

/// Returns the URLs that the initial cluster has for this member.
pub(super) fn own_urls<'a>(
    initial: &'a InitialCluster,
    name: &str,
) -> Result<&'a [Url], BootstrapError> {
    initial.peer_urls(name).ok_or_else(|| BootstrapError::NameMissing {
        name: name.to_owned(),
        initial: initial.to_string(),
    })
}

/// Returns an error if the initial cluster contains a URL twice.
pub(super) fn check_duplicates(initial: &InitialCluster) -> Result<(), BootstrapError> {
    match initial.duplicate() {
        Some(url) => {
            Err(BootstrapError::DuplicateUrl { initial: initial.to_string(), url: url.to_string() })
        }
        None => Ok(()),
    }
}
