//! Visits every state of an adoption.
//!
//! The command looks, and writes one object at a time. Between any two of these, Kubernetes and
//! the operator may act, a write may fail, time may run out, and the user may begin again with any
//! goal. From every state, an undisturbed command must reach its goal.

use std::collections::HashSet;

use planner::adopt::{CopyState, Facts, Goal, Names, Next, Outcome, Request, Route, Run};
use planner::adopt::{SourceState, Step, next};

const AT_SOURCE: Route = Route { is_redirected: false, is_settled: true };
const AT_COPY: Route = Route { is_redirected: true, is_settled: true };

/// How far a promotion has come in the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Promotion {
    None,
    /// The source has the alarm, and the attempt can complete.
    Pending,
    /// The source has the alarm, and the attempt has died.
    Stuck,
    Complete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct World {
    /// `None` without a RaftCluster.
    request: Option<Request>,
    follows_service: bool,
    forwards: bool,
    is_recorded: bool,
    /// Whether the operator has read `promote: true`, and not yet called a member.
    will_promote: bool,
    promotion: Promotion,
    routes: [Route; 2],
    /// Whether a client has a connection to the copy.
    has_clients: bool,
    is_scaled_down: bool,
    pods: SourceState,
    are_names_kept: bool,
    run: Run,
    /// The step in progress, and the number of its next write.
    doing: Option<(Step, usize)>,
}

impl World {
    fn with(mut self, change: impl FnOnce(&mut World)) -> World {
        change(&mut self);
        self
    }

    fn is_promoted(&self) -> bool {
        self.promotion == Promotion::Complete
    }

    fn reaches_source(&self) -> bool {
        let is_named =
            if self.follows_service { self.routes[0] == AT_SOURCE } else { !self.are_names_kept };
        self.request.is_some() && is_named && self.pods == SourceState::Running
    }

    fn begin(self, goal: Goal) -> World {
        World { run: Run { goal, ..Run::default() }, doing: None, ..self }
    }

    /// Lets the command decide. `answer` is what a member says, if one answers.
    fn look(&mut self, answer: Option<Promotion>) -> Option<Outcome> {
        self.run.is_in_step |= answer.is_some() && !self.is_promoted() && self.reaches_source();
        let facts = Facts {
            copy: match (self.request, answer) {
                (None, _) => CopyState::Absent,
                (_, Some(Promotion::Complete)) => CopyState::Promoted,
                _ => CopyState::Unconfirmed,
            },
            request: self.request.unwrap_or(Request::Nothing),
            is_recorded: self.is_recorded,
            forwards: self.forwards,
            is_operator_behind: self.will_promote,
            is_healthy: answer.is_some(),
            routes: self.routes.to_vec(),
            source: if self.is_scaled_down { self.pods } else { SourceState::Running },
            are_names_kept: self.are_names_kept,
        };
        match next(&self.run, &facts) {
            Next::Step(step) => self.doing = Some((step, 0)),
            Next::WaitFor(_) => {}
            Next::End(outcome) => {
                assert!(self.is_true(outcome), "{outcome:?} is reported of {self:#?}");
                return Some(outcome);
            }
        }
        None
    }

    fn is_true(&self, outcome: Outcome) -> bool {
        match outcome {
            Outcome::Adopted => {
                let is_stopped = self.is_scaled_down && self.pods == SourceState::Stopped;
                let has_all_names = self.routes == [AT_COPY; 2] && self.are_names_kept;
                self.is_promoted() && is_stopped && has_all_names
            }
            Outcome::Copied | Outcome::Cancelled => {
                self.source_stays_writable() && self.routes == [AT_SOURCE; 2] && !self.has_clients
            }
            Outcome::TooLate => self.is_promoted() || self.run.goal == Goal::CopyOnly,
        }
    }

    fn source_stays_writable(&self) -> bool {
        let is_wanted = self.will_promote || self.request == Some(Request::Promote);
        self.promotion == Promotion::None && !is_wanted
    }

    fn allows(&self, step: Step) -> bool {
        match step {
            Step::Redirect => self.run.is_approved && (self.forwards || self.is_promoted()),
            Step::Promote => {
                self.run.is_approved && (self.routes == [AT_COPY; 2] || !self.forwards)
            }
            Step::Stop | Step::KeepNames => self.run.is_approved && self.is_promoted(),
            // Otherwise the source renews leases that expire at the copy.
            Step::Finish => self.is_promoted() && self.pods == SourceState::Stopped,
            Step::Restore | Step::Release => self.source_stays_writable(),
            Step::Create | Step::Ask | Step::Record | Step::Withdraw | Step::CallOff => true,
        }
    }

    fn write(&mut self) {
        let Some((step, part)) = self.doing.take() else { return };
        assert!(self.allows(step), "{step:?} is executed in {self:#?}");
        let has_two = matches!(step, Step::Redirect | Step::Restore | Step::Stop | Step::Release);
        self.doing = (has_two && part == 0).then_some((step, 1));
        match step {
            Step::Create => {
                let (pods, services) = (vec!["etcd-0".into()], vec!["etcd".into()]);
                let hosts = Names { pods, headless: "all".into(), services }.followed(".shop");
                self.follows_service = hosts.iter().any(|host| host == "etcd.shop");
                self.request = Some(Request::Follow);
            }
            Step::Ask => self.run.is_approved = true,
            Step::Record => self.is_recorded = true,
            Step::Redirect | Step::Restore => {
                let is_redirected = step == Step::Redirect;
                if self.routes[part].is_redirected != is_redirected {
                    self.routes[part] = Route { is_redirected, is_settled: false };
                }
            }
            Step::Promote => self.request = Some(Request::Promote),
            Step::Stop if part == 0 => self.pods = SourceState::Stopping,
            Step::Stop => self.is_scaled_down = true,
            Step::KeepNames => self.are_names_kept = true,
            Step::Finish => self.request = Some(Request::Nothing),
            Step::Withdraw => self.request = Some(Request::Follow),
            Step::CallOff if self.is_promoted() || !self.reaches_source() => {}
            Step::CallOff => (self.promotion, self.run.is_called_off) = (Promotion::None, true),
            Step::Release if part == 0 => self.has_clients = false,
            Step::Release => self.is_recorded = false,
        }
        self.has_clients |= self.routes != [AT_SOURCE; 2];
    }

    /// Returns the state after `helm upgrade` with the old etcd.
    fn upgraded(self) -> World {
        let (routes, pods) = ([AT_SOURCE; 2], SourceState::Running);
        World { routes, pods, is_scaled_down: false, are_names_kept: false, ..self }
    }

    /// Runs a command without faults.
    fn complete(mut self) -> Option<Outcome> {
        (0..30).find_map(|_| {
            let outcome = self.look(Some(self.promotion));
            (0..2).for_each(|_| self.write());
            PROGRESS.iter().for_each(|event| event(&mut self));
            outcome
        })
    }
}

/// What Kubernetes, the operator and the members do sooner or later.
const PROGRESS: [fn(&mut World); 6] = [
    |it| it.routes[0].is_settled = true,
    |it| it.routes[1].is_settled = true,
    |it| it.will_promote |= it.request == Some(Request::Promote) && !it.is_promoted(),
    |it| {
        if std::mem::take(&mut it.will_promote) && !it.is_promoted() && it.reaches_source() {
            it.promotion = Promotion::Pending;
        }
    },
    |it| {
        if it.promotion == Promotion::Pending {
            it.promotion = Promotion::Complete;
        }
    },
    |it| {
        if it.pods == SourceState::Stopping {
            it.pods = if it.is_scaled_down { SourceState::Stopped } else { SourceState::Running };
        }
    },
];

const FAULTS: [fn(&mut World); 4] = [
    |it| it.doing = None,
    |it| it.will_promote = false,
    |it| it.run.is_overdue |= it.run.is_approved && it.is_recorded,
    |it| {
        if it.promotion == Promotion::Pending {
            it.promotion = Promotion::Stuck;
        }
    },
];

#[test]
fn adoption_is_repeated_or_cancelled_after_every_interruption() {
    let mut open = vec![World {
        request: None,
        follows_service: false,
        forwards: true,
        is_recorded: false,
        will_promote: false,
        promotion: Promotion::None,
        routes: [AT_SOURCE; 2],
        has_clients: false,
        is_scaled_down: false,
        pods: SourceState::Running,
        are_names_kept: false,
        run: Run::default(),
        doing: None,
    }];
    open.push(World { forwards: false, ..open[0] });
    let (mut seen, mut outcomes) = (HashSet::new(), HashSet::new());
    while let Some(world) = open.pop() {
        if !seen.insert(world) {
            continue;
        }
        assert_eq!(world.begin(Goal::TakeOver).complete(), Some(Outcome::Adopted), "{world:#?}");
        assert!(world.begin(Goal::Cancel).complete().is_some(), "no way back from {world:#?}");
        open.extend(PROGRESS.iter().chain(&FAULTS).map(|event| world.with(event)));
        open.extend([Goal::TakeOver, Goal::CopyOnly, Goal::Cancel].map(|goal| world.begin(goal)));
        if world.doing.is_some() {
            open.push(world.with(World::write));
            continue;
        }
        for answer in [None, Some(world.promotion)] {
            open.push(world.with(|it| outcomes.extend(it.look(answer))));
        }
        open.extend(world.is_promoted().then(|| world.upgraded()));
    }
    let steps: HashSet<Step> = seen.iter().filter_map(|it| Some(it.doing?.0)).collect();
    println!("{} states", seen.len());
    assert_eq!((steps.len(), outcomes.len()), (12, 4), "each step and outcome occurs");
}
