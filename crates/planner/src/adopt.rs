//! The steps by which `kubectl raft adopt` moves the clients of an etcd StatefulSet, the source, to
//! a RaftCluster, the copy.
//!
//! ```text
//!   Create ─► Ask ─► Record ─► Redirect ─► Promote ─► Stop ─► KeepNames ─► Finish
//!                      └──────────┴───────────┴─► Withdraw ─► CallOff ─► Restore ─► Release
//! ```
//!
//! [`next`] decides from the objects and the members' answers. A new command begins with an empty
//! [`Run`], and so continues after an interruption at any write.
//!
//! - The source stops only after the copy has said that it is promoted.
//! - Services return to the source only after the copy confirms that no promotion can complete.
//! - The copy keeps `spec.follow` until the source has no pod: it mirrors the leases renewed there.
//! - A copy that cannot forward writes gets the Services after its promotion. New connections would
//!   otherwise wait for the checks of the promotion, which read the whole store.

use serde::{Deserialize, Serialize};

/// The names by which the source is reached.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, Serialize)]
pub struct Names {
    /// The pods.
    pub pods: Vec<String>,
    /// The Service that gives each pod its name in DNS.
    pub headless: String,
    /// The other Services that lead to the client port.
    pub services: Vec<String>,
}

impl Names {
    /// Returns the hosts that the copy follows, with a `domain` such as `.shop.svc`. Through a
    /// Service for clients, the copy would reach itself after [`Step::Redirect`].
    #[must_use]
    pub fn followed(&self, domain: &str) -> Vec<String> {
        self.pods.iter().map(|pod| format!("{pod}.{}{domain}", self.headless)).collect()
    }
}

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
    /// Whether the time for the promotion has run out.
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
    /// A member has said that it is promoted.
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

/// Where a Service for clients leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Route {
    /// Whether it selects the pods of the copy.
    pub is_redirected: bool,
    /// Whether its endpoints agree with that.
    pub is_settled: bool,
}

/// The state of the source's pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SourceState {
    /// A pod is not deleted, or the StatefulSet wants one.
    Running,
    /// All pods are deleted, and some still exist.
    Stopping,
    /// No pod is left.
    Stopped,
}

/// The objects, and the answers of the members.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The state of the copy.
    pub copy: CopyState,
    /// What `spec.follow` asks for.
    pub request: Request,
    /// Whether the copy forwards writes to the source. With users, it cannot.
    pub forwards: bool,
    /// Whether the RaftCluster has the annotation of [`Step::Record`].
    pub is_recorded: bool,
    /// Whether the operator may still act on an earlier specification.
    pub is_operator_behind: bool,
    /// Whether the copy matches its specification.
    pub is_healthy: bool,
    /// The Services for clients.
    pub routes: Vec<Route>,
    /// The state of the source's pods.
    pub source: SourceState,
    /// Whether the names of the source's pods lead to the copy alone.
    pub are_names_kept: bool,
}

/// An action of the command. Each may fail halfway, and may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Step {
    /// Creates the RaftCluster.
    Create,
    /// Asks the user.
    Ask,
    /// Saves the source's names in the RaftCluster, because the next steps erase them.
    Record,
    /// Points the Services for clients to the copy.
    Redirect,
    /// Sets `spec.follow.promote`.
    Promote,
    /// Deletes the source's pods, and scales it to 0.
    Stop,
    /// Points the names of the source's pods to the copy.
    KeepNames,
    /// Removes `spec.follow`.
    Finish,
    /// Resets `spec.follow.promote`.
    Withdraw,
    /// Has a member cancel all promotions. A promoted one refuses.
    CallOff,
    /// Points the Services for clients to the source again.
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
    /// The source has no pod.
    SourceGone,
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
    /// The Services lead to the source.
    Cancelled,
    /// The adoption is past the point that the user asks for.
    TooLate,
}

/// The decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Execute this, and look again.
    Step(Step),
    /// Look again.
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
        // Kubernetes accepts the removal of `spec.follow` only after a promotion.
        _ if facts.copy != CopyState::Absent && facts.request == Request::Nothing => {
            Next::WaitFor(Awaited::Promotion)
        }
        Goal::CopyOnly if facts.is_recorded => Next::End(Outcome::TooLate),
        Goal::Cancel => back(run, facts),
        Goal::TakeOver if run.is_overdue => back(run, facts),
        Goal::TakeOver | Goal::CopyOnly => before_promotion(run, facts),
    }
}

fn before_promotion(run: &Run, facts: &Facts) -> Next {
    if facts.copy == CopyState::Absent {
        Next::Step(Step::Create)
    } else if !run.is_in_step && !facts.is_recorded {
        Next::WaitFor(Awaited::Copy)
    } else if run.goal == Goal::CopyOnly {
        Next::End(Outcome::Copied)
    } else if !run.is_approved {
        Next::Step(Step::Ask)
    } else if !facts.is_recorded {
        Next::Step(Step::Record)
    } else if facts.request == Request::Promote {
        Next::WaitFor(Awaited::Promotion)
    } else if !run.is_in_step {
        Next::WaitFor(Awaited::Copy)
    } else if facts.forwards && !facts.are_all_redirected() {
        Next::Step(Step::Redirect)
    } else if !facts.are_all_settled() {
        Next::WaitFor(Awaited::Endpoints)
    } else {
        Next::Step(Step::Promote)
    }
}

/// Also repairs what an upgrade of the source's chart has put back.
fn after_promotion(run: &Run, facts: &Facts) -> Next {
    let step = |step| Next::Step(if run.is_approved { step } else { Step::Ask });
    let source = facts.source;
    if !facts.is_recorded {
        step(Step::Record)
    } else if !facts.are_all_redirected() {
        step(Step::Redirect)
    } else if source == SourceState::Running {
        step(Step::Stop)
    } else if !facts.are_names_kept {
        // Before the pods are gone, or DNS caches would learn that their names do not exist.
        step(Step::KeepNames)
    } else if source == SourceState::Stopping {
        Next::WaitFor(Awaited::SourceGone)
    } else if facts.request != Request::Nothing {
        step(Step::Finish)
    } else if !facts.is_healthy {
        Next::WaitFor(Awaited::Health)
    } else if !facts.are_all_settled() {
        Next::WaitFor(Awaited::Endpoints)
    } else {
        Next::End(Outcome::Adopted)
    }
}

fn back(run: &Run, facts: &Facts) -> Next {
    if facts.request == Request::Promote {
        Next::Step(if facts.is_recorded { Step::Withdraw } else { Step::Record })
    } else if facts.is_recorded && !run.is_called_off {
        match facts.is_operator_behind {
            true => Next::WaitFor(Awaited::Operator),
            false => Next::Step(Step::CallOff),
        }
    } else if facts.routes.iter().any(|route| route.is_redirected) {
        Next::Step(Step::Restore)
    } else if !facts.are_all_settled() {
        Next::WaitFor(Awaited::Endpoints)
    } else if facts.is_recorded {
        Next::Step(Step::Release)
    } else {
        Next::End(Outcome::Cancelled)
    }
}

impl Facts {
    fn are_all_redirected(&self) -> bool {
        self.routes.iter().all(|route| route.is_redirected)
    }

    fn are_all_settled(&self) -> bool {
        self.routes.iter().all(|route| route.is_settled)
    }
}
