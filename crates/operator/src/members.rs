//! Connections to members, by the addresses of their pods and the names in their certificates.

mod adopted;
mod auth;
mod backup;
mod follow;
mod metrics;
pub(crate) mod recover;
mod users;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::time::Duration;

use anyhow::{Context as _, Result};
use etcd_api::SKIP_HEALTH_CHECK;
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{
    MemberAddRequest, MemberListRequest, MemberListResponse, MemberPromoteRequest,
    MemberRemoveRequest, MoveLeaderRequest, StatusRequest, StatusResponse,
};
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::{FirstMember, FormRequest, RestoredMoment, StateRequest, StateResponse};
use parking_lot::Mutex;
use planner::observed::{MemberId, Ordinal, Uid};
use tokio::time::error::Elapsed;
use tonic::metadata::{AsciiMetadataValue, MetadataValue};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Request};

use crate::cache::one_line;
use crate::certificates::Identity;
use crate::errors::describe;
use crate::names::{CLIENT_PORT, ClusterContext};

/// Timeout for establishing a connection.
const CONNECT_LIMIT: Duration = Duration::from_millis(800);

/// Timeout for requests that only read.
const ASK_LIMIT: Duration = Duration::from_millis(1500);

/// Timeout for requests that change something.
const CHANGE_LIMIT: Duration = Duration::from_secs(8);

/// The same for a cluster that begins with a backup. A storage service that does not answer is
/// reported within this time.
const RESTORE_LIMIT: Duration = Duration::from_secs(20);

/// The cluster cannot execute a request yet: a learner has not caught up enough to vote, or a
/// member that must know about users has not connected.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct TooEarly(String);

/// Authentication is on, and the member refuses the operator.
#[derive(Debug, thiserror::Error)]
#[error("the member refuses the operator: {0}")]
pub(crate) struct Denied(String);

/// TLS between the operator and a member failed: one side does not accept the other's certificate.
#[derive(Debug, thiserror::Error)]
#[error("TLS between the operator and the member failed: {0}")]
pub(crate) struct TlsFailure(String);

/// The operator's credentials for a cluster, identified by the versions of their Secrets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Credentials {
    /// TLS is disabled.
    None,
    /// The operator issues the certificates.
    Made {
        /// Version of the Secret with the authorities.
        authority: Option<String>,
        /// Version of the Secret with the certificate.
        leaf: Option<String>,
    },
    /// cert-manager issues the certificates.
    ExternalCertificate {
        /// Version of the Secret with the certificate.
        leaf: Option<String>,
    },
    /// The user provides the certificates.
    Given {
        /// Name of the Secret.
        secret: String,
        /// Version of the Secret.
        version: Option<String>,
    },
}

/// What the operator shows to the members of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Access {
    /// Source of the client certificate.
    pub(crate) credentials: Credentials,
    /// UID of the Secret with the operator's token, if there is one.
    pub(crate) token: Option<Uid>,
}

/// The contents of the Secrets that [`Access`] names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Login {
    /// Client certificate. `None` if it does not exist yet, or if TLS is disabled.
    pub(crate) identity: Option<Identity>,
    /// The operator's token.
    pub(crate) token: Option<AsciiMetadataValue>,
}

/// Keeps the credentials of a cluster until their Secrets change, and connections to members as
/// long as address and certificate stay the same.
#[derive(Default)]
pub(crate) struct Dialer {
    known: Mutex<Option<Connections>>,
    /// Connects to the model's members, in place of the network.
    #[cfg(test)]
    pub(crate) modelled: Option<Connect>,
}

#[cfg(test)]
type Connect = Box<dyn Fn(Ordinal, Option<&Identity>) -> Channel + Send + Sync>;

struct Connections {
    access: Access,
    login: Login,
    open: BTreeMap<Ordinal, Connection>,
}

struct Connection {
    address: String,
    channel: Channel,
}

/// A connection to one member.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    channel: Channel,
    /// The operator's token, which is sent with every request.
    token: Option<AsciiMetadataValue>,
}

impl Dialer {
    /// Returns connections to the pods at these addresses, and closes all others. Each is
    /// established when it is first used. The credentials are read only if `access` has changed.
    ///
    /// # Errors
    ///
    /// If the credentials cannot be read.
    pub(crate) async fn dial(
        &self,
        context: &ClusterContext,
        addresses: &BTreeMap<Ordinal, String>,
        access: &Access,
        read: impl Future<Output = Result<Login>>,
    ) -> Result<BTreeMap<Ordinal, Member>> {
        if addresses.is_empty() {
            *self.known.lock() = None;
            return Ok(BTreeMap::new());
        }
        if let Some(known) = self.known.lock().as_mut().filter(|it| it.access == *access) {
            return Ok(self.members(known, context, addresses));
        }
        let login = read.await?;
        if login.identity.is_none() && access.credentials != Credentials::None {
            return Ok(BTreeMap::new());
        }
        let mut known = self.known.lock();
        let before = known.take().filter(|before| before.login.identity == login.identity);
        let open = before.map(|before| before.open).unwrap_or_default();
        let connections = known.insert(Connections { access: access.clone(), login, open });
        Ok(self.members(connections, context, addresses))
    }

    /// Closes the connections to a cluster. Each takes 60 KB.
    pub(crate) fn disconnect(&self) {
        if let Some(known) = &mut *self.known.lock() {
            known.open = BTreeMap::new();
        }
    }

    fn members(
        &self,
        known: &mut Connections,
        context: &ClusterContext,
        addresses: &BTreeMap<Ordinal, String>,
    ) -> BTreeMap<Ordinal, Member> {
        known.open.retain(|ordinal, open| addresses.get(ordinal) == Some(&open.address));
        for (ordinal, address) in addresses {
            let Entry::Vacant(place) = known.open.entry(*ordinal) else { continue };
            #[cfg(test)]
            if let Some(connect) = &self.modelled {
                let channel = connect(*ordinal, known.login.identity.as_ref());
                place.insert(Connection { address: address.clone(), channel });
                continue;
            }
            let target = Target { address, port: CLIENT_PORT, name: context.host(*ordinal) };
            match connect(target, known.login.identity.as_ref()) {
                Ok(connection) => drop(place.insert(connection)),
                Err(error) => {
                    let pod = ordinal.pod_name(&context.name);
                    tracing::warn!(error = describe(&*error), pod, "cannot connect to member");
                }
            }
        }
        let member = |open: &Connection| Member {
            channel: open.channel.clone(),
            token: known.login.token.clone(),
        };
        known.open.iter().map(|(ordinal, open)| (*ordinal, member(open))).collect()
    }
}

/// A pod to connect to.
pub(crate) struct Target<'a> {
    pub(crate) address: &'a str,
    pub(crate) port: u16,
    /// The name that its certificate must have.
    pub(crate) name: String,
}

/// Prepares a connection to a pod.
fn connect(target: Target<'_>, identity: Option<&Identity>) -> Result<Connection> {
    let Target { address, port, name } = target;
    let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
    let scheme = if identity.is_some() { "https" } else { "http" };
    let mut endpoint = Endpoint::from_shared(format!("{scheme}://{host}:{port}"))?
        .connect_timeout(CONNECT_LIMIT)
        .http2_keep_alive_interval(Duration::from_secs(5))
        .keep_alive_timeout(Duration::from_secs(2))
        .keep_alive_while_idle(true);
    if let Some(identity) = identity {
        let own = tonic::transport::Identity::from_pem(&identity.certificate, &identity.key);
        let tls = ClientTlsConfig::new()
            .domain_name(name)
            .ca_certificate(Certificate::from_pem(&identity.bundle))
            .identity(own);
        endpoint = endpoint.tls_config(tls).context("the client certificate cannot be used")?;
    }
    Ok(Connection { address: address.to_owned(), channel: endpoint.connect_lazy() })
}

/// Waits for an answer, up to a limit.
async fn within<T>(
    limit: Duration,
    answer: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
) -> Result<T> {
    let answer = tokio::time::timeout(limit, answer).await;
    let answer = answer.with_context(|| format!("no answer within {limit:?}"))?;
    match answer {
        Ok(answer) => Ok(answer.into_inner()),
        Err(status) if is_denial(&status) => Err(Denied(status.message().to_owned()).into()),
        Err(status) => Err(match tls_failure(&status) {
            Some(failure) => failure.into(),
            None if status.code() == Code::FailedPrecondition => {
                anyhow::anyhow!("{}", status.message().trim_start_matches("holdfast: "))
            }
            // Code and message are enough: the details of the status repeat them.
            None => anyhow::anyhow!("{}: {}", status.code(), status.message()),
        }),
    }
}

/// Returns whether a member refuses a request because of who sent it.
fn is_denial(status: &tonic::Status) -> bool {
    // etcd's text if neither token nor certificate names a user.
    let is_nobody = status.message() == "etcdserver: user name is empty";
    is_nobody || matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied)
}

/// Finds the TLS library's error among the causes of a failed request.
fn tls_failure(status: &tonic::Status) -> Option<TlsFailure> {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let error_of_io = error.downcast_ref::<io::Error>();
        if let Some(found) = error_of_io.filter(|found| found.kind() == io::ErrorKind::InvalidData)
        {
            return Some(TlsFailure(one_line(&found.to_string())));
        }
        cause = error.source();
    }
    None
}

impl Member {
    /// Returns the same connection without the operator's token, for a member that does not know
    /// it. The client certificate then says who the operator is.
    #[must_use]
    pub(crate) fn without_token(&self) -> Member {
        Member { channel: self.channel.clone(), token: None }
    }

    #[cfg(test)]
    pub(crate) fn for_test(channel: Channel, token: Option<AsciiMetadataValue>) -> Member {
        Member { channel, token }
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = &self.token {
            request.metadata_mut().insert("authorization", token.clone());
        }
        request
    }

    /// Returns the state of the process: cluster and member ID, or why it is not a member.
    ///
    /// # Errors
    ///
    /// If it does not answer.
    pub(crate) async fn state(&self) -> Result<StateResponse> {
        let mut client = AdmissionClient::new(self.channel.clone());
        within(ASK_LIMIT, client.state(self.request(StateRequest {}))).await
    }

    /// Returns the status of the member: leader, term and progress.
    ///
    /// # Errors
    ///
    /// If it does not answer.
    pub(crate) async fn status(&self) -> Result<StatusResponse> {
        let mut client = MaintenanceClient::new(self.channel.clone());
        within(ASK_LIMIT, client.status(self.request(StatusRequest {}))).await
    }

    /// Returns the member list, confirmed by a leader.
    ///
    /// # Errors
    ///
    /// If no leader confirms it.
    pub(crate) async fn list(&self) -> Result<MemberListResponse> {
        let mut client = ClusterClient::new(self.channel.clone());
        let request = self.request(MemberListRequest { linearizable: true });
        within(ASK_LIMIT, client.member_list(request)).await
    }

    /// Returns the member list as this member last knew it.
    ///
    /// # Errors
    ///
    /// If it does not answer.
    pub(crate) async fn list_known(&self) -> Result<MemberListResponse> {
        let mut client = ClusterClient::new(self.channel.clone());
        let request = self.request(MemberListRequest { linearizable: false });
        within(ASK_LIMIT, client.member_list(request)).await
    }

    /// Asks the process to bootstrap a cluster with itself as the only member, empty or with a
    /// backup. Restoring may take longer than this request: the process continues without it.
    ///
    /// # Errors
    ///
    /// If the process refuses, or does not answer.
    pub(crate) async fn form(
        &self,
        token: String,
        (name, peer_url): (String, String),
        restore: Option<RestoredMoment>,
    ) -> Result<()> {
        let mut client = AdmissionClient::new(self.channel.clone());
        let members = vec![FirstMember { name, peer_urls: vec![peer_url] }];
        let is_restored = restore.is_some();
        let limit = if is_restored { RESTORE_LIMIT } else { CHANGE_LIMIT };
        let request = self.request(FormRequest { token, members, restore });
        match within(limit, client.form(request)).await {
            Err(error) if is_restored && error.is::<Elapsed>() => Ok(()),
            formed => formed.map(drop),
        }
    }

    /// Adds a learner.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn add_learner(&self, peer_url: String) -> Result<()> {
        let mut client = ClusterClient::new(self.channel.clone());
        let request = MemberAddRequest { peer_ur_ls: vec![peer_url], is_learner: true };
        let mut request = self.request(request);
        request.metadata_mut().insert(SKIP_HEALTH_CHECK, MetadataValue::from_static("true"));
        within(CHANGE_LIMIT, client.member_add(request)).await.map(drop)
    }

    /// Promotes a learner to a voter.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn promote(&self, id: MemberId) -> Result<()> {
        let mut client = ClusterClient::new(self.channel.clone());
        let request = self.request(MemberPromoteRequest { id: id.0 });
        // The leader may judge the learner's progress differently than the operator.
        let promoted = async {
            match client.member_promote(request).await {
                Err(status) if status.code() == Code::FailedPrecondition => {
                    let text = format!("the learner cannot vote yet: {}", status.message());
                    Ok(tonic::Response::new(Err(TooEarly(text))))
                }
                answer => answer.map(|_| tonic::Response::new(Ok(()))),
            }
        };
        Ok(within(CHANGE_LIMIT, promoted).await??)
    }

    /// Removes a member for good.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn remove(&self, id: MemberId) -> Result<()> {
        let mut client = ClusterClient::new(self.channel.clone());
        let request = self.request(MemberRemoveRequest { id: id.0 });
        match within(CHANGE_LIMIT, client.member_remove(request)).await {
            // The leader counts a member only when it has been connected for some seconds.
            Err(error) if error.to_string().ends_with("unhealthy cluster") => {
                Err(TooEarly("waiting for stable peer connections".to_owned()).into())
            }
            removed => removed.map(drop),
        }
    }

    /// Asks the leader to transfer leadership to `successor`.
    ///
    /// # Errors
    ///
    /// If this member is not the leader, or the successor does not take over.
    pub(crate) async fn transfer(&self, successor: MemberId) -> Result<()> {
        let mut client = MaintenanceClient::new(self.channel.clone());
        let request = self.request(MoveLeaderRequest { target_id: successor.0 });
        within(CHANGE_LIMIT, client.move_leader(request)).await.map(drop)
    }
}

#[cfg(test)]
mod tests;
