//! Executes calls about users, roles, locks and elections, and signs requests with tokens.

use std::collections::BTreeMap;
use std::fmt::Debug;

use anyhow::Result;
use bytes::Bytes;
use etcd_api::etcdserverpb as pb;
use etcd_api::v3electionpb::election_client::ElectionClient;
use etcd_api::v3electionpb::{self, LeaderKey};
use etcd_api::v3lockpb::lock_client::LockClient;
use pb::auth_client::AuthClient;
use pb::kv_client::KvClient;
use pb::lease_client::LeaseClient;
use pb::maintenance_client::MaintenanceClient;
use pb::range_request::{SortOrder, SortTarget};
use pb::watch_client::WatchClient;
use tests::Cluster;
use tokio_stream::StreamExt as _;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status, Streaming};

use super::super::call::Call;
use super::super::generate::users::{NOBODY, PASSWORDS};
use crate::draw;

/// Tokens and leaderships of the clients of a cluster.
pub(super) struct Session {
    channel: Channel,
    /// The token from the last login of each user.
    tokens: BTreeMap<String, String>,
    /// The token of the current operation.
    token: Option<String>,
    /// What was last won in each election.
    leaderships: BTreeMap<Bytes, LeaderKey>,
}

/// Makes a call with the current token, and formats the answer.
macro_rules! call {
    ($session:ident, $client:ident, $method:ident, $request:expr) => {
        answer($client.$method($session.sign($request)).await, |response| &mut response.header)
    };
}

impl Session {
    pub(super) fn new(cluster: &Cluster) -> Result<Session> {
        let channel = Endpoint::from_shared(cluster.client_url(0))?.connect_lazy();
        let tokens = BTreeMap::from([(NOBODY.to_owned(), "no token".to_owned())]);
        Ok(Session { channel, tokens, token: None, leaderships: BTreeMap::new() })
    }

    /// Makes the next operations those of a user.
    pub(super) fn begin(&mut self, user: &str) {
        self.token = self.tokens.get(user).cloned();
    }

    /// Makes the next operations those of an anonymous client.
    pub(super) fn end(&mut self) {
        self.token = None;
    }

    /// Adds the token of the current user to a request.
    pub(super) fn sign<T>(&self, message: T) -> Request<T> {
        signed(message, self.token.as_deref())
    }

    pub(super) async fn execute(&mut self, call: Call) -> String {
        if call.is_about_queues() {
            self.queue(call).await
        } else if call.is_about_reading() {
            self.read(call).await
        } else {
            self.manage(call).await
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "only calls about users come here")]
    async fn manage(&mut self, call: Call) -> String {
        let mut auth = AuthClient::new(self.channel.clone());
        match call {
            Call::Enable => call!(self, auth, auth_enable, pb::AuthEnableRequest {}),
            Call::Disable => call!(self, auth, auth_disable, pb::AuthDisableRequest {}),
            Call::AuthStatus => call!(self, auth, auth_status, pb::AuthStatusRequest {}),
            Call::LogIn(request) => {
                let name = request.name.clone();
                let mut result = auth.authenticate(self.sign(request)).await;
                if let Ok(response) = &mut result {
                    self.tokens.insert(name, std::mem::take(&mut response.get_mut().token));
                }
                answer(result, |response| &mut response.header)
            }
            Call::UserAdd(request) => call!(self, auth, user_add, request),
            Call::UserGet(request) => call!(self, auth, user_get, request),
            Call::UserList => call!(self, auth, user_list, pb::AuthUserListRequest {}),
            Call::UserDelete(request) => call!(self, auth, user_delete, request),
            Call::UserChangePassword(request) => call!(self, auth, user_change_password, request),
            Call::UserGrantRole(request) => call!(self, auth, user_grant_role, request),
            Call::UserRevokeRole(request) => call!(self, auth, user_revoke_role, request),
            Call::RoleAdd(request) => call!(self, auth, role_add, request),
            Call::RoleGet(request) => call!(self, auth, role_get, request),
            Call::RoleList => call!(self, auth, role_list, pb::AuthRoleListRequest {}),
            Call::RoleDelete(request) => call!(self, auth, role_delete, request),
            Call::RoleGrantPermission(request) => call!(self, auth, role_grant_permission, request),
            Call::RoleRevokePermission(request) => {
                call!(self, auth, role_revoke_permission, request)
            }
            _ => unreachable!("only calls about users come here"),
        }
    }

    /// Reads in other ways than with a range. Mostly only whether that is allowed is compared.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only calls that read come here")]
    async fn read(&self, call: Call) -> String {
        let channel = self.channel.clone();
        match call {
            Call::RangeStream(request) => {
                let parts = KvClient::new(channel).range_stream(self.sign(request)).await;
                draw::result(&first(parts).await, |part| format!("a part: {}", part.is_some()))
            }
            Call::Watch(request) => {
                let create = pb::watch_request::RequestUnion::CreateRequest(request);
                let create = pb::WatchRequest { request_union: Some(create) };
                // The server answers as long as the stream of requests is open.
                let requests = tokio_stream::once(create).chain(tokio_stream::pending());
                let created = WatchClient::new(channel).watch(self.sign(requests)).await;
                draw::result(&first(created).await, |created| match created {
                    Some(pb::WatchResponse {
                        watch_id, created, canceled, cancel_reason, ..
                    }) => {
                        format!("{watch_id} created {created} canceled {canceled} {cancel_reason}")
                    }
                    None => "no answer".to_owned(),
                })
            }
            Call::KeepAlive(request) => {
                let requests = self.sign(tokio_stream::once(request));
                let answers = LeaseClient::new(channel).lease_keep_alive(requests).await;
                draw::result(&first(answers).await, |answer| {
                    format!("ttl {:?}", answer.as_ref().map(|answer| answer.ttl))
                })
            }
            Call::HashKv => {
                let request = self.sign(pb::HashKvRequest::default());
                let hash = MaintenanceClient::new(channel).hash_kv(request).await;
                draw::result(&hash, |_| "a checksum".to_owned())
            }
            Call::Snapshot => {
                let request = self.sign(pb::SnapshotRequest {});
                let parts = MaintenanceClient::new(channel).snapshot(request).await;
                draw::result(&first(parts).await, |part| format!("a part: {}", part.is_some()))
            }
            _ => unreachable!("only calls that read come here"),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "only locks and elections come here")]
    async fn queue(&mut self, call: Call) -> String {
        let mut lock = LockClient::new(self.channel.clone());
        let mut election = ElectionClient::new(self.channel.clone());
        match call {
            Call::Lock(request) => {
                let (name, lease) = (request.name.clone(), request.lease);
                let request = self.sign(request);
                self.enter(&name, lease, async {
                    answer(lock.lock(request).await, |response| &mut response.header)
                })
                .await
            }
            Call::Unlock(request) => call!(self, lock, unlock, request),
            Call::Campaign(request) => {
                let (name, lease) = (request.name.clone(), request.lease);
                let request = self.sign(request);
                let mut won = None;
                let drawn = self.enter(&name, lease, async {
                    let result = election.campaign(request).await;
                    won =
                        result.as_ref().ok().and_then(|response| response.get_ref().leader.clone());
                    answer(result, |response| &mut response.header)
                });
                let drawn = drawn.await;
                self.leaderships.extend(won.map(|leader| (name, leader)));
                drawn
            }
            Call::Proclaim { election: name, value } => {
                let leader = self.leaderships.get(&name).cloned();
                call!(self, election, proclaim, v3electionpb::ProclaimRequest { leader, value })
            }
            Call::Resign { election: name } => {
                let leader = self.leaderships.get(&name).cloned();
                call!(self, election, resign, v3electionpb::ResignRequest { leader })
            }
            Call::Leader(request) => call!(self, election, leader, request),
            Call::Observe(request) => {
                if self.waiting(&request.name).await.1.is_empty() {
                    return "would wait".to_owned();
                }
                let leader = first(election.observe(self.sign(request)).await).await;
                draw::result(&leader, |leader| match leader {
                    Some(leader) => leader.kv.as_ref().map_or("no key".to_owned(), draw::kv),
                    None => "no answer".to_owned(),
                })
            }
            _ => unreachable!("only locks and elections come here"),
        }
    }

    /// Makes a call that waits until its client is first in a queue, and deletes all older keys
    /// meanwhile. Does not begin to wait if the client's key exists already, or if authentication
    /// is on: clients that wait at an etcd have the permissions of the one that began first.
    async fn enter(&self, name: &[u8], lease: i64, call: impl Future<Output = String>) -> String {
        let own = [name, format!("/{lease:x}").as_bytes()].concat();
        let (is_open, keys) = self.waiting(name).await;
        let has_key = keys.iter().any(|key| *key == own);
        if (has_key || !is_open) && keys.first().is_some_and(|first| *first != own) {
            return "would wait".to_owned();
        }
        let mut call = std::pin::pin!(call);
        loop {
            let keys = tokio::select! {
                biased;
                answer = &mut call => return answer,
                (_, keys) = self.waiting(name) => keys,
            };
            // The client's key is new, so the client waits as soon as the key is there.
            let oldest = keys.first().filter(|oldest| **oldest != own);
            if let Some(oldest) = oldest.filter(|_| keys.iter().any(|key| *key == own)) {
                let delete = pb::DeleteRangeRequest { key: oldest.clone(), ..Default::default() };
                let deleted = KvClient::new(self.channel.clone()).delete_range(delete).await;
                deleted.expect("authentication is off");
            }
        }
    }

    /// Returns whether anonymous clients may read a queue, and its keys, the oldest first. Asks as
    /// `root` if necessary, so that the answer does not depend on the permissions of the current
    /// user.
    async fn waiting(&self, name: &[u8]) -> (bool, Vec<Bytes>) {
        let range = pb::RangeRequest {
            key: [name, b"/"].concat().into(),
            range_end: [name, b"0"].concat().into(),
            sort_target: SortTarget::Create.into(),
            sort_order: SortOrder::Ascend.into(),
            ..Default::default()
        };
        let mut kv = KvClient::new(self.channel.clone());
        let mut found = kv.range(range.clone()).await;
        let is_open = found.is_ok();
        for password in PASSWORDS {
            if found.is_ok() {
                break;
            }
            let (name, password) = ("root".to_owned(), password.to_owned());
            let login = pb::AuthenticateRequest { name, password };
            let login = AuthClient::new(self.channel.clone()).authenticate(login).await;
            let token = login.ok().map(|response| response.into_inner().token);
            found = kv.range(signed(range.clone(), token.as_deref())).await;
        }
        let found = found.expect("root may read everything, and has one of the passwords");
        (is_open, found.into_inner().kvs.into_iter().map(|kv| kv.key).collect())
    }
}

fn signed<T>(message: T, token: Option<&str>) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(token) = token {
        let token = token.parse().expect("a token is printable");
        request.metadata_mut().insert("token", token);
    }
    request
}

/// Returns the first message of a stream.
async fn first<T>(stream: Result<Response<Streaming<T>>, Status>) -> Result<Option<T>, Status> {
    stream?.into_inner().message().await
}

/// Formats an answer with the revision in its header, without the other fields of the header.
fn answer<T: Debug>(
    result: Result<Response<T>, Status>,
    header: impl Fn(&mut T) -> &mut Option<pb::ResponseHeader>,
) -> String {
    let result = result.map(|response| {
        let mut response = response.into_inner();
        let header = header(&mut response).take();
        format!("{} {response:?}", draw::only_header(header.as_ref()))
    });
    draw::result(&result, Clone::clone)
}
