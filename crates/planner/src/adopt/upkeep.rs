//! The operator's part of an adoption: all old names lead to this cluster alone.
//!
//! A source that returns loses its names, and gets the alarm `CORRUPT`. Stopping it would hide its
//! writes, and destroy them if it has no volumes. Each of these proves that there are none:
//!
//! - Each member still has the alarm of the promotion, or is fenced and has never stored a key.
//! - It lost its names before a pod had an address, and the operator has watched since it stopped.
//!
//! Members that start without their names cannot find each other, and do not answer at all.

use std::fmt;

use versions::promotion::{ATTEMPTS, alarm_id};

use super::{Mark, Route, SourceState, State};
use crate::crd::{AdoptedSource, FollowState, Reason};

/// An action of the operator. Each may fail halfway, and may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AdoptionStep {
    /// Points the Services for clients to the copy.
    Redirect,
    /// Points the names of the source's pods to the copy.
    KeepNames,
    /// Raises the alarm `CORRUPT` at the source.
    Fence,
    /// Deletes the source's pods, and scales it to 0.
    Stop,
}

impl fmt::Display for AdoptionStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AdoptionStep::Redirect => "redirect the Services of the adopted etcd",
            AdoptionStep::KeepNames => "redirect the pod names of the adopted etcd",
            AdoptionStep::Fence => "block writes at the adopted etcd",
            AdoptionStep::Stop => "stop the adopted etcd",
        })
    }
}

/// What a member of the source says.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// Nothing, for this cause.
    Silent(String),
    /// It has no alarm: it takes writes, or lags behind the others.
    Open,
    /// It has the alarm of the promotion.
    Frozen,
    /// It has another alarm, and has never stored a key.
    Empty,
    /// It has another alarm, and data.
    Written,
}

impl Answer {
    /// Judges a member by the IDs of its `CORRUPT` alarms, and by a revision that was read later.
    /// `copy` has the present and former IDs of this cluster.
    #[must_use]
    pub fn of(alarms: &[u64], revision: i64, copy: &[u64]) -> Answer {
        let has_promoted = |id: &u64| (0..=ATTEMPTS).any(|at| alarms.contains(&alarm_id(*id, at)));
        if alarms.is_empty() {
            Answer::Open
        } else if copy.iter().any(has_promoted) {
            Answer::Frozen
        } else if revision <= 1 {
            Answer::Empty
        } else {
            Answer::Written
        }
    }
}

/// What is known of the source's writes since the promotion.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The answer of each pod.
    pub answers: Vec<Answer>,
    /// The last verdict.
    pub before: Option<AdoptedSource>,
    /// The result of [`is_unused`].
    pub is_unused: bool,
    /// Whether the copy's members say that the source takes writes.
    pub is_suspected: bool,
    /// Whether they reach the source, and mirror the leases that clients renew there.
    pub is_mirrored: bool,
}

/// Returns whether a cluster in this state may take the names of the source. One that was restored
/// knows of no promotion, and must not displace an etcd that runs.
#[must_use]
pub fn has_taken_over(follow: FollowState, state: &State) -> bool {
    follow == FollowState::Promoted
        || (follow == FollowState::NotFollowing && state.source == SourceState::Stopped)
}

/// Returns whether no pod has had an address since the source was stopped. `was_unused` is the
/// result for the previous observation of this process, which each change of the objects triggers.
#[must_use]
pub fn is_unused(was_unused: bool, state: &State) -> bool {
    let is_watched = was_unused && state.set == Some(Mark::Present);
    state.source == SourceState::Stopped || (is_watched && !state.has_address)
}

fn needs_change(route: &Route) -> bool {
    route.mark == Mark::Present && !route.is_redirected
}

/// Returns the step for a copy that is about to be promoted.
#[must_use]
pub fn before_promotion(state: &State, forwards: bool) -> Option<AdoptionStep> {
    let is_due = forwards && state.is_marked() && state.routes.iter().any(needs_change);
    is_due.then_some(AdoptionStep::Redirect)
}

/// Returns whether writes at the source may end.
#[must_use]
pub fn allows_promotion(state: &State, forwards: bool) -> bool {
    state.is_marked() && before_promotion(state, forwards).is_none() && state.is_settled()
}

/// Returns the steps that are due, the most urgent first. One that fails holds up no other.
#[must_use]
pub fn after_promotion(state: &State, evidence: &Evidence) -> Vec<AdoptionStep> {
    let mut steps = Vec::new();
    if state.routes.iter().any(needs_change) {
        steps.push(AdoptionStep::Redirect);
    }
    let runs = matches!(state.source, SourceState::Running | SourceState::ScaledDown);
    let may_touch = runs && state.set == Some(Mark::Present);
    if may_touch && verdict(state, evidence) == AdoptedSource::Stopping {
        steps.push(AdoptionStep::Stop);
    }
    // The copy mirrors leases through these names. They move before the pods are gone, or DNS
    // caches would learn that they do not exist.
    let renews_leases = state.source == SourceState::Running
        && may_touch
        && evidence.is_mirrored
        && verdict(state, evidence) != AdoptedSource::Written;
    if state.names.iter().any(needs_change) && !renews_leases {
        steps.push(AdoptionStep::KeepNames);
    }
    if may_touch && evidence.answers.contains(&Answer::Open) {
        steps.push(AdoptionStep::Fence);
    }
    steps
}

/// Returns what becomes of the source.
#[must_use]
pub fn verdict(state: &State, evidence: &Evidence) -> AdoptedSource {
    // A restart can hide the writes, but must not make the status forget them.
    let has_written = evidence.before == Some(AdoptedSource::Written)
        || evidence.answers.contains(&Answer::Written);
    match state.source {
        SourceState::Stopped => AdoptedSource::Stopped,
        SourceState::ScaledDown | SourceState::Stopping => AdoptedSource::Stopping,
        SourceState::Running if has_written => AdoptedSource::Written,
        SourceState::Running if state.set == Some(Mark::Removed) => AdoptedSource::Released,
        SourceState::Running if may_stop(state, evidence) => AdoptedSource::Stopping,
        SourceState::Running => AdoptedSource::Unproven,
    }
}

fn may_stop(state: &State, evidence: &Evidence) -> bool {
    let count = |answer: Answer| evidence.answers.iter().filter(|it| **it == answer).count();
    let pods = evidence.answers.len();
    let is_proven = state.has_all_pods && count(Answer::Frozen) + count(Answer::Empty) == pods;
    let was_never_reached = evidence.is_unused && state.is_cut_off();
    // A minority without the alarm has only not applied it yet.
    let may_write = evidence.is_suspected || count(Answer::Open) > 0;
    let is_agreed = state.has_consent && (!may_write || pods / 2 < count(Answer::Frozen));
    state.set == Some(Mark::Present) && (is_proven || was_never_reached || is_agreed)
}

/// Returns the reason of the condition `Adopted`.
#[must_use]
pub fn reason(state: &State, evidence: &Evidence) -> Reason {
    let verdict = verdict(state, evidence);
    let is_astray = |route: &Route| route.mark == Mark::Absent && !route.is_redirected;
    let runs_unmarked = state.set == Some(Mark::Absent) && state.source == SourceState::Running;
    let is_redirecting =
        after_promotion(state, evidence).iter().any(|it| *it != AdoptionStep::Fence);
    if runs_unmarked || state.all_routes().any(is_astray) {
        Reason::NotMarked
    } else if verdict == AdoptedSource::Written && state.set != Some(Mark::Removed) {
        Reason::SourceWrites
    } else if verdict == AdoptedSource::Stopping || is_redirecting {
        Reason::Adopting
    } else if verdict == AdoptedSource::Unproven {
        Reason::SourceReturned
    } else if state.lacks_service {
        Reason::ServiceDeleted
    } else if !state.is_marked() {
        Reason::Released
    } else {
        Reason::TakenOver
    }
}
