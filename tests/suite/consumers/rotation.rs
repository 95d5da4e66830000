//! Certificates whose user is deleted, as the operator does after a rotation.

use std::fs;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use serde_json::json;
use tests::{Client, Options, Server};
use tokio_stream::StreamExt as _;
use tonic::Code;

use super::http::Endpoint;
use super::{FEW_ROUNDS, SecureCluster, add_users};
use crate::process::run;

fn endpoint(secure: &SecureCluster, user: &str) -> Result<Endpoint> {
    Endpoint::secure(&secure.urls()[0], &secure.sign(user)?, user)
}

fn start() -> Result<SecureCluster> {
    let secure = SecureCluster::start(Options::new(Server::Holdfast, 1).flags(&[FEW_ROUNDS]))?;
    add_users(&endpoint(&secure, "root")?, "app", "/app/")?;
    Ok(secure)
}

fn delete_user(secure: &SecureCluster) -> Result<()> {
    let request = json!({"name": "app"});
    let answer =
        endpoint(secure, "root")?.send("POST", "/v3/auth/user/delete", None, Some(&request))?;
    ensure!(answer.status == 200, "{}", answer.text()?);
    Ok(())
}

#[test]
fn certificate_of_a_deleted_user_gets_no_lease_and_one_without_a_user_does() {
    run(async {
        let mut secure = start()?;
        let clients = [endpoint(&secure, "app")?, endpoint(&secure, "monitor")?];
        let grant = |client: &Endpoint| {
            let answer = client.send("POST", "/v3/lease/grant", None, Some(&json!({"TTL": 60})));
            answer.map_or(0, |answer| answer.status)
        };
        assert_eq!(clients.each_ref().map(grant), [200, 200], "before the deletion");
        delete_user(&secure)?;
        assert_eq!(clients.each_ref().map(grant), [403, 200], "after the deletion");
        secure.cluster.stop(0)?;
        secure.launch(0)?;
        secure.cluster.await_ready(0)?;
        assert_eq!(clients.each_ref().map(grant), [403, 200], "after a restart");
        Ok(())
    });
}

#[test]
fn client_of_a_deleted_user_is_denied_only_after_a_new_handshake() {
    run(async {
        let secure = start()?;
        let files = secure.sign("app")?;
        for kind in ["crt", "key"] {
            fs::copy(files.join(format!("app.{kind}")), files.join(format!("tls.{kind}")))?;
        }
        let client = Client::with_certificate(&secure.urls()[0], &files)?;
        let create = pb::WatchCreateRequest { key: "/app/a".into(), ..Default::default() };
        let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
        let requests = tokio_stream::once(pb::WatchRequest { request_union });
        let mut watch = client.watch().watch(requests.chain(tokio_stream::pending())).await?;
        ensure!(watch.get_mut().message().await?.is_some_and(|it| !it.canceled), "no watch");

        delete_user(&secure)?;
        let end = watch.get_mut().message().await.map_err(|status| status.code());
        ensure!(end == Err(Code::Unavailable), "a client would not resume after {end:?}");
        // The old connection gives no such answer.
        let is_denied = async || {
            let code = client.put("/app/a", "").await.expect_err("the user is gone").code();
            (code == Code::PermissionDenied).then_some(())
        };
        let patience = std::time::Duration::from_secs(30);
        tests::wait::until_async("a new connection", patience, is_denied).await
    });
}
