//! Following a source that is many times as large as the memory of the copy.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::programs::require;
use tests::wait::{until, until_async};
use tests::{Cluster, Options, Server, alone};

use super::budget::with_exact_rss;
use super::disk::SmallDisk;
use super::follow::{assert_same, await_state, follower};
use super::run;

/// The log keeps little for members that lag, so that the budget decides.
const FLAGS: [&str; 3] =
    ["--memory-budget-bytes=8000000", "--snapshot-catchup-entries=1", "--unsafe-no-fsync"];

const VALUE_BYTES: usize = 100_000;

/// The most memory that a member may take beside what an idle one has, in megabytes.
const GROWTH_MAX: f64 = 100.0;

const PATIENCE: Duration = Duration::from_secs(120);

async fn source(megabytes: usize) -> Result<Cluster> {
    let source = Cluster::start(Options::new(Server::Holdfast, 1).flags(&["--unsafe-no-fsync"]))?;
    let mut kv = source.client(0)?.kv();
    for number in 0..megabytes * 1_000_000 / VALUE_BYTES {
        let value = format!("{number:010}").repeat(VALUE_BYTES / 10).into();
        let key = format!("key{}", number % 1_000).into();
        kv.put(pb::PutRequest { key, value, ..Default::default() }).await?;
    }
    Ok(source)
}

/// Waits until the segments of a member have one copy of the source, and no more.
fn await_one_copy(copy: &Cluster, at: usize, megabytes: u64) -> Result<()> {
    until("the removal of the pieces", PATIENCE, || {
        let files = fs::read_dir(copy.data(at).join("member")).ok()?;
        let bytes: u64 = files.flatten().filter_map(|it| Some(it.metadata().ok()?.len())).sum();
        (megabytes..megabytes * 5 / 4).contains(&(bytes / 1_000_000)).then_some(())
    })
}

#[test]
fn alone_copy_of_a_large_source_takes_little_memory() {
    run(async {
        let source = source(120).await?;
        let mut idle = Cluster::start(with_exact_rss(&FLAGS))?;
        let idle = alone::memory(idle.process_mut(0)?.id())?.peak;
        let mut options = follower(&source, 2, &FLAGS);
        options.variables = with_exact_rss(&[]).variables;
        let mut copy = Cluster::start(options)?;
        for at in 0..2 {
            assert_same(&source.client(0)?, &copy.client(at)?).await?;
        }
        for at in 0..2 {
            await_one_copy(&copy, at, 120)?;
        }
        // Only the database file has the hash of a password.
        let user = pb::AuthUserAddRequest {
            name: "alice".to_owned(),
            password: "wonder".to_owned(),
            ..Default::default()
        };
        source.client(0)?.auth().user_add(user).await?;
        let leader = copy.leader().await?;
        copy.process_mut(leader)?.wait_for("took over the users", PATIENCE)?;
        for at in 0..2 {
            let peak = alone::memory(copy.process_mut(at)?.id())?.peak;
            println!("member {at} took {peak:.0} MB, an idle one {idle:.0} MB");
            ensure!(peak < idle + GROWTH_MAX, "{peak:.0} MB, and an idle member has {idle:.0}");
        }
        Ok(())
    });
}

#[test]
fn copy_is_made_again_when_the_source_has_compacted_what_it_lacks() {
    run(async {
        let source = source(5).await?;
        let client = source.client(0)?;
        let mut copy = Cluster::start(follower(&source, 1, &FLAGS))?;
        assert_same(&client, &copy.client(0)?).await?;
        copy.stop(0)?;
        client.put("key1", "missed").await?;
        let revision = client.put("key7", "missed too").await?;
        client.kv().compact(pb::CompactionRequest { revision, physical: true }).await?;
        copy.start_all()?;
        client.put("txn", "later").await?;
        assert_same(&client, &copy.client(0)?).await
    });
}

#[test]
fn copy_that_is_short_of_space_keeps_no_more_history_than_the_source() {
    run(async {
        let source = source(0).await?;
        let client = source.client(0)?;
        let copy = Cluster::start(follower(&source, 1, &["--quota-backend-bytes=2000000"]))?;
        await_state(&copy, "following")?;
        let mut revision = 0;
        for _ in 0..25 {
            revision = client.put("key", &"v".repeat(VALUE_BYTES)).await?;
        }
        assert_same(&client, &copy.client(0)?).await?;
        client.kv().compact(pb::CompactionRequest { revision, physical: true }).await?;
        let mut kv = copy.client(0)?.kv();
        let old =
            pb::RangeRequest { key: "key".into(), revision: revision - 1, ..Default::default() };
        until_async("a compaction of the copy", PATIENCE, async || {
            kv.range(old.clone()).await.err().filter(|it| it.message().contains("compacted"))
        })
        .await
        .map(drop)
    });
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn copy_names_a_full_disk_and_is_made_when_there_is_space() {
        require(SmallDisk::check());
        run(async {
            let source = source(30).await?;
            let mut copy = Cluster::prepare(follower(&source, 1, &FLAGS))?;
            let disk = SmallDisk::mount(&copy.data(0), 250)?;
            fs::write(disk.ballast(), vec![0; 210 << 20])?;
            let result = async {
                copy.start_all()?;
                copy.process_mut(0)?
                    .wait_for("the copy cannot be stored: the disk is full", PATIENCE)?;
                disk.free()?;
                await_state(&copy, "following")?;
                assert_same(&source.client(0)?, &copy.client(0)?).await?;
                await_one_copy(&copy, 0, 30)
            };
            let result = result.await;
            copy.kill(0);
            result
        });
    }
}
