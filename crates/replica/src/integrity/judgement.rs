//! Decides from all evidence whether a member may serve, vote and lead.
//!
//! Members with different histories exchange only reports, so neither overwrites the other. Each
//! then judges only itself. A minority stops once it sees the majority serve, and the word of a
//! minority stops no majority. There are two exceptions: a sole voter stops at any proof of its
//! rollback, and a member that learns of its rollback before it has forked waits.

use std::collections::BTreeMap;

use mvcc::Revision;
use raft::quorum::VoteResult;
use raft::{EntryId, Index, MemberId, Membership, Term};

use crate::comparison::Verdict;
use crate::history::{Fork, Span};
use crate::quarantine::Quarantine;
use crate::rollback::{Finding, Service, Stage, Testimony};

/// All that a member knows about itself.
pub(super) struct Evidence<'a> {
    pub(super) id: MemberId,
    pub(super) membership: &'a Membership,
    /// The last entry of its log.
    pub(super) last: EntryId,
    /// The stamp of that entry's leader.
    pub(super) last_stamp: Option<u64>,
    pub(super) quarantine: Option<Quarantine>,
    pub(super) stage: Stage,
    pub(super) service: Service,
    /// Whether a leader has ever committed an entry of its log.
    pub(super) has_committed: bool,
    /// See [`crate::AddressFacts::may_campaign`].
    pub(super) is_at_its_address: bool,
    /// Whether it is a sole voter that has only just started.
    pub(super) awaits_calls: bool,
    /// The revision with which a sole voter has started.
    pub(super) start_revision: Option<Revision>,
    /// The cluster that has called this lone founder as its member.
    pub(super) claim: Option<u64>,
    pub(super) contents: Contents,
    /// Whether other data than the majority's is a reason to stop.
    pub(super) enforces_checks: bool,
    pub(super) peers: &'a BTreeMap<MemberId, Witness>,
}

/// What clients have stored at a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Contents {
    /// Certainly nothing.
    Nothing,
    /// Leases or users, but no key.
    NoKeys,
    /// No key so far, but not all entries are applied.
    Unknown,
    /// They have written keys.
    Keys,
}

/// What a peer has said last.
#[derive(Debug, Default)]
pub(super) struct Witness {
    /// Whether its release sends a [`Testimony`]; `None` until it has connected.
    pub(super) testifies: Option<bool>,
    pub(super) testimony: Option<Testimony>,
    /// The tick at which that arrived.
    pub(super) heard_at: u64,
    /// Whether that came on the present connection.
    pub(super) is_current: bool,
    pub(super) fork: Option<Fork>,
    /// Whether this member has first met it with another disk.
    pub(super) has_other_disk: bool,
    /// The tick at which it said that it knows this member with another disk.
    pub(super) disowned_at: Option<u64>,
}

/// Evidence that counts only at the moment at which it arrives.
#[derive(Clone, Copy, Debug)]
pub(super) enum News {
    Nothing,
    /// A peer has reported, and this is what its marks show.
    Report(MemberId, Finding),
    /// A peer's message contradicts a committed entry, or this member's leader.
    Contradiction(MemberId),
    /// This member lacks an entry that it has accepted in this term.
    Forgotten,
    /// The worse verdict of the two kinds of checks with its entry, and the last full check if
    /// that found this member equal.
    Checked {
        verdict: Verdict,
        at: Index,
        equal_at: Option<Index>,
    },
}

/// What a member may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Judgement {
    /// Why it must not serve.
    pub(super) quarantine: Option<Quarantine>,
    /// For which logs it may vote.
    pub(super) stage: Stage,
    pub(super) may_lead: bool,
    /// Whether it runs under an ID whose data was lost, and must end.
    pub(super) is_disowned: bool,
    /// The peer that has just shown a second cluster, of which neither gives way.
    pub(super) rival: Option<MemberId>,
}

/// What news show.
enum Proof {
    Nothing,
    Rollback,
    Stop(Quarantine),
    Rival(MemberId),
    Equal,
}

pub(super) fn judge(evidence: &Evidence<'_>, news: News) -> Judgement {
    let Evidence { mut quarantine, mut stage, .. } = *evidence;
    let mut rival = None;
    match evidence.proof(news) {
        Proof::Rollback if stage == Stage::InStep => stage = Stage::Silent,
        Proof::Rollback | Proof::Nothing => {}
        Proof::Stop(cause) => quarantine = Some(cause),
        Proof::Rival(peer) => rival = Some(peer),
        Proof::Equal => quarantine = None,
    }
    let mut is_disowned = false;
    if let Some((&peer, witness)) = evidence.disowner() {
        let has_own_keys = evidence.contents == Contents::Keys
            && evidence.has_committed
            && (evidence.is_sole_voter() || witness.fork.is_some());
        // A member with writes of its own keeps running, so that they can be saved.
        if quarantine.is_some_and(Quarantine::is_final) {
            is_disowned = evidence.contents == Contents::Nothing;
        } else if has_own_keys {
            let shared = witness.fork.and_then(|fork| fork.shared);
            quarantine = Some(Quarantine::Forked { peer, shared });
        } else {
            is_disowned = true;
        }
    }
    if is_disowned && evidence.last.term <= Term(1) {
        // The promises that it seems to have forgotten are those of the other disk.
        stage = Stage::InStep;
    }
    let has_its_entries = match stage {
        Stage::InStep => true,
        Stage::Silent => false,
        Stage::Floor(floor) => evidence.last.is_up_to_date_with(floor.last),
    };
    let is_stopped = quarantine.is_some_and(|it| it.is_final() || evidence.enforces_checks);
    let is_held = is_stopped || is_disowned || evidence.awaits_calls;
    let may_lead = has_its_entries && evidence.is_at_its_address && !is_held;
    Judgement { quarantine, stage, may_lead, is_disowned, rival }
}

impl Evidence<'_> {
    fn proof(&self, news: News) -> Proof {
        if self.quarantine.is_some_and(Quarantine::is_final) {
            return if self.is_confirmed_by_majority(news) { Proof::Equal } else { Proof::Nothing };
        }
        if let Some(cluster_id) = self.claim
            && self.is_unused()
        {
            return Proof::Stop(Quarantine::Claimed { cluster_id });
        }
        match news {
            News::Nothing => Proof::Nothing,
            News::Forgotten => Proof::Rollback,
            News::Report(peer, finding) => self.proof_of_report(peer, finding),
            // Its next report says more.
            News::Contradiction(peer) if self.testimony(peer).is_some() => Proof::Rival(peer),
            News::Contradiction(peer) => self.proof_of_marks(peer, Finding::Conflict),
            News::Checked { verdict, at, equal_at } => match (self.quarantine, verdict) {
                (None, Verdict::Diverged) if self.enforces_checks => {
                    Proof::Stop(Quarantine::Diverged { at })
                }
                (Some(Quarantine::Diverged { at }), Verdict::Equal) if Some(at) < equal_at => {
                    Proof::Equal
                }
                _ => Proof::Nothing,
            },
        }
    }

    fn testimony(&self, peer: MemberId) -> Option<&Testimony> {
        self.peers.get(&peer)?.testimony.as_ref()
    }

    fn proof_of_report(&self, peer: MemberId, finding: Finding) -> Proof {
        let Some(told) = self.testimony(peer) else { return self.proof_of_marks(peer, finding) };
        if told.service == Service::Stopped {
            return Proof::Nothing;
        }
        let Some(Fork { shared }) = self.peers[&peer].fork else {
            // If a majority has gone on without some entries, this peer does not have them either.
            let counts = finding == Finding::Behind || self.is_sole_voter();
            return if counts { self.proof_of_marks(peer, finding) } else { Proof::Nothing };
        };
        let stop = Proof::Stop(Quarantine::Forked { peer, shared });
        if self.is_sole_voter() {
            return stop;
        }
        // A sole voter stops itself.
        if told.service != Service::Serving || told.voters.len() < 2 {
            return Proof::Nothing;
        }
        // So do members that have come up on empty disks.
        let is_empty = self.peers[&peer].has_other_disk && told.revision == Revision::FIRST;
        if is_empty && !self.has_no_keys() {
            return Proof::Nothing;
        }
        if self.lacks_quorum_without(|other| other.fork.is_some()) {
            return stop;
        }
        // Both sides can have a majority only if the members have changed since the fork.
        let theirs = told.voters.iter().filter(|voter| !self.is_on_this_side(**voter)).count();
        match finding {
            _ if theirs <= told.voters.len() / 2 => Proof::Nothing,
            Finding::Behind | Finding::Forked | Finding::ForkedAtStart => stop,
            Finding::Consistent | Finding::Conflict if self.service == Service::Serving => {
                Proof::Rival(peer)
            }
            Finding::Consistent | Finding::Conflict => Proof::Nothing,
        }
    }

    /// Judges by positions in the log alone, which is all that releases before 0.4.0 tell.
    fn proof_of_marks(&self, peer: MemberId, finding: Finding) -> Proof {
        match finding {
            Finding::Consistent => Proof::Nothing,
            Finding::Behind => Proof::Rollback,
            Finding::ForkedAtStart => {
                Proof::Stop(Quarantine::Forked { peer, shared: self.start_revision })
            }
            Finding::Conflict if self.stage == Stage::InStep => Proof::Rival(peer),
            Finding::Forked | Finding::Conflict => {
                Proof::Stop(Quarantine::Forked { peer, shared: None })
            }
        }
    }

    /// Returns a peer that knows this member with another disk, and is to be believed. It is not if
    /// a majority was created again with data, and the peer is what is left of its predecessor.
    fn disowner(&self) -> Option<(&MemberId, &Witness)> {
        let is_in_a_majority = self.has_committed && !self.is_sole_voter();
        let is_believed = |peer: &Witness| {
            let serves = peer.testimony.as_ref().is_some_and(|it| it.service == Service::Serving);
            let has_keys = peer
                .testimony
                .as_ref()
                .is_some_and(|it| it.service != Service::Stopped && Revision::FIRST < it.revision);
            !is_in_a_majority
                || (has_keys && self.has_no_keys())
                || peer.testifies == Some(false)
                || (serves && peer.fork.is_none())
                || self.lacks_quorum_without(|other| other.disowned_at.is_some())
        };
        self.peers.iter().find(|(_, peer)| peer.disowned_at.is_some() && is_believed(peer))
    }

    fn has_no_keys(&self) -> bool {
        matches!(self.contents, Contents::Nothing | Contents::NoKeys)
    }

    /// Returns whether a majority serves that has committed this member's whole log. The other
    /// history was then on disks that are gone, as after a late mount.
    fn is_confirmed_by_majority(&self, news: News) -> bool {
        let News::Report(peer, Finding::Consistent) = news else { return false };
        let Some(told) = self.testimony(peer) else { return false };
        let has_last = |span: &Span| {
            span.term == self.last.term
                && span.stamp.is_some()
                && span.stamp == self.last_stamp
                && self.last.index <= span.last.min(told.committed)
        };
        told.service == Service::Serving
            && self.peers[&peer].fork.is_none()
            && self.membership.voters().count() > 1
            && told.spans.iter().any(has_last)
    }

    fn is_unused(&self) -> bool {
        self.contents == Contents::Nothing && self.membership.members().len() == 1
    }

    fn is_sole_voter(&self) -> bool {
        // While a member catches up, it passes through old configurations.
        self.stage == Stage::InStep && self.membership.voters().eq([self.id])
    }

    fn is_on_this_side(&self, member: MemberId) -> bool {
        member == self.id
            || (self.testimony(member).is_some() && self.peers[&member].fork.is_none())
    }

    fn lacks_quorum_without(&self, is_missing: impl Fn(&Witness) -> bool) -> bool {
        let vote = |voter| Some(!self.peers.get(&voter).is_some_and(&is_missing));
        self.membership.quorum().vote_result(vote) == VoteResult::Lost
    }
}
