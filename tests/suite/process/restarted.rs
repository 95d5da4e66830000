//! What a member shows between its start and the moment at which it has caught up.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Client, Cluster, Options, Server, programs, wait};
use tonic::{Code, Status};

use super::run;

const PATIENCE: Duration = Duration::from_secs(60);

async fn read(client: &Client) -> Result<bytes::Bytes, Status> {
    let range =
        pb::RangeRequest { key: "primary".into(), serializable: true, ..Default::default() };
    let found = client.kv().range(range).await?.into_inner().kvs.pop();
    Ok(found.unwrap_or_default().value)
}

/// Lets the first member miss a write, and starts it again while the others are frozen.
async fn restart_behind(flags: &[&str]) -> Result<(Cluster, Client)> {
    let mut cluster = Cluster::start(Options::new(Server::Holdfast, 3).in_memory())?;
    cluster.client(0)?.put("primary", "old").await?;
    cluster.stop(0)?;
    let leader = cluster.leader_among(&[1, 2]).await?;
    cluster.client(leader)?.put("primary", "new").await?;
    (1..3).try_for_each(|at| cluster.process_mut(at)?.pause())?;
    cluster.launch_with(0, flags, &[])?;
    let client = cluster.client(0)?;
    wait::until_async("the status", PATIENCE, async || client.status().await.ok()).await?;
    Ok((cluster, client))
}

#[test]
fn read_waits_for_a_leader_that_answers_in_time() {
    run(async {
        let (mut cluster, client) = restart_behind(&["--election-timeout=20000"]).await?;
        let resume = async {
            client.status().await?;
            (1..3).try_for_each(|at| cluster.process_mut(at)?.resume())
        };
        let (value, resumed) = tokio::join!(read(&client), resume);
        ensure!(value? == "new", "the member has shown its old state");
        resumed
    });
}

#[test]
fn member_that_finds_no_leader_stays_readable() {
    run(async {
        let (_cluster, client) = restart_behind(&[]).await?;
        ensure!(read(&client).await? == "old", "its own state is not served");
        Ok(())
    });
}

#[test]
fn member_that_must_catch_up_serves_only_status_and_snapshots_until_then() {
    run(async {
        let (mut cluster, client) = restart_behind(&["--require-catch-up"]).await?;
        let early = read(&client).await.map_err(|status| status.code());
        ensure!(early == Err(Code::Unavailable), "the read has got {early:?}");
        let saved = Command::new(programs::holdfast()?)
            .args(["snapshot", "save", "saved", "--endpoints", &cluster.client_urls().join(",")])
            .current_dir(cluster.directory())
            .output()?;
        ensure!(saved.status.success(), "{saved:?}");

        (1..3).try_for_each(|at| cluster.process_mut(at)?.resume())?;
        let first =
            wait::until_async("a read", PATIENCE, async || read(&client).await.ok()).await?;
        ensure!(first == "new", "the member has shown its old state");
        (1..3).for_each(|at| cluster.kill(at));
        ensure!(read(&client).await? == "new", "it has caught up, and needs no leader now");
        Ok(())
    });
}
