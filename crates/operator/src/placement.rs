//! Finds out which nodes the wanted pods may run on, and which volumes those nodes can reach.
//!
//! Only labels count, and not taints or free resources. So "no" is certain, and "yes" is not.
//! Without the right to read nodes, every answer is "yes".

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{NodeSelectorRequirement, NodeSelectorTerm};
use planner::observed::Ordinal;
use serde::Deserialize;
use serde_json::Value;

use crate::cache::{Caches, VolumeRow, nodes_of};
use crate::names::ClusterContext;

/// The cause if the pods can run nowhere.
pub(crate) const NO_NODE: &str = "no node matches the node selector and affinity of the pods";

/// Label with the zone of a node.
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";

type Labels = BTreeMap<String, String>;

/// What the pods of a StatefulSet require of a node.
pub(crate) struct Placement<'a> {
    caches: &'a Caches,
    selector: Labels,
    terms: Option<Vec<NodeSelectorTerm>>,
}

impl<'a> Placement<'a> {
    pub(crate) fn of(set: &Value, caches: &'a Caches) -> Placement<'a> {
        let pod = &set["spec"]["template"]["spec"];
        let affinity = &pod["affinity"]["nodeAffinity"];
        let terms =
            &affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
        let selector = Labels::deserialize(&pod["nodeSelector"]).unwrap_or_default();
        Placement { caches, selector, terms: Vec::deserialize(terms).ok() }
    }

    /// Returns whether some node matches the pods.
    pub(crate) fn has_node(&self) -> bool {
        self.reaches(&VolumeRow::default())
    }

    /// Returns whether some node matches the pods and can reach a volume.
    pub(crate) fn reaches(&self, volume: &VolumeRow) -> bool {
        !self.caches.nodes.is_complete()
            || self.caches.nodes.any(|name, node| {
                self.selector.iter().all(|(key, value)| node.labels.get(key) == Some(value))
                    && matches(self.terms.as_deref(), name, &node.labels)
                    && matches(volume.terms.as_deref(), name, &node.labels)
            })
    }

    /// Returns the volume of a member, if it has one.
    pub(crate) fn volume(&self, context: &ClusterContext, ordinal: Ordinal) -> Option<VolumeRow> {
        self.caches
            .volumes
            .named(&self.caches.claims.get(context, &context.claim(ordinal))?.volume?)
    }

    /// Returns whether some node matches the pods and can reach a member's volume.
    pub(crate) fn reaches_member(&self, context: &ClusterContext, ordinal: Ordinal) -> bool {
        self.reaches(&self.volume(context, ordinal).unwrap_or_default())
    }

    /// Returns whether a member's volume is local to this node.
    pub(crate) fn is_tied_to_node(
        &self,
        context: &ClusterContext,
        ordinal: Ordinal,
        node: &str,
    ) -> bool {
        let nodes = self.volume(context, ordinal).and_then(|volume| nodes_of(&volume, Some(node)));
        nodes.is_some_and(|nodes| nodes.len() == 1)
    }

    /// Returns whether a member's volume is restricted to nodes that are all in this zone.
    pub(crate) fn is_tied_to_zone(
        &self,
        context: &ClusterContext,
        ordinal: Ordinal,
        zone: &str,
    ) -> bool {
        self.volume(context, ordinal).and_then(|volume| volume.terms).is_some_and(|terms| {
            !self.caches.nodes.any(|name, node| {
                node.labels.get(ZONE).is_some_and(|other| other != zone)
                    && matches(Some(&terms), name, &node.labels)
            })
        })
    }

    /// Says so if no present node can run a member.
    pub(crate) fn lack_of_node(
        &self,
        context: &ClusterContext,
        ordinal: Ordinal,
    ) -> Option<String> {
        let pod = ordinal.pod_name(&context.name);
        (!self.reaches_member(context, ordinal)).then(|| match self.has_node() {
            true => format!("no node that spec.podTemplate allows can reach the volume of {pod}"),
            false => NO_NODE.to_owned(),
        })
    }

    /// The same, unless an autoscaler could add a node for the member.
    pub(crate) fn stranded(&self, context: &ClusterContext, ordinal: Ordinal) -> Option<String> {
        let volume = self.volume(context, ordinal)?;
        let claim = self.caches.claims.get(context, &context.claim(ordinal))?;
        let is_local = nodes_of(&volume, claim.selected_node.as_deref()).is_some();
        if !is_local && volume.terms.as_ref()?.iter().any(|term| self.allows(term)) {
            return None;
        }
        self.lack_of_node(context, ordinal)
    }

    /// Returns whether the pods allow the labels that a volume asks of a node, such as its zone.
    fn allows(&self, volume: &NodeSelectorTerm) -> bool {
        let allows_label = |key: &String, value: &String| {
            let accepts = |term: &NodeSelectorTerm| {
                term.match_expressions
                    .iter()
                    .flatten()
                    .all(|it| it.key != *key || holds(it, Some(value)))
            };
            self.selector.get(key).is_none_or(|selected| selected == value)
                && self.terms.as_ref().is_none_or(|terms| terms.iter().any(accepts))
        };
        let mut asked = volume.match_expressions.iter().flatten().filter(|it| it.operator == "In");
        asked.all(|it| it.values.iter().flatten().any(|value| allows_label(&it.key, value)))
    }
}

/// Returns whether a node matches one of the terms. An empty term matches no node.
fn matches(terms: Option<&[NodeSelectorTerm]>, name: &str, labels: &Labels) -> bool {
    let is_met = |term: &NodeSelectorTerm| {
        let by_label = term.match_expressions.iter().flatten();
        let by_label = by_label.map(|it| holds(it, labels.get(&it.key).map(String::as_str)));
        let by_name = term.match_fields.iter().flatten().map(|it| holds(it, Some(name)));
        by_label.chain(by_name).reduce(|all, one| all && one).unwrap_or(false)
    };
    terms.is_none_or(|terms| terms.iter().any(is_met))
}

fn holds(asked: &NodeSelectorRequirement, value: Option<&str>) -> bool {
    let values = asked.values.as_deref().unwrap_or_default();
    let is_in = values.iter().any(|it| Some(it.as_str()) == value);
    let order = || Some(value?.parse::<i64>().ok()?.cmp(&values.first()?.parse().ok()?));
    match asked.operator.as_str() {
        "In" => is_in,
        "NotIn" => !is_in,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => order().is_some_and(|order| order.is_gt()),
        "Lt" => order().is_some_and(|order| order.is_lt()),
        // A later Kubernetes may know it.
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_select_nodes_as_the_scheduler_does() {
        let labels = Labels::from([("pool".into(), "a".into()), ("cores".into(), "10".into())]);
        let fits = |terms: &str| {
            let terms: Vec<NodeSelectorTerm> = serde_yaml::from_str(terms).unwrap();
            matches(Some(&terms), "node-1", &labels)
        };
        for (expressions, expected) in [
            ("{key: pool, operator: In, values: [b, a]}", true),
            ("{key: pool, operator: NotIn, values: [a]}", false),
            ("{key: zone, operator: NotIn, values: [a]}", true),
            ("{key: cores, operator: Gt, values: ['9']}", true),
            ("{key: cores, operator: Lt, values: ['9']}", false),
            ("{key: pool, operator: Exists}, {key: cores, operator: DoesNotExist}", false),
        ] {
            let terms = format!("[{{}}, {{matchExpressions: [{expressions}]}}]");
            assert_eq!(fits(&terms), expected, "{expressions}");
        }
        assert!(fits("[{matchFields: [{key: metadata.name, operator: In, values: [node-1]}]}]"));
    }
}
