//! Protects the quorum from changes of the membership (`--strict-reconfig-check`).
//!
//! The conditions are those of etcd 3.7: a new voter counts as soon as it is added, and a member
//! counts as healthy only if this one has been connected to it for some seconds.

use std::time::Duration;

use etcd_api::Refusal;
use member::Handle;
use replica::Published;
use store::MemberAttributes;
use tokio::time::sleep;

/// How long a peer must have been connected to count as healthy. etcd requires five seconds. This
/// is shorter, because the duration is counted from the tick after the connection.
const HEALTHY_AFTER: Duration = Duration::from_millis(4_500);

/// A change of the membership.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    AddLearner,
    AddVoter,
    Promote,
    RemoveVoter(u64),
}

/// Refuses a change after which the voters that have ever started would not be a majority.
pub(crate) fn has_enough_started(step: Step, published: &Published) -> Result<(), Refusal> {
    let stays = |id: u64| match step {
        Step::AddLearner | Step::AddVoter | Step::Promote => true,
        Step::RemoveVoter(removed) => id != removed,
    };
    let members = published.members.iter();
    let voters: Vec<&MemberAttributes> = members
        .filter(|(id, _)| stays(**id) && !published.is_learner(**id))
        .map(|(_, attributes)| attributes)
        .collect();
    let started_len = voters.iter().filter(|voter| !voter.name.is_empty()).count();
    if is_majority_started(step, started_len, voters.len()) {
        Ok(())
    } else {
        Err(Refusal::NotEnoughStarted)
    }
}

/// Returns whether the started voters are a majority after the change. `started_len` and
/// `voters_len` count the current voters that remain.
fn is_majority_started(step: Step, started_len: usize, voters_len: usize) -> bool {
    let (started_len, voters_len) = match step {
        Step::AddLearner => return true,
        // A single voter may get a second one, which raises the quorum to two.
        Step::AddVoter if started_len == 1 && voters_len == 1 => return true,
        Step::AddVoter => (started_len, voters_len + 1),
        // The learner has caught up, so it has started.
        Step::Promote => (started_len + 1, voters_len + 1),
        Step::RemoveVoter(_) => (started_len, voters_len),
    };
    voters_len / 2 < started_len
}

/// Refuses a change after which the healthy voters would not be a majority.
pub(crate) async fn has_enough_healthy(
    step: Step,
    published: &Published,
    handle: &Handle,
) -> Result<(), Refusal> {
    let me = handle.identity().member_id;
    let is_healthy = |id: u64| {
        id == me || handle.connected_for(id).is_some_and(|duration| duration >= HEALTHY_AFTER)
    };
    let members = published.members.keys().copied();
    let voters: Vec<u64> = members.filter(|id| !published.is_learner(*id)).collect();
    let healthy_len = voters.iter().filter(|id| is_healthy(**id)).count();
    if is_majority_healthy(step, healthy_len, voters.len()) {
        return Ok(());
    }
    if let Step::RemoveVoter(removed) = step
        && removed != me
    {
        // A disconnected member is not part of the working majority. Connections are counted at
        // ticks, so this waits until a change of the last moment is seen.
        sleep(handle.identity().election_timeout / 4).await;
        if handle.connected_for(removed).is_none() {
            return Ok(());
        }
    }
    Err(Refusal::Unhealthy)
}

/// Returns whether the healthy voters are a majority after the change. A new member counts as
/// unhealthy, and the removed one as healthy.
fn is_majority_healthy(step: Step, healthy_len: usize, voters_len: usize) -> bool {
    match step {
        Step::Promote => true,
        Step::AddLearner | Step::AddVoter => {
            voters_len == 1 || voters_len.div_ceil(2) < healthy_len
        }
        Step::RemoveVoter(_) => (voters_len - 1) / 2 + 1 < healthy_len,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REMOVE: Step = Step::RemoveVoter(9);

    #[test]
    fn those_that_have_started_must_be_a_majority_afterwards() {
        for (step, started_len, voters_len, expected) in [
            (Step::AddVoter, 1, 1, true),
            (Step::AddVoter, 1, 2, false),
            (Step::AddVoter, 2, 2, true),
            (Step::AddVoter, 2, 3, false),
            (Step::AddVoter, 3, 3, true),
            (Step::AddVoter, 3, 4, true),
            (Step::AddVoter, 0, 1, false),
            (Step::AddLearner, 0, 1, true),
            (Step::Promote, 1, 1, true),
            (Step::Promote, 1, 2, true),
            (Step::Promote, 1, 3, false),
            (Step::Promote, 2, 4, true),
            (REMOVE, 0, 0, false),
            (REMOVE, 1, 1, true),
            (REMOVE, 1, 2, false),
            (REMOVE, 2, 3, true),
        ] {
            let is_enough = is_majority_started(step, started_len, voters_len);
            assert_eq!(is_enough, expected, "{step:?} with {started_len} of {voters_len}");
        }
    }

    #[test]
    fn those_that_are_healthy_must_be_a_majority_afterwards() {
        for (step, healthy_len, voters_len, expected) in [
            (Step::AddVoter, 1, 1, true),
            (Step::AddVoter, 1, 2, false),
            (Step::AddVoter, 2, 2, true),
            (Step::AddVoter, 2, 3, false),
            (Step::AddLearner, 2, 3, false),
            (Step::AddVoter, 3, 3, true),
            (Step::AddVoter, 3, 4, true),
            (Step::AddVoter, 3, 5, false),
            (Step::Promote, 1, 2, true),
            (REMOVE, 1, 2, false),
            (REMOVE, 2, 2, true),
            (REMOVE, 2, 3, false),
            (REMOVE, 3, 3, true),
            (REMOVE, 3, 4, true),
            (REMOVE, 3, 5, false),
            (REMOVE, 4, 5, true),
        ] {
            let is_enough = is_majority_healthy(step, healthy_len, voters_len);
            assert_eq!(is_enough, expected, "{step:?} with {healthy_len} of {voters_len}");
        }
    }
}
