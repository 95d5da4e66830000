//! Applies the commands of a cluster that follows another one. The module `follow` has the rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use mvcc::{Difference, Revision};

use super::StateMachine;
use crate::auth::UsersUpdate;
use crate::command::{AuthChange, Command, FollowChange};
use crate::follow::{Follow, FollowStage, Pieces};
use crate::record::Record;
use crate::response::{Rejection, Response};

impl StateMachine {
    /// Returns whether and how the cluster follows another one.
    pub fn follow(&self) -> &Follow {
        &self.follow
    }

    /// Checks whether a command may be executed while the cluster follows another one.
    pub(super) fn admit_while_following(&self, command: &Command) -> Result<(), Rejection> {
        match command {
            _ if !self.follow.is_active() => Ok(()),
            Command::By(_, command) => self.admit_while_following(command),
            Command::Put(_)
            | Command::DeleteRange(_)
            | Command::Txn(_)
            | Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::LeaseRevoke { .. }
            | Command::LeaseExpire { .. }
            | Command::LeaseCheckpoint { .. } => Err(Rejection::Follows),
            // Users of etcd get a secret for their tokens when the first of them logs in.
            Command::Auth(AuthChange::Enable { .. }) if self.auth.is_enabled() => Ok(()),
            Command::Auth(_) => Err(Rejection::Follows),
            Command::Alarm { .. }
            | Command::Publish { .. }
            | Command::MemberUpdate { .. }
            | Command::ClusterVersion { .. }
            | Command::Downgrade { .. }
            | Command::Follow(_)
            | Command::NameHistory { .. }
            | Command::Nothing => Ok(()),
        }
    }

    pub(super) fn change_follow(&mut self, change: &FollowChange) -> Result<Response, Rejection> {
        let is_following = self.follow.stage == FollowStage::Following;
        let has_data = is_following || matches!(self.follow.stage, FollowStage::Parted(_));
        match change {
            FollowChange::Begin { source, again } => self.begin_to_follow(*source, *again)?,
            FollowChange::Piece { at, bytes } => {
                let takes_copies = is_following || self.follow.stage == FollowStage::Copying;
                if !takes_copies || !self.follow.pieces.add(*at, bytes) {
                    return Err(Rejection::OutOfStep);
                }
            }
            FollowChange::Load { bytes } => self.load_copy(*bytes)?,
            FollowChange::Reload { bytes } => {
                let before = self.auth.clone();
                self.load_copy(*bytes)?;
                self.follow.attempt += 1;
                if let Some(auth) = before.continued_by(&self.auth).filter(|_| is_following) {
                    self.auth = auth;
                }
            }
            FollowChange::Users(update) if self.follow.is_active() => {
                self.auth
                    .update(&UsersUpdate::decode(update).map_err(|_| Rejection::OutOfStep)?)?;
            }
            FollowChange::Part { why } if self.follow.is_active() => self.follow.part(why),
            FollowChange::Attempt if self.follow.is_active() => self.follow.attempt += 1,
            FollowChange::Replay { leases, records } if is_following => {
                self.replay(leases, records)?;
            }
            FollowChange::ReplayPieces { bytes } if is_following => {
                let pieces = std::mem::take(&mut self.follow.pieces);
                match FollowChange::decode(&pieces.joined()?) {
                    Ok(FollowChange::Replay { leases, records }) if pieces.len() == *bytes => {
                        self.replay(&leases, &records)?;
                    }
                    _ => return Err(Rejection::OutOfStep),
                }
            }
            FollowChange::Leases { granted, gone } if is_following => {
                self.grant_missing(granted);
                for id in gone {
                    if self.leases.contains(*id) && self.leases.attached.keys(*id).len() == 0 {
                        self.leases.revoke(*id);
                    }
                }
            }
            FollowChange::Compact { revision } if is_following => {
                return self.compact(*revision);
            }
            FollowChange::Promote { revision, attempt } if has_data => {
                let revision = Revision(*revision);
                if revision != self.store.now().revision() || *attempt != self.follow.attempt {
                    return Err(Rejection::OutOfStep);
                }
                self.leases.begin_anew();
                self.follow.stage = FollowStage::Promoted(revision);
                self.follow.pieces = Pieces::default();
            }
            FollowChange::Part { .. }
            | FollowChange::Attempt
            | FollowChange::Users(_)
            | FollowChange::Replay { .. }
            | FollowChange::ReplayPieces { .. }
            | FollowChange::Leases { .. }
            | FollowChange::Compact { .. }
            | FollowChange::Promote { .. } => return Err(Rejection::OutOfStep),
        }
        Ok(Response::Done)
    }

    fn begin_to_follow(&mut self, source: u64, again: bool) -> Result<(), Rejection> {
        let is_empty = || {
            self.store.now().revision() == Revision::FIRST
                && self.leases.table.is_empty()
                && self.auth.is_new()
        };
        match self.follow.stage {
            FollowStage::Never if !is_empty() => return Err(Rejection::NotEmpty),
            FollowStage::Promoted(_) => return Err(Rejection::OutOfStep),
            FollowStage::Following | FollowStage::Parted(_) if !again => {
                return Err(Rejection::OutOfStep);
            }
            FollowStage::Never
            | FollowStage::Copying
            | FollowStage::Following
            | FollowStage::Parted(_) => {}
        }
        let attempt = self.follow.attempt + 1;
        self.follow = Follow { stage: FollowStage::Copying, source, attempt, ..Follow::default() };
        Ok(())
    }

    /// Replaces the contents by the copy that has arrived. One that does not continue the history
    /// here is refused for good, unless the cluster begins anew.
    fn load_copy(&mut self, bytes: u64) -> Result<(), Rejection> {
        let continues = match self.follow.stage {
            FollowStage::Copying => false,
            FollowStage::Following => true,
            FollowStage::Never | FollowStage::Parted(_) | FollowStage::Promoted(_) => {
                return Err(Rejection::OutOfStep);
            }
        };
        if self.follow.pieces.len() != bytes || bytes == 0 {
            return Err(Rejection::OutOfStep);
        }
        let imported = std::mem::take(&mut self.follow.pieces).contents()?;
        let copy = match imported {
            Ok(contents) => contents,
            Err(error) => {
                self.follow.part(&format!("its database cannot be read: {error}"));
                return Ok(());
            }
        };
        let (ours, theirs) = (self.store.now(), copy.store.now());
        if theirs.revision() < ours.revision() {
            // Changes from an earlier leader arrived during the copy, or the source went back. The
            // leader finds out which.
            return Err(Rejection::OutOfStep);
        }
        if continues && let Err(difference) = theirs.check_continues(ours) {
            if let Difference::Unknown(lost) = difference {
                return Err(lost.into());
            }
            self.follow.part(&format!("it was restored or replaced: {difference}"));
            return Ok(());
        }
        self.store = copy.store;
        self.leases = copy.leases;
        self.leases.begin_anew();
        self.auth = copy.auth.with_secret_of(&self.auth);
        self.compacting = false;
        self.follow.stage = FollowStage::Following;
        self.follow.detached = copy.detached as u64;
        self.follow.skips = Arc::new(copy.skips);
        Ok(())
    }

    /// Makes changes of the source. If one does not fit, none is made.
    pub(crate) fn replay(
        &mut self,
        leases: &[(i64, i64)],
        records: &[Record],
    ) -> Result<(), Rejection> {
        let changes =
            records.iter().map(|record| (record.change, record.kind, &record.message[..]));
        let granted: BTreeSet<i64> = leases.iter().map(|(id, _)| *id).collect();
        let has_lease = |id| self.leases.contains(id) || granted.contains(&id);
        self.store.now().check_replay(changes, has_lease).map_err(|_| Rejection::OutOfStep)?;
        self.grant_missing(leases);
        for records in records.chunk_by(|a, b| a.change.revision == b.change.revision) {
            let mut writer = self.writer();
            records.iter().for_each(|record| writer.replay(record));
        }
        Ok(())
    }

    pub(crate) fn grant_missing(&mut self, leases: &[(i64, i64)]) {
        for (id, ttl) in leases {
            if *id != 0 && !self.leases.contains(*id) {
                self.leases.grant(*id, *ttl);
            }
        }
    }
}
