//! Disks that are put back to an earlier state.
//!
//! Until the member has noticed, it meets only peers that can know. If all of them forget, or its
//! process ends, it gets its true disk again.

use disk::SimDisk;
use raft::{Index, MemberId, RoleKind, Term};
use replica::{Behind, Event, PeerMessage, Quarantine, Status};

use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::member::Standing;
use crate::replica::options::Fault;
use crate::replica::oracle::proofs::Proofs;
use crate::replica::probe::Probe;

/// A call within this time after the start must prevent a fork, in microseconds.
const CALL_IN_TIME: u64 = 500_000;

/// A member whose disk was put back, until it has caught up or was given up.
pub(super) struct Rollback {
    pub(super) at: usize,
    stage: Stage,
    /// The term and the last index on the disk that was put back.
    has: (Term, Index),
    is_sole_voter: bool,
    /// The number of the last message that was meant for its earlier process.
    last_message: u64,
    /// Whether it has got the report of a peer.
    is_told: bool,
    /// The peers that could not know at its start. They may report before they read old messages.
    unaware: Vec<usize>,
}

enum Stage {
    /// With its true disk.
    Unnoticed(SimDisk, Proofs),
    Silent,
    CatchingUp,
    /// With its revision, and whether its disk worked.
    Forked(u64, bool),
}

impl Cluster {
    /// Takes an image of a member's disk, or puts the last one back.
    pub(super) fn roll_back(&mut self, at: usize) -> Verdict {
        if !self.members[at].is_up() || self.is_astray(at) {
            return Ok(());
        }
        if self.limits.excuses(Limit::SeveralRollbacks, self.rollback.is_some()) {
            return Ok(());
        }
        let is_left = |id: &MemberId| self.members[index_of(id.0)].standing == Standing::Sound;
        if self.limits.excuses(Limit::BypassedVoter, self.witnesses.bypassed.iter().any(is_left)) {
            return Ok(());
        }
        // Some images are kept for long, so that the members change meanwhile.
        let image = self.members[at].image.as_ref().map(|(disk, it)| (disk.fork(), it.clone()));
        if image.is_none() || self.nemesis.random.chance(300) {
            let proofs = self.members[at].saved_proofs.clone();
            self.members[at].image = Some((self.copy_disk(at), proofs));
        }
        let Some((disk, proofs)) = image.filter(|_| self.members.len() > 1) else { return Ok(()) };
        self.die(at);
        let member = &mut self.members[at];
        let (id, disk) = (member.id, std::mem::replace(&mut member.disk, disk));
        let stage = Stage::Unnoticed(disk, std::mem::replace(&mut member.saved_proofs, proofs));
        let (has, last_message) = ((Term(u64::MAX), Index(u64::MAX)), self.messages);
        let (is_sole_voter, is_told, unaware) = (false, false, Vec::new());
        self.rollback =
            Some(Rollback { at, stage, has, is_sole_voter, last_message, is_told, unaware });
        self.promises.roll_back(id);
        self.note(|_| format!("the disk of m{id} is put back"));
        self.start(at)?;
        if !self.members[at].is_up() {
            self.undo_rollback(at);
        } else if self.may_fork(at) && self.nemesis.random.chance(400) {
            self.isolate_for(at, 4 * CALL_IN_TIME);
        }
        Ok(())
    }

    /// Checks a member that has just opened its disk.
    pub(super) fn see_start(&mut self, at: usize, status: &Status) -> Verdict {
        let Some(rollback) = self.rollback.as_mut().filter(|it| it.at == at) else { return Ok(()) };
        let published = &self.members[at].process().published;
        match rollback.stage {
            Stage::Unnoticed(..) => {
                rollback.has = (status.core.term, status.core.last.index);
                rollback.is_sole_voter = status.core.membership.voters().eq([status.core.id]);
                let knows = |peer| self.rollback.as_ref().is_some_and(|it| self.knows(peer, it));
                let unaware = (0..self.members.len()).filter(|peer| !knows(*peer)).collect();
                self.rollback.as_mut().expect("it was found").unaware = unaware;
            }
            Stage::Forked(_, is_saved) if published.quarantine.is_none() => {
                return self.lose_quarantine(at, is_saved);
            }
            Stage::Forked(_, is_saved) => rollback.stage = Stage::Forked(0, is_saved),
            Stage::Silent | Stage::CatchingUp => {}
        }
        Ok(())
    }

    /// Gives a member that is down its true disk again, unless it has noticed the rollback.
    pub(super) fn undo_rollback(&mut self, at: usize) {
        let is_unnoticed = |it: &Rollback| it.at == at && matches!(it.stage, Stage::Unnoticed(..));
        let is_hidden = self.rollback.as_ref().is_some_and(is_unnoticed);
        if !self.limits.excuses(Limit::RollbackHidden, is_hidden) {
            return;
        }
        if let Some(Rollback { stage: Stage::Unnoticed(disk, proofs), .. }) = self.rollback.take() {
            disk.set_capacity(None);
            (self.members[at].disk, self.members[at].saved_proofs) = (disk, proofs);
            self.mend_disk(at);
        }
    }

    fn knows(&self, peer: usize, rollback: &Rollback) -> bool {
        let (member, id) = (&self.members[peer], self.members[rollback.at].id);
        let process = member.process.as_ref();
        let proofs = process.map_or(&member.saved_proofs, |process| &process.proofs);
        // A damaged file of marks counts as none, and a peer calls only members that it knows.
        member.standing == Standing::Sound
            && !(member.is_rotten || member.has_errors)
            && process.is_none_or(|it| it.published.members.contains_key(&id))
            && !rollback.unaware.contains(&peer)
            && proofs.exceed(id, rollback.has)
    }

    /// Returns whether a connection could keep a member from noticing its rollback.
    pub(super) fn hides_rollback(&self, a: usize, b: usize) -> bool {
        let rollback = self.rollback.as_ref().filter(|it| matches!(it.stage, Stage::Unnoticed(..)));
        rollback.is_some_and(|it| {
            [(a, b), (b, a)].iter().any(|(at, peer)| *at == it.at && !self.knows(*peer, it))
        })
    }

    /// Returns whether a message is from or for a process that ended before a rollback.
    pub(super) fn predates_rollback(&self, ends: [usize; 2], number: u64) -> bool {
        self.rollback.as_ref().is_some_and(|it| ends.contains(&it.at) && number <= it.last_message)
    }

    /// Returns whether a member can commit, or has committed, without its cluster.
    pub(super) fn may_fork(&self, at: usize) -> bool {
        let is_apart = |it: &Rollback| matches!(it.stage, Stage::Unnoticed(..) | Stage::Forked(..));
        self.rollback.as_ref().is_some_and(|it| it.at == at && it.is_sole_voter && is_apart(it))
    }

    /// Records what the events that a member is about to handle tell it.
    pub(super) fn note_proofs(&mut self, at: usize, events: &[Event]) {
        for event in events {
            let Event::Peer { from: MemberId(from), message } = event else { continue };
            self.members[at].process().proofs.note(*from, message);
            if let Some(rollback) = self.rollback.as_mut().filter(|it| it.at == at) {
                rollback.is_told |= matches!(message, PeerMessage::Report(_));
            }
        }
    }

    /// Checks that a member with its true disk suspects nothing.
    pub(super) fn check_in_step(&mut self, at: usize, status: &Status) -> Verdict {
        let quarantine = self.members[at].process().published.quarantine;
        let suspects =
            status.behind.is_some() || matches!(quarantine, Some(Quarantine::Forked { .. }));
        if status.rival.is_some()
            || (suspects && self.rollback.as_ref().is_none_or(|it| it.at != at))
        {
            let (id, found) = (status.core.id, (&status.behind, quarantine, status.rival));
            return violation("rollbacks", format!("{id} reports {found:?}"));
        }
        let is_unknown = |it: &Rollback| {
            it.at == at
                && matches!(it.stage, Stage::Unnoticed(..))
                && !(0..self.members.len()).any(|peer| self.knows(peer, it))
        };
        if self
            .limits
            .excuses(Limit::RollbackUnknown, self.rollback.as_ref().is_some_and(is_unknown))
        {
            self.die(at);
            return self.start(at);
        }
        Ok(())
    }

    /// Follows the recovery of a member after each of its flushes, and makes it hard.
    pub(super) fn follow_rollback(&mut self, at: usize) -> Verdict {
        let Some(rollback) = self.rollback.as_mut().filter(|it| it.at == at) else { return Ok(()) };
        let member = &mut self.members[at];
        let (id, age) = (member.id, self.now - member.since);
        let replica = &member.process().replica;
        let (behind, published) = (replica.status().behind, replica.published());
        let (leads, revision) = (published.role == RoleKind::Leader, published.view.revision().0);
        let fail = |text: &str| violation("rollbacks", format!("m{id} {text}"));
        let was_unnoticed = matches!(rollback.stage, Stage::Unnoticed(..));
        let may_fork = self.limits.excuses(Limit::LateCall, rollback.is_sole_voter);
        rollback.stage = match (&rollback.stage, published.quarantine, behind) {
            (Stage::Forked(before, _), Some(_), _) if !leads && *before <= revision => {
                return Ok(());
            }
            (Stage::Forked(..), ..) => return fail("has forked, but leads or has lost its data"),
            (Stage::Unnoticed(..), Some(_), _) if may_fork => {
                self.probes.hit(Probe::Forked);
                Stage::Forked(revision, !member.may_lose_quarantine(&self.limits))
            }
            (_, Some(_), _) => return fail("stops, although it could catch up"),
            (Stage::Unnoticed(..), _, None) if rollback.is_told => {
                return fail("has not noticed a rollback that a peer knows");
            }
            (Stage::Unnoticed(..), _, None) if leads && age < CALL_IN_TIME => {
                return fail("leads before its peers could call");
            }
            (Stage::Unnoticed(..), _, None)
            | (Stage::Silent, _, Some(Behind::Awaits(_) | Behind::Alone))
            | (Stage::CatchingUp, _, Some(_)) => return Ok(()),
            (_, _, Some(Behind::Awaits(_) | Behind::Alone)) => Stage::Silent,
            (_, _, Some(_)) => Stage::CatchingUp,
            (Stage::Silent | Stage::CatchingUp, _, None) => {
                self.rollback = None;
                self.probes.hit(Probe::RollbackOver);
                return Ok(());
            }
        };
        if was_unnoticed {
            self.probes.hit_if(Probe::RollbackToSoleVoter, rollback.is_sole_voter);
            self.probes.hit(Probe::RollbackNoticed);
            self.strike(Fault::Rollback);
        }
        self.note(|_| format!("m{id} reaches the next stage of its rollback"));
        if !self.options.nemesis.weights.is_empty()
            && self.rescue.is_none()
            && self.nemesis.random.chance(500)
        {
            self.lose_newest_log(at);
        }
        Ok(())
    }

    /// Cuts off the member with the newest log, apart from `spared`.
    fn lose_newest_log(&mut self, spared: usize) {
        let last = |at: &usize| {
            let last = self.members[*at].process.as_ref().map(|it| it.replica.status().core.last);
            last.map(|last| (last.term, last.index))
        };
        if let Some(newest) = (0..self.members.len()).filter(|at| *at != spared).max_by_key(last) {
            self.isolate_for(newest, 2 * self.options.election_timeout_max());
        }
    }

    /// Returns whether no voter has the newest log.
    fn is_learner_ahead(&self) -> bool {
        let processes = self.members.iter().filter_map(|member| member.process.as_ref());
        let cores = processes.map(|process| process.replica.status().core);
        let newest = cores.map(|it| (it.last.term, it.last.index, it.membership.is_voter(it.id)));
        newest.max().is_some_and(|(.., is_voter)| !is_voter)
    }

    fn isolate_for(&mut self, at: usize, duration: u64) {
        let parting = self.isolate(at);
        self.queue.push(self.now + duration, SimEvent::Heal { parting });
    }

    /// In the recovery phase, gives up a member that can only be replaced.
    pub(super) fn settle_rollback(&mut self) {
        let Some(Rollback { at, stage, .. }) = &self.rollback else { return };
        let (at, member) = (*at, &self.members[*at]);
        let is_gone = |id: &MemberId| self.members[index_of(id.0)].standing != Standing::Sound;
        // Only a leader can tell a voter without data whom to call.
        let is_empty = |id: &MemberId| {
            let process = self.members[index_of(id.0)].process.as_ref();
            self.leader().is_none() && process.is_some_and(|it| it.published.members.is_empty())
        };
        let is_stuck = match member.process.as_ref().and_then(|it| it.replica.status().behind) {
            Some(Behind::Awaits(voters)) => voters.iter().any(|it| is_gone(it) || is_empty(it)),
            Some(Behind::Alone) => self.leader().is_none(),
            // It votes for no log below its floor, which may be that of a lost member or a learner.
            Some(Behind::CatchesUp) => {
                let has_lost = self.members.iter().any(|it| is_gone(&MemberId(it.id)));
                self.leader().is_none() && (has_lost || self.is_learner_ahead())
            }
            None => false,
        };
        if self.limits.excuses(Limit::RollbackWithoutVoters, is_stuck)
            || matches!(stage, Stage::Forked(..))
            || !self.healed().contains(&member.id)
        {
            self.give_up(at);
            self.rollback = None;
        }
    }
}
