//! NetworkPolicies select pods, so those of the source neither admit nor protect the new ones.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::{Selector, SelectorExt as _};
use planner::adopt::objects::name_of;
use planner::crd::ours;
use serde::Deserialize as _;

use super::Source;
use crate::cluster::Cluster;
use crate::members::CLIENT_PORT;

type Labels = BTreeMap<String, String>;

fn matches(selector: LabelSelector, labels: &Labels) -> bool {
    Selector::try_from(selector).is_ok_and(|selector| selector.matches(labels))
}

fn old_labels(source: &Source) -> Labels {
    source.pod_metadata().and_then(|it| it.labels.clone()).unwrap_or_default()
}

fn new_labels(name: &str, copy: Option<&Cluster>) -> Labels {
    let own = [
        (&*ours("cluster"), name),
        ("app.kubernetes.io/instance", name),
        ("app.kubernetes.io/name", "holdfast"),
        ("app.kubernetes.io/managed-by", "holdfast-operator"),
    ];
    let mut labels = Labels::from(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
    for path in ["/inheritedMetadata/labels", "/podTemplate/metadata/labels"] {
        let given = copy.and_then(|copy| Labels::deserialize(copy.field(path)?).ok());
        labels.extend(given.unwrap_or_default());
    }
    labels
}

fn guards(policy: &NetworkPolicy, labels: &Labels) -> bool {
    let spec = policy.spec.clone().unwrap_or_default();
    spec.policy_types.iter().flatten().any(|kind| kind == "Ingress")
        && matches(spec.pod_selector.unwrap_or_default(), labels)
}

/// Returns the policies that select or name the source's pods.
pub(super) fn concerning(source: &Source) -> Vec<&str> {
    let concerns = |policy: &&NetworkPolicy| {
        let spec = policy.spec.clone().unwrap_or_default();
        let from = spec.ingress.into_iter().flatten().filter_map(|rule| rule.from);
        let to = spec.egress.into_iter().flatten().filter_map(|rule| rule.to);
        let named = from.chain(to).flatten().filter_map(|peer| peer.pod_selector);
        named
            .chain([spec.pod_selector.unwrap_or_default()])
            .any(|it| matches(it, &old_labels(source)))
    };
    source.policies.iter().filter(concerns).map(|policy| name_of(&policy.metadata)).collect()
}

/// Returns whom a policy admits to a port with these names. `None` stands for everybody.
fn admitted(policy: &NetworkPolicy, port: i32, names: &[String]) -> Vec<Option<NetworkPolicyPeer>> {
    let spec = policy.spec.clone().unwrap_or_default();
    let is_open = |open: &NetworkPolicyPort| match &open.port {
        _ if open.protocol.as_deref().is_some_and(|it| it != "TCP") => false,
        None => true,
        Some(IntOrString::String(name)) => names.contains(name),
        Some(IntOrString::Int(first)) => (*first..=open.end_port.unwrap_or(*first)).contains(&port),
    };
    let name = policy.metadata.namespace.clone().unwrap_or_default();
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

/// A policy of the source whose clients may not reach the new pods, or whose protection these lack.
pub(super) struct Gap<'a> {
    pub(super) policy: &'a str,
    /// Whether a policy for the new pods alone admits others. Its author may have meant that.
    pub(super) is_chosen: bool,
}

pub(super) fn gap<'a>(source: &'a Source, name: &str, copy: Option<&Cluster>) -> Option<Gap<'a>> {
    let old_labels = old_labels(source);
    let new_labels = new_labels(name, copy);
    let record = source.record();
    let old_clients = |policy: &NetworkPolicy| admitted(policy, record.port, &record.port_names);
    let new_clients =
        |policy: &NetworkPolicy| admitted(policy, CLIENT_PORT.into(), &["client".to_owned()]);
    let mut old = source.policies.iter().filter(|policy| guards(policy, &old_labels));
    let new = Vec::from_iter(source.policies.iter().filter(|policy| guards(policy, &new_labels)));
    if new.is_empty() && old.clone().any(|policy| old_clients(policy).contains(&None)) {
        return None;
    }
    let is_chosen = new.iter().any(|it| !guards(it, &old_labels) && !new_clients(it).is_empty());
    let allowed = Vec::from_iter(new.into_iter().flat_map(new_clients));
    let is_allowed =
        |client: &Option<_>| allowed.iter().any(|it| covers(it.as_ref(), client.as_ref()));
    let policy = old.find(|it| allowed.is_empty() || !old_clients(it).iter().all(is_allowed))?;
    Some(Gap { policy: name_of(&policy.metadata), is_chosen })
}
