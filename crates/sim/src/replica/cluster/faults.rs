//! Injects the faults that the nemesis chooses.

use disk::Chances;
use replica::Event;

use super::Cluster;
use crate::checker::Verdict;
use crate::network::{Mode, Symmetry};
use crate::replica::event::SimEvent;
use crate::replica::member::Standing;
use crate::replica::options::Fault;
use crate::trace::What;

impl Cluster {
    pub(super) fn inject_fault(&mut self) -> Verdict {
        if self.rescue.is_some() {
            return Ok(());
        }
        let at = self.now + self.nemesis.next_fault(&self.options.nemesis);
        self.queue.push(at, SimEvent::Fault);
        let faults = &self.options.nemesis.weights;
        if faults.is_empty() {
            return Ok(());
        }
        let fault = self.nemesis.random.weighted(faults);
        let victim = self.nemesis.victim(&self.options.nemesis, self.leader(), self.members.len());
        match fault {
            Fault::Reset => self.reset_some(victim),
            Fault::Partition => self.part(),
            Fault::Clog => self.clog(),
            Fault::Crash => self.die(victim),
            Fault::EffectCrash => {
                let effects = u32::try_from(self.nemesis.random.below(30)).expect("a few");
                self.members[victim].doom = Some(effects);
            }
            Fault::CallCrash => {
                let calls = 1 + self.nemesis.random.below(40);
                let disk = &self.members[victim].disk;
                disk.cut_power_at(disk.calls() + calls);
            }
            Fault::Blackout => {
                for at in 0..self.members.len() {
                    if self.members[at].is_up() {
                        self.lose_power(at);
                    }
                }
            }
            Fault::Bounce => return self.bounce(),
            Fault::Users => return self.change_users(victim),
            Fault::Clone => return self.start_clone(victim),
            Fault::Rollback => return self.roll_back(victim),
            Fault::Divergence => return self.diverge(victim),
            Fault::Pause => self.pause(victim),
            Fault::Overtake => self.overtake(),
            Fault::Stall => self.stall(victim),
            Fault::Full => self.fill(victim),
            Fault::DiskError => self.break_disk(victim),
            Fault::Rot => self.rot(victim),
            Fault::Membership => {
                self.strike(fault);
                return self.change_members();
            }
            Fault::Transfer => {
                self.strike(fault);
                return self.transfer();
            }
            Fault::Nudge => {
                self.strike(fault);
                let gone = self.nemesis.random.chance(600);
                return self.give(victim, if gone { Event::LeaderGone } else { Event::Paused });
            }
            Fault::Loss | Fault::SnapshotFailure | Fault::Short | Fault::Slow | Fault::Skew => {
                unreachable!("{fault} is not injected here")
            }
        }
        self.strike(fault);
        Ok(())
    }

    // === The network ===

    fn reset_some(&mut self, victim: usize) {
        let id = self.members[victim].id;
        let other = self.nemesis.random.between(1, self.members.len() as u64);
        if other != id {
            self.reset((id, other));
            if self.nemesis.random.chance(500) {
                self.reset((other, id));
            }
        }
    }

    fn part(&mut self) {
        let mut ids = self.ids();
        self.nemesis.random.shuffle(&mut ids);
        let mode = self.nemesis.random.pick(&Mode::ALL).expect("there are six modes");
        let both = self.nemesis.random.chance(600);
        let symmetry = if both { Symmetry::Both } else { Symmetry::OneWay };
        let broken = self.wire.part(&ids, mode, symmetry, &mut self.nemesis.random);
        for (from, to) in &broken {
            // Some members learn of the partition soon, as if a connection timed out.
            if self.nemesis.random.chance(500) {
                let at = super::index_of(*from);
                let incarnation = self.members[at].incarnation;
                let heard = self.now + self.nemesis.random.below(10 * self.options.tick);
                self.queue.push(heard, SimEvent::Unreachable { at, incarnation, to: *to });
            }
        }
        self.nemesis.partings += 1;
        let parting = self.nemesis.partings;
        self.event(|_| What::Links { broken });
        let lasting = self.nemesis.lasting(&self.options.nemesis);
        self.queue.push(self.now + lasting, SimEvent::Heal { parting });
    }

    pub(super) fn on_heal(&mut self, parting: u64) {
        if self.rescue.is_none() && parting == self.nemesis.partings {
            self.wire.heal();
            self.reconnect();
            self.event(|_| What::Links { broken: Vec::new() });
        }
    }

    fn clog(&mut self) {
        let ids = self.ids();
        let pair = (self.nemesis.random.pick(&ids), self.nemesis.random.pick(&ids));
        if let (Some(from), Some(to)) = pair
            && from != to
        {
            let until = self.now + self.nemesis.lasting(&self.options.nemesis);
            self.wire.clog((from, to), until);
            self.note(|_| format!("m{from} → m{to} is clogged until {until}"));
        }
    }

    // === Processes ===

    /// Pauses the leader and cuts it off, until another member has led for so long that leases may
    /// have expired. When it continues, it finds its clients' requests before it learns of the
    /// other leader.
    fn overtake(&mut self) {
        let Some(leader) = self.leader().filter(|leader| self.is_running(*leader)) else { return };
        let parting = self.isolate(leader);
        let election = self.options.election_timeout_max();
        let leases = self.nemesis.random.below(2 * self.options.workload.ttl_max * 1_000_000);
        let ends = self.now + election + leases;
        self.pause_until(leader, ends);
        self.queue.push(ends + election / 2, SimEvent::Heal { parting });
    }

    /// Cuts a member off from all others. Returns the number of the partition.
    pub(super) fn isolate(&mut self, at: usize) -> u64 {
        let id = self.members[at].id;
        let mut ids = self.ids();
        ids.sort_by_key(|other| *other != id);
        let (mode, symmetry) = (Mode::Isolate, Symmetry::Both);
        let broken = self.wire.part(&ids, mode, symmetry, &mut self.nemesis.random);
        self.event(|_| What::Links { broken });
        self.nemesis.partings += 1;
        self.nemesis.partings
    }

    /// Restarts all members but the leader. They often campaign at once, like a server that knows
    /// no leader yet, while the leader is cut off and may still answer reads.
    fn bounce(&mut self) -> Verdict {
        self.strike(Fault::Bounce);
        let leader = self.leader();
        let is_hurried = self.nemesis.random.chance(500);
        if let Some(leader) = leader
            && is_hurried
        {
            let parting = self.isolate(leader);
            let ends = self.now + self.nemesis.lasting(&self.options.nemesis);
            self.queue.push(ends, SimEvent::Heal { parting });
        }
        let others: Vec<usize> = (0..self.members.len())
            .filter(|at| Some(*at) != leader && self.members[*at].is_up())
            .collect();
        for at in &others {
            self.die(*at);
            if self.members[*at].standing == Standing::Sound {
                self.start(*at)?;
            }
        }
        if is_hurried {
            others.into_iter().try_for_each(|at| self.give(at, Event::LeaderGone))?;
        }
        Ok(())
    }

    // === Disks ===

    fn stall(&mut self, at: usize) {
        let until = self.now + self.nemesis.lasting(&self.options.nemesis);
        let member = &mut self.members[at];
        member.stalled_until = member.stalled_until.max(until);
        let id = member.id;
        self.note(|_| format!("the disk of m{id} stalls until {until}"));
    }

    fn fill(&mut self, at: usize) {
        let disk = self.members[at].disk.clone();
        let used: usize =
            disk.paths().iter().filter_map(|path| disk.contents(path)).map(|file| file.len()).sum();
        let free = self.nemesis.random.weighted(&[(2, 0), (1, 1000), (1, 20_000)]);
        disk.set_capacity(Some(used as u64 + free));
        let id = self.members[at].id;
        self.note(|_| format!("the disk of m{id} has only {free} bytes left"));
        let lasting = 4 * self.nemesis.lasting(&self.options.nemesis);
        self.queue.push(self.now + lasting, SimEvent::Freed { at });
    }

    fn break_disk(&mut self, at: usize) {
        let chances = Chances { fail: 50_000, ..Chances::default() };
        let member = &mut self.members[at];
        member.disk.set_chances(chances);
        member.has_errors = true;
        let id = member.id;
        self.note(|_| format!("disk calls of m{id} fail"));
        let lasting = self.nemesis.lasting(&self.options.nemesis);
        self.queue.push(self.now + lasting, SimEvent::Mended { at });
    }

    /// Flips a bit in a member's files, if the others have a quorum without the member.
    fn rot(&mut self, at: usize) {
        let can_break = self.can_do_without(at);
        let member = &mut self.members[at];
        if member.standing != Standing::Sound || !can_break {
            return;
        }
        if let Some((path, bit)) = member.disk.rot() {
            member.is_rotten = true;
            let id = member.id;
            self.note(|_| format!("bit {bit} of {} of m{id} rots", path.display()));
        }
    }
}
