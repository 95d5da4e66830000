//! Who may do what.

use super::{Auth, Ranges, User, ranges};
use crate::codec::PutRef;
use crate::command::{CallerRef, Command, DeleteRange, Operation, Txn};
use crate::leases::{Attached, LeaseKeys};
use crate::response::Rejection;

/// Up to this number, the keys of a lease are checked one by one.
const FEW_KEYS_MAX: usize = 16;

/// What a client wants to do with keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Read them.
    Read,
    /// Write them.
    Write,
}

/// What a caller may do.
#[derive(Clone, Copy)]
enum Rights<'a> {
    Everything,
    OfUser(&'a Auth, &'a User),
}

impl Auth {
    /// Checks whether a caller may read or write a range, given as in requests.
    ///
    /// # Errors
    ///
    /// Authentication is on, and there is no caller, the identity is outdated, or the user has no
    /// permission for some key of the range.
    pub fn check_range(
        &self,
        caller: Option<CallerRef<'_>>,
        access: Access,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<(), Rejection> {
        self.rights(caller)?.check(access, key, range_end)
    }

    /// Checks whether a caller may execute a read-only transaction.
    ///
    /// # Errors
    ///
    /// As for [`Auth::check_range`].
    pub fn check_read_txn(
        &self,
        caller: Option<CallerRef<'_>>,
        txn: &Txn,
    ) -> Result<(), Rejection> {
        self.rights(caller)?.check_txn(txn, &Attached::default())
    }

    /// Checks whether a caller may read or write all keys of a lease.
    ///
    /// # Errors
    ///
    /// As for [`Auth::check_range`].
    pub fn check_lease(
        &self,
        caller: Option<CallerRef<'_>>,
        access: Access,
        keys: &LeaseKeys,
    ) -> Result<(), Rejection> {
        self.rights(caller)?.check_keys(access, keys)
    }

    /// Checks whether a caller has an identity.
    ///
    /// # Errors
    ///
    /// Authentication is on, and there is no caller, or the user has been deleted.
    pub fn check_identity(&self, caller: Option<CallerRef<'_>>) -> Result<(), Rejection> {
        match caller {
            _ if !self.is_enabled() => Ok(()),
            None => Err(Rejection::UserNameEmpty),
            Some(CallerRef::User { name, .. })
                if self.user(name).is_none() && self.0.deleted.contains(name) =>
            {
                Err(Rejection::PermissionDenied)
            }
            Some(CallerRef::User { .. } | CallerRef::Operator) => Ok(()),
        }
    }

    /// Checks whether a caller is an administrator.
    ///
    /// # Errors
    ///
    /// Authentication is on, and there is no caller, the user does not exist or lacks the role
    /// `root`, or the identity is outdated.
    pub fn check_admin(&self, caller: Option<CallerRef<'_>>) -> Result<(), Rejection> {
        if !self.is_enabled() {
            return Ok(());
        }
        let (name, revision) = match caller.ok_or(Rejection::UserNameEmpty)? {
            CallerRef::Operator => return Ok(()),
            CallerRef::User { name, revision } => (name, revision),
        };
        let user = self.user(name).ok_or(Rejection::UserNotFound)?;
        if revision < user.since {
            return Err(Rejection::OldAuthRevision);
        }
        if user.is_root() { Ok(()) } else { Err(Rejection::PermissionDenied) }
    }

    /// Checks whether the caller of a command may execute it. `attached` are the keys of leases.
    pub(crate) fn check_command(
        &self,
        caller: Option<CallerRef<'_>>,
        command: &Command,
        attached: &Attached,
    ) -> Result<(), Rejection> {
        if !self.is_enabled() {
            return Ok(());
        }
        match command {
            Command::Put(put) => self.check_put(caller, PutRef::from(put), attached),
            Command::DeleteRange(delete) => self.rights(caller)?.check_delete(delete),
            Command::Txn(txn) => self.rights(caller)?.check_txn(txn, attached),
            Command::LeaseRevoke { id } => {
                self.rights(caller)?.check_keys(Access::Write, &attached.share(*id))
            }
            Command::Auth(_) => self.check_admin(caller),
            Command::By(caller, command) => {
                self.check_command(Some(caller.as_ref()), command, attached)
            }
            // The member that received the request has checked it, or proposes it itself.
            Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::LeaseExpire { .. }
            | Command::LeaseCheckpoint { .. }
            | Command::Alarm { .. }
            | Command::Publish { .. }
            | Command::MemberUpdate { .. }
            | Command::ClusterVersion { .. }
            | Command::Downgrade { .. }
            | Command::Follow(_)
            | Command::NameHistory { .. }
            | Command::Nothing => Ok(()),
        }
    }

    pub(crate) fn check_put(
        &self,
        caller: Option<CallerRef<'_>>,
        put: PutRef<'_>,
        attached: &Attached,
    ) -> Result<(), Rejection> {
        if !self.is_enabled() {
            return Ok(());
        }
        self.rights(caller)?.check_put(put, attached)
    }

    /// Returns what each role of a user allows.
    fn ranges<'a>(
        &'a self,
        user: &'a User,
        access: Access,
    ) -> impl Iterator<Item = &'a Ranges> + Clone {
        user.roles.iter().filter_map(move |name| Some(self.role(name)?.ranges(access)))
    }

    fn rights(&self, caller: Option<CallerRef<'_>>) -> Result<Rights<'_>, Rejection> {
        if !self.is_enabled() {
            return Ok(Rights::Everything);
        }
        let (name, revision) = match caller.ok_or(Rejection::UserNameEmpty)? {
            CallerRef::Operator => return Ok(Rights::Everything),
            CallerRef::User { name, revision } => (name, revision),
        };
        let user = self.user(name).ok_or(Rejection::PermissionDenied)?;
        if revision < user.since {
            return Err(Rejection::OldAuthRevision);
        }
        Ok(if user.is_root() { Rights::Everything } else { Rights::OfUser(self, user) })
    }
}

impl Rights<'_> {
    fn check(self, access: Access, key: &[u8], range_end: &[u8]) -> Result<(), Rejection> {
        let may = match self {
            Rights::Everything => true,
            Rights::OfUser(auth, user) => {
                ranges::contain(auth.ranges(user, access), key, range_end)
            }
        };
        if may { Ok(()) } else { Err(Rejection::PermissionDenied) }
    }

    /// A put with a lease can delete all other keys of that lease later, so it needs permission for
    /// these too.
    fn check_put(self, put: PutRef<'_>, attached: &Attached) -> Result<(), Rejection> {
        self.check(Access::Write, put.key, &[])?;
        if put.lease != 0 {
            self.check_keys(Access::Write, &attached.share(put.lease))?;
        }
        if put.previous { self.check(Access::Read, put.key, &[]) } else { Ok(()) }
    }

    fn check_delete(self, delete: &DeleteRange) -> Result<(), Rejection> {
        let DeleteRange { key, range_end, previous } = delete;
        self.check(Access::Write, key, range_end)?;
        if *previous { self.check(Access::Read, key, range_end) } else { Ok(()) }
    }

    /// Checks all comparisons, and all operations of both branches: which branch is executed would
    /// already tell something about keys.
    fn check_txn(self, txn: &Txn, attached: &Attached) -> Result<(), Rejection> {
        for compare in &txn.compare {
            self.check(Access::Read, &compare.key, &compare.range_end)?;
        }
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                Operation::Range(range) => {
                    self.check(Access::Read, &range.key, &range.range_end)?
                }
                Operation::Put(put) => self.check_put(PutRef::from(put), attached)?,
                Operation::DeleteRange(delete) => self.check_delete(delete)?,
                Operation::Txn(txn) => self.check_txn(txn, attached)?,
            }
        }
        Ok(())
    }

    fn check_keys(self, access: Access, keys: &LeaseKeys) -> Result<(), Rejection> {
        // Counting takes a search for each permission, and most leases have few keys.
        if keys.iter().len() <= FEW_KEYS_MAX {
            return keys.iter().try_for_each(|key| self.check(access, key, &[]));
        }
        let may = match self {
            Rights::Everything => true,
            Rights::OfUser(auth, user) => {
                let sets = auth.ranges(user, access);
                sets.clone().any(|set| set.contain_all(keys))
                    || Ranges::union(sets).contain_all(keys)
            }
        };
        if may { Ok(()) } else { Err(Rejection::PermissionDenied) }
    }
}

impl Ranges {
    /// Returns whether the set contains all keys of a lease. Counts them instead of reading them,
    /// because a lease can have a million.
    fn contain_all(&self, keys: &LeaseKeys) -> bool {
        let within = self.iter().map(|(start, end)| keys.len_between(start, end)).sum::<usize>();
        within == keys.iter().len()
    }
}
