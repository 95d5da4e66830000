//! Reads the source and asks its members, without changing anything.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, ensure};
use ctl::{Pem, Preset, Takeover};
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::{
    AuthUserListRequest, AuthenticateRequest, MemberListRequest, RangeRequest,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use planner::crd::RaftCluster;
use serde_json::{Value, json};

use super::objects::{find, list};
use crate::adoption::{self, Answers, Mounted, Provider, Refusal, Source};
use crate::api::{Kubernetes, explain, valid_name};
use crate::cluster::Cluster;
use crate::commands::check::denied;
use crate::flags::Adopt;
use crate::members::{self, Forward, Link, in_time};
use crate::output::note;
use crate::secrets;
use crate::text::{BAD, WARNING, paragraph};

/// Verbs, API group and resource of what the steps need.
const RIGHTS: [(&str, &str, &str); 10] = [
    ("get create patch delete", planner::crd::GROUP, "raftclusters"),
    ("get list patch", "apps", "statefulsets"),
    ("get list patch", "", "services"),
    ("list delete", "", "pods"),
    ("get create", "", "pods/portforward"),
    ("get create", "", "secrets"),
    ("get", "", "configmaps"),
    ("list", "", "persistentvolumeclaims"),
    ("list", "networking.k8s.io", "networkpolicies"),
    ("list", "discovery.k8s.io", "endpointslices"),
];

/// The objects to create.
#[derive(Default)]
pub(super) struct Wanted {
    pub(super) cluster: Option<Value>,
    pub(super) secret: Option<Value>,
}

/// Fails if there is a refusal.
pub(super) fn refuse(refusals: impl IntoIterator<Item = Refusal>) -> Result<()> {
    let line = |refusal: Refusal| paragraph(&format!("{BAD} "), &refusal.to_string());
    let lines: String = refusals.into_iter().map(line).collect();
    ensure!(lines.is_empty(), "refused, and nothing was changed:\n{lines}");
    Ok(())
}

pub(super) async fn ensure_rights(kubernetes: &Kubernetes) -> Result<()> {
    let rights = RIGHTS.iter().flat_map(|&(verbs, group, resource)| {
        verbs.split(' ').map(move |verb| (verb, group, resource, "adopt"))
    });
    let lacking = denied(kubernetes, None, &kubernetes.namespace, &Vec::from_iter(rights)).await;
    let lacking = lacking.map_err(|cause| anyhow!("cannot check your rights: {cause}"))?;
    let lacking: Vec<_> =
        lacking.iter().map(|(verb, _, what, _)| format!("{verb} {what}")).collect();
    refuse((!lacking.is_empty()).then(|| Refusal::Rights(lacking.join(", "))))
}

/// Returns those values of a Secret that are text.
async fn secret(kubernetes: &Kubernetes, name: &str) -> Result<Option<BTreeMap<String, String>>> {
    let found = kubernetes.api::<Secret>().get_opt(valid_name(name)?).await.map_err(explain)?;
    Ok(found.map(|secret| {
        let data = secret.data.into_iter().flatten();
        data.filter_map(|(key, value)| Some((key, String::from_utf8(value.0).ok()?))).collect()
    }))
}

pub(super) async fn source(kubernetes: &Kubernetes, name: &str) -> Result<Source> {
    let absent = || format!("there is no StatefulSet {name} in namespace {}", kubernetes.namespace);
    let set = find::<StatefulSet>(kubernetes, name).await?.with_context(absent)?;
    let mut mounted = Mounted::new();
    for (kind, name) in adoption::references(&set) {
        let data = match kind {
            Provider::Secret => secret(kubernetes, &name).await?,
            Provider::ConfigMap => {
                find::<ConfigMap>(kubernetes, &name).await?.and_then(|it| it.data)
            }
        };
        mounted.insert((kind, name), data.unwrap_or_default());
    }
    let (sets, pods, services, claims, policies) = tokio::try_join!(
        list::<StatefulSet>(kubernetes, ""),
        list::<Pod>(kubernetes, ""),
        list::<Service>(kubernetes, ""),
        list::<PersistentVolumeClaim>(kubernetes, ""),
        list::<NetworkPolicy>(kubernetes, ""),
    )?;
    Ok(Source { set, sets, pods, services, claims, policies, mounted })
}

/// Prints the findings, and fails if the source is refused.
pub(super) async fn judge(
    kubernetes: &Kubernetes,
    flags: &Adopt,
    source: &Source,
    copy: Option<&Cluster>,
) -> Result<Wanted> {
    let tls_secret = copy.map_or(flags.tls_secret.clone(), secrets::for_clients);
    let tls = match &tls_secret {
        Some(name) => Some(members::certificate_in(kubernetes, name).await?),
        None => None,
    };
    let certificate = tls.as_ref().and_then(|pem| Some(&*pem.identity.as_ref()?.0));
    refuse(adoption::of_objects(source, flags, certificate, copy))?;
    if copy.is_some_and(|copy| copy.field("/follow/promote") == Some(&json!(true))) {
        // The user has begun the promotion, so the source's alarm is no finding.
        return Ok(Wanted::default());
    }
    let name = adoption::password_secret(&flags.name);
    let copied = secret(kubernetes, &name).await?.map(|mut data| data.remove("password"));
    let password = match &flags.password_secret {
        Some(given) => Some(password_in(kubernetes, given).await?),
        None => copied.clone().flatten().filter(|_| copy.is_some()).or(source.password()),
    };
    let answers = ask(kubernetes, source, tls, password.as_deref()).await?;
    note(&source.summary(&answers));
    refuse(adoption::of_members(source, &answers))?;
    let manifest = adoption::manifest(source, &answers, &flags.name, tls_secret.as_deref());
    let is_used =
        answers.has_password && copy.is_none_or(|it| secrets::provided(it).contains(&name));
    let differs = is_used && copied.as_ref().is_some_and(|copied| *copied != password);
    refuse(differs.then(|| Refusal::Leftover("Secret", name.clone())))?;
    if copy.is_none() {
        kubernetes.try_create::<RaftCluster>(&manifest).await?;
    }
    for remark in adoption::remarks(source, &answers, &flags.name, copy) {
        note(&paragraph(&format!("{WARNING} "), &remark));
    }
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
        "stringData": {"password": password}});
    let secret = (is_used && copied.is_none()).then_some(secret);
    Ok(Wanted { cluster: copy.is_none().then_some(manifest), secret })
}

async fn password_in(kubernetes: &Kubernetes, name: &str) -> Result<String> {
    let data = secret(kubernetes, name).await?;
    let data = data.with_context(|| format!("there is no Secret {name}: see --password-secret"))?;
    let found = data.get("password").or(data.values().next().filter(|_| data.len() == 1));
    let found = found.with_context(|| format!("Secret {name} needs the key password"))?;
    Ok(found.trim_end_matches('\n').to_owned())
}

async fn ask(
    kubernetes: &Kubernetes,
    source: &Source,
    tls: Option<Pem>,
    password: Option<&str>,
) -> Result<Answers> {
    let mut answers = Answers::default();
    for (pod, host) in source.record().pods.into_iter().zip(source.hosts()) {
        let forward = Forward::to(kubernetes, &pod, source.port(), host).await?;
        let asked = in_time(async {
            let mut preset = Preset { tls: tls.clone(), ..Preset::default() };
            let anonymous = preset.connect(&forward.endpoint).await?;
            let login = log_in(anonymous.clone(), password).await?;
            if !matches!(login, Login::Needless) && !answers.takeover.has_users {
                answers.takeover = Takeover::with_users(&anonymous.0, &anonymous.1).await;
            }
            if let Login::Token(token) = login {
                preset.token = Some(token);
                answers.has_password = true;
            }
            let link = preset.connect(&forward.endpoint).await?;
            answers.statuses.insert(pod.clone(), members::status(link.clone()).await?);
            if answers.members.is_empty() {
                read_store(link, source, &mut answers).await?;
                // An image or a start script can turn API v2 on without a flag in the pod.
                let root = preset.page(&forward.endpoint, Takeover::V2_ROOT).await;
                answers.takeover.has_v2_keys = root.as_deref().is_ok_and(Takeover::shows_v2_keys);
            }
            Ok(())
        });
        refuse(asked.await.err().map(|error| {
            error.downcast().unwrap_or_else(|error| {
                let cause = forward.take_error().unwrap_or_else(|| super::plain(error));
                Refusal::Silent(pod, format!("{cause:#}"))
            })
        }))?;
    }
    Ok(answers)
}

/// How the copy can get the rights of `root`.
enum Login {
    /// Authentication is off.
    Needless,
    Certificate,
    Token(String),
}

async fn log_in((channel, origin): Link, password: Option<&str>) -> Result<Login> {
    use etcd_api::Refusal::{AuthFailed, AuthNotEnabled, NoPasswordUser};
    let request =
        AuthenticateRequest { name: "root".into(), password: password.unwrap_or_default().into() };
    let mut auth = AuthClient::with_origin(channel, origin);
    match auth.authenticate(request).await {
        Ok(answer) => Ok(Login::Token(answer.into_inner().token)),
        Err(status) if status.message() == AuthNotEnabled.text() => Ok(Login::Needless),
        Err(status) if [AuthFailed.text(), NoPasswordUser.text()].contains(&status.message()) => {
            let has_none = status.message() == NoPasswordUser.text();
            // Only an administrator may list the users.
            if (has_none || password.is_none())
                && auth.user_list(AuthUserListRequest {}).await.is_ok()
            {
                return Ok(Login::Certificate);
            }
            let cause =
                password.map_or("its pod specifies no password", |_| "refuses the password");
            Err(if has_none { Refusal::NoPassword } else { Refusal::Password(cause) }.into())
        }
        Err(status) => Err(status.into()),
    }
}

async fn read_store((channel, origin): Link, source: &Source, answers: &mut Answers) -> Result<()> {
    let mut cluster = ClusterClient::with_origin(channel.clone(), origin.clone());
    answers.members = cluster.member_list(MemberListRequest::default()).await?.into_inner().members;
    if answers.statuses.values().any(|status| !status.errors.is_empty()) {
        return Ok(());
    }
    let mut kv = KvClient::with_origin(channel, origin);
    let (key, range_end) = ("\0".into(), "\0".into());
    let all = RangeRequest { key, range_end, count_only: true, ..Default::default() };
    answers.keys = kv.range(all).await?.into_inner().count.unsigned_abs();
    // The value may be encrypted, but an object's version is the revision of its key.
    let key = format!("/registry/statefulsets/{}/{}", source.namespace(), source.name()).into();
    let own = kv.range(RangeRequest { key, keys_only: true, ..Default::default() }).await?;
    let version = source.set.metadata.resource_version.as_ref().and_then(|it| it.parse().ok());
    answers.stores_itself = own.get_ref().kvs.iter().any(|it| Some(it.mod_revision) >= version);
    Ok(())
}
