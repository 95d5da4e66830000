//! Requests about following another cluster.

use std::time::Duration;

use anyhow::{Result, anyhow};
use etcd_api::holdfast::following_client::FollowingClient;
use etcd_api::holdfast::{
    CancelPromotionRequest, FollowState as State, FollowStatusRequest, PromoteRequest,
};
use planner::crd::FollowState;
use planner::observed::FollowReport;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{ASK_LIMIT, Member, within};
use crate::cache::one_line;

/// Timeout for a promotion and its checks, which read the whole store. The member continues without
/// the operator, so a second request should not come too early.
const PROMOTION_LIMIT: Duration = Duration::from_secs(300);

impl Member {
    fn following(&self) -> FollowingClient<Channel> {
        FollowingClient::new(self.channel.clone())
    }

    /// Returns how far the member has followed the source.
    ///
    /// # Errors
    ///
    /// If it does not answer.
    pub(crate) async fn follow_report(&self) -> Result<FollowReport> {
        let mut client = self.following();
        let found = within(ASK_LIMIT, client.status(self.request(FollowStatusRequest {}))).await?;
        // A lag of zero also means that the member does not know it.
        let is_known = found.lag_milliseconds > 0 || found.source_revision <= found.revision;
        Ok(FollowReport {
            state: state(found.state()),
            explanation: one_line(&found.explanation),
            revision: found.revision,
            source_revision: Some(found.source_revision).filter(|revision| *revision != 0),
            lag: is_known.then(|| Duration::from_millis(found.lag_milliseconds)),
        })
    }

    /// Checks whether the cluster can be promoted now, without touching the source.
    ///
    /// # Errors
    ///
    /// If it cannot be promoted, or does not answer.
    pub(crate) async fn check_promotion(&self) -> Result<()> {
        let request = self.request(PromoteRequest { dry_run: true, source_lost: false });
        change(self.following().promote(request)).await
    }

    /// Ends all writes to the source, and makes this a cluster of its own.
    ///
    /// # Errors
    ///
    /// If the promotion fails, or the cluster does not answer.
    pub(crate) async fn promote_cluster(&self) -> Result<()> {
        let request = self.request(PromoteRequest { dry_run: false, source_lost: false });
        change(self.following().promote(request)).await
    }

    /// Makes this a cluster of its own with what it has.
    ///
    /// # Errors
    ///
    /// If the promotion fails, or the cluster does not answer.
    pub(crate) async fn promote_without_source(&self) -> Result<()> {
        let request = self.request(PromoteRequest { dry_run: false, source_lost: true });
        change(self.following().promote(request)).await
    }

    /// Lets the source take writes again, after a promotion that did not end.
    ///
    /// # Errors
    ///
    /// If the cluster is promoted, or the source does not answer.
    pub(crate) async fn cancel_promotion(&self) -> Result<()> {
        let request = self.request(CancelPromotionRequest {});
        change(self.following().cancel_promotion(request)).await
    }
}

/// Waits for the answer to a request that concerns the source. Refusals are texts for users.
async fn change<T>(answer: impl Future<Output = Result<Response<T>, Status>>) -> Result<()> {
    let answer = async {
        match answer.await {
            Err(status) if status.code() == Code::FailedPrecondition => {
                let text = status.message().trim_start_matches("holdfast: ").to_owned();
                Ok(Response::new(Err(anyhow!(text))))
            }
            answer => answer.map(|_| Response::new(Ok(()))),
        }
    };
    within(PROMOTION_LIMIT, answer).await?
}

fn state(state: State) -> FollowState {
    match state {
        State::NotFollowing => FollowState::NotFollowing,
        State::Copying => FollowState::Copying,
        State::Following => FollowState::Following,
        State::CutOff => FollowState::CutOff,
        State::CopyingAgain => FollowState::CopyingAgain,
        State::Parted => FollowState::Parted,
        State::Promoted => FollowState::Promoted,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_member::{Answer, start};

    #[tokio::test]
    async fn report_has_what_the_member_says() {
        // Fields 1 (state), 2 (explanation), 4 (revision), 5 (revision of the source) and 6 (lag).
        let report = async |answer: &'static [u8]| {
            let (member, recorded) = start(Some("t0ken"), move |_| Ok(answer)).await;
            let report = member.follow_report().await.unwrap();
            assert_eq!(*recorded.lock(), [("Status".to_owned(), Some("t0ken".to_owned()))]);
            report
        };
        let behind = FollowReport {
            state: FollowState::CutOff,
            explanation: "no route".to_owned(),
            revision: 7,
            source_revision: Some(9),
            lag: Some(Duration::from_secs(1)),
        };
        assert_eq!(report(b"\x08\x03\x12\x08no\nroute\x20\x07\x28\x09\x30\xe8\x07").await, behind);
        assert_eq!(report(b"\x08\x02\x20\x07\x28\x09").await.lag, None, "it is not zero");
        assert_eq!(report(b"\x08\x02\x20\x09\x28\x09").await.lag, Some(Duration::ZERO));
        let new = report(b"").await;
        assert_eq!((new.state, new.source_revision), (FollowState::NotFollowing, None));
    }

    #[tokio::test]
    async fn refusal_of_a_promotion_is_a_text_for_users() {
        let of = async |answer: Answer| {
            let (member, _) = start(None, move |_| answer).await;
            member.promote_cluster().await.map_err(|error| error.to_string())
        };
        assert_eq!(of(Ok(&[])).await, Ok(()));
        let refused = of(Err((Code::FailedPrecondition, "holdfast: it differs: wait"))).await;
        assert_eq!(refused, Err("it differs: wait".to_owned()));
        assert!(of(Err((Code::Unavailable, "no leader"))).await.unwrap_err().contains("no leader"));
    }
}
