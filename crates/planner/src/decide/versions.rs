//! Which versions can read the data of the members.
//!
//! A version reads the data of the next minor version, and no later ones. Log entries and snapshots
//! pass from member to member as they were written, so what counts is the highest version that has
//! ever run in the cluster. The status remembers it. Segments are an exception: no version before
//! 0.2.0 reads them.

use std::collections::BTreeSet;

use super::format;
use crate::observed::{ObservedPod, PodState, View};

/// Major, minor and patch version.
pub(crate) type Version = [u32; 3];

pub(super) fn parse(text: &str) -> Option<Version> {
    let mut numbers = text.split('.').map(|number| number.parse::<u32>().ok());
    let version = [numbers.next()??, numbers.next()??, numbers.next()??];
    let is_sane = version.iter().all(|number| *number < 1_000_000);
    (numbers.next().is_none() && is_sane).then_some(version)
}

pub(crate) fn text([major, minor, patch]: &Version) -> String {
    format!("{major}.{minor}.{patch}")
}

/// The version that brought histories of backups, and segments.
pub(super) const V0_2: Version = [0, 2, 0];

pub(super) fn is_before_0_2(version: &str) -> bool {
    parse(version).is_some_and(|version| version < V0_2)
}

/// Returns the versions of the members that answer.
pub(crate) fn running(view: &View<'_>) -> BTreeSet<Version> {
    let members = view.leader_report().into_iter().flat_map(|report| report.members.values());
    members.filter_map(|member| parse(member.health.version()?)).collect()
}

/// Returns the oldest version that can read the data.
pub(crate) fn floor(view: &View<'_>) -> Option<Version> {
    let known = view.observed.cluster.status.versions.floor.as_deref().and_then(parse);
    let started = parse(&view.spec.version).filter(|_| has_started(view));
    let highest = running(view).last().copied().max(started);
    let oldest = highest.map(|[major, minor, _]| [major, minor.saturating_sub(1), 0]);
    let oldest = oldest.max(format::has_segments(view).then_some(V0_2));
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
    let mut changed = pods.filter(|pod| view.revision() == Some(&pod.revision));
    changed.any(ran)
}
