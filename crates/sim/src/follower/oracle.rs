//! The rules for a cluster that follows another one.

use std::collections::BTreeSet;

use follow_core::{CallError, Error, Space, awaits_first_copy};
use store::{Auth, Command, FollowChange, FollowStage, StateMachine};

use super::State;
use super::source::DENIED;
use crate::checker::{Verdict, violation};

/// The users apart from root.
pub(super) const USERS: [&str; 2] = ["alice", "bob"];

/// The key about which permissions are.
pub(super) const KEY: &[u8] = b"key-0";

/// Stands for clients without a user.
const ANYBODY: &str = "anybody";

/// Who could read at the source over time, and what the user was told.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    /// After each change of users: the source's revision, and the readers.
    readers: Vec<(u64, BTreeSet<&'static str>)>,
    /// Whether the user was told that the promotion in progress is canceled.
    pub(super) is_canceled: bool,
}

impl Oracle {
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

/// Checks a command that the copy has executed. `before` is its state before that.
pub(super) fn check_command(state: &State, before: &StateMachine, command: &Command) -> Verdict {
    let (copy, source) = (&state.copy.machine, &state.source);
    if let FollowStage::Promoted(_) = before.follow().stage() {
        return Ok(());
    }
    let revision = copy.view_now().revision().0;
    if !awaits_first_copy(copy.view_now(), copy.auth(), copy.follow()) {
        // The users of etcd 3.4 are only polled.
        let mut readers =
            readers(copy.auth()).into_iter().filter(|name| !source.is_old || *name == ANYBODY);
        if let Some(name) = readers.find(|name| !state.oracle.could_read(name, revision)) {
            let text = format!(
                "{name} can read revision {revision} at the copy, and never could at the source"
            );
            return violation("rights", text);
        }
    }
    let is_following = *before.follow().stage() == FollowStage::Following;
    let is_disturbed = |name: &&str| {
        let users = before.auth().user(name).zip(copy.auth().user(name));
        users.is_some_and(|(old, new)| {
            old.password_hash == new.password_hash && old.since != new.since
        })
    };
    if is_following && before.auth().is_enabled() && USERS.iter().any(is_disturbed) {
        return violation("others are not disturbed", "a user's tokens end without need");
    }
    let is_load =
        matches!(command, Command::Follow(FollowChange::Load { .. } | FollowChange::Reload { .. }));
    if is_load && is_following && source.machine.view_now().compacted().is_none() {
        return violation("others are not disturbed", "the source is copied again without need");
    }
    if let Command::Put(_) = command {
        return violation("one writer", "the copy takes a write before its promotion");
    }
    match copy.follow().stage() {
        FollowStage::Promoted(_) => check_promoted(state),
        FollowStage::Parted(why) => violation("following", format!("it parted: {why}")),
        FollowStage::Never | FollowStage::Copying | FollowStage::Following => Ok(()),
    }
}

pub(super) fn check_canceled(state: &State) -> Verdict {
    if state.oracle.is_canceled && state.copy.is_promoted() {
        return violation("cancel", "a promotion completes although it was canceled with success");
    }
    Ok(())
}

fn check_promoted(state: &State) -> Verdict {
    check_canceled(state)?;
    let Space { counted, quota, .. } = state.copy.space();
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
    let summary = |machine: &StateMachine| {
        let auth = machine.auth();
        let hashes = USERS.map(|name| {
            auth.user(name).filter(|_| with_passwords).map(|user| user.password_hash.clone())
        });
        (machine.view_now().revision(), auth.is_enabled(), auth.listing(), hashes)
    };
    let (ours, theirs) = (summary(&state.copy.machine), summary(&state.source.machine));
    if ours != theirs {
        return violation(oracle, format!("the copy has {ours:?}, and the source {theirs:?}"));
    }
    Ok(())
}

pub(super) fn check_source_write(state: &State) -> Verdict {
    if state.copy.is_promoted() {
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

/// Checks a dry run and a promotion without faults. Only a full copy may refuse.
pub(super) fn check_last_promotion(
    state: &State,
    tried: &Result<(), Error>,
    promoted: &Result<(), Error>,
) -> Verdict {
    let Space { counted, quota, .. } = state.copy.space();
    let is_nearly_full = quota.is_some_and(|quota| quota * 9 / 10 < counted);
    if tried.is_ok() != promoted.is_ok() {
        return violation(
            "dry run",
            format!("the dry run gives {tried:?}, and the promotion {promoted:?}"),
        );
    }
    match promoted {
        Err(error) if !is_nearly_full => violation("liveness", format!("no promotion: {error}")),
        Err(_) if state.source.is_frozen() => {
            violation("one writer", "neither cluster takes writes")
        }
        Ok(()) | Err(_) => Ok(()),
    }
}
