//! Ways in which a member that votes alone, or a promoted copy, could become a second cluster.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options, Server, converge, programs, wait};

use super::comparison::{DIFFERS, await_status, check_quarantine};
use super::copied_disks::{await_key, copy, takes_writes};
use super::follow::{await_state, follow, follower};
use super::formats::restore;
use super::run;

const PATIENCE: Duration = Duration::from_secs(60);

fn options(members: usize) -> Options {
    Options::new(Server::Holdfast, members)
}

/// Adds a member to a cluster, and waits until it has its role.
pub(super) async fn add(cluster: &mut Cluster, is_learner: bool) -> Result<()> {
    let (at, client) = (cluster.join()?, cluster.client(0)?);
    let request = pb::MemberAddRequest { peer_ur_ls: vec![cluster.peer_url(at)], is_learner };
    let add = async || client.cluster().member_add(request.clone()).await.ok();
    wait::until_async("the member to be added", PATIENCE, add).await?;
    cluster.start_member(at)?;
    let client = cluster.client(at)?;
    let has_role = async || client.status().await.ok().filter(|it| it.is_learner == is_learner);
    wait::until_async("its role", PATIENCE, has_role).await.map(drop)
}

/// Returns three members. The first is down, with its disk from when it voted alone.
async fn put_back_to_one() -> Result<Cluster> {
    let mut cluster = Cluster::start(options(1))?;
    cluster.client(0)?.put("before", "").await?;
    cluster.stop(0)?;
    let image = cluster.directory().join("image");
    copy(&cluster.data(0), &image)?;
    cluster.start_member(0)?;
    add(&mut cluster, false).await?;
    add(&mut cluster, false).await?;
    cluster.client(1)?.put("after", "").await?;
    cluster.wipe(0)?;
    copy(&image, &cluster.data(0))?;
    Ok(cluster)
}

#[test]
fn member_that_is_put_back_to_when_it_voted_alone_catches_up() {
    run(async {
        let mut cluster = put_back_to_one().await?;
        cluster.launch(0)?;
        await_key(&cluster.client(0)?, "after").await?;
        cluster.client(0)?.put("again", "").await?;
        await_key(&cluster.client(2)?, "again").await
    });
}

#[test]
fn founder_that_has_lost_its_disk_does_not_lead_an_empty_store() {
    run(async {
        let mut cluster = put_back_to_one().await?;
        cluster.wipe(0)?;
        cluster.launch(0)?;
        let said = cluster.await_end(0)?;
        ensure!(!said.contains("became leader"), "{said}");
        Ok(())
    });
}

#[test]
fn sole_voter_that_is_contradicted_stops_and_keeps_its_writes() {
    run(async {
        let mut cluster = put_back_to_one().await?;
        [1, 2].into_iter().try_for_each(|at| cluster.process_mut(at)?.pause())?;
        cluster.start_member(0)?;
        cluster.client(0)?.put("alone", "1").await?;
        cluster.client(0)?.put("alone", "2").await?;
        [1, 2].into_iter().try_for_each(|at| cluster.process_mut(at)?.resume())?;
        cluster.process_mut(0)?.wait_for(DIFFERS, PATIENCE)?;
        check_quarantine(&cluster, 0).await?;
        cluster.kill(0);
        cluster.launch(0)?;
        await_status(&[cluster.client_url(0)], "the writes of its revisions 3 to 4")?;
        check_quarantine(&cluster, 0).await?;
        await_key(&cluster.client(1)?, "after").await?;
        ensure!(cluster.client(1)?.range("alone").await?.count == 0, "the others took its writes");

        let mut saved = Cluster::prepare(options(1))?;
        restore(&cluster.directory().join("odd.db"), &saved)?;
        saved.start_member(0)?;
        await_key(&saved.client(0)?, "alone").await
    });
}

#[test]
fn learner_stops_the_clone_of_a_sole_voter_and_never_blocks_the_original() {
    run(async {
        let (mut original, mut clone) =
            (Cluster::start(options(1))?, Cluster::prepare(options(1))?);
        add(&mut original, true).await?;
        original.stop(0)?;
        copy(&original.data(0), &clone.data(0))?;
        original.start_member(0)?;
        clone.launch(0)?;
        clone.process_mut(0)?.wait_for("may run on a copy of member", PATIENCE)?;
        ensure!(!takes_writes(&clone.client(0)?).await, "the clone takes writes");
        await_status(&[original.client_url(0), clone.client_url(0)], "are not one cluster")?;

        original.kill(1);
        original.kill(0);
        original.start_member(0)?;
        Ok(original.client(0)?.put("key", "").await.map(drop)?)
    });
}

#[test]
fn data_that_was_restored_for_one_member_does_not_start_as_one_of_three() {
    run(async {
        let (old, mut new) = (Cluster::start(options(1))?, Cluster::prepare(options(3))?);
        let (snapshot, mut save) =
            (old.directory().join("db"), Command::new(programs::holdfast()?));
        save.args(["snapshot", "save", "--endpoints", &old.client_url(0)]).arg(&snapshot);
        ensure!(save.status()?.success(), "no snapshot was saved");
        restore(&snapshot, &new)?;
        // A service manager tries again.
        for _ in 0..2 {
            new.launch(0)?;
            let said = new.await_end(0)?;
            ensure!(said.contains("restored or imported for a cluster of one member"), "{said}");
        }
        Ok(())
    });
}

#[test]
fn promoted_copy_keeps_the_leases_of_its_source_and_reports_its_writes() {
    run(async {
        let mut source = Cluster::start(options(1))?;
        let copy = Cluster::start(follower(&source, 1, &[]))?;
        let (old, new, urls) = (source.client(0)?, copy.client(0)?, copy.client_urls());
        await_state(&copy, "following")?;
        let put_leased = async |client: &tests::Client, key: &'static str, id, ttl| -> Result<()> {
            client.lease().lease_grant(pb::LeaseGrantRequest { id, ttl }).await?;
            let put = pb::PutRequest { key: key.into(), lease: id, ..Default::default() };
            Ok(client.kv().put(put).await.map(drop)?)
        };
        let is_gone = async |key| new.range(key).await.ok().filter(|found| found.count == 0);
        put_leased(&old, "lock", 1, 5).await?;
        let (said, is_promoted) = follow(&copy, &["promote"])?;
        ensure!(is_promoted, "{said}");
        put_leased(&new, "longer", 2, 7).await?;
        wait::until_async("a longer lease to expire", PATIENCE, async || {
            let renewal = tokio_stream::once(pb::LeaseKeepAliveRequest { id: 1 });
            old.lease().lease_keep_alive(renewal).await.ok()?.into_inner().message().await.ok()?;
            is_gone("longer").await
        })
        .await?;
        ensure!(new.range("lock").await?.count == 1, "the lease expired while it was renewed");
        converge::metric(&urls, "holdfast_follow_source_runs", |it| it > 0.0).await?;
        converge::metric(&urls, "holdfast_follow_source_writes", |it| it < 1.0).await?;

        let mut disarm = Command::new(programs::holdfast()?);
        disarm.args(["alarm", "disarm", "--endpoints", &source.client_url(0)]).status()?;
        converge::metric(&urls, "holdfast_follow_source_writes", |it| it > 0.0).await?;
        source.kill(0);
        converge::metric(&urls, "holdfast_follow_source_runs", |it| it < 1.0).await?;
        wait::until_async("the lease to expire", PATIENCE, async || is_gone("lock").await).await?;
        Ok(())
    });
}
