//! The replicated state machine: applies commands in order, with the same results on every member.
//!
//! A [`StateMachine`] contains all versions of the keys, the leases, and the state of the cluster.
//! It corresponds to the part of etcd's server that applies log entries, and gives the same
//! responses, revisions and errors.
//!
//! ```text
//!   client's request                  log                                response
//!        │ check_put, check_txn        │                                     ▲
//!        ▼                             ▼                                     │
//!     Command ─► encode ─► bytes ─► apply_encoded ─► alarms, permissions ► Applied
//!                                      │                                  (revision,
//!                 ┌────────────────────▼────── StateMachine ─────────┐     Response or
//!                 │  keys      mvcc::Store                           │     Rejection)
//!                 │  leases    table by ID · keys attached to each   │
//!                 │  cluster   members · removed · alarms · versions │
//!                 │  auth      users · roles                         │
//!                 │  follow    another cluster that this one copies  │
//!                 └───┬──────────────┬────────────────────┬──────────┘
//!                view │     snapshot │ take_lease_changes │ space_verdict, compact_step
//!                     ▼              ▼                    ▼
//!      range, read_txn, hash_kv   Chunks ─► bytes      the replica: timing of leases, alarms
//!      on any thread                 │
//!                                    └─► SnapshotLoader ─► StateMachine
//! ```
//!
//! # Contract
//!
//! 1. The state machine is deterministic: the same commands and configuration changes in the same
//!    order give the same responses, the same [`StateMachine::digest`] and the same snapshot on
//!    every member. This does not depend on the snapshot that a member started from, nor on when it
//!    compacts.
//! 2. A refused command has changed nothing. A [`Rejection`] is a normal result: all members refuse
//!    the same commands for the same reason.
//! 3. No log entry can cause a panic: its bytes are a valid command or give a [`DecodeError`].
//!    Commands that the server should have refused, such as transactions that write a key twice,
//!    are executed in the same way on every member.
//! 4. Time, quotas and leadership are not known here. Through commands, the leader reports expired
//!    leases, and each member reports that its quota is exceeded.
//! 5. The component that measures the time of leases starts with [`StateMachine::leases`] and calls
//!    [`StateMachine::take_lease_changes`] after each batch of commands.
//! 6. Before proposing a configuration change, call [`StateMachine::check_membership`], after all
//!    earlier changes have been applied. The Raft configuration determines which members are
//!    voters.
//!
//! # Invariants
//!
//! - A transaction is validated completely before it is executed. Execution cannot fail, unless
//!   a cold value cannot be read ([`Rejection::Unreadable`]).
//! - A key is attached to a lease if and only if its latest version names the lease, and the lease
//!   exists. So snapshots store leases without their keys, and loading finds the keys again.
//! - Revoking a lease creates one revision, in which its keys are deleted in order, or none if it
//!   has no keys. Each lease in a [`Command::LeaseExpire`] has its own revision.
//! - A removed member is never added again, and has no alarm.
//!
//! # Decisions
//!
//! - **Our own format for commands.** Every member decodes every entry. A put is executed directly
//!   from the bytes in the log; the only copy is the one into its version.
//! - **All comparisons are evaluated first**, including those of nested transactions, as in etcd.
//!   So they see the store as it was before the transaction.
//! - **Alarms refuse commands, quotas do not.** If a member compared its own size with its own
//!   quota while applying a command, members could come to different results.
//! - **Large commands take the state to another thread** ([`StateMachine::apply_within`]), and so
//!   do those that need a value from the disk. So the thread that handles heartbeats never waits
//!   for them, and no reader sees a partial result.
//! - **Live bytes count towards the quota.** They are equal on all members, and the alarm is
//!   cleared automatically. The next compaction removes the history, so no defragmentation is
//!   needed.
//! - **Removing a member clears its alarms**, because no other member would clear them.
//!
//! # Where we differ from etcd
//!
//! - A put that keeps the current value is refused if an earlier operation in the same transaction
//!   deleted the key. etcd panics. This is only possible with a deletion of all keys from some key
//!   on, because other combinations are refused as duplicates.
//! - When clearing alarms, member 0 stands for all members and kind `NONE` for all kinds. etcd
//!   leaves both to its client.
//! - Starting a downgrade while one is in progress, and canceling one if there is none, are refused
//!   when the command is applied, and not only by the member that received the request. So of two
//!   concurrent requests, only one can succeed.
//!
//! # Not implemented
//!
//! - *Skipping reads without a client.* Every member executes the reads in a transaction, although
//!   only one member has a client that waits for the result. An implementation that skips them must
//!   make sure that this does not affect which commands are refused.
//! - *Comparing large ranges in pieces.* Comparing a range first collects all its versions.
//!
//! References: etcd's API documentation; etcd issue 18667, in which members validated the same
//! transaction differently.

mod auth;
mod backup;
mod change_file;
mod check;
mod cluster;
mod codec;
mod command;
mod deleted;
mod digests;
mod etcd_db;
mod follow;
mod import_export;
mod large;
mod leases;
mod lineage;
mod lists;
mod members;
mod needed;
mod range;
mod record;
mod response;
mod saving;
mod snapshot;
mod space;
mod state_machine;
mod tally;
mod txn;

pub use auth::{
    Access, Auth, Listing, Permissions, ROOT, Role, SECRET_BYTES, SecretKind, User, UsersUpdate,
};
pub use backup::History;
pub use change_file::{CaughtUp, ChangeFile, ChangeFileError, Moment, Until};
pub use check::{check_delete_range, check_put, check_range, check_txn};
pub use codec::{DecodeError, Encoder, TXN_DEPTH_FIRST_RELEASE, TXN_DEPTH_MAX, decode_if_of_users};
pub use command::{
    AlarmAction, AlarmKind, AuthChange, Caller, CallerRef, Command, Compare, CompareResult,
    CompareWith, DeleteRange, FollowChange, MembershipContext, Operation, Order, Permission,
    PermissionKind, Put, Range, RequestId, Target, Txn,
};
pub use digests::{DIGEST_PARTS, DIGESTS_VERSION};
pub use etcd_db::{DatabaseError, EtcdDatabase, EtcdFile, ReadAt};
pub use follow::{Follow, FollowStage};
pub use import_export::Imported;
pub use large::{Execution, LargeCommand};
pub use leases::{Attached, Lease, LeaseChange, LeaseKeys, LeaseTable};
pub use lineage::{HistoryId, Lineage, Origin};
pub use lists::{LISTED_COLD_BYTES, Lists, listed_bytes};
pub use members::MemberAttributes;
pub use range::{hash_kv, range};
pub use record::Record;
pub use response::{
    Applied, DeletedRange, OperationResponse, RangeAnswer, Rejection, Response, TxnResponse,
};
pub use saving::{Save, Saved};
pub use snapshot::{
    CHUNK_HEADER_BYTES, ChecksumError, ChecksumVerifier, Chunks, LoadError, Snapshot,
    SnapshotLoader, chunk_bytes, segments_of_pieces,
};
pub use space::{SpaceVerdict, counted_bytes, growth_of};
pub use state_machine::StateMachine;
pub use tally::Tally;
pub use txn::read_txn;
