//! Finds fields of the specification that have no effect, for the condition `FieldsIgnored`.
//!
//! The API server does not refuse these combinations, because existing clusters may have them.
//! Fields that have a condition of their own, such as `spec.restore`, are reported there.

use versions::Capability;

use crate::crd::{
    AntiAffinity, RaftClusterSpec, RaftClusterStatus, SchedulingSpec, UpdateSpec, UpdateStrategy,
};
use crate::decide::{ACCESS, format};
use crate::observed::{Audience, Ordinal, View};
use crate::step::Step;

/// Annotation of pods that the operator sets itself.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// Returns the message of the condition. `None` if all fields have an effect.
pub(super) fn message(view: &View<'_>, status: &RaftClusterStatus) -> Option<String> {
    let mut found: Vec<String> = overridden(view.spec).map(str::to_owned).collect();
    found.extend(view.observed.platform.without_effect.iter().cloned());
    found.extend(format::small_volumes(view));
    found.extend(older_authorities(view));
    found.extend(unprotected_membership(view, status));
    let given = &view.spec.pod_template;
    if given.affinity.is_some()
        && !given.has_anti_affinity()
        && view.spec.scheduling.anti_affinity == AntiAffinity::Preferred
        && status.template < Some(3)
    {
        let command = view.kubectl(&format!("raft restart {}", view.observed.cluster.name));
        found.push(format!(
            "spec.scheduling.antiAffinity has no effect beside podTemplate.affinity until the next \
             update of the pods: run {command}"
        ));
    }
    for child in ACCESS {
        let error = view.error_of(&Step::ApplyChild(child));
        found.extend(error.map(|error| format!("Kubernetes refuses the {child}: {error}")));
    }
    let approvable = [
        status.proposal.as_ref().map(|proposal| &proposal.id),
        status.recovery.as_ref().map(|recovery| &recovery.id),
        status.revert.as_ref().and_then(|revert| revert.id.as_ref()),
    ];
    if let Some(id) = view.spec.approve.as_ref().filter(|id| !approvable.contains(&Some(id))) {
        found.push(format!("spec.approve is {id}, which matches no current proposal"));
    }
    for pod in &view.spec.lost {
        let is_listed = status.members.iter().any(|member| member.name == *pod);
        let ordinal = Ordinal::of_pod(pod, &view.observed.cluster.name);
        if !is_listed || ordinal.is_none() {
            found.push(format!("spec.lost lists {pod}, which is not a pod of this cluster"));
        } else if view.leader_report().is_none() && status.stale_lost.contains(pod) {
            found.push(format!("the entry {pod} in spec.lost is older than this loss: remove it"));
        } else if view.leader_report().is_some() {
            found.push(format!(
                "spec.lost lists {pod}, but has an effect only when a majority is lost"
            ));
        }
    }
    (!found.is_empty()).then(|| found.join("; "))
}

fn unprotected_membership(view: &View<'_>, status: &RaftClusterStatus) -> Option<String> {
    let mut versions = status.versions.lowest.iter().chain([&view.spec.version]);
    let old = versions.find(|version| Capability::ProtectedMembership.is_missing_in(version))?;
    view.spec.protects_membership(status).then(|| {
        format!(
            "spec.protectMembership has no effect on members of version {old}, so the upgrade \
             hook of an etcd chart can remove them: upgrade to {}",
            Capability::ProtectedMembership.since()
        )
    })
}

/// Names the authorities that were issued before `authorityDays` got its value.
fn older_authorities(view: &View<'_>) -> Vec<String> {
    let sources =
        [(Audience::Client, &view.spec.tls.client), (Audience::Peer, &view.spec.tls.peer)];
    let older = sources.into_iter().filter_map(|(audience, source)| {
        let wanted = source.auto.filter(|auto| auto.authority_days.is_some())?.authority();
        let found = view.observed.certificates.get(&audience)?.authorities.last()?;
        (!found.lasts(wanted)).then(|| {
            format!(
                "spec.tls.{audience}.auto.authorityDays applies when the current CA is renewed, \
                 before {:.0}",
                found.not_after
            )
        })
    });
    older.collect()
}

/// Describes the fields that other fields make useless.
fn overridden(spec: &RaftClusterSpec) -> impl Iterator<Item = &'static str> {
    let (backup, update) = (spec.backup.as_ref(), &spec.update);
    let has_no_rule = spec.pod_template.has_anti_affinity()
        || spec.scheduling.anti_affinity == AntiAffinity::None;
    let has_pauses = update.canary_seconds != 0
        || update.stabilization_seconds != UpdateSpec::default().stabilization_seconds;
    let is_plain = |endpoint: &String| endpoint.starts_with("http://");
    let checks = [
        (
            has_no_rule && spec.scheduling.topology_key != SchedulingSpec::default().topology_key,
            "spec.scheduling.topologyKey has no effect with a podAntiAffinity of your own, or \
             with antiAffinity: None",
        ),
        (
            spec.pod_template.metadata.annotations.contains_key(DEFAULT_CONTAINER),
            "the operator overwrites the annotation kubectl.kubernetes.io/default-container in \
             spec.podTemplate",
        ),
        (
            update.strategy == UpdateStrategy::Supervised && has_pauses,
            "spec.update.canarySeconds and stabilizationSeconds have no effect with the strategy \
             Supervised",
        ),
        (
            spec.follow.as_ref().is_some_and(|follow| follow.source_lost && !follow.promote),
            "spec.follow.sourceLost has no effect without promote",
        ),
        (
            backup.map(|backup| &backup.keep).is_some_and(|keep| {
                keep.days == 0 && [keep.daily, keep.weekly, keep.monthly] != [0; 3]
            }),
            "spec.backup.keep.daily, weekly and monthly have no effect, because days: 0 keeps \
             everything",
        ),
        (
            backup.is_some_and(|backup| {
                backup.ca_ref.is_some() && backup.endpoint.as_ref().is_some_and(is_plain)
            }),
            "spec.backup.caRef has no effect with an endpoint that begins with http://",
        ),
    ];
    checks.into_iter().filter_map(|(holds, text)| holds.then_some(text))
}
