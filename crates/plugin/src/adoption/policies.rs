//! NetworkPolicies select pods, so those of the source neither admit nor protect the new ones.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt as _};
use planner::crd::ours;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{Source, entries, items, name_of};
use crate::cluster::Cluster;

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

/// Returns a policy that restricts the source's clients, if none selects the pods of `name`.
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
    let admits_all = |rule: &Value| {
        let ports = items(&rule["ports"]);
        items(&rule["from"]).is_empty()
            && (ports.is_empty() || ports.iter().any(|it| targets.contains(&it["port"])))
    };
    let mut old = source.policies.iter().filter(|policy| guards(policy, old_labels(source)));
    let is_open = old.clone().flat_map(|it| items(&it["spec"]["ingress"])).any(admits_all);
    // A policy without rules would lock the clients out.
    let mut new = source.policies.iter().filter(|policy| guards(policy, &labels));
    let is_needed = !is_open || new.clone().count() > 0;
    let is_matched = new.any(|policy| !items(&policy["spec"]["ingress"]).is_empty());
    old.next().filter(|_| is_needed && !is_matched).map(name_of)
}
