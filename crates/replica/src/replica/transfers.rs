//! Gives snapshots to the members that need one, and takes them from the leader.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft::{Index, Input, MemberId, Message, Snapshot, SnapshotRequest};

use super::Replica;
use crate::fault::Fault;
use crate::snapshot_file::FileKind;
use crate::snapshot_store::{Received, Sending};
use crate::storage::Layout;

/// While a snapshot is sent, the log after it stays in memory up to this multiple of what is kept
/// anyway for members that lag.
const KEPT_LOG_FACTOR: u64 = 8;

/// The number of applied entries that stay in memory although all members have them, but at most
/// one for each KiB that is kept for members that lag.
const SPARE_ENTRIES: u64 = 5000;

/// The snapshots that travel to and from this member.
#[derive(Debug, Default)]
pub(super) struct Transfers {
    /// The size of all entries that were applied since the start, in bytes.
    pub(super) applied_bytes: u64,
    /// Members whose request waits for the end of a large command.
    waiting: BTreeSet<MemberId>,
    /// For each snapshot that was offered: `applied_bytes` at that time.
    offered_at: BTreeMap<MemberId, u64>,
    /// Members whose snapshot is still being sent, although the log no longer continues it.
    overtaken: BTreeSet<MemberId>,
    /// Snapshots from the leader that have arrived and were passed to the core.
    incoming: Vec<Received>,
}

impl Transfers {
    /// Takes the snapshot that was received in this file.
    pub(super) fn take_incoming(&mut self, file: &[u8]) -> Option<Received> {
        let at = self.incoming.iter().position(|snapshot| snapshot.file.as_bytes() == file)?;
        Some(self.incoming.swap_remove(at))
    }
}

impl Replica {
    // === Giving them to peers ===

    /// Frees the entries that all members have reported, unless a number to keep is set. A follower
    /// keeps as many as the leader, because it may have to take over.
    pub(super) fn release_entries(&mut self) {
        if self.options.core.catch_up_entries == u64::MAX {
            let peers = self.core.membership().members().into_iter().filter(|it| *it != self.id);
            let stored = peers.map(|peer| self.integrity.kept_by(peer));
            let spare = SPARE_ENTRIES.min(self.options.core.catch_up_bytes as u64 >> 10);
            let old = Index(self.applied.index.0.saturating_sub(spare));
            self.core.release_entries(stored.fold(old, Index::min));
        }
    }

    /// Offers the current state to each member that needs a snapshot.
    pub(super) fn on_snapshot_requests(&mut self, requests: Vec<SnapshotRequest>) {
        self.transfers.waiting.extend(requests.into_iter().map(|request| request.to));
        if self.backlog.is_executing() {
            return;
        }
        while let Some(to) = self.transfers.waiting.pop_first() {
            let meta = self.core.snapshot_meta(self.applied.index);
            // Without segments, the peer would have to take all versions into memory.
            let must_wait = self.transfers.overtaken.contains(&to)
                || (self.layout() == Layout::Converting
                    && self.storage.space().shortage(&self.journal).is_none());
            let Some(meta) = meta.filter(|_| !must_wait) else {
                self.core.feed(Input::SnapshotFailed { to });
                continue;
            };
            assert!(meta.id == self.applied, "a snapshot at {} of {}", meta.id, self.applied);
            let save = self.state_machine.save_for_peer(self.options.storage.segment_bytes);
            self.storage.files().offer(to, meta.clone(), self.state_machine.snapshot(), save);
            self.transfers.offered_at.insert(to, self.transfers.applied_bytes);
            let snapshot = Snapshot { meta, data: Bytes::new() };
            self.core.feed(Input::SnapshotReady { to, snapshot });
        }
    }

    /// Lets the core wait for the snapshots that are being sent, until too much log has piled up
    /// behind one. That transfer goes on, and the member then gets another snapshot, which has only
    /// what it lacks. Without segments the next one is whole again, so the log may be as large,
    /// within its share of the memory.
    pub(super) fn watch_transfers(&mut self) {
        let sending = self.storage.files().tick_offers();
        let transfers = &mut self.transfers;
        transfers.overtaken.retain(|member| sending.iter().any(|it| it.to == *member));
        let sizes = self.state_machine.view_now().sizes();
        let kept = KEPT_LOG_FACTOR.saturating_mul(self.options.core.catch_up_bytes as u64);
        for Sending { to, is_resumable } in sending {
            let whole = if is_resumable { 0 } else { sizes.live_bytes + sizes.past_bytes };
            let piled = transfers.applied_bytes - transfers.offered_at[&to];
            if piled
                <= kept.saturating_add(whole as u64).min(self.options.storage.replayed_bytes_max)
            {
                self.core.extend_snapshot_timeout(to);
            } else if transfers.overtaken.insert(to) {
                self.core.feed(Input::SnapshotFailed { to });
            }
        }
    }

    // === Taking them from the leader ===

    /// Passes a received snapshot to the core.
    pub(super) fn on_snapshot_received(&mut self, message: Message) {
        let raft::Body::InstallSnapshot { snapshot } = &message.body else {
            self.violations += 1;
            return;
        };
        // If two arrived at about the same time, only the later one is there.
        match self.storage.files().take(&snapshot.data) {
            Some(received) => {
                self.transfers.incoming.push(received);
                self.integrity.compare_with(&self.core, message.from);
                if self.integrity.admit(&message) {
                    self.core.feed(Input::Message(message));
                }
            }
            None => {
                self.dropped += 1;
                let name = String::from_utf8_lossy(&snapshot.data).into_owned();
                if FileKind::of(&name) == Some(FileKind::Unfinished) {
                    // If it cannot be removed, the next start removes it.
                    let _left_behind = self.storage.files().remove(&name);
                }
            }
        }
    }

    /// Removes received snapshots that the core did not install.
    pub(super) fn discard_incoming(&mut self) -> Result<(), Fault> {
        for snapshot in std::mem::take(&mut self.transfers.incoming) {
            self.storage.files().remove(&snapshot.file)?;
        }
        Ok(())
    }
}
