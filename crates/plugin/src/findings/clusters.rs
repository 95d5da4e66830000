//! The checks of one cluster.

use etcd_api::holdfast::Finding;
use etcd_api::holdfast::finding::Severity;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use planner::adopt::objects::Objects;
use planner::crd::ConditionType;
use serde_json::json;

use super::installation::{Platform, minor_version};
use super::{Read, Section, Verdict, obstacle};
use crate::cluster::Cluster;
use crate::summary::Summary;

/// What `check` knows about the objects that a cluster needs.
#[derive(Debug)]
pub(crate) struct ClusterFacts {
    pub(crate) pods: Read<Vec<Pod>>,
    /// All volume claims in the namespace.
    pub(crate) claims: Read<Vec<PersistentVolumeClaim>>,
    /// The objects that the specification names, as `KIND NAME`, and whether they exist.
    pub(crate) references: Vec<(String, Read<bool>)>,
    /// What the rules of `holdfast check` say.
    pub(crate) findings: Read<Vec<Finding>>,
    /// The objects of the etcd that the cluster has adopted.
    pub(crate) adopted: Read<Option<Objects>>,
}

pub(crate) fn cluster(cluster: &Cluster, facts: &ClusterFacts, platform: &Platform) -> Section {
    let summary = Summary::of(cluster);
    let mut section = Section::new(format!("Cluster {}/{}", summary.namespace, summary.name));
    if summary.well {
        section.pass(cluster.activity());
    }
    let describe = cluster.kubectl(&format!("describe raftcluster {}", cluster.name()));
    let problems = summary.problems.iter().map(|problem| (Verdict::Failed, problem));
    for (verdict, it) in problems.chain(summary.warnings.iter().map(|it| (Verdict::Warning, it))) {
        let remedy = it.next.clone().filter(|next| *next != cluster.command("check"));
        let message = format!("{}: {}", it.reason, it.message);
        section.add(verdict, message, remedy.or_else(|| Some(describe.clone())));
    }
    for (object, exists) in &facts.references {
        match section.known(object, exists) {
            Some(true) => section.pass(format!("{object} exists")),
            Some(false) => {
                let key = cluster.text("/backup/encryptionKeyRef/name");
                let is_key = key.is_some_and(|name| *object == format!("Secret {name}"));
                let caveat = if is_key { "; backups need their old key" } else { "" };
                let remedy = format!("create it, or correct its name in the RaftCluster{caveat}");
                section.fail(format!("{object} does not exist"), remedy);
            }
            None => {}
        }
    }
    if let Some(pods) = section.known("pods", &facts.pods) {
        self::pods(&mut section, cluster, pods);
    }
    if let Some(Some(objects)) = section.known("the adopted etcd", &facts.adopted) {
        super::adoption::check(&mut section, cluster, objects);
    }
    storage(&mut section, cluster, facts, platform);
    backups(&mut section, cluster, facts);
    version(&mut section, cluster, platform);
    for finding in section.known("the members", &facts.findings).into_iter().flatten() {
        of_members(&mut section, cluster, finding);
    }
    section
}

/// Adds a finding of the members, with its remedy on Kubernetes. The status has already judged the
/// other topics, and only their failures are added.
fn of_members(section: &mut Section, cluster: &Cluster, finding: &Finding) {
    let remedy = match finding.topic.as_str() {
        "certificates" => "renew the Secret of spec.tls, or read the operator's log".to_owned(),
        "space" => format!("raise the sizes in spec.storage, or see {}", cluster.command("top")),
        "memory" => "raise the memory limit in spec.resources".to_owned(),
        "clocks" => "synchronise the clocks of the nodes".to_owned(),
        _ if finding.severity() == Severity::Failed => cluster.command("status"),
        _ => return,
    };
    match finding.severity() {
        Severity::Passed => section.pass(&finding.message),
        Severity::Warning => section.warn(&finding.message, remedy),
        Severity::Failed => section.fail(&finding.message, remedy),
    }
}

fn pods(section: &mut Section, cluster: &Cluster, pods: &[Pod]) {
    for pod in pods {
        if let Some(message) = obstacle(pod) {
            section.fail(message, cluster.kubectl(&format!("describe pod {}", pod.name_any())));
        }
    }
    let nodes: Vec<&String> =
        pods.iter().filter_map(|pod| pod.spec.as_ref()?.node_name.as_ref()).collect();
    let on = |node: &String| nodes.iter().filter(|other| **other == node).count();
    let replicas = cluster.spec.replicas as usize;
    match nodes.iter().max_by_key(|node| on(node)) {
        Some(_) if replicas == 1 => section.warn(
            "a single member serves nobody while it restarts",
            cluster.kubectl(&format!("scale raftcluster {} --replicas 3", cluster.name())),
        ),
        Some(node) if replicas > 1 && on(node) > replicas / 2 => section.warn(
            format!("node {node} has {} of {replicas} members, so its loss stops writes", on(node)),
            "add nodes, and set spec.scheduling.antiAffinity to Required",
        ),
        Some(_) if nodes.len() >= replicas && replicas > 1 => {
            section.pass("no node has a majority of the members");
        }
        Some(_) | None => {}
    }
}

fn storage(section: &mut Section, cluster: &Cluster, facts: &ClusterFacts, platform: &Platform) {
    let Some(classes) = section.known("storage", &platform.classes) else { return };
    let prefix = format!("data-{}-", cluster.name());
    let is_own = |claim: &&PersistentVolumeClaim| {
        claim.name_any().strip_prefix(&prefix).is_some_and(|rest| rest.parse::<u32>().is_ok())
    };
    let mut claims = facts.claims.iter().flatten().filter(is_own);
    let used = claims.find_map(|claim| claim.spec.as_ref()?.storage_class_name.as_deref());
    let name = cluster.text("/storage/storageClassName").or(used);
    // Volumes that an administrator provides need no StorageClass.
    let has_volumes = cluster.is(ConditionType::StorageReady);
    let absent = if has_volumes { Verdict::Warning } else { Verdict::Failed };
    section.storage_class(classes, name, absent);
}

fn backups(section: &mut Section, cluster: &Cluster, facts: &ClusterFacts) {
    let Some(url) = cluster.text("/backup/url") else {
        return section.warn("the cluster has no backups", "set spec.backup");
    };
    if cluster.is(ConditionType::BackupReady) {
        section.pass(format!("the backups in {url} are current"));
    }
    let Some(name) = url.strip_prefix("pvc://").and_then(|rest| rest.split('/').next()) else {
        return;
    };
    let Some(claims) = section.known("the claim for backups", &facts.claims) else { return };
    let Some(claim) = claims.iter().find(|claim| claim.name_any() == name) else {
        let message = format!("the claim {name} for backups does not exist");
        return section.fail(message, "create it with the access mode ReadWriteMany");
    };
    let modes = claim.spec.as_ref().and_then(|spec| spec.access_modes.clone()).unwrap_or_default();
    if modes.iter().any(|mode| mode == "ReadWriteMany") {
        return section.pass(format!("all members can mount the claim {name}"));
    }
    // With one member, only the Jobs of rehearsals and reverts may land on another node.
    let verdict = if cluster.spec.replicas > 1 { Verdict::Failed } else { Verdict::Warning };
    let modes = modes.join(", ");
    let message = format!("the claim {name} is {modes}, so pods on other nodes cannot write to it");
    section.add(verdict, message, Some("use a claim with ReadWriteMany, or a bucket".to_owned()));
}

fn version(section: &mut Section, cluster: &Cluster, platform: &Platform) {
    let mut operators = platform.operators.iter().flatten();
    let Some(operator) = operators.find(|it| it.manages(&cluster.metadata.namespace)) else {
        return;
    };
    let (own, its) = (&cluster.spec.version, operator.version());
    match (minor_version(own), minor_version(its)) {
        (Some(a), Some(b)) if a == b => section.pass(format!("version {own} fits the operator")),
        (Some((major, minor)), Some(b)) if (major, minor) < b => {
            let is_next = (major, minor.saturating_add(1)) == b;
            let remedy = match is_next {
                true => cluster.patch_command(&json!({"version": its})),
                false => "raise spec.version, by one minor version at a time".to_owned(),
            };
            section.warn(format!("version {own} is older than the operator ({its})"), remedy);
        }
        (Some(_), Some(_)) => section
            .warn(format!("version {own} is newer than the operator ({its})"), "upgrade the chart"),
        _ => {}
    }
}
