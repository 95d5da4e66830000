//! Measures the path of a request while the members always have many requests to work on.

use anyhow::{Result, ensure};

use super::{Bench, Meter, put};
use crate::cluster::Cluster;
use crate::metric;
use crate::samples::Values;

/// The keys, the values, and 256 requests in flight on each connection.
const SHAPE: [&str; 4] =
    ["--keys=10000", "--value-bytes=1024", "--connections=6", "--in-flight=1536"];

impl Bench {
    /// Sends requests of one kind to the leader, as fast as they are answered.
    pub(super) fn deep(&self, cluster: &Cluster<'_>, op: &str) -> Result<Values> {
        let clients = cluster.clients();
        let leader = [clients[self.load.leader(&clients)?]];
        let run = |words: &[&str]| self.load.run(&leader, &[&SHAPE, words].concat());
        let filled = run(&["--op=put", "--total=10000", "--order=sequential", "--seconds=120"])?;
        ensure!(filled.failed() == 0, "{} puts failed", filled.failed());
        // The warm-up is a run of its own, so that the CPU time belongs to counted requests only.
        // It lasts until the members' memory has stopped growing with the first checkpoints.
        let op = format!("--op={op}");
        run(&[&op, "--warm-up=0", &format!("--seconds={}", self.scaled(5, 1))])?;
        let (meter, mut values) = (Meter::start(cluster)?, Values::new());
        let summary = run(&[&op, "--warm-up=0", &format!("--seconds={}", self.scaled(8, 1))])?;
        meter.finish(cluster, summary.answered as f64, &mut values)?;
        put(&mut values, metric::RATE, summary.rate);
        put(&mut values, metric::P50, summary.latency_ms.p50);
        put(&mut values, metric::P99, summary.latency_ms.p99);
        put(&mut values, metric::FAILED, summary.failed() as f64);
        Ok(values)
    }
}
