//! The rules for a cluster that follows another one.

use std::collections::BTreeSet;
use std::sync::Arc;

use backup_core::clock::Millis;
use follow_core::{CallError, Error, Space, awaits_first_copy};
use replica::{Published, Replica};
use store::{Auth, Command, FollowChange, FollowStage, LeaseTable, StateMachine};

use super::State;
use super::source::DENIED;
use crate::checker::{Verdict, violation};
use crate::replica::cluster::users::USERS;
use crate::replica::limits::Limit;
use crate::replica::probe::Probe;

/// Stands for clients without a user.
const ANYBODY: &str = "anybody";

/// Who could read at the source over time, and what the user was told.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    /// After each change of users: the source's revision, and the readers.
    readers: Vec<(u64, BTreeSet<&'static str>)>,
    /// Whether the user was told that the promotion in progress is canceled.
    pub(super) is_canceled: bool,
    /// Whether a member without a follower may have led, because its data differed.
    pub(super) had_odd_member: bool,
    /// The latest state of the copy, and its leases.
    copy: Option<Arc<Published>>,
    pub(super) leases: LeaseTable,
    /// When its first copy was loaded.
    loaded_at: Option<Millis>,
}

impl Oracle {
    fn copy(&self) -> &Published {
        self.copy.as_ref().expect("a member has started")
    }

    pub(super) fn is_promoted(&self) -> bool {
        self.copy.as_ref().is_some_and(|it| matches!(it.follow.stage(), FollowStage::Promoted(_)))
    }

    pub(super) fn note_users(&mut self, source: &StateMachine) {
        self.readers.push((source.view_now().revision().0, readers(source.auth())));
    }

    /// Returns whether somebody could read at the source at any time since a revision was written.
    fn could_read(&self, name: &str, revision: u64) -> bool {
        let later = self.readers.partition_point(|(at, _)| *at < revision);
        later == 0 || self.readers[later - 1..].iter().any(|(_, readers)| readers.contains(name))
    }
}

fn readers(auth: &Auth) -> BTreeSet<&'static str> {
    let listing = auth.listing();
    let may_read = |name: &&str| {
        let mut roles = listing.users.get(*name).into_iter().flatten();
        !auth.is_enabled()
            || roles.any(|role| listing.roles.get(role).is_some_and(|all| !all.is_empty()))
    };
    USERS.into_iter().chain([ANYBODY]).filter(may_read).collect()
}

/// Checks what a follower proposes. A copy may still be under way shortly after another was loaded.
pub(super) fn check_proposal(state: &mut State, command: &Command, now: Millis) {
    let is_load =
        matches!(command, Command::Follow(FollowChange::Load { .. } | FollowChange::Reload { .. }));
    if is_load && state.oracle.loaded_at.is_some_and(|at| at + 20_000 < now) {
        state.probes.push(Probe::CopyReplaced);
        if state.source.machine.view_now().compacted().is_none() && state.copy.pauses == 0 {
            let text = "the source is copied again without need";
            state.judge(violation("others are not disturbed", text));
        }
    }
}

/// Checks the state of a member, if it is the first to reach it.
pub(super) fn check_published(state: &mut State, replica: &Replica, now: Millis) -> Verdict {
    let copy = replica.published();
    let before = state.oracle.copy.get_or_insert_with(|| copy.clone()).clone();
    if copy.applied.index <= before.applied.index {
        return Ok(());
    }
    (state.oracle.copy, state.oracle.leases) = (Some(copy.clone()), replica.leases());
    if *copy.follow.stage() == FollowStage::Following {
        state.oracle.loaded_at.get_or_insert(now);
    }
    if let FollowStage::Promoted(_) = before.follow.stage() {
        return Ok(());
    }
    let (revision, source) = (copy.view.revision().0, &state.source);
    if !awaits_first_copy(&copy.view, &copy.auth, &copy.follow) {
        // The users of etcd 3.4 are only polled.
        let mut readers =
            readers(&copy.auth).into_iter().filter(|name| !source.is_old || *name == ANYBODY);
        if let Some(name) = readers.find(|name| !state.oracle.could_read(name, revision)) {
            let text = format!(
                "{name} can read revision {revision} at the copy, and never could at the source"
            );
            return violation("rights", text);
        }
    }
    let is_following = *before.follow.stage() == FollowStage::Following;
    let is_disturbed = |name: &&str| {
        let users = before.auth.user(name).zip(copy.auth.user(name));
        users.is_some_and(|(old, new)| {
            old.password_hash == new.password_hash && old.since != new.since
        })
    };
    if is_following && before.auth.is_enabled() && USERS.iter().any(is_disturbed) {
        return violation("others are not disturbed", "a user's tokens end without need");
    }
    match copy.follow.stage() {
        FollowStage::Promoted(_) => check_promoted(state),
        FollowStage::Parted(why) => violation("following", format!("it parted: {why}")),
        FollowStage::Never | FollowStage::Copying | FollowStage::Following => Ok(()),
    }
}

pub(super) fn check_canceled(state: &State) -> Verdict {
    if state.oracle.is_canceled && state.oracle.is_promoted() {
        return violation("cancel", "a promotion completes although it was canceled with success");
    }
    Ok(())
}

fn check_promoted(state: &State) -> Verdict {
    check_canceled(state)?;
    let Space { counted, quota, .. } = state.copy.space(state.oracle.copy());
    if quota.is_some_and(|quota| quota <= counted) {
        return violation("one writer", "a copy over its quota is promoted, so nobody can write");
    }
    check_equal(state, "promotion", true)
}

/// Checks that the copy has caught up, long after the last change.
pub(super) fn check_caught_up(state: &State) -> Verdict {
    // The passwords of etcd 3.4 are compared rarely.
    check_equal(state, "liveness", !state.source.is_old)
}

fn check_equal(state: &State, oracle: &'static str, with_passwords: bool) -> Verdict {
    let summary = |revision: mvcc::Revision, auth: &Auth| {
        let hashes = USERS.map(|name| {
            auth.user(name).filter(|_| with_passwords).map(|user| user.password_hash.clone())
        });
        (revision, auth.is_enabled(), auth.listing(), hashes)
    };
    let (copy, source) = (state.oracle.copy(), &state.source.machine);
    let revision = if let FollowStage::Promoted(at) = copy.follow.stage() {
        *at
    } else {
        copy.view.revision()
    };
    let ours = summary(revision, &copy.auth);
    let theirs = summary(source.view_now().revision(), source.auth());
    if ours != theirs {
        return violation(oracle, format!("the copy has {ours:?}, and the source {theirs:?}"));
    }
    Ok(())
}

pub(super) fn check_source_write(state: &State) -> Verdict {
    if state.oracle.is_promoted() {
        return violation("one writer", "the source takes a write after the promotion");
    }
    Ok(())
}

pub(super) fn check_forwarded_write(state: &State) -> Verdict {
    if state.source.machine.auth().is_enabled() {
        return violation("rights", "a write without a user passes the source's authentication");
    }
    Ok(())
}

/// Checks a call that may be repeated. One faulty member is no excuse, but a new fault is.
pub(super) fn check_renewal(result: Result<(), Error>, has_new_fault: bool) -> Verdict {
    match result {
        Err(error)
            if !has_new_fault && !matches!(error.cause_at_source(), Some(CallError::Denied(_))) =>
        {
            violation("renewals", format!("a renewal fails although two members work: {error}"))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Checks a forwarded write. One outage may cost one write.
pub(super) fn check_write(has_ended: bool, has_lost_one_to_this_outage: bool) -> Verdict {
    if !has_ended && has_lost_one_to_this_outage {
        return violation("forwarding", "one write after the other waits for a member that hangs");
    }
    Ok(())
}

/// Checks why a leader has paused.
pub(super) fn check_fault(fault: Option<String>) -> Verdict {
    match fault.filter(|fault| fault.contains(DENIED)) {
        Some(fault) => violation("tokens", format!("following pauses: {fault}")),
        None => Ok(()),
    }
}

/// Checks that a dry run has predicted the promotion that followed it.
pub(super) fn check_dry_run(tried: &Result<(), Error>, promoted: &Result<(), Error>) -> Verdict {
    if tried.is_ok() != promoted.is_ok() {
        return violation(
            "dry run",
            format!("the dry run gives {tried:?}, and the promotion {promoted:?}"),
        );
    }
    Ok(())
}

/// Checks a promotion without faults. Only a full copy may refuse.
pub(super) fn check_last_promotion(state: &State, promoted: &Result<(), Error>) -> Verdict {
    let Space { counted, quota, has_alarm, .. } = state.copy.space(state.oracle.copy());
    let is_nearly_full = has_alarm || quota.is_some_and(|quota| quota * 9 / 10 < counted);
    let may_refuse = state.limits.excuses(Limit::FullCopyPromoted, is_nearly_full);
    match promoted {
        Err(error) if !may_refuse => violation("liveness", format!("no promotion: {error}")),
        Err(_) if state.source.is_frozen() => {
            violation("one writer", "neither cluster takes writes")
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
