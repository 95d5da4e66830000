//! Reports members that are too close to each other.

use std::collections::BTreeMap;

use crate::crd::{AntiAffinity, Reason, RemedyAction};
use crate::observed::{Domain, ObservedCluster, Ordinal, View, quorum};

/// The topology key under which each node is a domain of its own.
const HOSTNAME: &str = "kubernetes.io/hostname";

/// A kind of place whose members fail together.
#[derive(Clone, Copy)]
enum Place {
    Node,
    Zone,
}

impl Place {
    fn name(self) -> &'static str {
        match self {
            Place::Node => "node",
            Place::Zone => "zone",
        }
    }

    fn of<'a>(self, view: &View<'a>, ordinal: Ordinal) -> Option<&'a String> {
        match self {
            Place::Node => view.observed.pods.get(&ordinal)?.node.as_ref(),
            Place::Zone => view.observed.platform.zones.get(&ordinal),
        }
    }
}

/// Returns reason and message of the condition `MajorityAtRisk`, if it holds.
pub(super) fn majority(view: &View<'_>) -> Option<(Reason, String)> {
    let by_node = shared(view, Place::Node).map(|text| (Reason::SameNode, text));
    by_node.or_else(|| Some((Reason::SameZone, shared(view, Place::Zone)?)))
}

fn shared(view: &View<'_>, kind: Place) -> Option<String> {
    let mut places: BTreeMap<&String, Vec<Ordinal>> = BTreeMap::new();
    for (ordinal, ..) in view.members().filter(|(.., member)| !member.is_learner) {
        if let Some(place) = kind.of(view, ordinal) {
            places.entry(place).or_default().push(ordinal);
        }
    }
    let voters = Some(view.voters().count()).filter(|voters| *voters > 2)?;
    let (place, together) = places.into_iter().find(|(_, it)| quorum(voters) <= it.len())?;
    Some(format!(
        "{} share the {kind} {place} and are a majority: if that {kind} fails, the cluster loses \
         its quorum. {}",
        view.pod_names(&together).join(", "),
        how_to_move(view, kind, &together)?,
        kind = kind.name(),
    ))
}

/// Returns the advice for moving one of these members elsewhere. A member whose volume can move
/// with it only needs a restart, so it is preferred to one that must be replaced.
fn how_to_move(view: &View<'_>, kind: Place, members: &[Ordinal]) -> Option<String> {
    let tied = match kind {
        Place::Node => &view.observed.platform.tied_to_node,
        Place::Zone => &view.observed.platform.tied_to_zone,
    };
    let ObservedCluster { name, namespace, .. } = &view.observed.cluster;
    let (kind, last) = (kind.name(), *members.last()?);
    Some(match members.iter().rfind(|ordinal| !tied.contains(ordinal)) {
        Some(ordinal) => format!(
            "When another {kind} has room for {pod} and can attach its volume, move it there: run \
             `kubectl raft restart {name} {pod} -n {namespace}`",
            pod = view.pod_name(*ordinal)
        ),
        None => format!(
            "Their volumes cannot leave the {kind}. When another {kind} has room, {}, which \
             deletes the volume of {} and copies the data from the other members to a new one",
            view.instruction(RemedyAction::ReplaceMember, &[last]),
            view.pod_name(last)
        ),
    })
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
                if let Some(other) = taken.insert(value, *ordinal) {
                    let kind = if key == HOSTNAME { Place::Node } else { Place::Zone };
                    return Some(format!(
                        "scheduling.antiAffinity is Required, but {} and {name} both run where \
                         {key} is {value}. {}",
                        view.pod_name(other),
                        how_to_move(view, kind, &[other, *ordinal])?
                    ));
                }
            }
        }
    }
    None
}
