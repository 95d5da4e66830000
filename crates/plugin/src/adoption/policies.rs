//! NetworkPolicies select pods, so those of the source neither admit nor protect the new ones.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::{Selector, SelectorExt as _};
use planner::crd::ours;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{Source, entries, items, name_of};
use crate::cluster::Cluster;
use crate::members::CLIENT_PORT;

fn matches(selector: &Value, labels: &Value) -> bool {
    let labels = BTreeMap::deserialize(labels).unwrap_or_default();
    let selector = LabelSelector::deserialize(selector).unwrap_or_default();
    Selector::try_from(selector).is_ok_and(|selector| selector.matches(&labels))
}

fn old_labels(source: &Source) -> &Value {
    &source.set["spec"]["template"]["metadata"]["labels"]
}

fn guards(policy: &Value, labels: &Value) -> bool {
    items(&policy["spec"]["policyTypes"]).contains(&json!("Ingress"))
        && matches(&policy["spec"]["podSelector"], labels)
}

/// Returns the policies that select or name the source's pods.
pub(super) fn concerning(source: &Source) -> Vec<&str> {
    let concerns = |policy: &&Value| {
        let spec = &policy["spec"];
        let rules = items(&spec["ingress"]).iter().chain(items(&spec["egress"]));
        let peers = rules.flat_map(|rule| items(&rule["from"]).iter().chain(items(&rule["to"])));
        let selectors = peers.filter_map(|peer| peer.get("podSelector"));
        selectors.chain([&spec["podSelector"]]).any(|it| matches(it, old_labels(source)))
    };
    source.policies.iter().filter(concerns).map(name_of).collect()
}

/// Returns whom a policy admits to one of these ports. `None` stands for everybody.
fn admitted(policy: &Value, ports: &[Value]) -> Vec<Option<NetworkPolicyPeer>> {
    let spec = NetworkPolicySpec::deserialize(&policy["spec"]).unwrap_or_default();
    let is_open = |open: &NetworkPolicyPort| match &open.port {
        _ if open.protocol.as_deref().is_some_and(|it| it != "TCP") => false,
        None => true,
        Some(IntOrString::String(name)) => ports.contains(&json!(name)),
        Some(IntOrString::Int(first)) => {
            let range = i64::from(*first)..=open.end_port.unwrap_or(*first).into();
            ports.iter().filter_map(Value::as_i64).any(|port| range.contains(&port))
        }
    };
    let name = super::text(&policy["metadata"]["namespace"]).to_owned();
    let match_labels = Some([("kubernetes.io/metadata.name".to_owned(), name)].into());
    let own_namespace = LabelSelector { match_labels, match_expressions: None };
    let mut peers = Vec::new();
    for rule in spec.ingress.unwrap_or_default() {
        if rule.ports.is_none_or(|all| all.is_empty() || all.iter().any(is_open)) {
            let from = rule.from.unwrap_or_default();
            peers.extend(from.is_empty().then_some(None));
            for mut peer in from {
                peer.namespace_selector.get_or_insert_with(|| own_namespace.clone());
                peers.push(Some(peer));
            }
        }
    }
    peers
}

/// Returns whether `wide` certainly selects all that `narrow` does.
fn includes(wide: &LabelSelector, narrow: &LabelSelector) -> bool {
    let has_label = |label| narrow.match_labels.iter().flatten().any(|it| it == label);
    let has_term = |term| narrow.match_expressions.iter().flatten().any(|it| it == term);
    wide.match_labels.iter().flatten().all(has_label)
        && wide.match_expressions.iter().flatten().all(has_term)
}

/// Returns whether `new` certainly admits all clients that `old` does.
fn covers(new: Option<&NetworkPolicyPeer>, old: Option<&NetworkPolicyPeer>) -> bool {
    let (Some(new), Some(old)) = (new, old) else { return new.is_none() };
    let namespaces = |peer: &NetworkPolicyPeer| peer.namespace_selector.clone().unwrap_or_default();
    let pods = |peer: &NetworkPolicyPeer| peer.pod_selector.clone().unwrap_or_default();
    new.ip_block == old.ip_block
        && includes(&namespaces(new), &namespaces(old))
        && includes(&pods(new), &pods(old))
}

/// Returns a policy whose clients could not reach the pods of `name`, or whose protection these
/// would lack.
pub(super) fn unmatched<'a>(
    source: &'a Source,
    name: &str,
    copy: Option<&Cluster>,
) -> Option<&'a str> {
    let mut labels = json!({
        ours("cluster"): name,
        "app.kubernetes.io/instance": name,
        "app.kubernetes.io/name": "holdfast",
        "app.kubernetes.io/managed-by": "holdfast-operator",
    });
    let paths = ["/inheritedMetadata/labels", "/podTemplate/metadata/labels"];
    for (key, value) in paths.iter().filter_map(|path| copy?.field(path)).flat_map(entries) {
        labels[key] = value.clone();
    }
    let targets = source.record().targets;
    let old_clients = |policy: &Value| admitted(policy, &targets);
    let new_clients = |policy: &Value| admitted(policy, &[json!(CLIENT_PORT), json!("client")]);
    let mut old = source.policies.iter().filter(|policy| guards(policy, old_labels(source)));
    let new = Vec::from_iter(source.policies.iter().filter(|policy| guards(policy, &labels)));
    if new.is_empty() && old.clone().any(|policy| old_clients(policy).contains(&None)) {
        return None;
    }
    // The author of a policy for the new pods has chosen their clients.
    if new.iter().any(|it| !guards(it, old_labels(source)) && !new_clients(it).is_empty()) {
        return None;
    }
    let allowed = Vec::from_iter(new.into_iter().flat_map(new_clients));
    let is_allowed =
        |client: &Option<_>| allowed.iter().any(|it| covers(it.as_ref(), client.as_ref()));
    old.find(|policy| allowed.is_empty() || !old_clients(policy).iter().all(is_allowed))
        .map(name_of)
}
