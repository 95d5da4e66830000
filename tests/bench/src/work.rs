//! Runs a case once on a side.

mod apiserver;
mod backups;
mod deep;
mod disks;
mod distance;
mod floods;
mod follow;
mod growth;
mod kubernetes;
mod large;
mod machine;
mod memory;
mod small;
mod sweep;
mod users;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use launcher::usage;

use crate::cases::{Case, Loss, Target, Tells, Tool, Work};
use crate::cluster::{Cluster, Pin, Setup};
use crate::load::{Load, joined};
use crate::measure::{self, CpuTicks, DiskCounts};
use crate::metric;
use crate::samples::{Spread, Values};
use crate::side::Side;
use crate::tls::Certificates;
use crate::tool;

pub(super) use sweep::LEVELS;

/// How thorough a run is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scale {
    /// A few seconds per case, for use during development.
    Quick,
    /// For published results.
    Full,
}

/// Quick runs do this many times less work.
const QUICK_DIVISOR: u64 = 5;
/// Smallest part of the expected answers for a valid result. The tool's watchers miss some of the
/// last events.
const COMPLETE: f64 = 0.95;
/// Pause after the start of a cluster, and after a member came back.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// How long connections are held before memory is measured.
const IDLE_SECONDS: u64 = 4;

/// What all cases need.
#[derive(Clone)]
pub(super) struct Bench {
    pub(super) load: Load,
    /// etcd's `benchmark`, if it is built.
    pub(super) benchmark: Option<PathBuf>,
    /// etcd's client, if it is built.
    pub(super) etcdctl: Option<PathBuf>,
    /// Holdfast, if a case needs it on both sides.
    pub(super) holdfast: Option<Side>,
    /// Directory for the clusters' data.
    pub(super) data: PathBuf,
    pub(super) pin: Pin,
    /// First port to use.
    pub(super) port: u16,
    pub(super) scale: Scale,
    pub(super) rounds: u64,
}

impl Bench {
    /// Returns why a case cannot run on a side, if it cannot.
    pub(super) fn obstacle(&self, side: &Side, case: &Case) -> Option<&'static str> {
        let work = case.work;
        let needs_tools =
            matches!(work, Work::Tool(_) | Work::Users(_) | Work::BackedUp(_) | Work::Sessions(_));
        if needs_tools && (self.benchmark.is_none() || self.etcdctl.is_none()) {
            Some("it needs etcd's benchmark and etcdctl; `cargo xtask tools` builds them")
        } else if matches!(work, Work::BackedUp(_) | Work::Restore { .. }) && !side.is_holdfast() {
            Some("only Holdfast has these backups")
        } else if matches!(work, Work::Growth) && !side.is_holdfast() {
            Some("it compares Holdfast with itself")
        } else if matches!(work, Work::Users(_) | Work::Growth | Work::Follow { .. })
            && self.load.tls.is_some()
        {
            Some("it runs only without --tls")
        } else {
            None
        }
    }

    /// Returns the same with TLS and client certificates on all connections.
    pub(super) fn with_tls(&self) -> Result<Bench> {
        let mut bench = self.clone();
        bench.load.tls = Some(Certificates::create(&self.data)?);
        Ok(bench)
    }

    fn start<'a>(
        &self,
        side: &'a Side,
        directory: &Path,
        members_len: usize,
        setup: Setup,
    ) -> Result<Cluster<'a>> {
        let setup = Setup { tls: self.load.tls.clone(), ..setup };
        Cluster::start(side, self.pin, directory, members_len, self.port, setup)
    }

    /// Runs a case with a new cluster of `side`, and returns the figures.
    pub(super) fn perform(&self, side: &Side, case: &Case) -> Result<Values> {
        if case.has_tls && self.load.tls.is_none() {
            return self.with_tls()?.perform(side, case);
        }
        let directory = self.data.join(case.name);
        let sync_delay = matches!(case.work, Work::SlowDisks { .. }).then_some(disks::DELAY);
        let has_budget = matches!(case.work, Work::Kubernetes { .. }) && side.is_holdfast();
        let flags = has_budget.then(|| kubernetes::BUDGET.to_owned()).into_iter().collect();
        let distance =
            if let Work::FarMembers(distance) = case.work { Some(distance) } else { None };
        let setup = Setup { flags, sync_delay, distance, ..Setup::default() };
        let mut cluster = self.start(side, &directory, case.members, setup)?;
        // Work that a member does after its start must not count as cost of requests.
        std::thread::sleep(SETTLE_TIME);
        match case.work {
            Work::Tool(tool) => {
                let leader = self.write_read_key(&cluster)?;
                self.tool(&cluster, leader, tool, &[])
            }
            Work::Sweep { words, filled } => self.sweep(&cluster, words, filled),
            Work::Deep { op } => self.deep(&cluster, op),
            Work::Large { keys, quick_keys } => {
                self.large(&mut cluster, self.scaled(keys, quick_keys))
            }
            Work::Failover { loss, losses, quick_losses } => {
                let rounds = self.rounds.min(case.rounds_max);
                let rounds = usize::try_from(rounds).context("too many rounds")?;
                let losses = match self.scale {
                    Scale::Full => losses.div_ceil(rounds),
                    Scale::Quick => quick_losses,
                };
                self.failover(&mut cluster, loss, losses)
            }
            Work::Disturbed { rate, seconds } => self.disturbed(&cluster, rate, seconds),
            Work::Idle { connections } => self.idle(&cluster, connections),
            Work::Follow { rate, seconds } => self.follow(&cluster, rate, seconds),
            Work::Users(tool) => self.users(&cluster, tool),
            Work::BackedUp(tool) => self.backed_up(&cluster, tool),
            Work::Restore { changes } => self.restore(&cluster, changes),
            Work::SlowDisks { clients } => self.slow_disks(&cluster, clients),
            Work::FarMembers(_) => self.far_members(&mut cluster),
            Work::FarClient(distance) => self.far_client(&cluster, distance),
            Work::ApiServer => self.api_server(&cluster),
            Work::Stall => self.stall(&cluster),
            Work::Sessions(role) => self.sessions(&cluster, role),
            Work::Growth => growth::growth(&cluster),
            Work::Small => self.small(&cluster),
            Work::Wear => self.wear(&cluster),
            Work::Flood(flood) => self.flood(&cluster, flood),
            Work::Kubernetes { nodes, seconds } => self.kubernetes(&cluster, nodes, seconds),
            Work::Feed { keys } => self.feed(&mut cluster, self.scaled(keys, keys / QUICK_DIVISOR)),
            Work::Events { puts } => {
                let (meter, mut values) = (Meter::start(&cluster)?, Values::new());
                put(&mut values, metric::RATE, self.load.events(cluster.clients()[0], puts)?);
                meter.finish(&cluster, (puts * 1000) as f64, &mut values)?;
                Ok(values)
            }
        }
    }

    /// Runs cases on one cluster, and then stops the members with SIGTERM, because an instrumented
    /// program writes its counts only when it exits normally.
    pub(super) fn exercise(&self, side: &Side, cases: &[&Case], members_len: usize) -> Result<()> {
        let directory = self.data.join("exercise");
        let mut cluster = self.start(side, &directory, members_len, Setup::default())?;
        for case in cases {
            eprintln!("bench: {}", case.title);
            if let Work::Kubernetes { nodes, seconds } = case.work {
                self.kubernetes(&cluster, nodes, seconds)?;
            } else if let Work::Deep { op } = case.work {
                self.deep(&cluster, op)?;
            } else if let Work::Tool(tool) = case.work {
                let leader = self.write_read_key(&cluster)?;
                self.tool(&cluster, leader, tool, &[])?;
            }
        }
        // Loading a snapshot is part of the profile too.
        cluster.stop(0)?;
        cluster.restart(0)?;
        (0..members_len).try_for_each(|at| cluster.stop(at))
    }

    fn scaled(&self, full: u64, quick: u64) -> u64 {
        match self.scale {
            Scale::Full => full,
            Scale::Quick => quick,
        }
    }

    /// Returns the client address of the leader.
    fn leader(&self, cluster: &Cluster<'_>) -> Result<SocketAddr> {
        let clients = cluster.clients();
        Ok(clients[self.load.leader(&clients)?])
    }

    /// Writes the key that ranges of a single key read. Returns the index of the leader.
    fn write_read_key(&self, cluster: &Cluster<'_>) -> Result<usize> {
        let clients = cluster.clients();
        let leader = self.load.leader(&clients)?;
        self.load.put(clients[leader], "foo")?;
        Ok(leader)
    }

    /// Runs etcd's `benchmark`, with more arguments if there are any.
    fn tool(
        &self,
        cluster: &Cluster<'_>,
        leader: usize,
        tool: Tool,
        more: &[&str],
    ) -> Result<Values> {
        let program = self.benchmark.as_ref().context("etcd's benchmark is missing")?;
        let clients = cluster.clients();
        let endpoints = match tool.target {
            Target::Leader => clients[leader].to_string(),
            Target::All => joined(&clients),
        };
        let (flag, total) = tool.total;
        let total = self.scaled(total, total / QUICK_DIVISOR);
        let mut words: Vec<String> =
            vec![format!("--conns={}", tool.connections), format!("--clients={}", tool.clients)];
        words.extend(tool.words.iter().chain(more).map(|word| (*word).to_owned()));
        words.push(format!("{flag}={total}"));
        words.extend(self.load.tls.iter().flat_map(Certificates::client_flags));

        let meter = Meter::start(cluster)?;
        let summaries = tool::run(program, self.pin, &endpoints, &words, cluster.directory())?;
        let summary = told(&summaries, tool.tells).context("a run without a summary")?;
        let mut values = Values::new();
        meter.finish(cluster, (total * tool.each) as f64, &mut values)?;
        // The tool ignores watches that end, and then reports a high speed.
        let expected = (total * tool.each) as f64;
        ensure!(
            summary.answered() + summary.failed as f64 >= expected * COMPLETE,
            "received only {:.0} of {expected} expected answers or events",
            summary.answered()
        );
        put(&mut values, metric::FAILED, summary.failed as f64);
        if tool.tells != Tells::Latency {
            put(&mut values, metric::RATE, summary.rate);
        }
        for (key, value) in
            [(metric::P50, summary.p50), (metric::P99, summary.p99), (metric::P999, summary.p999)]
        {
            // The tool prints no quantile if there are too few requests.
            if value > 0.0 && tool.tells != Tells::Rate {
                put(&mut values, key, value);
            }
        }
        Ok(values)
    }

    /// Repeatedly fails the leader and starts it again.
    fn failover(&self, cluster: &mut Cluster<'_>, loss: Loss, losses: usize) -> Result<Values> {
        ensure!(losses > 0, "a failover without a loss");
        let clients = cluster.clients();
        let mut outages = Vec::new();
        let mut values = Values::new();
        for number in 1..=losses {
            std::thread::sleep(SETTLE_TIME);
            let leader = self.load.leader(&clients)?;
            let mut survivors = clients.clone();
            survivors.remove(leader);
            let process = cluster.process(leader)?;
            let outage = self.load.failover(&survivors, process, loss)?.outage_ms;
            put(&mut values, &format!("outage{number:02}_ms"), outage);
            outages.push(outage);
            // The process may be dead already; this also waits for it.
            cluster.kill(leader);
            cluster.restart(leader)?;
        }
        let spread = Spread::of(outages).context("there were no outages")?;
        put(&mut values, "outage_p50_ms", spread.median);
        // With fewer than a hundred outages, the longest is the 99th percentile.
        put(&mut values, "outage_p99_ms", spread.max);
        Ok(values)
    }

    /// Puts at a fixed rate: undisturbed, during compactions, and during a defragmentation.
    fn disturbed(&self, cluster: &Cluster<'_>, rate: u64, seconds: u64) -> Result<Values> {
        let leader = self.leader(cluster)?;
        let seconds = self.scaled(seconds, seconds / QUICK_DIVISOR);
        let (rate, seconds_word) = (format!("--rate={rate}"), format!("--seconds={seconds}"));
        let words = ["--op=put", "--keys=20000", &rate, &seconds_word];
        let mut values = Values::new();
        let quiet = self.load.run(&[leader], &words)?;

        let running = self.load.spawn(&[leader], &words)?;
        // Three compactions, spread so that each has something to remove.
        for _ in 0..3 {
            std::thread::sleep(Duration::from_secs(1 + seconds) / 4);
            let revision = self.load.status(&[leader])?[0].revision;
            self.load.compact(leader, revision)?;
        }
        let compacted = running.finish()?;

        let running = self.load.spawn(&[leader], &words)?;
        std::thread::sleep(Duration::from_secs(1 + seconds) / 3);
        self.load.defragment(leader)?;
        let defragmented = running.finish()?;

        put(&mut values, "quiet_p999_ms", quiet.latency_ms.p999);
        put(&mut values, "compaction_p999_ms", compacted.latency_ms.p999);
        let factor = compacted.latency_ms.p999 / quiet.latency_ms.p999.max(f64::MIN_POSITIVE);
        put(&mut values, "compaction_factor", factor);
        put(&mut values, "defragment_p999_ms", defragmented.latency_ms.p999);
        put(&mut values, "defragment_max_ms", defragmented.latency_ms.max);
        for (name, summary) in
            [("quiet", &quiet), ("compaction", &compacted), ("defragment", &defragmented)]
        {
            for (second, figures) in summary.per_second.iter().enumerate() {
                put(&mut values, &format!("{name}_second{second:02}_ms"), figures.p999);
            }
        }
        let failed = quiet.failed() + compacted.failed() + defragmented.failed();
        put(&mut values, metric::FAILED, failed as f64);
        Ok(values)
    }

    /// Measures the memory of a connection that watches a key without events.
    fn idle(&self, cluster: &Cluster<'_>, connections: usize) -> Result<Values> {
        let clients = cluster.clients();
        let resident = || Ok::<f64, anyhow::Error>(memory_of(cluster)?.rss);
        // Makes the server allocate what it allocates only once.
        self.load.run(&clients, &["--op=put", "--seconds=1", "--warm-up=0", "--rate=500"])?;
        let before = resident()?;
        let words =
            [format!("--connections={connections}"), format!("--seconds={}", IDLE_SECONDS + 1)];
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let mut process = self.load.spawn_idle(&clients, &words)?;
        std::thread::sleep(Duration::from_secs(IDLE_SECONDS));
        let during = resident();
        let status = process.wait().context("cannot wait for `load idle`")?;
        if !status.success() {
            bail!("`load idle` failed with {status}");
        }
        let mut values = Values::new();
        put(&mut values, "connection_kb", (during? - before) * 1000.0 / connections as f64);
        Ok(values)
    }
}

/// Returns the relevant figures of a run. Summaries before the last one describe its preparation,
/// or reads.
fn told(summaries: &[tool::Summary], tells: Tells) -> Option<tool::Summary> {
    let mut told = summaries.last()?.clone();
    match tells {
        Tells::RateAndLatency | Tells::Rate | Tells::Latency => {}
        Tells::ReadsAndWrites => {
            for reads in summaries.iter().rev().skip(1) {
                told.rate += reads.rate;
                told.failed += reads.failed;
            }
        }
    }
    Some(told)
}

/// Adds a figure.
fn put(values: &mut Values, key: &str, value: f64) {
    values.insert(key.to_owned(), value);
}

/// Returns the memory of all members together.
fn memory_of(cluster: &Cluster<'_>) -> Result<usage::Memory> {
    let mut sum = usage::Memory::default();
    for process in cluster.processes() {
        let memory = usage::memory(process)?;
        sum.rss += memory.rss;
        sum.anonymous += memory.anonymous;
        sum.file += memory.file;
    }
    Ok(sum)
}

/// Kernel counters at the beginning of a run.
struct Meter {
    server_seconds: f64,
    client_seconds: f64,
    disk: Option<DiskCounts>,
    ticks: CpuTicks,
    load: f64,
}

impl Meter {
    fn start(cluster: &Cluster<'_>) -> Result<Meter> {
        Ok(Meter {
            disk: measure::disk_counts(cluster.directory())?,
            load: measure::load_average()?,
            ticks: CpuTicks::read()?,
            client_seconds: usage::children_cpu_seconds()?,
            server_seconds: server_seconds(cluster)?,
        })
    }

    /// Adds the cost of a run with this number of requests.
    fn finish(self, cluster: &Cluster<'_>, requests: f64, values: &mut Values) -> Result<()> {
        let each = |all: f64| all / requests.max(1.0);
        let server = server_seconds(cluster)? - self.server_seconds;
        let client = usage::children_cpu_seconds()? - self.client_seconds;
        put(values, metric::SERVER_CPU, each(server * 1e6));
        put(values, metric::CLIENT_CPU, each(client * 1e6));
        let steal = CpuTicks::read()?.steal_percent_since(self.ticks);
        put(values, metric::STEAL, steal);
        put(values, metric::LOAD, self.load);
        let memory = memory_of(cluster)?;
        put(values, metric::RSS, memory.rss);
        put(values, metric::RSS_ANON, memory.anonymous);
        put(values, metric::RSS_FILE, memory.file);
        put(values, metric::DISK, measure::directory_megabytes(cluster.directory())?);
        if let (Some(before), Some(after)) = (self.disk, measure::disk_counts(cluster.directory())?)
        {
            put(values, metric::DEVICE_BYTES, each((after.bytes - before.bytes) as f64));
            put(values, metric::FLUSHES, each((after.flushes - before.flushes) as f64));
        }
        Ok(())
    }
}

fn server_seconds(cluster: &Cluster<'_>) -> Result<f64> {
    cluster.processes().into_iter().map(usage::cpu_seconds).sum()
}
