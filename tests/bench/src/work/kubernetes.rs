//! Measures a cluster under the load of a Kubernetes.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::{Bench, QUICK_DIVISOR, machine, memory, put};
use crate::cluster::Cluster;
use crate::metric;
use crate::samples::{Spread, Values};

/// Holdfast's budget. With 100,000 nodes, the index takes half of it before each compaction.
pub(super) const BUDGET: &str = "--memory-budget-bytes=1500000000";
/// Seconds between two compactions of kube-apiserver. Short runs compact more often.
const COMPACTION_SECONDS: u64 = 300;
/// For this many nodes, the load waits a second after it has written the objects.
const NODES_PER_PAUSE_SECOND: u64 = 8000;

impl Bench {
    /// Runs `load kubernetes`. Rate and latencies are those of the nodes' lease renewals.
    pub(super) fn kubernetes(
        &self,
        cluster: &Cluster<'_>,
        nodes: u64,
        seconds: u64,
    ) -> Result<Values> {
        let seconds = self.scaled(seconds, seconds / QUICK_DIVISOR);
        let every = COMPACTION_SECONDS.min(seconds / 2);
        let pause = nodes / NODES_PER_PAUSE_SECOND;
        let words = format!(
            "--nodes={nodes} --seconds={seconds} --compact-every={every} --keep={every} \
             --pause={pause}"
        );
        let (clients, words) = (cluster.clients(), words.split(' ').collect::<Vec<_>>());
        let processes = cluster.processes();
        let load = || machine::during(&processes, || self.load.kubernetes(&clients, &words));
        let ((report, machine), course) = memory::during(&processes, load);
        ensure!(!course.is_killed, "the machine ran out of memory at {:.0} MB", course.peak());
        let (report, mut values) = (report?, Values::new());
        let renewals = &report.renewals;
        put(&mut values, metric::RATE, renewals.rate);
        put(&mut values, metric::P50, renewals.latency_ms.p50);
        put(&mut values, metric::P99, renewals.latency_ms.p99);
        put(&mut values, metric::P999, renewals.latency_ms.p999);
        put(&mut values, "others_p99_ms", report.others.latency_ms.p99);
        put(&mut values, "peak_rss_mb", course.peak());
        put(&mut values, "member_rss_mb", course.single_peak);
        // The objects are written before the load begins.
        let loaded = Duration::from_secs(seconds);
        let figures =
            [("cores", machine.cores(loaded)), ("sleeper_p99_ms", machine.delay_p99_ms(loaded))];
        for (key, figure) in figures {
            values.extend(figure.map(|figure| (key.to_owned(), figure)));
        }
        let failed = renewals.failed() + report.others.failed() + report.missing_events;
        put(&mut values, metric::FAILED, failed as f64);
        if let Some(p99) = Spread::of(renewals.per_second.iter().map(|it| it.p99).collect()) {
            put(&mut values, "second_p99_ms", p99.median);
        }
        for (minute, (seconds, rss)) in
            renewals.per_second.chunks(60).zip(course.minutes).enumerate()
        {
            put(&mut values, &format!("minute{minute:02}_rss_mb"), rss);
            if let Some(p99) = Spread::of(seconds.iter().map(|second| second.p99).collect()) {
                put(&mut values, &format!("minute{minute:02}_median_ms"), p99.median);
                put(&mut values, &format!("minute{minute:02}_worst_ms"), p99.max);
            }
        }
        Ok(values)
    }
}
