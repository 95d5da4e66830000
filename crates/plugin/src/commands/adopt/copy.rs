//! Calls of the members of the new cluster.

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::{LeaseLeasesRequest, LeaseTimeToLiveRequest};
use etcd_api::holdfast::following_client::FollowingClient;
use etcd_api::holdfast::{
    CancelPromotionRequest, FollowState, FollowStatusRequest, PromoteRequest,
};
use futures_util::future::try_join_all;
use planner::crd::ConditionType;

use super::{PROMOTION_LIMIT, is_healthy, plain};
use crate::api::Kubernetes;
use crate::cluster::Cluster;
use crate::members::{Link, Members, in_time};

/// Number of leases among which the shortest is looked for.
const LEASES_MAX: usize = 500;

/// A connection to one member, which is replaced after a failure.
pub(super) struct Caller<'a> {
    pub(super) kubernetes: &'a Kubernetes,
    pub(super) link: Option<Link>,
}

impl Caller<'_> {
    async fn call<T>(
        &mut self,
        copy: &Cluster,
        call: impl AsyncFnOnce(Link) -> Result<T>,
    ) -> Result<T> {
        let link = match self.link.take() {
            Some(link) => link,
            None => Members::open(self.kubernetes, copy, None, None).await?.reach().await?.1,
        };
        let answer = call(link.clone()).await.map_err(plain)?;
        self.link = Some(link);
        Ok(answer)
    }

    pub(super) async fn state(&mut self, copy: &Cluster) -> Result<FollowState> {
        let ask = async |(channel, origin)| {
            let mut client = FollowingClient::with_origin(channel, origin);
            Ok(client.status(FollowStatusRequest {}).await?.get_ref().state())
        };
        self.call(copy, async |link| in_time(ask(link)).await).await
    }

    /// Fails with the reason if the operator would not promote the copy now.
    pub(super) async fn ensure_in_step(&mut self, copy: &Cluster) -> Result<()> {
        copy.ensure_not_paused()?;
        ensure!(is_healthy(copy), "{}", copy.activity());
        let following = copy.condition(ConditionType::Following).cloned().unwrap_or_default();
        ensure!(following.is_true(), "{}", following.message);
        let ask = async |(channel, origin): Link| {
            let mut client = FollowingClient::with_origin(channel.limited(PROMOTION_LIMIT), origin);
            client.promote(PromoteRequest { dry_run: true, source_lost: false }).await?;
            Ok(())
        };
        self.call(copy, ask).await
    }

    pub(super) async fn call_off(&mut self, copy: &Cluster) -> Result<()> {
        let ask = async |(channel, origin): Link| {
            let mut client = FollowingClient::with_origin(channel.limited(PROMOTION_LIMIT), origin);
            client.cancel_promotion(CancelPromotionRequest {}).await?;
            Ok(())
        };
        self.call(copy, ask).await
    }

    /// Returns a sentence about the shortest lease.
    pub(super) async fn leases(&mut self, copy: &Cluster) -> String {
        let ask = async |(channel, origin): Link| {
            let mut client = LeaseClient::with_origin(channel, origin);
            let all = client.lease_leases(LeaseLeasesRequest {}).await?.into_inner().leases;
            let asked = all.iter().take(LEASES_MAX).map(async |lease| {
                let request = LeaseTimeToLiveRequest { id: lease.id, keys: false };
                client.clone().lease_time_to_live(request).await.map(|it| it.get_ref().granted_ttl)
            });
            Ok((all.len(), try_join_all(asked).await?.into_iter().filter(|it| *it > 0).min()))
        };
        match self.call(copy, async |link| in_time(ask(link)).await).await {
            Ok((_, None)) => "It has no leases.".to_owned(),
            Ok((..=LEASES_MAX, Some(ttl))) => format!("The shortest lease has {ttl} s."),
            Ok((all, Some(ttl))) => {
                format!("Among {LEASES_MAX} of {all} leases, the shortest has {ttl} s.")
            }
            Err(error) => format!("Its leases are unknown: {error:#}."),
        }
    }
}
