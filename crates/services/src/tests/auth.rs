//! Users, roles and permissions, for every method of every service.

use std::future::Future;
use std::pin::Pin;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use etcd_api::authpb::permission::Type;
use etcd_api::authpb::{Permission, UserAddOptions};
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::watch_client::WatchClient;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use etcd_api::etcdserverpb::watch_server::WatchServer;
use etcd_api::holdfast::PrefixesRequest;
use etcd_api::holdfast::usage_client::UsageClient;
use etcd_api::v3electionpb::election_client::ElectionClient;
use etcd_api::v3electionpb::{self as election, LeaderKey};
use etcd_api::v3lockpb::lock_client::LockClient;
use etcd_api::v3lockpb::{LockRequest, UnlockRequest};
use tls::Identity;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use transport::{Peer, Remote};

use super::*;

/// The clients of a member.
#[derive(Clone)]
struct Services {
    kv: KvClient<KvServer<KvService>>,
    lease: LeaseClient<LeaseServer<LeaseService>>,
    cluster: ClusterClient<ClusterServer<ClusterService>>,
    maintenance: MaintenanceClient<MaintenanceServer<MaintenanceService>>,
    auth: AuthClient<AuthServer<AuthService>>,
    watch: WatchClient<WatchServer<WatchService>>,
    lock: LockClient<LockServer<LockService>>,
    election: ElectionClient<ElectionServer<ElectionService>>,
    usage: UsageClient<UsageServer<UsageService>>,
}

/// Who sends a request.
#[derive(Clone, Debug, Default)]
struct Who {
    token: Option<String>,
    common_name: Option<&'static str>,
}

impl Who {
    fn with_token(token: &str) -> Who {
        Who { token: Some(token.to_owned()), common_name: None }
    }

    fn with_certificate(common_name: &'static str) -> Who {
        Who { token: None, common_name: Some(common_name) }
    }

    fn send<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.parse().unwrap());
        }
        let common_name = self.common_name.map(str::to_owned);
        let identity =
            common_name.is_some().then(|| Identity { common_name, ..Identity::default() });
        request.extensions_mut().insert(Arc::new(Peer::new(Remote::Unix, identity)));
        request
    }
}

impl Services {
    fn of(member: &Member) -> Services {
        let (admission, metrics) = (member.admission(), &member.metrics);
        let watch = WatchService::new(admission.clone(), LIMITS, metrics);
        let kv = KvService::new(admission.clone(), LIMITS, Arc::clone(metrics));
        let cluster = ClusterService::new(admission.clone(), LIMITS, metrics);
        let lease = LeaseService::new(admission.clone(), metrics);
        let lock = LockService::new(admission.clone(), watch.clone(), metrics);
        let election = ElectionService::new(admission.clone(), watch.clone(), metrics);
        let auth = AuthService::new(admission.clone(), metrics);
        let usage = UsageService::new(admission.clone(), metrics);
        let maintenance = MaintenanceService::new(admission, Arc::clone(metrics));
        Services {
            kv: KvClient::new(KvServer::new(kv)),
            lease: LeaseClient::new(LeaseServer::new(lease)),
            cluster: ClusterClient::new(ClusterServer::new(cluster)),
            maintenance: MaintenanceClient::new(MaintenanceServer::new(maintenance)),
            auth: AuthClient::new(AuthServer::new(auth)),
            watch: WatchClient::new(watch.into_server(4_096)),
            lock: LockClient::new(LockServer::new(lock)),
            election: ElectionClient::new(ElectionServer::new(election)),
            usage: UsageClient::new(UsageServer::new(usage)),
        }
    }

    /// Adds a user with a role of the same name, which has this permission for `a…`.
    async fn add(&mut self, name: &str, kind: Option<Type>) {
        let (name, role) = (name.to_owned(), name.to_owned());
        let add = api::AuthUserAddRequest {
            name: name.clone(),
            password: "secret".to_owned(),
            ..Default::default()
        };
        self.auth.user_add(add).await.unwrap();
        if let Some(kind) = kind {
            self.auth.role_add(api::AuthRoleAddRequest { name: role.clone() }).await.unwrap();
            self.grant(&role, kind, "a", "b").await;
        }
        let grant = api::AuthUserGrantRoleRequest { user: name, role };
        self.auth.user_grant_role(grant).await.unwrap();
    }

    async fn grant(&mut self, role: &str, kind: Type, key: &str, range_end: &str) {
        let perm =
            Permission { perm_type: kind.into(), key: bytes(key), range_end: bytes(range_end) };
        let grant = api::AuthRoleGrantPermissionRequest { name: role.to_owned(), perm: Some(perm) };
        let grant = Who::with_token(member::OPERATOR).send(grant);
        self.auth.role_grant_permission(grant).await.unwrap();
    }

    async fn log_in(&mut self, name: &str, password: &str) -> Result<Who, Status> {
        let login =
            api::AuthenticateRequest { name: name.to_owned(), password: password.to_owned() };
        let answer = self.auth.authenticate(login).await?.into_inner();
        Ok(Who::with_token(&answer.token))
    }

    /// Returns the services of a member with authentication on, and the users `root`, `reader` and
    /// `writer`.
    async fn with_users(member: &Member) -> Services {
        let mut services = Services::of(member);
        services.add("root", None).await;
        services.add("reader", Some(Type::Read)).await;
        services.add("writer", Some(Type::Write)).await;
        services.auth.auth_enable(api::AuthEnableRequest {}).await.unwrap();
        services
    }
}

type Outcome = Pin<Box<dyn Future<Output = Result<(), Status>>>>;

/// Makes a function that calls a method, and returns its error.
macro_rules! call {
    ($service:ident.$method:ident($message:expr)) => {
        (stringify!($service.$method), |mut services: Services, who: Who| -> Outcome {
            let request = who.send($message);
            Box::pin(async move { services.$service.$method(request).await.map(drop) })
        })
    };
}

fn leader() -> Option<LeaderKey> {
    Some(LeaderKey { name: bytes("a"), key: bytes("a/1"), rev: 1, lease: 7 })
}

fn put(key: &str) -> api::PutRequest {
    api::PutRequest { key: bytes(key), ..Default::default() }
}

fn usage(prefix: &str) -> PrefixesRequest {
    PrefixesRequest { prefix: bytes(prefix), ..Default::default() }
}

fn delete(key: &str, range_end: &str) -> api::DeleteRangeRequest {
    api::DeleteRangeRequest { key: bytes(key), range_end: bytes(range_end), ..Default::default() }
}

/// Returns a transaction that writes `a` if its comparison fails, which it has none of.
fn txn() -> api::TxnRequest {
    let request = Some(api::request_op::Request::RequestPut(put("a")));
    api::TxnRequest { failure: vec![api::RequestOp { request }], ..Default::default() }
}

/// A method with its name, and the outcome for each caller: `.` for allowed, `E` for "user name is
/// empty", `T` for "invalid auth token", `D` for "permission denied".
type Row = ((&'static str, fn(Services, Who) -> Outcome), &'static str);

/// The callers: nobody; an invalid token; the certificate of `reader`; the tokens of `reader`,
/// `writer` and `root`; the operator.
fn methods_for_keys() -> Vec<Row> {
    let keep_alive = |mut services: Services, who: Who| -> Outcome {
        let requests = tokio_stream::iter([api::LeaseKeepAliveRequest { id: 7 }]);
        let request = who.send(requests);
        Box::pin(async move {
            let mut answers = services.lease.lease_keep_alive(request).await?.into_inner();
            answers.next().await.unwrap().map(drop)
        })
    };
    vec![
        (call!(kv.range(range("a", ""))), "ET..D.."),
        (call!(kv.range(range("a", "c"))), "ETDDD.."),
        (call!(kv.range(range("a", "\0"))), "ETDDD.."),
        (call!(kv.range_stream(range("a", "b"))), "ET..D.."),
        (call!(kv.range(api::RangeRequest { serializable: true, ..range("b", "") })), "ETDDD.."),
        (call!(usage.prefixes(usage("a"))), "ET..D.."),
        (call!(usage.prefixes(usage("b"))), "ETDDD.."),
        (call!(usage.prefixes(usage(""))), "ETDDD.."),
        (call!(kv.put(put("a"))), "ETDD..."),
        (call!(kv.put(put("b"))), "ETDDD.."),
        (call!(kv.put(api::PutRequest { lease: 7, ..put("a") })), "ETDDD.."),
        (call!(kv.put(api::PutRequest { prev_kv: true, ..put("a") })), "ETDDD.."),
        (call!(kv.delete_range(delete("a", ""))), "ETDD..."),
        (call!(kv.delete_range(delete("a", "c"))), "ETDDD.."),
        (call!(kv.txn(txn())), "ETDD..."),
        (call!(kv.compact(api::CompactionRequest::default())), "ETDDD.."),
        (call!(lease.lease_grant(api::LeaseGrantRequest { ttl: 60, id: 9 })), "ET....."),
        (("lease.lease_keep_alive", keep_alive), "ETDDD.."),
        (
            call!(lease.lease_time_to_live(api::LeaseTimeToLiveRequest { id: 7, keys: false })),
            "ET.....",
        ),
        (
            call!(lease.lease_time_to_live(api::LeaseTimeToLiveRequest { id: 7, keys: true })),
            "ETDDD..",
        ),
        (call!(lease.lease_leases(api::LeaseLeasesRequest {})), "ETDDD.."),
        (call!(lease.lease_revoke(api::LeaseRevokeRequest { id: 7 })), "ETDDD.."),
    ]
}

/// Like [`methods_for_keys`], for the other services. The last one turns authentication off.
fn methods_for_all_else() -> Vec<Row> {
    vec![
        (call!(cluster.member_list(api::MemberListRequest::default())), "ET....."),
        (call!(cluster.member_add(api::MemberAddRequest::default())), "ETDDD.."),
        (call!(cluster.member_remove(api::MemberRemoveRequest { id: 5 })), "ETDDD.."),
        (call!(cluster.member_update(api::MemberUpdateRequest::default())), "ETDDD.."),
        (call!(cluster.member_promote(api::MemberPromoteRequest { id: 5 })), "ETDDD.."),
        (call!(maintenance.alarm(api::AlarmRequest::default())), "ET....."),
        (
            call!(maintenance.alarm(api::AlarmRequest { action: 2, ..Default::default() })),
            "ETDDD..",
        ),
        (call!(maintenance.status(api::StatusRequest {})), "ET....."),
        (call!(maintenance.defragment(api::DefragmentRequest {})), "ETDDD.."),
        (call!(maintenance.hash(api::HashRequest {})), "ETDDD.."),
        (call!(maintenance.hash_kv(api::HashKvRequest::default())), "ETDDD.."),
        (call!(maintenance.snapshot(api::SnapshotRequest {})), "ETDDD.."),
        (call!(maintenance.move_leader(api::MoveLeaderRequest { target_id: 5 })), "ETDDD.."),
        (call!(maintenance.downgrade(api::DowngradeRequest::default())), "ETDDD.."),
        (call!(lock.lock(LockRequest { name: bytes("a"), lease: 99 })), "ETDDD.."),
        (call!(lock.unlock(UnlockRequest { key: bytes("a/x") })), "ETDD..."),
        (call!(lock.unlock(UnlockRequest { key: bytes("b") })), "ETDDD.."),
        (call!(election.leader(election::LeaderRequest { name: bytes("a") })), "ET..D.."),
        (
            call!(
                election
                    .proclaim(election::ProclaimRequest { leader: leader(), value: bytes("v") })
            ),
            "ETDDD..",
        ),
        (call!(election.resign(election::ResignRequest { leader: leader() })), "ETDDD.."),
        (call!(auth.auth_status(api::AuthStatusRequest {})), ".T....."),
        (call!(auth.authenticate(api::AuthenticateRequest::default())), "......."),
        (call!(auth.user_add(api::AuthUserAddRequest::default())), "ETDDD.."),
        (call!(auth.user_get(api::AuthUserGetRequest { name: "reader".to_owned() })), "ET..D.."),
        (call!(auth.user_list(api::AuthUserListRequest {})), "ETDDD.."),
        (call!(auth.user_delete(api::AuthUserDeleteRequest::default())), "ETDDD.."),
        (
            call!(auth.user_change_password(api::AuthUserChangePasswordRequest::default())),
            "ETDDD..",
        ),
        (call!(auth.user_grant_role(api::AuthUserGrantRoleRequest::default())), "ETDDD.."),
        (call!(auth.user_revoke_role(api::AuthUserRevokeRoleRequest::default())), "ETDDD.."),
        (call!(auth.role_add(api::AuthRoleAddRequest { name: "r".to_owned() })), "ETDDD.."),
        (call!(auth.role_get(api::AuthRoleGetRequest { role: "reader".to_owned() })), "ET..D.."),
        (call!(auth.role_list(api::AuthRoleListRequest {})), "ETDDD.."),
        (call!(auth.role_delete(api::AuthRoleDeleteRequest::default())), "ETDDD.."),
        (
            call!(auth.role_grant_permission(api::AuthRoleGrantPermissionRequest::default())),
            "ETDDD..",
        ),
        (
            call!(auth.role_revoke_permission(api::AuthRoleRevokePermissionRequest::default())),
            "ETDDD..",
        ),
        (call!(auth.auth_enable(api::AuthEnableRequest {})), "ETDDD.."),
        (call!(auth.auth_disable(api::AuthDisableRequest {})), "ETDDD.."),
    ]
}

#[tokio::test]
async fn every_method_is_allowed_to_those_who_have_the_right() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let operator = Who::with_token(member::OPERATOR);
    // A lease with a key that only administrators may write.
    let grant = operator.send(api::LeaseGrantRequest { ttl: 60, id: 7 });
    services.lease.lease_grant(grant).await.unwrap();
    let leased = operator.send(api::PutRequest { lease: 7, ..put("z") });
    services.kv.put(leased).await.unwrap();
    let callers = [
        Who::default(),
        Who::with_token("no token"),
        Who::with_certificate("reader"),
        services.log_in("reader", "secret").await.unwrap(),
        services.log_in("writer", "secret").await.unwrap(),
        services.log_in("root", "secret").await.unwrap(),
        operator,
    ];
    for ((name, call), expected) in methods_for_keys().into_iter().chain(methods_for_all_else()) {
        let mut outcomes = String::new();
        for caller in &callers {
            let result = call(services.clone(), caller.clone()).await;
            outcomes.push(match result.as_ref().err().map(Status::message) {
                // Without a name, users and roles are refused with the same text.
                Some("etcdserver: user name is empty") if caller.token.is_none() => 'E',
                Some("etcdserver: invalid auth token") => 'T',
                Some("etcdserver: permission denied") => 'D',
                _ => '.',
            });
        }
        assert_eq!(outcomes, expected, "{name}");
    }
}

#[tokio::test]
async fn logins_are_refused_with_etcds_errors() {
    let member = Member::alone().await;
    let mut services = Services::of(&member);
    assert_refused(services.log_in("root", "secret").await, Refusal::AuthNotEnabled);
    let mut services = Services::with_users(&member).await;
    let options = Some(UserAddOptions { no_password: true });
    let tls = api::AuthUserAddRequest { name: "tls".to_owned(), options, ..Default::default() };
    let add = Who::with_token(member::OPERATOR).send(tls);
    services.auth.user_add(add).await.unwrap();
    for (name, password, refusal) in [
        ("root", "wrong", Refusal::AuthFailed),
        ("root", "", Refusal::AuthFailed),
        ("nobody", "secret", Refusal::AuthFailed),
        ("", "", Refusal::AuthFailed),
        ("tls", "secret", Refusal::NoPasswordUser),
    ] {
        assert_refused(services.log_in(name, password).await, refusal);
    }
    let long = api::AuthUserAddRequest { password: "p".repeat(73), ..Default::default() };
    let long = api::AuthUserAddRequest { name: "long".to_owned(), ..long };
    let add = Who::with_token(member::OPERATOR).send(long);
    assert_refused(services.auth.user_add(add).await, Refusal::PasswordTooLong);
}

#[tokio::test]
async fn token_ends_with_the_password_and_with_the_user() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let root = services.log_in("root", "secret").await.unwrap();
    let writer = services.log_in("writer", "secret").await.unwrap();
    services.kv.put(writer.send(put("a"))).await.unwrap();
    let password = api::AuthUserChangePasswordRequest {
        name: "writer".to_owned(),
        password: "new".to_owned(),
        ..Default::default()
    };
    services.auth.user_change_password(root.send(password)).await.unwrap();
    assert_refused(services.kv.put(writer.send(put("a"))).await, Refusal::InvalidAuthToken);
    assert_refused(services.log_in("writer", "secret").await, Refusal::AuthFailed);
    let writer = services.log_in("writer", "new").await.unwrap();
    services.kv.put(writer.send(put("a"))).await.unwrap();
    let delete = api::AuthUserDeleteRequest { name: "writer".to_owned() };
    services.auth.user_delete(root.send(delete)).await.unwrap();
    assert_refused(services.kv.put(writer.send(put("a"))).await, Refusal::InvalidAuthToken);
}

#[tokio::test]
async fn shown_permissions_are_those_of_etcd() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let root = services.log_in("root", "secret").await.unwrap();
    let get = |role: &str| root.send(api::AuthRoleGetRequest { role: role.to_owned() });
    let reader = services.auth.role_get(get("reader")).await.unwrap().into_inner();
    let expected = Permission { perm_type: 0, key: bytes("a"), range_end: bytes("b") };
    assert_eq!(reader.perm, [expected]);
    assert_refused(services.auth.role_get(get("root")).await, Refusal::RoleNotFound);
    let add = root.send(api::AuthRoleAddRequest { name: "root".to_owned() });
    services.auth.role_add(add).await.unwrap();
    let shown = services.auth.role_get(get("root")).await.unwrap().into_inner();
    let expected = Permission { perm_type: 2, key: bytes(""), range_end: bytes("\0") };
    assert_eq!(shown.perm, [expected]);
}

#[tokio::test]
async fn watches_end_with_the_permission() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let reader = services.log_in("reader", "secret").await.unwrap();
    let (requests, received) = mpsc::channel(8);
    let create = |key: &str, range_end: &str| api::WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(api::WatchCreateRequest {
            key: bytes(key),
            range_end: bytes(range_end),
            ..Default::default()
        })),
    };
    for (key, range_end) in [("a", "b"), ("a", "\0"), ("", ""), ("a1", "")] {
        requests.send(create(key, range_end)).await.unwrap();
    }
    let answers = services.watch.watch(reader.send(ReceiverStream::new(received))).await.unwrap();
    let mut answers = answers.into_inner();
    const DENIED: &str = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    for expected in [(0, true, ""), (-1, true, DENIED), (-1, true, DENIED), (1, true, "")] {
        let answer = answers.next().await.unwrap().unwrap();
        assert_eq!((answer.watch_id, answer.created, &*answer.cancel_reason), expected);
        assert_eq!(answer.canceled, !expected.2.is_empty());
    }
    // The rest of the permission is enough for the second watch.
    services.grant("reader", Type::Read, "a1", "").await;
    let revoke = api::AuthRoleRevokePermissionRequest {
        role: "reader".to_owned(),
        key: bytes("a"),
        range_end: bytes("b"),
    };
    let revoke = Who::with_token(member::OPERATOR).send(revoke);
    services.auth.role_revoke_permission(revoke).await.unwrap();
    let ended = answers.next().await.unwrap().unwrap();
    assert_eq!((ended.watch_id, ended.canceled, &*ended.cancel_reason), (0, true, DENIED));
    let write = Who::with_token(member::OPERATOR).send(put("a1"));
    services.kv.put(write).await.unwrap();
    let event = answers.next().await.unwrap().unwrap();
    assert_eq!((event.watch_id, event.events.len()), (1, 1));
}

#[tokio::test]
async fn lock_is_left_by_a_client_that_goes_away_while_it_waits() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    services.grant("writer", Type::Readwrite, "l/", "l0").await;
    let writer = services.log_in("writer", "secret").await.unwrap();
    let lock = || writer.send(LockRequest { name: bytes("l"), lease: 0 });
    services.lock.lock(lock()).await.unwrap();
    let clients = Clients::of(&member);
    let mut waits = services.lock.clone();
    let waiting = tokio::spawn({
        let lock = lock();
        async move { waits.lock(lock).await }
    });
    let mut read = clients.kv.clone();
    let mut len = async || {
        let read_all = Who::with_token(member::OPERATOR).send(range("l/", "l0"));
        read.range(read_all).await.unwrap().into_inner().count
    };
    while len().await != 2 {}
    waiting.abort();
    while len().await != 1 {}
}

#[tokio::test]
async fn refused_lock_leaves_the_keys_of_others() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let operator = Who::with_token(member::OPERATOR);
    services.kv.put(operator.send(put("a/7"))).await.unwrap();
    // It may write the key, but not read the queue.
    let writer = services.log_in("writer", "secret").await.unwrap();
    let lock = writer.send(LockRequest { name: bytes("a"), lease: 7 });
    let refused = services.lock.lock(lock).await.unwrap_err();
    assert_eq!(refused.message(), Refusal::PermissionDenied.text());
    // Whatever the call left to do is done before the second of these.
    services.kv.put(operator.send(put("x"))).await.unwrap();
    services.kv.put(operator.send(put("x"))).await.unwrap();
    let left = services.kv.range(operator.send(range("a/7", ""))).await.unwrap().into_inner();
    assert_eq!(left.count, 1);
}

fn new_password(name: &str, password: &str) -> Request<api::AuthUserChangePasswordRequest> {
    let (name, password) = (name.to_owned(), password.to_owned());
    let change = api::AuthUserChangePasswordRequest { name, password, ..Default::default() };
    Who::with_token(member::OPERATOR).send(change)
}

#[tokio::test]
async fn watch_outlasts_a_password_which_opens_no_more_of_them() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let reader = services.log_in("reader", "secret").await.unwrap();
    let (requests, received) = mpsc::channel(8);
    let create = api::WatchCreateRequest { key: bytes("a"), ..Default::default() };
    let create = api::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    requests.send(create.clone()).await.unwrap();
    let answers = services.watch.watch(reader.send(ReceiverStream::new(received))).await.unwrap();
    let mut answers = answers.into_inner();
    assert!(answers.next().await.unwrap().unwrap().created);
    services.auth.user_change_password(new_password("reader", "secret")).await.unwrap();
    services.kv.put(Who::with_token(member::OPERATOR).send(put("a"))).await.unwrap();
    let event = answers.next().await.unwrap().unwrap();
    assert_eq!((event.canceled, event.events.len()), (false, 1));
    requests.send(create).await.unwrap();
    let refused = answers.next().await.unwrap().unwrap();
    assert!(refused.cancel_reason.ends_with(Refusal::OldAuthRevision.text()), "{refused:?}");
}

#[tokio::test]
async fn observer_outlasts_a_password_and_ends_with_the_permission() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let operator = Who::with_token(member::OPERATOR);
    let reader = services.log_in("reader", "secret").await.unwrap();
    let observe = reader.send(election::LeaderRequest { name: bytes("a") });
    let mut leaders = services.election.observe(observe).await.unwrap().into_inner();
    services.auth.user_change_password(new_password("reader", "new")).await.unwrap();
    services.kv.put(operator.send(put("a/1"))).await.unwrap();
    assert_eq!(leaders.next().await.unwrap().unwrap().kv.unwrap().key, "a/1");
    let delete = operator.send(api::AuthRoleDeleteRequest { role: "reader".to_owned() });
    let (ended, deleted) = tokio::join!(leaders.next(), services.auth.role_delete(delete));
    deleted.unwrap();
    assert_refused(ended.unwrap(), Refusal::PermissionDenied);
}

#[tokio::test]
async fn password_is_set_by_its_hash_and_is_never_empty() {
    let member = Member::alone().await;
    let mut services = Services::with_users(&member).await;
    let by_hash = |hash: &str| {
        let mut change = new_password("reader", "");
        change.get_mut().hashed_password = BASE64_STANDARD.encode(hash);
        change
    };
    let refused = services.auth.user_change_password(by_hash("no hash")).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    services.log_in("reader", "secret").await.unwrap();
    services.auth.user_change_password(by_hash(&bcrypt::hash("new", 4).unwrap())).await.unwrap();
    services.log_in("reader", "new").await.unwrap();
    services.auth.user_change_password(new_password("reader", "")).await.unwrap();
    for password in ["", "new"] {
        assert_refused(services.log_in("reader", password).await, Refusal::AuthFailed);
    }
}

#[tokio::test]
async fn limit_for_requests_holds_for_every_service() {
    let member = Member::alone().await;
    let mut services = Services::of(&member);
    let long = || "x".repeat(LIMITS.request_bytes_max);
    let campaign = election::CampaignRequest { value: bytes(&long()), ..Default::default() };
    let user = api::AuthUserAddRequest { name: long(), ..Default::default() };
    let added = api::MemberAddRequest { peer_ur_ls: vec![long()], is_learner: true };
    for refused in [
        services.election.campaign(campaign).await.map(drop),
        services.lock.lock(LockRequest { name: bytes(&long()), lease: 0 }).await.map(drop),
        services.auth.role_add(api::AuthRoleAddRequest { name: long() }).await.map(drop),
        services.auth.user_add(user).await.map(drop),
        services.cluster.member_add(added).await.map(drop),
    ] {
        assert_refused(refused, Refusal::RequestTooLarge);
    }
}
