//! Computes `status.follow` and the conditions `Following` and `Promoted`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::{
    AdoptedSource, ConditionStatus, ConditionType, FollowState, FollowStatus, RaftClusterStatus,
    Reason,
};
use crate::decide::Decision;
use crate::decide::follow::{
    is_in_step, is_independent, is_promotion_wanted, lag_seconds, obstacle,
};
use crate::observed::View;
use crate::step::Step;
use crate::texts::{tells_of_running_source, tells_of_two_stores};

/// Interval at which the status shows new numbers. Otherwise each write to the source would also
/// change the status.
const RENEWAL_SECONDS: u32 = 30;

/// Returns the new `status.follow`. It changes only if something important has changed, or if the
/// numbers are old.
pub(super) fn status(view: &View<'_>) -> Option<FollowStatus> {
    let before = view.observed.cluster.status.follow.as_ref();
    let is_followed = view.spec.follow.is_some();
    let Some(report) = &view.observed.follow else {
        // No member answers, or the cluster has been promoted.
        let is_over = |before: &FollowStatus| before.state == FollowState::Promoted;
        return before.filter(|before| is_followed || !is_over(before)).cloned();
    };
    if !is_followed && is_independent(report.state) && !has_any_pod_flags(view) {
        return None;
    }
    let lag = lag_seconds(report);
    let mut status = FollowStatus {
        state: report.state,
        explanation: report.explanation.clone(),
        revision: report.revision.to_string(),
        source_revision: report.source_revision.map(|revision| revision.to_string()),
        lag: lag.map(span),
        lag_seconds: lag,
        updated_at: Time(view.observed.now),
        promoting: before.is_some_and(|before| before.promoting) && !is_independent(report.state),
    };
    let Some(before) = before else { return Some(status) };
    let is_in_step = |status: &FollowStatus| is_in_step(status.state, status.lag_seconds);
    let is_news = before.state != status.state
        || is_in_step(before) != is_in_step(&status)
        || tells_of_running_source(&before.explanation)
            != tells_of_running_source(&status.explanation)
        || tells_of_two_stores(&before.explanation) != tells_of_two_stores(&status.explanation);
    if !is_news && !view.has_passed(before.updated_at.0, RENEWAL_SECONDS) {
        return Some(FollowStatus { promoting: status.promoting, ..before.clone() });
    }
    // An idle source does not change the status.
    let updated_at = std::mem::replace(&mut status.updated_at, before.updated_at.clone());
    if status != *before {
        status.updated_at = updated_at;
    }
    Some(status)
}

/// Returns whether pods may still run with the flags of a `spec.follow` that was removed.
fn has_any_pod_flags(view: &View<'_>) -> bool {
    view.revision().is_none() || view.outdated().next().is_some()
}

/// Returns a time span with one unit, like `kubectl get` shows an age.
fn span(seconds: u32) -> String {
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7200 => format!("{}m", seconds / 60),
        7200..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Returns whether a condition is shown. Those about following are absent in all other clusters.
pub(super) fn is_shown(view: &View<'_>, status: &RaftClusterStatus, kind: ConditionType) -> bool {
    let is_about_following = matches!(kind, ConditionType::Following | ConditionType::Promoted);
    !is_about_following || view.spec.follow.is_some() || status.follow.is_some()
}

/// Returns status, reason and message of the condition `Following`.
pub(super) fn following(
    view: &View<'_>,
    status: &RaftClusterStatus,
) -> (ConditionStatus, Reason, String) {
    let is_known = |follow: &&FollowStatus| {
        view.observed.follow.is_some() || follow.state == FollowState::Promoted
    };
    let Some(follow) = status.follow.as_ref().filter(is_known) else {
        let text = "no member reports whether the cluster follows the source";
        return (ConditionStatus::Unknown, Reason::NoLeader, text.to_owned());
    };
    let no = |reason, text| (ConditionStatus::False, reason, text);
    let explanation = follow.explanation.clone();
    let lag = follow.lag.as_deref();
    match follow.state {
        FollowState::Promoted => no(Reason::Promoted, explanation),
        // It was removed in the moment in which the members began.
        state if view.spec.follow.is_none() && !is_independent(state) => no(
            Reason::NotRequested,
            "spec.follow was removed, but the members still follow the source: add spec.follow \
             again"
                .to_owned(),
        ),
        FollowState::Following if is_in_step(follow.state, follow.lag_seconds) => {
            let text = "the cluster has caught up with the source".to_owned();
            (ConditionStatus::True, Reason::InStep, text)
        }
        FollowState::Following => {
            let text = match lag {
                Some(lag) => format!("the cluster is {lag} behind the source"),
                None => "the cluster is catching up with the source".to_owned(),
            };
            no(Reason::Behind, text)
        }
        FollowState::CutOff => {
            let age = lag.map(|lag| format!("; reads return data from {lag} ago"));
            no(Reason::CutOff, explanation + &age.unwrap_or_default())
        }
        FollowState::Parted => {
            let text = format!(
                "the cluster stopped following the source: {explanation}; `holdfast follow \
                 restart` replaces this cluster's data with a new copy"
            );
            no(Reason::Parted, text)
        }
        FollowState::NotFollowing => no(Reason::NotFollowing, explanation),
        FollowState::Copying => no(Reason::Copying, explanation),
        FollowState::CopyingAgain => no(Reason::CopyingAgain, explanation),
    }
}

/// Returns reason and message if a standby has no copy yet, if its copy is getting old, or if its
/// source takes writes after the promotion.
pub(super) fn shortfall(view: &View<'_>, status: &RaftClusterStatus) -> Option<(Reason, String)> {
    view.spec.follow.as_ref()?;
    let explanation = &status.follow.as_ref()?.explanation;
    if tells_of_two_stores(explanation) {
        return Some((Reason::SourceWrites, explanation.clone()));
    }
    if matches!(status.follow.as_ref()?.state, FollowState::Following | FollowState::Promoted) {
        return None;
    }
    let (state, reason, text) = following(view, status);
    (state == ConditionStatus::False).then_some((reason, text))
}

/// Returns status, reason and message of the condition `Promoted`.
pub(super) fn promoted(
    view: &View<'_>,
    decision: &Decision,
    status: &RaftClusterStatus,
) -> (ConditionStatus, Reason, String) {
    let follow = status.follow.as_ref();
    let state = follow.map_or(FollowState::NotFollowing, |follow| follow.state);
    if state == FollowState::Promoted {
        let is_stopped = status.adopted_source == Some(AdoptedSource::Stopped);
        let text = if view.observed.adoption.is_some() && !is_stopped {
            "the cluster takes writes: see the condition Adopted"
        } else if !is_stopped && follow.is_some_and(|it| tells_of_running_source(&it.explanation)) {
            "the cluster takes writes, and the source still runs: move the source's clients, and \
             stop all its members. Keep spec.follow until then, or two clients can hold the same \
             lock"
        } else {
            "the cluster takes writes: remove spec.follow when the source is gone, which causes a \
             rolling restart"
        };
        let text = match crate::users::foreign_warning(status) {
            Some(warning) => format!("{text}; {warning}, and nobody manages them"),
            None => text.to_owned(),
        };
        return (ConditionStatus::True, Reason::Promoted, text);
    }
    let no = |reason, text: &str| (ConditionStatus::False, reason, text.to_owned());
    if let Some(step @ Step::Follow(_)) = &decision.step {
        let doing =
            view.error_of(step).map_or(step.to_string(), |error| format!("{step}: {error}"));
        return no(Reason::Promoting, &doing);
    }
    if !is_promotion_wanted(view) {
        return no(Reason::NotRequested, "set spec.follow.promote to true to promote the cluster");
    }
    let lag = follow.and_then(|follow| follow.lag_seconds);
    let other = match crate::decide::adoption::allows_promotion(view) {
        true => "waiting until the cluster matches the rest of its specification",
        false => "waiting for the objects of the adopted etcd: see the condition Adopted",
    };
    no(Reason::Promoting, obstacle(view, state, lag).unwrap_or(other))
}
