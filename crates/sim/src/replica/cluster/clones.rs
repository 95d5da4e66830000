//! A process on a copy of a member's disk, beside the original. No call of a peer reaches it.

use std::sync::Arc;

use disk::{Chances, SimDisk, Survivors};
use raft::MemberId;
use replica::{AddressFacts, Event, Replica, Reply, Ticket};
use store::Command;

use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::options::Fault;
use crate::replica::probe::Probe;

/// How long a clone runs, and how long a peer may take to answer it, in microseconds.
const LIFETIME: u64 = 3_000_000;
const ANSWER_MAX: u64 = 500_000;

/// A running clone.
pub(super) struct Cloned {
    id: u64,
    replica: Replica,
    facts: AddressFacts,
    /// When its first call is answered, if a peer runs.
    answered_from: u64,
    ends: u64,
}

impl Cluster {
    /// Copies a member's disk while it runs, as a snapshot of a volume does.
    pub(super) fn copy_disk(&mut self, at: usize) -> SimDisk {
        let copy = self.members[at].disk.fork();
        copy.crash(self.nemesis.random.pick(&Survivors::EACH).expect("there are four modes"));
        copy.set_chances(Chances::default());
        copy.set_capacity(None);
        copy.cut_power_at(u64::MAX);
        copy
    }

    pub(super) fn start_clone(&mut self, at: usize) -> Verdict {
        let member = &self.members[at];
        if self.clone.is_some() || !member.is_up() || member.may_lose() || self.is_astray(at) {
            return Ok(());
        }
        let (id, was_called, disk) = (member.id, member.was_called, self.copy_disk(at));
        let random = &mut self.nemesis.random;
        let options = self.options.member.options(id, random.draw(), self.options.tick, false);
        let replica = match Replica::open(Arc::new(disk), options) {
            Ok(replica) => replica,
            Err(fault) => return violation("clones", format!("a copy of m{id} has: {fault}")),
        };
        // A cloned machine may keep its settings. The name of a pod has its namespace.
        let is_pod = random.chance(300);
        let is_listed = !is_pod && random.chance(500);
        if self.limits.excuses(Limit::CloneOfUncalled, is_listed && !was_called) {
            return Ok(());
        }
        let is_alone = replica.published().members.keys().eq([&id]);
        let facts =
            AddressFacts { was_called, is_listed, is_pod, is_alone, ..AddressFacts::default() };
        let (answered_from, ends) = (self.now + random.below(ANSWER_MAX), self.now + LIFETIME);
        self.clone = Some(Cloned { id, replica, facts, answered_from, ends });
        self.strike(Fault::Clone);
        self.note(|_| format!("a clone of m{id} starts with {facts:?}"));
        self.on_clone_tick()
    }

    /// Lets the clone call its peers, and a client write to it.
    pub(super) fn on_clone_tick(&mut self) -> Verdict {
        let Some(mut clone) = self.clone.take() else { return Ok(()) };
        let (id, _replayed) = (clone.id, clone.turn());
        let published = clone.replica.published();
        let members = published.membership.members();
        let others = members.iter().filter(|it| it.0 != id);
        let answers = others.clone().any(|it| self.is_running(index_of(it.0)));
        let facts = &mut clone.facts;
        // As in the server, a process that has once counted as the member stays so.
        facts.is_alone |= published.members.keys().eq([&id]);
        facts.is_answered = answers && clone.answered_from <= self.now;
        facts.was_answered |= facts.is_answered;
        if facts.is_member() && others.count() > 0 {
            return violation("clones", format!("a clone of m{id} takes part"));
        }
        clone.replica.set_campaigning(facts.may_campaign());
        let write = Event::Propose { ticket: Ticket(self.now), command: Command::Nothing };
        [Event::Tick, Event::LeaderGone, write].into_iter().for_each(|it| clone.replica.feed(it));
        match (clone.turn(), self.limits.excuses(Limit::CloneAlone, !answers)) {
            (true, false) => {
                return violation("clones", format!("a clone of m{id} writes, and a peer answers"));
            }
            (true, true) => {}
            (false, _) if self.now < clone.ends => {
                self.clone = Some(clone);
                self.queue.push(self.now + self.options.tick, SimEvent::CloneTick);
            }
            (false, _) => {
                let is_sole = published.membership.voters().eq([MemberId(id)]);
                self.probes.hit_if(Probe::CloneStopped, is_sole && answers && !clone.facts.is_pod);
            }
        }
        Ok(())
    }
}

impl Cloned {
    /// Does all that is due. Returns whether a write was acknowledged.
    fn turn(&mut self) -> bool {
        let (replica, mut has_written) = (&mut self.replica, false);
        loop {
            let output = replica.flush().expect("the clone's disk has no faults");
            has_written |= output.replies.iter().any(|(_, it)| matches!(it, Reply::Applied { .. }));
            let is_idle = output.jobs.is_empty() && !replica.needs_sync();
            output.jobs.into_iter().for_each(|job| replica.feed(Event::Finished(job.run())));
            if is_idle {
                return has_written;
            }
            replica.sync().expect("the clone's disk has no faults");
        }
    }
}
