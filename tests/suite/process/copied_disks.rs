//! Tests with copies of data directories: clones at other addresses, and disks that are put back.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Client, Cluster, Options, Server, wait};
use tokio::time::timeout;

use super::run;

const PATIENCE: Duration = Duration::from_secs(30);

/// How long a write gets that must not succeed.
const WRITE_TIME: Duration = Duration::from_secs(2);

fn options() -> Options {
    Options::new(Server::Holdfast, 3)
}

pub(super) fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = Command::new("cp").args(["-a", "--sparse=always"]).args([from, to]).status()?;
    ensure!(copied.success(), "cannot copy {}", from.display());
    Ok(())
}

pub(super) async fn takes_writes(client: &Client) -> bool {
    matches!(timeout(WRITE_TIME, client.put("probe", "")).await, Ok(Ok(_)))
}

pub(super) async fn await_key(client: &Client, key: &str) -> Result<()> {
    let has_it = async || client.range(key).await.ok().filter(|found| found.count == 1);
    wait::until_async(format!("the key {key}"), PATIENCE, has_it).await.map(drop)
}

/// Returns a cluster with a key, in which one follower is down, and the numbers of the leader and
/// of that follower.
async fn without_a_follower() -> Result<(Cluster, usize, usize)> {
    let mut cluster = Cluster::start(options())?;
    let leader = cluster.leader().await?;
    let follower = (leader + 1) % 3;
    cluster.client(follower)?.put("before", "").await?;
    cluster.stop(follower)?;
    Ok((cluster, leader, follower))
}

#[test]
fn clone_takes_no_part_and_can_become_a_cluster_of_its_own() {
    run(async {
        let (mut original, leader, cloned) = without_a_follower().await?;
        let mut clones = Cluster::prepare(options())?;
        copy(&original.data(cloned), &clones.data(cloned))?;
        clones.launch(cloned)?;
        clones.process_mut(cloned)?.wait_for("may run on a copy of member", PATIENCE)?;
        ensure!(!takes_writes(&clones.client(cloned)?).await, "the clone writes into the original");
        original.kill((leader + 2) % 3);
        ensure!(!takes_writes(&original.client(leader)?).await, "the clone counts for a majority");

        original.start_all()?;
        await_key(&original.client(cloned)?, "before").await?;
        clones.stop(cloned)?;
        clones.launch_with(cloned, &["--force-new-cluster"], &[])?;
        await_key(&clones.client(cloned)?, "before").await?;
        clones.client(cloned)?.put("own", "").await?;
        ensure!(
            original.client(leader)?.range("own").await?.count == 0,
            "it is no separate cluster"
        );
        Ok(())
    });
}

#[test]
fn member_that_has_moved_takes_part_once_the_list_has_its_address() {
    run(async {
        let (cluster, leader, moved) = without_a_follower().await?;
        let mut elsewhere = Cluster::prepare(options())?;
        copy(&cluster.data(moved), &elsewhere.data(moved))?;
        elsewhere.launch(moved)?;
        let client = cluster.client(leader)?;
        let members = client.members().await?;
        let id = members.iter().find(|one| one.name == format!("m{moved}")).map_or(0, |one| one.id);
        let peer_ur_ls = vec![elsewhere.peer_url(moved)];
        client.cluster().member_update(pb::MemberUpdateRequest { id, peer_ur_ls }).await?;
        client.put("after", "").await?;
        await_key(&elsewhere.client(moved)?, "after").await
    });
}

#[test]
fn member_whose_disk_is_put_back_waits_for_all_voters_and_catches_up() {
    run(async {
        let (mut cluster, leader, follower) = without_a_follower().await?;
        let image = cluster.directory().join("image");
        copy(&cluster.data(follower), &image)?;
        cluster.start_member(follower)?;
        cluster.kill((leader + 2) % 3);
        cluster.client(leader)?.put("after", "").await?;

        cluster.wipe(follower)?;
        copy(&image, &cluster.data(follower))?;
        cluster.launch(follower)?;
        cluster.process_mut(follower)?.wait_for("rolled back to an earlier state", PATIENCE)?;
        ensure!(!takes_writes(&cluster.client(leader)?).await, "it counts for a majority");
        cluster.start_all()?;
        for at in 0..3 {
            await_key(&cluster.client(at)?, "after").await?;
        }
        Ok(())
    });
}

#[test]
fn cluster_whose_disks_are_all_put_back_continues_from_there() {
    run(async {
        let (mut cluster, leader, first) = without_a_follower().await?;
        let images = [0, 1, 2].map(|at| cluster.directory().join(format!("image{at}")));
        // The images are not of one moment.
        cluster.client(leader)?.put("between", "").await?;
        for at in (0..3).filter(|at| *at != first) {
            cluster.stop(at)?;
        }
        (0..3).try_for_each(|at| copy(&cluster.data(at), &images[at]))?;
        cluster.start_all()?;
        await_key(&cluster.client(first)?, "between").await?;
        cluster.client(first)?.put("after", "").await?;

        for (at, image) in images.iter().enumerate() {
            cluster.wipe(at)?;
            copy(image, &cluster.data(at))?;
        }
        cluster.start_all()?;
        await_key(&cluster.client(first)?, "between").await?;
        ensure!(cluster.client(first)?.range("after").await?.count == 0, "a later key is there");
        Ok(cluster.client(first)?.put("again", "").await.map(drop)?)
    });
}
