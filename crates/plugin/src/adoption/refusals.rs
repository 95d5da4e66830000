//! Why a source is not adopted.

use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use planner::adopt::objects::{Saved, deletes_claims, name_of};
use planner::crd::FollowSpec;
use serde::Deserialize as _;

use super::certificate::{Certificate, needed_names};
use super::source::selects;
use super::{Answers, Source, policies};
use crate::api::selector;
use crate::cluster::Cluster;
use crate::flags::Adopt;

/// The versions of etcd that members can follow.
const VERSIONS: [&str; 4] = ["3.4.", "3.5.", "3.6.", "3.7."];

/// A cause, with its remedy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(
        "{0} manages the StatefulSet, and would undo the move: pause it, and add --sync-paused"
    )]
    Managed(String),
    #[error(
        "the StatefulSet deletes its volume claims when it is scaled down: set its \
         persistentVolumeClaimRetentionPolicy.whenScaled to Retain"
    )]
    DeletesClaims,
    #[error("the StatefulSet has no pods: scale it up")]
    NoPods,
    #[error("the pods have no names in DNS: create the headless Service {0:?} for them")]
    NoHeadless(String),
    #[error("the Service {0} also selects the pod {1}: narrow its selector")]
    SharedService(String, String),
    #[error("the Service {0} was redirected to {1}: continue that adoption, or --cancel it")]
    Taken(String, String),
    #[error("members reach each other through the Service {0}: give them their pods' peer URLs")]
    PeerService(String),
    #[error("etcd serves API v2, which Holdfast lacks: move its clients, and unset enable-v2")]
    V2,
    #[error("etcd serves clients on several ports, and a RaftCluster on one: move all to one port")]
    SeveralPorts,
    #[error(
        "etcd has TLS without client certificates, and a RaftCluster with TLS demands them: give \
         the clients certificates, and set client-cert-auth"
    )]
    NoClientCertificates,
    #[error(
        "etcd ignores the common names in client certificates, and a RaftCluster would treat them \
         as users: make sure that no certificate has the name of another user, and set \
         client-cert-auth"
    )]
    NamesBecomeUsers,
    #[error(
        "etcd has TLS: add --tls-secret with a certificate from the same CA, for servers and \
         clients, with the names {0}"
    )]
    NoCertificate(String),
    #[error("etcd has no TLS, so its clients use none: remove --tls-secret")]
    NeedlessCertificate,
    #[error("the new certificate {0}: issue it again")]
    Certificate(String),
    #[error(
        "NetworkPolicy {0} restricts who may call etcd, and no policy admits clients to the new \
         pods: create one for the label {1}"
    )]
    Unprotected(String, String),
    #[error("the {0} {1} exists, and the new cluster needs that name: choose another name")]
    Collision(&'static str, String),
    #[error("the {0} {1} is left from another cluster: delete it, or choose another name")]
    Leftover(&'static str, String),
    #[error("the RaftCluster exists, but {0}: correct that, or choose another name")]
    OtherCluster(&'static str),
    #[error("you may not {0}: ask for these rights in the namespace")]
    Rights(String),
    #[error(
        "etcd has users, and {0}: give a Secret with the password of root in --password-secret"
    )]
    Password(&'static str),
    #[error("etcd's user root has no password: give --tls-secret the common name root")]
    NoPassword,
    #[error("{0} is not healthy ({1}): repair etcd first, and disarm its alarms")]
    Unhealthy(String, String),
    #[error("{0} cannot be asked ({1}): make sure that it runs, and accepts any --tls-secret")]
    Silent(String, String),
    #[error("{0} runs etcd {1}, and Holdfast follows 3.4 to 3.7: change to one of these")]
    Version(String, String),
    #[error("the member {0:x} is outside the StatefulSet, and would keep running: remove it")]
    Outsider(u64),
    #[error("{0} belongs to another etcd than the first pod: repair etcd first")]
    Split(String),
    #[error(
        "this Kubernetes keeps its own objects in that etcd, and the operator cannot run the store \
         that it depends on: see \"Moving in and out\" in the manual"
    )]
    OwnStore,
}

/// Returns what would put the StatefulSet back.
fn manager(metadata: &ObjectMeta) -> Option<String> {
    let keys = metadata.labels.iter().chain(&metadata.annotations).flat_map(|all| all.keys());
    let writers = metadata.managed_fields.iter().flatten().filter_map(|it| it.manager.as_ref());
    let marks = Vec::from_iter(keys.chain(writers));
    let tools = [("argocd", "Argo CD"), ("fluxcd.io/", "Flux")];
    let tool = tools.iter().find(|(word, _)| marks.iter().any(|mark| mark.contains(word)));
    let owner = metadata.owner_references.iter().flatten().find(|it| it.controller == Some(true));
    let owner = owner.map(|it| format!("{} {}", it.kind, it.name));
    owner.or(tool.map(|(_, tool)| (*tool).to_owned()))
}

/// Judges the objects. `certificate` is that of the new members, and `copy` their cluster.
pub(crate) fn of_objects(
    source: &Source,
    flags: &Adopt,
    certificate: Option<&[u8]>,
    copy: Option<&Cluster>,
) -> Vec<Refusal> {
    let name = &flags.name;
    let gap = policies::gap(source, name, copy).filter(|gap| !gap.is_chosen);
    let manager = if flags.sync_paused { None } else { manager(&source.set.metadata) };
    let all = [
        manager.map(Refusal::Managed),
        deletes_claims(&source.set).then_some(Refusal::DeletesClaims),
        source.record().pods.is_empty().then_some(Refusal::NoPods),
        source.is_on("enable-v2").then_some(Refusal::V2),
        (source.listeners().len() > 1).then_some(Refusal::SeveralPorts),
        of_tls(source, name, certificate),
        gap.map(|gap| Refusal::Unprotected(gap.policy.to_owned(), selector(name))),
        copy.map_or_else(|| of_name(source, name), |copy| of_copy(source, copy)),
    ];
    all.into_iter().flatten().chain(of_services(source)).collect()
}

fn of_tls(source: &Source, name: &str, certificate: Option<&[u8]>) -> Option<Refusal> {
    if !source.has_tls() {
        return certificate.map(|_| Refusal::NeedlessCertificate);
    }
    // With either setting, etcd demands a certificate.
    if !source.is_on("client-cert-auth") && source.setting("trusted-ca-file").is_none() {
        return Some(Refusal::NoClientCertificates);
    }
    let old = source.certificate();
    match certificate.map(Certificate::read) {
        None => Some(Refusal::NoCertificate(needed_names(old.as_ref(), source, name).join(", "))),
        Some(None) => Some(Refusal::Certificate("is not in PEM format".to_owned())),
        Some(Some(new)) => new.flaw(old.as_ref(), source, name).map(Refusal::Certificate),
    }
}

fn of_services(source: &Source) -> Vec<Refusal> {
    let mut all = Vec::new();
    let record = source.record();
    let named = |name: &String| source.own_services().find(|it| name_of(&it.metadata) == name);
    let address = |service: &Service| service.spec.as_ref()?.cluster_ip.clone();
    if named(&record.headless_service).and_then(address).as_deref() != Some("None") {
        all.push(Refusal::NoHeadless(record.headless_service.clone()));
    }
    // The Jobs of a chart often have the labels of its members.
    let is_other = |pod: &&Pod| {
        !source.has_pod(pod)
            && pod.metadata.owner_references.iter().flatten().all(|it| it.kind != "Job")
    };
    for service in record.all_services().filter_map(named) {
        let name = name_of(&service.metadata).to_owned();
        let mut others = source.pods.iter().filter(is_other).map(|pod| &pod.metadata);
        if let Some(saved) = Saved::of(service) {
            all.push(Refusal::Taken(name, saved.cluster));
        } else if let Some(pod) = others.find(|pod| selects(service, pod)) {
            all.push(Refusal::SharedService(name, name_of(pod).to_owned()));
        }
    }
    all
}

fn has(all: &[impl Resource], name: &str) -> bool {
    all.iter().any(|object| name_of(object.meta()) == name)
}

fn of_name(source: &Source, name: &str) -> Option<Refusal> {
    if has(&source.sets, name) {
        return Some(Refusal::Collision("StatefulSet", name.to_owned()));
    }
    for service in [name.to_owned(), format!("{name}-peers")] {
        if has(&source.services, &service) {
            return Some(Refusal::Collision("Service", service));
        }
    }
    let secrets = ["peer-ca", "peer-tls", "operator-token"].map(|end| format!("{name}-{end}"));
    if let Some((_, secret)) = source.mounted.keys().find(|(_, it)| secrets.contains(it)) {
        return Some(Refusal::Collision("Secret", secret.clone()));
    }
    let mut claims = (0..9).map(|ordinal| format!("data-{name}-{ordinal}"));
    claims.find(|it| has(&source.claims, it)).map(|it| Refusal::Leftover("volume claim", it))
}

/// Judges whether a RaftCluster that exists is a copy of the source.
pub(crate) fn of_copy(source: &Source, copy: &Cluster) -> Option<Refusal> {
    let follow = copy.field("/follow").and_then(|it| FollowSpec::deserialize(it).ok());
    let names = source.record();
    let namespace = source.namespace();
    let domains = [":".into(), format!(".{namespace}:"), format!(".{namespace}.svc")];
    let hosts: Vec<String> = domains.iter().flat_map(|domain| names.followed(domain)).collect();
    let is_pod = |url: &String| hosts.iter().any(|host| url.contains(&format!("://{host}")));
    let cause = if !follow.as_ref().is_some_and(|it| it.endpoints.iter().all(is_pod)) {
        "spec.follow.endpoints are not the pods of this StatefulSet"
    } else if follow.is_some_and(|it| it.source_lost) {
        "spec.follow.sourceLost would let both clusters take writes"
    } else if copy.field("/tls/client/disabled").is_some() == source.has_tls() {
        "the cluster and etcd must both use TLS for clients, or neither"
    } else {
        return None;
    };
    Some(Refusal::OtherCluster(cause))
}

/// Judges what the running etcd says.
pub(crate) fn of_members(source: &Source, answers: &Answers) -> Vec<Refusal> {
    let mut all = Vec::new();
    let mut inside = Vec::new();
    for (pod, status) in &answers.statuses {
        let id = status.header.as_ref().map_or(0, |header| header.member_id);
        if !VERSIONS.iter().any(|version| status.version.starts_with(version)) {
            all.push(Refusal::Version(pod.clone(), status.version.clone()));
        } else if !status.errors.is_empty() {
            all.push(Refusal::Unhealthy(pod.clone(), status.errors.join(", ").trim().to_owned()));
        } else if inside.contains(&id) || !answers.members.iter().any(|it| it.id == id) {
            all.push(Refusal::Split(pod.clone()));
        }
        inside.push(id);
    }
    let outside = answers.members.iter().filter(|member| !inside.contains(&member.id));
    all.extend(outside.map(|member| Refusal::Outsider(member.id)));
    for service in source.record().services {
        let forms = [format!("://{service}:"), format!("://{service}.{}", source.namespace())];
        let mut urls = answers.members.iter().flat_map(|member| &member.peer_ur_ls);
        if inside.len() > 1 && urls.any(|url| forms.iter().any(|form| url.contains(form))) {
            all.push(Refusal::PeerService(service));
        }
    }
    let ignores_names =
        answers.takeover.has_users && source.has_tls() && !source.is_on("client-cert-auth");
    all.extend(ignores_names.then_some(Refusal::NamesBecomeUsers));
    all.extend(answers.stores_itself.then_some(Refusal::OwnStore));
    all
}
