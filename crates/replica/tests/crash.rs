//! Simulates a power failure at every single call to the disk, and again while the member recovers.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use disk::{SimDisk, Survivors};
use replica::{Bootstrap, Event, Finished, Job, Replica, Reply, Ticket};
use store::{Command, Put};

use crate::draw;
use crate::test_cluster::{CLUSTER_ID, DIR, Settings, TestCluster, empty_disk, founded};

/// Settings with small snapshots and segments, so that little work leads to every kind of disk
/// call.
pub(crate) fn settings() -> Settings {
    Settings {
        snapshot_log_bytes_min: 2000,
        segment_bytes: 16 << 10,
        catch_up_entries: 3,
        ..Settings::default()
    }
}

/// A single member that executes writes until the power fails.
pub(crate) struct Run {
    pub(crate) disk: SimDisk,
    pub(crate) replica: Replica,
    jobs: Vec<Job>,
    /// The last acknowledged value of each key.
    acknowledged: BTreeMap<String, u64>,
    /// The last value of each key that may have been written.
    attempted: BTreeMap<String, u64>,
    next_ticket: u64,
    /// Whether a fault is expected.
    pub(crate) may_fail: bool,
}

impl Run {
    pub(crate) fn new(disk: SimDisk, replica: Replica) -> Run {
        Run {
            disk,
            replica,
            jobs: Vec::new(),
            acknowledged: BTreeMap::new(),
            attempted: BTreeMap::new(),
            next_ticket: 1,
            may_fail: false,
        }
    }

    /// Restarts the member, which must still have all acknowledged values.
    pub(crate) fn followed_by(&self, replica: Replica) -> Run {
        let mut next = Run::new(self.disk.clone(), replica);
        next.acknowledged.clone_from(&self.acknowledged);
        next.attempted.clone_from(&self.attempted);
        next
    }

    /// Closes the member properly.
    pub(crate) fn close(self) {
        self.replica.close().expect("the member can be closed");
    }

    /// Runs the driver until nothing is due; `None` if the power or the disk failed.
    fn turn(&mut self, waiting: &mut BTreeMap<Ticket, (String, u64)>) -> Option<()> {
        loop {
            let output = self.check(|run| run.replica.flush())?;
            self.jobs.extend(output.jobs);
            for (ticket, reply) in output.replies {
                let written = waiting.remove(&ticket).expect("only writes are asked for");
                assert!(matches!(reply, Reply::Applied { .. }), "{}", draw::reply(&reply));
                self.acknowledged.insert(written.0, written.1);
            }
            if let Some(job) = self.jobs.pop() {
                let finished: Finished = job.run();
                self.replica.feed(Event::Finished(finished));
            } else if self.replica.needs_sync() {
                self.check(|run| run.replica.sync())?;
            } else {
                return Some(());
            }
        }
    }

    fn check<T>(&mut self, act: impl FnOnce(&mut Run) -> Result<T, replica::Fault>) -> Option<T> {
        match act(self) {
            Ok(done) => Some(done),
            Err(_) if self.disk.is_off() || self.may_fail => None,
            Err(fault) => panic!("{}", draw::fault(&fault)),
        }
    }

    /// Becomes leader and writes `writes` values, beginning with `first`; `None` if the power or
    /// the disk failed.
    pub(crate) fn work(&mut self, first: u64, writes: u64) -> Option<()> {
        let mut waiting = BTreeMap::new();
        self.replica.feed(Event::LeaderGone);
        self.turn(&mut waiting)?;
        // After a restart, it first waits for calls of peers.
        while self.replica.published().leader.is_none() {
            self.replica.feed(Event::Tick);
            self.turn(&mut waiting)?;
        }
        for number in first..first + writes {
            let (key, value) = (format!("key{}", number % 7), number);
            let ticket = Ticket(self.next_ticket);
            self.next_ticket += 1;
            waiting.insert(ticket, (key.clone(), value));
            self.attempted.insert(key.clone(), value);
            let put = Put {
                key: key.into(),
                value: format!("{value}{}", "x".repeat(300)).into(),
                ..Put::default()
            };
            self.replica.feed(Event::Propose { ticket, command: Command::Put(put) });
            self.turn(&mut waiting)?;
            if number % 8 == 7 {
                let revision = i64::try_from(number / 2).expect("numbers are small");
                let command = Command::Compact { revision };
                self.replica.feed(Event::Propose { ticket: Ticket(u64::MAX - number), command });
                waiting.insert(Ticket(u64::MAX - number), (String::new(), 0));
                self.turn(&mut waiting)?;
            }
            self.replica.feed(Event::Tick);
            self.turn(&mut waiting)?;
        }
        Some(())
    }

    /// Checks that each key has its acknowledged value, or a later one.
    pub(crate) fn check_contents(&self) {
        let published = self.replica.published();
        for (key, value) in &self.acknowledged {
            let Some(version) = published.view.get(key.as_bytes()) else {
                assert!(key.is_empty(), "{key} was acknowledged, but is missing");
                continue;
            };
            let text = String::from_utf8_lossy(version.load().expect("it can be read").value())
                .into_owned();
            let found: u64 = text.trim_end_matches('x').parse().expect("values are numbers");
            let last = self.attempted[key];
            let fits = *value <= found && found <= last;
            assert!(fits, "{key} is {found}: {value} was acknowledged, {last} was tried last");
        }
    }
}

pub(crate) fn open(disk: &SimDisk, start: u64) -> Result<Replica, replica::Fault> {
    Replica::open(Arc::new(disk.clone()), settings().options(1, start))
}

pub(crate) fn create(disk: &SimDisk, bootstrap: Bootstrap) -> Result<Replica, replica::Fault> {
    Replica::create(Arc::new(disk.clone()), settings().options(1, 1), bootstrap)
}

/// Opens a member while the power may fail again at the `nth` call, but not after that.
fn reopen(disk: &SimDisk, nth: Option<u64>, survivors: Survivors, start: u64) -> Replica {
    if let Some(nth) = nth {
        disk.cut_power_at(disk.calls() + nth);
        match open(disk, start) {
            Err(_) if disk.is_off() => {}
            Err(fault) => panic!("{}", draw::fault(&fault)),
            // It was open before that call.
            Ok(_) => {}
        }
        disk.crash(survivors);
    }
    open(disk, start + 1).unwrap_or_else(|fault| panic!("{}", draw::fault(&fault)))
}

#[test]
fn power_may_fail_at_every_call_of_a_members_creation() {
    for bootstrap in [founded(1), Bootstrap::Joining { cluster_id: CLUSTER_ID }] {
        let dry = empty_disk(1);
        let before = dry.calls();
        create(&dry, bootstrap.clone()).expect("it can be created");
        let calls = dry.calls() - before;
        for (nth, survivors) in
            (1..=calls).flat_map(|nth| Survivors::EACH.map(|survivors| (nth, survivors)))
        {
            let disk = empty_disk(nth);
            disk.cut_power_at(disk.calls() + nth);
            let created = create(&disk, bootstrap.clone());
            assert!(created.is_err(), "the power failed at call {nth} of {calls}");
            drop(created);
            disk.crash(survivors);
            let dir = Path::new(DIR);
            let replica = if Replica::exists(&disk, dir).expect("the directory can be read") {
                open(&disk, 2)
            } else {
                create(&disk, bootstrap.clone())
            };
            let replica =
                replica.unwrap_or_else(|fault| panic!("call {nth}: {}", draw::fault(&fault)));
            let whose = Replica::read_identity(&disk, dir).expect("it has an identity");
            assert_eq!((whose.cluster_id, whose.member_id), (CLUSTER_ID, 1));
            assert_eq!(replica.identity(), whose);
        }
    }
}

#[test]
fn interrupted_creation_may_be_followed_by_another_kind() {
    let dry = empty_disk(1);
    let before = dry.calls();
    create(&dry, founded(1)).expect("it can be created");
    for nth in 1..=dry.calls() - before {
        let disk = empty_disk(nth);
        disk.cut_power_at(disk.calls() + nth);
        drop(create(&disk, founded(1)));
        disk.crash(Survivors::All);
        if !Replica::exists(&disk, Path::new(DIR)).expect("the directory can be read") {
            let joining = create(&disk, Bootstrap::Joining { cluster_id: 7 });
            let joining = joining.unwrap_or_else(|fault| panic!("{}", draw::fault(&fault)));
            assert_eq!(joining.identity().cluster_id, 7);
        }
    }
}

#[test]
fn restored_member_that_never_ran_is_not_created_anew_without_its_checkpoint() {
    let disk = empty_disk(1);
    create(&disk, founded(1)).and_then(Replica::close).expect("it can be created");
    let checkpoint = Path::new(DIR).join("checkpoint-0000000000000001");
    disk::Disk::remove(&disk, &checkpoint).expect("it has this checkpoint");
    let fault = create(&disk, founded(1)).map(drop).expect_err("its data would be deleted");
    assert!(fault.to_string().contains("but no checkpoint"), "{fault}");
}

pub(crate) const WRITES: u64 = 64;

/// Runs until the power fails at the `nth` call, if it does, and returns the run.
fn work_until(nth: u64) -> Option<Run> {
    let disk = empty_disk(nth);
    let replica = create(&disk, founded(1)).expect("it can be created");
    disk.cut_power_at(disk.calls() + nth);
    let mut run = Run::new(disk, replica);
    match run.work(0, WRITES) {
        None => Some(run),
        Some(()) => None,
    }
}

#[test]
fn power_may_fail_at_every_call_of_a_members_life() {
    let mut calls = 0;
    for nth in 1.. {
        let Some(run) = work_until(nth) else { break };
        calls = nth;
        for survivors in Survivors::EACH {
            let disk = run.disk.fork();
            disk.crash(survivors);
            let replica = reopen(&disk, None, survivors, 2);
            let mut next = run.followed_by(replica);
            next.work(WRITES, 3).expect("the power stays on");
            next.check_contents();
        }
    }
    assert!(calls > 200, "only {calls} calls were made");
}

#[test]
fn power_may_fail_again_at_every_call_of_a_recovery() {
    let mut recoveries = 0;
    // Every seventh call, so that all kinds occur.
    for nth in (1..).step_by(7) {
        let Some(run) = work_until(nth) else { break };
        let survivors = Survivors::EACH[usize::try_from(nth % 4).expect("it is small")];
        let crashed = run.disk.fork();
        crashed.crash(survivors);
        let dry = crashed.fork();
        let before = dry.calls();
        drop(open(&dry, 2).expect("it can be opened"));
        for again in 1..=dry.calls() - before {
            let disk = crashed.fork();
            let replica = reopen(&disk, Some(again), Survivors::Any, 2);
            let mut next = run.followed_by(replica);
            next.work(WRITES, 1).expect("the power stays on");
            next.check_contents();
            recoveries += 1;
        }
    }
    assert!(recoveries > 500, "the power failed only {recoveries} times in a recovery");
}

/// Runs a cluster in which member 3 falls behind, receives a snapshot, and catches up.
fn fall_behind_and_return(nth: Option<u64>) -> (TestCluster, u64) {
    let mut cluster = TestCluster::new(settings());
    cluster.found(3);
    cluster.elect(1);
    cluster.isolate(3);
    for number in 0..40 {
        cluster.propose(1, put(number));
        cluster.stabilize();
    }
    cluster.heal();
    let disk = cluster.disk(3);
    let before = disk.calls();
    if let Some(nth) = nth {
        disk.cut_power_at(before + nth);
    }
    for number in 40..60 {
        cluster.propose(1, put(number));
        cluster.run(1);
    }
    (cluster, disk.calls() - before)
}

fn put(number: u64) -> Command {
    let value = format!("{number}{}", "x".repeat(100));
    Command::Put(Put {
        key: format!("key{}", number % 5).into(),
        value: value.into(),
        ..Put::default()
    })
}

#[test]
fn power_may_fail_at_every_call_of_a_follower_that_takes_over_a_snapshot() {
    let (cluster, calls) = fall_behind_and_return(None);
    assert!(cluster.status(3).core.base.index.0 > 20, "a snapshot was installed");
    for nth in 1..=calls {
        let survivors = Survivors::EACH[usize::try_from(nth % 4).expect("it is small")];
        let (mut cluster, _) = fall_behind_and_return(Some(nth));
        assert!(cluster.disk(3).is_off(), "the power failed at call {nth}");
        cluster.crash(3, survivors);
        cluster.take_lines();
        cluster.restart(3);
        assert!(cluster.up().contains(&3), "call {nth}: {:?}", cluster.take_lines());
        cluster.run(30);
        let digests: Vec<_> = (1..=3).map(|member| cluster.replica(member).digest()).collect();
        assert!(digests[0] == digests[2], "call {nth} {survivors:?}: {digests:?}");
    }
}
