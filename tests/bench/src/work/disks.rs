//! Measures clusters whose disks are slow or stall. strace delays their syncs.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{Bench, put};
use crate::cases::Role;
use crate::cluster::{Cluster, strace_words};
use crate::metric;
use crate::samples::Values;
use crate::tls::Certificates;

/// Time that a slow disk adds to every sync.
pub(super) const DELAY: Duration = Duration::from_millis(150);
/// Duration of a stall.
const STALL: Duration = Duration::from_secs(3);

/// Duration of a stall that outlasts a session of ten seconds.
const LONG_STALL: Duration = Duration::from_secs(20);

/// A process that ends with the measurement.
struct Helper(Child);

impl Drop for Helper {
    fn drop(&mut self) {
        _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn stall_disk(process: u32, duration: Duration) -> Result<()> {
    let mut strace = Command::new("strace");
    strace.args(strace_words(duration)).arg(format!("--attach={process}"));
    let mut strace = Helper(strace.spawn().context("cannot run strace")?);
    sleep(duration);
    ensure!(strace.0.try_wait()?.is_none(), "strace cannot attach to the member: run this as root");
    Ok(())
}

impl Bench {
    /// Counts the locks that are lost while one disk stalls. Each member serves one.
    pub(super) fn sessions(&self, cluster: &Cluster<'_>, role: Role) -> Result<Values> {
        let program = self.etcdctl.as_ref().context("etcd's client is missing")?;
        let clients = cluster.clients();
        let mut holders = Vec::new();
        for endpoint in clients.iter().map(ToString::to_string) {
            let mut lock = Command::new(program);
            lock.args(self.load.tls.iter().flat_map(Certificates::client_flags));
            lock.args(["--endpoints", &endpoint, "lock", "--ttl=10", &endpoint]);
            let mut holder = Helper(lock.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?);
            let output = holder.0.stdout.as_mut().context("etcdctl has no output")?;
            BufReader::new(output).lines().next().context("etcdctl has got no lock")??;
            holders.push(holder);
        }
        let leader = self.load.leader(&clients)?;
        let follower = |number: usize| (leader + number) % clients.len();
        let victim = match role {
            Role::Leader => leader,
            Role::Follower => follower(1),
        };
        // A member notices its disk only when it writes, and falls behind only after many writes.
        let words = ["--op=put", "--rate=100", "--seconds=26"];
        let puts = self.load.spawn(&[clients[follower(2)]], &words)?;
        let stalled = stall_disk(cluster.process(victim)?, LONG_STALL);
        stalled.and(puts.finish())?;
        let mut lost = 0.0;
        for holder in &mut holders {
            lost += f64::from(holder.0.try_wait()?.is_some());
        }
        Ok(Values::from([("lost_sessions".to_owned(), lost)]))
    }

    /// Puts as fast as these clients can, with linearizable reads on a schedule beside them.
    pub(super) fn slow_disks(&self, cluster: &Cluster<'_>, clients: u32) -> Result<Values> {
        let leader = [self.leader(cluster)?];
        let reads = self.load.spawn(&leader, &["--op=range", "--rate=1000", "--seconds=8"])?;
        let in_flight = format!("--in-flight={clients}");
        let puts = self.load.run(&leader, &["--op=put", &in_flight, "--seconds=8"]);
        let (reads, puts, mut values) = (reads.finish()?, puts?, Values::new());
        put(&mut values, metric::RATE, puts.rate);
        put(&mut values, metric::P50, puts.latency_ms.p50);
        put(&mut values, "read_p99_ms", reads.latency_ms.p99);
        put(&mut values, metric::FAILED, (puts.failed() + reads.failed()) as f64);
        Ok(values)
    }

    /// Stalls the disk of the leader once, during puts and linearizable reads on a schedule.
    pub(super) fn stall(&self, cluster: &Cluster<'_>) -> Result<Values> {
        let clients = cluster.clients();
        let leader = self.load.leader(&clients)?;
        let start = |op| self.load.spawn(&[clients[leader]], &[op, "--rate=200", "--seconds=5"]);
        let (puts, reads) = (start("--op=put")?, start("--op=range")?);
        sleep(Duration::from_secs(2));
        let stalled = stall_disk(cluster.process(leader)?, STALL);
        let (puts, reads, mut values) = (puts.finish()?, reads.finish()?, Values::new());
        stalled?;
        put(&mut values, "put_p99_ms", puts.latency_ms.p99);
        put(&mut values, "read_p99_ms", reads.latency_ms.p99);
        put(&mut values, "leader_changes", f64::from(self.load.leader(&clients)? != leader));
        put(&mut values, metric::FAILED, (puts.failed() + reads.failed()) as f64);
        Ok(values)
    }
}
