//! Limits for the hub's queues and turns.

use mvcc::EventLimits;

/// Limits for the hub's queues and turns.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Limits {
    /// Size from which on events are fragmented, in bytes, for watchers that allow it.
    pub(super) divide_at: usize,
    /// Size of a stream's queue from which on it gets no more events, in bytes.
    pub(super) queue_bytes_max: usize,
    /// Maximum size of a queued response after further events were added to it, in bytes.
    pub(super) answer_bytes_max: usize,
    /// Size of versions above which their events are encoded only while they are sent, in bytes.
    pub(super) encoded_bytes_max: usize,
    /// Limits for a slice of the log.
    pub(super) slice: EventLimits,
    /// Limits for the events that are loaded together. They reach at least as far as a slice.
    pub(super) load: EventLimits,
    /// Number of changes and messages after which a turn ends.
    pub(super) turn_steps: usize,
    /// Maximum number of groups. Each may read the whole log once.
    pub(super) groups_max: usize,
    /// Distance, in revisions, up to which a watcher waits for the group behind it instead of
    /// getting its own.
    pub(super) near_revisions: u64,
    /// Number of changes above which the events of a revision are looked up while they are sent.
    pub(super) revision_changes_max: usize,
    /// Maximum number of pairs of a change and a subscription that are listed at a time.
    pub(super) noted_max: usize,
}

impl Limits {
    /// Returns the limits for a server that fragments messages at `divide_at` bytes.
    pub(in super::super) fn new(divide_at: usize) -> Limits {
        Limits {
            divide_at,
            queue_bytes_max: 256 << 10,
            answer_bytes_max: 128 << 10,
            encoded_bytes_max: 4 << 20,
            slice: EventLimits { events_max: 256, bytes_max: 128 << 10, changes_max: 256 },
            load: EventLimits { events_max: 512, bytes_max: 512 << 10, changes_max: 2048 },
            turn_steps: 2048,
            groups_max: 8,
            near_revisions: 1000,
            revision_changes_max: 2048,
            noted_max: 1 << 19,
        }
    }

    /// Returns the limits while events take much memory.
    pub(super) fn tightened(self) -> Limits {
        const BYTES_MAX: usize = 32 << 10;
        let tight = |limits: EventLimits| EventLimits {
            bytes_max: limits.bytes_max.min(BYTES_MAX),
            ..limits
        };
        Limits {
            queue_bytes_max: self.queue_bytes_max.min(BYTES_MAX),

            slice: tight(self.slice),
            load: tight(self.load),
            ..self
        }
    }
}
