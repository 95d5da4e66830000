//! Measures members that are far from each other, and clients that are far from the members.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::{Bench, put};
use crate::cluster::Cluster;
use crate::load::Summary;
use crate::metric;
use crate::relay::Relay;
use crate::samples::Values;

const ONE_CLIENT: [&str; 2] = ["--connections=1", "--in-flight=1"];
/// Number of keys of 1 KiB that a member has missed.
const MISSED_KEYS: u64 = 200_000;

impl Bench {
    /// Measures single requests at the leader and at a follower, the rate, and catching up.
    pub(super) fn far_members(&self, cluster: &mut Cluster<'_>) -> Result<Values> {
        let clients = cluster.clients();
        let leader = self.load.leader(&clients)?;
        let follower = (leader + 1) % clients.len();
        let mut values = Values::new();
        self.single_requests(clients[follower], "follower_", &mut values)?;
        self.requests(clients[leader], &mut values)?;
        cluster.stop(follower)?;
        let keys = self.scaled(MISSED_KEYS, MISSED_KEYS / super::QUICK_DIVISOR);
        self.load.fill(clients[leader], keys, keys, 1024)?;
        put(&mut values, "catch_up_s", cluster.restart(follower)?.as_secs_f64());
        Ok(values)
    }

    /// Measures single requests, the rate, and large puts of a distant client.
    pub(super) fn far_client(&self, cluster: &Cluster<'_>, distance: Duration) -> Result<Values> {
        let relay = Relay::start(self.leader(cluster)?, distance)?;
        let mut values = Values::new();
        self.requests(relay.address, &mut values)?;
        let large = [&ONE_CLIENT[..], &["--op=put", "--value-bytes=1400000", "--keys=1"]].concat();
        put(&mut values, "large_put_ms", self.briefly(relay.address, &large)?.latency_ms.p50);
        Ok(values)
    }

    fn requests(&self, leader: SocketAddr, values: &mut Values) -> Result<()> {
        self.single_requests(leader, "", values)?;
        let many = ["--op=put", "--keys=10000", "--connections=6", "--in-flight=1536"];
        put(values, metric::RATE, self.briefly(leader, &many)?.rate);
        Ok(())
    }

    fn single_requests(&self, member: SocketAddr, prefix: &str, values: &mut Values) -> Result<()> {
        for (name, op) in [("put", "--op=put"), ("read", "--op=range")] {
            let summary = self.briefly(member, &[&ONE_CLIENT[..], &[op]].concat())?;
            put(values, &format!("{prefix}{name}_ms"), summary.latency_ms.p50);
        }
        Ok(())
    }

    fn briefly(&self, member: SocketAddr, words: &[&str]) -> Result<Summary> {
        let seconds = format!("--seconds={}", self.scaled(3, 1));
        let summary = self.load.run(&[member], &[words, &[&seconds]].concat())?;
        ensure!(summary.failed() == 0, "{} requests failed", summary.failed());
        Ok(summary)
    }
}
