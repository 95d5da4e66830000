//! The steps of a measurement: the clusters are created, a new operator takes them over, they rest,
//! and leaders fail.

use std::io::{self, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use launcher::process::Process;
use launcher::{usage, wait};
use serde_json::{Value, json};

use crate::world::{self, Counts, MEMBERS, Shared, World};
use crate::{API_PORT, Options};

/// Most clusters that are being created at a time.
const CREATING_MAX: usize = 50;

/// Interval at which the operator's metrics are read, as Prometheus does by default in Kubernetes.
const SCRAPE_INTERVAL: Duration = Duration::from_secs(30);

/// Limit for each step.
const PATIENCE: Duration = Duration::from_secs(3600);

/// A running operator.
struct Operator<'a> {
    process: Process,
    world: &'a Shared,
    scraped: Instant,
}

/// Runs all steps, and returns the results.
pub(crate) fn run(options: &Options, world: &Shared) -> Result<Value> {
    let (directory, clusters) = (tempfile::tempdir()?, usize::from(options.clusters));
    let start = || Operator::start(&options.operator, directory.path(), world);
    let creation = start()?.measure("the clusters to be created", |world, _| {
        while world.clusters.len() < clusters.min(world.healthy + CREATING_MAX) {
            world.add_cluster();
        }
        world.healthy == clusters
    })?;
    let mut operator = start()?;
    let takeover = operator
        .measure("a first look at each cluster", |world, _| world.asked.len() == clusters)?;
    // A healthy cluster may have steps left, each after a question. So it is at rest once it is
    // asked twice without a step.
    world.lock().reset_counts();
    let mut quiet_rounds = 0;
    operator.wait("the last steps to end", |world| {
        if world.asked.len() == clusters {
            quiet_rounds = if world.counts.patches == 0 { quiet_rounds + 1 } else { 0 };
            world.reset_counts();
        }
        quiet_rounds == 2
    })?;
    let least = Duration::from_secs(options.seconds);
    let rest = operator.measure("a question to each cluster", |world, elapsed| {
        least <= elapsed && world.asked.len() == clusters
    })?;
    fastrand::seed(0);
    let failures = (0..options.failures).map(|_| operator.fail_leader(fastrand::usize(..clusters)));
    let failures = failures.collect::<Result<Vec<Value>>>()?;
    Ok(json!({"clusters": clusters, "creation": creation, "takeover": takeover, "rest": rest,
        "failures": failures}))
}

impl<'a> Operator<'a> {
    fn start(program: &Path, directory: &Path, world: &'a Shared) -> Result<Operator<'a>> {
        let server = format!("http://127.0.0.1:{API_PORT}");
        let config = json!({"current-context": "fleet",
            "clusters": [{"name": "fleet", "cluster": {"server": server}}],
            "contexts": [{"name": "fleet", "context": {"cluster": "fleet"}}]});
        let path = directory.join("kubeconfig");
        std::fs::write(&path, config.to_string())?;
        let variables = [("KUBECONFIG".to_owned(), path.display().to_string())];
        let flags = ["--leader-elect=false".into(), "--log-level=warn".into()];
        let process = Process::start(program, &flags, &variables, &directory.join("log"))?;
        Ok(Operator { process, world, scraped: Instant::now() })
    }

    /// Waits until something holds, and reads the metrics meanwhile.
    fn wait(&mut self, what: &str, mut holds: impl FnMut(&mut World) -> bool) -> Result<()> {
        let waited = wait::until(what, PATIENCE, || match self.check() {
            Ok(()) => holds(&mut self.world.lock()).then_some(Ok(())),
            Err(error) => Some(Err(error)),
        });
        waited.flatten().with_context(|| format!("its log:\n{}", self.process.last_words()))
    }

    fn check(&mut self) -> Result<()> {
        ensure!(self.process.ended().is_none(), "the operator has ended");
        if SCRAPE_INTERVAL <= self.scraped.elapsed() {
            self.scraped = Instant::now();
            let mut page = TcpStream::connect("127.0.0.1:8080")?;
            page.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
            io::copy(&mut page, &mut io::sink())?;
        }
        Ok(())
    }

    /// Returns what the operator uses until something holds.
    fn measure(
        &mut self,
        what: &str,
        mut holds: impl FnMut(&mut World, Duration) -> bool,
    ) -> Result<Value> {
        eprintln!("waiting for {what}");
        let (began, cpu_before) = (Instant::now(), usage::cpu_seconds(self.process.id())?);
        self.world.lock().reset_counts();
        self.wait(what, |world| holds(world, began.elapsed()))?;
        let Counts { api_requests, connections, calls, questions, .. } = self.world.lock().counts;
        let seconds = began.elapsed().as_secs_f64();
        let cpu = usage::cpu_seconds(self.process.id())? - cpu_before;
        let memory = usage::memory(self.process.id())?;
        let result = json!({"seconds": seconds, "cores": cpu / seconds, "megabytes": memory.rss,
            "peak_megabytes": memory.peak, "api_requests": api_requests,
            "connections": connections, "calls": calls, "questions": questions});
        eprintln!("{result}");
        Ok(result)
    }

    /// Lets the leader of a cluster fail and return. The others elect the next one within one or
    /// two election timeouts.
    fn fail_leader(&mut self, at: usize) -> Result<Value> {
        let (began, election) = (Instant::now(), Duration::from_millis(fastrand::u64(1000..2000)));
        let (failed, next) = {
            let mut world = self.world.lock();
            let cluster = &mut world.clusters[at];
            let (failed, next) = (cluster.leader, (cluster.leader + 1) % MEMBERS);
            (cluster.failed, cluster.leader) = (Some(failed), next);
            (cluster.term, cluster.elected_at) = (cluster.term + 1, Some(began + election));
            world.report_pod(at, failed, world::Process::Failed);
            (failed, next)
        };
        self.wait("the new leader", |world| world.clusters[at].shown_leader == Some(next))?;
        let (election, shown) = (election.as_secs_f64(), began.elapsed().as_secs_f64());
        self.world.lock().clusters[at].failed = None;
        self.world.lock().report_pod(at, failed, world::Process::Running);
        self.wait("the member to return", |world| world.clusters[at].shown_healthy)?;
        Ok(json!({"election_seconds": election, "shown_seconds": shown}))
    }
}
