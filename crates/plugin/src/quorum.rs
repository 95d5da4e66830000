//! Decides whether a member may restart or lead, from what the members say at this moment.
//!
//! The status of the RaftCluster is not enough for that: it may be a minute old, and it stays as
//! it is while the operator is down.

use std::collections::BTreeMap;

use planner::observed::{Fitness, StorageFault};

/// The members of a cluster, as its leader has confirmed them, by the names of their pods.
#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    pub(crate) leader: String,
    pub(crate) members: BTreeMap<String, Member>,
}

/// A member in the leader's list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) is_learner: bool,
    pub(crate) state: State,
}

/// Whether a member can be counted on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It follows the leader, has caught up, and its pod is ready and stays.
    Fit,
    /// The same, but it cannot keep storing entries, now or soon.
    Faulty(StorageFault),
    /// It does not answer, or its pod is missing, not ready or being deleted.
    Down,
    /// It answers, and has another leader or too few entries.
    Behind,
}

/// What a member says about itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    pub(crate) id: u64,
    pub(crate) leader: u64,
    pub(crate) term: u64,
    /// Index of the last entry that it has applied.
    pub(crate) applied: u64,
}

impl State {
    /// Returns what the operator's rules need to know. A member that does not answer us may still
    /// be part of the quorum, so it counts as working.
    fn fitness(self) -> Fitness {
        let (has_current_copy, fault) = match self {
            State::Fit => (true, None),
            State::Faulty(fault) => (fault == StorageFault::Short, Some(fault)),
            State::Down | State::Behind => (false, None),
        };
        Fitness { has_current_copy, fault, is_ready: self != State::Down, is_working: true }
    }

    /// Judges the member `id` by what its pod answered after the leader did.
    pub(crate) fn of(id: u64, answer: Option<&Position>, leader: &Position, lag_max: u64) -> State {
        let Some(answer) = answer.filter(|answer| answer.id == id) else { return State::Down };
        let follows = answer.leader == leader.id && answer.term == leader.term;
        let lag = leader.applied.saturating_sub(answer.applied);
        if follows && lag <= lag_max { State::Fit } else { State::Behind }
    }
}

/// Whether the user accepts that a single member serves nobody while it restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Downtime {
    Accepted,
    Refused,
}

/// What to do next to restart a member.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum RestartStep {
    /// Transfer the leadership to this member, and decide again.
    Transfer(String),
    Evict,
}

/// Why a restart or a transfer is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(
        "the cluster has one member, and is unavailable while it restarts: add --accept-downtime"
    )]
    OnlyMember,
    #[error(
        "without {member}, {left} of {voters} voters would serve, and a quorum needs {quorum}: \
         {} must serve first, with space on its disk", unfit.join(", ")
    )]
    NoQuorumWithout {
        member: String,
        left: usize,
        voters: usize,
        quorum: usize,
        unfit: Vec<String>,
    },
    #[error("{0} is not a voter, so it cannot lead")]
    NotVoter(String),
    #[error("{0} is down, not ready or short of space, so it cannot lead")]
    Down(String),
    #[error("{0} has not caught up with the leader: try again later")]
    Behind(String),
    #[error("no other voter serves and has caught up")]
    NoSuccessor,
}

impl Survey {
    fn voters(&self) -> impl Iterator<Item = (&String, &Member)> {
        self.members.iter().filter(|(_, member)| !member.is_learner)
    }

    /// Decides how to restart the pod `name`.
    pub(crate) fn restart(&self, name: &str, downtime: Downtime) -> Result<RestartStep, Refusal> {
        let Some((_, victim)) = self.voters().find(|(voter, _)| *voter == name) else {
            return Ok(RestartStep::Evict);
        };
        let voters = self.voters().count();
        if voters == 1 {
            return match downtime {
                Downtime::Accepted => Ok(RestartStep::Evict),
                Downtime::Refused => Err(Refusal::OnlyMember),
            };
        }
        let victim = victim.state.fitness();
        let others = || self.voters().filter(|(other, _)| *other != name);
        if !victim.can_restart(&Vec::from_iter(others().map(|(_, it)| it.state.fitness()))) {
            let unfit = others().filter(|(_, it)| !it.state.fitness().can_stand_in(victim));
            let unfit = Vec::from_iter(unfit.map(|(other, _)| other.clone()));
            let left = voters - 1 - unfit.len();
            let quorum = voters / 2 + 1;
            let member = name.to_owned();
            return Err(Refusal::NoQuorumWithout { member, left, voters, quorum, unfit });
        }
        if self.leader == name {
            return self.successor(None).map(RestartStep::Transfer);
        }
        Ok(RestartStep::Evict)
    }

    /// Returns the member that is to lead: the wanted one, or any other than the leader.
    pub(crate) fn successor(&self, wanted: Option<&str>) -> Result<String, Refusal> {
        let Some(wanted) = wanted else {
            let mut fit = self.voters().filter(|(_, member)| member.state == State::Fit);
            let other = fit.find(|(name, _)| **name != self.leader);
            return other.map(|(name, _)| name.clone()).ok_or(Refusal::NoSuccessor);
        };
        let name = wanted.to_owned();
        match self.voters().find(|(voter, _)| *voter == wanted).map(|(_, member)| member.state) {
            Some(State::Fit) => Ok(name),
            Some(State::Down | State::Faulty(_)) => Err(Refusal::Down(name)),
            Some(State::Behind) => Err(Refusal::Behind(name)),
            None => Err(Refusal::NotVoter(name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns members named 0, 1, … that are fit, down, behind or learners. 0 leads.
    fn survey(states: &str) -> Survey {
        let member = |(id, state): (u64, char)| {
            let is_learner = state == 'l';
            let state = match state {
                'd' => State::Down,
                'b' => State::Behind,
                _ => State::Fit,
            };
            (id.to_string(), Member { id, is_learner, state })
        };
        Survey { leader: "0".to_owned(), members: (0..).zip(states.chars()).map(member).collect() }
    }

    #[test]
    fn member_restarts_only_if_the_others_are_a_quorum() {
        for (states, name, is_allowed) in [
            ("fff", "1", true),
            ("ffd", "1", false),
            ("ffb", "1", false),
            ("ffd", "2", true),
            ("fdd", "2", false),
            ("ff", "1", false),
            ("ffdl", "1", false),
            ("ffdl", "3", true),
            ("ffffd", "1", true),
            ("fffdd", "1", false),
            ("fffd", "1", false),
        ] {
            // Accepting downtime is only for a single member.
            let step = survey(states).restart(name, Downtime::Accepted);
            assert_eq!(step.ok(), is_allowed.then_some(RestartStep::Evict), "{states} {name}");
        }
    }

    #[test]
    fn single_member_restarts_only_if_downtime_is_accepted() {
        assert_eq!(survey("fl").restart("0", Downtime::Refused), Err(Refusal::OnlyMember));
        assert_eq!(survey("f").restart("0", Downtime::Accepted), Ok(RestartStep::Evict));
    }

    #[test]
    fn leader_hands_over_before_it_restarts() {
        let step = survey("fbfff").restart("0", Downtime::Refused);
        assert_eq!(step, Ok(RestartStep::Transfer("2".to_owned())));
        let refusal = survey("fdf").restart("0", Downtime::Refused).unwrap_err().to_string();
        let text = "without 0, 1 of 3 voters would serve, and a quorum needs 2: 1 must serve \
                    first, with space on its disk";
        assert_eq!(refusal, text);
    }

    #[test]
    fn member_is_fit_if_it_is_itself_follows_the_leader_and_has_caught_up() {
        let leader = Position { id: 1, leader: 1, term: 5, applied: 100 };
        let fit = Position { id: 2, applied: 90, ..leader };
        for (answer, state) in [
            (Some(fit), State::Fit),
            (Some(Position { applied: 89, ..fit }), State::Behind),
            (Some(Position { leader: 0, ..fit }), State::Behind),
            (Some(Position { term: 6, ..fit }), State::Behind),
            (Some(Position { id: 3, ..fit }), State::Down),
            (None, State::Down),
        ] {
            assert_eq!(State::of(2, answer.as_ref(), &leader, 10), state, "{answer:?}");
        }
    }

    #[test]
    fn only_a_fit_voter_leads() {
        let survey = survey("fdblf");
        assert_eq!(survey.successor(None), Ok("4".to_owned()));
        assert_eq!(survey.successor(Some("1")), Err(Refusal::Down("1".to_owned())));
        assert_eq!(survey.successor(Some("2")), Err(Refusal::Behind("2".to_owned())));
        assert_eq!(survey.successor(Some("3")), Err(Refusal::NotVoter("3".to_owned())));
        assert_eq!(self::survey("fd").successor(None), Err(Refusal::NoSuccessor));
    }
}
