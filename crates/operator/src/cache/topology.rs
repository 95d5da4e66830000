//! Finds the nodes to which a volume is tied.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::NodeSelectorTerm;

use super::row::VolumeRow;

/// Label with a node's own hostname.
pub(crate) const HOSTNAME: &str = "kubernetes.io/hostname";

/// Returns the names of the nodes that a volume is bound to. `None` if other nodes can reach it as
/// well, like a volume in a zone, which a new node of that zone can use.
pub(crate) fn nodes_of(volume: &VolumeRow, selected: Option<&str>) -> Option<BTreeSet<String>> {
    let mut nodes = BTreeSet::new();
    // A node needs to match only one of the terms.
    for term in volume.terms.as_ref()? {
        nodes.extend(nodes_of_term(term, selected)?);
    }
    (!nodes.is_empty()).then_some(nodes)
}

fn nodes_of_term(term: &NodeSelectorTerm, selected: Option<&str>) -> Option<Vec<String>> {
    let by_field = term.match_fields.iter().flatten().filter(|asked| asked.key == "metadata.name");
    let by_label = term.match_expressions.iter().flatten().filter(|asked| {
        let values = asked.values.as_deref().unwrap_or_default();
        let is_selected = values.len() == 1 && values.first().map(String::as_str) == selected;
        asked.key == HOSTNAME || is_selected
    });
    let mut named = by_field.chain(by_label).filter(|asked| asked.operator == "In");
    named.next().and_then(|asked| asked.values.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn nodes(terms: Value, selected: Option<&str>) -> Option<Vec<String>> {
        let volume =
            VolumeRow { terms: serde_json::from_value(terms).unwrap(), ..VolumeRow::default() };
        nodes_of(&volume, selected).map(|nodes| nodes.into_iter().collect())
    }

    fn label(key: &str, values: &[&str]) -> Value {
        json!({"matchExpressions": [{"key": key, "operator": "In", "values": values}]})
    }

    #[test]
    fn volume_of_a_zone_lies_on_no_node() {
        let zone = label("topology.kubernetes.io/zone", &["eu-1a"]);
        let region = label("topology.kubernetes.io/region", &["eu-1"]);
        assert_eq!(nodes(json!([zone]), Some("node-1")), None);
        assert_eq!(nodes(json!([region]), None), None);
        assert_eq!(nodes(Value::Null, Some("node-1")), None);
        assert_eq!(nodes(json!([]), Some("node-1")), None);
    }

    #[test]
    fn local_volume_lies_on_its_node() {
        let local = label(HOSTNAME, &["node-1"]);
        assert_eq!(nodes(json!([local]), None), Some(vec!["node-1".to_owned()]));
        let field = json!({"matchFields":
            [{"key": "metadata.name", "operator": "In", "values": ["node-2"]}]});
        assert_eq!(nodes(json!([field]), None), Some(vec!["node-2".to_owned()]));
        let driver = label("topology.topolvm.io/node", &["node-3"]);
        assert_eq!(nodes(json!([driver]), Some("node-3")), Some(vec!["node-3".to_owned()]));
        assert_eq!(nodes(json!([driver]), None), None, "nothing says that this is a node");
    }

    #[test]
    fn volume_that_one_term_lets_others_reach_lies_on_no_node() {
        let either = json!([label(HOSTNAME, &["node-1"]), label("zone", &["eu-1a"])]);
        assert_eq!(nodes(either, None), None);
        let both = json!([{"matchExpressions": [
            {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["eu-1a"]},
            {"key": HOSTNAME, "operator": "In", "values": ["node-1"]},
        ]}]);
        assert_eq!(nodes(both, None), Some(vec!["node-1".to_owned()]), "both must match");
    }
}
