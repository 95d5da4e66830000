//! A member's status, as plain data.

use std::fmt;

use crate::member::MemberId;
use crate::membership::Membership;
use crate::types::{EntryId, Index, Term};

/// Status of one member. A leader also reports what it knows about its followers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// ID of this member.
    pub id: MemberId,
    /// Role of this member.
    pub role: RoleKind,
    /// Current term.
    pub term: Term,
    /// Candidate that got this member's vote in this term.
    pub vote: Option<MemberId>,
    /// Leader of this term, if this member knows it. On the leader, its own ID.
    pub leader: Option<MemberId>,
    /// The entry before the first one in the stored log.
    pub base: EntryId,
    /// The entry before the first one in memory. Entries between `base` and here are only on disk.
    pub evicted: EntryId,
    /// Last entry of the log.
    pub last: EntryId,
    /// Last index that is on this member's disk.
    pub durable: Index,
    /// Last index that this member knows to be committed.
    pub committed: Index,
    /// Last index that the state machine has reported as applied. A snapshot counts as applied as
    /// soon as it is returned in [`Persist`](crate::Persist): before a read, also wait until the
    /// state machine has loaded it.
    pub applied: Index,
    /// The configuration in force.
    pub membership: Membership,
    /// Whether the entry with this configuration is known to be committed.
    pub membership_committed: bool,
    /// Member to which this leader is transferring leadership.
    pub transferring_to: Option<MemberId>,
    /// Ticks since this member last heard from its leader. Zero on a leader, `u32::MAX` on a
    /// candidate.
    pub leader_contact_ticks: u32,
    /// Current election timeout, in ticks. A new one is drawn whenever the timer is reset.
    pub election_timeout_ticks: u32,
    /// What a leader knows about the other members. Empty on all others.
    pub members: Vec<MemberStatus>,
}

/// What a leader knows about another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// ID of that member.
    pub id: MemberId,
    /// How the leader sends entries to it.
    pub progress: ProgressKind,
    /// Last index up to which the member's log is known to equal the leader's and to be on the
    /// member's disk.
    pub matched: Index,
    /// Index of the next entry to send.
    pub next: Index,
    /// Ticks since the member last answered, or since the start of the term if it has not.
    pub last_contact_ticks: u32,
}

/// Roles of a member (paper §5.1), with the pre-candidate of thesis §9.6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RoleKind {
    /// Accepts entries from the leader, and votes.
    Follower,
    /// Asks the others whether it could win an election, without starting one.
    PreCandidate,
    /// Asks the others for their votes.
    Candidate,
    /// Accepts commands and replicates its log to the followers.
    Leader,
}

impl fmt::Display for RoleKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RoleKind::Follower => "follower",
            RoleKind::PreCandidate => "pre-candidate",
            RoleKind::Candidate => "candidate",
            RoleKind::Leader => "leader",
        })
    }
}

/// How a leader sends entries to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ProgressKind {
    /// One append at a time, to find out where the logs match.
    Probe,
    /// A stream of appends, without waiting for each answer.
    Replicate,
    /// A snapshot, because the leader's log no longer holds the entries that the follower needs.
    Snapshot,
}

impl fmt::Display for ProgressKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ProgressKind::Probe => "probe",
            ProgressKind::Replicate => "replicate",
            ProgressKind::Snapshot => "snapshot",
        })
    }
}
