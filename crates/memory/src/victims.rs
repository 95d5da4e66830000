//! Decides which connections are closed when memory is short.

use std::cmp::Reverse;
use std::time::Duration;

use crate::Room;

/// Idle connections stay open up to this size in all, in bytes. Their clients may be between two
/// calls, and closing them would gain little.
const SPARED_IDLE_BYTES: usize = 768 << 10;

/// What a connection has done lately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It has had no call.
    Idle,
    /// Its client has read next to nothing of the answers that wait for it.
    Stalled,
    /// It holds little and has no watcher, so its calls are about to end.
    Passing,
    /// Anything else.
    Active,
}

/// A connection and its memory, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Holder {
    /// What closing it frees.
    pub own: usize,
    /// The events and values that wait for it, and perhaps for others too.
    pub shared: usize,
    /// What it has done lately.
    pub activity: Activity,
    /// For how long it has done that.
    pub time: Duration,
}

/// A demand for memory, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// What must be freed.
    pub missing: usize,
    /// Active connections that hold up to this much stay open.
    pub spared: usize,
}

/// The state of the memory when connections are chosen. Sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Shortage {
    /// The memory for all clients.
    pub room: Room,
    /// The strongest demand of a client.
    pub claim: Option<Claim>,
    /// What idle connections must free for new ones, even without a claim.
    pub crowding: usize,
    /// Close to the limit, a connection that shares more than this counts as stalled.
    pub shared_max: usize,
}

/// Returns the positions of the connections to close, each with the activity that it counts as.
#[must_use]
pub fn choose_victims(mut holders: Vec<Holder>, shortage: Shortage) -> Vec<(usize, Activity)> {
    let Shortage { room, claim, crowding, shared_max } = shortage;
    spare_lightest(&mut holders);
    if room.is_critical {
        let pinning = holders.iter_mut().filter(|it| shared_max < it.shared);
        pinning.for_each(|holder| holder.activity = Activity::Stalled);
    }
    let (claim, only) = match claim {
        Some(claim) => (claim, None),
        // Unread answers keep values alive that the store has dropped.
        None if room.is_critical => {
            (Claim { missing: room.reserve, spared: 0 }, Some(Activity::Stalled))
        }
        None => (Claim { missing: crowding, spared: 0 }, Some(Activity::Idle)),
    };
    let mut victims = Vec::new();
    let mut freed = 0;
    for at in rank(&holders, claim, room.capacity) {
        let Holder { own, shared, activity, .. } = holders[at];
        if freed < claim.missing && only.is_none_or(|only| only == activity) {
            // What stalled connections share is freed only with the last of them.
            freed += if activity == Activity::Stalled { own } else { own + shared };
            victims.push((at, activity));
        }
    }
    victims
}

/// Keeps the idle connections open that have held the least memory for the shortest time.
fn spare_lightest(holders: &mut [Holder]) {
    let mut idle = Vec::from_iter(holders.iter_mut().filter(|it| it.activity == Activity::Idle));
    idle.sort_unstable_by_key(|holder| (holder.time.as_millis() * holder.own as u128, holder.own));
    let mut bytes = 0;
    for holder in idle {
        bytes += holder.own;
        if bytes <= SPARED_IDLE_BYTES {
            holder.activity = Activity::Passing;
        }
    }
}

/// Orders the connections that may be closed: idle ones first, then the largest holders. An active
/// one goes before stalled ones only if it holds an eighth of the `capacity`, or many frozen
/// clients would cost a healthy one its connection.
fn rank(holders: &[Holder], claim: Claim, capacity: usize) -> Vec<usize> {
    let ranked = holders.iter().enumerate().filter_map(|(at, holder)| {
        let bytes = holder.own + holder.shared;
        let turn = match holder.activity {
            Activity::Idle => 0,
            Activity::Active | Activity::Passing if bytes <= claim.spared => return None,
            Activity::Passing => 3,
            Activity::Active if bytes < capacity / 8 => 2,
            Activity::Active | Activity::Stalled => 1,
        };
        Some((turn, Reverse(bytes), at))
    });
    let mut ranked = Vec::from_iter(ranked);
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., at)| at).collect()
}

#[cfg(test)]
mod tests {
    use super::Activity::{Active, Idle, Passing, Stalled};
    use super::*;
    use crate::MIB;

    const CALM: Shortage = Shortage {
        room: Room { capacity: 1000 * MIB, reserve: 99 * MIB, short_from: 0, is_critical: false },
        claim: None,
        crowding: 0,
        shared_max: 9 * MIB,
    };

    /// Takes the own and the shared MiB of each connection.
    fn closed(holders: &[(usize, usize, Activity)], shortage: Shortage) -> Vec<usize> {
        let holders = holders.iter().map(|&(own, shared, activity)| Holder {
            own: own * MIB,
            shared: shared * MIB,
            activity,
            time: Duration::ZERO,
        });
        choose_victims(holders.collect(), shortage).into_iter().map(|(at, _)| at).collect()
    }

    fn claimed(missing: usize, spared: usize) -> Shortage {
        Shortage { claim: Some(Claim { missing: missing * MIB, spared: spared * MIB }), ..CALM }
    }

    #[test]
    fn idle_connections_go_first_then_the_largest_and_never_a_modest_one() {
        let holders =
            [(5, 0, Active), (90, 0, Active), (20, 0, Stalled), (1, 0, Idle), (300, 0, Active)];
        assert_eq!(closed(&holders, claimed(0, 10)), [0; 0]);
        assert_eq!(closed(&holders, claimed(1, 10)), [3]);
        assert_eq!(closed(&holders, claimed(301, 10)), [3, 4]);
        assert_eq!(closed(&holders, claimed(1000, 10)), [3, 4, 2, 1]);
        assert_eq!(closed(&holders, claimed(1000, 300)), [3, 2]);
    }

    #[test]
    fn stalled_connections_that_share_values_go_together_and_passing_ones_last() {
        let holders = [(9, 0, Passing), (5, 0, Active), (1, 500, Stalled), (1, 500, Stalled)];
        assert_eq!(closed(&holders, claimed(3, 0)), [2, 3, 1]);
    }

    #[test]
    fn without_a_claim_only_idle_connections_go_or_close_to_the_limit_those_that_pin() {
        let holders = [(1, 0, Idle), (5, 0, Active), (1, 50, Active), (1, 0, Stalled)];
        assert_eq!(closed(&holders, CALM), [0; 0]);
        assert_eq!(closed(&holders, Shortage { crowding: 99 * MIB, ..CALM }), [0]);
        let room = Room { is_critical: true, ..CALM.room };
        assert_eq!(closed(&holders, Shortage { room, ..CALM }), [2, 3]);
    }

    #[test]
    fn connection_that_became_idle_last_stays() {
        let idle = |time| Holder { own: SPARED_IDLE_BYTES, shared: 0, activity: Idle, time };
        let holders = [9, 1, 5].map(Duration::from_secs).map(idle).into();
        assert_eq!(choose_victims(holders, claimed(9, 1)), [(0, Idle), (2, Idle)]);
    }

    #[test]
    fn small_connection_stays_beside_larger_ones_that_became_idle_later() {
        let idle = |own, seconds| Holder {
            own,
            shared: 0,
            activity: Idle,
            time: Duration::from_secs(seconds),
        };
        let holders = vec![idle(SPARED_IDLE_BYTES, 1), idle(SPARED_IDLE_BYTES / 5, 2)];
        assert_eq!(choose_victims(holders, claimed(9, 1)), [(0, Idle)]);
    }
}
