//! What clients, administrators and faults do to both clusters.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use follow_core::{Follower, Repeat, Source, World, awaits_first_copy, forwards};
use store::{AuthChange, Command, Permission, PermissionKind, Put, ROOT};

use super::copy::CopyMember;
use super::oracle::{self, USERS};
use super::source::{Connection, MEMBERS, Outage};
use super::{FAULTS_MILLIS, Run};
use crate::checker::Verdict;
use crate::rng::Random;

/// Time to recover: a listing of users at a member that hangs is given up after a minute.
const RECOVERY_MILLIS: u64 = 75_000;

type Member = Arc<Follower<CopyMember>>;

/// Changes users and roles at the source, until the run ends.
pub(super) async fn change_users(run: Arc<Run>) {
    let (user, role) = (ROOT.to_owned(), ROOT.to_owned());
    let mut changes = vec![
        AuthChange::UserAdd { name: user.clone(), password_hash: Some("hash".to_owned()) },
        AuthChange::RoleAdd { name: role.clone() },
        AuthChange::UserGrantRole { user, role },
    ];
    let pause_max = run.state().random.weighted(&[(2, 500), (2, 3000), (1, 30_000)]);
    while run.has_faults() {
        for change in changes.drain(..) {
            let state = &mut *run.state();
            // A promotion does not see changes after its last comparison.
            if !state.source.is_frozen() && state.source.execute(Command::Auth(change)).is_ok() {
                state.oracle.note_users(&state.source.machine);
                state.count("users changed");
            }
        }
        run.pause(100, pause_max).await;
        let random = &mut run.state().random;
        changes.extend((0..random.between(1, 3)).map(|_| draw_change(random)));
    }
}

fn draw_change(random: &mut Random) -> AuthChange {
    let user = USERS[random.index(USERS.len())].to_owned();
    let (role, hash) = (format!("role-{}", random.below(2)), format!("hash-{}", random.draw()));
    let (key, range_end) = (Bytes::from_static(oracle::KEY), Bytes::new());
    match random.below(20) {
        0..=2 => AuthChange::Enable { secret: Bytes::from_static(&[1; store::SECRET_BYTES]) },
        3 => AuthChange::Disable,
        4..=5 => AuthChange::UserAdd { name: user, password_hash: Some(hash) },
        6 => AuthChange::UserDelete { name: user },
        7 => AuthChange::UserChangePassword { name: user, password_hash: hash },
        8..=11 => AuthChange::UserGrantRole { user, role },
        12 => AuthChange::UserRevokeRole { user, role },
        13..=14 => AuthChange::RoleAdd { name: role },
        15 => AuthChange::RoleDelete { name: role },
        16 => AuthChange::RoleRevokePermission { role, key, range_end },
        _ => {
            let permission = Some(Permission { kind: PermissionKind::Read, key, range_end });
            AuthChange::RoleGrantPermission { role, permission }
        }
    }
}

/// Writes to the source, and in some runs compacts it.
pub(super) async fn write_to_source(run: Arc<Run>) {
    let compactions = run.state().random.rarely(50);
    while run.has_faults() {
        {
            let state = &mut *run.state();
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

/// Puts one member of the source out of order at a time, and changes the leader of the copy.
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
                (1, ("source member hangs", Outage::Hang)),
                (1, ("source member restarts", Outage::Restart)),
            ]);
            state.source.faulty = Some(at);
            state.source.outages[at].push(outage);
            state.count(what);
            if state.random.chance(300) {
                state.copy.leader = 1 - state.copy.leader;
                state.count("other leader of the copy");
            }
            state.announce_change();
        }
        run.pause(100, 15_000).await;
        run.state().source.faulty = None;
    }
}

/// Writes and renews through a member of the copy, as its services would.
pub(super) async fn use_copy(run: Arc<Run>, member: Member) {
    let outages = || run.state().source.outages.iter().map(Vec::len).sum::<usize>();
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
                let has_ended = ends_in_time(&run, member.forward(Repeat::Never, put)).await;
                let verdict = oracle::check_write(has_ended, given_up_at == Some(outages()));
                given_up_at = (!has_ended && before == outages()).then_some(before);
                let mut state = run.state();
                state.count(if has_ended {
                    "forwarded write ended"
                } else {
                    "forwarded write given up"
                });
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
        run.state().judge(oracle::check_fault(member.fault()));
        run.pause(1, 800).await;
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
pub(super) async fn promote(run: Arc<Run>, members: [Member; 2]) {
    let is_early = run.state().random.chance(500);
    run.pause(0, FAULTS_MILLIS).await;
    while is_early && run.has_faults() {
        let at = run.state().random.index(members.len());
        let promotion = members[at].promote();
        let is_promoted = if run.state().random.chance(500) {
            join(promotion, cancel(&run, &members)).await.is_ok()
        } else {
            promotion.await.is_ok()
        };
        run.state().oracle.is_canceled = false;
        run.state().count(if is_promoted { "promotion among faults" } else { "promotion failed" });
        run.pause(0, 20_000).await;
    }
    run.timers.sleep(FAULTS_MILLIS.saturating_sub(run.timers.now()) + RECOVERY_MILLIS).await;
    let verdict = promote_in_peace(&run, &members[0]).await;
    run.state().verdict.get_or_insert(verdict);
}

/// Cancels a promotion that has just begun, through any member.
async fn cancel(run: &Run, members: &[Member; 2]) {
    let pause_max = run.state().random.weighted(&[(1, 200), (1, 3000)]);
    run.pause(0, pause_max).await;
    let at = run.state().random.index(members.len());
    if members[at].cancel_promotion().await.is_ok() {
        let mut state = run.state();
        state.count("promotion canceled");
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
    if member.is_promoted() {
        return Ok(());
    }
    // An attempt that failed among the faults may have asked for this.
    if run.state().source.is_frozen() {
        member.cancel_promotion().await.expect("there are no faults");
    }
    oracle::check_caught_up(&run.state())?;
    let tried = member.check_promotion().await.map(drop);
    let promoted = member.promote().await.map(drop);
    oracle::check_last_promotion(&run.state(), &tried, &promoted)
}
