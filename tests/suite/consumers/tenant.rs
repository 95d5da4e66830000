//! The API server of a tenant, which may use only the keys that Kamaji gave it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use certificates::Request;
use serde_json::{Value, json};
use tests::address::Loopback;
use tests::go::Compiler;
use tests::process::Process;
use tests::programs::{self, require};
use tests::wait;
use xtask::kubernetes::ApiServer;

use super::http::Endpoint;
use super::kamaji::{TENANT, start_store};
use super::{SecureCluster, encoded};
use crate::process::run;

/// Time limit for the start of the API server, and for a change of the members.
const READY_MAX: Duration = Duration::from_secs(90);
/// Time limit until a repeated write succeeds.
const CREATED_MAX: Duration = Duration::from_secs(40);
const PORT: u16 = 25443;
const OBJECTS: &str = "/api/v1/namespaces/default/configmaps";

/// Starts the API server and waits until it is ready. `root` may use it.
fn start(program: &Path, secure: &SecureCluster, address: &str) -> Result<(Process, Endpoint)> {
    let (user, prefix) = TENANT;
    let directory = secure.sign("accounts")?;
    secure.authority.sign(&Request::server([address]))?.write(&directory, "apiserver")?;
    let file = |name: &str| directory.join(name).display().to_string();
    let user = |kind| file(&format!("{user}.{kind}"));
    let settings = ApiServer {
        store: &secure.urls().join(","),
        address,
        port: PORT,
        authorization: "AlwaysAllow",
        accounts_verifier: &file("accounts.crt"),
        accounts_key: &file("accounts.key"),
        services: None,
    };
    let words = settings.arguments(&[
        ("etcd-prefix", prefix),
        ("etcd-cafile", &file("ca.crt")),
        ("etcd-certfile", &user("crt")),
        ("etcd-keyfile", &user("key")),
        ("tls-cert-file", &file("apiserver.crt")),
        ("tls-private-key-file", &file("apiserver.key")),
        ("client-ca-file", &file("ca.crt")),
    ]);
    let log = secure.cluster.directory().join("apiserver.log");
    let mut server = Process::start(program, &words, &[], &log)?;
    let url = format!("https://{address}:{PORT}");
    let api = Endpoint::secure(&url, &directory, "root")?;
    let ready = wait::until("the API server", READY_MAX, || {
        let answer = api.send("GET", "/readyz", None, None);
        let is_ready = answer.is_ok_and(|answer| answer.status == 200);
        (is_ready || server.ended().is_some()).then_some(is_ready)
    });
    match ready {
        Ok(true) => Ok((server, api)),
        Ok(false) => bail!("the API server ended:\n{}", server.last_words()),
        Err(error) => Err(error.context(server.last_words())),
    }
}

/// Creates an object. Repeats a write that failed, because its outcome is unknown.
fn create(api: &Endpoint, name: &str) -> Result<()> {
    let body = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    wait::until(format!("{name} to be created"), CREATED_MAX, || {
        let answer = api.send("POST", OBJECTS, None, Some(&body)).ok()?;
        matches!(answer.status, 201 | 409).then_some(())
    })
}

/// Calls the store and returns the answer.
fn call(root: &Endpoint, path: &str, body: &Value) -> Result<Value> {
    let answer = root.send("POST", &format!("/v3/{path}"), None, Some(body))?;
    Ok(serde_json::from_str(&answer.text()?)?)
}

/// Returns the ID of the member with this URL, if there is one.
fn identity(root: &Endpoint, url: &str) -> Result<Option<Value>> {
    let list = call(root, "cluster/member/list", &json!({}))?;
    let members = list["members"].as_array().with_context(|| format!("no members: {list}"))?;
    let found = members.iter().find(|member| member["peerURLs"][0] == url);
    Ok(found.map(|member| member["ID"].clone()))
}

/// Removes a member with its data, and lets an empty one join in its place.
fn replace(secure: &mut SecureCluster, api: &Endpoint, at: usize) -> Result<()> {
    let others = [(at + 1) % 3, (at + 2) % 3];
    let root = Endpoint::secure(&secure.urls()[others[0]], &secure.certificates, "root")?;
    let url = secure.cluster.peer_url(at);
    // An answer may be lost with the leader, so that the list of members decides.
    wait::until(format!("{at} to be removed"), READY_MAX, || {
        let Some(id) = identity(&root, &url).ok()? else { return Some(()) };
        call(&root, "cluster/member/remove", &json!({"ID": id})).ok();
        None
    })?;
    secure.cluster.await_end(at)?;
    create(api, &format!("without-{at}"))?;
    secure.cluster.wipe(at)?;
    wait::until(format!("{at} to be added"), READY_MAX, || {
        if identity(&root, &url).ok()?.is_some() {
            return Some(());
        }
        call(&root, "cluster/member/add", &json!({"peerURLs": [url]})).ok();
        None
    })?;
    secure.cluster.turn_to(at, &others);
    secure.launch(at)?;
    secure.cluster.await_ready(at)?;
    create(api, &format!("with-{at}"))
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn api_server_of_a_tenant_survives_the_replacement_of_every_member() {
        let compiler = require(Compiler::find());
        let program = require(programs::kube_apiserver());
        run(async {
            let mut secure = start_store(&compiler)?;
            let network = Loopback::claim()?;
            let (server, api) = start(&program, &secure, &network.member(0).to_string())?;
            for at in 0..3 {
                let replaced = replace(&mut secure, &api, at);
                replaced
                    .with_context(|| format!("{at}; the API server:\n{}", server.last_words()))?;
            }
            for at in 0..3 {
                for name in [format!("without-{at}"), format!("with-{at}")] {
                    let found = api.send("GET", &format!("{OBJECTS}/{name}"), None, None)?;
                    ensure!(found.status == 200, "{name} is lost: {}", found.status);
                }
            }

            let root = Endpoint::secure(&secure.urls()[0], &secure.certificates, "root")?;
            let count = |key: &str, end: &str| -> Result<Value> {
                let range =
                    json!({"key": encoded(key), "range_end": encoded(end), "count_only": true});
                Ok(call(&root, "kv/range", &range)?["count"].clone())
            };
            let (own, all) = (count("/cp2/", "/cp20")?, count("\0", "\0")?);
            ensure!(own.is_string() && own == all, "{own} of {all} keys are the tenant's");
            Ok(())
        });
    }
}
