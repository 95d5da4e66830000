//! Decides what may happen while the members' data differs.
//!
//! A replacement deletes one version of the data, so the other one must be beyond doubt. If members
//! diverge often, or during an upgrade, the majority may have the bug.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use versions::Version;

use crate::crd::{DivergenceStatus, RemedyAction};
use crate::observed::{DataReport, DataVerdict, Loss, MemberId, Ordinal, View};
use crate::step::Next;

/// Shortest time between two replacements of members that have diverged.
const PAUSE_SECONDS: u32 = 24 * 60 * 60;

/// Says what the replacement of a member in quarantine waits for; `None` if it may begin.
pub(super) fn wait(view: &View<'_>, ordinal: Ordinal, id: MemberId) -> Option<Next> {
    let name = view.pod_name(ordinal);
    if let Some(obstacle) = obstacle(view, ordinal, id) {
        let cause = format!("the data of {name} differs from that of the majority: {obstacle}");
        let sentence = |replace: &str| format!("{cause}; to replace it now, {replace}");
        return Some(Next::Suggest(view.advise(RemedyAction::ReplaceMember, &[ordinal], sentence)));
    }
    let recorded = view.observed.cluster.status.last_divergence.as_ref();
    let is_recorded = recorded.is_some_and(|it| it.member_id == id.to_string());
    (!is_recorded)
        .then(|| Next::WaitFor(format!("waiting until the replacement of {name} is in the status")))
}

fn obstacle(view: &View<'_>, ordinal: Ordinal, id: MemberId) -> Option<String> {
    let Some(DataReport { verdict: DataVerdict::Diverged(at), version, .. }) = view.data(ordinal)
    else {
        return Some("waiting for you to save the writes that only this member has".to_owned());
    };
    let seconds = view.spec.repair.replace_after_seconds;
    let others = || view.voters().filter(|(other, _)| *other != id).map(|(_, member)| member);
    let reports = || others().map(|member| view.data(member.ordinal?));
    let is_equal = |data: &DataReport| matches!(data.verdict, DataVerdict::Equal(it) if *at < it);
    let last = view.observed.cluster.status.last_divergence.as_ref();
    let last = last.filter(|last| last.member_id != id.to_string());
    Some(if !view.spec.repair.enabled {
        "it is not replaced, because spec.repair.enabled is false".to_owned()
    } else if !others().all(|member| view.is_healthy(member)) {
        "waiting until all other voters are healthy".to_owned()
    } else if !reports().all(|data| data.is_some_and(|data| data.version == *version)) {
        "waiting until all members run the same version".to_owned()
    } else if !reports().all(|data| data.is_some_and(is_equal)) {
        "waiting until a later full check finds all other voters equal".to_owned()
    } else if last.is_some_and(|last| !view.has_passed(last.replaced_at.0, PAUSE_SECONDS)) {
        "waiting until 24 hours have passed since the last replacement for this reason".to_owned()
    } else if view.silent_since(ordinal, id).is_none_or(|since| !view.has_passed(since, seconds)) {
        format!("waiting for {seconds} s before replacing it")
    } else {
        return None;
    })
}

/// Returns the last replacement for the status. It is recorded before the member is removed, so
/// that an operator that restarts in between knows of it.
pub(crate) fn last_replacement(view: &View<'_>) -> Option<DivergenceStatus> {
    let before = view.observed.cluster.status.last_divergence.clone();
    let due = view.members().find(|(ordinal, id, _)| {
        view.loss(*ordinal) == Some(Loss::Diverged) && obstacle(view, *ordinal, *id).is_none()
    });
    let member_id = due.filter(|_| !view.spec.paused).map(|(_, id, _)| id.to_string());
    let new = member_id.filter(|id| before.as_ref().is_none_or(|before| before.member_id != *id));
    let replaced_at = Time(view.observed.now);
    new.map(|member_id| DivergenceStatus { member_id, replaced_at }).or(before)
}

/// Says why an upgrade must not continue. The way back, and other changes of pods, stay open.
pub(super) fn stopped_upgrade(view: &View<'_>) -> Option<String> {
    let target = Version::parse(&view.spec.version)?;
    let reports = || view.observed.pods.values().filter_map(|pod| pod.data.as_ref());
    let differs = reports().any(|it| it.verdict.is_wrong() || it.verdict == DataVerdict::Disputed);
    let told = reports().filter_map(|it| Version::parse(&it.version));
    let is_upgrade = told.chain(super::versions::running(view)).any(|version| version < target);
    (differs && is_upgrade && view.hold.is_none()).then(|| {
        "waiting until the members' data is equal, before the upgrade continues: see the \
         condition DataConsistent"
            .to_owned()
    })
}
