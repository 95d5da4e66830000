//! What clients, administrators and faults do to both clusters.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use backup_core::clock::Millis;
use bytes::Bytes;
use follow_core::{Repeat, Source, World, awaits_first_copy, forwards};
use store::{Command, Put};

use super::copy::{Member, in_process};
use super::source::{Connection, MEMBERS, Outage};
use super::{Run, SOURCE_FAULTS, State, leases, oracle};
use crate::checker::{Verdict, violation};
use crate::replica::cluster::users::{draw_change, root};
use crate::replica::options::Fault;
use crate::replica::probe::Probe;

/// Time to recover: a listing of users at a member that hangs is given up after a minute.
const RECOVERY_MILLIS: u64 = 90_000;

/// Changes users and roles at the source, until the run ends.
pub(super) async fn change_users(run: Arc<Run>) {
    let mut changes = root();
    let pause_max = run.state().random.weighted(&[(2, 500), (2, 3000), (1, 30_000)]);
    while run.has_faults() {
        for change in changes.drain(..) {
            let state = &mut *run.state();
            // A promotion does not see changes after its last comparison.
            if !state.source.is_frozen() && state.source.execute(Command::Auth(change)).is_ok() {
                state.oracle.note_users(&state.source.machine);
                state.struck.push(Fault::Users.word());
            }
        }
        run.pause(100, pause_max).await;
        let random = &mut run.state().random;
        changes.extend((0..random.between(1, 3)).map(|_| draw_change(random)));
    }
}

/// Writes to the source, and in some runs compacts it.
pub(super) async fn write_to_source(run: Arc<Run>) {
    let compactions = run.state().random.rarely(50);
    if run.state().random.chance(20) {
        // Its database file then has several pieces.
        let put =
            Put { key: "large".into(), value: vec![b'x'; 400 << 10].into(), ..Put::default() };
        run.state().source.execute(Command::Put(put)).expect("the source takes writes");
    }
    while run.has_faults() {
        {
            let state = &mut *run.state();
            if state.random.chance(300)
                && let Some(alarm) = state.source.late_alarms.pop()
            {
                state.source.execute(alarm).expect("it has all rights");
            }
            if let Ok(revision) = state.put_at_source()
                && state.random.chance(compactions)
            {
                let compact = Command::Compact { revision: revision.cast_signed() };
                state.source.execute(compact).expect("the source takes writes");
            }
        }
        run.pause(1, 600).await;
    }
}

/// Puts one member of the source out of order at a time.
pub(super) async fn strike(run: Arc<Run>) {
    loop {
        run.pause(0, 15_000).await;
        if !run.has_faults() {
            return;
        }
        {
            let state = &mut *run.state();
            let at = state.random.index(MEMBERS);
            let (what, outage) = state.random.weighted(&[
                (1, (SOURCE_FAULTS[0], Outage::Hang)),
                (1, (SOURCE_FAULTS[1], Outage::Restart)),
            ]);
            state.source.faulty = Some(at);
            state.source.outages[at].push(outage);
            state.struck.push(what);
            state.announce_change();
        }
        run.pause(100, 15_000).await;
        run.state().source.faulty = None;
    }
}

/// Writes and renews through a member of the copy, as its services would.
pub(super) async fn use_copy(run: Arc<Run>, member: Member) {
    in_process(&member, call_member(&run, &member)).await;
}

async fn call_member(run: &Run, member: &Member) {
    let outages = || {
        let state = run.state();
        state.source.outages.iter().map(Vec::len).sum::<usize>() + state.copy.pauses
    };
    let only_writes = run.state().random.chance(300);
    // The number of outages when the last write was given up, if it was.
    let mut given_up_at = None;
    while run.has_faults() {
        let state = member.world().state();
        let is_served = !awaits_first_copy(&state.view, &state.auth, &state.follow);
        if is_served && forwards(&state.auth, &state.follow) {
            if only_writes || run.state().random.chance(500) {
                let put = |source: Arc<Connection>, rights| async move { source.put(rights).await };
                let before = outages();
                let has_ended = ends_in_time(run, member.forward(Repeat::Never, put)).await;
                let verdict = oracle::check_write(has_ended, given_up_at == Some(outages()));
                given_up_at = (!has_ended && before == outages()).then_some(before);
                let mut state = run.state();
                // A promotion lets writes wait.
                if !state.source.was_frozen {
                    state.judge(verdict);
                }
            } else {
                let before = outages();
                let renew =
                    |source: Arc<Connection>, rights| async move { source.position(rights).await };
                let renewed = member.forward(Repeat::Allowed, renew).await.map(drop);
                let verdict = oracle::check_renewal(renewed, before < outages());
                run.state().judge(verdict);
            }
        } else if is_served && !member.is_promoted() {
            let put = Command::Put(Put { key: Bytes::from_static(b"own"), ..Put::default() });
            let _outcome = member.world().propose(put).await;
        }
        // A token may expire during a pause.
        if run.state().copy.pauses == 0 {
            run.state().judge(oracle::check_fault(member.fault()));
        }
        run.pause(1, 1600).await;
    }
}

/// Returns whether a call ends before its client gives up.
async fn ends_in_time(run: &Run, call: impl Future) -> bool {
    let (mut call, mut patience) = (pin!(call), pin!(run.timers.sleep(3000)));
    poll_fn(|context| match call.as_mut().poll(context) {
        Poll::Ready(_) => Poll::Ready(true),
        Poll::Pending => patience.as_mut().poll(context).map(|()| false),
    })
    .await
}

/// In some runs, promotes the copy among the faults. In any case does so afterwards, and ends the
/// run.
pub(super) async fn promote(run: Arc<Run>, duration: Millis) {
    let is_early = run.state().random.chance(500);
    if is_early {
        run.pause(0, duration).await;
    }
    while is_early && run.has_faults() {
        let member = run.state().any_member();
        if let Some(member) = member.filter(|it| run.state().copy.runs(it)) {
            let promotion = in_process(&member, member.promote());
            let is_canceled = run.state().random.chance(700);
            if is_canceled {
                join(promotion, cancel(&run)).await;
            } else {
                promotion.await;
            }
            run.state().oracle.is_canceled = false;
        }
        run.pause(0, 5000).await;
    }
    let healed = |state: &mut State| Some(state.copy.hosts.get(&state.healed?)?.follower.clone());
    let member = run.until(healed).await;
    run.state().source.faulty = None;
    let verdict = in_process(&member, promote_in_peace(&run, &member)).await;
    let verdict = verdict.unwrap_or_else(|| violation("liveness", "a healed member has stopped"));
    run.state().verdict.get_or_insert(verdict);
}

/// Cancels a promotion that has just begun, through any member.
async fn cancel(run: &Run) {
    let pause_max = run.state().random.weighted(&[(1, 200), (2, 800), (1, 3000)]);
    run.pause(0, pause_max).await;
    let Some(member) = run.state().any_member() else { return };
    if let Some(Ok(())) = in_process(&member, member.cancel_promotion()).await {
        let mut state = run.state();
        state.probes.push(Probe::PromotionCanceled);
        state.oracle.is_canceled = true;
        let verdict = oracle::check_canceled(&state);
        state.judge(verdict);
    }
}

/// Runs two futures side by side, and polls the first one first.
async fn join<T>(first: impl Future<Output = T>, second: impl Future<Output = ()>) -> T {
    let (mut first, mut second) = (pin!(first), pin!(second));
    let (mut result, mut has_ended) = (None, false);
    poll_fn(|context| {
        if result.is_none()
            && let Poll::Ready(done) = first.as_mut().poll(context)
        {
            result = Some(done);
        }
        has_ended = has_ended || second.as_mut().poll(context).is_ready();
        result.take_if(|_| has_ended).map_or(Poll::Pending, Poll::Ready)
    })
    .await
}

async fn promote_in_peace(run: &Run, member: &Member) -> Verdict {
    // An attempt that failed among the faults may have asked for this.
    let was_frozen = run.state().source.was_frozen;
    if was_frozen
        && let Err(error) = member.cancel_promotion().await
        && !member.is_promoted()
    {
        return violation("liveness", format!("no cancellation: {error}"));
    }
    if !member.is_promoted() {
        eventually(run, oracle::check_caught_up).await?;
        let has_alarm = || member.world().space().has_alarm;
        let tried = member.check_promotion().await.map(drop);
        let had_alarm = has_alarm();
        let promoted = member.promote().await.map(drop);
        // The leader can raise or lower NOSPACE between the two, and then both are right.
        if had_alarm == has_alarm() {
            oracle::check_dry_run(&tried, &promoted)?;
        }
        oracle::check_last_promotion(&run.state(), &promoted)?;
    }
    eventually(run, leases::check_expired).await
}

/// Waits until an oracle no longer objects.
async fn eventually(run: &Run, check: fn(&State) -> Verdict) -> Verdict {
    let end = run.timers.now() + RECOVERY_MILLIS;
    loop {
        let verdict = check(&run.state());
        if verdict.is_ok() || end < run.timers.now() {
            return verdict;
        }
        run.timers.sleep(500).await;
    }
}
