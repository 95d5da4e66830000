//! Start, pause and death of members.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Chances, Disk, SimDisk, Survivors};
use raft::{Index, RoleKind};
use replica::{AddressFacts, Replica, StorageFormat};

use super::Cluster;
use crate::checker::{Verdict, violation};
use crate::replica::DIR;
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::member::{Process, Running, Standing};
use crate::replica::probe::Probe;
use crate::trace::What;

impl Cluster {
    /// Creates an empty disk with the directory of a member.
    pub(super) fn new_disk(&self, seed: u64) -> SimDisk {
        let disk = SimDisk::new(seed);
        disk.create_dir(Path::new(DIR)).expect("an empty disk has space for a directory");
        disk.sync_dir(Path::new("/")).expect("there are no faults yet");
        disk.set_chances(self.usual_chances());
        disk.set_block_bytes(self.options.disk.block_bytes);
        disk
    }

    /// Returns the probabilities of disk faults at normal times.
    fn usual_chances(&self) -> Chances {
        let options = &self.options.disk;
        let stall_ticks_max = u64::from(self.options.member.core.election_ticks);
        Chances {
            short: options.short,
            stall: options.stall,
            stall_ticks_max,
            ..Chances::default()
        }
    }

    /// Starts a member from its disk, or creates it.
    pub(super) fn start(&mut self, at: usize) -> Verdict {
        let tick = self.options.tick;
        let member = &mut self.members[at];
        assert!(member.process.is_none(), "m{} is already running", member.id);
        member.incarnation += 1;
        member.doom = None;
        member.since = self.now;
        let seed = member.random.draw();
        let (disk, bootstrap) = (member.disk.clone(), member.bootstrap.clone());
        let dir = Path::new(DIR);
        let newest = newest_snapshot(&disk);
        let exists = Replica::exists(&disk, dir);
        let is_new = matches!(exists, Ok(false));
        let options = self.options.member.options(member.id, seed, tick, is_new);
        let replica = exists.and_then(|exists| {
            let disk = Arc::new(disk.clone());
            if exists {
                Replica::open(disk, options)
            } else {
                Replica::create(disk, options, bootstrap)
            }
        });
        let _ = disk.take_stalled_ticks();
        if disk.is_off() {
            let probe = if is_new { Probe::CrashInCreation } else { Probe::CrashInRecovery };
            self.probes.hit(probe);
            drop(replica);
            self.lose_power(at);
            return Ok(());
        }
        let may_be_damaged =
            self.limits.excuses(Limit::DamagedMemberStarts, self.members[at].is_rotten);
        match replica {
            Ok(replica) => {
                let is_unnamed = newest.is_some_and(|newest| replica.status().snapshot < newest);
                self.probes.hit_if(Probe::RestartBetweenSnapshotAndMark, is_unnamed);
                let is_switch = replica.status().storage_format == Some(StorageFormat::Segments)
                    && replica.published().view.segments().is_empty()
                    && replica.status().sizes.keys > 0;
                self.probes.hit_if(Probe::FormatSwitched, is_switch);
                self.begin_incarnation(at, replica)
            }
            Err(fault) => self.on_failed_start(at, &fault, may_be_damaged),
        }
    }

    fn begin_incarnation(&mut self, at: usize, mut replica: Replica) -> Verdict {
        replica.keep_changes(self.compacted_kept);
        let (id, incarnation) = (self.members[at].id, self.members[at].incarnation);
        let status = replica.status();
        let digest = replica.digest();
        let member = &mut self.members[at];
        let facts = AddressFacts {
            is_listed: true,
            was_called: member.was_called,
            ..AddressFacts::default()
        };
        member.process = Some(Process::new(replica, facts, member.saved_proofs.clone()));
        self.event(|_| What::Start { member: id });
        self.probes.hit_if(Probe::RestartFromSnapshot, status.snapshot.0 > 1);
        self.promises.started(id, &status)?;
        self.see_start(at, &status)?;
        if !self.is_astray(at) {
            self.ledger.reached(id, digest)?;
        }
        if status.core.membership.voters().eq([status.core.id]) {
            // The server lets a sole voter campaign at once.
            self.give(at, replica::Event::LeaderGone)?;
        }
        let tick = self.members[at].clock.next_tick(self.now);
        let first = 1 + self.members[at].random.below(tick);
        self.queue.push(self.now + first, SimEvent::Tick { at, incarnation });
        self.turn(at)
    }

    pub(super) fn on_restart(&mut self, at: usize, incarnation: u64) -> Verdict {
        let member = &self.members[at];
        let waits = member.incarnation == incarnation
            && !member.is_up()
            && member.standing == Standing::Sound;
        if waits && self.may_return(at) { self.start(at) } else { Ok(()) }
    }

    /// Schedules the restart of a member that is down.
    pub(super) fn restart_later(&mut self, at: usize) {
        let down = self.nemesis.lasting(&self.options.nemesis);
        let incarnation = self.members[at].incarnation;
        self.queue.push(self.now + down, SimEvent::Restart { at, incarnation });
    }

    // === Death ===

    /// Kills a member's process, or cuts its power, and schedules its restart.
    pub(super) fn die(&mut self, at: usize) {
        if !self.members[at].is_up() {
            return;
        }
        let power = self.options.disk.power;
        if self.members[at].random.chance(power) {
            return self.lose_power(at);
        }
        let member = &mut self.members[at];
        let write = member.process().write.take();
        self.probes.hit_if(Probe::CrashBesideWrite, write.is_some());
        // The kernel may have executed the write or not.
        if let Some(write) = write
            && self.members[at].random.chance(500)
        {
            drop(write.run());
        }
        self.end_process(at);
        self.members[at].disk.kill();
        self.restart_later(at);
    }

    /// Cuts the power of a member, and schedules its restart.
    pub(super) fn lose_power(&mut self, at: usize) {
        self.end_process(at);
        let member = &mut self.members[at];
        let survivors = member.random.pick(&Survivors::EACH).expect("there are four modes");
        member.disk.crash(survivors);
        let id = member.id;
        self.note(|_| format!("m{id} loses power; surviving data: {survivors:?}"));
        self.restart_later(at);
    }

    /// Ends a process, and all connections to and from it.
    pub(super) fn end_process(&mut self, at: usize) {
        let member = &mut self.members[at];
        member.doom = None;
        member.since = self.now;
        let id = member.id;
        if let Some(process) = member.process.take() {
            let leads = process.published.role == RoleKind::Leader;
            self.probes.hit_if(Probe::LeaderCrashed, leads);
            self.event(|_| What::Crash { member: id });
            self.break_off_incoming(at);
            self.lose_connections(at);
            drop(process);
            self.undo_rollback(at);
        }
        let all_down = self.members.iter().all(|member| !member.is_up());
        self.probes.hit_if(Probe::AllDown, all_down);
    }

    /// Checks that each checkpoint of a member with a sound disk could be loaded.
    pub(super) fn verify_files(&self, at: usize) -> Verdict {
        let (member, disk) = (&self.members[at], self.members[at].disk.fork());
        disk.kill();
        let report = replica::verify(Arc::new(disk), Path::new(DIR));
        match report.and_then(|it| it.snapshots.into_iter().try_for_each(|(_, it)| it.map(drop))) {
            Err(fault) if !member.may_lose() => {
                violation("fault", format!("the files of m{} have: {fault}", member.id))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Stops a member that can only be replaced.
    pub(super) fn give_up(&mut self, at: usize) {
        self.end_process(at);
        let member = &mut self.members[at];
        if member.standing == Standing::Sound {
            member.standing = Standing::Broken;
        }
        if let Some(rescue) = &mut self.rescue {
            rescue.healed.remove(&member.id);
        }
        self.note(|_| format!("m{} is given up", at + 1));
    }

    /// Ends a removed member for good.
    pub(super) fn retire(&mut self, at: usize) {
        self.end_process(at);
        self.members[at].disk.kill();
        self.members[at].standing = Standing::Removed;
        let id = self.members[at].id;
        self.note(|_| format!("m{id} was removed and stops"));
    }

    /// Tells the other members that their connections to a process broke.
    fn lose_connections(&mut self, at: usize) {
        let id = self.members[at].id;
        for other in 0..self.members.len() {
            if other == at {
                continue;
            }
            let peer = self.members[other].id;
            self.wire.reset((peer, id), self.now);
            self.wire.reset((id, peer), self.now);
            let Some(process) = &mut self.members[other].process else { continue };
            process.connected.remove(&id);
            let follows = process.published.leader == Some(raft::MemberId(id));
            let incarnation = self.members[other].incarnation;
            let heard = self.now + self.wire.delay();
            self.queue.push(heard, SimEvent::Unreachable { at: other, incarnation, to: id });
            if follows && self.wire.hears_of_death() {
                self.queue
                    .push(heard + 1, SimEvent::LeaderGone { at: other, incarnation, leader: id });
            }
        }
    }

    // === Pauses ===

    /// Pauses a member's process.
    pub(super) fn pause(&mut self, at: usize) {
        if self.is_running(at) {
            let lasting = self.nemesis.lasting(&self.options.nemesis);
            self.pause_until(at, self.now + lasting);
        }
    }

    /// Pauses the running process of a member until some time.
    pub(super) fn pause_until(&mut self, at: usize, until: u64) {
        self.members[at].process().running = Running::Paused;
        let (id, incarnation) = (self.members[at].id, self.members[at].incarnation);
        self.event(|_| What::Pause { member: id });
        self.queue.push(until, SimEvent::Resume { at, incarnation });
    }

    /// Continues a member's process.
    pub(super) fn on_resume(&mut self, at: usize, incarnation: u64) -> Verdict {
        if !self.is_current(at, incarnation) || !self.may_return(at) {
            return Ok(());
        }
        let process = self.members[at].process();
        if process.running == Running::Yes {
            return Ok(());
        }
        process.running = Running::Yes;
        let is_sync_due = std::mem::take(&mut process.is_sync_due);
        self.probes.hit(Probe::Paused);
        let id = self.members[at].id;
        self.event(|_| What::Resume { member: id });
        if is_sync_due { self.on_synced(at, incarnation) } else { self.turn(at) }
    }

    /// Ends the injected faults of a disk.
    pub(super) fn mend_disk(&mut self, at: usize) {
        let chances = self.usual_chances();
        self.members[at].disk.set_chances(chances);
    }
}

/// Returns the index of the newest snapshot file, whether the log names it or not.
fn newest_snapshot(disk: &SimDisk) -> Option<Index> {
    let index_of = |path: &PathBuf| {
        let digits = path.file_name()?.to_str()?.strip_prefix("checkpoint-")?;
        u64::from_str_radix(digits, 16).ok().map(Index)
    };
    disk.paths().iter().filter_map(index_of).max()
}
