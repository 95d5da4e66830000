//! Measures a store with many keys: filling it, memory, ranges over all keys, and restarts.

use anyhow::{Result, ensure};
use launcher::usage;

use super::{Bench, Meter, memory_of, put};
use crate::cluster::Cluster;
use crate::measure;
use crate::metric;
use crate::samples::Values;

/// Arguments of ranges over all keys, by the metric for their median.
const RANGES: &[(&str, &[&str])] = &[
    ("limit1_ms", &["--all", "--limit=1"]),
    ("limit100_ms", &["--all", "--limit=100"]),
    ("limit500_ms", &["--all", "--limit=500"]),
    ("count_ms", &["--all", "--count-only"]),
];
/// Arguments for one client, which stops after 1,000 requests or 3 seconds.
const RANGE_RUN: &[&str] = &[
    "--op=range",
    "--serializable",
    "--connections=1",
    "--in-flight=1",
    "--total=1000",
    "--seconds=3",
];

impl Bench {
    /// Writes `keys` keys and measures the single member.
    pub(super) fn large(&self, cluster: &mut Cluster<'_>, keys: u64) -> Result<Values> {
        let client = cluster.clients()[0];
        let mut values = Values::new();
        let (total, space) = (format!("--total={keys}"), format!("--keys={keys}"));
        let meter = Meter::start(cluster)?;
        let fill = ["--op=put", "--order=sequential", "--connections=50", "--in-flight=500"];
        let words = [&fill[..], &["--seconds=600", &total, &space]].concat();
        let filled = self.load.run(&[client], &words)?;
        ensure!(
            filled.failed() == 0 && filled.answered == keys,
            "failed to write {} of {keys} keys",
            keys - filled.answered
        );
        meter.finish(cluster, keys as f64, &mut values)?;
        put(&mut values, metric::RATE, filled.rate);

        for (metric, options) in RANGES {
            let summary = self.load.run(&[client], &[RANGE_RUN, options].concat())?;
            ensure!(summary.failed() == 0, "{} ranges failed", summary.failed());
            put(&mut values, metric, summary.latency_ms.p50);
        }

        cluster.stop(0)?;
        put(&mut values, "restart_s", cluster.restart(0)?.as_secs_f64());
        put(&mut values, "restart_rss_mb", memory_of(cluster)?.rss);
        self.check_count(cluster, keys)?;
        cluster.kill(0);
        put(&mut values, "crash_restart_s", cluster.restart(0)?.as_secs_f64());
        self.check_count(cluster, keys)?;
        put(&mut values, metric::DISK, measure::directory_megabytes(cluster.directory())?);
        Ok(values)
    }

    /// Writes `keys` keys while a follower is away. Measures how fast the leader feeds it a
    /// snapshot, what puts notice of that, and how fast it starts with these keys.
    pub(super) fn feed(&self, cluster: &mut Cluster<'_>, keys: u64) -> Result<Values> {
        let clients = cluster.clients();
        let leader = self.load.leader(&clients)?;
        let away = (leader + 1) % clients.len();
        cluster.stop(away)?;
        self.load.fill(clients[leader], keys, keys, 256)?;
        let probe = |warm_up| {
            self.load.spawn(&[clients[leader]], &["--op=put", "--rate=500", "--seconds=4", warm_up])
        };
        // The members may still be writing snapshots of their own.
        let quiet = probe("--warm-up=10")?.finish()?;
        let mut values = Values::new();
        let stored = (keys * (32 + 256)) as f64 / 1e6;
        put(&mut values, "memory_factor", usage::memory(cluster.process(leader)?)?.rss / stored);
        let running = probe("--warm-up=0")?;
        // A member is healthy when it can serve a linearizable read.
        put(&mut values, "feed_s", cluster.restart(away)?.as_secs_f64());
        let fed = running.finish()?;
        put(&mut values, "quiet_p99_ms", quiet.latency_ms.p99);
        put(&mut values, "feed_factor", fed.latency_ms.p99 / quiet.latency_ms.p99);
        put(&mut values, "put_p99_ms", fed.latency_ms.p99);
        put(&mut values, metric::FAILED, (quiet.failed() + fed.failed()) as f64);
        cluster.stop(away)?;
        put(&mut values, "restart_s", cluster.restart(away)?.as_secs_f64());
        ensure!(self.load.count(clients[away])? >= keys, "keys are missing after a restart");
        // Nobody has read the files of the third member, so the kernel has not cached them.
        let third = (away + 1) % clients.len();
        cluster.stop(third)?;
        let copied = measure::copy_without_log(&cluster.data(third), cluster.directory())?;
        put(&mut values, "file_copy_s", copied.as_secs_f64());
        Ok(values)
    }

    /// Checks that no keys are missing, because that would make a restart faster.
    fn check_count(&self, cluster: &Cluster<'_>, keys: u64) -> Result<()> {
        let found = self.load.count(cluster.clients()[0])?;
        ensure!(found == keys, "found {found} of {keys} keys after a restart");
        Ok(())
    }
}
