//! The steps of `kubectl raft adopt`.
//!
//! ```text
//!   Create ─► Ask ─► Mark ─► HandOver ─► (the operator) ─► Finish
//!                      └────────┴─► Withdraw ─► CallOff ─► Restore ─► Release
//! ```
//!
//! [`next`] decides from the objects and the members' answers. A new command begins with an empty
//! [`Run`], and so continues after an interruption at any write. The way back needs no operator.

use super::{Mark, SourceState, State};
use crate::crd::AdoptedSource;

/// What the user asks for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Goal {
    /// All steps.
    #[default]
    TakeOver,
    /// The steps before the question.
    CopyOnly,
    /// The way back.
    Cancel,
}

/// What one command has learned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Run {
    /// What the user asks for.
    pub goal: Goal,
    /// Whether all members vote, and a dry run of the promotion has passed.
    pub is_in_step: bool,
    /// Whether the user has agreed.
    pub is_approved: bool,
    /// Whether the time has run out for the promotion, or afterwards for stopping the source.
    pub is_overdue: bool,
    /// Whether [`Step::CallOff`] has succeeded.
    pub is_called_off: bool,
}

/// The state of the copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyState {
    /// There is no RaftCluster.
    Absent,
    /// No member says that it is promoted. It may be promoted all the same.
    Unconfirmed,
    /// A member has said that it is promoted, or `spec.follow` is gone.
    Promoted,
}

/// What `spec.follow` asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// It is absent.
    Nothing,
    /// `promote` is false.
    Follow,
    /// `promote` is true.
    Promote,
}

/// Where the RaftCluster has the source's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Record {
    /// Nowhere.
    Absent,
    /// In the annotation of plugin 0.3.0, which the operator does not read.
    Annotation,
    /// In `spec.adoption`.
    Spec,
}

/// The objects, and the answers of the members.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The state of the copy.
    pub copy: CopyState,
    /// What `spec.follow` asks for.
    pub request: Request,
    /// Where the RaftCluster has the source's names.
    pub record: Record,
    /// Whether the operator may still act on an earlier specification.
    pub is_operator_behind: bool,
    /// Whether the copy matches its specification.
    pub is_healthy: bool,
    /// The objects of the source.
    pub state: State,
    /// The value of `status.adoptedSource`.
    pub verdict: Option<AdoptedSource>,
    /// Whether the source runs on the volumes that were copied. These have the promotion's alarm,
    /// unless someone has disarmed it, and outlast the pods.
    pub has_old_volumes: bool,
}

/// An action of the command. Each may fail halfway, and may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Step {
    /// Creates the RaftCluster.
    Create,
    /// Asks the user.
    Ask,
    /// Lets the operator change the StatefulSet and its Services.
    Mark,
    /// Lets it stop the present pods, even if they cannot be asked about their writes.
    Consent,
    /// Sets `spec.adoption`, and requests the promotion.
    HandOver,
    /// Removes `spec.follow`.
    Finish,
    /// Resets `spec.follow.promote`. Sets `spec.adoption`, so that a later command continues.
    Withdraw,
    /// Has a member cancel all promotions. A promoted one refuses.
    CallOff,
    /// Points the Services for clients to the source again, and removes the marks.
    Restore,
    /// Restarts the copy's pods, so that clients return to the source, and removes the record.
    Release,
}

/// What the command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// The copy is in step.
    Copy,
    /// The endpoints of the Services agree with their selectors.
    Endpoints,
    /// A member says that it is promoted.
    Promotion,
    /// The operator has read the specification.
    Operator,
    /// The operator has taken the names of the source, and stopped it.
    Takeover,
    /// The copy matches its specification.
    Health,
}

/// How the command ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// The copy is in step, and clients use the source.
    Copied,
    /// The copy has all clients, and the source is stopped.
    Adopted,
    /// The source may have data that the copy lacks, and keeps running.
    SourceRuns,
    /// The Services lead to the source.
    Cancelled,
    /// The adoption is past the point that the user asks for.
    TooLate,
}

/// The decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Execute this, and observe again.
    Step(Step),
    /// Observe again.
    WaitFor(Awaited),
    /// End the command.
    End(Outcome),
}

/// Returns what the command does next.
#[must_use]
pub fn next(run: &Run, facts: &Facts) -> Next {
    let is_promoted = facts.copy == CopyState::Promoted;
    match run.goal {
        Goal::TakeOver if is_promoted => after_promotion(run, facts),
        Goal::CopyOnly | Goal::Cancel if is_promoted => Next::End(Outcome::TooLate),
        Goal::CopyOnly if facts.record != Record::Absent => Next::End(Outcome::TooLate),
        Goal::Cancel => back(run, facts),
        Goal::TakeOver if run.is_overdue => back(run, facts),
        Goal::TakeOver | Goal::CopyOnly => before_promotion(run, facts),
    }
}

fn before_promotion(run: &Run, facts: &Facts) -> Next {
    let is_requested = facts.request == Request::Promote;
    if facts.copy == CopyState::Absent {
        Next::Step(Step::Create)
    } else if !run.is_in_step && facts.record == Record::Absent {
        Next::WaitFor(Awaited::Copy)
    } else if run.goal == Goal::CopyOnly {
        Next::End(Outcome::Copied)
    } else if !run.is_approved {
        Next::Step(Step::Ask)
    } else if !facts.state.is_marked() {
        Next::Step(Step::Mark)
    } else if is_requested && facts.record == Record::Spec {
        Next::WaitFor(Awaited::Promotion)
    } else if !is_requested && !run.is_in_step {
        Next::WaitFor(Awaited::Copy)
    } else if !is_requested && !facts.state.has_consent {
        Next::Step(Step::Consent)
    } else {
        Next::Step(Step::HandOver)
    }
}

fn after_promotion(run: &Run, facts: &Facts) -> Next {
    let step = |step| Next::Step(if run.is_approved { step } else { Step::Ask });
    let state = &facts.state;
    let runs = state.source == SourceState::Running;
    if !state.is_marked() {
        step(Step::Mark)
    } else if facts.record != Record::Spec {
        step(Step::HandOver)
    } else if runs && facts.verdict == Some(AdoptedSource::Written) {
        Next::End(Outcome::SourceRuns)
    } else if runs && facts.verdict == Some(AdoptedSource::Unproven) && run.is_overdue {
        match facts.has_old_volumes && !state.has_consent {
            true => Next::Step(Step::Consent),
            false => Next::End(Outcome::SourceRuns),
        }
    } else if state.source != SourceState::Stopped
        || facts.verdict != Some(AdoptedSource::Stopped)
        || !state.is_cut_off()
    {
        Next::WaitFor(Awaited::Takeover)
    } else if facts.request != Request::Nothing {
        step(Step::Finish)
    } else if !facts.is_healthy {
        Next::WaitFor(Awaited::Health)
    } else if !state.is_settled() {
        Next::WaitFor(Awaited::Endpoints)
    } else {
        Next::End(Outcome::Adopted)
    }
}

fn back(run: &Run, facts: &Facts) -> Next {
    let state = &facts.state;
    let is_recorded = facts.record != Record::Absent;
    if facts.request == Request::Promote {
        Next::Step(Step::Withdraw)
    } else if is_recorded && !run.is_called_off {
        match facts.is_operator_behind {
            true => Next::WaitFor(Awaited::Operator),
            false => Next::Step(Step::CallOff),
        }
    } else if state.routes.iter().any(|route| route.is_redirected)
        || state.marks().any(|mark| mark == Mark::Present)
    {
        Next::Step(Step::Restore)
    } else if !state.is_settled() {
        Next::WaitFor(Awaited::Endpoints)
    } else if is_recorded {
        Next::Step(Step::Release)
    } else {
        Next::End(Outcome::Cancelled)
    }
}
