//! Calls to a member of the source, over gRPC.

mod users;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use async_trait::async_trait;
use bytes::Bytes;
use client::takeover::Takeover;
use client::{Channel, Credentials, Endpoint};
use etcd_api::etcdserverpb::alarm_request::AlarmAction;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::watch_client::WatchClient;
use etcd_api::{Refusal, etcdserverpb as api};
use follow_core::{
    AuthStatus, CallError, Feed, Hash, MemberStatus, Parts, Position, Rights, Source,
};
use http::{HeaderName, HeaderValue, Uri};
use parking_lot::Mutex;
use settings::{FollowConfig, Url};
use store::Listing;
use tls::{CallerTls, Tool};
use tonic::{Code, Status, Streaming};

use crate::feed::{Watch, failure};
use crate::logins::Logins;

/// The token of calls without rights. A source ignores it while authentication is off. Without any
/// token, it would take the name in this member's certificate.
const NOBODY: HeaderValue = HeaderValue::from_static("nobody");

/// etcd 3.4 and early 3.5 refuse that token also while authentication is off. They ignore the
/// certificate of a call with this header, which their gateway sets, and log a warning.
const GATEWAY: HeaderName = HeaderName::from_static("grpcgateway-accept");

/// A connection to a member of the source.
#[derive(Debug)]
pub struct SourceClient {
    channel: Channel,
    origin: Uri,
    /// The user, and the file with its password.
    user: Option<(String, PathBuf)>,
    token: Mutex<Option<HeaderValue>>,
    logins: Arc<Mutex<Logins>>,
    has_certificate: bool,
    /// How many bytes of changes may wait while a copy is made.
    waiting_bytes_max: usize,
    /// Whether calls without rights need [`GATEWAY`]. Known after the first status.
    needs_gateway_header: AtomicBool,
}

/// Returns a client whose answers have no limit, as in etcd's own client.
macro_rules! client {
    ($client:ident, $source:expr, $rights:expr) => {
        $client::with_origin($source.channel($rights), $source.origin.clone())
            .max_decoding_message_size(usize::MAX)
    };
}

impl SourceClient {
    pub(crate) async fn connect(
        config: &FollowConfig,
        url: &Url,
        logins: Arc<Mutex<Logins>>,
        waiting_bytes_max: usize,
    ) -> Result<SourceClient, CallError> {
        let (endpoint, tls) = access(config, url)?;
        let connected = Channel::connect(&endpoint, tls.as_ref(), &Credentials::None).await;
        let (channel, origin) = connected.map_err(|error| failed(error.root_cause()))?;
        Ok(SourceClient {
            channel,
            origin,
            user: config.user.clone(),
            waiting_bytes_max,
            token: Mutex::default(),
            logins,
            has_certificate: config.identity.is_some(),
            needs_gateway_header: AtomicBool::new(false),
        })
    }

    fn channel(&self, rights: Rights) -> Channel {
        match rights {
            Rights::Own => self.channel.with_token(self.token.lock().clone()),
            Rights::Nobody if !self.has_certificate => self.channel.with_token(None),
            Rights::Nobody if self.needs_gateway_header.load(Ordering::Relaxed) => {
                self.channel.with_header(GATEWAY, NOBODY)
            }
            Rights::Nobody => self.channel.with_token(Some(NOBODY)),
        }
    }

    pub(crate) fn kv(&self, rights: Rights) -> KvClient<Channel> {
        client!(KvClient, self, rights)
    }

    pub(crate) fn lease(&self, rights: Rights) -> LeaseClient<Channel> {
        client!(LeaseClient, self, rights)
    }

    /// Returns the number of the source's members.
    pub(crate) async fn members_len(&self) -> Result<usize, CallError> {
        let mut cluster = client!(ClusterClient, self, Rights::Own);
        Ok(answer(cluster.member_list(api::MemberListRequest::default()).await)?.members.len())
    }

    /// Asks a source with users what it allows without a login.
    pub(crate) async fn takeover(&self) -> Takeover {
        Takeover::with_users(&self.channel, &self.origin).await
    }

    fn maintenance(&self) -> MaintenanceClient<Channel> {
        client!(MaintenanceClient, self, Rights::Own)
    }

    fn auth(&self) -> AuthClient<Channel> {
        client!(AuthClient, self, Rights::Own)
    }

    async fn alarm(
        &self,
        action: AlarmAction,
        member_id: u64,
    ) -> Result<api::AlarmResponse, CallError> {
        let alarm = api::AlarmType::Corrupt as i32;
        let request = api::AlarmRequest { action: action as i32, member_id, alarm };
        answer(self.maintenance().alarm(request).await)
    }
}

#[async_trait]
impl Source for SourceClient {
    fn is_closed(&self) -> bool {
        self.channel.is_closed()
    }

    async fn log_in(&self) -> Result<(), CallError> {
        let Some((name, file)) = &self.user else { return Ok(()) };
        let password = settings::secret::read(file).map_err(|error| {
            failed(format!("--follow-password-file {} cannot be read: {error}", file.display()))
        })?;
        let refused = self.token.lock().clone();
        if let Some(last) = self.logins.lock().recall(&password, refused.as_ref(), Instant::now()) {
            *self.token.lock() = Some(last?);
            return Ok(());
        }
        // Older versions of etcd refuse a login that has an expired token.
        let mut client = AuthClient::with_origin(self.channel.clone(), self.origin.clone());
        let login = api::AuthenticateRequest { name: name.clone(), password: password.clone() };
        *self.token.lock() = match client.authenticate(login).await {
            Err(status) if status.message() == Refusal::AuthNotEnabled.text() => None,
            answered => {
                let token = answer(answered).and_then(|it| it.token.try_into().map_err(failed));
                self.logins.lock().record(password, &token, Instant::now());
                Some(token?)
            }
        };
        Ok(())
    }

    async fn status(&self) -> Result<MemberStatus, CallError> {
        let status = answer(self.maintenance().status(api::StatusRequest {}).await)?;
        if self.has_certificate
            && ["3.4.", "3.5."].iter().any(|old| status.version.starts_with(old))
        {
            match self.position(Rights::Nobody).await {
                Err(CallError::Denied(_)) => {
                    self.needs_gateway_header.store(true, Ordering::Relaxed)
                }
                answer => drop(answer?),
            }
        }
        Ok(MemberStatus {
            revision: position(status.header)?.revision,
            leads: status.header.is_some_and(|header| header.member_id == status.leader),
            has_leader: status.leader != 0,
            is_learner: status.is_learner,
        })
    }

    async fn position(&self, rights: Rights) -> Result<Position, CallError> {
        position(answer(self.kv(rights).range(nothing()).await)?.header)
    }

    async fn can_read_at(&self, revision: u64) -> Result<bool, CallError> {
        let revision = revision.cast_signed();
        let range = api::RangeRequest { revision, serializable: true, ..nothing() };
        Ok(answer_unless(Code::OutOfRange, self.kv(Rights::Own).range(range).await)?.is_some())
    }

    async fn snapshot(&self) -> Result<Box<dyn Parts>, CallError> {
        let mut parts = answer(self.maintenance().snapshot(api::SnapshotRequest {}).await)?;
        // A denial may come in place of the first part.
        let first = parts.message().await.map_err(failure)?;
        Ok(Box::new(File { first, parts }))
    }

    async fn watch(&self, from: u64) -> Result<Box<dyn Feed>, CallError> {
        Ok(Box::new(
            Watch::open(client!(WatchClient, self, Rights::Own), from, self.waiting_bytes_max)
                .await?,
        ))
    }

    async fn leases(&self) -> Result<Vec<i64>, CallError> {
        let listed = self.lease(Rights::Own).lease_leases(api::LeaseLeasesRequest {}).await;
        Ok(answer(listed)?.leases.into_iter().map(|lease| lease.id).collect())
    }

    async fn lease_ttl(&self, id: i64) -> Result<Option<i64>, CallError> {
        let request = api::LeaseTimeToLiveRequest { id, keys: false };
        let lease = answer(self.lease(Rights::Own).lease_time_to_live(request).await)?;
        Ok(Some(lease.granted_ttl).filter(|_| lease.ttl >= 0))
    }

    async fn lease_seconds_left(&self, id: i64) -> Result<i64, CallError> {
        let request = api::LeaseTimeToLiveRequest { id, keys: false };
        Ok(answer(self.lease(Rights::Own).lease_time_to_live(request).await)?.ttl)
    }

    async fn hash(&self, revision: u64) -> Result<Option<Hash>, CallError> {
        let request = api::HashKvRequest { revision: revision.cast_signed() };
        let hashed = answer_unless(Code::OutOfRange, self.maintenance().hash_kv(request).await)?;
        Ok(hashed.map(|hashed| Hash {
            hash: hashed.hash,
            compacted: u64::try_from(hashed.compact_revision).ok(),
        }))
    }

    async fn auth_status(&self) -> Result<Option<AuthStatus>, CallError> {
        let status = self.auth().auth_status(api::AuthStatusRequest {}).await;
        let status = answer_unless(Code::Unimplemented, status)?;
        Ok(status.map(|status| AuthStatus {
            revision: status.auth_revision,
            is_enabled: status.enabled,
        }))
    }

    async fn listing(&self) -> Result<Listing, CallError> {
        users::list(self.auth()).await.map_err(failure)
    }

    async fn alarms(&self) -> Result<Vec<u64>, CallError> {
        let alarms = self.alarm(AlarmAction::Get, 0).await?.alarms.into_iter();
        let corrupt = alarms.filter(|alarm| alarm.alarm == api::AlarmType::Corrupt as i32);
        Ok(corrupt.map(|alarm| alarm.member_id).collect())
    }

    async fn set_alarm(&self, member: u64, is_raised: bool) -> Result<Option<u64>, CallError> {
        let action = if is_raised { AlarmAction::Activate } else { AlarmAction::Deactivate };
        let header = self.alarm(action, member).await?.header;
        Ok(position(header)
            .ok()
            .map(|position| position.revision)
            .filter(|revision| *revision != 0))
    }
}

/// The source's database file.
struct File {
    first: Option<api::SnapshotResponse>,
    parts: Streaming<api::SnapshotResponse>,
}

#[async_trait]
impl Parts for File {
    async fn next(&mut self) -> Result<Option<Bytes>, CallError> {
        let part = match self.first.take() {
            Some(first) => Some(first),
            None => self.parts.message().await.map_err(failure)?,
        };
        Ok(part.map(|part| part.blob))
    }
}

/// Returns how to reach a member of the source.
pub(crate) fn access(
    config: &FollowConfig,
    url: &Url,
) -> Result<(Endpoint, Option<CallerTls>), CallError> {
    // The files may be gone once this cluster is promoted, so they are only read to connect.
    let (identity, trusted_ca) = (config.identity.clone(), config.trusted_ca.clone());
    let tool = Tool { identity, trusted_ca, is_unverified: false };
    let tls =
        url.scheme().is_tls().then(|| CallerTls::of_tool(tool)).transpose().map_err(failed)?;
    Ok((Endpoint { text: url.to_string(), url: url.clone() }, tls))
}

/// Returns a read that costs the source almost nothing.
fn nothing() -> api::RangeRequest {
    api::RangeRequest { key: Bytes::from_static(b"\0"), count_only: true, ..Default::default() }
}

fn answer<T>(answered: Result<tonic::Response<T>, Status>) -> Result<T, CallError> {
    answered.map(tonic::Response::into_inner).map_err(failure)
}

/// Like [`answer`], but returns `None` for an error with this code.
fn answer_unless<T>(
    code: Code,
    answered: Result<tonic::Response<T>, Status>,
) -> Result<Option<T>, CallError> {
    match answered {
        Err(status) if status.code() == code => Ok(None),
        answered => answer(answered).map(Some),
    }
}

fn failed(why: impl ToString) -> CallError {
    CallError::Failed(why.to_string())
}

fn position(header: Option<api::ResponseHeader>) -> Result<Position, CallError> {
    let header = header.ok_or_else(|| failed("the answer has no header"))?;
    let revision = u64::try_from(header.revision).map_err(failed)?;
    Ok(Position { cluster_id: header.cluster_id, revision })
}
