//! The operator in the model, and the rules for its steps.

use planner::adopt::command::{Record, Request};
use planner::adopt::upkeep::{self, AdoptionStep, Answer, Evidence};
use planner::adopt::{Mark, SourceState};
use planner::crd::{AdoptedSource, FollowState, Reason};

use super::world::{Data, Promotion, World};

/// The member ID in the alarm of the first attempt to promote the cluster `c1`.
const PROMOTION_ALARM: u64 = 0xfb87_6ed4_d352_0a34;

/// A step that the operator is about to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Planned {
    Promote,
    Change(AdoptionStep),
}

impl World {
    fn answer(&self, answers: bool) -> Answer {
        let source = &self.source;
        if !answers || !source.has_started || source.mark != Some(Mark::Present) {
            return Answer::Silent(String::new());
        }
        let alarms = [
            (source.data == Data::Frozen).then_some(PROMOTION_ALARM),
            source.is_fenced.then_some(7),
        ];
        // Searching all attempts in vain takes long.
        let copy = Vec::from_iter(alarms[0].map(|_| 0xc1));
        let revision = if source.data == Data::Empty { 1 } else { 2 };
        Answer::of(&Vec::from_iter(alarms.into_iter().flatten()), revision, &copy)
    }

    fn is_mirrored(&self) -> bool {
        let source = &self.source;
        let renews = source.state == SourceState::Running
            && source.has_started
            && source.data == Data::Frozen;
        renews && self.request != Some(Request::Nothing) && self.reaches_source()
    }

    /// Observes, writes the status, and picks the step after those that have `failed`.
    pub(super) fn plan(&mut self, source_answers: bool, failed: usize) {
        let has_marks = self.services.iter().flatten().any(|route| route.mark == Mark::Present);
        if self.record != Record::Spec && !(has_marks && self.is_promoted()) {
            return;
        }
        let state = self.state();
        self.is_unused = upkeep::is_unused(self.is_unused, &state);
        let follow =
            if self.is_promoted() { FollowState::Promoted } else { FollowState::Following };
        if !upkeep::has_taken_over(follow, &state) {
            if self.request == Some(Request::Promote) {
                let change = upkeep::before_promotion(&state, self.forwards).map(Planned::Change);
                let promote =
                    upkeep::allows_promotion(&state, self.forwards).then_some(Planned::Promote);
                self.planned = change.into_iter().chain(promote).nth(failed);
            }
            return;
        }
        let answer = self.answer(source_answers);
        self.has_seen_writes |= self.source.has_writes && answer == Answer::Written;
        let is_open = answer == Answer::Open;
        let evidence = Evidence {
            answers: vec![answer],
            before: self.verdict,
            is_unused: self.is_unused,
            is_suspected: false,
            is_mirrored: self.is_mirrored(),
        };
        self.verdict = Some(upkeep::verdict(&state, &evidence));
        let steps = upkeep::after_promotion(&state, &evidence);
        let runs = self.source.state == SourceState::Running;
        assert!(!(runs && is_open && steps.contains(&AdoptionStep::Stop)), "{self:#?}");
        let cuts_mirror = self.is_mirrored() && steps.contains(&AdoptionStep::KeepNames);
        assert!(!cuts_mirror || self.source.mark != Some(Mark::Present), "two holders: {self:#?}");
        self.planned = steps.get(failed).copied().map(Planned::Change);
        self.assert_is_reported(upkeep::reason(&state, &evidence));
    }

    fn assert_is_reported(&self, reason: Reason) {
        let mut services = self.services.iter().flatten();
        let is_astray = services.any(|route| !route.is_redirected && route.mark != Mark::Removed);
        let runs =
            self.source.state != SourceState::Stopped && self.source.mark != Some(Mark::Removed);
        let is_ready =
            matches!(reason, Reason::TakenOver | Reason::Released | Reason::ServiceDeleted);
        assert!(!(is_ready && (is_astray || runs)), "{reason:?} is reported of {self:#?}");
        let is_complete = self.has_all_names()
            && !self.services.contains(&None)
            && self.source.state == SourceState::Stopped;
        assert!(reason != Reason::TakenOver || is_complete, "{self:#?}");
    }

    /// Takes the planned step.
    pub(super) fn operate(&mut self) {
        let Some(planned) = self.planned.take() else { return };
        assert!(self.may_take(planned), "{planned:?} is executed in {self:#?}");
        match planned {
            Planned::Promote if self.is_promoted() || !self.reaches_source() => {}
            Planned::Promote => self.promotion = Promotion::Pending,
            Planned::Change(AdoptionStep::Redirect) => {
                let route = self.services[0].as_mut().unwrap();
                route.is_redirected = true;
                route.is_settled = self.promotion == Promotion::Complete;
                self.has_clients = true;
            }
            Planned::Change(AdoptionStep::KeepNames) => {
                self.services[1].as_mut().unwrap().is_redirected = true
            }
            Planned::Change(AdoptionStep::Fence) => self.source.is_fenced = true,
            Planned::Change(AdoptionStep::Stop) => {
                self.source.state = SourceState::Stopping;
                self.source.has_writes = false;
            }
        }
    }

    fn may_take(&self, planned: Planned) -> bool {
        let is_marked = |at: usize| self.services[at].is_some_and(|it| it.mark == Mark::Present);
        let source = &self.source;
        let may_touch = self.is_promoted() && source.mark == Some(Mark::Present);
        let is_agreed =
            source.has_consent && source.data == Data::Disarmed && !self.has_seen_writes;
        match planned {
            Planned::Promote => {
                !self.forwards
                    || self.is_promoted()
                    || self.services[0].is_some_and(|it| it.is_redirected && it.is_settled)
            }
            Planned::Change(AdoptionStep::Redirect) => {
                is_marked(0) && (self.forwards || self.is_promoted())
            }
            Planned::Change(AdoptionStep::KeepNames) => is_marked(1) && self.is_promoted(),
            Planned::Change(AdoptionStep::Fence) => may_touch,
            Planned::Change(AdoptionStep::Stop) => may_touch && (!source.has_writes || is_agreed),
        }
    }

    /// Checks a state in which the operator has had all the time, and no help from the command.
    pub(super) fn assert_operator_is_done(&self) {
        let mut marked = self.services.iter().flatten().filter(|route| route.mark == Mark::Present);
        assert!(self.is_promoted() && marked.all(|route| route.is_redirected), "{self:#?}");
        let source = &self.source;
        if source.mark == Some(Mark::Present) && source.state != SourceState::Stopped {
            assert!(!source.is_open(), "the source is not fenced in {self:#?}");
            let has_other_data = matches!(source.data, Data::Disarmed | Data::Other);
            assert!(has_other_data && self.verdict == Some(AdoptedSource::Written), "{self:#?}");
        }
    }
}
