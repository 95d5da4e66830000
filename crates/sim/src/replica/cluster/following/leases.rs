//! Clients that hold leases at the source, also after the promotion.

use std::sync::Arc;

use backup_core::clock::Millis;
use bytes::Bytes;
use store::{Command, Put};

use super::{Run, State};
use crate::checker::{Verdict, violation};
use crate::replica::probe::Probe;

/// The time to live of all leases, in seconds and in milliseconds.
const TTL: i64 = 3;
const TTL_MILLIS: Millis = 3000;

/// Holds one lease after the other. The last one is renewed until some time after the promotion.
pub(super) async fn hold(run: Arc<Run>) {
    let (mut held, mut promoted_at) = (None, None);
    for number in 1.. {
        run.pause(300, 1000).await;
        let (now, state) = (run.timers.now(), &mut *run.state());
        if state.has_faults {
            expire(state, now);
            if held.is_none() || state.random.chance(150) {
                held = grant(state, number).or(held);
            }
        }
        let Some(id) = held else { continue };
        state.source.deadlines.insert(id, now + TTL_MILLIS);
        if !state.oracle.is_promoted() {
            continue;
        }
        if state.oracle.leases.get(id).is_none() && !state.oracle.had_odd_member {
            let text = format!("lease {id} is renewed at the source, and is gone at the copy");
            state.judge(violation("one holder", text));
        }
        if *promoted_at.get_or_insert(now) + 2 * TTL_MILLIS < now && !state.has_faults {
            return state.probes.push(Probe::SharedLeaseKept);
        }
    }
}

/// Grants a lease with up to two keys.
fn grant(state: &mut State, id: i64) -> Option<i64> {
    state.source.execute(Command::LeaseGrant { id, ttl: TTL }).ok()?;
    for number in 0..state.random.below(3) {
        let key = Bytes::from(format!("held-{id}-{number}"));
        state.source.execute(Command::Put(Put { key, lease: id, ..Put::default() })).ok()?;
    }
    state.announce_change();
    Some(id)
}

/// Revokes the leases that have run out, unless the source is frozen.
fn expire(state: &mut State, now: Millis) {
    for (id, deadline) in state.source.deadlines.clone() {
        if deadline < now && state.source.execute(Command::LeaseRevoke { id }).is_ok() {
            state.source.deadlines.remove(&id);
            state.announce_change();
        }
    }
}

/// Checks that leases expire at the promoted cluster once nobody renews them.
pub(super) fn check_expired(state: &State) -> Verdict {
    match state.oracle.leases.iter().next().filter(|_| state.oracle.is_promoted()) {
        Some(lease) => violation("liveness", format!("lease {} does not expire", lease.id)),
        None => Ok(()),
    }
}
