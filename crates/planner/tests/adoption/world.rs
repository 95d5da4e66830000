//! The state of the model.

use planner::adopt::command::{Record, Request};
use planner::adopt::{Mark, Route, SourceState, State};
use planner::crd::AdoptedSource;

use super::command::Command;
use super::operator::Planned;

/// A Service as its chart creates it.
pub(super) const NEW_SERVICE: Route =
    Route { mark: Mark::Absent, is_redirected: false, is_settled: true };

/// How far a promotion has come in the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Promotion {
    None,
    /// The source has the alarm, and the attempt can complete.
    Pending,
    /// The source has the alarm, and the attempt has died.
    Stuck,
    Complete,
}

/// What the source's volumes hold after the promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Data {
    /// The copied keys, and the alarm.
    Frozen,
    /// The copied keys, without the alarm.
    Disarmed,
    /// They are new, and have never had a key.
    Empty,
    /// They are new, and have keys.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Source {
    /// `None` without a StatefulSet.
    pub(super) mark: Option<Mark>,
    pub(super) state: SourceState,
    pub(super) has_started: bool,
    pub(super) has_consent: bool,
    pub(super) data: Data,
    pub(super) is_fenced: bool,
    /// Whether it has acknowledged writes that neither the copy nor the user has.
    pub(super) has_writes: bool,
    /// Whether a client has learned the address of a pod.
    pub(super) is_known: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct World {
    /// `None` without a RaftCluster.
    pub(super) request: Option<Request>,
    pub(super) record: Record,
    pub(super) verdict: Option<AdoptedSource>,
    pub(super) follows_service: bool,
    pub(super) forwards: bool,
    pub(super) promotion: Promotion,
    /// Whether a client has a connection to the copy.
    pub(super) has_clients: bool,
    /// The Service for clients, and the headless one.
    pub(super) services: [Option<Route>; 2],
    pub(super) source: Source,
    pub(super) command: Option<Command>,
    pub(super) planned: Option<Planned>,
    /// What the operator's process remembers.
    pub(super) is_unused: bool,
    /// Whether it has seen the source's writes, or that it lacks the alarm.
    pub(super) has_seen_writes: bool,
    pub(super) disturbances: u8,
}

impl World {
    pub(super) fn new(forwards: bool) -> World {
        World {
            request: None,
            record: Record::Absent,
            verdict: None,
            follows_service: false,
            forwards,
            promotion: Promotion::None,
            has_clients: false,
            services: [Some(NEW_SERVICE); 2],
            source: Source {
                mark: Some(Mark::Absent),
                state: SourceState::Running,
                has_started: true,
                has_consent: false,
                data: Data::Frozen,
                is_fenced: false,
                has_writes: false,
                is_known: true,
            },
            command: None,
            planned: None,
            is_unused: false,
            has_seen_writes: false,
            disturbances: 0,
        }
    }

    pub(super) fn with(mut self, change: impl FnOnce(&mut World)) -> World {
        change(&mut self);
        if self.is_promoted() {
            // These no longer matter, and would only multiply the states.
            self.forwards = true;
            self.has_clients = true;
        }
        self
    }

    pub(super) fn state(&self) -> State {
        State {
            routes: Vec::from_iter(self.services[0]),
            names: self.services[1],
            lacks_service: self.services.contains(&None),
            set: self.source.mark,
            source: self.source.state,
            has_address: self.source.has_started,
            has_all_pods: true,
            has_consent: self.source.has_consent,
        }
    }

    pub(super) fn is_promoted(&self) -> bool {
        self.promotion == Promotion::Complete
    }

    pub(super) fn has_all_names(&self) -> bool {
        self.services.iter().flatten().all(|route| route.is_redirected)
    }

    pub(super) fn reaches_source(&self) -> bool {
        let followed = self.services[usize::from(!self.follows_service)];
        self.request.is_some() && followed.is_some_and(|route| !route.is_redirected)
    }

    pub(super) fn source_stays_writable(&self) -> bool {
        let is_wanted =
            self.planned == Some(Planned::Promote) || self.request == Some(Request::Promote);
        self.promotion == Promotion::None && !is_wanted
    }
}

impl Source {
    /// Returns whether it would take a write after the promotion.
    pub(super) fn is_open(&self) -> bool {
        self.state == SourceState::Running
            && self.has_started
            && self.data != Data::Frozen
            && !self.is_fenced
    }
}
