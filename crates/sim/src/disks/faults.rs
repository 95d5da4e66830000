//! Crashes, partitions, clones and rollbacks.

use disk::{SimDisk, Survivors};
use raft::{Index, Term};
use replica::{AddressFacts, Behind, Status};

use super::oracle::{self, Proofs};
use super::{Cluster, id};
use crate::checker::Verdict;

/// A member whose disk was put back, until it has caught up.
pub(super) struct Rollback {
    pub(super) at: usize,
    /// Whether a report of a peer that knows has been delivered to it.
    pub(super) is_told: bool,
    /// The term and the last index on the disk that was put back.
    has: (Term, Index),
    /// Its true disk, until it has noticed.
    true_disk: Option<(SimDisk, Proofs)>,
    has_floor: bool,
}

#[derive(Clone, Copy)]
enum Fault {
    None,
    Crash,
    Cut,
    Isolate,
    Mend,
    Image,
    Rollback,
    Clone,
}

impl Cluster {
    /// Draws what happens before the next round.
    pub(super) fn strike(&mut self) {
        let len = self.members.len();
        for at in 0..len {
            let member = &self.members[at];
            if (member.process.is_none() || member.is_clone) && self.random.chance(250) {
                self.crash(at);
                self.start(at);
            }
        }
        let (at, peer) = (self.random.index(len), self.random.index(len));
        match self.random.weighted(&[
            (50, Fault::None),
            (4, Fault::Crash),
            (6, Fault::Cut),
            (4, Fault::Isolate),
            (8, Fault::Mend),
            (12, Fault::Image),
            (15, Fault::Rollback),
            (1, Fault::Clone),
        ]) {
            Fault::None => {}
            Fault::Crash => self.crash(at),
            Fault::Cut => self.cut(at, peer),
            Fault::Isolate => self.isolate(at),
            Fault::Mend => self.cuts.clear(),
            Fault::Image => self.take_image(at),
            Fault::Rollback => self.roll_back(at),
            Fault::Clone => self.replace_by_clone(at),
        }
        self.undo_unknown_rollback();
    }

    /// Ends all faults.
    pub(super) fn heal(&mut self) {
        self.cuts.clear();
        for at in 0..self.members.len() {
            if self.members[at].process.is_none() || self.members[at].is_clone {
                self.crash(at);
                self.start(at);
            }
        }
        self.undo_unknown_rollback();
    }

    fn crash(&mut self, at: usize) {
        if self.members[at].process.take().is_none() {
            return;
        }
        self.count("crash");
        (0..self.members.len()).for_each(|peer| self.disconnect(at, peer));
        let member = &mut self.members[at];
        member.disk.crash(self.random.pick(&Survivors::EACH).expect("there are four modes"));
        member.proofs = member.saved_proofs.clone();
    }

    fn cut(&mut self, a: usize, b: usize) {
        self.cuts.insert((a.min(b), a.max(b)));
        self.disconnect(a, b);
    }

    fn isolate(&mut self, at: usize) {
        self.count("member cut off");
        (0..self.members.len()).for_each(|peer| self.cut(at, peer));
    }

    fn take_image(&mut self, at: usize) {
        if self.rollback.as_ref().is_none_or(|rollback| rollback.at != at) {
            let member = &mut self.members[at];
            let image = member.disk.fork();
            image.crash(self.random.pick(&Survivors::EACH).expect("there are four modes"));
            member.image = Some((image, member.saved_proofs.clone()));
        }
    }

    /// Stops a member, and starts a process on a copy of its disk, elsewhere.
    fn replace_by_clone(&mut self, at: usize) {
        if !self.members[at].facts.was_called || self.rollback.is_some() {
            return;
        }
        self.count("clone");
        self.crash(at);
        let process = self.open(at, &self.members[at].disk.fork());
        let member = &mut self.members[at];
        // A cloned machine may keep its settings. The name of a pod has its namespace.
        let is_listed = !member.facts.is_pod && self.random.chance(500);
        member.facts = AddressFacts { is_called: false, is_listed, ..member.facts };
        (member.process, member.is_clone) = (Some(process), true);
    }

    // === Rollbacks ===

    fn roll_back(&mut self, at: usize) {
        let Some((image, proofs)) = self.members[at].image.take_if(|_| self.rollback.is_none())
        else {
            return;
        };
        let status = self.open(at, &image.fork()).status().core;
        self.crash(at);
        let member = &mut self.members[at];
        let true_disk = std::mem::replace(&mut member.disk, image);
        let true_disk = Some((true_disk, std::mem::replace(&mut member.saved_proofs, proofs)));
        let has = (status.term, status.last.index);
        self.rollback = Some(Rollback { at, is_told: false, has, true_disk, has_floor: false });
        self.start(at);
    }

    fn knows(&self, peer: usize, rollback: &Rollback) -> bool {
        let member = &self.members[peer];
        !member.is_clone
            && member.proofs.get(&id(rollback.at)).is_some_and(|proof| rollback.has < *proof)
    }

    /// Returns whether two members may connect without hiding a rollback.
    pub(super) fn may_meet(&self, a: usize, b: usize) -> bool {
        let Some(rollback) = self.rollback.as_ref().filter(|one| one.true_disk.is_some()) else {
            return true;
        };
        [(a, b), (b, a)]
            .into_iter()
            .all(|(at, peer)| at != rollback.at || self.knows(peer, rollback))
    }

    fn undo_unknown_rollback(&mut self) {
        let Some(rollback) = &self.rollback else { return };
        if rollback.true_disk.is_none()
            || (0..self.members.len()).any(|peer| self.knows(peer, rollback))
        {
            return;
        }
        let Some(Rollback { at, true_disk: Some(true_disk), .. }) = self.rollback.take() else {
            return;
        };
        self.crash(at);
        (self.members[at].disk, self.members[at].saved_proofs) = true_disk;
        self.start(at);
    }

    /// Follows the recovery of a member, and makes it hard.
    pub(super) fn follow_rollback(&mut self, at: usize, status: &Status) -> Verdict {
        let Some(rollback) = self.rollback.as_mut().filter(|rollback| rollback.at == at) else {
            return oracle::check_in_step(status);
        };
        match &status.behind {
            None if rollback.true_disk.is_some() && rollback.is_told => {
                return oracle::unnoticed(status);
            }
            None if rollback.true_disk.is_some() => {}
            None => {
                self.rollback = None;
                self.count("member caught up after a rollback");
            }
            Some(behind) => {
                let is_new = rollback.true_disk.take().is_some();
                let has_new_floor = *behind == Behind::CatchesUp
                    && !std::mem::replace(&mut rollback.has_floor, true);
                if is_new {
                    self.count("rollback noticed");
                }
                if (is_new || has_new_floor)
                    && self.rounds < super::ROUNDS_WITH_FAULTS
                    && self.random.chance(500)
                {
                    self.lose_newest_log(at);
                }
            }
        }
        Ok(())
    }

    /// Cuts off the member with the newest log, apart from `spared`, and connects all others.
    fn lose_newest_log(&mut self, spared: usize) {
        let last = |at: &usize| {
            let last = self.members[*at].process.as_ref().map(|process| process.status().core.last);
            last.map(|last| (last.term, last.index))
        };
        let newest = (0..self.members.len()).filter(|at| *at != spared).max_by_key(last);
        self.cuts.clear();
        self.isolate(newest.expect("there are other members"));
    }
}
