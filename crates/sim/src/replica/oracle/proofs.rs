//! What peers have proved to a process about their disks, counted without the product's marks.

use std::collections::{BTreeMap, BTreeSet};

use raft::{AppendOutcome, Ballot, Body, Index, Message, Term};
use replica::PeerMessage;

/// The proofs of all peers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Proofs {
    /// The highest term and index that votes and acknowledgements have promised.
    promised: BTreeMap<u64, (Term, Index)>,
    /// The highest index that was reported as committed and stored.
    kept: BTreeMap<u64, Index>,
    /// The peers whose messages this process accepts.
    reported: BTreeSet<u64>,
}

impl Proofs {
    /// Records what a message proves about its sender's disk.
    pub(crate) fn note(&mut self, from: u64, message: &PeerMessage) {
        if let PeerMessage::Report(report) = message {
            self.reported.insert(from);
            let kept = self.kept.entry(from).or_default();
            *kept = report.kept.index.max(*kept);
        }
        let PeerMessage::Raft(Message { term, body, .. }) = message else { return };
        let index =
            if let Body::AppendResponse { outcome: AppendOutcome::Accepted { matched }, .. } = body
            {
                Some(*matched)
            } else {
                matches!(
                    body,
                    Body::VoteResponse { ballot: Ballot::Granted } | Body::AppendEntries { .. }
                )
                .then_some(Index::ZERO)
            };
        if let Some(index) = index.filter(|_| self.reported.contains(&from)) {
            let promised = self.promised.entry(from).or_default();
            *promised = (*term, index).max(*promised);
        }
    }

    /// Returns what outlasts the process.
    pub(crate) fn saved(&self) -> Proofs {
        Proofs { reported: BTreeSet::new(), ..self.clone() }
    }

    /// Returns whether a peer has had more than this term and last index.
    pub(crate) fn exceed(&self, peer: u64, has: (Term, Index)) -> bool {
        self.promised.get(&peer).is_some_and(|promised| has < *promised)
            || self.kept.get(&peer).is_some_and(|kept| has.1 < *kept)
    }
}
