//! Kinds of future events.

use replica::PeerMessage;

/// A future event. `incarnation` identifies one start of a member: the event is ignored if the
/// member has died since.
#[derive(Debug)]
pub(crate) enum SimEvent {
    /// A tick ends.
    Tick { at: usize, incarnation: u64 },
    /// A message arrives, on a connection that may be broken by then.
    Arrival { number: u64, from: u64, to: u64, connection: u64, message: PeerMessage },
    /// The sender learns that a connection broke.
    Unreachable { at: usize, incarnation: u64, to: u64 },
    /// A follower learns that its leader's process has died.
    LeaderGone { at: usize, incarnation: u64, leader: u64 },
    /// A write has waited long enough for more entries.
    SyncDue { at: usize },
    /// A sync ends.
    Synced { at: usize, incarnation: u64 },
    /// A process that was blocked by its disk continues.
    Unblocked { at: usize, incarnation: u64 },
    /// A background job ends.
    Job { at: usize, incarnation: u64, job: u64 },
    /// The next piece of a snapshot arrives.
    Piece { transfer: u64 },
    /// A client sends a request.
    Client { client: usize },
    /// A client stops waiting.
    Deadline { operation: u64 },
    /// A fault strikes the cluster.
    Fault,
    /// A member starts again.
    Restart { at: usize, incarnation: u64 },
    /// A paused process continues.
    Resume { at: usize, incarnation: u64 },
    /// A full disk has space again.
    Freed { at: usize },
    /// Disk calls no longer fail.
    Mended { at: usize },
    /// A partition ends, unless a later one has replaced it.
    Heal { parting: u64 },
    /// The progress of the healed quorum is checked.
    Look,
    /// A tick of the clone ends.
    CloneTick,
    /// A timer of following may be due.
    Follow,
}
