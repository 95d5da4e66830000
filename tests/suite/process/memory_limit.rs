//! Members in control groups are never killed for memory, and serve what fits.
//!
//! `cargo xtask soak` runs the stress test. `MEMORY_SEEDS=0..100 MEMORY_MIB=512` selects its seeds
//! and its limit, best with an optimized server. Without them it runs one seed, with keys and
//! values that fill a member soon.

mod bursts;
mod crowd;
mod load;
mod oracles;
mod stress;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::cgroup::Group;
use tests::programs::require;
use tests::{Cluster, Options, Server, converge};

use self::stress::Scenario;
use super::run;
use super::slow_disks::SlowDisk;

fn one_member(group: &Arc<Group>, flags: &[&str]) -> Result<Cluster> {
    let options = Options::new(Server::Holdfast, 1).flags(flags);
    Cluster::start(Options { groups: vec![Arc::clone(group)], ..options })
}

/// Returns the checksums of all files of a member.
fn files(data: &Path) -> Result<BTreeMap<PathBuf, u32>> {
    let entries = fs::read_dir(data.join("member"))?.chain(fs::read_dir(data.join("member/wal"))?);
    let paths = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file());
    paths.map(|path| Ok((path.clone(), crc32c::crc32c(&fs::read(path)?)))).collect()
}

#[cfg(feature = "all-levels")]
mod soak {
    use super::*;

    #[test]
    fn alone_full_members_are_fed_restarted_restored_and_emptied_within_their_limit() {
        require(SlowDisk::check().and_then(|()| Group::new(1)));
        run(async {
            let mebibytes = env::var("MEMORY_MIB").map_or(Ok(256), |text| text.parse())?;
            let Ok(seeds) = env::var("MEMORY_SEEDS") else {
                let mut scenario = Scenario::draw(xtask::sample::read()?.into(), mebibytes);
                (scenario.mix.key_bytes, scenario.mix.keys) = (1000, u64::MAX);
                return scenario.run().await;
            };
            let (first, end) =
                seeds.split_once("..").context("MEMORY_SEEDS must be like 0..100")?;
            for seed in first.parse()?..end.parse()? {
                Scenario::draw(seed, mebibytes).run().await.context(format!("seed {seed}"))?;
            }
            Ok(())
        });
    }
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn budget_follows_a_limit_that_changes_in_place() {
        let group = require(Group::new(512).map(Arc::new));
        run(async {
            let cluster = one_member(&group, &[])?;
            for (limit, index) in [(256, 85), (1024, 341)] {
                group.set_limit(limit)?;
                let is_new =
                    |bytes: f64| (bytes / f64::from(1 << 20) - f64::from(index)).abs() < 1.0;
                converge::metric(&cluster.client_urls(), "holdfast_index_limit_bytes", is_new)
                    .await?;
            }
            Ok(())
        });
    }

    #[test]
    fn start_in_too_small_a_limit_changes_nothing_and_names_one_that_is_enough() {
        let group = require(Group::new(1024).map(Arc::new));
        // With swap, the start would only be slow.
        let swap = fs::read_to_string("/proc/swaps").unwrap_or_default().lines().nth(1).is_none();
        require(swap.then_some(()).context("there is swap"));
        run(async {
            let mut cluster = one_member(&group, &["--storage-format=snapshots"])?;
            let (client, value) = (cluster.client(0)?, "v".repeat(1 << 20));
            for key in 0..120 {
                client.put(&key.to_string(), &value).await?;
            }
            cluster.stop(0)?;
            let before = files(&cluster.data(0))?;
            group.set_limit(100)?;
            cluster.launch(0)?;
            let said = cluster.await_end(0)?;
            let (_, needed) = said.split_once("it needs about ").with_context(|| said.clone())?;
            ensure!(files(&cluster.data(0))? == before, "the failed start has changed files");
            group.set_limit(needed.split(' ').next().unwrap_or_default().parse()?)?;
            cluster.start_member(0)?;
            ensure!(cluster.client(0)?.range("119").await?.count == 1 && group.kills()? == 0);
            Ok(())
        });
    }

    #[test]
    fn transaction_that_keeps_too_many_values_is_refused() {
        let group = require(Group::new(256).map(Arc::new));
        run(async {
            let cluster = one_member(&group, &[])?;
            let (client, value, mut success) =
                (cluster.client(0)?, "v".repeat(1 << 20), Vec::new());
            for key in (0..20).map(|key| key.to_string()) {
                client.put(&key, &value).await?;
                let put =
                    pb::PutRequest { key: key.into(), ignore_value: true, ..Default::default() };
                success.push(pb::RequestOp {
                    request: Some(pb::request_op::Request::RequestPut(put)),
                });
            }
            let txn =
                |len| pb::TxnRequest { success: success[..len].to_vec(), ..Default::default() };
            client.kv().txn(txn(10)).await?;
            let refusal = client.kv().txn(txn(20)).await.err().context("it was accepted")?;
            ensure!(refusal.message().contains("ignore_value"), refusal);
            Ok(())
        });
    }
}
