//! Reports what the cluster began with, and what became of `spec.restore`.

use crate::crd::{
    ConditionStatus, OriginStatus, OtherHistory, RaftClusterStatus, Reason, RestorePhase,
    RestoreResult, RestoreStatus,
};
use crate::decide::{Decision, recover, restore, versions};
use crate::observed::{Identity, Membership, Ordinal, View};
use crate::step::{Content, Event, EventReason, PublishAfter, Severity, Step};

/// Maximum number of other histories that one message names.
const OTHERS_MAX: usize = 3;

type State = (ConditionStatus, Reason, String);

/// Returns the new `status.restore`.
pub(super) fn status(view: &View<'_>, decision: &Decision) -> Option<RestoreStatus> {
    let mut status = progress(view, decision)?;
    if status.phase == RestorePhase::Applied && status.source.is_some() {
        // The pod reports it only until it restarts without its container `restore`.
        let before = view.observed.cluster.status.restore.as_ref();
        let before = before.and_then(|before| before.result.clone());
        status.result = before.or_else(|| view.observed.platform.restore_result.clone());
    }
    Some(status)
}

fn progress(view: &View<'_>, decision: &Decision) -> Option<RestoreStatus> {
    view.spec.restore.as_ref()?;
    let cluster = &view.observed.cluster;
    let before = cluster.status.restore.as_ref();
    let only = |phase| RestoreStatus { phase, error: None, source: None, result: None };
    if cluster.status.cluster_id.is_some() {
        return Some(before.cloned().unwrap_or(only(RestorePhase::NotNeeded)));
    }
    if let Some(source) = view.pending_source() {
        // Once the member has started, its volume has the data, whatever is asked for later.
        let has_volume = view.volume(Ordinal(0)).is_some_and(|volume| !volume.is_deleting);
        if before.is_some_and(|before| before.phase == RestorePhase::Applied) && has_volume {
            return before.cloned();
        }
        let digest = view.observed.stateful_set.as_ref().map(|set| &set.digest);
        if has_volume && digest == Some(&view.observed.wanted_pods) && versions::has_started(view) {
            let source = Some(source.to_owned());
            return Some(RestoreStatus { source, ..only(RestorePhase::Applied) });
        }
        let problem = view
            .pod(Ordinal(0))
            .filter(|pod| pod.node.is_some())
            .and_then(|pod| pod.problem.as_deref());
        let (error, source) = (problem.map(str::to_owned), Some(source.to_owned()));
        return Some(RestoreStatus { error, source, ..only(RestorePhase::Restoring) });
    }
    // The first member's volume keeps this record until the cluster ID is in the status.
    let founder = view.observed.volumes.iter().find(|(_, volume)| volume.mark.is_founder);
    if let Identity::Known(_) = view.identity {
        let source = before.and_then(|before| before.source.clone());
        let is_new = founder.is_some() || source.is_some();
        let phase = if is_new { RestorePhase::Applied } else { RestorePhase::VolumesKept };
        return Some(RestoreStatus { source, ..only(phase) });
    }
    let pod = founder.and_then(|(ordinal, _)| view.pod(*ordinal));
    let was_restoring = before.is_some_and(|before| before.phase == RestorePhase::Restoring);
    // An attempt that outlasts the request ends with the error in the member's state.
    let (is_restoring, late_error) = match pod.map(|pod| (pod, &pod.membership)) {
        Some((pod, _)) if pod.is_restoring => (true, None),
        Some((pod, Membership::Awaiting(why))) => (false, pod.problem.as_deref().or(Some(why))),
        Some((_, Membership::Silent | Membership::Member { .. })) | None => (was_restoring, None),
    };
    let form = decision.step.as_ref().filter(|step| matches!(step, Step::Form { .. }));
    let error = form.and_then(|step| view.error_of(step)).or(late_error.filter(|_| was_restoring));
    let is_same_spec = cluster.status.observed_generation == cluster.generation;
    let error = error.or_else(|| before?.error.as_deref()).filter(|_| is_same_spec);
    let phase = if is_restoring { RestorePhase::Restoring } else { RestorePhase::Waiting };
    Some(RestoreStatus { error: error.map(str::to_owned), ..only(phase) })
}

/// Returns the new `status.origin`.
pub(super) fn origin(view: &View<'_>) -> Option<OriginStatus> {
    view.spec.backup.as_ref()?;
    let before = view.observed.cluster.status.origin.as_ref();
    let before = before.filter(|_| recover::new_id(view).is_none());
    view.backup_report().and_then(|report| report.origin.as_ref()).or(before).cloned()
}

/// Returns status, reason and message of the condition `Restored`, if there is something to say.
pub(super) fn condition(view: &View<'_>, status: &RaftClusterStatus) -> Option<State> {
    let state = outcome(view, status)?;
    if state.0 == ConditionStatus::True && crate::users::awaits_comparison(view, status) {
        let text = "waiting until the restored users have been compared with the RaftUsers";
        return Some((ConditionStatus::False, Reason::Restoring, text.to_owned()));
    }
    if state.0 == ConditionStatus::True
        && let Some(warning) = crate::users::foreign_warning(status)
    {
        return Some((state.0, state.1, format!("{}; {warning}", state.2)));
    }
    Some(state)
}

fn outcome(view: &View<'_>, status: &RaftClusterStatus) -> Option<State> {
    let source = status.restore.as_ref().and_then(|restore| restore.source.as_ref());
    let no = |reason, text: &str| Some((ConditionStatus::False, reason, text.to_owned()));
    let others = status.backup.as_ref().map_or(&[][..], |backup| &backup.others);
    match (status.restore.as_ref().map(|restore| (restore.phase, &restore.error)), &status.origin) {
        (Some((_, Some(error))), _) => no(Reason::RestoreFailed, error),
        (Some((RestorePhase::Waiting, None)), _) => {
            no(Reason::Restoring, "waiting for the first member to read the backups")
        }
        _ if let (Some(source), None) = (source, &status.cluster_id) => {
            no(Reason::Restoring, &format!("waiting for the first member to restore {source}"))
        }
        (Some((RestorePhase::Restoring, None)), _) => {
            no(Reason::Restoring, "the first member is restoring the backups")
        }
        (Some((RestorePhase::VolumesKept, None)), _) => {
            let name = &view.observed.cluster.name;
            let text = format!(
                "the backups were not restored: spec.restore is ignored, because the volumes \
                 already have data. To return to an earlier state, use spec.revert. Or delete the \
                 RaftCluster and its volume claims (label raft.holdfast.dev/cluster={name}) and \
                 create it again, which loses the writes that are not backed up"
            );
            no(Reason::VolumesKept, &text)
        }
        (_, Some(origin)) => Some((ConditionStatus::True, Reason::Restored, restored_to(origin))),
        (_, None) if let Some(text) = status.restore.as_ref().and_then(restored_from_source) => {
            Some((ConditionStatus::True, Reason::Restored, text))
        }
        // A standby has the data of its source, which is newer than its earlier backups.
        (_, None) if !others.is_empty() && view.spec.follow.is_none() => {
            no(Reason::OtherBackups, &beside(status, others))
        }
        (Some((RestorePhase::Applied, None)), None) => Some(without_origin(view, status)),
        (Some((RestorePhase::NotNeeded, None)), None) => no(
            Reason::NotNeeded,
            "the cluster already has data: spec.restore applies only if it is created again \
             without volumes",
        ),
        (None, None) => None,
    }
}

fn restored_to(origin: &OriginStatus) -> String {
    let OriginStatus { history, revision, time, keys } = origin;
    let what = match time {
        Some(time) => format!("restored to {}", time.0),
        None => "recovered from a surviving member".to_owned(),
    };
    format!("{what} with {keys} keys (lineage {history}, revision {revision})")
}

/// Describes the restore from a snapshot file or another repository, if there was one.
fn restored_from_source(restore: &RestoreStatus) -> Option<String> {
    let source = restore.source.as_ref()?;
    Some(match &restore.result {
        Some(RestoreResult { time: Some(time), keys }) => {
            format!("restored to {time} with {keys} keys from {source}")
        }
        Some(RestoreResult { time: None, keys }) => {
            format!("restored {keys} keys from {source}; a snapshot file records no time")
        }
        None => format!("restored from {source}; the member did not report the time and the keys"),
    })
}

/// Returns the message of the condition `NewerBackups`, if an earlier cluster of this name has
/// stored writes that an explicit `spec.restore` has left out.
pub(super) fn newer_backups(view: &View<'_>, status: &RaftClusterStatus) -> Option<String> {
    let is_explicit = restore::content(view) == Content::Backup
        && status.restore.as_ref()?.phase == RestorePhase::Applied
        && status.former_cluster_ids.is_empty();
    let origin = status.origin.as_ref();
    let is_restored = origin.is_some() || status.restore.as_ref()?.source.is_some();
    let backup = status.backup.as_ref().filter(|_| is_explicit && is_restored)?;
    // An earlier restore of the same state counts as a predecessor, and is among the ranges.
    let related = backup
        .ranges
        .iter()
        .filter(|it| it.first_revision != it.last_revision)
        .map(|it| (it.until.0, &it.history));
    let others = backup.others.iter().filter_map(|it| Some((it.until.as_ref()?.0, &it.history)));
    let is_left_out = |id: &String| {
        origin.is_none_or(|origin| *id != origin.history) && Some(id) != backup.history.as_ref()
    };
    let (until, history) = related.chain(others).filter(|(_, id)| is_left_out(id)).max()?;
    let is_newer =
        origin.and_then(|origin| origin.time.as_ref()).is_some_and(|time| time.0 < until);
    (is_newer || restore::names_other(view)).then(|| {
        format!(
            "the cluster was restored as spec.restore asks, but its own backups hold other \
             writes, up to {until:.0}. To restore those, delete the RaftCluster and its volume \
             claims, and create it with restore: {{history: \"{history}\"}}. To continue without \
             them, set restore: {{}}"
        )
    })
}

/// Describes the backups that a cluster without an origin does not continue.
fn beside(status: &RaftClusterStatus, others: &[OtherHistory]) -> String {
    let described = others.iter().rev().take(OTHERS_MAX).map(|other| {
        let keys = other.keys.as_ref().map(|keys| format!(" with {keys} keys"));
        let until = other.until.as_ref().map(|until| format!(" until {}", until.0));
        let (keys, until) = (keys.unwrap_or_default(), until.unwrap_or_default());
        format!("history {}{keys}{until}", other.history)
    });
    // A history with the cluster's ID began under a version that recorded no origin.
    let history = status.backup.as_ref().and_then(|backup| backup.history.as_deref());
    let is_unrecorded =
        history.map(|history| history.trim_start_matches('0')) == status.cluster_id.as_deref();
    let start = if is_unrecorded { "has no recorded origin" } else { "began empty or as a copy" };
    format!(
        "the cluster {start}, and its backup directory holds other backups that were not \
         restored: {}. To replace the cluster's data with one of them, delete the RaftCluster and \
         its volume claims, and create it with that ID in spec.restore.history",
        described.collect::<Vec<String>>().join(", ")
    )
}

/// Describes a cluster that was created with `spec.restore`, and reports no origin.
fn without_origin(view: &View<'_>, status: &RaftClusterStatus) -> State {
    let restore = view.spec.restore.as_ref();
    let is_new_kind = restore.is_some_and(|spec| spec.history.is_some() || spec.backup.is_some());
    let (state, reason, text) = match status.backup.as_ref().map(|backup| &backup.history) {
        None => (
            ConditionStatus::Unknown,
            Reason::NoLeader,
            "waiting for the leader to report what was restored",
        ),
        Some(Some(_)) => (
            ConditionStatus::False,
            Reason::NoBackups,
            "the cluster started empty, because its backup directory held no backups",
        ),
        Some(None) if is_new_kind => (
            ConditionStatus::False,
            Reason::Unsupported,
            "the members' version ignores restore.history and restore.backup, and may have \
             restored another state: create the cluster again with a newer spec.version",
        ),
        Some(None) => (
            ConditionStatus::True,
            Reason::Restored,
            "the cluster was restored from a backup; the members' version does not report which \
             one",
        ),
    };
    (state, reason, text.to_owned())
}

/// Returns the event for a restore whose result has become known.
pub(super) fn changes(before: &RaftClusterStatus, after: &RaftClusterStatus) -> Option<Event> {
    let result = |status: &RaftClusterStatus| status.restore.as_ref()?.result.clone();
    let message = match (result(before), result(after)) {
        (None, Some(_)) => restored_from_source(after.restore.as_ref()?)?,
        (_, reported) => {
            let origin = after.origin.as_ref().filter(|_| before.origin != after.origin)?;
            // The leader repeats what the container `restore` has reported.
            let time = reported.and_then(|result| result.time?.parse().ok());
            if time.is_some() && time == origin.time.as_ref().map(|time| time.0) {
                return None;
            }
            restored_to(origin)
        }
    };
    Some(Event {
        reason: EventReason::ClusterRestored,
        severity: Severity::Normal,
        message,
        publish_after: PublishAfter::Status,
    })
}
