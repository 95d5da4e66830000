//! Tests with slow and stalled disks: strace delays the syncs of running members.

use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tests::programs::{on_path, require};
use tests::{Options, wait};

use super::{Scene, WRITES, run, server};

/// Time limit for a delayed sync.
const SYNC_MAX: Duration = Duration::from_secs(30);
/// Number of writes that members with slow disks must acknowledge.
const SLOW_WRITES: u64 = 10;

/// Delays the syncs of a running process until it is dropped.
pub(crate) struct SlowDisk {
    strace: Child,
    log: tempfile::NamedTempFile,
}

impl SlowDisk {
    pub(crate) fn check() -> Result<()> {
        ensure!(rustix::process::geteuid().is_root(), "tracing another process needs root");
        on_path("strace").map(|_| ())
    }

    /// Delays the syncs of the process `id` by `delay`. If `is_once`, delays only the first sync of
    /// each thread.
    pub(crate) fn begin(id: u32, delay: Duration, is_once: bool) -> Result<SlowDisk> {
        let log = tempfile::NamedTempFile::new()?;
        let when = if is_once { ":when=1" } else { "" };
        let inject = format!("inject=fdatasync:delay_exit={}{when}", delay.as_micros());
        let strace = Command::new(on_path("strace")?)
            .args(["-f", "-e", "trace=fdatasync", "-e", &inject, "-p", &id.to_string(), "-o"])
            .arg(log.path())
            .stderr(Stdio::null())
            .spawn()
            .context("cannot run strace")?;
        Ok(SlowDisk { strace, log })
    }

    /// Waits until a delayed sync has ended.
    async fn delayed(&self) -> Result<()> {
        wait::until_async("a sync that was delayed", SYNC_MAX, async || {
            fs::read_to_string(self.log.path()).ok()?.contains("DELAYED").then_some(())
        })
        .await
    }
}

impl Drop for SlowDisk {
    fn drop(&mut self) {
        // When strace ends, the kernel lets the process continue.
        let _ = self.strace.kill();
        let _ = self.strace.wait();
    }
}

async fn term(scene: &Scene, among: &[usize]) -> Result<(usize, u64)> {
    let leader = scene.cluster.leader_among(among).await?;
    Ok((leader, scene.cluster.client(leader)?.status().await?.raft_term))
}

#[cfg(feature = "all-levels")]
mod gate {
    use etcd_api::etcdserverpb as pb;
    use tests::{Cluster, Server};

    use super::*;
    use crate::process::recover::holdfast;

    /// More writes than a leader sends to a follower without an answer.
    const UNANSWERED_WRITES: usize = 300;

    #[test]
    fn follower_with_a_hung_disk_fails_the_check_and_renews_leases() {
        require(SlowDisk::check());
        run(async {
            let mut cluster = Cluster::start(Options::new(Server::Holdfast, 3))?;
            let at = cluster.leader().await?;
            let victim = (at + 1) % 3;
            let (leader, follower) = (cluster.client(at)?, cluster.client(victim)?);
            leader.lease().lease_grant(pb::LeaseGrantRequest { id: 1, ttl: 3_600 }).await?;
            let url = cluster.client_url(at);
            let check = || holdfast(&["check", "--endpoints", &url]);

            let id = cluster.process_mut(victim)?.id();
            let disk = SlowDisk::begin(id, Duration::from_secs(600), false)?;
            wait::until_async("the check to name the disk", SYNC_MAX, async || {
                leader.put("a", "1").await.ok()?;
                check().err()?.to_string().contains("s for its disk").then_some(())
            })
            .await?;
            let mut revision = 0;
            for _ in 0..UNANSWERED_WRITES {
                revision = leader.put("a", "2").await?;
            }
            let renewal = tokio_stream::once(pb::LeaseKeepAliveRequest { id: 1 });
            let mut answers = follower.lease().lease_keep_alive(renewal).await?.into_inner();
            let answer = answers.message().await?.context("the renewal has no answer")?;
            let has_lagged = answer.header.is_some_and(|it| it.revision < revision);
            ensure!(answer.ttl == 3_600 && has_lagged, "{answer:?} at revision {revision}");

            drop(disk);
            // Other findings depend on this machine, such as on its free space.
            wait::until("the check to find all voters sound", SYNC_MAX, || {
                let said = check().unwrap_or_else(|error| error.to_string());
                said.contains("all 3 voters answer").then_some(())
            })
        });
    }

    #[test]
    fn stall_of_one_disk_changes_no_leader() {
        require(SlowDisk::check());
        run(async {
            let mut scene = Scene::start(Options::new(server(), 3)).await?;
            for is_leaders in [true, false] {
                let before = term(&scene, &[0, 1, 2]).await?;
                let victim = if is_leaders { before.0 } else { (before.0 + 1) % 3 };
                let id = scene.cluster.process_mut(victim)?.id();
                let disk = SlowDisk::begin(id, Duration::from_secs(5), true)?;
                disk.delayed().await.with_context(|| format!("{victim} does not sync"))?;
                drop(disk);
                let after = term(&scene, &[0, 1, 2]).await?;
                ensure!(
                    before == after,
                    "the leader changed after disk {victim} stalled: {before:?}, then {after:?}"
                );
                scene.work.progress(WRITES).await.context("after the stall")?;
            }
            scene.finish().await
        });
    }

    #[test]
    fn members_with_slow_disks_replace_their_leader() {
        require(SlowDisk::check());
        run(async {
            let mut scene = Scene::start(Options::new(server(), 3)).await?;
            let (leader, before) = term(&scene, &[0, 1, 2]).await?;
            let others: Vec<usize> = (0..3).filter(|at| *at != leader).collect();
            let mut disks = Vec::new();
            for other in &others {
                let id = scene.cluster.process_mut(*other)?.id();
                disks.push(SlowDisk::begin(id, Duration::from_millis(700), false)?);
            }
            for disk in &disks {
                disk.delayed().await?;
            }
            scene.cluster.kill(leader);
            let (next, after) = term(&scene, &others).await?;
            ensure!(before < after, "{next} leads term {after}, and {leader} led term {before}");
            scene.work.progress(SLOW_WRITES).await.context("with slow disks")?;
            drop(disks);
            scene.cluster.start_member(leader)?;
            scene.finish().await
        });
    }
}
