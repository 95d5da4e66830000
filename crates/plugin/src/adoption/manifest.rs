//! The RaftCluster that behaves like the source.

use kube::Resource as _;
use planner::adopt::objects::{label, name_of};
use planner::crd::{RaftCluster, quantity_of};
use serde_json::{Value, json};

use super::settings::pod_spec;
use super::source::claim_templates;
use super::{Answers, Source, policies};
use crate::cluster::Cluster;
use crate::members::CLIENT_PORT;

const GIB: u64 = 1 << 30;

/// Memory that the manual plans for each key.
const KEY_BYTES: u64 = 1300;

/// Numbers that clients notice, and for which `spec.server` has no field.
const LIMITS: [&str; 4] =
    ["max-request-bytes", "max-txn-ops", "max-concurrent-streams", "auth-token-ttl"];

/// Times of that kind.
const INTERVALS: [&str; 3] = [
    "grpc-keepalive-min-time",
    "watch-progress-notify-interval",
    "experimental-watch-progress-notify-interval",
];

/// Beginnings of settings for which the operator has values of its own.
const REPLACED: &str = "name data-dir listen-client listen-peer advertise- initial- peer- \
                        cert-file key-file trusted-ca-file client-cert-auth root-password \
                        on-k8s cluster-domain";

/// Returns the name of the Secret with the copied password of `root`.
pub(crate) fn password_secret(cluster: &str) -> String {
    format!("{cluster}-adopted-root")
}

pub(super) fn replicas(source: &Source) -> usize {
    (source.record().pods.len() | 1).clamp(3, 9)
}

/// Returns `None` if the source's setting cannot be read.
fn compaction(source: &Source) -> Option<Value> {
    let retention = source.setting("auto-compaction-retention").unwrap_or_else(|| "0".into());
    let mode = source.setting("auto-compaction-mode").unwrap_or_else(|| "periodic".into());
    let (mode, retention) = match (mode.as_str(), retention.parse::<u32>()) {
        (_, Ok(0)) => ("Periodic", "0".to_owned()),
        ("revision", Ok(revisions)) => ("Revision", revisions.to_string()),
        ("periodic", Ok(hours)) => ("Periodic", format!("{hours}h")),
        ("periodic", Err(_)) => {
            ("Periodic", format!("{}s", humantime::parse_duration(&retention).ok()?.as_secs()))
        }
        _ => return None,
    };
    Some(json!({"mode": mode, "retention": retention}))
}

fn is_passed_on(flag: &str, value: &str) -> bool {
    (LIMITS.contains(&flag) && value.parse::<u64>().is_ok())
        || (INTERVALS.contains(&flag) && humantime::parse_duration(value).is_ok())
}

/// etcd reports its quota since 3.6.
fn quota_bytes(source: &Source, answers: &Answers) -> u64 {
    let reported = answers.statuses.values().map(|status| status.db_size_quota).max();
    let set = source.setting("quota-backend-bytes").and_then(|it| it.parse().ok());
    let known = [reported, set].into_iter().flatten().find(|bytes| *bytes > 0);
    known.map_or(2 * GIB, i64::unsigned_abs).clamp(16 << 20, 100 * GIB)
}

fn storage_class(source: &Source) -> Option<&str> {
    let template = claim_templates(&source.set).first()?;
    let first = format!("{}-{}", name_of(&template.metadata), source.record().pods.first()?);
    let claim = source.claims.iter().find(|claim| name_of(&claim.metadata) == first);
    claim
        .unwrap_or(template)
        .spec
        .as_ref()?
        .storage_class_name
        .as_deref()
        .filter(|it| !it.is_empty())
}

/// Returns the RaftCluster `name`. `tls` is the Secret with its certificate.
pub(crate) fn manifest(source: &Source, answers: &Answers, name: &str, tls: Option<&str>) -> Value {
    let scheme = if source.has_tls() { "https" } else { "http" };
    let url = |host: &String| format!("{scheme}://{host}:{}", source.port());
    let flags = source.settings().into_iter().filter(|(flag, value)| is_passed_on(flag, value));
    let quota = quota_bytes(source, answers);
    let size = |bytes: u64| quantity_of(bytes.next_multiple_of(GIB));
    let mut spec = json!({
        "replicas": replicas(source),
        "protectMembership": true,
        "storage": {"size": size(4 * quota)},
        "tls": {"client": {"disabled": {}}},
        "server": {
            "quotaBytes": quota,
            "autoCompaction": compaction(source).unwrap_or(json!({"retention": "0"})),
            "extraArgs": Vec::from_iter(flags.map(|(flag, value)| format!("--{flag}={value}"))),
        },
        "follow": {
            "endpoints": Vec::from_iter(source.hosts().iter().map(url)),
            "forwardWrites": !answers.takeover.has_users,
        },
    });
    let memory = answers.keys.min(u32::MAX.into()) * KEY_BYTES;
    if memory > GIB / 2 {
        spec["resources"] = json!({
            "requests": {"cpu": "250m", "memory": size(memory)},
            "limits": {"memory": size((2 * memory).max(4 * GIB))},
        });
    }
    if let Some(class) = storage_class(source) {
        spec["storage"]["storageClassName"] = class.into();
    }
    let pod = pod_spec(&source.set).cloned().unwrap_or_default();
    if let Some(selector) = pod.node_selector {
        spec["podTemplate"]["nodeSelector"] = json!(selector);
    }
    if let Some(tolerations) = pod.tolerations {
        spec["podTemplate"]["tolerations"] = json!(tolerations);
    }
    if let Some(secret) = tls {
        spec["tls"]["client"] = json!({"secretRef": {"name": secret}});
        spec["follow"]["tls"] = spec["tls"]["client"].clone();
    }
    if answers.takeover.has_users {
        spec["auth"] = json!({});
    }
    if answers.has_password {
        let secret = json!({"name": password_secret(name)});
        spec["auth"] = json!({"rootPasswordSecretRef": secret});
        spec["follow"]["login"] = json!({"passwordSecretRef": secret});
    }
    json!({
        "apiVersion": RaftCluster::api_version(&()),
        "kind": "RaftCluster",
        "metadata": {"name": name, "namespace": source.namespace()},
        "spec": spec,
    })
}

/// Returns the names of the settings that the manifest lacks. Their values may be secret.
fn left_out(source: &Source, answers: &Answers) -> Vec<String> {
    let mut settings = source.settings();
    settings.retain(|flag, value| {
        let is_taken = is_passed_on(flag, value)
            || (flag.starts_with("auto-compaction-") && compaction(source).is_some())
            || (flag == "quota-backend-bytes" && value.parse() == Ok(quota_bytes(source, answers)));
        !is_taken && !REPLACED.split(' ').any(|start| flag.starts_with(start))
    });
    let pod = pod_spec(&source.set).cloned().unwrap_or_default();
    let fields = [
        pod.affinity.map(|_| "affinity"),
        pod.topology_spread_constraints.map(|_| "topologySpreadConstraints"),
        pod.priority_class_name.map(|_| "priorityClassName"),
        (pod.containers.len() > 1).then_some("sidecars"),
    ];
    settings.into_keys().chain(fields.into_iter().flatten().map(str::to_owned)).collect()
}

/// Returns the major version of the source's chart, if that is called etcd, like Bitnami's.
fn chart_version(source: &Source) -> Option<u32> {
    let version = label(&source.set.metadata, "helm.sh/chart")?.strip_prefix("etcd-")?;
    version.split('.').next()?.parse().ok()
}

/// Returns what the user should know before the cluster `name` takes over.
pub(crate) fn remarks(
    source: &Source,
    answers: &Answers,
    name: &str,
    copy: Option<&Cluster>,
) -> Vec<String> {
    let mut all = Vec::new();
    let old = source.name();
    let record = source.record();
    if !source.has_tls() {
        all.push(format!("{name} has no TLS for clients, like {old}. That cannot change later."));
    }
    let left_out = left_out(source, answers);
    if !left_out.is_empty() {
        all.push(format!("Not carried over: {}.", left_out.join(", ")));
    }
    if source.port() != CLIENT_PORT {
        all.push(format!(
            "Clients that connect to individual pods must change to port {CLIENT_PORT}."
        ));
    }
    if claim_templates(&source.set).is_empty() {
        all.push(format!("{old} has no volume claims, so its own data may be lost with its pods."));
    }
    for service in source.own_services().map(|it| name_of(&it.metadata)) {
        if !record.all_services().any(|it| it == service) {
            all.push(format!("The Service {service} has no port for clients, and is not moved."));
        }
    }
    if chart_version(source) >= Some(11) {
        all.push(format!(
            "The chart's pre-upgrade Job will try to remove the members of {name}, and so fail \
             each upgrade until you turn off etcd or preUpgradeJob.enabled."
        ));
    }
    if let Some(gap) = policies::gap(source, name, copy) {
        all.push(format!(
            "NetworkPolicy {} admits clients to {old}, and no policy admits the same clients to \
             {name}. Add them, unless you want to shut them out.",
            gap.policy
        ));
    }
    all.extend(answers.takeover.warnings().iter().map(|warning| format!("Note that {warning}.")));
    all.extend(policies::concerning(source).iter().map(|policy| {
        format!(
            "NetworkPolicy {policy} selects or refers to the pods of {old}. Make sure that {name} \
             may connect to them, and that clients may connect to {name}."
        )
    }));
    all
}
