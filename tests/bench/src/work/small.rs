//! Measures the small cluster that most users run: 2 MB of data, and eight writes a second.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{Bench, Meter, memory, put, server_seconds};
use crate::cluster::Cluster;
use crate::load::Summary;
use crate::metric;
use crate::samples::Values;

const UPDATES: [&str; 4] = ["--op=put", "--keys=20", "--value-bytes=500", "--connections=1"];

/// Updates in a second.
const RATE: u64 = 8;

/// Time in which the last compaction ends.
const COMPACTION_TIME: Duration = Duration::from_secs(5);

/// Updates in five minutes, after which kube-apiserver compacts.
const PERIOD_UPDATES: u64 = 300 * RATE;

impl Bench {
    /// Measures memory while the cluster ages, and then its CPU time at rest.
    pub(super) fn small(&self, cluster: &Cluster<'_>) -> Result<Values> {
        let leader = self.leader(cluster)?;
        let (aged, course) = memory::during(&cluster.processes(), || self.age(leader));
        let (failed, _) = aged?;
        let mut values = Values::new();
        put(&mut values, "member_rss_mb", course.single_peak);

        sleep(COMPACTION_TIME);
        let seconds = self.scaled(30, 10);
        let before = server_seconds(cluster)?;
        sleep(Duration::from_secs(seconds));
        put(
            &mut values,
            "idle_percent",
            100.0 * (server_seconds(cluster)? - before) / seconds as f64,
        );
        put(&mut values, metric::FAILED, failed as f64);
        Ok(values)
    }

    /// Measures what the aged cluster writes in a whole period: for a compaction, the checkpoint
    /// that follows it, and the updates.
    pub(super) fn wear(&self, cluster: &Cluster<'_>) -> Result<Values> {
        let leader = self.leader(cluster)?;
        let (failed, revision) = self.age(leader)?;
        let last = self.update(leader, &[&format!("--total={PERIOD_UPDATES}")])?;
        sleep(COMPACTION_TIME);

        let (meter, mut values) = (Meter::start(cluster)?, Values::new());
        self.load.compact(leader, revision)?;
        let seconds = format!("--seconds={}", self.scaled(PERIOD_UPDATES / RATE, 10));
        let written = self.update(leader, &[&format!("--rate={RATE}"), "--warm-up=0", &seconds])?;
        meter.finish(cluster, written.answered as f64, &mut values)?;
        put(&mut values, metric::FAILED, (failed + last.failed() + written.failed()) as f64);
        Ok(values)
    }

    /// Writes the data, and the updates and compactions of six hours without their pauses. Returns
    /// the number of failed updates, and the last revision.
    fn age(&self, leader: SocketAddr) -> Result<(u64, u64)> {
        let revision =
            || anyhow::Ok(self.load.status(&[leader])?.pop().context("no status")?.revision);
        self.load.fill(leader, 1000, 1000, 2000)?;
        let total = format!("--total={PERIOD_UPDATES}");
        let mut failed = 0;
        for _ in 0..self.scaled(72, 12) {
            let before = revision()?;
            failed += self.update(leader, &[&total, "--in-flight=64"])?.failed();
            self.load.compact(leader, before)?;
        }
        Ok((failed, revision()?))
    }

    fn update(&self, leader: SocketAddr, words: &[&str]) -> Result<Summary> {
        self.load.run(&[leader], &[&UPDATES, words].concat())
    }
}
