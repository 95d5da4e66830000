//! Tests with full and read-only disks, which are small file systems in memory.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::programs::require;
use tests::{Cluster, Options, Server, converge, wait};

use super::history::{self, Did};
use super::observer::Observer;
use super::workload::Workload;
use super::{CLIENTS, WRITES, run, server};

/// Size of the disk that a file of the test fills, in MiB.
const DISK_MIB: u32 = 300;
/// Size of the disk that clients fill, in MiB: a few segments of the log.
const TINY_DISK_MIB: u32 = 48;
/// Size of the values that fill it, in bytes.
const VALUE_BYTES: usize = 900_000;
/// Time limit until a disk has space again after keys were deleted.
const FREE_MAX: std::time::Duration = std::time::Duration::from_secs(60);
/// Time limit until a member has used up its reserved space.
const FULL_MAX: std::time::Duration = std::time::Duration::from_secs(30);

/// A small disk, mounted at a member's directory. It is unmounted on drop.
pub(super) struct SmallDisk {
    at: PathBuf,
}

impl SmallDisk {
    pub(super) fn check() -> Result<()> {
        ensure!(rustix::process::geteuid().is_root(), "mounting a small disk needs root");
        tests::programs::on_path("mount").map(|_| ())
    }

    pub(super) fn mount(at: &Path, mebibytes: u32) -> Result<SmallDisk> {
        let size = format!("size={mebibytes}m");
        SmallDisk::mount_with(&["-t", "tmpfs", "-o", &size], Path::new("holdfast"), at)
    }

    /// Mounts this disk once more, read-only.
    fn read_only(&self, at: &Path) -> Result<SmallDisk> {
        SmallDisk::mount_with(&["-o", "bind,ro"], &self.at, at)
    }

    fn mount_with(options: &[&str], source: &Path, at: &Path) -> Result<SmallDisk> {
        fs::create_dir_all(at)?;
        let status = Command::new("mount").args(options).args([source, at]).status();
        let status = status.context("cannot run mount")?;
        ensure!(status.success(), "mount ended with {status}");
        Ok(SmallDisk { at: at.to_path_buf() })
    }

    pub(super) fn ballast(&self) -> PathBuf {
        self.at.join("ballast")
    }

    /// Fills the disk completely.
    fn fill(&self) -> Result<()> {
        let mut file = File::create(self.ballast())?;
        let block = vec![0; 64 << 10];
        while file.write_all(&block).is_ok() {}
        while file.write_all(&block[..1]).is_ok() {}
        Ok(())
    }

    /// Frees the space that `fill` used.
    pub(super) fn free(&self) -> Result<()> {
        Ok(fs::remove_file(self.ballast())?)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The member is killed before. Uses a lazy unmount, in case the kernel has not closed its
        // files yet.
        let _ = Command::new("umount").arg("-l").arg(&self.at).status();
    }
}

/// Waits until no more writes are acknowledged, or the member ends.
async fn until_full(cluster: &mut Cluster, work: &Workload) -> Result<()> {
    let mut last = (work.acknowledged(), std::time::Instant::now());
    wait::until_async("a disk to be full", FULL_MAX, async || {
        let now = work.acknowledged();
        if now != last.0 {
            last = (now, std::time::Instant::now());
        }
        let is_silent = last.1.elapsed() > std::time::Duration::from_secs(3);
        (is_silent || !cluster.is_running(0)).then_some(())
    })
    .await
}

async fn fill_and_free(cluster: &mut Cluster, disk: &SmallDisk) -> Result<()> {
    cluster.start_all()?;
    let urls = cluster.client_urls();
    let mut work = Workload::start(&urls, CLIENTS)?;
    // Large values use up the reserved space quickly.
    work.add_large(CLIENTS, &urls)?;
    work.progress(WRITES).await.context("while there was space")?;
    disk.fill()?;
    until_full(cluster, &work).await?;
    disk.free()?;
    // The member may have stopped or continued. It is restarted in both cases.
    cluster.kill(0);
    cluster.start_member(0)?;
    if let Err(error) = work.progress(WRITES).await {
        let (status, put) =
            (cluster.client(0)?.status().await, cluster.client(0)?.put("k", "").await);
        let said = cluster.process_mut(0)?.last_words();
        return Err(
            error.context(format!("when there was space again: {put:?}, {status:?}, {said}"))
        );
    }
    let history = work.finish().await;
    let last = cluster.client(0)?.put("end", "").await?;
    let truth = Observer::start(&urls, 0)?.finish(last).await?;
    let writes = history.iter().filter(|done| !matches!(done.did, Did::Read { .. })).count();
    println!("{} of {writes} writes are there", truth.len());
    history::check(&truth, &history)
}

async fn fill_and_delete(cluster: &mut Cluster) -> Result<()> {
    cluster.start_all()?;
    let client = cluster.client(0)?;
    let value = "x".repeat(VALUE_BYTES);
    let mut written = 0;
    let refused = loop {
        match client.put(&format!("key{written}"), &value).await {
            Ok(_) => written += 1,
            Err(refused) => break refused,
        }
        ensure!(written < 100, "the disk took {written} values");
    };
    ensure!(refused.message() == "etcdserver: mvcc: database space exceeded", "{refused}");
    wait::until_async("the status to name the cause", FULL_MAX, async || {
        let errors = client.status().await.ok()?.errors;
        errors.iter().any(|error| error.contains("the disk is full")).then_some(())
    })
    .await?;
    converge::metric(&[cluster.client_url(0)], "holdfast_disk_full", |full| full > 0.0).await?;
    wait::until("the log to name the cause", FULL_MAX, || {
        let said = cluster.process_mut(0).ok()?.said();
        said.contains("disk is full").then_some(())
    })?;

    // After a restart, the member still has all data.
    cluster.kill(0);
    cluster.start_member(0)?;
    let client = cluster.client(0)?;
    let all = pb::DeleteRangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        ..Default::default()
    };
    let deleted = client.kv().delete_range(all).await?.into_inner();
    ensure!(deleted.deleted == written, "{deleted:?} of {written} values");
    let revision = tests::client::revision(deleted.header.as_ref());
    client.kv().compact(pb::CompactionRequest { revision, physical: true }).await?;
    let disarm = pb::AlarmRequest { action: 2, member_id: 0, alarm: 1 };
    wait::until_async("space for new keys", FREE_MAX, async || {
        client.maintenance().alarm(disarm).await.ok()?;
        client.put("new", &value).await.ok()
    })
    .await?;
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn full_disk_loses_nothing_that_was_acknowledged() {
        require(SmallDisk::check());
        run(async {
            let mut cluster = Cluster::prepare(Options::new(server(), 1))?;
            let disk = SmallDisk::mount(&cluster.data(0), DISK_MIB)?;
            let result = fill_and_free(&mut cluster, &disk).await;
            cluster.kill(0);
            drop(disk);
            result
        });
    }

    #[test]
    fn keys_can_be_deleted_on_a_full_disk_and_make_space_for_others() {
        require(SmallDisk::check());
        run(async {
            let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            let disk = SmallDisk::mount(&cluster.data(0), TINY_DISK_MIB)?;
            let result = fill_and_delete(&mut cluster).await;
            cluster.kill(0);
            drop(disk);
            result
        });
    }

    #[test]
    fn data_on_a_read_only_mount_is_verified_unless_its_member_runs() {
        require(SmallDisk::check());
        run(async {
            let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            let disk = SmallDisk::mount(&cluster.data(0), DISK_MIB)?;
            let read_only = disk.read_only(&cluster.directory().join("read-only"))?;
            let mut verify = Command::new(tests::programs::holdfast()?);
            verify.arg("verify").arg(&read_only.at);
            cluster.start_all()?;
            cluster.client(0)?.put("key", "value").await?;

            let refused = verify.output()?;
            ensure!(
                String::from_utf8_lossy(&refused.stderr).contains("another process"),
                "{refused:?}"
            );
            cluster.stop(0)?;
            let verified = verify.output()?;
            ensure!(verified.status.success(), "{verified:?}");
            Ok(())
        });
    }
}
