//! Decides how much memory clients may take now.
//!
//! ```text
//!  size of the process ─► 3/4 of the limit          capacity           and another reserve
//!                          │◄────── reserve ────────►│◄───────────────►│
//!   values are evicted ────┘  the less a connection   only short calls,
//!                             holds, the more it gets and new connections
//! ```

use crate::{PROGRAM_BYTES, Plan};

/// What a member uses at one moment, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The process, as the kernel counts it.
    pub process: usize,
    /// Index and values, and the index of a snapshot that is arriving.
    pub store: usize,
    /// The values that can be evicted.
    pub evictable: usize,
    /// What a deletion of all keys would add at once.
    pub deletion: usize,
    /// What clients hold or have reserved.
    pub clients: usize,
}

/// The memory for all clients, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// What they may hold.
    pub capacity: usize,
    /// The part of that which is kept for connections that hold little.
    pub reserve: usize,
    /// If they hold less than this, nothing is refused: evicting values makes room.
    pub short_from: usize,
    /// Whether the process is too close to its limit.
    pub is_critical: bool,
}

impl Usage {
    /// Returns the size of the process once all that is promised is allocated.
    #[must_use]
    pub fn committed(&self) -> usize {
        self.process.max(PROGRAM_BYTES + self.store + self.clients) + self.deletion
    }
}

impl Plan {
    /// Returns the memory for clients.
    #[must_use]
    pub fn room(&self, usage: &Usage) -> Room {
        let others = usage.committed() - usage.clients;
        let is_critical = self.short_above < usage.process;
        let floor = self.clients.floor / if is_critical { 2 } else { 1 };
        let margin = (self.limit - self.evict_above) / 4;
        let capacity =
            (self.evict_above + margin).saturating_sub(others).clamp(floor, self.clients.ceiling);
        let reserve = margin.max(floor / 8).min(capacity / 4);
        let short_from = (self.limit / 8 * 5 + usage.evictable).saturating_sub(others);
        let short_from = short_from.min(self.clients.ceiling - reserve);
        Room { capacity, reserve, short_from, is_critical }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, MIB};

    /// Returns members with every mix of index, values and clients, in sixteenths of the limit.
    fn members() -> impl Iterator<Item = (Plan, Usage)> {
        let mixes = (0..6 * 9 * 13).map(|at| [at % 6, at / 6 % 9, at / 54]);
        mixes.flat_map(|mix| {
            [256 * MIB, 512 * MIB, 4096 * MIB].map(|limit| {
                let [index, evictable, clients] = mix.map(|parts| limit / 16 * parts);
                let (store, deletion) = (index + evictable, index / 4);
                let process = PROGRAM_BYTES + store + clients;
                let usage = Usage { process, store, evictable, deletion, clients };
                (Plan::new(Inputs::container(limit)), usage)
            })
        })
    }

    #[test]
    fn clients_that_take_all_their_room_leave_the_process_within_its_limit() {
        for (plan, usage) in members().filter(|(plan, it)| it.store <= plan.store.budget) {
            let Room { capacity, reserve, .. } = plan.room(&usage);
            let size = usage.committed() - usage.clients + capacity + reserve;
            assert!(size <= plan.limit / 8 * 7, "{usage:?}");
        }
    }

    #[test]
    fn memory_is_not_short_below_half_of_the_limit() {
        for (plan, usage) in members() {
            let is_short = plan.room(&usage).short_from <= usage.clients;
            assert!(!is_short || plan.limit / 2 <= usage.process - usage.evictable, "{usage:?}");
        }
    }

    #[test]
    fn eviction_makes_room_unless_memory_is_short() {
        for (plan, usage) in members() {
            let (process, store) = (usage.process - usage.evictable, usage.store - usage.evictable);
            let after = plan.room(&Usage { process, store, evictable: 0, ..usage });
            assert!(plan.room(&usage).short_from <= after.capacity - after.reserve, "{usage:?}");
        }
    }
}
