//! The service for the cluster's membership.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use etcd_api::etcdserverpb::cluster_server::Cluster;
use etcd_api::holdfast::{Finding, MemberOverview, MemberState, OverviewResponse, Vitals};
use etcd_api::{Refusal, SKIP_HEALTH_CHECK, etcdserverpb as api, member_name};
use member::refused;
use prost::Message;
use raft::MemberId;
use raft::membership::Change;
use replica::Published;
use settings::Url;
use sha1::{Digest, Sha1};
use store::{Command, MemberAttributes, MembershipContext};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};
use tracing::warn;

use crate::Limits;
use crate::admission::{Admission, Learner};
use crate::authentication::Sender;
use crate::call::Method;
use crate::counters::Metrics;
use crate::quorum::{Step, has_enough_healthy, has_enough_started};

const NAME: &str = "etcdserverpb.Cluster";

/// Lists and changes the members of the cluster.
#[derive(Clone, Debug)]
pub(crate) struct ClusterService {
    admission: Admission,
    limits: Limits,
    methods: Methods,
}

impl ClusterService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(
        admission: Admission,
        limits: Limits,
        metrics: &Arc<Metrics>,
    ) -> ClusterService {
        ClusterService { admission, limits, methods: Methods::new(metrics) }
    }

    async fn add(
        &self,
        request: Request<api::MemberAddRequest>,
    ) -> Result<api::MemberAddResponse, Status> {
        let before = self.admit(&Sender::of(&request), request.metadata()).await?;
        self.admission.check_size(request.get_ref().encoded_len())?;
        let skips_health_check = request.metadata().contains_key(SKIP_HEALTH_CHECK);
        let name = request.metadata().get_bin(member_name::METADATA_KEY);
        let name = name.and_then(|encoded| encoded.to_bytes().ok());
        let api::MemberAddRequest { peer_ur_ls, is_learner } = request.into_inner();
        let peer_urls = parse_urls(&peer_ur_ls)?;
        if self.limits.strict_reconfiguration {
            let step = if is_learner { Step::AddLearner } else { Step::AddVoter };
            has_enough_started(step, &before)?;
            // A learner is not part of the quorum, so the client may skip this check for it.
            if !(is_learner && skips_health_check) {
                has_enough_healthy(step, &before, self.admission.handle()).await?;
            }
        }
        let member = member_id(&peer_urls, SystemTime::now());
        let member = name.map_or(member, |name| member_name::mark(member, &name));
        let attributes = MemberAttributes {
            peer_urls,
            becomes_voter: !is_learner,
            ..MemberAttributes::default()
        };
        let change = Change::AddLearner(MemberId(member));
        let added = MembershipContext::Added { member, attributes: attributes.clone() };
        let after = self.change(change, added).await?;
        if before.members.len() == 1 {
            self.log_wrong_peer_urls(&after);
        }
        Ok(api::MemberAddResponse {
            header: Some(self.admission.header_without_revision(&after).message()),
            member: Some(message(member, &attributes, is_learner)),
            members: messages(&after),
        })
    }

    /// Logs the peer URLs that `check` would report. Nobody has called a single member, so its URL
    /// may have been wrong since its first start, and etcd's clients cannot show a warning.
    fn log_wrong_peer_urls(&self, published: &Published) {
        let handle = self.admission.handle();
        let vitals =
            Vitals { unlisted_peer_urls: handle.unlisted_peer_urls(), ..Vitals::default() };
        let own_state = MemberState { vitals: Some(vitals), ..MemberState::default() };
        let members = published.members.iter().map(|(id, attributes)| MemberOverview {
            id: *id,
            name: attributes.name.clone(),
            peer_urls: attributes.peer_urls.clone(),
            state: (*id == handle.identity().member_id).then(|| own_state.clone()),
            ..MemberOverview::default()
        });
        let overview = OverviewResponse { members: members.collect(), ..Default::default() };
        for Finding { topic, message: reason, remedy, .. } in checks::judge(&overview) {
            if topic == checks::PEER_URLS {
                warn!(reason, remedy, "the member list may have a wrong peer URL");
            }
        }
    }

    async fn remove(
        &self,
        request: Request<api::MemberRemoveRequest>,
    ) -> Result<api::MemberRemoveResponse, Status> {
        let before = self.admit(&Sender::of(&request), request.metadata()).await?;
        let member = request.into_inner().id;
        let id = MemberId(member);
        if !before.membership.learners().contains(&id) && self.limits.strict_reconfiguration {
            let step = Step::RemoveVoter(member);
            has_enough_started(step, &before)?;
            has_enough_healthy(step, &before, self.admission.handle()).await?;
        }
        let removed = MembershipContext::Removed { member };
        let after = self.change(Change::Remove(id), removed).await?;
        let header = Some(self.admission.header_without_revision(&after).message());
        Ok(api::MemberRemoveResponse { header, members: messages(&after) })
    }

    async fn update(
        &self,
        request: Request<api::MemberUpdateRequest>,
    ) -> Result<api::MemberUpdateResponse, Status> {
        let published = self.admission.admit_own(request.metadata(), Learner::Refuses).await?;
        self.admission.check_size(request.get_ref().encoded_len())?;
        self.admission.check_membership(&published, &Sender::of(&request))?;
        drop(published);
        let api::MemberUpdateRequest { id: member, peer_ur_ls } = request.into_inner();
        let peer_urls = parse_urls(&peer_ur_ls)?;
        let command = Command::MemberUpdate { member, peer_urls };
        let done = self.admission.propose_unchecked(command).await?;
        done.applied.result.map_err(refused)?;
        let after = self.admission.handle().published();
        let header = Some(self.admission.header_without_revision(&after).message());
        Ok(api::MemberUpdateResponse { header, members: messages(&after) })
    }

    async fn list(
        &self,
        request: Request<api::MemberListRequest>,
    ) -> Result<api::MemberListResponse, Status> {
        let sender = Sender::of(&request);
        let published = self.admission.admit_own(request.metadata(), Learner::Refuses).await?;
        let published = if request.get_ref().linearizable {
            self.admission.read_index().await?
        } else {
            published
        };
        self.admission.check_identity(&published, &sender)?;
        let header = Some(self.admission.header_without_revision(&published).message());
        Ok(api::MemberListResponse { header, members: messages(&published) })
    }

    async fn promote(
        &self,
        request: Request<api::MemberPromoteRequest>,
    ) -> Result<api::MemberPromoteResponse, Status> {
        let before = self.admit(&Sender::of(&request), request.metadata()).await?;
        let member = request.into_inner().id;
        let id = MemberId(member);
        if before.becomes_voter(member) {
            return Err(Refusal::MemberNotLearner.into());
        }
        if before.is_learner(member) && self.limits.strict_reconfiguration {
            has_enough_started(Step::Promote, &before)?;
        }
        let promoted = MembershipContext::Promoted { member };
        let after = self.change(Change::Promote(id), promoted).await?;
        let header = Some(self.admission.header_without_revision(&after).message());
        Ok(api::MemberPromoteResponse { header, members: messages(&after) })
    }

    /// Checks a call that changes the members, and returns the current ones from a linearizable
    /// read.
    async fn admit(
        &self,
        sender: &Sender,
        metadata: &MetadataMap,
    ) -> Result<Arc<Published>, Status> {
        self.admission.admit_own(metadata, Learner::Refuses).await?;
        let published = self.admission.read_index().await?;
        self.admission.check_membership(&published, sender)?;
        Ok(published)
    }

    async fn change(
        &self,
        change: Change,
        context: MembershipContext,
    ) -> Result<Arc<Published>, Status> {
        let handle = self.admission.handle();
        let outcome = handle.change_membership(vec![change], context).await;
        outcome.map_err(|why| self.admission.refused(why))?.map_err(refused)?;
        Ok(handle.published())
    }
}

/// Parses peer URLs, and returns them sorted.
fn parse_urls(texts: &[String]) -> Result<Vec<String>, Status> {
    let urls = texts.iter().map(|text| Url::parse(text)).collect::<Result<Vec<_>, _>>();
    let mut urls: Vec<String> = match urls {
        Ok(urls) => urls.iter().map(|url| url.as_str().to_owned()).collect(),
        Err(_) => return Err(Refusal::BadMemberUrls.into()),
    };
    if urls.is_empty() {
        return Err(Refusal::BadMemberUrls.into());
    }
    urls.sort();
    Ok(urls)
}

/// Returns the ID of a member that is added now: the first 8 bytes of the SHA-1 of its sorted URLs
/// and the time in seconds.
fn member_id(peer_urls: &[String], now: SystemTime) -> u64 {
    let seconds = now.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let mut hash = Sha1::new();
    for url in peer_urls {
        hash.update(url);
    }
    hash.update(seconds.to_string());
    let head = hash.finalize().iter().take(8).fold(0, |id, byte| id << 8 | u64::from(*byte));
    // Zero means no member.
    head.max(1)
}

fn message(id: u64, attributes: &MemberAttributes, is_learner: bool) -> api::Member {
    api::Member {
        id,
        name: attributes.name.clone(),
        peer_ur_ls: attributes.peer_urls.clone(),
        client_ur_ls: attributes.client_urls.clone(),
        is_learner,
    }
}

/// Returns all members, sorted by ID.
fn messages(published: &Published) -> Vec<api::Member> {
    let members: &BTreeMap<u64, MemberAttributes> = &published.members;
    members
        .iter()
        .map(|(id, attributes)| message(*id, attributes, published.is_learner(*id)))
        .collect()
}

#[derive(Clone, Debug)]
struct Methods {
    add: Method,
    remove: Method,
    update: Method,
    list: Method,
    promote: Method,
}

impl Methods {
    fn new(metrics: &Arc<Metrics>) -> Methods {
        let method = |name| Method::new(metrics, NAME, name);
        Methods {
            add: method("MemberAdd"),
            remove: method("MemberRemove"),
            update: method("MemberUpdate"),
            list: method("MemberList"),
            promote: method("MemberPromote"),
        }
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn member_add(
        &self,
        request: Request<api::MemberAddRequest>,
    ) -> Result<Response<api::MemberAddResponse>, Status> {
        self.methods.add.answer(self.add(request)).await
    }

    async fn member_remove(
        &self,
        request: Request<api::MemberRemoveRequest>,
    ) -> Result<Response<api::MemberRemoveResponse>, Status> {
        self.methods.remove.answer(self.remove(request)).await
    }

    async fn member_update(
        &self,
        request: Request<api::MemberUpdateRequest>,
    ) -> Result<Response<api::MemberUpdateResponse>, Status> {
        self.methods.update.answer(self.update(request)).await
    }

    async fn member_list(
        &self,
        request: Request<api::MemberListRequest>,
    ) -> Result<Response<api::MemberListResponse>, Status> {
        self.methods.list.answer(self.list(request)).await
    }

    async fn member_promote(
        &self,
        request: Request<api::MemberPromoteRequest>,
    ) -> Result<Response<api::MemberPromoteResponse>, Status> {
        self.methods.promote.answer(self.promote(request)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_a_member_is_that_which_etcd_computes() {
        let now = UNIX_EPOCH + std::time::Duration::from_secs(1_700_000_000);
        let urls = ["http://127.0.0.1:1".to_owned(), "http://127.0.0.1:2".to_owned()];
        assert_eq!(member_id(&urls, now), 0x304834c10eb9277d);
    }
}
