//! Measures what a flood does to memory, and to the small requests of other clients.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::{Bench, SETTLE_TIME, memory, memory_of, put};
use crate::cases::Flood;
use crate::cluster::Cluster;
use crate::load::Summary;
use crate::metric;
use crate::samples::Values;

const LISTED_KEYS: u64 = 300_000;

/// After a run with a higher RSS, a virtual machine can stay slow for a while.
const RECOVERY_RSS_MB: f64 = 10_000.0;
/// Pause after such a run, so that it does not distort the next one.
const RECOVERY_TIME: Duration = Duration::from_secs(40);

/// Small requests beside the flood, by the metric for their 99th percentile.
const PROBES: [(&str, &str); 3] = [
    ("put_p99_ms", "--op=put"),
    ("read_p99_ms", "--op=range"),
    ("keepalive_p99_ms", "--op=keepalive"),
];
/// Every flood lasts longer than this.
const PROBE: [&str; 5] =
    ["--rate=200", "--seconds=5", "--warm-up=0", "--connections=1", "--key-bytes=20"];

impl Bench {
    /// Floods the leader.
    pub(super) fn flood(&self, cluster: &Cluster<'_>, flood: Flood) -> Result<Values> {
        let leader = self.leader(cluster)?;
        self.load.grant(leader)?;
        if flood == Flood::Lists {
            self.load.fill(leader, LISTED_KEYS, LISTED_KEYS, 256)?;
            // The snapshots of these keys are not part of the flood.
            std::thread::sleep(2 * SETTLE_TIME);
        }
        let mut values = Values::new();
        put(&mut values, "before_rss_mb", memory_of(cluster)?.rss);
        let (done, course) = memory::during(&cluster.processes(), || {
            let probes =
                PROBES.map(|(_, op)| self.load.spawn(&[leader], &[&PROBE[..], &[op]].concat()));
            let flooded = self.pour(leader, flood);
            let probes = probes.map(|probe| probe?.finish());
            let flooded = flooded?;
            let mut failed = flooded.failed();
            for ((key, _), probe) in PROBES.iter().zip(probes) {
                let probe = probe?;
                put(&mut values, key, probe.latency_ms.p99);
                failed += probe.failed();
            }
            put(&mut values, "flood_s", flooded.seconds);
            put(&mut values, metric::RATE, flooded.answered as f64 / flooded.seconds);
            put(&mut values, metric::FAILED, failed as f64);
            put(&mut values, "leader_changes", f64::from(self.leader(cluster)? != leader));
            anyhow::Ok(())
        });
        put(&mut values, "peak_rss_mb", course.peak());
        put(&mut values, "out_of_memory", f64::from(course.is_killed));
        if course.is_killed || course.peak() > RECOVERY_RSS_MB {
            std::thread::sleep(RECOVERY_TIME);
        }
        if course.is_killed { Ok(values) } else { done.map(|()| values) }
    }

    fn pour(&self, leader: SocketAddr, flood: Flood) -> Result<Summary> {
        let words = ["--connections=10", "--unread=load/", "--seconds=12"];
        let watchers =
            (flood == Flood::UnreadWatches).then(|| self.load.spawn_idle(&[leader], &words));
        let summary = self.load.run(&[leader], &flood.words().split(' ').collect::<Vec<_>>());
        if let Some(watchers) = watchers {
            ensure!(watchers?.wait()?.success(), "`load idle` failed");
        }
        summary
    }
}
