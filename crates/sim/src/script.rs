//! Runs scripts: text files with commands that control a [`TestCluster`], and the recorded output
//! of each (goldenscript's format).
//!
//! ```text
//! # A leader that is cut off cannot commit.
//!
//! cluster voters=3 leader=1
//! isolate 1
//! propose 1 a=1
//! ---
//! m1 appends 2@1 a=1
//! m1@1 ⇥ m2 Append prev=1@1 [2@1] commit=1 round=1
//! m1@1 ⇥ m3 Append prev=1@1 [2@1] commit=1 round=1
//! ```
//!
//! # Commands
//!
//! ```text
//! given 1 term=3 vote=2 commit=1 log="1 1 3"  before `cluster`: the content of the member's disk
//! cluster voters=3 learners=1 leader=1 …      starts the members and elects a leader; see below
//! add 4                                       starts a member that is in no configuration yet
//! tick 1 3 │ tick all 3 │ run 3               ticks; `run` delivers all messages after each tick
//! timeout 1                                   ticks the member until it campaigns
//! campaign 1 │ forget-leader 1 │ paused 1 │ unreachable 1 2         gives the member that input
//! propose 1 a=1 b=2 │ propose 1 bytes=100     proposes commands, or one of that size
//! read 1 r1 │ transfer 1 2 │ snapshot 1       sends the member that request
//! change 1 add-learner=4 promote=4 …          also `add-voter`, `demote`, `remove`
//! deliver │ drop │ duplicate │ delay │ hold   does that to messages in flight; see below
//! stabilize                                   delivers until no such message is in flight
//! let-go │ reverse                            puts held messages in flight; reverses the order
//! partition "1 2" "3 4 5" │ isolate 1 │ block 1 2 │ heal            breaks links, or repairs them
//! crash 1 │ restart 1                         kills a process, or starts it from durable data
//! hold-disk 1 │ release-disk 1 [writes]       queues writes, or finishes all or some of them
//! hold-service 1 │ release-service 1          delays committed entries, or applies them
//! hold-images 1 │ release-images 1 │ fail-images 1                  the same for snapshot requests
//! raw Append from=1 to=2 term=1 …             puts a message in flight that no member has sent
//! status │ log │ applied │ progress │ durable shows the named members, or all
//! in-flight                                   shows the messages in flight
//! ```
//!
//! Commands about messages apply to all messages in flight. `2` or `to=2` selects those to a
//! member, `from=1` those from a member, `Append` those of a kind, and `count=1` the first ones.
//! `cluster` accepts settings by name, with hyphens: `election-ticks=20`. `lease-drift=2` turns
//! leader leases on, and `unchecked=yes` turns the checks off.

mod args;
mod look;
mod raw;
mod suite;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use goldenscript::{Command, Context as Position, Runner};
use raft::membership::Change;
use raft::{Config, DurableState, Index, Input, MemberId, ReadConfirmation, Term};

use self::args::Args;
pub use self::suite::Suite;
use crate::test_cluster::TestCluster;
use crate::trace::Trace;

/// Runs the script at `path` and compares its output with the recorded one. If the environment
/// variable `UPDATE_GOLDENFILES` is 1, records the output instead.
///
/// # Errors
///
/// If the script cannot be read or run, a check fails, or the output differs.
pub fn run(path: &Path) -> Result<()> {
    let name = path.display();
    let recorded = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let printed = play(&recorded).with_context(|| format!("cannot run {name}"))?.0;
    if printed == recorded {
        return Ok(());
    }
    if std::env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1") {
        return std::fs::write(path, printed).with_context(|| format!("cannot write {name}"));
    }
    let (mut old, mut new) = (recorded.lines(), printed.lines());
    for line in 1.. {
        let (old, new) = (old.next(), new.next());
        if old != new || old.is_none() {
            let [old, new] = [old, new].map(|line| line.unwrap_or("(the end)"));
            bail!("the output of {name} differs from line {line} on:\n  was {old}\n  now {new}");
        }
    }
    unreachable!("the loop ends at the end of the longer text");
}

/// Runs the script at `path` and returns the recorded events. The first line of the script is the
/// title.
///
/// # Errors
///
/// If the script cannot be read or run, or a check fails.
pub fn trace(path: &Path) -> Result<Trace> {
    let name = path.display();
    let script = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let mut trace = play(&script).with_context(|| format!("cannot run {name}"))?.1;
    let title = script.lines().next().unwrap_or_default();
    trace.title = title.trim_start_matches(['#', ' ']).to_owned();
    Ok(trace)
}

/// Runs a script, and returns it with its output and the recorded events. Returns a panic as an
/// error, so that other scripts still run.
fn play(script: &str) -> Result<(String, Trace)> {
    let mut runner = ScriptRunner::default();
    let run = AssertUnwindSafe(|| goldenscript::generate(&mut runner, script));
    let printed = match catch_unwind(run) {
        Ok(printed) => printed?,
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            bail!("it panics: {}", text.unwrap_or_default());
        }
    };
    let trace = runner.cluster.map(TestCluster::into_trace).unwrap_or_default();
    Ok((printed, trace))
}

/// State of a running script.
#[derive(Default)]
struct ScriptRunner {
    given: BTreeMap<u64, Given>,
    cluster: Option<TestCluster>,
}

/// Content of a member's disk before its first start.
#[derive(Default)]
struct Given {
    term: u64,
    vote: Option<MemberId>,
    commit: u64,
    log: Vec<u64>,
}

impl Runner for ScriptRunner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Position) -> Result<String, Box<dyn Error>> {
        let mut args = Args::new(command);
        let output = self.command(&command.name, &mut args)?;
        args.finish()?;
        Ok(output)
    }
}

impl ScriptRunner {
    fn command(&mut self, name: &str, args: &mut Args) -> Result<String> {
        match name {
            "given" => {
                self.given(args)?;
                return Ok(String::new());
            }
            "cluster" => {
                self.cluster(args)?;
                return Ok(String::new());
            }
            _ => {}
        }
        let cluster = self.cluster.as_mut().ok_or_else(|| anyhow!("there is no cluster yet"))?;
        if let Some(output) = look::look(cluster, name, args)? {
            return Ok(output);
        }
        let done = drive(cluster, name, args)?
            || request(cluster, name, args)?
            || handle_messages(cluster, name, args)?
            || break_things(cluster, name, args)?;
        if !done {
            bail!("there is no command {name}");
        }
        Ok(cluster.take_lines().join("\n"))
    }

    fn given(&mut self, args: &mut Args) -> Result<()> {
        let member = args.member()?;
        let given = Given {
            term: args.key_or("term", 0)?,
            vote: args.key("vote")?.map(MemberId),
            commit: args.key_or("commit", 0)?,
            log: args.numbers("log")?,
        };
        self.given.insert(member, given);
        Ok(())
    }

    fn cluster(&mut self, args: &mut Args) -> Result<()> {
        if self.cluster.is_some() {
            bail!("a script has one cluster");
        }
        let settings = Settings::parse(args)?;
        let mut builder = TestCluster::builder(args.key_or("voters", 0)?)
            .learners(args.key_or("learners", 0)?)
            .configure(move |config| settings.apply(config));
        for (member, given) in std::mem::take(&mut self.given) {
            builder = builder.log(member, given.term, &given.log);
            let hard_state = |durable: &mut DurableState| {
                durable.hard_state.term = Term(given.term);
                durable.hard_state.vote = given.vote;
                durable.hard_state.commit = Index(given.commit);
            };
            builder = builder.adjust(member, hard_state);
        }
        if args.key::<String>("unchecked")?.is_some() {
            builder = builder.unchecked();
        }
        let mut cluster = builder.build();
        if let Some(leader) = args.key("leader")? {
            cluster.elect(leader);
        }
        cluster.take_lines();
        self.cluster = Some(cluster);
        Ok(())
    }
}

/// Settings in a script, by name.
struct Settings(Vec<(&'static str, u64)>);

impl Settings {
    const NAMES: [&str; 11] = [
        "election-ticks",
        "heartbeat-ticks",
        "append-entries-max",
        "append-bytes-max",
        "inflight-messages-max",
        "inflight-bytes-max",
        "uncommitted-bytes-max",
        "catch-up-entries",
        "catch-up-bytes",
        "snapshot-ticks",
        "lease-drift",
    ];

    fn parse(args: &mut Args) -> Result<Settings> {
        // The snapshots and logs of scripts are small, so by default no entries before the snapshot
        // are kept.
        let mut settings = vec![("catch-up-entries", 0)];
        for name in Settings::NAMES {
            if let Some(value) = args.key(name)? {
                settings.push((name, value));
            }
        }
        Ok(Settings(settings))
    }

    fn apply(&self, config: &mut Config) {
        let ticks = |value| u32::try_from(value).expect("scripts use small numbers");
        let size = |value| usize::try_from(value).expect("scripts use small numbers");
        for (name, value) in &self.0 {
            let value = *value;
            match *name {
                "election-ticks" => config.election_ticks = ticks(value),
                "heartbeat-ticks" => config.heartbeat_ticks = ticks(value),
                "append-entries-max" => config.append_entries_max = size(value),
                "append-bytes-max" => config.append_bytes_max = size(value),
                "inflight-messages-max" => config.inflight_messages_max = size(value),
                "inflight-bytes-max" => config.inflight_bytes_max = size(value),
                "uncommitted-bytes-max" => config.uncommitted_bytes_max = size(value),
                "catch-up-entries" => config.catch_up_entries = value,
                "catch-up-bytes" => config.catch_up_bytes = size(value),
                "snapshot-ticks" => config.snapshot_ticks = ticks(value),
                "lease-drift" => {
                    let drift_ticks = ticks(value);
                    config.read_confirmation = ReadConfirmation::LeaderLease { drift_ticks };
                }
                name => unreachable!("{name} is not in the list of names"),
            }
        }
    }
}

/// Commands that advance time or give a member an input.
fn drive(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "tick" if args.word("all") => cluster.tick_all(args.number_or(1)?),
        "tick" => {
            let member = args.member()?;
            for _ in 0..args.number_or(1)? {
                cluster.tick(member);
            }
        }
        "run" => cluster.run(args.number_or(1)?),
        "timeout" => {
            let member = args.member()?;
            let ticks = cluster.tick_until_campaign(member);
            cluster.say(format!("(m{member} waited for {ticks} ticks)"));
        }
        "campaign" => cluster.campaign(args.member()?),
        "forget-leader" => cluster.input(args.member()?, Input::ForgetLeader),
        "paused" => cluster.input(args.member()?, Input::Paused),
        "unreachable" => {
            let member = args.member()?;
            cluster.input(member, Input::Unreachable(MemberId(args.member()?)));
        }
        "snapshot" => cluster.snapshot(args.member()?),
        _ => return Ok(false),
    }
    Ok(true)
}

/// Commands that a member answers immediately, possibly with a refusal.
fn request(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    let refusal: Option<String> = match name {
        "propose" => {
            let member = args.member()?;
            let mut refusal = None;
            for command in args.commands()? {
                refusal = refusal.or(cluster.propose(member, &command).err());
            }
            refusal.map(|error| error.to_string())
        }
        "read" => {
            let member = args.member()?;
            let read = args.read()?;
            cluster.read(member, read).err().map(|error| error.to_string())
        }
        "transfer" => {
            let member = args.member()?;
            let to = args.optional_member()?;
            cluster.transfer(member, to).err().map(|error| error.to_string())
        }
        "change" => {
            let member = args.member()?;
            let changes: Vec<Change> = args.changes()?;
            cluster.change(member, &changes).err().map(|error| error.to_string())
        }
        _ => return Ok(false),
    };
    if let Some(refusal) = refusal {
        cluster.say(format!("error: {refusal}"));
    }
    Ok(true)
}

/// Commands about messages in flight.
fn handle_messages(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "let-go" => {
            cluster.let_go();
        }
        "reverse" => cluster.reverse(),
        "raw" => {
            let message = raw::message(args)?;
            cluster.inject(message);
        }
        "deliver" | "drop" | "duplicate" | "delay" | "hold" | "stabilize" => {
            let pick = args.pick()?;
            let picked = match name {
                "deliver" => cluster.deliver(pick),
                "drop" => cluster.discard(pick),
                "duplicate" => cluster.duplicate(pick),
                "delay" => cluster.delay(pick),
                "hold" => cluster.hold(pick),
                _ => {
                    cluster.stabilize_only(pick);
                    return Ok(true);
                }
            };
            if picked == 0 {
                bail!("{name} finds no such message under way");
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Commands that break links, processes, disks and services, and repair them.
fn break_things(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "add" => cluster.add(args.member()?),
        "partition" => {
            let groups = args.groups()?;
            let groups: Vec<&[u64]> = groups.iter().map(Vec::as_slice).collect();
            cluster.partition(&groups);
        }
        "isolate" => cluster.isolate(args.member()?),
        "block" => {
            let from = args.member()?;
            cluster.block(from, args.member()?);
        }
        "heal" => cluster.heal(),
        "crash" => cluster.crash(args.member()?),
        "restart" => cluster.restart(args.member()?),
        "hold-disk" => cluster.hold_disk(args.member()?),
        "release-disk" => {
            let member = args.member()?;
            match args.number()? {
                Some(writes) => cluster.release_writes(member, writes),
                None => cluster.release_disk(member),
            }
        }
        "hold-service" => cluster.hold_service(args.member()?),
        "release-service" => cluster.release_service(args.member()?),
        "hold-images" => cluster.hold_snapshots(args.member()?),
        "release-images" => cluster.release_snapshots(args.member()?),
        "fail-images" => cluster.fail_snapshots(args.member()?),
        _ => return Ok(false),
    }
    Ok(true)
}
