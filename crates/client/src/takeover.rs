//! What does not come along when a copy takes over from its source. `holdfast follow promote` and
//! `kubectl raft adopt` both warn of it.

use etcd_api::etcdserverpb as api;
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use http::{HeaderValue, Uri};
use tonic::codegen::tokio_stream;

use crate::Channel;

/// The ID that no lease can have.
const NO_LEASE: i64 = 0;

/// What a source offers that its copy will not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Takeover {
    /// Whether it has keys of API v2.
    pub has_v2_keys: bool,
    /// Whether authentication is on.
    pub has_users: bool,
    /// The calls that it answers without a login all the same.
    pub open_calls: Vec<&'static str>,
}

impl Takeover {
    /// The path of the page that lists the keys of API v2.
    pub const V2_ROOT: &str = "/v2/keys/";

    /// Returns whether that page shows a use. An error says that API v2 has users of its own.
    #[must_use]
    pub fn shows_v2_keys(page: &str) -> bool {
        page.contains("\"nodes\"") || page.contains("\"errorCode\"")
    }

    /// Asks a member of a source with users, without changing anything there.
    pub async fn with_users(channel: &Channel, origin: &Uri) -> Takeover {
        // Without any token, the source would take the name in the caller's certificate.
        let channel = channel.with_token(Some(HeaderValue::from_static("nobody")));
        let mut cluster = ClusterClient::with_origin(channel.clone(), origin.clone());
        let mut maintenance = MaintenanceClient::with_origin(channel.clone(), origin.clone());
        let mut leases = LeaseClient::with_origin(channel, origin.clone());
        let renewal = tokio_stream::once(api::LeaseKeepAliveRequest { id: NO_LEASE });
        let renews = match leases.lease_keep_alive(renewal).await {
            Ok(answers) => matches!(answers.into_inner().message().await, Ok(Some(_))),
            Err(_) => false,
        };
        let question = api::LeaseTimeToLiveRequest { id: NO_LEASE, keys: false };
        let calls = [
            ("LeaseKeepAlive", renews),
            ("LeaseTimeToLive", leases.lease_time_to_live(question).await.is_ok()),
            ("MemberList", cluster.member_list(api::MemberListRequest::default()).await.is_ok()),
            ("Status", maintenance.status(api::StatusRequest {}).await.is_ok()),
        ];
        let open_calls = calls.into_iter().filter_map(|(name, is_open)| is_open.then_some(name));
        Takeover { has_v2_keys: false, has_users: true, open_calls: open_calls.collect() }
    }

    /// Returns a sentence for each finding, with what to do.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.has_v2_keys {
            warnings.push(
                "the source has keys of API v2, which are not copied, and stay writable there: \
                 move their clients to API v3 before you stop the source"
                    .to_owned(),
            );
        }
        if self.has_users {
            warnings.push(
                "auth tokens of the source are not valid in this cluster: restart clients that \
                 keep using a refused token, as APISIX does for minutes"
                    .to_owned(),
            );
        }
        if !self.open_calls.is_empty() {
            warnings.push(format!(
                "the source answers {} without a login, and Holdfast does not: upgrade clients \
                 that rely on that before they move, such as Patroni before 4.1.1",
                self.open_calls.join(", ")
            ));
        }
        warnings
    }
}
