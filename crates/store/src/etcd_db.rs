//! etcd's database file, which etcd's tools and servers read. The module `import_export`
//! converts between it and a state machine.
//!
//! ```text
//! bucket            key                         value
//! auth              authEnabled, authRevision   1 byte; u64
//!                   holdfastTokenSecret         the secret of tokens; only 0.1.0 wrote it
//! authRoles         name                        {1 name, 2 permission: {1 type, 2 key, 3 end} …}
//! authUsers         name                        {1 name, 2 hash, 3 role …, 4 {1 no password}}
//! key               a change (see `record`)     mvccpb.KeyValue; for a deletion with only the key
//! lease             ID (u64)                    {1 ID, 2 time to live, 3 remaining seconds}
//! meta              consistent_index, term      u64, u64: position in the log
//!                   finishedCompactRev,         the compacted revision as a change
//!                   scheduledCompactRev
//!                   storageVersion              text
//! alarm, cluster, members, members_removed      nothing: they belong to the old cluster
//! ```
//!
//! Numbers are big-endian, values in braces are protobuf messages. The module `pages` has the
//! format of the file around the buckets.
//!
//! Left out: alarms and members, which a restore drops anyway; the digest of the whole history,
//! which begins anew; and the times at which users changed, because a restore makes all earlier
//! identities invalid.
//!
//! Reference: etcd 3.7.1, `server/storage/schema`, and bbolt 1.5.

mod message;
mod pages;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use self::pages::{DatabaseError, ReadAt};
pub(crate) use self::read::Contents;
pub use self::read::EtcdDatabase;
pub use self::write::EtcdFile;

const KEY: &[u8] = b"key";
const META: &[u8] = b"meta";
const LEASE: &[u8] = b"lease";
const AUTH: &[u8] = b"auth";
const USERS: &[u8] = b"authUsers";
const ROLES: &[u8] = b"authRoles";

const INDEX: &[u8] = b"consistent_index";
const TERM: &[u8] = b"term";
const FINISHED: &[u8] = b"finishedCompactRev";
const SCHEDULED: &[u8] = b"scheduledCompactRev";
const STORAGE_VERSION: &[u8] = b"storageVersion";
/// The index at which the member's data differed from its peers'. etcd ignores and keeps it.
const DIFFERS_AT: &[u8] = b"holdfastDiffersAt";

const ENABLED: &[u8] = b"authEnabled";
const REVISION: &[u8] = b"authRevision";
const SECRET: &[u8] = b"holdfastTokenSecret";

/// Version of the format. etcd 3.6 and later check it, earlier ones ignore it.
const VERSION: &[u8] = b"3.6.0";
