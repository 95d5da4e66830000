//! Notices that this member's disk was put back to an earlier state, and decides when it is safe to
//! take part again.
//!
//! Each member keeps a [`Mark`] of each peer: how far that peer has said its disk is. It sends the
//! mark back in a [`Report`]. A member that has less than a mark has forgotten votes or entries.
//!
//! ```text
//!           less than a mark          reports of all voters         log has the floor
//!  in step ─────────────────► silent ──────────────────────► floor ──────────────────► in step
//! ```
//!
//! - After a start, a member ignores a peer's Raft messages until it has that peer's report.
//! - **Silent**, it neither sends nor accepts Raft messages. Each vote that it has forgotten went
//!   to a member with at least that term, and each entry came from a member with at least that log.
//! - So the highest term and the newest log of all reports are a **floor**. The member gives no
//!   vote up to that term. It votes only for logs that reach the floor, and campaigns only with
//!   one.
//!
//! A **sole voter** needs no peer to commit, and its old disk may know no peer. So after a start it
//! waits a moment for calls, and tells a peer nothing about its log before it has that peer's
//! report. If the report comes too late, the member has **forked**: see the module `quarantine`.
//!
//! Nobody can notice a rollback if the member meets only peers that have not seen its later state.

mod files;
mod finding;

use std::collections::{BTreeMap, BTreeSet};

use raft::{AppendOutcome, Ballot, Body, EntryId, Index, MemberId, Message, Term};

pub(crate) use self::files::{Files, Stored};
pub use self::files::{SaveHistory, SaveMarks};
pub(crate) use self::finding::{Finding, Own};
use crate::history::Span;

/// How far a member's disk has been, by its own word. A sound disk never has less.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The latest term in which it has campaigned, led, voted or accepted entries.
    pub term: Term,
    /// The last entry that it has accepted in that term. A later leader may replace it.
    pub accepted: Index,
    /// The last committed entry that it has stored.
    pub kept: EntryId,
}

/// What a member tells a peer about both of them, regularly.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The sender's term.
    pub term: Term,
    /// The last entry of the sender's log, stored or not.
    pub last: EntryId,
    /// The last committed entry that the sender has stored.
    pub kept: EntryId,
    /// The voters in the sender's configuration. If they are two, also those with which one could
    /// have committed without the other: learners, and a voter whose removal may have been undone.
    pub voters: Vec<MemberId>,
    /// Whether the sender's disk was put back, and it has not caught up yet.
    pub is_behind: bool,
    /// The sender's mark of the receiver.
    pub mark: Mark,
    /// Its history; `None` if one of the two has a release before 0.4.0.
    pub testimony: Option<Testimony>,
}

/// What a member tells about its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Testimony {
    /// The terms of its log, the oldest first. Only the last one if the receiver has that too.
    pub spans: Vec<Span>,
    /// Its commit index.
    pub committed: Index,
    /// Its term.
    pub term: Term,
    /// Its revision.
    pub revision: mvcc::Revision,
    /// The voters in its configuration.
    pub voters: Vec<MemberId>,
    /// What it does.
    pub service: Service,
    /// The memory that its store cannot evict, in bytes. A member that it feeds needs as much.
    pub pinned_bytes: u64,
}

/// Whether a member's history goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// It has no leader that has committed an entry.
    Waiting,
    /// It has one.
    Serving,
    /// It has stopped for good.
    Stopped,
}

/// What a member that was put back may have promised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Floor {
    pub(crate) term: Term,
    pub(crate) last: EntryId,
}

/// How far this member is in recovering from a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    InStep,
    Silent,
    Floor(Floor),
}

/// What a member knows about its own and its peers' disks.
#[derive(Debug)]
pub(crate) struct Rollback {
    pub(crate) stage: Stage,
    marks: BTreeMap<MemberId, Mark>,
    /// Whether the marks have changed since they were last taken.
    is_unsaved: bool,
    /// The peers that send reports, each with its last one since this member started.
    reports: BTreeMap<MemberId, Option<Report>>,
    /// All peers that have connected. One that sends no reports may do so after an upgrade.
    connected: BTreeSet<MemberId>,
    /// The peers that have reported since this member started, or cannot.
    heard: BTreeSet<MemberId>,
}

impl Mark {
    /// Returns whether a disk with this term and last entry has less than the mark.
    pub(crate) fn exceeds(self, term: Term, last: EntryId) -> bool {
        (term, last.index) < (self.term, self.accepted) || !last.is_up_to_date_with(self.kept)
    }
}

impl Rollback {
    pub(crate) fn new(Stored { marks, is_behind }: Stored) -> Rollback {
        let stage = if is_behind { Stage::Silent } else { Stage::InStep };
        Rollback {
            stage,
            marks,
            is_unsaved: false,
            reports: BTreeMap::new(),
            connected: BTreeSet::new(),
            heard: BTreeSet::new(),
        }
    }

    /// Records whether a peer that has connected sends reports.
    pub(crate) fn on_connected(&mut self, peer: MemberId, sends_reports: bool) {
        self.connected.insert(peer);
        if !sends_reports {
            self.reports.remove(&peer);
            self.heard.insert(peer);
        } else if let Some(report) = self.reports.entry(peer).or_default() {
            // It may have been put back once more.
            report.is_behind = false;
        }
    }

    /// Records a report. Returns whether it is the first since the peer has fallen behind.
    pub(crate) fn on_report(&mut self, peer: MemberId, report: Report) -> bool {
        self.heard.insert(peer);
        let mark = self.marks.entry(peer).or_default();
        if !mark.kept.is_up_to_date_with(report.kept) {
            mark.kept = report.kept;
            self.is_unsaved = true;
        }
        let is_behind = report.is_behind;
        let before = self.reports.insert(peer, Some(report)).flatten();
        is_behind && !before.is_some_and(|before| before.is_behind)
    }

    /// Drops the report of a peer whose log says nothing about this member's history.
    pub(crate) fn exclude(&mut self, peer: MemberId) {
        self.reports.insert(peer, None);
    }

    /// Returns whether the core may see a peer's message, and notes what it says about its disk.
    pub(crate) fn admit(&mut self, message: &Message) -> bool {
        if let Some(None) = self.reports.get(&message.from) {
            return false;
        }
        if self.connected.contains(&message.from) {
            self.note(message);
        }
        match (self.stage, &message.body) {
            (Stage::Silent, _) => false,
            (Stage::Floor(floor), Body::PreVote { last } | Body::RequestVote { last, .. }) => {
                last.is_up_to_date_with(floor.last)
            }
            (Stage::InStep | Stage::Floor(_), _) => true,
        }
    }

    fn note(&mut self, message: &Message) {
        let accepted = match message.body {
            Body::AppendResponse { outcome: AppendOutcome::Accepted { matched }, .. } => matched,
            Body::VoteResponse { ballot: Ballot::Granted }
            | Body::RequestVote { .. }
            | Body::AppendEntries { .. } => Index::ZERO,
            // These may be sent before their term is stored.
            Body::PreVote { .. }
            | Body::PreVoteResponse { .. }
            | Body::VoteResponse { .. }
            | Body::AppendResponse { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. }
            | Body::ReadIndexResponse { .. } => return,
        };
        let mark = self.marks.entry(message.from).or_default();
        if (mark.term, mark.accepted) < (message.term, accepted) {
            (mark.term, mark.accepted) = (message.term, accepted);
            self.is_unsaved = true;
        }
    }

    /// Returns whether this member refuses an entry that it has accepted in the same term. Its log
    /// may be long enough for the mark, and end with entries that were replaced.
    pub(crate) fn contradicts_mark(&self, sent: &Message) -> bool {
        let Body::AppendResponse { outcome: AppendOutcome::Rejected { prev, .. }, .. } = sent.body
        else {
            return false;
        };
        let Some(Some(Report { mark, .. })) = self.reports.get(&sent.to) else { return false };
        mark.term == sent.term && prev <= mark.accepted
    }

    /// Returns the voters whose reports are missing for a floor. `own` is this member's report.
    pub(crate) fn awaited(&self, id: MemberId, own: &Report) -> BTreeSet<MemberId> {
        let has_reported = |voter: &MemberId| matches!(self.reports.get(voter), Some(Some(_)));
        let voters = self.newest(own).voters.iter().copied();
        voters.filter(|voter| *voter != id && !has_reported(voter)).collect()
    }

    /// Returns the floor, once all voters have reported. A sole voter has none: nobody else need
    /// have what it has committed.
    pub(crate) fn floor(&self, id: MemberId, own: &Report) -> Option<Floor> {
        if self.is_alone(id, own) {
            return None;
        }
        let term =
            self.reports.values().flatten().map(|report| report.term).fold(own.term, Term::max);
        let floor = Floor { term, last: self.newest(own).last };
        self.awaited(id, own).is_empty().then_some(floor)
    }

    /// Returns the report with the newest log.
    fn newest<'r>(&'r self, own: &'r Report) -> &'r Report {
        self.reports.values().flatten().fold(own, |newest, report| {
            if newest.last.is_up_to_date_with(report.last) { newest } else { report }
        })
    }

    /// Returns whether a peer has reported since this member started, or cannot.
    pub(crate) fn has_heard(&self, peer: MemberId) -> bool {
        self.heard.contains(&peer)
    }

    /// Returns whether the newest log has no other voter, who could send what this member lacks.
    pub(crate) fn is_alone(&self, id: MemberId, own: &Report) -> bool {
        self.newest(own).voters.iter().all(|voter| *voter == id)
    }

    /// Returns the peers that take reports.
    pub(crate) fn peers(&self) -> Vec<MemberId> {
        self.reports.keys().copied().collect()
    }

    /// Returns the mark of a peer.
    pub(crate) fn mark(&self, peer: MemberId) -> Mark {
        self.marks.get(&peer).copied().unwrap_or_default()
    }

    /// Forgets members that were removed.
    pub(crate) fn forget(&mut self, removed: &BTreeSet<u64>) {
        self.marks.retain(|peer, _| !removed.contains(&peer.0));
        self.connected.retain(|peer| !removed.contains(&peer.0));
        self.reports.retain(|peer, _| !removed.contains(&peer.0));
    }

    /// Returns all marks if they have changed since the last call.
    pub(crate) fn take_unsaved(&mut self) -> Option<BTreeMap<MemberId, Mark>> {
        std::mem::take(&mut self.is_unsaved).then(|| self.marks.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_that_sends_no_reports_has_a_mark_too() {
        let (mut rollback, peer) = (Rollback::new(Stored::default()), MemberId(2));
        rollback.on_connected(peer, false);
        let body = Body::VoteResponse { ballot: Ballot::Granted };
        assert!(rollback.admit(&Message { from: peer, to: MemberId(1), term: Term(5), body }));
        assert!(rollback.mark(peer).exceeds(Term(4), EntryId::ZERO));
    }
}
