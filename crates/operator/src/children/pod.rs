//! The pod template: how the server runs.
//!
//! Any change of the template restarts every member of every cluster. So changes are collected
//! under a generation number, `status.template`: new clusters get the latest template, existing
//! ones with the next change that restarts all their pods. Earlier templates are built exactly as
//! they were.
//!
//! ```text
//! 1   as in the first builds of version 0.1.0
//! 2   user IDs are left to a platform that assigns them; no proxy of a service mesh in front of
//!     members, which have mutual TLS; Linux nodes only; a default that `spec.resources` leaves out
//!     still holds
//! 3   the anti-affinity stays beside other affinities; the pod's status shows the last error of
//!     versions that write no termination message
//! ```

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceRequirements;
use planner::Capability;
use planner::crd::{
    AntiAffinity, CompactionMode, PullPolicy, RaftCluster, RaftClusterSpec, RaftClusterStatus,
    ServerSpec, StorageFormat,
};
use planner::observed::Audience;
use serde_json::{Value, json};

use super::{additions, backup, follow, restore};
use crate::image::LOADED;
use crate::names::{
    CLIENT_PORT, CertificateSource, ClusterContext, METRICS_PORT, PEER_PORT, ours, source,
};

/// Mount path of the volume.
const VOLUME_PATH: &str = "/var/lib/holdfast";

/// Directory with the operator's token.
pub(super) const TOKEN_PATH: &str = "/etc/holdfast/operator-token";

/// User ID of the server.
const USER: i64 = 65532;

/// Returns the pod template.
pub(super) fn template(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Value {
    let given = &cluster.spec.pod_template;
    let (mut labels, mut annotations) = outside_the_mesh(generation(cluster));
    labels.extend(context.inherited.labels.clone());
    labels.extend(given.metadata.labels.clone());
    labels.extend(context.labels());
    annotations.extend(context.inherited.annotations.clone());
    annotations.extend(given.metadata.annotations.clone());
    annotations.insert(ours("version"), cluster.spec.version.clone());
    annotations.insert("kubectl.kubernetes.io/default-container".into(), "holdfast".into());
    if let Some(uid) = operator_token(cluster) {
        // Members read the token only when they start.
        annotations.insert(ours("operator-token"), uid.to_owned());
    }
    let mut pod = pod(cluster, context, token);
    additions::add_to_pod(given, &mut pod);
    restore::add_to_pod(cluster, context, &mut pod);
    json!({"metadata": {"labels": labels, "annotations": annotations}, "spec": pod})
}

/// Returns the template's generation for a cluster.
pub(crate) fn generation(cluster: &RaftCluster) -> u32 {
    match &cluster.status {
        Some(status) => status.template_for(&cluster.spec.version),
        None => RaftClusterStatus::TEMPLATE,
    }
}

/// Returns the UID of the Secret with the operator's token, if the members have one. They keep it
/// when `spec.auth` is removed, because authentication may still be on.
pub(super) fn operator_token(cluster: &RaftCluster) -> Option<&str> {
    cluster.status.as_ref()?.operator_token.as_deref()
}

type Names = BTreeMap<String, String>;

/// Returns labels and annotations that keep Istio and Linkerd from adding a proxy to the pods. The
/// operator connects to members by their addresses, from outside the mesh.
pub(super) fn outside_the_mesh(generation: u32) -> (Names, Names) {
    if generation < 2 {
        return (Names::new(), Names::new());
    }
    let pair = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let labels = [("sidecar.istio.io/inject", "false"), ("istio.io/dataplane-mode", "none")];
    (labels.map(pair).into(), [("linkerd.io/inject", "disabled")].map(pair).into())
}

/// Returns the specification of a member's pod, without the user's additions.
pub(super) fn pod(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Value {
    let given = &cluster.spec.pod_template;
    let generation = generation(cluster);
    let mut pod = json!({
        "serviceAccountName": given.service_account_name.as_ref().unwrap_or(&context.name),
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        // A leader first stores the last changes, for up to 20 seconds.
        "terminationGracePeriodSeconds": if cluster.spec.backup.is_some() { 60 } else { 30 },
        "securityContext": security_context(cluster, context),
        "containers": [container(cluster, context, token)],
        "volumes": volumes(cluster, context),
        "topologySpreadConstraints": spread(cluster, context),
    });
    if generation >= 3 {
        pod["containers"][0]["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
    }
    let mut set = |key: &str, value: Value| pod[key] = value;
    if let Some(affinity) = affinity(cluster, context) {
        set("affinity", affinity);
    }
    let mut nodes = given.node_selector.clone();
    if generation >= 2 {
        nodes.entry("kubernetes.io/os".to_owned()).or_insert_with(|| "linux".to_owned());
    }
    if !nodes.is_empty() {
        set("nodeSelector", json!(nodes));
    }
    if !given.tolerations.is_empty() {
        set("tolerations", json!(given.tolerations));
    }
    if let Some(class) = &given.priority_class_name {
        set("priorityClassName", json!(class));
    }
    if !cluster.spec.image.pull_secrets.is_empty() {
        set("imagePullSecrets", json!(cluster.spec.image.pull_secrets));
    }
    pod
}

fn security_context(cluster: &RaftCluster, context: &ClusterContext) -> Value {
    let given = cluster.spec.pod_template.security_context.clone().unwrap_or_default();
    // `OnRootMismatch` would miss a new `runAsUser` with the same `fsGroup`.
    let change_policy = if given.fs_group.is_some() { "Always" } else { "OnRootMismatch" };
    let mut security = json!({
        "runAsNonRoot": true,
        "fsGroupChangePolicy": change_policy,
        "seccompProfile": {"type": "RuntimeDefault"},
    });
    if generation(cluster) < 2 || !context.assigns_users {
        // With another `fsGroup`, Kubernetes makes the existing files accessible to the new user.
        for id in ["runAsUser", "runAsGroup", "fsGroup"] {
            security[id] = json!(given.run_as_user.unwrap_or(USER));
        }
    }
    for (name, value) in json!(given).as_object().into_iter().flatten() {
        security[name] = value.clone();
    }
    security
}

fn container(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Value {
    let image = &cluster.spec.image;
    let repository = image.repository.as_deref().unwrap_or(LOADED);
    let full = match &image.digest {
        Some(digest) => format!("{repository}@{digest}"),
        None => format!("{repository}:{}", cluster.spec.version),
    };
    let policy = match image.pull_policy {
        PullPolicy::Always => "Always",
        PullPolicy::IfNotPresent => "IfNotPresent",
        PullPolicy::Never => "Never",
    };
    let mut mounts = vec![json!({"name": "data", "mountPath": VOLUME_PATH})];
    for audience in [Audience::Client, Audience::Peer] {
        if source(cluster, audience).is_on() {
            let name = format!("{audience}-tls");
            mounts.push(json!({"name": name, "mountPath": dir(audience), "readOnly": true}));
        }
    }
    let mut env = vec![
        json!({"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}),
    ];
    if operator_token(cluster).is_some() {
        let name = "operator-token";
        mounts.push(json!({"name": name, "mountPath": TOKEN_PATH, "readOnly": true}));
        // The variable of `--operator-token-file`: early builds of version 0.1.0 warn about an
        // unknown variable, but refuse to start with an unknown flag.
        let file = format!("{TOKEN_PATH}/token");
        env.push(json!({"name": "HOLDFAST_OPERATOR_TOKEN_FILE", "value": file}));
        let is_protected = cluster.status.iter().any(|it| cluster.spec.protects_membership(it));
        if is_protected && !Capability::ProtectedMembership.is_missing_in(&cluster.spec.version) {
            env.push(json!({"name": "HOLDFAST_PROTECT_MEMBERSHIP", "value": "true"}));
        }
    }
    if let Some((_, mount)) = cluster.spec.follow.as_ref().and_then(follow::volume) {
        mounts.push(mount);
    }
    if let Some(backup) = &cluster.spec.backup {
        mounts.extend(backup::volumes(backup).into_iter().map(|(_, mount)| mount));
        env.extend(backup::environment(backup));
    }
    let probe = |path: &str, period: u32, timeout: u32, failures: u32| {
        json!({
            "httpGet": {"path": path, "port": "metrics"},
            "periodSeconds": period,
            "timeoutSeconds": timeout,
            "failureThreshold": failures,
        })
    };
    json!({
        "name": "holdfast",
        "image": full,
        "imagePullPolicy": policy,
        "args": arguments(cluster, context, token),
        "env": env,
        "ports": [
            {"name": "client", "containerPort": CLIENT_PORT},
            {"name": "peer", "containerPort": PEER_PORT},
            {"name": "metrics", "containerPort": METRICS_PORT},
        ],
        // Reading a long log at start may take minutes.
        "startupProbe": probe("/livez", 1, 2, 1800),
        "livenessProbe": probe("/livez", 10, 5, 6),
        "readinessProbe": probe("/readyz", 2, 3, 2),
        "resources": resources(cluster),
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": mounts,
    })
}

/// Returns requests and limits of the container. If only one of processor and memory is set, the
/// other keeps its default. Empty `resources` request nothing.
fn resources(cluster: &RaftCluster) -> ResourceRequirements {
    let mut resources = cluster.spec.resources.clone();
    let mut defaults = RaftClusterSpec::default().resources;
    // The default limit fits the default quota. With less than twice the quota, members with
    // snapshots would be killed.
    if ServerSpec::default().quota_bytes < cluster.spec.server.quota_bytes {
        defaults.limits = None;
    }
    let given = |resources: &ResourceRequirements, name: Option<&str>| {
        let amounts = [&resources.requests, &resources.limits].into_iter().flatten();
        amounts.flat_map(BTreeMap::keys).any(|key| name.is_none_or(|name| name == key))
    };
    if generation(cluster) < 2 || !given(&resources, None) {
        return resources;
    }
    for name in
        ["cpu", "memory"].into_iter().filter(|name| !given(&cluster.spec.resources, Some(name)))
    {
        for (amounts, defaults) in [
            (&mut resources.requests, &defaults.requests),
            (&mut resources.limits, &defaults.limits),
        ] {
            if let Some(default) = defaults.as_ref().and_then(|defaults| defaults.get(name)) {
                amounts.get_or_insert_default().insert(name.to_owned(), default.clone());
            }
        }
    }
    resources
}

fn arguments(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Vec<String> {
    let server = &cluster.spec.server;
    let client = source(cluster, Audience::Client);
    let peer = source(cluster, Audience::Peer);
    let host = format!("$(POD_NAME).{}.{}.svc", context.peer_service(), context.namespace);
    // The list contains all possible members, so that scaling out restarts no pod.
    let join: Vec<String> = context
        .ordinals()
        .map(|ordinal| format!("{}:{PEER_PORT}", context.host(ordinal)))
        .collect();
    let mode = match server.auto_compaction.mode {
        CompactionMode::Periodic => "periodic",
        CompactionMode::Revision => "revision",
    };
    let mut arguments = vec![
        "--name=$(POD_NAME)".to_owned(),
        format!("--data-dir={VOLUME_PATH}/data"),
        format!("--listen-client-urls={}://0.0.0.0:{CLIENT_PORT}", client.scheme()),
        format!("--advertise-client-urls={}://{host}:{CLIENT_PORT}", client.scheme()),
        format!("--listen-peer-urls={}://0.0.0.0:{PEER_PORT}", peer.scheme()),
        format!("--initial-advertise-peer-urls={}://{host}:{PEER_PORT}", peer.scheme()),
        format!("--listen-metrics-urls=http://0.0.0.0:{METRICS_PORT}"),
        format!("--initial-cluster-token={token}"),
        format!("--join={}", join.join(",")),
        format!("--heartbeat-interval={}", server.heartbeat_millis),
        format!("--election-timeout={}", server.election_millis),
        format!("--quota-backend-bytes={}", server.quota_bytes),
        format!("--snapshot-count={}", server.snapshot_count),
        format!("--auto-compaction-mode={mode}"),
        format!("--auto-compaction-retention={}", server.auto_compaction.retention),
    ];
    for (audience, prefix) in [(Audience::Client, ""), (Audience::Peer, "peer-")] {
        if source(cluster, audience).is_on() {
            let dir = dir(audience);
            arguments.push(format!("--{prefix}cert-file={dir}/tls.crt"));
            arguments.push(format!("--{prefix}key-file={dir}/tls.key"));
            arguments.push(format!("--{prefix}trusted-ca-file={dir}/ca.crt"));
            arguments.push(format!("--{prefix}client-cert-auth=true"));
        }
    }
    arguments.extend(cluster.spec.follow.iter().flat_map(follow::arguments));
    arguments
        .extend(cluster.spec.backup.iter().flat_map(|backup| backup::arguments(backup, context)));
    arguments.extend(cluster.spec.ui.then(|| "--ui".to_owned()));
    arguments.extend(storage_format(cluster).map(|format| format!("--storage-format={format}")));
    arguments.extend(server.extra_args.iter().cloned());
    arguments
}

/// Returns the value of `--storage-format`. Versions before 0.2.0 have snapshots, and no such flag.
fn storage_format(cluster: &RaftCluster) -> Option<&'static str> {
    match cluster.spec.storage.format? {
        StorageFormat::Segments => Some("segments"),
        StorageFormat::Snapshots if Capability::Segments.is_missing_in(&cluster.spec.version) => {
            None
        }
        StorageFormat::Snapshots => Some("snapshots"),
    }
}

/// Returns the directory with the certificates of an audience.
pub(super) fn dir(audience: Audience) -> String {
    format!("/etc/holdfast/{audience}-tls")
}

fn volumes(cluster: &RaftCluster, context: &ClusterContext) -> Vec<Value> {
    let mut volumes = Vec::new();
    for audience in [Audience::Client, Audience::Peer] {
        let piece = |secret: &str, files: &[&str]| {
            let items: Vec<Value> =
                files.iter().map(|file| json!({"key": file, "path": file})).collect();
            json!({"secret": {"name": secret, "items": items}})
        };
        let all = ["ca.crt", "tls.crt", "tls.key"];
        let leaf = context.leaf_secret(audience);
        let sources = match source(cluster, audience) {
            CertificateSource::Off => continue,
            // Bundle and certificate are in two Secrets because they change at different times.
            CertificateSource::Auto => vec![
                piece(&context.authority_secret(audience), &["ca.crt"]),
                piece(&leaf, &["tls.crt", "tls.key"]),
            ],
            CertificateSource::Secret(name) => vec![piece(name, &all)],
            CertificateSource::Issuer(_) => vec![piece(&leaf, &all)],
        };
        volumes.push(json!({
            "name": format!("{audience}-tls"),
            "projected": {"sources": sources, "defaultMode": 0o440},
        }));
    }
    if operator_token(cluster).is_some() {
        volumes.push(json!({
            "name": "operator-token",
            "secret": {"secretName": context.token_secret(), "defaultMode": 0o440},
        }));
    }
    if let Some((volume, _)) = cluster.spec.follow.as_ref().and_then(follow::volume) {
        volumes.push(volume);
    }
    let backups = cluster.spec.backup.iter().flat_map(backup::volumes);
    volumes.extend(backups.map(|(volume, _)| volume));
    volumes
}

fn affinity(cluster: &RaftCluster, context: &ClusterContext) -> Option<Value> {
    let (template, scheduling) = (&cluster.spec.pod_template, &cluster.spec.scheduling);
    let given = template.affinity.as_ref().map(|given| json!(given));
    // Before generation 3, `Required` was refused beside any affinity.
    let is_added = generation(cluster) >= 3 || scheduling.anti_affinity == AntiAffinity::Required;
    if template.has_anti_affinity() || (given.is_some() && !is_added) {
        return given;
    }
    let term = json!({
        "topologyKey": scheduling.topology_key,
        "labelSelector": {"matchLabels": context.selector()},
    });
    let rule = match scheduling.anti_affinity {
        AntiAffinity::None => return given,
        AntiAffinity::Required => {
            json!({"requiredDuringSchedulingIgnoredDuringExecution": [term]})
        }
        AntiAffinity::Preferred => json!({
            "preferredDuringSchedulingIgnoredDuringExecution": [
                {"weight": 100, "podAffinityTerm": term},
            ],
        }),
    };
    let mut affinity = given.unwrap_or_default();
    affinity["podAntiAffinity"] = rule;
    Some(affinity)
}

fn spread(cluster: &RaftCluster, context: &ClusterContext) -> Value {
    match &cluster.spec.pod_template.topology_spread_constraints {
        Some(given) => json!(given),
        None => json!([{
            "maxSkew": 1,
            "topologyKey": "topology.kubernetes.io/zone",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": context.selector()},
        }]),
    }
}
