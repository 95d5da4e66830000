//! Tests comparisons that must take access away, with a member that refuses every change.

use etcd_api::authpb::Permission;
use etcd_api::authpb::permission::Type;
use etcd_api::etcdserverpb as api;
use prost::Message as _;
use serde_json::{Value, json};
use tonic::Code;

use super::*;
use crate::fake_api::FakeApi;
use crate::fake_member::{self, Answer};

const USERS: &str = "/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftusers";
const ROLE: &str = "raftuser:shop/demo/orders";
const USERNAME: &str = "orders.k3f9x2qa";
const READS: [&str; 4] = ["RoleList", "RoleGet", "UserList", "UserGet"];

/// Answers for a store whose only user may read and write the key `a`, and has the role `root` too.
fn answer(method: &str) -> Answer {
    let (header, roles) = (None, vec![ROLE.to_owned(), "root".to_owned()]);
    let perm_type = Type::Readwrite.into();
    let perm = vec![Permission { perm_type, key: "a".into(), ..Permission::default() }];
    let users = vec![USERNAME.to_owned()];
    let message = match method {
        "RoleList" => api::AuthRoleListResponse { header, roles }.encode_to_vec(),
        "RoleGet" => api::AuthRoleGetResponse { header, perm }.encode_to_vec(),
        "UserList" => api::AuthUserListResponse { header, users }.encode_to_vec(),
        "UserGet" => api::AuthUserGetResponse { header, roles }.encode_to_vec(),
        _ => return Err((Code::Unavailable, "etcdserver: request timed out")),
    };
    Ok(message.leak())
}

fn api_with(user: Value) -> FakeApi {
    FakeApi::default()
        .with("/api/v1/namespaces/shop/secrets", json!({"metadata": {}, "items": []}))
        .with(USERS, json!({"metadata": {}, "items": [user]}))
        .with(&format!("{USERS}/{}", user["metadata"]["name"].as_str().unwrap()), user)
}

fn user(name: &str, permissions: &Value) -> Value {
    let spec = json!({"cluster": "demo", "permissions": permissions});
    json!({"metadata": {"name": name, "namespace": "shop", "uid": name}, "spec": spec})
}

/// Runs a comparison that is outdated after its first change. Returns its result and the changes.
async fn compare(api: &FakeApi) -> (Result<UsersStatus>, Vec<String>) {
    let (member, recorded) = fake_member::start(None, answer).await;
    let changes = || {
        let methods = recorded.lock().clone().into_iter().map(|(method, _)| method);
        Vec::from_iter(methods.filter(|method| !READS.contains(&method.as_str())))
    };
    let comparison = Comparison {
        client: &api.client(),
        recorder: &Recorder::new(api.client(), "test".to_owned()),
        cluster: &RaftCluster::new("demo", serde_json::from_value(json!({"auth": {}})).unwrap()),
        context: &ClusterContext::demo(),
        member: &member,
        is_enforced: true,
        is_current: &|| changes().is_empty(),
    };
    (comparison.run(&mut Notes::default()).await, changes())
}

#[tokio::test]
async fn failed_revocation_fails_the_comparison_and_shows_in_the_users_status() {
    for (permissions, change) in [
        (json!([]), "RoleRevokePermission"),
        (json!([{"key": "a", "access": "Read"}]), "RoleGrantPermission"),
        (json!([{"key": "a", "access": "ReadWrite"}]), "UserRevokeRole"),
    ] {
        let mut user = user("orders", &permissions);
        user["status"] = json!({"username": USERNAME, "rotationGeneration": 1});
        let api = api_with(user);
        let (result, changes) = compare(&api).await;
        assert_eq!(changes, [change], "{result:?}");
        assert!(result.is_err(), "the comparison is complete although {change} has failed");
        let (_, written) = api.recorded().pop().expect("the status is written");
        assert_eq!(written["status"]["conditions"][0]["reason"], "Failing");
    }
}

#[tokio::test]
async fn deleted_user_comes_before_new_ones_which_an_interruption_skips() {
    let (result, changes) = compare(&api_with(user("new", &json!([])))).await;
    assert_eq!(changes, ["UserDelete"], "{result:?}");
    assert!(result.unwrap_err().is::<StaleObservation>());
}
