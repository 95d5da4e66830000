//! Joining an existing cluster to which this member was added.

use settings::{Config, Url};

use super::BootstrapError;
use super::founding::{check_duplicates, own_urls};
use super::peer_urls::{Resolve, same_urls};

/// An existing cluster, as described by one of its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RemoteCluster {
    /// ID of the cluster.
    pub(crate) cluster_id: u64,
    /// Members of the cluster.
    pub(crate) members: Vec<RemoteMember>,
}

/// A member of an existing cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RemoteMember {
    /// ID of the member.
    pub(crate) id: u64,
    /// Name of the member; empty if it has never started.
    pub(crate) name: String,
    /// Peer URLs. They are not parsed, because another server may have accepted invalid ones.
    pub(crate) peer_urls: Vec<String>,
    /// Whether the member is a learner.
    pub(crate) is_learner: bool,
}

/// IDs of a member that joins an existing cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct JoiningIds {
    /// ID of the cluster.
    pub(crate) cluster_id: u64,
    /// ID that the cluster has given this member.
    pub(crate) member_id: u64,
}

/// Finds this member in an existing cluster. The cluster must have exactly the members of the
/// initial cluster; otherwise one of the lists is outdated or belongs to another cluster.
///
/// # Errors
///
/// If the lists differ, or one of them is invalid.
pub(crate) fn admission(
    config: &Config,
    remote: &RemoteCluster,
    resolve: Resolve<'_>,
) -> Result<JoiningIds, BootstrapError> {
    let initial = &config.cluster.initial;
    own_urls(initial, &config.name)?;
    check_duplicates(initial)?;
    let (local, members) = (initial.members_len(), remote.members.len());
    if local != members {
        return Err(BootstrapError::CountUnequal { local, remote: members });
    }
    let mut own = None;
    let mut unmatched: Vec<(&str, &[Url])> = initial.members().collect();
    for member in &remote.members {
        let urls = parsed(&member.peer_urls);
        let at = urls
            .and_then(|urls| {
                unmatched.iter().position(|(_, others)| same_urls(&urls, others, resolve))
            })
            .ok_or_else(|| BootstrapError::MemberUnmatched {
                member: member.id,
                urls: member.peer_urls.join(","),
                initial: initial.to_string(),
            })?;
        let (name, _) = unmatched.swap_remove(at);
        if name == config.name {
            own = Some(member.id);
        }
    }
    let learners = remote.members.iter().filter(|member| member.is_learner).count();
    let learners_max = config.cluster.learners_max;
    if learners_max < learners {
        return Err(BootstrapError::TooManyLearners { learners, learners_max });
    }
    let member_id = own.expect("all members of the initial cluster were matched");
    Ok(JoiningIds { cluster_id: remote.cluster_id, member_id })
}

/// Finds the member with these peer URLs. A joining member uses this to learn whether it was added,
/// and its ID.
pub(crate) fn find_by_peer_urls<'a>(
    remote: &'a RemoteCluster,
    peer_urls: &[Url],
    resolve: Resolve<'_>,
) -> Option<&'a RemoteMember> {
    remote.members.iter().find(|member| {
        parsed(&member.peer_urls).is_some_and(|urls| same_urls(&urls, peer_urls, resolve))
    })
}

/// Parses URLs. Returns `None` if one is invalid.
fn parsed(urls: &[String]) -> Option<Vec<Url>> {
    urls.iter().map(|url| Url::parse(url).ok()).collect()
}
