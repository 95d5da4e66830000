//! Visits every state of an adoption, and of what a chart and its users do afterwards.
//!
//! The command and the operator observe, and then write. Between any two of these, Kubernetes, the
//! clients and the other program may act, a write may fail, time may run out, and the user may
//! begin again with any goal. From every state, the advice must lead to a complete adoption.

mod command;
mod events;
mod operator;
mod world;

use std::collections::HashSet;

use planner::adopt::command::{Goal, Outcome, Record, Request};
use planner::adopt::{Mark, SourceState};

use events::{AFTERWARDS, FAULTS, PROGRESS};
use world::{Promotion, World};

/// Number of events of [`AFTERWARDS`] in one history.
const DISTURBANCES: u8 = 2;

impl World {
    /// Lets the operator and Kubernetes work without faults.
    fn settle(&mut self) {
        loop {
            let before = *self;
            self.operate();
            self.plan(true, 0);
            PROGRESS.iter().for_each(|event| event(self));
            if *self == before {
                return;
            }
        }
    }

    /// Runs a command without faults.
    fn complete(&mut self, goal: Goal) -> Option<Outcome> {
        self.begin(goal);
        (0..16).find_map(|_| {
            self.settle();
            self.run_out_of_time(self.is_promoted());
            let outcome = self.decide(true);
            (0..2).for_each(|_| self.write());
            outcome
        })
    }

    fn assert_ends_well(self) {
        let mut alone = self.with(|it| it.command = None);
        alone.settle();
        if alone.record == Record::Spec && alone.request != Some(Request::Follow) {
            alone.assert_operator_is_done();
        }
        assert!({ self }.complete(Goal::Cancel).is_some(), "no way back from {self:#?}");
        let mut end = self;
        if end.complete(Goal::TakeOver) == Some(Outcome::SourceRuns) {
            events::save_and_scale_down(&mut end);
        }
        assert_eq!(end.complete(Goal::TakeOver), Some(Outcome::Adopted), "{self:#?}");
    }

    fn successors(self, outcomes: &mut HashSet<Outcome>) -> Vec<World> {
        let mut all = Vec::from_iter(PROGRESS.iter().chain(&FAULTS).map(|event| self.with(event)));
        match self.command {
            None => all.extend(
                [Goal::TakeOver, Goal::CopyOnly, Goal::Cancel]
                    .map(|goal| self.with(|it| it.begin(goal))),
            ),
            Some(command) if command.doing.is_some() => all.push(self.with(World::write)),
            Some(_) => all.extend(
                [false, true].map(|answers| self.with(|it| outcomes.extend(it.decide(answers)))),
            ),
        }
        if self.planned.is_some() {
            all.push(self.with(World::operate));
        } else {
            // The step that is taken is the first that has not failed.
            for failed in 0..3 {
                all.extend([false, true].map(|answers| self.with(|it| it.plan(answers, failed))));
            }
        }
        // Writes of the operator fail if their objects have changed since they were observed.
        if self.is_promoted()
            && self.disturbances < DISTURBANCES
            && self.planned.is_none()
            && self.command.is_none()
        {
            let disturbed = World { disturbances: self.disturbances + 1, ..self };
            all.extend(AFTERWARDS.map(|event| disturbed.with(event)));
        }
        all
    }
}

#[test]
fn adoption_is_repeated_or_cancelled_after_every_interruption() {
    // Version 0.3.0 was interrupted after the promotion, and has marked nothing.
    let released = World {
        request: Some(Request::Promote),
        record: Record::Annotation,
        promotion: Promotion::Complete,
        ..World::new(true)
    };
    let mut open = vec![World::new(true), World::new(false), released];
    let mut seen = HashSet::new();
    let mut outcomes = HashSet::new();
    while let Some(world) = open.pop() {
        if world.command.is_none() {
            world.assert_ends_well();
        }
        open.extend(world.successors(&mut outcomes).into_iter().filter(|next| seen.insert(*next)));
    }
    println!("{} states", seen.len());
    let commands = HashSet::<_>::from_iter(seen.iter().filter_map(|it| Some(it.command?.doing?.0)));
    let repairs = HashSet::<_>::from_iter(seen.iter().filter_map(|it| it.planned));
    assert_eq!([commands.len(), repairs.len(), outcomes.len()], [10, 5, 5], "all of them occur");
    let is_spared = |it: &World| it.source.has_writes && it.source.mark == Some(Mark::Present);
    assert!(seen.iter().any(|it| is_spared(it) && it.source.state == SourceState::Running));
}
