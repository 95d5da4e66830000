//! A simulated disk: durable data, pending writes, and the effect of a crash on them.
//!
//! Writes are queued in the order in which the core hands them out. A later sync makes one or
//! several of them durable. Snapshots of the service are stored separately.
//!
//! ```text
//!   core ── Persist ──► queue ── sync ──► log, hard state          a crash keeps some of the
//!                         │                                        first queued writes, and
//!                         └ then sends waiting messages            a part of the next one
//! ```
//!
//! Invariant: synced data is never lost.

use std::collections::VecDeque;

use bytes::Bytes;
use raft::{
    DurableState, Entry, EntryId, HardState, Index, Membership, Message, Persist, Snapshot,
    SnapshotMeta,
};

use crate::rng::Random;

/// A write that is not durable yet, and the messages that wait for it.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) persist: Persist,
    pub(crate) messages: Vec<Message>,
}

/// Effect of a crash on the writes that were not durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wreck {
    /// Number of writes that had reached the disk.
    pub(crate) kept: usize,
    /// Number of writes that are lost, completely or partly.
    pub(crate) lost: usize,
    /// Whether one write is partly there.
    pub(crate) torn: bool,
    /// Whether a vote is lost.
    pub(crate) vote_lost: bool,
    /// Whether entries are lost.
    pub(crate) entries_lost: bool,
}

/// How a crash treats writes that are not durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CrashMode {
    /// Keeps all of them: only the process died, not the machine.
    KeepAll,
    /// Loses all of them.
    LoseAll,
    /// Keeps any number of the first writes.
    KeepSome,
    /// Keeps any number of the first writes, and a part of the next one.
    Tear,
}

/// Disk of a member.
#[derive(Debug)]
pub(crate) struct Disk {
    hard_state: HardState,
    base: EntryId,
    entries: Vec<Entry>,
    /// Latest snapshot of the service.
    snapshot: Snapshot,
    queue: VecDeque<Write>,
    /// Number of queued writes that the running sync covers; 0 if no sync is running.
    syncing: usize,
    /// Last entry to trim, once the log contains it.
    trim: Option<EntryId>,
    /// Time at which a stalled disk answers again.
    pub(crate) stalled_until: u64,
}

impl Disk {
    /// Creates the disk of a member that starts for the first time, in a cluster of `membership`.
    pub(crate) fn new(membership: Membership) -> Disk {
        let meta = SnapshotMeta { id: EntryId::ZERO, membership };
        Disk {
            hard_state: HardState::default(),
            base: EntryId::ZERO,
            entries: Vec::new(),
            snapshot: Snapshot { meta, data: Bytes::new() },
            queue: VecDeque::new(),
            syncing: 0,
            trim: None,
            stalled_until: 0,
        }
    }

    // === Reading ===

    /// Returns the durable term, vote and commit index.
    pub(crate) fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// Returns the latest snapshot of the service.
    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Returns the last durable entry, or the end of the snapshot.
    pub(crate) fn last(&self) -> EntryId {
        self.entries.last().map_or(self.base, Entry::id)
    }

    /// Returns whether the log on the disk contains this entry. Trimmed entries do not count.
    pub(crate) fn holds(&self, id: EntryId) -> bool {
        id == self.base || self.entry(id.index).is_some_and(|entry| entry.term == id.term)
    }

    fn entry(&self, index: Index) -> Option<&Entry> {
        let after = index.0.checked_sub(self.base.index.0)?.checked_sub(1)?;
        self.entries.get(usize::try_from(after).ok()?)
    }

    /// Returns whether the entry would survive a crash, in the log or in the snapshot.
    pub(crate) fn secures(&self, id: EntryId) -> bool {
        id.index <= self.snapshot.meta.id.index || self.holds(id)
    }

    /// Returns the state from which a member would start.
    pub(crate) fn durable_state(&self) -> DurableState {
        DurableState {
            hard_state: self.hard_state,
            snapshot: self.snapshot.meta.clone(),
            base: self.base,
            entries: self.entries.clone(),
        }
    }

    /// Drops a log that does not reach the snapshot, which ends at `base`.
    pub(crate) fn drop_log(&mut self, base: EntryId) {
        assert!(
            base == self.snapshot.meta.id,
            "the log would begin at {base}, where no snapshot ends"
        );
        self.base = base;
        self.entries.clear();
    }

    // === Writing ===

    /// Queues a write, with the messages that wait for it.
    pub(crate) fn write(&mut self, persist: Persist, messages: Vec<Message>) {
        self.queue.push_back(Write { persist, messages });
    }

    /// Makes messages wait for all queued writes. Returns them if there are none.
    pub(crate) fn wait(&mut self, messages: Vec<Message>) -> Vec<Message> {
        match self.queue.back_mut() {
            Some(last) => {
                last.messages.extend(messages);
                Vec::new()
            }
            None => messages,
        }
    }

    /// Returns whether writes are pending.
    pub(crate) fn is_busy(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Returns whether a sync is running.
    pub(crate) fn is_syncing(&self) -> bool {
        self.syncing > 0
    }

    /// Begins to sync at most `writes_max` queued writes. Returns whether there are any.
    pub(crate) fn begin_sync(&mut self, writes_max: usize) -> bool {
        assert!(self.syncing == 0, "a sync is already running");
        self.syncing = self.queue.len().min(writes_max);
        self.syncing > 0
    }

    /// Ends the running sync, and returns how many writes it covers. The caller must finish each
    /// with [`Disk::finish`], so that the oracles can check each one.
    pub(crate) fn end_sync(&mut self) -> usize {
        std::mem::take(&mut self.syncing)
    }

    /// Makes the oldest write durable; `None` if there is none.
    pub(crate) fn finish(&mut self) -> Option<Write> {
        let write = self.queue.pop_front()?;
        self.store(&write.persist);
        Some(write)
    }

    /// Makes a snapshot of the service durable.
    pub(crate) fn store_snapshot(&mut self, snapshot: &Snapshot) {
        if snapshot.meta.id.index > self.snapshot.meta.id.index {
            self.snapshot = snapshot.clone();
        }
    }

    fn store(&mut self, persist: &Persist) {
        if let Some(snapshot) = &persist.snapshot {
            self.store_snapshot(snapshot);
            self.base = snapshot.meta.id;
            self.entries.clear();
            self.trim = None;
        }
        for entry in &persist.entries {
            self.store_entry(entry);
        }
        if let Some(hard_state) = persist.hard_state {
            self.hard_state = hard_state;
        }
        self.maybe_trim();
    }

    fn store_entry(&mut self, entry: &Entry) {
        // The log may have been trimmed beyond a write that was still queued.
        let Some(after) = entry.index.0.checked_sub(self.base.index.0 + 1) else { return };
        let keep = usize::try_from(after).expect("a log in memory");
        assert!(
            keep <= self.entries.len(),
            "writing entry {} leaves a gap after {}",
            entry.id(),
            self.last()
        );
        self.entries.truncate(keep);
        self.entries.push(entry.clone());
    }

    /// Trims the log up to and including `id`, as soon as it contains that entry. A queued write
    /// may still replace the entry at that index.
    pub(crate) fn trim(&mut self, id: EntryId) {
        self.trim = Some(id);
    }

    /// Trims the log if a trim is due.
    pub(crate) fn maybe_trim(&mut self) {
        if let Some(id) = self.trim
            && self.holds(id)
        {
            let dropped = usize::try_from(id.index.0 - self.base.index.0).expect("a log in memory");
            self.entries.drain(..dropped);
            self.base = id;
            self.trim = None;
        }
    }

    // === Crashing ===

    /// Drops the pending writes, except those that `mode` keeps.
    pub(crate) fn crash(&mut self, mode: CrashMode, random: &mut Random) -> Wreck {
        let queue = std::mem::take(&mut self.queue);
        self.syncing = 0;
        self.trim = None;
        let keep = match mode {
            CrashMode::KeepAll => queue.len(),
            CrashMode::LoseAll => 0,
            CrashMode::KeepSome | CrashMode::Tear => random.index(queue.len() + 1),
        };
        let mut wreck = Wreck { kept: keep, lost: queue.len() - keep, ..Wreck::default() };
        for (position, Write { persist, .. }) in queue.into_iter().enumerate() {
            if position < keep {
                self.store(&persist);
                continue;
            }
            wreck.entries_lost |= !persist.entries.is_empty();
            wreck.vote_lost |= persist.hard_state.is_some_and(|state| {
                state.vote.is_some() && (state.term, state.vote) != self.promised()
            });
            if position == keep && mode == CrashMode::Tear {
                self.store_torn(persist, random);
                wreck.torn = true;
            }
        }
        wreck
    }

    fn promised(&self) -> (raft::Term, Option<raft::MemberId>) {
        (self.hard_state.term, self.hard_state.vote)
    }

    /// Stores a part of a write. A snapshot comes first, and the hard state last.
    fn store_torn(&mut self, persist: Persist, random: &mut Random) {
        let Persist { snapshot, mut entries, .. } = persist;
        if let Some(snapshot) = snapshot {
            self.store_snapshot(&snapshot);
            // The log that the snapshot replaces may still be there.
            if random.chance(500) {
                return;
            }
            self.base = snapshot.meta.id;
            self.entries.clear();
        }
        entries.truncate(random.index(entries.len() + 1));
        for entry in &entries {
            self.store_entry(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use raft::{Durable, MemberId, Payload, Term};

    use super::*;

    fn disk() -> Disk {
        Disk::new(Membership::of_voters([MemberId(1)]))
    }

    fn entry(index: u64, term: u64) -> Entry {
        Entry { index: Index(index), term: Term(term), payload: Payload::Noop }
    }

    fn id(index: u64, term: u64) -> EntryId {
        EntryId::new(Index(index), Term(term))
    }

    fn write(entries: &[Entry], term: u64) -> Persist {
        let vote = Some(MemberId(1));
        let last = entries.last().map_or(EntryId::ZERO, Entry::id);
        Persist {
            snapshot: None,
            entries: entries.to_vec(),
            hard_state: Some(HardState { term: Term(term), vote, commit: Index::ZERO }),
            ack: Durable { written_in: Term(term), last },
        }
    }

    fn written(disk: &mut Disk, persist: Persist) {
        disk.write(persist, Vec::new());
        disk.begin_sync(usize::MAX);
        for _ in 0..disk.end_sync() {
            disk.finish();
        }
    }

    #[test]
    fn only_what_was_synced_survives_a_crash() {
        let mut disk = disk();
        written(&mut disk, write(&[entry(1, 1)], 1));
        disk.write(write(&[entry(2, 1)], 2), Vec::new());
        disk.begin_sync(1);
        let wreck = disk.crash(CrashMode::LoseAll, &mut Random::new(1));
        assert_eq!(disk.last(), id(1, 1));
        assert_eq!(disk.hard_state().term, Term(1));
        assert!(wreck.vote_lost && wreck.entries_lost && wreck.lost == 1, "{wreck:?}");
    }

    #[test]
    fn torn_write_is_a_prefix_of_its_entries_without_the_hard_state() {
        let mut lengths = std::collections::BTreeSet::new();
        for seed in 0..100 {
            let mut disk = disk();
            written(&mut disk, write(&[entry(1, 1), entry(2, 1)], 2));
            disk.write(write(&[entry(2, 2), entry(3, 2), entry(4, 2)], 3), Vec::new());
            let wreck = disk.crash(CrashMode::Tear, &mut Random::new(seed));
            if wreck.torn {
                assert_eq!(disk.hard_state().term, Term(2), "the hard state comes last");
                lengths.insert((disk.last().index, disk.last().term));
            }
        }
        assert_eq!(lengths.len(), 4, "every prefix can be left: {lengths:?}");
    }

    #[test]
    fn sync_covers_what_was_queued_when_it_began() {
        let mut disk = disk();
        disk.write(write(&[entry(1, 1)], 1), Vec::new());
        assert!(disk.begin_sync(8), "something is queued");
        disk.write(write(&[entry(2, 1)], 1), Vec::new());
        assert_eq!(disk.end_sync(), 1);
        disk.finish();
        assert_eq!(disk.last(), id(1, 1));
        assert!(disk.is_busy(), "the second write waits for the next sync");
    }

    #[test]
    fn trim_waits_until_the_log_holds_its_entry() {
        let mut disk = disk();
        written(&mut disk, write(&[entry(1, 1), entry(2, 1), entry(3, 1)], 2));
        disk.trim(id(2, 2));
        disk.maybe_trim();
        assert!(disk.holds(id(1, 1)), "the log contains another entry at that index");
        written(&mut disk, write(&[entry(2, 2), entry(3, 2)], 2));
        assert!(!disk.holds(id(1, 1)), "the log begins after the trim");
        assert!(disk.holds(id(2, 2)) && disk.holds(id(3, 2)), "later entries are still there");
    }
}
