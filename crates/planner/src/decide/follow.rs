//! Decides when a cluster that follows another one is promoted.
//!
//! ```text
//!  spec.follow ─► pods with its flags ─► members copy the source, and follow it
//!                                                    │
//!                        Promoted ◄─ promote: true ◄─┘
//! ```
//!
//! Users and roles are copied as well, so authentication may be on as soon as the copy is complete.
//! The pods of such clusters therefore have the operator's token from the beginning, and
//! `spec.auth` waits for the promotion.
//!
//! The operator records an attempt in the status before the source stops taking writes. If the user
//! withdraws `promote: true` and the cluster is not promoted yet, the operator calls the promotion
//! off, so that the source takes writes again.

use crate::crd::FollowState;
use crate::observed::{FollowReport, View, may_be_following};
use crate::step::{FollowStep, Next, Step};

/// Lag up to which a cluster is in step with its source.
const LAG_MAX_SECONDS: u32 = 10;

/// Lag that is shown as zero. Members ask the source about once a second.
const LAG_NEGLIGIBLE_SECONDS: u32 = 2;

/// Returns whether users and roles come from the source, or are about to.
pub(crate) fn owns_users(view: &View<'_>) -> bool {
    let is_promoted =
        view.observed.follow.as_ref().is_some_and(|report| report.state == FollowState::Promoted);
    may_be_following(view.spec, &view.observed.cluster.status) && !is_promoted
}

/// Returns whether a cluster in this state takes writes of its own.
pub(crate) fn is_independent(state: FollowState) -> bool {
    match state {
        FollowState::NotFollowing | FollowState::Promoted => true,
        FollowState::Copying
        | FollowState::Following
        | FollowState::CutOff
        | FollowState::CopyingAgain
        | FollowState::Parted => false,
    }
}

/// Promotes the cluster if the user asks for it, or calls the promotion off.
///
/// This never waits: the cluster matches its specification as long as it follows. The condition
/// `Promoted` says what is missing.
pub(super) fn promotion(view: &View<'_>) -> Next {
    let Some(report) = &view.observed.follow else { return Next::Nothing };
    let before = view.observed.cluster.status.follow.as_ref();
    let has_begun = before.is_some_and(|before| before.promoting);
    if is_independent(report.state) {
        Next::Nothing
    } else if !is_promotion_wanted(view) {
        if has_begun { Next::Step(Step::Follow(FollowStep::CallOff)) } else { Next::Nothing }
    } else if is_due(view) && (is_source_lost(view) || super::adoption::allows_promotion(view)) {
        let step =
            if is_source_lost(view) { FollowStep::PromoteAlone } else { FollowStep::Promote };
        Next::Step(Step::Follow(step))
    } else {
        Next::Nothing
    }
}

/// Returns whether a promotion is requested, and the members are ready for it.
pub(super) fn is_due(view: &View<'_>) -> bool {
    let Some(report) = &view.observed.follow else { return false };
    is_promotion_wanted(view) && obstacle(view, report.state, lag_seconds(report)).is_none()
}

pub(crate) fn is_promotion_wanted(view: &View<'_>) -> bool {
    view.spec.follow.as_ref().is_some_and(|follow| follow.promote)
}

pub(super) fn is_source_lost(view: &View<'_>) -> bool {
    view.spec.follow.as_ref().is_some_and(|follow| follow.source_lost)
}

/// Returns what the promotion must wait for. The source takes no writes until this cluster has all
/// of them, so it is not promoted before it is in step.
pub(crate) fn obstacle(
    view: &View<'_>,
    state: FollowState,
    lag_seconds: Option<u32>,
) -> Option<&'static str> {
    let votes = |ordinal| view.member(ordinal).is_some_and(|(_, member)| !member.is_learner);
    if view.spec.paused {
        Some("spec.paused is true: the operator changes nothing")
    } else if is_source_lost(view) {
        let is_empty = matches!(state, FollowState::NotFollowing | FollowState::Copying);
        is_empty.then_some("the cluster has no complete copy of the source")
    } else if state == FollowState::CutOff {
        Some("waiting for the source: if it is permanently lost, also set spec.follow.sourceLost")
    } else if !is_in_step(state, lag_seconds) {
        Some("waiting until the cluster has caught up with the source: see the condition Following")
    } else if !view.wanted().all(votes) {
        Some("waiting until all members are voters")
    } else {
        None
    }
}

pub(crate) fn is_in_step(state: FollowState, lag_seconds: Option<u32>) -> bool {
    state == FollowState::Following && lag_seconds.is_some_and(|lag| lag <= LAG_MAX_SECONDS)
}

/// Returns the lag for the status: 0 if it is negligible, so that it does not change all the time.
pub(crate) fn lag_seconds(report: &FollowReport) -> Option<u32> {
    let seconds = u32::try_from(report.lag?.as_secs()).unwrap_or(u32::MAX);
    Some(if seconds <= LAG_NEGLIGIBLE_SECONDS { 0 } else { seconds })
}
