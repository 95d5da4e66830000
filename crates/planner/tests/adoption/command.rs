//! The command in the model, and the rules for its steps and outcomes.

use planner::adopt::command::{
    CopyState, Facts, Goal, Next, Outcome, Record, Request, Run, Step, next,
};
use planner::adopt::{Mark, Route, SourceState};
use planner::crd::AdoptionSpec;

use super::world::{Data, NEW_SERVICE, Promotion, World};

/// A command that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Command {
    run: Run,
    /// The step in progress, and the number of its next write.
    pub(super) doing: Option<(Step, u8)>,
}

impl World {
    pub(super) fn begin(&mut self, goal: Goal) {
        self.command = Some(Command { run: Run { goal, ..Run::default() }, doing: None });
    }

    pub(super) fn run_out_of_time(&mut self, is_possible: bool) {
        let is_confirmed = self.verdict.is_some();
        if let Some(Command { run, .. }) = &mut self.command {
            run.is_overdue |=
                is_possible && run.goal == Goal::TakeOver && (run.is_approved || is_confirmed);
        }
    }

    /// Lets the command observe and decide.
    pub(super) fn decide(&mut self, copy_answers: bool) -> Option<Outcome> {
        let mut command = self.command.take()?;
        command.run.is_in_step = !self.is_promoted()
            && (command.run.is_in_step || (copy_answers && self.reaches_source()));
        let facts = Facts {
            copy: match self.request {
                None => CopyState::Absent,
                Some(Request::Nothing) => CopyState::Promoted,
                Some(_) if self.is_promoted() && (copy_answers || self.verdict.is_some()) => {
                    CopyState::Promoted
                }
                Some(_) => CopyState::Unconfirmed,
            },
            request: self.request.unwrap_or(Request::Nothing),
            record: self.record,
            is_operator_behind: self.planned.is_some(),
            is_healthy: copy_answers,
            state: self.state(),
            verdict: self.verdict,
            has_old_volumes: matches!(self.source.data, Data::Frozen | Data::Disarmed),
        };
        match next(&command.run, &facts) {
            Next::Step(step) => command.doing = Some((step, 0)),
            Next::WaitFor(_) => {}
            Next::End(outcome) => {
                assert!(
                    self.is_true(outcome, command.run.goal),
                    "{outcome:?} is reported of {self:#?}"
                );
                return Some(outcome);
            }
        }
        self.command = Some(command);
        None
    }

    fn is_true(&self, outcome: Outcome, goal: Goal) -> bool {
        let is_unmoved = self.source_stays_writable() && !self.has_clients;
        match outcome {
            Outcome::Adopted => {
                let is_kept = self.record == Record::Spec && self.state().is_marked();
                self.is_promoted()
                    && is_kept
                    && self.has_all_names()
                    && self.source.state == SourceState::Stopped
            }
            Outcome::SourceRuns => self.is_promoted() && self.source.state == SourceState::Running,
            Outcome::Copied => is_unmoved,
            Outcome::Cancelled => {
                is_unmoved
                    && self.services == [Some(NEW_SERVICE); 2]
                    && self.source.mark == Some(Mark::Absent)
            }
            Outcome::TooLate => self.is_promoted() || goal == Goal::CopyOnly,
        }
    }

    fn allows(&self, step: Step, run: Run) -> bool {
        match step {
            Step::Mark | Step::HandOver => run.is_approved,
            // Otherwise the source renews leases that expire at the copy.
            Step::Finish => self.is_promoted() && !self.source.has_started,
            Step::Restore | Step::Release => self.source_stays_writable(),
            Step::Create | Step::Ask | Step::Consent | Step::Withdraw | Step::CallOff => true,
        }
    }

    /// Makes the next write of the step in progress.
    pub(super) fn write(&mut self) {
        let Some(Command { mut run, doing: Some((step, part)) }) = self.command else { return };
        assert!(self.allows(step, run), "{step:?} is executed in {self:#?}");
        match step {
            Step::Create => {
                let spec = AdoptionSpec {
                    pods: vec!["etcd-0".into()],
                    services: vec!["etcd".into()],
                    ..AdoptionSpec::default()
                };
                self.follows_service =
                    spec.followed(".shop").iter().any(|host| host == "etcd.shop");
                self.request = Some(Request::Follow);
            }
            Step::Ask => run.is_approved = true,
            Step::Mark if part == 0 => {
                self.services.iter_mut().flatten().for_each(|it| it.mark = Mark::Present)
            }
            Step::Mark => self.source.mark = self.source.mark.map(|_| Mark::Present),
            Step::Consent => self.source.has_consent = self.source.state == SourceState::Running,
            Step::HandOver => {
                self.record = Record::Spec;
                if !self.is_promoted() {
                    self.request = Some(Request::Promote);
                }
            }
            Step::Finish => self.request = Some(Request::Nothing),
            Step::Withdraw => {
                self.record = Record::Spec;
                self.request = Some(Request::Follow);
            }
            Step::CallOff if self.is_promoted() || !self.reaches_source() => {}
            Step::CallOff => {
                self.promotion = Promotion::None;
                run.is_called_off = true;
            }
            Step::Restore if part == 0 => {
                for route in self.services.iter_mut().flatten() {
                    *route = Route {
                        is_settled: route.is_settled && !route.is_redirected,
                        ..NEW_SERVICE
                    };
                }
            }
            Step::Restore => {
                self.source.mark = Some(Mark::Absent);
                self.source.has_consent = false;
            }
            Step::Release if part == 0 => self.has_clients = self.services[0] != Some(NEW_SERVICE),
            Step::Release => self.record = Record::Absent,
        }
        let has_more = part == 0 && matches!(step, Step::Mark | Step::Restore | Step::Release);
        self.command = Some(Command { run, doing: has_more.then_some((step, 1)) });
    }
}
