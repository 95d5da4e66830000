//! Which versions can read the data of the members.
//!
//! A version reads the data of the next minor version, and no later ones. Log entries and snapshots
//! pass from member to member as they were written, so what counts is the highest version that has
//! ever run in the cluster. The status and the volume claims remember it. Segments are an
//! exception: no version before 0.2.0 reads them.

use std::collections::BTreeSet;

use versions::{Capability, Version};

use super::format;
use crate::observed::{ObservedPod, PodState, View};

/// Returns the versions of the members that answer.
pub(crate) fn running(view: &View<'_>) -> BTreeSet<Version> {
    let members = view.leader_report().into_iter().flat_map(|report| report.members.values());
    members.filter_map(|member| Version::parse(member.health.version()?)).collect()
}

/// Returns the oldest version that can read the data.
pub(crate) fn floor(view: &View<'_>) -> Option<Version> {
    let known = view.record().floor;
    let started = Version::parse(&view.spec.version).filter(|_| has_started(view));
    let highest = running(view).last().copied().max(started);
    let oldest = highest.map(|it| Version { minor: it.minor.saturating_sub(1), patch: 0, ..it });
    let oldest = oldest.max(format::has_segments(view).then_some(Capability::Segments.since()));
    known.max(oldest)
}

/// Returns whether a process of the requested version has run, and may have written data, although
/// it does not answer.
pub(crate) fn has_started(view: &View<'_>) -> bool {
    let ran = |pod: &ObservedPod| match &pod.state {
        PodState::Running => true,
        PodState::Waiting(why) => matches!(why.as_str(), "CrashLoopBackOff" | "Error"),
    };
    let pods = view.observed.pods.values();
    let mut changed = pods.filter(|pod| view.specified_revision() == Some(&pod.revision));
    changed.any(ran)
}
