//! Written accidents. Unlike a random sequence, each says exactly who must serve in the end.

use std::collections::BTreeSet;

use replica::{ForceFacts, Forcing};

use super::Probe;
use super::procedures::{InitialCluster, Intent};
use super::world::{SECOND, World};
use crate::checker::{Verdict, Violation};

type Story = fn(&mut World) -> Verdict;

/// Each accident with its weight and its word.
pub(super) const ALL: [(u32, (&str, Story)); 13] = [
    (8, ("snapshots-of-machines", snapshots_of_machines)),
    (4, ("sole-voter-put-back", sole_voter_put_back)),
    (2, ("restores", restores)),
    (1, ("founder-without-disk", founder_without_disk)),
    (1, ("late-mounts", late_mounts)),
    (1, ("leftover-flag", leftover_flag)),
    (1, ("power-returns", power_returns)),
    (1, ("late-member-of-lost-cluster", late_member_of_lost_cluster)),
    (1, ("empty-cluster-after-recovery", empty_cluster_after_recovery)),
    (1, ("first-disk-at-reused-address", first_disk_at_reused_address)),
    (1, ("stray-machine-reused", stray_machine_reused)),
    (1, ("new-addresses", new_addresses)),
    (1, ("resets", resets)),
];

/// Machines return to snapshots from different moments, and boot in any order.
fn snapshots_of_machines(world: &mut World) -> Verdict {
    let len = world.random.weighted(&[(2, 3), (1, 5)]);
    world.found(1, len)?;
    let all = Vec::from_iter(0..len);
    let mut images = Vec::new();
    for at in world.shuffled(len) {
        world.live(&all, 8)?;
        images.push((at, world.data(at).image()));
    }
    world.live(&all, 6)?;
    images.truncate(1 + world.random.index(2 * len));
    let mut order = Vec::from_iter(images.iter().map(|(at, _)| *at));
    if order.len() < len || world.random.chance(500) {
        order = world.shuffled(len);
    }
    world.network.cut_off.extend(0..len);
    for at in 0..len {
        // Some keep running, and are only cut off.
        if world.random.chance(700) { world.kill(at) } else { world.reset(at) }
    }
    images.into_iter().for_each(|(at, image)| world.replace_disk(at, image));
    world.pass(3 * SECOND)?;
    let before = world.last_key;
    let mut majority = BTreeSet::new();
    for (booted, &at) in order.iter().enumerate() {
        if majority.len() <= len / 2 {
            majority = world.having_keys_after(before);
        }
        world.network.cut_off.remove(&at);
        world.start(at)?;
        world.live(&order[..=booted], 10)?;
    }
    let serving = world.one_cluster()?;
    // A member that knows of its rollback waits for all voters.
    if world.running().any(|(_, it)| it.replica.status().behind.is_some()) {
        let has_fork =
            world.running().any(|(_, it)| !it.replica.status().other_histories.is_empty());
        return world.require("majority", has_fork, "a member waits without a reason");
    }
    let goes_on = majority.len() <= len / 2 || majority.is_subset(&serving);
    world.require("majority", goes_on && len / 2 < serving.len(), "it has stopped")?;
    let is_settled = (0..len).all(|at| serving.contains(&at) || world.is_stopped(at));
    world.probes.hit(if serving.len() < len {
        Probe::MinorityStopped
    } else {
        Probe::RollbackHealed
    });
    world.require("minority", is_settled, "it has not stopped")
}

/// A sole voter is put back while the others are down, and may restart before they return.
fn sole_voter_put_back(world: &mut World) -> Verdict {
    world.found(1, 1)?;
    let mut image = world.data(0).image();
    let has_voters = world.random.chance(300);
    let len = if has_voters { 3 } else { 2 };
    (1..len).try_for_each(|at| world.grow(at, has_voters))?;
    let all = Vec::from_iter(0..len);
    if !has_voters && world.random.chance(700) {
        world.live(&all, 10)?;
        image = world.data(0).image();
    }
    world.live(&all, 10)?;
    world.require_all(len)?;
    // The commit index is stored within two seconds of the last write.
    let chance = std::mem::take(&mut world.write_chance);
    world.pass(SECOND)?;
    world.write_chance = chance;
    for at in 1..len {
        world.machines[at].owed = world.process(at).map(|it| it.keys.clone()).unwrap_or_default();
        world.kill(at);
    }
    world.replace_disk(0, image);
    world.start(0)?;
    world.live(&[0], 40)?;
    (1..len).try_for_each(|at| world.start(at))?;
    let serving = world.one_cluster()?;
    if world.is_stopped(0) {
        world.probes.hit(Probe::SoleVoterStopped);
    }
    let is_right =
        if has_voters { serving.is_superset(&[1, 2].into()) } else { serving.is_empty() };
    world.require("sole voter", is_right, "the wrong members serve")
}

/// Members with one cluster ID are restored from different states, or a majority twice.
fn restores(world: &mut World) -> Verdict {
    world.last_key = 2;
    let is_repeated = world.random.chance(500);
    for at in 0..3 {
        world.restore_key(at, if at == 2 && !is_repeated { 2 } else { 1 })?;
    }
    if is_repeated {
        world.require_all(3)?;
        if world.random.chance(300) {
            // The third one still runs, and turns the others away.
            world.kill(1);
            for at in 0..2 {
                world.restore_key(at, 1)?;
                world.pass(3 * SECOND)?;
                world.kill(at);
            }
            world.stop(2)?;
            (0..2).try_for_each(|at| world.start(at))?;
            return world.require_all(2);
        }
        world.stop(2)?;
        world.kill(1);
        (0..2).try_for_each(|at| world.restore_key(at, 1))?;
        world.require_all(2)?;
        world.start(2)?;
    }
    world.live(&[0, 1, 2], 10)?;
    world.probes.hit(if is_repeated { Probe::RestoreRepeated } else { Probe::StatesKeptApart });
    world.require_all(2)?;
    world.require("minority", world.is_stopped(2), "it has not stopped")
}

/// The first member, whose flags name only itself, gets a new disk.
fn founder_without_disk(world: &mut World) -> Verdict {
    world.found(1, 1)?;
    (1..3).try_for_each(|at| world.grow(at, true))?;
    world.require_all(3)?;
    if world.random.chance(300) {
        // With the same flags it gets the same IDs, and takes a write before the others call.
        world.network.cut_off.insert(0);
        world.found(1, 1)?;
        world.network.cut_off.clear();
        let is_right = world.one_cluster()? == [1, 2].into() && world.is_stopped(0);
        return world.require("founder", is_right, "its writes cannot be saved");
    }
    // Without calls, it becomes a cluster with data of its own.
    let is_unrelated = world.random.chance(300);
    world.network.cut_off.extend(is_unrelated.then_some(0));
    world.found(2, 1)?;
    world.network.cut_off.clear();
    world.live(&[0, 1, 2], 10)?;
    world.probes.hit(if is_unrelated { Probe::StrangerIgnored } else { Probe::FounderClaimed });
    let is_right = world.serving()? == (usize::from(!is_unrelated)..3).collect();
    world.require("founder", is_right, "the wrong members serve")
}

/// Two of three machines boot before their disks are mounted, and found an empty cluster.
fn late_mounts(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    let chance = std::mem::take(&mut world.write_chance);
    (0..3).rev().try_for_each(|at| world.stop(at))?;
    let images = [0, 1].map(|at| world.data(at).image());
    (0..2).try_for_each(|at| world.begin(at, 1, 3))?;
    world.pass(10 * SECOND)?;
    let is_used = world.random.chance(500);
    if is_used {
        world.require_all(2)?;
    }
    world.start(2)?;
    world.pass(10 * SECOND)?;
    let is_right = world.is_stopped(2) == is_used && world.leader().is_ok() == is_used;
    world.require("mounts", is_right, "the wrong side has stopped")?;
    world.kill(1);
    for (at, image) in images.into_iter().enumerate() {
        world.replace_disk(at, image);
    }
    if world.random.chance(500) {
        world.stop(2)?;
    }
    world.write_chance = chance;
    if world.random.chance(500) {
        // Two of the three disks are a majority.
        world.start(0)?;
        world.start(2)?;
        let serving = world.one_cluster()?;
        world.require("majority", serving == [0, 2].into(), "two real disks do not serve")?;
    }
    (0..3).try_for_each(|at| world.start(at))?;
    world.require_all(3)
}

/// A survivor keeps `--force-new-cluster` while its cluster grows again.
fn leftover_flag(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    for is_repeated in [false, true] {
        (1..3).for_each(|at| world.kill(at));
        world.restart_forced(is_repeated)?;
        world.require_all(1)?;
        (1..3).try_for_each(|at| world.grow(at, true))?;
        world.require_all(3)?;
        let down = world.random.index(3);
        world.kill(down);
        world.restart_forced(true)?;
        world.start(down)?;
        world.require_all(3)?;
    }
    Ok(())
}

/// Two machines get their power back after the third was recovered. They reach each other sooner
/// than the recovered member, and clients are waiting to write.
fn power_returns(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    (0..3).for_each(|at| world.kill(at));
    world.pass(SECOND)?;
    let own = world.read(0)?;
    world.recover(0, own, Intent::Replace)?;
    world.start(0)?;
    world.require_all(1)?;

    world.network.slow.insert(0);
    (world.hurries_first_election, world.write_chance) = (true, 200);
    (1..3).try_for_each(|at| world.start(at))?;
    world.pass(3 * SECOND)?;
    world.write_chance = 0;
    world.require_all(1)?;
    world.require("superseded", world.is_stopped(1) && world.is_stopped(2), "it has not stopped")
}

/// One of the first members starts only after a recovery. Nothing connects its disk with that
/// recovery, until it meets a disk that the survivor has known.
fn late_member_of_lost_cluster(world: &mut World) -> Verdict {
    (0..2).try_for_each(|at| world.begin(at, 1, 3))?;
    world.require_all(2)?;
    (0..2).for_each(|at| world.kill(at));
    world.pass(SECOND)?;
    let own = world.read(0)?;
    world.recover(0, own, Intent::Replace)?;
    world.start(0)?;
    world.require_all(1)?;

    world.begin(2, 1, 3)?;
    world.pass(5 * SECOND)?;
    world.start(1)?;
    world.require_all(1)?;
    world.require("superseded", world.is_stopped(1) && world.is_stopped(2), "it has not stopped")
}

/// Machines form an empty cluster after a recovery, and take writes. They restart beside a disk of
/// the lost cluster, and so learn of the recovery. Their writes came after it, so they continue.
fn empty_cluster_after_recovery(world: &mut World) -> Verdict {
    world.found(1, 5)?;
    (0..5).for_each(|at| world.kill(at));
    world.pass(SECOND)?;
    let own = world.read(4)?;
    world.recover(4, own, Intent::Replace)?;

    (0..3).try_for_each(|at| world.begin(at, 1, 5))?;
    world.require_all(3)?;
    (0..3).for_each(|at| world.kill(at));
    (0..5).rev().try_for_each(|at| world.start(at))?;
    let is_right = world.serving()? == [0, 1, 2, 4].into() && world.is_stopped(3);
    world.require("spared", is_right, "the wrong members serve")
}

/// A single member moves, and its cluster grows onto its first machine. That machine then gets its
/// old disk back, and serves alone under an ID that the others do not expect there.
fn first_disk_at_reused_address(world: &mut World) -> Verdict {
    world.found(1, 1)?;
    let image = world.data(0).image();
    world.stop(0)?;
    world.change_addresses(&[0], &[3, 1, 2, 0, 4])?;
    world.start(3)?;
    world.serving()?;
    (0..3).try_for_each(|at| world.grow(at, true))?;
    world.require_all(4)?;

    world.replace_disk(0, image);
    world.start(0)?;
    let serving = world.serving()?;
    world.require("majority", serving.len() == 4, "a cluster has stopped")?;
    world.check_split_brains(&serving)
}

/// A member of an earlier history calls the cluster, and its machine is then used for a cluster of
/// its own. The first cluster still calls that address, but no member list connects the two.
fn stray_machine_reused(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    world.grow(3, true)?;
    world.require_all(4)?;
    (0..4).for_each(|at| world.kill(at));
    world.found(1, 3)?;
    world.start(3)?;
    world.require_all(3)?;

    world.last_key += 1;
    let unrelated = InitialCluster { addresses: &[3], token: 2 };
    world.restore(3, &unrelated, 2, &[world.last_key])?;
    let serving = world.serving()?;
    world.require("majority", serving.len() == 4, "a cluster has stopped")?;
    world.check_split_brains(&serving)?;
    let is_reported = world.running().any(|(_, it)| it.replica.status().has_split_brain);
    world.require("alert", !is_reported, "unrelated clusters report a split brain")
}

/// All members move to other machines, also to those of each other.
fn new_addresses(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    world.live(&[0, 1, 2], 10)?;
    (0..3).try_for_each(|at| world.stop(at))?;
    let places = world.shuffled(5);
    world.change_addresses(&[0, 1, 2], &places)?;
    for _ in 0..2 {
        places[..3].iter().try_for_each(|at| world.start(*at))?;
        world.live(&places[..3], 10)?;
        let serving = world.one_cluster()?;
        let has_file =
            |at: &usize| world.data(*at).disk.contents("/member/moves".as_ref()).is_some();
        world.require(
            "addresses",
            serving.len() == 3 && !serving.iter().any(has_file),
            "the move has not ended",
        )?;
        serving.into_iter().for_each(|at| world.kill(at));
    }
    world.probes.hit(Probe::AddressesChanged);
    Ok(())
}

/// Connections are reset again and again, and then the leader dies.
fn resets(world: &mut World) -> Verdict {
    world.found(1, 3)?;
    let term = |world: &World| world.running().map(|(_, it)| it.published().term).max();
    let before = term(world);
    for _ in 0..20 {
        (world.random.index(3)..3).for_each(|at| world.reset(at));
        let pause = world.random.between(SECOND * 3 / 4, 2 * SECOND);
        world.pass(pause)?;
    }
    world.require("resets", term(world) == before, "there was an election")?;
    world.kill(world.leader()?);
    world.pass(SECOND * 3 / 4)?;
    world.require("resets", before < term(world), "the followers wait for their timeout")
}

impl World {
    fn is_stopped(&self, at: usize) -> bool {
        self.process(at).is_some_and(|it| it.published().quarantine.is_some())
    }

    fn leader(&self) -> Result<usize, Violation> {
        let leader = self.running().find(|(_, it)| it.leads()).map(|(at, _)| at);
        self.require("majority", leader.is_some(), "nobody leads").map(|()| leader.unwrap_or(0))
    }

    /// Requires that exactly the first machines serve.
    fn require_all(&mut self, len: usize) -> Verdict {
        let serving = self.one_cluster()?;
        self.require("majority", serving.into_iter().eq(0..len), "the wrong members serve")
    }

    /// Lets up to so many seconds pass, with restarts and resets of these machines.
    fn live(&mut self, machines: &[usize], seconds_max: u64) -> Verdict {
        let end = self.now + self.random.below(seconds_max * SECOND);
        while self.now < end {
            let at = machines[self.random.index(machines.len())];
            match self.random.below(12) {
                0 => self.kill(at),
                1 => self.stop(at)?,
                2 => self.reset(at),
                _ => {}
            }
            let pause = self.random.between(1, 3 * SECOND).min(end - self.now);
            self.pass(pause)?;
            self.start(at)?;
        }
        Ok(())
    }

    /// Founds a cluster on the first machines, and offers it a write.
    fn found(&mut self, token: u64, len: usize) -> Verdict {
        (0..len).try_for_each(|at| self.begin(at, token, len))?;
        self.serving().map(drop)
    }

    /// Starts one of the first members of a cluster on an empty disk.
    fn begin(&mut self, at: usize, token: u64, len: usize) -> Verdict {
        self.bootstrap(at, &InitialCluster { addresses: &Vec::from_iter(0..len), token })
    }

    /// Restores one of three members from a state with this key. The cluster ID is always the same.
    fn restore_key(&mut self, at: usize, key: u64) -> Verdict {
        self.restore(at, &InitialCluster { addresses: &[0, 1, 2], token: 1 }, 1, &[key])
    }

    fn grow(&mut self, at: usize, becomes_voter: bool) -> Verdict {
        self.add(self.leader()?, at, becomes_voter)
    }

    /// Restarts the first machine with `--force-new-cluster`.
    fn restart_forced(&mut self, is_repeated: bool) -> Verdict {
        self.kill(0);
        let own = self.read(0)?;
        let facts = ForceFacts { is_repeated, ..self.force_facts(0, &own) };
        match facts.decide() {
            Forcing::Needless | Forcing::Ignored => self.probes.hit(Probe::FlagIgnored),
            Forcing::Delayed | Forcing::Forced => self.recover(0, own, Intent::Replace)?,
        }
        self.start(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::Record;

    /// Plays a story with a few fixed timings. `cargo xtask sim stories` draws many more.
    fn play(story: Story) {
        for seed in 0..4 {
            assert_eq!(story(&mut World::new(seed, Record::Counts)), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn majority_goes_on_after_machines_return_to_snapshots() {
        play(snapshots_of_machines);
    }

    #[test]
    fn sole_voter_that_was_put_back_stops() {
        play(sole_voter_put_back);
    }

    #[test]
    fn member_of_another_restore_stops() {
        play(restores);
    }

    #[test]
    fn founder_without_its_disk_does_not_replace_its_cluster() {
        play(founder_without_disk);
    }

    #[test]
    fn empty_cluster_gives_way_to_late_mounts() {
        play(late_mounts);
    }

    #[test]
    fn leftover_force_flag_is_ignored() {
        play(leftover_flag);
    }

    #[test]
    fn old_members_take_no_write_before_they_reach_their_successor() {
        play(power_returns);
    }

    #[test]
    fn late_member_stops_once_it_meets_a_disk_of_the_lost_cluster() {
        play(late_member_of_lost_cluster);
    }

    #[test]
    fn cluster_with_writes_since_a_recovery_continues_when_it_learns_of_it() {
        play(empty_cluster_after_recovery);
    }

    #[test]
    fn old_disk_that_serves_at_another_members_address_reports_the_split_brain() {
        play(first_disk_at_reused_address);
    }

    #[test]
    fn unrelated_cluster_at_a_former_callers_address_is_no_split_brain() {
        play(stray_machine_reused);
    }

    #[test]
    fn cluster_survives_new_addresses() {
        play(new_addresses);
    }

    #[test]
    fn resets_cause_no_election() {
        play(resets);
    }
}
