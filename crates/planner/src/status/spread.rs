//! Reports members that are too close to each other.

use std::collections::BTreeMap;

use crate::crd::{AntiAffinity, Reason, RemedyAction};
use crate::observed::{Domain, Ordinal, View, quorum};

/// Returns reason and message of the condition `MajorityAtRisk`, if it holds.
pub(super) fn majority(view: &View<'_>) -> Option<(Reason, String)> {
    let node = |ordinal| view.pod(ordinal)?.node.as_ref();
    let zone = |ordinal| view.observed.platform.zones.get(&ordinal);
    let by_node = shared(view, "node", node).map(|text| (Reason::SameNode, text));
    by_node.or_else(|| Some((Reason::SameZone, shared(view, "zone", zone)?)))
}

fn shared<'a>(
    view: &View<'_>,
    kind: &str,
    place_of: impl Fn(Ordinal) -> Option<&'a String>,
) -> Option<String> {
    let mut places: BTreeMap<&String, Vec<Ordinal>> = BTreeMap::new();
    for (ordinal, ..) in view.members().filter(|(.., member)| !member.is_learner) {
        if let Some(place) = place_of(ordinal) {
            places.entry(place).or_default().push(ordinal);
        }
    }
    let voters = Some(view.voters().count()).filter(|voters| *voters > 2)?;
    let (place, together) = places.into_iter().find(|(_, it)| quorum(voters) <= it.len())?;
    let names: Vec<String> = together.iter().map(|ordinal| view.pod_name(*ordinal)).collect();
    Some(format!(
        "{} share the {kind} {place}, and are a majority: if it fails, the cluster stops. When \
         spec.podTemplate allows another {kind} that has room, {} to move one",
        names.join(", "),
        view.instruction(RemedyAction::ReplaceMember, &[*together.last()?])
    ))
}

/// Describes members that share a topology domain, or could come to share one, although
/// `antiAffinity` is `Required`. Kubernetes treats each node without the label as a domain of its
/// own.
pub(super) fn violation(view: &View<'_>) -> Option<String> {
    let scheduling = &view.spec.scheduling;
    match scheduling.anti_affinity {
        AntiAffinity::Required if !view.spec.pod_template.has_anti_affinity() => {}
        AntiAffinity::Required | AntiAffinity::Preferred | AntiAffinity::None => return None,
    }
    let key = &scheduling.topology_key;
    let mut taken = BTreeMap::new();
    for (ordinal, pod) in &view.observed.pods {
        let name = view.pod_name(*ordinal);
        match &pod.domain {
            Domain::Unknown => {}
            Domain::Unlabelled => {
                return Some(format!(
                    "scheduling.antiAffinity is Required, but node {} of {name} has no label \
                     {key}: members may share a node; label the nodes, or set \
                     scheduling.topologyKey to a label that they have",
                    pod.node.as_deref().unwrap_or_default()
                ));
            }
            Domain::Is(value) => {
                if let Some(other) = taken.insert(value, name.clone()) {
                    return Some(format!(
                        "scheduling.antiAffinity is Required, but {other} and {name} both run \
                         where {key} is {value}: delete one of the pods to move it, with its \
                         volume claim if the volume is tied to the node"
                    ));
                }
            }
        }
    }
    None
}
