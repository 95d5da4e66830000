//! The effects of a replica: state to publish, messages, replies and jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use mvcc::View;
use raft::{EntryId, MemberId, Membership, RoleKind, Term};
use store::{AlarmKind, Applied, Auth, Follow, MemberAttributes, Tally};
use thiserror::Error;

use crate::event::Ticket;
use crate::job::Job;
use crate::message::{LeaseTtl, MembershipRefusal, PeerMessage};
use crate::quarantine::Quarantine;

/// The effects that are due. The driver first publishes, then sends, then replies, then starts
/// jobs.
#[derive(Debug, Default)]
pub struct Output {
    /// The state that reads are served from, if it has changed.
    pub published: Option<Arc<Published>>,
    /// Messages to peers.
    pub messages: Vec<Outgoing>,
    /// Replies to clients.
    pub replies: Vec<(Ticket, Reply)>,
    /// Jobs to run in the background. Each result goes back with [`crate::Event::Finished`].
    pub jobs: Vec<Job>,
    /// Whether this member was removed from the cluster, and must stop for good.
    pub removed: bool,
}

/// A message to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// The receiver.
    pub to: MemberId,
    /// The message. An `InstallSnapshot` only announces its snapshot: see
    /// [`crate::SnapshotStore::read`].
    pub message: PeerMessage,
}

/// The state of this member that clients can see, at one moment.
#[derive(Clone, Debug)]
pub struct Published {
    /// All keys and their history.
    pub view: View,
    /// The last entry that was applied.
    pub applied: EntryId,
    /// This member's term, which may be later than that entry's.
    pub term: Term,
    /// This member's role.
    pub role: RoleKind,
    /// The leader that this member follows; `None` if it knows none.
    pub leader: Option<MemberId>,
    /// The configuration in force.
    pub membership: Arc<Membership>,
    /// The names and addresses of the members, and which learners become voters.
    pub members: Arc<BTreeMap<u64, MemberAttributes>>,
    /// The IDs of removed members, which are never used again.
    pub removed: Arc<BTreeSet<u64>>,
    /// The alarms that are raised.
    pub alarms: Arc<BTreeSet<(u64, AlarmKind)>>,
    /// What all members support: a version of etcd as `X.Y.Z`, and perhaps `+` and a level of our
    /// own. Empty before the first leader sets it.
    pub cluster_version: Arc<str>,
    /// The target version of a downgrade in progress.
    pub downgrade: Option<Arc<str>>,
    /// Users and roles, and whether authentication is on.
    pub auth: Auth,
    /// Whether this member may have known later users and roles before it restarted.
    pub has_old_rights: bool,
    /// Whether this member is a sole voter that is about to elect itself. Until then, this state
    /// may lack its last writes. If it cannot lead, this ends two election timeouts after its wait
    /// for calls, so that clients can read and ask for its status.
    pub is_starting: bool,
    /// Why this state must not be served; `None` if it may.
    pub quarantine: Option<Quarantine>,
    /// Whether and how the cluster follows another one.
    pub follow: Follow,
    /// The identity of the history.
    pub lineage: store::Lineage,
    /// Counts of what commands did since this member was started, up to the last applied entry.
    pub tally: Tally,
}

impl Published {
    /// Returns the version of etcd that all members support, as `X.Y.Z`.
    #[must_use]
    pub fn etcd_version(&self) -> &str {
        self.cluster_version.split('+').next().unwrap_or_default()
    }

    /// Returns whether clients see this member as a learner. A learner that will be promoted
    /// automatically is a voter to them from the beginning, as in etcd.
    #[must_use]
    pub fn is_learner(&self, member: u64) -> bool {
        self.membership.learners().contains(&MemberId(member)) && !self.becomes_voter(member)
    }

    /// Returns whether a member was added as a voter and still is a learner.
    #[must_use]
    pub fn becomes_voter(&self, member: u64) -> bool {
        self.members.get(&member).is_some_and(|known| known.becomes_voter)
    }
}

/// A reply to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The command was executed, or all members refused it alike.
    Applied {
        /// The result.
        applied: Applied,
        /// The command's entry in the log.
        at: EntryId,
        /// The encoded command, if it was refused because it names no caller. So the driver need
        /// not keep a copy of each command to propose it again.
        anonymous: Option<Bytes>,
    },
    /// The read may be served from the state that is published now.
    ReadReady,
    /// The membership change is committed, or was refused.
    Membership(Result<(), MembershipRefusal>),
    /// Another member leads now, or the transfer was refused.
    Transferred(Result<(), TransferRefusal>),
    /// The lease after its renewal, as the leader sees it.
    LeaseRenewed(LeaseTtl),
    /// The lease, as the leader sees it.
    LeaseTimeToLive(LeaseTtl),
    /// The request failed for now. A proposed command may still be executed, unless the variant
    /// says otherwise.
    Unavailable(Unavailable),
}

/// Why a request failed for now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Unavailable {
    /// No leader is known, and none was found in time; or only a leader may send this command.
    /// It will not be executed.
    #[error("no leader is known")]
    NoLeader,
    /// Too many commands are waiting. Nothing was proposed.
    #[error("too many commands are waiting to be executed")]
    Busy,
    /// There was no answer in time. The command may still be executed.
    #[error("the request timed out")]
    Timeout,
    /// There was no answer in time, and the leader was lost meanwhile. The command may still be
    /// executed.
    #[error("the request timed out, and the leader was lost meanwhile")]
    TimeoutLeaderLost,
    /// There was no answer in time, and the connection to the leader was lost meanwhile. The
    /// command may still be executed.
    #[error("the request timed out, and the connection to the leader was lost meanwhile")]
    TimeoutConnectionLost,
    /// The command is larger than a log entry may be. Nothing was proposed.
    #[error("the command is larger than a log entry may be")]
    TooLarge,
    /// The member is in [`Quarantine`]. Nothing was proposed.
    #[error("the data of this member differs from that of its cluster")]
    Quarantined,
    /// The member is stopping. The command may still be executed.
    #[error("the member is stopping")]
    Stopped,
}

/// Why leadership was not transferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TransferRefusal {
    /// This member does not lead.
    #[error("this member does not lead")]
    NotLeader,
    /// The target is not a voter.
    #[error("the target is not a voter")]
    NotVoter,
    /// No other voter responds.
    #[error("no other voter responds")]
    NoCandidate,
    /// The target did not take over in time.
    #[error("the target did not take over in time")]
    Timeout,
}
