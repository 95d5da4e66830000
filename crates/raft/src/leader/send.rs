//! What a leader sends. Each flush decides this once, for everything that happened since the last
//! one.

use crate::core::Core;
use crate::effects::SnapshotRequest;
use crate::leader::{Leader, Peer};
use crate::member::MemberId;
use crate::message::{Body, Round};
use crate::progress::Window;
use crate::status::ProgressKind;
use crate::types::{Entry, EntryId, Index, Snapshot};

impl Leader {
    // === Snapshots ===

    /// Sends a snapshot that the driver has created.
    pub(crate) fn on_snapshot_ready(&mut self, core: &mut Core, to: MemberId, snapshot: Snapshot) {
        let id = snapshot.meta.id;
        let Some(peer) = self.peers.get_mut(&to) else { return };
        if peer.progress.kind() != ProgressKind::Snapshot {
            return;
        }
        if id.index < core.log.base().index {
            // The log has been trimmed since, and no longer continues where the snapshot ends.
            return peer.progress.become_probe();
        }
        assert!(core.log.holds(id), "the driver's snapshot ends at {id}, which is not in the log");
        peer.progress.on_snapshot_sent(id.index);
        core.send_now(to, Body::InstallSnapshot { snapshot });
    }

    /// Records that a snapshot is still on its way.
    pub(crate) fn extend_snapshot_timeout(&mut self, to: MemberId) {
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.progress.extend_snapshot_timeout();
        }
    }

    /// Records that a snapshot could not be created or delivered. Another one will be requested.
    pub(crate) fn on_snapshot_failed(&mut self, to: MemberId) {
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.progress.on_snapshot_failed();
        }
    }

    /// Returns the index up to which the log may be trimmed, so that it still continues where the
    /// snapshots end that are being created or sent.
    pub(crate) fn trim_limit(&self) -> Index {
        self.peers
            .values()
            .filter_map(|peer| peer.progress.trim_limit())
            .min()
            .unwrap_or(Index(u64::MAX))
    }

    // === Sending ===

    /// Sends all members what is due: entries, the commit index, a new round, a heartbeat.
    pub(crate) fn flush(&mut self, core: &mut Core) {
        if self.reads.wants_round() || (self.heartbeat_due && self.reads.wants_confirmation()) {
            // Each repetition starts a new round, because a response to an older round proves less.
            self.reads.begin_round(self.ticks);
            self.maybe_confirm(core);
        }
        let round = self.reads.round();
        let heartbeat_due = std::mem::take(&mut self.heartbeat_due);
        for (id, peer) in &mut self.peers {
            let round_is_news = peer.sent_round < round;
            let sent = send_entries(core, *id, peer, round);
            let commit_is_news = peer.progress.kind() == ProgressKind::Replicate
                && peer.sent_commit < core.log.committed();
            // Appends with entries are answered only when a disk has them. Heartbeats must not wait
            // for that: they find out whether the member is alive and still follows.
            if heartbeat_due || round_is_news || (!sent && commit_is_news) {
                send_heartbeat(core, *id, peer, round);
            }
        }
        self.notify_successor(core);
    }
}

/// Sends a member all entries that it is missing, within the limits. Returns whether anything was
/// sent.
fn send_entries(core: &mut Core, to: MemberId, peer: &mut Peer, round: Round) -> bool {
    let window = Window {
        messages_max: core.config.inflight_messages_max,
        bytes_max: core.config.inflight_bytes_max,
    };
    if peer.progress.kind() == ProgressKind::Replicate
        && core.log.term_at(peer.progress.next().previous()).is_none()
    {
        // The unanswered appends end before the start of the log. No heartbeat could find out that
        // they were lost, and the window might stay full for ever.
        peer.progress.become_probe();
    }
    let mut sent = false;
    while peer.progress.may_send(window) {
        let next = peer.progress.next();
        let Some(term) = core.log.term_at(next.previous()) else {
            request_snapshot(core, to, peer);
            break;
        };
        let entries =
            core.log.slice(next, core.config.append_entries_max, core.config.append_bytes_max);
        let Some(last) = entries.last() else { break };
        let bytes = entries.iter().map(Entry::size).sum();
        peer.progress.on_sent(last.index, bytes);
        send_append(core, to, peer, EntryId::new(next.previous(), term), entries, round);
        sent = true;
    }
    sent
}

/// Sends an append without entries, at the position where the next entries would start.
fn send_heartbeat(core: &mut Core, to: MemberId, peer: &mut Peer, round: Round) {
    let at = match peer.progress.kind() {
        ProgressKind::Probe | ProgressKind::Replicate => peer.progress.next().previous(),
        // The member accepts this if it has installed the snapshot and only its response was lost.
        ProgressKind::Snapshot => peer.progress.snapshot_sent().unwrap_or(Index::ZERO),
    };
    // All logs agree before their first entry, so that every member accepts this.
    let prev = core.log.term_at(at).map_or(EntryId::ZERO, |term| EntryId::new(at, term));
    send_append(core, to, peer, prev, Vec::new(), round);
}

fn send_append(
    core: &mut Core,
    to: MemberId,
    peer: &mut Peer,
    prev: EntryId,
    entries: Vec<Entry>,
    round: Round,
) {
    assert!(to != core.id(), "the leader sent an append to itself");
    assert!(
        entries.first().is_none_or(|first| first.index == prev.index.next()),
        "the entries do not follow {prev}"
    );
    let commit = core.log.committed();
    peer.sent_commit = commit;
    assert!(peer.sent_round <= round, "the round went backwards");
    peer.sent_round = round;
    let round = core.ask_in(round);
    core.send_now(to, Body::AppendEntries { prev, entries, commit, round });
}

/// Requests a snapshot for a member whose next entry is no longer in the log, if the member is
/// reachable.
fn request_snapshot(core: &mut Core, to: MemberId, peer: &mut Peer) {
    if peer.contact_ticks < core.patience_ticks() {
        let at_least = core.log.base().index;
        peer.progress.become_snapshot(at_least);
        core.outbox.snapshot_requests.push(SnapshotRequest { to, at_least });
    }
}
