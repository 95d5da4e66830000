//! NetworkPolicies that allow what members and Jobs need, and nothing else.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::EnvVar;
use planner::crd::{BackupSpec, RaftCluster};
use planner::observed::Child;
use serde_json::{Value, json};

use super::{child_name, object, restore};
use crate::names::{CLIENT_PORT, ClusterContext, METRICS_PORT, PEER_PORT, ours};

/// Ports of DNS. OpenShift's pods listen on the second.
const DNS_PORTS: [u16; 2] = [53, 5353];

/// Ports at which clouds tell a pod its identity. The second is that of GKE.
const IDENTITY_PORTS: [u16; 2] = [80, 988];

/// Label of the pods of Jobs, with the name of their cluster.
pub(super) const JOB_LABEL: &str = "job";

/// Returns the wanted policies.
pub(super) fn policies(cluster: &RaftCluster, context: &ClusterContext) -> Vec<(Child, Value)> {
    let spec = &cluster.spec;
    if !spec.network_policy.enabled {
        return Vec::new();
    }
    let members = json!([{"podSelector": {"matchLabels": context.selector()}}]);
    let policy = |child: Child, selector: Value, ingress: Value, (port, outside)| {
        let dns = DNS_PORTS.map(|port| json!({"port": port, "protocol": "UDP"}));
        let egress = json!([
            {"to": members, "ports": tcp([port])},
            {"ports": ([dns.to_vec(), tcp(outside)].concat())},
        ]);
        let mut spec = json!({"podSelector": {"matchLabels": selector},
            "policyTypes": ["Ingress", "Egress"], "egress": egress});
        if !ingress.is_null() {
            spec["ingress"] = ingress;
        }
        let name = child_name(context, child);
        (child, object(context, "networking.k8s.io/v1", "NetworkPolicy", &name, ("spec", spec)))
    };
    let mut outside: BTreeSet<u16> = spec.backup.iter().flat_map(backup_ports).collect();
    outside.extend(DNS_PORTS);
    outside.extend(spec.pod_template.env.iter().filter_map(proxy_port));
    let mut policies = Vec::new();
    if spec.backup.is_some() {
        let (jobs, egress) =
            (json!({ ours(JOB_LABEL): context.name }), (CLIENT_PORT, outside.clone()));
        policies.push(policy(Child::JobNetworkPolicy, jobs, Value::Null, egress));
    }
    outside.extend(spec.follow.iter().flat_map(|follow| &follow.endpoints).map(|url| port(url)));
    let source = restore::pending(cluster).and_then(|it| Some(it.repository.as_ref()?.as_backup()));
    outside.extend(source.iter().flat_map(backup_ports));
    let ingress = json!([
        {"ports": tcp([CLIENT_PORT, METRICS_PORT])},
        {"from": members, "ports": tcp([PEER_PORT])},
    ]);
    policies.push(policy(
        Child::NetworkPolicy,
        json!(context.selector()),
        ingress,
        (PEER_PORT, outside),
    ));
    policies
}

fn tcp(ports: impl IntoIterator<Item = u16>) -> Vec<Value> {
    ports.into_iter().map(|port| json!({"port": port, "protocol": "TCP"})).collect()
}

/// Returns the ports of the storage service, and of the services that give access to it.
fn backup_ports(backup: &BackupSpec) -> Vec<u16> {
    let Some(auth) = &backup.auth else { return Vec::new() };
    let mut ports = vec![backup.endpoint.as_deref().map_or(443, port)];
    if auth.secret_ref.is_none() {
        ports.push(443);
    }
    if auth.platform.is_some() {
        ports.extend(IDENTITY_PORTS);
    }
    ports
}

/// Returns the port of a proxy, if a variable names one.
fn proxy_port(variable: &EnvVar) -> Option<u16> {
    let is_proxy = ["HTTP_PROXY", "HTTPS_PROXY"].contains(&&*variable.name.to_uppercase());
    let url = variable.value.as_deref().filter(|url| is_proxy && !url.is_empty())?;
    Some(if url.contains("://") { port(url) } else { port(&format!("http://{url}")) })
}

/// Returns the port of a URL without a path.
fn port(url: &str) -> u16 {
    let written = url.trim_end_matches('/').rsplit(':').next().and_then(|port| port.parse().ok());
    written.unwrap_or(if url.starts_with("http://") { 80 } else { 443 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_follow_backups_and_the_source() {
        let spec = json!({"networkPolicy": {"enabled": true},
            "podTemplate": {"env": [{"name": "https_proxy", "value": "a:b@proxy:3128"}]},
            "follow": {"endpoints": ["https://[::1]:32379"]},
            "backup": {"url": "s3://b", "endpoint": "https://s3:9000/",
                "auth": {"secretRef": {"name": "keys"}}}});
        let cluster = RaftCluster::new("demo", serde_json::from_value(spec).unwrap());
        let found = policies(&cluster, &ClusterContext::demo());
        let ports = |at: usize, rule: &str| -> Vec<Value> {
            let ports = found[at].1.pointer(rule).unwrap().as_array().unwrap();
            ports.iter().filter(|it| it["protocol"] == "TCP").map(|it| it["port"].clone()).collect()
        };
        assert_eq!(ports(0, "/spec/egress/0/ports"), [2379]);
        assert_eq!(ports(0, "/spec/egress/1/ports"), [53, 3128, 5353, 9000]);
        assert_eq!(ports(1, "/spec/egress/0/ports"), [2380]);
        assert_eq!(ports(1, "/spec/egress/1/ports"), [53, 3128, 5353, 9000, 32379]);
        assert_eq!(ports(1, "/spec/ingress/0/ports"), [2379, 2381]);
        assert_eq!((port("http://s3"), port("https://[::1]")), (80, 443));
    }
}
