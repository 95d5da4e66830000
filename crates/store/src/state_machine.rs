//! The state machine: applies commands one after the other, with the same results on every member.

mod follow;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;

use bytes::Bytes;
use mvcc::{
    CompactError, KeyRange, Kind, Meta, Progress, Replayed, Revision, Store, Transaction,
    Unreadable, Version, View, hash,
};

use crate::auth::Auth;
use crate::cluster::Cluster;
use crate::codec::{DecodeError, PutRef, decode_put};
use crate::command::{
    AlarmKind, CallerRef, Command, DeleteRange, MembershipContext, Put, RequestId, Txn,
};
use crate::follow::Follow;
use crate::leases::{Attached, Lease, LeaseChange, LeaseKeys, LeaseTable, Leases};
use crate::members::MemberAttributes;
use crate::record::Record;
use crate::response::{Applied, DeletedRange, Rejection, Response};
use crate::tally::Tally;
use crate::txn::{Executor, Plan, perform, validate, validate_put};

/// Maximum time to live of a lease in seconds, as in etcd.
const LEASE_TTL_MAX: i64 = 9_000_000_000;

/// The replicated state: all versions of the keys, the leases, and the state of the cluster.
#[derive(Debug, Default)]
pub struct StateMachine {
    pub(crate) store: Store,
    pub(crate) leases: Leases,
    pub(crate) cluster: Cluster,
    pub(crate) auth: Auth,
    pub(crate) follow: Follow,
    /// Whether a compaction may still be in progress.
    pub(crate) compacting: bool,
    tally: Tally,
}

/// A transaction of the store, and the leases that must be updated with it.
pub(crate) struct Writer<'m> {
    transaction: Transaction<'m>,
    leases: &'m mut Leases,
    tally: &'m mut Tally,
}

impl StateMachine {
    /// Creates an empty state machine.
    pub fn new() -> StateMachine {
        StateMachine::default()
    }

    pub(crate) fn of(store: Store, leases: Leases, cluster: Cluster, auth: Auth) -> StateMachine {
        StateMachine { store, leases, cluster, auth, ..StateMachine::default() }
    }

    /// Moves the state out, for a command on another thread. What stays here can only be read.
    pub(crate) fn lend(&mut self) -> StateMachine {
        StateMachine {
            store: self.store.lend(),
            leases: self.leases.clone(),
            cluster: self.cluster.clone(),
            auth: self.auth.clone(),
            follow: self.follow.clone(),
            ..*self
        }
    }

    // === Commands ===

    /// Executes a command. A refused command changes nothing.
    pub fn apply(&mut self, command: &Command) -> Applied {
        let result = self
            .admit_while_following(command)
            .and_then(|()| self.admit(command))
            .and_then(|()| self.auth.check_command(None, command, &self.leases.attached))
            .and_then(|()| self.execute(command));
        Applied { revision: self.store.now().revision(), result }
    }

    /// Executes a command in its encoded form, as in the log. For a put, this avoids copying its
    /// bytes, and so is faster than [`Command::decode`] and [`StateMachine::apply`].
    ///
    /// # Errors
    ///
    /// The bytes are not a valid command. The state machine is unchanged.
    pub fn apply_encoded(&mut self, bytes: &Bytes) -> Result<(RequestId, Applied), DecodeError> {
        if let Some((id, caller, put)) = decode_put(bytes)? {
            return Ok((id, self.apply_put_ref(caller, put)));
        }
        let (id, command) = Command::decode(bytes)?;
        Ok((id, self.apply(&command)))
    }

    /// Executes a put.
    pub fn apply_put(&mut self, put: &Put) -> Applied {
        self.apply_put_ref(None, PutRef::from(put))
    }

    pub(crate) fn apply_put_ref(
        &mut self,
        caller: Option<CallerRef<'_>>,
        put: PutRef<'_>,
    ) -> Applied {
        let result = if self.follow.is_active() { Err(Rejection::Follows) } else { Ok(()) }
            .and_then(|()| self.admit_writing(Growth::Some))
            .and_then(|()| self.auth.check_put(caller, put, &self.leases.attached))
            .and_then(|()| self.put(put));
        Applied { revision: self.store.now().revision(), result }
    }

    fn execute(&mut self, command: &Command) -> Result<Response, Rejection> {
        match command {
            Command::Put(put) => self.put(PutRef::from(put)),
            Command::DeleteRange(delete) => Ok(self.delete_range(delete)),
            Command::Txn(txn) => self.txn(txn),
            Command::Compact { revision } => self.compact(*revision),
            Command::LeaseGrant { id, ttl } => self.lease_grant(*id, *ttl),
            Command::LeaseRevoke { id } => self.lease_revoke(*id),
            Command::LeaseExpire { ids } => {
                for id in ids {
                    // A lease that was revoked in the meantime no longer exists, and is skipped.
                    self.tally.leases_expired += u64::from(self.lease_revoke(*id).is_ok());
                }
                Ok(Response::Done)
            }
            Command::LeaseCheckpoint { remaining } => {
                for (id, seconds) in remaining {
                    self.leases.checkpoint(*id, *seconds);
                }
                Ok(Response::Done)
            }
            Command::Alarm { action, member, kind } => {
                Ok(Response::Alarm(self.cluster.alarm(*action, *member, *kind)))
            }
            Command::Publish { member, name, client_urls } => {
                self.cluster.publish(*member, name, client_urls).map(|()| Response::Done)
            }
            Command::MemberUpdate { member, peer_urls } => {
                self.cluster.update(*member, peer_urls).map(|()| Response::Done)
            }
            Command::ClusterVersion { version } => {
                self.cluster.version = Some(Arc::from(version.as_str()));
                Ok(Response::Done)
            }
            Command::Downgrade { target } => {
                self.cluster.downgrade(target.as_deref()).map(|()| Response::Done)
            }
            Command::Auth(change) => self.auth.change(change).map(|()| Response::Done),
            Command::Follow(change) => self.change_follow(change),
            Command::NameHistory { before, after } => {
                self.name_history(*before, *after);
                Ok(Response::Done)
            }
            Command::By(_, command) => self.execute(command),
            Command::Nothing => Ok(Response::Done),
        }
    }

    // === Restrictions by alarms ===

    fn admit(&self, command: &Command) -> Result<(), Rejection> {
        if self.cluster.alarms.is_empty() {
            return Ok(());
        }
        match command {
            _ if command.needs_space() => self.admit_writing(Growth::Some),
            Command::By(_, command) => self.admit(command),
            Command::Put(_)
            | Command::LeaseGrant { .. }
            | Command::Txn(_)
            | Command::DeleteRange(_)
            | Command::Compact { .. }
            | Command::LeaseRevoke { .. }
            | Command::LeaseExpire { .. } => self.admit_writing(Growth::None),
            Command::LeaseCheckpoint { .. }
            | Command::Alarm { .. }
            | Command::Publish { .. }
            | Command::MemberUpdate { .. }
            | Command::ClusterVersion { .. }
            | Command::Downgrade { .. }
            | Command::Auth(_)
            | Command::Follow(_)
            | Command::NameHistory { .. }
            | Command::Nothing => Ok(()),
        }
    }

    fn admit_writing(&self, growth: Growth) -> Result<(), Rejection> {
        if self.cluster.alarms.is_empty() {
            return Ok(());
        }
        if self.cluster.has_alarm(AlarmKind::Corrupt) {
            return Err(Rejection::Corrupt);
        }
        match growth {
            Growth::Some if self.cluster.has_alarm(AlarmKind::NoSpace) => Err(Rejection::NoSpace),
            Growth::Some | Growth::None => Ok(()),
        }
    }

    // === Keys ===

    fn put(&mut self, put: PutRef<'_>) -> Result<Response, Rejection> {
        validate_put(self.store.now(), &|id| self.leases.contains(id), put)?;
        Ok(Response::Put(self.writer().put(put)?))
    }

    fn delete_range(&mut self, delete: &DeleteRange) -> Response {
        Response::DeleteRange(self.writer().delete(delete))
    }

    fn txn(&mut self, txn: &Txn) -> Result<Response, Rejection> {
        let plan = Plan::of(&self.store, txn)?;
        validate(self.store.now(), &|id| self.leases.contains(id), txn, &plan)?;
        let response = perform(&mut self.writer(), txn, &plan)?;
        self.tally.txns += u64::from(response.responses.len() > 1);
        Ok(Response::Txn(response))
    }

    pub(crate) fn compact(&mut self, revision: i64) -> Result<Response, Rejection> {
        // A store that was never compacted counts as compacted at -1, so negative revisions are
        // refused.
        let revision = u64::try_from(revision).map_err(|_| Rejection::Compacted)?;
        self.store.compact(Revision(revision))?;
        self.compacting = true;
        Ok(Response::Compact)
    }

    pub(crate) fn writer(&mut self) -> Writer<'_> {
        Writer { transaction: self.store.write(), leases: &mut self.leases, tally: &mut self.tally }
    }

    // === Leases ===

    fn lease_grant(&mut self, id: i64, ttl: i64) -> Result<Response, Rejection> {
        if id == 0 {
            return Err(Rejection::LeaseNotFound);
        }
        if ttl > LEASE_TTL_MAX {
            return Err(Rejection::LeaseTtlTooLarge);
        }
        if self.leases.contains(id) {
            return Err(Rejection::LeaseExists);
        }
        self.leases.grant(id, ttl);
        self.tally.leases_granted += 1;
        Ok(Response::LeaseGrant { ttl })
    }

    fn lease_revoke(&mut self, id: i64) -> Result<Response, Rejection> {
        if !self.leases.contains(id) {
            return Err(Rejection::LeaseNotFound);
        }
        let keys = self.leases.attached.share(id);
        self.store.write().delete_each(keys.iter());
        drop(keys);
        self.leases.attached.detach_all(id);
        self.leases.revoke(id);
        self.tally.leases_revoked += 1;
        Ok(Response::Done)
    }

    /// Returns all leases, without their keys. The table can be cloned cheaply and read on any
    /// thread.
    pub fn leases(&self) -> &LeaseTable {
        &self.leases.table
    }

    /// Returns a lease.
    pub fn lease(&self, id: i64) -> Option<Lease> {
        self.leases.table.get(id)
    }

    /// Returns the keys attached to a lease. They can be read on any thread.
    pub fn lease_keys(&self, id: i64) -> LeaseKeys {
        self.leases.attached.share(id)
    }

    /// Returns the keys of all leases. They can be cloned cheaply and read on any thread.
    pub fn attached(&self) -> &Attached {
        &self.leases.attached
    }

    /// Returns the leases that were granted and revoked since the last call, in order. Call this
    /// after each batch of commands, even if the result is not needed, because the list grows
    /// otherwise. [`StateMachine::leases`] has the leases to start with.
    pub fn take_lease_changes(&mut self) -> Vec<LeaseChange> {
        self.leases.take_changes()
    }

    // === The cluster ===

    /// Checks whether a configuration change is possible, apart from the rules of Raft. Call this
    /// before proposing it, after all earlier changes have been applied.
    ///
    /// # Errors
    ///
    /// A new member has an ID or an address that is in use, or the ID of a removed member. Any
    /// other change names a member that does not exist.
    pub fn check_membership(&self, context: &MembershipContext) -> Result<(), Rejection> {
        self.cluster.check(context)
    }

    /// Applies a committed configuration change.
    pub fn apply_membership(&mut self, context: &MembershipContext) {
        self.cluster.follow(context);
    }

    /// Returns the attributes of all members. The Raft configuration determines which are voters.
    pub fn members(&self) -> &Arc<BTreeMap<u64, MemberAttributes>> {
        &self.cluster.members
    }

    /// Returns the IDs of all members ever removed.
    pub fn removed(&self) -> &Arc<BTreeSet<u64>> {
        &self.cluster.removed
    }

    /// Returns the raised alarms, as (member ID, kind).
    pub fn alarms(&self) -> &Arc<BTreeSet<(u64, AlarmKind)>> {
        &self.cluster.alarms
    }

    /// Returns the cluster version, if it has been set: the version that all members support.
    pub fn cluster_version(&self) -> Option<&Arc<str>> {
        self.cluster.version.as_ref()
    }

    /// Returns the target version of the downgrade in progress, if any.
    pub fn downgrade(&self) -> Option<&Arc<str>> {
        self.cluster.downgrade.as_ref()
    }

    /// Returns the users and roles, and whether authentication is on.
    pub fn auth(&self) -> &Auth {
        &self.auth
    }

    // === State ===

    /// Returns a view of the current keys, for reading on any thread.
    pub fn view(&self) -> View {
        self.store.view()
    }

    /// Returns the current keys, for reading while the state machine is borrowed.
    pub fn view_now(&self) -> &View {
        self.store.now()
    }

    /// Returns the store of the keys.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the store of the keys, to save and evict versions. Changing keys through it would
    /// bypass the leases.
    pub fn store_mut(&mut self) -> &mut Store {
        &mut self.store
    }

    /// Returns whether [`StateMachine::compact_step`] has work to do.
    pub fn is_compacting(&self) -> bool {
        self.compacting
    }

    /// Drops the versions that the next `changes_max` changes have superseded, if they are
    /// compacted. Each member calls this at its own pace.
    pub fn compact_step(&mut self, changes_max: NonZeroUsize) -> Progress {
        let progress = self.store.compact_step(changes_max);
        self.compacting = progress == Progress::Unfinished;
        progress
    }

    /// Returns statistics about the commands since the state machine was created or loaded.
    pub fn tally(&self) -> Tally {
        Tally { versions_dropped: self.store.dropped(), ..self.tally }
    }

    /// Returns a hash of the whole replicated state, for comparing members: the history of all
    /// changes to keys, the compacted revision, the leases, the state of the cluster, and users and
    /// roles. The time does not depend on the number of keys or leases.
    pub fn digest(&self) -> u64 {
        digest_of(self.store.now(), &self.leases.table, &self.cluster, &self.auth, &self.follow)
    }
}

/// Computes [`StateMachine::digest`] from the parts of a state.
pub(crate) fn digest_of(
    view: &View,
    leases: &LeaseTable,
    cluster: &Cluster,
    auth: &Auth,
    follow: &Follow,
) -> u64 {
    let compacted = view.compacted().map_or(u64::MAX, |revision| revision.0);
    let mut bytes = Vec::new();
    for number in [view.revision().0, compacted, view.digest(), leases.digest()] {
        bytes.extend_from_slice(&number.to_le_bytes());
    }
    cluster.encode(&mut bytes);
    if !auth.is_new() || !follow.is_new() {
        auth.encode(&mut bytes);
        follow.encode(&mut bytes);
    }
    if !cluster.lineage.is_new() {
        cluster.encode_lineage(&mut bytes);
    }
    hash(&bytes, 0)
}

/// Whether a command may need more space.
#[derive(Clone, Copy)]
enum Growth {
    Some,
    None,
}

impl Writer<'_> {
    /// Makes a change of another cluster that was checked.
    pub(crate) fn replay(&mut self, record: &Record) {
        let Replayed { key, before, lease } = self.transaction.replay(record.kind, &record.message);
        self.leases.move_key(key, before.and_then(|before| before.lease()), lease);
        match record.kind {
            Kind::Put => self.tally.puts += 1,
            Kind::Delete => self.tally.deletes += 1,
        }
    }
}

impl Executor for Writer<'_> {
    fn now(&self) -> &View {
        self.transaction.now()
    }

    fn put(&mut self, put: PutRef<'_>) -> Result<Option<Version>, Unreadable> {
        let keeps = put.ignore_value || put.ignore_lease;
        let last = if keeps || put.previous { self.transaction.store().get(put.key) } else { None };
        assert!(!keeps || last.is_some(), "the key whose value or lease is to be kept is gone");
        let kept = last.as_ref().filter(|_| put.ignore_value).map(Version::load).transpose()?;
        let value = kept.as_ref().map_or(put.value, |kept| kept.value());
        let lease = match &last {
            Some(version) if put.ignore_lease => version.lease(),
            Some(_) | None => Some(put.lease).filter(|lease| *lease != 0),
        };
        self.tally.puts += 1;
        self.tally.put_bytes += (put.key.len() + value.len()) as u64;
        let before = self.transaction.put(put.key, value, lease);
        self.leases.move_key(put.key, before.and_then(|before| before.lease()), lease);
        Ok(last.filter(|_| put.previous))
    }

    fn delete(&mut self, delete: &DeleteRange) -> DeletedRange {
        let keys = KeyRange::of_request(&delete.key, &delete.range_end);
        let previous =
            if delete.previous { self.transaction.last_versions(keys) } else { Vec::new() };
        let detach = |key: &[u8], last: Meta| self.leases.move_key(key, last.lease(), None);
        let deleted = self.transaction.delete_visiting(keys, detach);
        self.tally.deletes += 1;
        let deleted = i64::try_from(deleted).expect("there are fewer keys than 2^63");
        DeletedRange { deleted, previous }
    }
}

impl From<CompactError> for Rejection {
    fn from(error: CompactError) -> Rejection {
        match error {
            CompactError::Compacted(_) => Rejection::Compacted,
            CompactError::Future(_) => Rejection::FutureRevision,
        }
    }
}
