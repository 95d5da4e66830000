//! The Raft consensus algorithm, as a library without I/O.
//!
//! A [`Raft`] is one member of a cluster. The members agree on a log of commands, and each applies
//! them in log order to its own copy of a *state machine*, such as a key-value store. So all copies
//! go through the same states, and the cluster keeps working while a majority of its members does.
//!
//! This crate only makes the decisions. It opens no files and no connections, and has no threads
//! and no clock. The program around it, the *driver*, reports what happened as an [`Input`] and
//! carries out the [`Effects`] that are returned. `examples/kv.rs` shows how: it is a replicated
//! key-value store in 200 lines, with threads as members and no disk.
//!
//! # Raft in brief
//!
//! 1. Time is divided into numbered *terms*. A term has at most one *leader*; the other members are
//!    its *followers*.
//! 2. The leader appends each command to its log and sends it to the followers. They write it to
//!    disk and confirm it.
//! 3. An entry of the leader's term is *committed* when a majority of the members has it on disk.
//!    This also commits all entries before it. Members apply committed entries only, and committed
//!    entries are never lost.
//! 4. A leader without new commands sends heartbeats. A follower that hears nothing for an
//!    *election timeout* becomes a *candidate*: it starts the next term and asks the others for
//!    their votes. A candidate with votes from a majority is the new leader. To disturb no working
//!    leader, it first asks whether it would get the votes (*pre-vote*).
//! 5. A member votes once per term, and only for a candidate whose log is at least as up to date as
//!    its own. Any two majorities have a member in common, so every new leader has all committed
//!    entries.
//! 6. The new leader makes the followers' logs equal to its own. This replaces only entries that
//!    were never committed.
//! 7. Members delete the beginning of the log after they have saved a *snapshot* of the state
//!    machine. A follower that still needs deleted entries gets the leader's snapshot instead.
//!
//! The diagram shows where to find this in the code, from the rules that need the whole member down
//! to simple arithmetic. Each module starts with an explanation.
//!
//! ```text
//!            Tick · Message · Durable · Applied · Snapshotted · …        propose · read · transfer
//!                                │                                               │
//!                                ▼                                               ▼
//!          ┌──────────────────────────────── Raft ────────────────────────────────────────┐
//!          │  terms and roles          node ─► follower · candidate · leader              │
//!          │  what a leader tracks     progress (per follower) · read (reads, leases)     │
//!          │  what every member has    core · log · membership                            │
//!          │  majorities               quorum                                             │
//!          └──────────────────────────────────────────────────────────────────────────────┘
//!                                │
//!                                ▼  Effects
//!       persist ──► disk      send_now ──► network      apply, reads ──► state machine
//!          │                                            snapshot_requests ──► state machine
//!          └─ then ─► send_when_durable ──► network     trim ──► disk
//! ```
//!
//! # Usage
//!
//! [`Raft::step`] handles one [`Input`] and returns the [`Effects`] to carry out. If several inputs
//! are waiting, pass each to [`Raft::feed`] and then call [`Raft::flush`] once. This returns the
//! effects of the whole batch, with one write and one message where there would have been many.
//! Requests such as [`Raft::propose`] return their result at once; the next flush returns their
//! effects.
//!
//! [`Raft::propose`] returns the index and term of the new entry. The command has succeeded only
//! when [`Effects::apply`] returns that entry. If it returns an entry with the same index and
//! another term, the command was replaced and will never be executed. Until one of the two happens,
//! the result is unknown.
//!
//! # Contract
//!
//! The driver must
//!
//! 1. write [`Effects::persist`] to disk in the order in which it was returned, and then pass its
//!    acknowledgement back as [`Input::Durable`]. A crash may cut a write off at any point, if its
//!    entries are written before its hard state. The core may be called while writes are under way,
//!    and a later acknowledgement includes all earlier ones;
//! 2. send [`Effects::send_when_durable`] only when that write and all earlier ones are on disk.
//!    Messages may be lost, delayed, duplicated and reordered, but not altered;
//! 3. load [`Persist::snapshot`] into the state machine before it applies later entries, and apply
//!    [`Effects::apply`] in order. Entries may be applied before this member has them on disk,
//!    because a quorum has them;
//! 4. restart a member from exactly what was on its disk ([`Raft::restore`]), with a new
//!    [`Config::seed`]. [`DurableState::snapshot`] describes the snapshot that the state machine
//!    has loaded. If [`Status::base`] then differs from the base of the stored log, that log does
//!    not reach the snapshot: delete it before writing anything;
//! 5. stop the member for good if a write fails;
//! 6. tell a removed member that it was removed, if it must know. The leader sends it nothing from
//!    the moment of the change, so it does not learn this from the log.
//!
//! # Invariants
//!
//! Raft guarantees these properties for all members at all times (paper, Figure 3). The simulator
//! checks them:
//!
//! - Election Safety: a term has at most one leader.
//! - Leader Append-Only: a leader never overwrites or deletes entries of its log.
//! - Log Matching: if two logs have an entry with the same index and term, they are equal up to it.
//! - Leader Completeness: every later leader has all committed entries.
//! - State Machine Safety: no two members apply different entries at the same index.
//!
//! This implementation also guarantees the following, and asserts it where it is decided:
//!
//! - Terms and commit indexes never decrease, and a vote never changes within a term.
//! - Committed entries are never truncated.
//! - A member counts its own entries and its own vote only when they are on disk.
//! - The acknowledgement of a write that has been overwritten since has no effect.
//! - A configuration applies from the moment it is in the log, and no longer if it is truncated.
//! - Messages never cause a panic. Impossible ones are dropped and reported with a reason.
//!
//! # Design decisions
//!
//! - **Configurations take effect when they are appended**, as in the paper, not when they are
//!   applied. So the log alone determines the configuration, and truncating the log restores the
//!   previous one. In return, a new configuration may be proposed only when the previous one is
//!   committed and the leader has committed an entry of its own term (the correction of 2015 to
//!   thesis §4.1).
//! - **PreVote and CheckQuorum are always on** (thesis §9.6, §6.2). They keep a member that returns
//!   from a partition, or was removed, from disturbing a healthy leader.
//! - **A heartbeat is an AppendEntries without entries.** It carries the commit index and the read
//!   round. If an append was lost, the follower rejects the next heartbeat, so no other mechanism
//!   is needed to notice it.
//! - **A candidate asks for votes only when its own vote is on disk.** Otherwise it could crash and
//!   campaign again in the same term with a shorter log, and win with votes that were given to the
//!   longer one.
//! - **An election takes as long as the disks need.** The election timer stops while a member
//!   writes its term and vote. Voters refuse pre-votes while the election in which they voted may
//!   still be won. A candidate that campaigns again still counts late votes. So a cluster elects a
//!   leader however long a write takes.
//! - **A slow disk does not end a leadership.** A leader can commit without its own disk if the
//!   other members are a quorum. It steps down only if they are, and its disk has either not
//!   answered for thirty times the leader's patience ([`Config::patience`]) or has too many bytes
//!   waiting. If the others are not a quorum, no other leader could commit either.
//!
//! # Not included
//!
//! - *Forwarding proposals to the leader.* The driver knows better whether a command may be sent
//!   twice. Would need another message and a table of forwarded commands.
//! - *Reading entries back from disk.* The latest entries are in memory, up to
//!   [`Config::catch_up_bytes`]. Followers that need older ones get a snapshot, even if the entries
//!   are still on disk. Would need a storage trait, and thus I/O in the core.
//! - *Witnesses and flexible quorums.* Would need a second kind of voter in `quorum`.
//! - *Sessions that execute each command exactly once* (paper §8). They belong in the state
//!   machine.
//!
//! # References
//!
//! "Paper": Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (extended
//! version). "Thesis": Ongaro, *Consensus: Bridging Theory and Practice*.

mod candidate;
mod config;
mod core;
mod effects;
mod error;
mod follower;
mod leader;
mod log;
mod member;
pub mod membership;
mod message;
mod node;
mod progress;
pub mod quorum;
mod read;
mod status;
mod timer;
mod types;

// Runs the README's example as a test.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

pub use config::{Config, ReadConfirmation};
pub use effects::{
    DropReason, Dropped, Durable, Effects, Input, Persist, ReadFailure, ReadId, ReadOutcome,
    SnapshotRequest,
};
pub use error::{MembershipError, ProposeError, ReadError, RestoreError, TransferError};
pub use member::MemberId;
pub use membership::Membership;
pub use message::{AppendOutcome, Ballot, Body, Campaign, Message, Round};
pub use node::Raft;
pub use status::{MemberStatus, ProgressKind, RoleKind, Status};
pub use types::{
    DurableState, Entry, EntryId, HardState, Index, MembershipChange, Payload, Snapshot,
    SnapshotMeta, Term,
};
