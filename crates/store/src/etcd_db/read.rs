//! Reading etcd's database.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use mvcc::{Change, Records, Revision, SegmentFile, Store};

use super::message::{Field, fields};
use super::pages::{DatabaseError, Reached, ReadAt, Tree};
use super::{
    AUTH, DIFFERS_AT, ENABLED, FINISHED, INDEX, KEY, LEASE, META, REVISION, ROLES, SCHEDULED,
    SECRET, STORAGE_VERSION, TERM, USERS,
};
use crate::auth::Auth;
use crate::command::{Permission, PermissionKind};
use crate::leases::{Lease, LeaseTable, Leases, attached_in};
use crate::record::{read_key, read_number};

const MEMBERS: &[u8] = b"members";

/// What the record of a member contains if it does not vote.
const IS_LEARNER: &[u8] = br#""isLearner":true"#;

/// Major version of the format that this program reads.
const MAJOR: &str = "3.";

/// A database file of etcd, from a snapshot or a data directory.
pub struct EtcdDatabase<'f> {
    tree: Tree<'f>,
    meta: Meta,
    /// The same file, if an imported store is to read its values there.
    values: Option<Arc<dyn SegmentFile>>,
}

#[derive(Clone, Debug, Default)]
struct Meta {
    index: u64,
    term: u64,
    differs_at: Option<u64>,
    compacted: Option<u64>,
}

/// The contents of a database, without members and alarms.
pub(crate) struct Contents {
    pub(crate) store: Store,
    pub(crate) leases: Leases,
    pub(crate) auth: Auth,
    /// Number of keys whose lease does not exist. They are no longer attached to it.
    pub(crate) detached: usize,
    /// The revisions at which a restore of etcd skipped others, ascending.
    pub(crate) skips: Vec<Revision>,
}

impl<'f> EtcdDatabase<'f> {
    /// Opens a database.
    ///
    /// # Errors
    ///
    /// The file is no database of etcd 3.
    pub fn open(file: &'f dyn ReadAt) -> Result<EtcdDatabase<'f>, DatabaseError> {
        let tree = Tree::open(file)?;
        let mut meta = Meta::default();
        tree.records(META, &mut Reached::default(), |name, value| {
            let invalid = |what: &str| invalid(META, what);
            match name {
                INDEX => meta.index = read_number(value).ok_or_else(|| invalid("index"))?,
                DIFFERS_AT => meta.differs_at = read_number(value),
                TERM => meta.term = read_number(value).ok_or_else(|| invalid("term"))?,
                // A compaction may have been interrupted. It counts from the moment when it was
                // accepted.
                FINISHED | SCHEDULED => {
                    let (change, _) =
                        read_key(value).ok_or_else(|| invalid("compacted revision"))?;
                    meta.compacted = meta.compacted.max(Some(change.revision.0));
                }
                STORAGE_VERSION if !value.starts_with(MAJOR.as_bytes()) => {
                    let version = String::from_utf8_lossy(value);
                    return Err(invalid(&format!("version {version:?} is not supported")));
                }
                _ => {}
            }
            Ok(())
        })?;
        Ok(EtcdDatabase { tree, meta, values: None })
    }

    /// Lets an import keep no values in memory. They are read from `file` whenever they are needed,
    /// which must be this database, and must not change.
    #[must_use]
    pub fn leaving_values_in(self, file: Arc<dyn SegmentFile>) -> EtcdDatabase<'f> {
        EtcdDatabase { values: Some(file), ..self }
    }

    /// Returns the index of the last log entry in the database. Later entries are only in the log.
    pub fn index(&self) -> u64 {
        self.meta.index
    }

    /// Returns whether this is the snapshot of a member whose data differed from its peers'.
    pub fn is_marked(&self) -> bool {
        self.meta.differs_at == Some(self.meta.index)
    }

    /// Returns the term of the last log entry in the database; 0 if it is unknown.
    pub fn term(&self) -> u64 {
        self.meta.term
    }

    /// Returns the number of voting members of the cluster.
    ///
    /// # Errors
    ///
    /// The file is damaged.
    pub fn voters(&self) -> Result<usize, DatabaseError> {
        let mut voters = 0;
        self.tree.records(MEMBERS, &mut Reached::default(), |_, member| {
            let is_learner = member.windows(IS_LEARNER.len()).any(|part| part == IS_LEARNER);
            voters += usize::from(!is_learner);
            Ok(())
        })?;
        Ok(voters)
    }

    /// Checks that both pages that describe the file are valid. One is enough to read it, but the
    /// last transaction may be missing, which only the log of a member has then.
    ///
    /// # Errors
    ///
    /// One of them is damaged.
    pub fn check_meta(&self) -> Result<(), DatabaseError> {
        self.tree.check_meta()
    }

    /// Reads and checks the whole file.
    pub(crate) fn contents(&self) -> Result<Contents, DatabaseError> {
        self.contents_without(BTreeSet::new())
    }

    /// Reads the file, and removes the leases of the puts with these changes.
    fn contents_without(&self, leased: BTreeSet<Change>) -> Result<Contents, DatabaseError> {
        let (compacted, detached) = (self.meta.compacted.map(Revision), leased.len());
        let mut reached = Reached::default();
        let leases = self.leases(&mut reached)?;
        let mut records = Records::new(compacted, self.values.clone(), leased);
        let mut last = Revision::FIRST;
        let mut skips = Vec::new();
        self.tree.placed_records(KEY, &mut reached, |key, value, offset| {
            let (change, kind) =
                read_key(key).ok_or_else(|| invalid(KEY, "its key is no revision"))?;
            last = change.revision;
            // A restore of etcd leaves such a record for revisions that it skipped.
            if value.is_empty() {
                skips.push(last);
                return Ok(());
            }
            let pushed = records.push(change, kind, value, offset);
            pushed.map_err(|error| invalid(KEY, &error.to_string()))
        })?;
        if self.meta.index == 0 && last != Revision::FIRST {
            return Err(invalid(META, "there is no index, although there are keys"));
        }
        let auth = self.auth(&mut reached)?;
        // The other buckets belong to the old cluster, but must not share pages with these.
        for bucket in self.tree.buckets(&mut reached)? {
            if ![LEASE, KEY, AUTH, ROLES, USERS].contains(&&bucket[..]) {
                self.tree.records(&bucket, &mut reached, |_, _| Ok(()))?;
            }
        }
        let revision = compacted.map_or(last, |compacted| compacted.max(last));
        let store = records.finish(revision).map_err(|error| invalid(KEY, &error.to_string()))?;
        let lost: BTreeSet<Change> = (store.now().leased())
            .filter(|(_, meta)| meta.lease().and_then(|id| leases.get(id)).is_none())
            .map(|(_, meta)| meta.change())
            .collect();
        if detached == 0 && !lost.is_empty() {
            // This is rare, and only now is it known which versions are the latest.
            drop(store);
            return self.contents_without(lost);
        }
        let attached = attached_in(&store, &leases).map_err(|what| invalid(KEY, what))?;
        let leases = Leases::of(leases, attached);
        Ok(Contents { store, leases, auth, detached, skips })
    }

    fn leases(&self, reached: &mut Reached) -> Result<LeaseTable, DatabaseError> {
        let mut leases = LeaseTable::default();
        self.tree.records(LEASE, reached, |id, value| {
            let mut lease = Lease { id: 0, ttl: 0, remaining: None };
            for field in fields(value).ok_or_else(|| invalid(LEASE, "its encoding"))? {
                match field {
                    Field::Number(1, id) => lease.id = id.cast_signed(),
                    Field::Number(2, ttl) => lease.ttl = ttl.cast_signed(),
                    Field::Number(3, remaining) => {
                        lease.remaining = Some(remaining.cast_signed()).filter(|left| *left > 0);
                    }
                    Field::Number(..) | Field::Bytes(..) => {}
                }
            }
            let is_its = read_number(id) == Some(lease.id.cast_unsigned());
            if lease.id == 0 || !is_its || leases.insert(lease).is_some() {
                return Err(invalid(LEASE, "its ID"));
            }
            Ok(())
        })?;
        Ok(leases)
    }

    /// Reads only the users and roles.
    ///
    /// # Errors
    ///
    /// They are damaged.
    pub fn users(&self) -> Result<Auth, DatabaseError> {
        self.auth(&mut Reached::default())
    }

    fn auth(&self, reached: &mut Reached) -> Result<Auth, DatabaseError> {
        let (mut is_enabled, mut revision, mut secret) = (false, None, Bytes::new());
        self.tree.records(AUTH, reached, |name, value| {
            match name {
                ENABLED if matches!(value, [0 | 1]) => is_enabled = value == [1],
                REVISION if value.len() == size_of::<u64>() => revision = read_number(value),
                SECRET => secret = Bytes::copy_from_slice(value),
                // If damage here was ignored, the store could be open to everybody.
                _ => return Err(invalid(AUTH, "its name or its length")),
            }
            Ok(())
        })?;
        let mut roles = Vec::new();
        self.tree.records(ROLES, reached, |name, value| {
            let fields = fields(value).filter(|fields| fields.contains(&Field::Bytes(1, name)));
            let role = fields.and_then(|fields| permissions(&fields));
            let role = role.ok_or_else(|| invalid(ROLES, "its encoding"))?;
            roles.push((text(ROLES, name)?, role));
            Ok(())
        })?;
        let mut users = Vec::new();
        self.tree.records(USERS, reached, |name, value| {
            let fields = fields(value).filter(|fields| fields.contains(&Field::Bytes(1, name)));
            let fields = fields.ok_or_else(|| invalid(USERS, "its encoding"))?;
            let (mut hash, mut roles, mut has_password) = (Arc::from(""), Vec::new(), true);
            for field in fields {
                match field {
                    Field::Bytes(2, bytes) => hash = text(USERS, bytes)?,
                    Field::Bytes(3, role) => roles.push(text(USERS, role)?),
                    Field::Bytes(4, options) => has_password = options != [8, 1],
                    Field::Number(..) | Field::Bytes(..) => {}
                }
            }
            users.push((text(USERS, name)?, has_password.then_some(hash), roles));
            Ok(())
        })?;
        Ok(Auth::import(is_enabled, revision, secret, users, roles))
    }
}

impl std::fmt::Debug for EtcdDatabase<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EtcdDatabase").field("meta", &self.meta).finish_non_exhaustive()
    }
}

fn invalid(bucket: &[u8], what: &str) -> DatabaseError {
    let bucket = String::from_utf8_lossy(bucket).into_owned();
    DatabaseError::Record { bucket, page: None, what: what.to_owned() }
}

fn text(bucket: &[u8], bytes: &[u8]) -> Result<Arc<str>, DatabaseError> {
    let text = std::str::from_utf8(bytes);
    text.map(Arc::from).map_err(|_| invalid(bucket, "a name is not UTF-8"))
}

fn permissions(role: &[Field<'_>]) -> Option<Vec<Permission>> {
    let mut permissions = Vec::new();
    for field in role {
        let Field::Bytes(2, granted) = field else { continue };
        let mut permission =
            Permission { kind: PermissionKind::Read, key: Bytes::new(), range_end: Bytes::new() };
        for field in fields(granted)? {
            match field {
                Field::Number(1, 1) => permission.kind = PermissionKind::Write,
                Field::Number(1, 2) => permission.kind = PermissionKind::ReadWrite,
                Field::Bytes(2, key) => permission.key = Bytes::copy_from_slice(key),
                Field::Bytes(3, end) => permission.range_end = Bytes::copy_from_slice(end),
                Field::Number(..) | Field::Bytes(..) => {}
            }
        }
        permissions.push(permission);
    }
    Some(permissions)
}
