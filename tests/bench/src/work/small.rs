//! Measures the small cluster that most users run: 2 MB of data, and eight writes a second.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{Bench, Meter, memory, put, server_seconds};
use crate::cluster::Cluster;
use crate::metric;
use crate::samples::Values;

const UPDATES: [&str; 4] = ["--op=put", "--keys=20", "--value-bytes=500", "--connections=1"];

/// The updates of five minutes, after which kube-apiserver compacts.
const PERIOD: &str = "--total=2400";

impl Bench {
    /// Ages the cluster by the writes of six hours without their pauses, so that it has made
    /// checkpoints. Then measures it at rest, and at its usual rate.
    pub(super) fn small(&self, cluster: &Cluster<'_>) -> Result<Values> {
        let leader = [self.leader(cluster)?];
        let update = |words: &[&str]| self.load.run(&leader, &[&UPDATES, words].concat());
        self.load.fill(leader[0], 1000, 1000, 2000)?;
        let (aged, course) = memory::during(&cluster.processes(), || {
            let mut failed = 0;
            for _ in 0..self.scaled(72, 12) {
                let before = self.load.status(&leader)?.pop().context("no status")?.revision;
                failed += update(&[PERIOD, "--in-flight=64"])?.failed();
                self.load.compact(leader[0], before)?;
            }
            anyhow::Ok(failed)
        });
        let failed = aged?;
        let mut values = Values::new();
        put(&mut values, "member_rss_mb", course.single_peak);

        // The last compaction ends meanwhile.
        sleep(Duration::from_secs(5));
        let seconds = self.scaled(30, 10);
        let before = server_seconds(cluster)?;
        sleep(Duration::from_secs(seconds));
        put(
            &mut values,
            "idle_percent",
            100.0 * (server_seconds(cluster)? - before) / seconds as f64,
        );

        let meter = Meter::start(cluster)?;
        let written = update(&["--rate=8", "--warm-up=0", &format!("--seconds={seconds}")])?;
        meter.finish(cluster, written.answered as f64, &mut values)?;
        put(&mut values, metric::FAILED, (failed + written.failed()) as f64);
        Ok(values)
    }
}
