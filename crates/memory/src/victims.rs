//! Decides which connections are closed when memory is short.

use std::cmp::Reverse;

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
}

/// A demand for memory, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// What must be freed.
    pub missing: usize,
    /// Active connections that hold up to this much stay open.
    pub spared: usize,
}

/// Returns the positions of the connections to close: idle ones first, then the largest holders.
/// An active one goes before stalled ones only if it holds an eighth of the `capacity`, or many
/// frozen clients would cost a healthy one its connection.
#[must_use]
pub fn choose_victims(holders: &[Holder], claim: Claim, capacity: usize) -> Vec<usize> {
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
    let (mut victims, mut freed) = (Vec::new(), 0);
    for (.., at) in ranked {
        if claim.missing <= freed {
            break;
        }
        // What stalled connections share is freed only with the last of them.
        let Holder { own, shared, activity } = holders[at];
        freed += if activity == Activity::Stalled { own } else { own + shared };
        victims.push(at);
    }
    victims
}

#[cfg(test)]
mod tests {
    use super::Activity::{Active, Idle, Passing, Stalled};
    use super::*;

    #[test]
    fn idle_connections_go_first_then_the_largest_and_never_a_modest_one() {
        let holders = [(5, Active), (90, Active), (20, Stalled), (1, Idle), (300, Active)]
            .map(|(own, activity)| Holder { own, shared: 0, activity });
        let victims = |missing, spared| choose_victims(&holders, Claim { missing, spared }, 1000);
        assert_eq!(victims(0, 10), [0; 0]);
        assert_eq!(victims(1, 10), [3]);
        assert_eq!(victims(301, 10), [3, 4]);
        assert_eq!(victims(1000, 10), [3, 4, 2, 1]);
        assert_eq!(victims(1000, 300), [3, 2]);
    }

    #[test]
    fn stalled_connections_that_share_values_go_together_and_passing_ones_last() {
        let holders = [(9, 0, Passing), (5, 0, Active), (1, 500, Stalled), (1, 500, Stalled)]
            .map(|(own, shared, activity)| Holder { own, shared, activity });
        assert_eq!(choose_victims(&holders, Claim { missing: 3, spared: 0 }, 1000), [2, 3, 1]);
    }
}
