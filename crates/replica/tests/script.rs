//! Runs scripts: text files with commands for a [`TestCluster`], each with its recorded output (the
//! format is goldenscript's).
//!
//! | command | what it does |
//! | --- | --- |
//! | `cluster members=3 leader=1 …` | creates a cluster with a leader; other keys are settings |
//! | `join 4` | starts a member that was added, or will be |
//! | `tick 1 3`, `tick all 3`, `run 3` | ticks; `run` delivers all messages after each |
//! | `elect 1` | lets the member campaign and win |
//! | `put 1 a=1 b=2 lease=7`, `fill 1 a 1000 3` | puts; `fill` 3 values of 1000 bytes |
//! | `delete 1 a`, `compact 1 5`, `nothing 1` | proposes this command |
//! | `grant 1 7 10`, `revoke 1 7` | grants lease 7 for 10 seconds, or revokes it |
//! | `read 1 a`, `renew 1 7`, `left 1 7` | reads; renews a lease; asks for its remaining time |
//! | `add-voter 1 4`, `add-learner`, `promote`, `remove` | changes members; the first is asked |
//! | `add 1 4` | the same: adds a learner that becomes a voter |
//! | `transfer 1 2`, `forget 1 3` | transfers leadership; cancels the request of client t3 |
//! | `deliver`, `drop`, `stabilize` | handles messages in transit; `1 2`, `1 any`, `any 2` select |
//! | `hold 1 2`, `let-go` | sets messages in transit aside, and puts them back |
//! | `block 1 2`, `isolate 1`, `heal` | breaks and restores links |
//! | `unreachable 1 2`, `leader-gone 1`, `paused 1` | feeds this event to the member |
//! | `crash 1 none`, `close 1`, `restart 1` | stops, starts; unsynced data: `none`, `all`, `any` |
//! | `hold-disk`, `release-disk`, `hold-jobs`, `release-jobs` | delays syncs, or jobs |
//! | `capacity 1 100000` | limits the size of a disk in bytes; `capacity 1` removes the limit |
//! | `flip 1 checkpoint-… 100` | flips a bit of byte 100 in a file |
//! | `loud yes` | prints Raft's own messages, too |
//! | `keys`, `status`, `members`, `leases`, `files`, `in-flight`, `digests` | prints this |

use std::error::Error;
use std::path::Path;

use anyhow::{Context as _, Result, anyhow, bail};
use disk::Survivors;
use goldenscript::{Command as Line, Context, Runner};
use raft::MemberId;
use raft::membership::Change;
use replica::{Bootstrap, Event, LeaseRequestKind, Ticket};
use store::{Command, DeleteRange, MembershipContext, Put};

use crate::args::Args;
use crate::draw;
use crate::test_cluster::{CLUSTER_ID, DIR, InFlight, Settings, TestCluster, attributes};

/// Runs the script at `path` and compares its output with the recorded one. If the environment
/// variable `UPDATE_GOLDENFILES` is 1, records the output instead.
pub(crate) fn run(path: &Path) -> Result<()> {
    let name = path.display();
    let recorded = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let mut theatre = Theatre::default();
    let printed = goldenscript::generate(&mut theatre, &recorded);
    let printed = printed.with_context(|| format!("cannot run {name}"))?;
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
            bail!("{name} has other output from line {line} on:\n  was {old}\n  now {new}");
        }
    }
    unreachable!("the loop ends at the end of the longer text");
}

/// Runs one script.
#[derive(Default)]
struct Theatre {
    cluster: Option<TestCluster>,
}

impl Runner for Theatre {
    type Command = Line;

    fn run(&mut self, line: &Line, _: &Context) -> Result<String, Box<dyn Error>> {
        let mut args = Args::new(line);
        let output = self.command(&line.name, &mut args)?;
        args.finish()?;
        Ok(output)
    }
}

impl Theatre {
    fn command(&mut self, name: &str, args: &mut Args) -> Result<String> {
        if name == "cluster" {
            self.cluster = Some(cluster(args)?);
            return Ok(String::new());
        }
        let cluster = self.cluster.as_mut().ok_or_else(|| anyhow!("there is no cluster yet"))?;
        if let Some(output) = look(cluster, name, args)? {
            return Ok(output);
        }
        let done = ask(cluster, name, args)?
            || change(cluster, name, args)?
            || drive(cluster, name, args)?
            || network(cluster, name, args)?
            || break_things(cluster, name, args)?;
        if !done {
            bail!("unknown command {name}");
        }
        Ok(cluster.take_lines().join("\n"))
    }
}

fn cluster(args: &mut Args) -> Result<TestCluster> {
    let mut settings = Settings::default();
    if let Some(ticks) = args.key("election-ticks")? {
        settings.election_ticks = ticks;
    }
    if let Some(entries) = args.key("catch-up-entries")? {
        settings.catch_up_entries = entries;
    }
    if let Some(bytes) = args.key("checkpoint-bytes")? {
        settings.snapshot_log_bytes_min = bytes;
    }
    if let Some(ticks) = args.key("request-ticks")? {
        settings.request_ticks_max = ticks;
    }
    if let Some(keys) = args.key("executed-keys")? {
        settings.executed_keys_max = keys;
    }
    settings.quota_bytes = args.key("quota-bytes")?;
    if let Some(bytes) = args.key("uncommitted-bytes")? {
        settings.uncommitted_bytes_max = bytes;
    }
    let mut cluster = TestCluster::new(settings);
    cluster.found(args.key("members")?.context("a cluster has members")?);
    if let Some(leader) = args.key("leader")? {
        cluster.elect(leader);
        // One heartbeat tells all members the commit index.
        cluster.tick(leader);
        cluster.stabilize();
    }
    cluster.take_lines();
    Ok(cluster)
}

/// Requests of clients to a member.
fn ask(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "put" => {
            let member = args.member()?;
            let lease = args.key("lease")?.unwrap_or(0);
            for (key, value) in args.pairs() {
                cluster.propose(member, put(&key, &value, lease));
            }
        }
        "fill" => {
            let (member, key) = (args.member()?, args.need::<String>("a key")?);
            let value = "x".repeat(args.need("a size")?);
            for _ in 0..args.maybe()?.unwrap_or(1) {
                cluster.propose(member, put(&key, &value, 0));
            }
        }
        "delete" => {
            let (member, key) = (args.member()?, args.need::<String>("a key")?);
            let delete = DeleteRange { key: key.into(), ..DeleteRange::default() };
            cluster.propose(member, Command::DeleteRange(delete));
        }
        "compact" => {
            let (member, revision) = (args.member()?, args.need("a revision")?);
            cluster.propose(member, Command::Compact { revision });
        }
        "nothing" => {
            cluster.propose(args.member()?, Command::Nothing);
        }
        "grant" => {
            let (member, id, ttl) = (args.member()?, args.need("a lease")?, args.need("a time")?);
            cluster.propose(member, Command::LeaseGrant { id, ttl });
        }
        "revoke" => {
            let (member, id) = (args.member()?, args.need("a lease")?);
            cluster.propose(member, Command::LeaseRevoke { id });
        }
        "read" => {
            let (member, key) = (args.member()?, args.need::<String>("a key")?);
            cluster.read(member, &key);
        }
        "renew" | "left" => {
            let (member, id) = (args.member()?, args.need("a lease")?);
            let kind = match name {
                "renew" => LeaseRequestKind::Renew,
                _ => LeaseRequestKind::Query,
            };
            cluster.ask(member, |ticket| match kind {
                LeaseRequestKind::Renew => Event::LeaseRenew { ticket, id },
                LeaseRequestKind::Query => Event::LeaseTimeToLive { ticket, id },
            });
        }
        "forget" => {
            let (member, ticket) = (args.member()?, args.need("a client")?);
            cluster.feed(member, Event::Forget(Ticket(ticket)));
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn put(key: &str, value: &str, lease: i64) -> Command {
    let (key, value) = (key.to_owned().into(), value.to_owned().into());
    Command::Put(Put { key, value, lease, ..Put::default() })
}

/// Changes of the members or the leader.
fn change(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    let asked = match name {
        "add" | "add-voter" | "add-learner" | "promote" | "remove" => args.member()?,
        "transfer" => {
            let member = args.member()?;
            let to = args.maybe()?.map(MemberId);
            cluster.ask(member, |ticket| Event::Transfer { ticket, to });
            return Ok(true);
        }
        _ => return Ok(false),
    };
    let member: u64 = args.member()?;
    let id = MemberId(member);
    let mut attributes = attributes(member);
    attributes.becomes_voter = name == "add";
    let added = MembershipContext::Added { member, attributes };
    let (change, context) = match name {
        "add-voter" => (Change::AddVoter(id), added),
        "add" | "add-learner" => (Change::AddLearner(id), added),
        "promote" => (Change::Promote(id), MembershipContext::Promoted { member }),
        _ => (Change::Remove(id), MembershipContext::Removed { member }),
    };
    let changes = vec![change];
    cluster.ask(asked, |ticket| Event::ChangeMembership { ticket, changes, context });
    Ok(true)
}

/// Time and events.
fn drive(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "tick" => {
            let member = args.need::<String>("a member")?;
            let ticks = args.maybe()?.unwrap_or(1);
            if member == "all" {
                cluster.tick_all(ticks);
            } else {
                let member = member.parse()?;
                (0..ticks).for_each(|_| cluster.tick(member));
            }
        }
        "run" => cluster.run(args.maybe()?.unwrap_or(1)),
        "elect" => cluster.elect(args.member()?),
        "unreachable" => {
            let (member, other) = (args.member()?, args.member()?);
            cluster.feed(member, Event::Unreachable(MemberId(other)));
        }
        "leader-gone" => cluster.feed(args.member()?, Event::LeaderGone),
        "paused" => cluster.feed(args.member()?, Event::Paused),
        "join" => cluster.create(args.member()?, Bootstrap::Joining { cluster_id: CLUSTER_ID }),
        _ => return Ok(false),
    }
    Ok(true)
}

/// Messages in transit.
fn network(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    match name {
        "deliver" => {
            let pick = pick(args)?;
            cluster.deliver(pick);
        }
        "drop" => {
            let pick = pick(args)?;
            cluster.discard(pick);
        }
        "hold" => {
            let pick = pick(args)?;
            cluster.hold(pick);
        }
        "let-go" => cluster.let_go(),
        "stabilize" => cluster.stabilize(),
        "block" => cluster.block(args.member()?, args.member()?),
        "isolate" => cluster.isolate(args.member()?),
        "heal" => cluster.heal(),
        _ => return Ok(false),
    }
    Ok(true)
}

/// Selects messages by sender and receiver.
fn pick(args: &mut Args) -> Result<impl Fn(&InFlight) -> bool + use<>> {
    let mut end = || match args.next().as_deref() {
        None | Some("any") => Ok(None),
        Some(member) => member.parse::<u64>().map(Some),
    };
    let (from, to) = (end()?, end()?);
    Ok(move |flying: &InFlight| {
        from.is_none_or(|from| from == flying.from) && to.is_none_or(|to| to == flying.to)
    })
}

/// Processes and disks.
fn break_things(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<bool> {
    let member = args.member()?;
    match name {
        "crash" => {
            let survivors = match args.next().as_deref() {
                Some("all") => Survivors::All,
                Some("any") => Survivors::Any,
                None | Some(_) => Survivors::None,
            };
            cluster.crash(member, survivors);
        }
        "close" => cluster.close(member),
        "restart" => cluster.restart(member),
        "hold-disk" => cluster.hold_disk(member),
        "release-disk" => cluster.release_disk(member),
        "hold-jobs" => cluster.hold_jobs(member),
        "release-jobs" => cluster.release_jobs(member),
        "capacity" => cluster.disk(member).set_capacity(args.maybe()?),
        "flip" => {
            let path = Path::new(DIR).join(args.need::<String>("a file")?);
            let byte: usize = args.need("a byte")?;
            let disk = cluster.disk(member);
            let mut contents = disk.contents(&path).context("there is no such file")?;
            contents[byte] ^= 1;
            disk.put(&path, &contents);
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Output without effects.
fn look(cluster: &mut TestCluster, name: &str, args: &mut Args) -> Result<Option<String>> {
    let mut lines = Vec::new();
    match name {
        "keys" => {
            for member in args.members(cluster.up())? {
                lines.push(format!("m{member} {}", cluster.contents(member).join(" ")));
            }
        }
        "status" => {
            for member in args.members(cluster.up())? {
                lines.push(status(cluster, member));
            }
        }
        "members" => {
            for member in args.members(cluster.up())? {
                let published = cluster.published(member);
                let urls = published.members.iter().map(|(id, known)| {
                    let becomes = if known.becomes_voter { " becomes a voter" } else { "" };
                    format!("{id:x} at {}{becomes}", known.peer_urls.join(","))
                });
                let urls: Vec<String> = urls.collect();
                let removed: Vec<u64> = published.removed.iter().copied().collect();
                let membership = &published.membership;
                lines.push(format!("m{member} {membership} {urls:?} removed={removed:?}"));
            }
        }
        "leases" => {
            for member in args.members(cluster.up())? {
                let leases = cluster.replica(member).leases();
                let ids: Vec<i64> = leases.iter().map(|lease| lease.id).collect();
                lines.push(format!("m{member} {ids:?}"));
            }
        }
        "files" => {
            let paths = cluster.disk(args.member()?).paths();
            let own = paths.iter().filter(|path| path.parent() == Some(Path::new(DIR)));
            let names = own.filter_map(|path| path.file_name());
            lines.extend(names.map(|name| name.to_string_lossy().into_owned()));
        }
        "digests" => {
            let up = cluster.up();
            let digests = up.iter().map(|member| cluster.replica(*member).digest());
            let digests: Vec<_> = digests.collect();
            let is_equal = digests.windows(2).all(|pair| pair[0] == pair[1]);
            lines.push(if is_equal { "equal" } else { "different" }.to_owned());
        }
        "in-flight" => {
            for InFlight { from, to, message } in cluster.in_flight() {
                lines.push(format!("m{from} → m{to} {}", draw::message(message)));
            }
        }
        "loud" => cluster.is_loud = args.next().as_deref() == Some("yes"),
        _ => return Ok(None),
    }
    Ok(Some(lines.join("\n")))
}

fn status(cluster: &TestCluster, member: u64) -> String {
    let (status, published) = (cluster.status(member), cluster.published(member));
    let core = &status.core;
    let mut line = format!(
        "m{member} {} applied={} committed={} log={}..{} checkpoint={} revision={}",
        draw::role(&published),
        status.applied,
        core.committed,
        core.base,
        core.last,
        status.snapshot,
        published.view.revision().0
    );
    match (status.disk_full, &status.shortage) {
        (true, _) => line.push_str(" disk-full"),
        (false, Some(_)) => line.push_str(" disk-almost-full"),
        (false, None) => {}
    }
    if status.compacting {
        line.push_str(" compacting");
    }
    if status.snapshot_under_way {
        line.push_str(" writes-checkpoint");
    }
    if status.proposals_len > 0 {
        line.push_str(&format!(" waiting={}", status.proposals_len));
    }
    if !published.alarms.is_empty() {
        line.push_str(&format!(" alarms={:?}", published.alarms));
    }
    line
}
