//! Tests with processes that are killed, paused and restarted.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options, Random, wait};

use super::{Scene, WRITES, rounds, run, server};

/// Flags for frequent snapshots, so that crashes happen during them.
pub(super) const FEW_ENTRIES: [&str; 2] = ["--snapshot-count=300", "--snapshot-catchup-entries=50"];

/// Repeatedly kills the members that `choose` returns, and starts them again after the others have
/// made progress.
async fn kill_and_restart(
    members: usize,
    choose: impl Fn(usize, &mut Random) -> Vec<usize>,
) -> Result<()> {
    let mut scene = Scene::start(Options::new(server(), members).flags(&FEW_ENTRIES)).await?;
    let mut random = Random::new(1);
    for round in 0..rounds(3) {
        let leader = scene.cluster.leader().await?;
        let chosen = choose(leader, &mut random);
        chosen.iter().for_each(|at| scene.cluster.kill(*at));
        if chosen.len() * 2 < members {
            let took = scene.work.progress(WRITES).await;
            let took = took.with_context(|| format!("round {round}, without {chosen:?}"))?;
            println!("{WRITES} writes took {took:.1?} after {chosen:?} of {members} were killed");
        }
        chosen.iter().try_for_each(|at| scene.cluster.launch(*at))?;
        chosen.iter().try_for_each(|at| scene.cluster.await_ready(*at))?;
        scene.work.progress(WRITES).await.with_context(|| format!("round {round}, restarted"))?;
    }
    scene.finish().await
}

#[test]
fn single_member_that_is_killed_loses_nothing() {
    run(kill_and_restart(1, |leader, _| vec![leader]));
}

#[test]
fn first_answer_of_a_restarted_single_member_has_its_last_write() {
    run(async {
        let mut cluster = Cluster::start(Options::new(server(), 1))?;
        cluster.client(0)?.put("k", "v").await?;
        cluster.kill(0);
        cluster.launch(0)?;
        let client = cluster.client(0)?;
        let read = pb::RangeRequest { key: "k".into(), serializable: true, ..Default::default() };
        let answer = async || client.kv().range(read.clone()).await.ok();
        let found =
            wait::until_async("an answer", Duration::from_secs(30), answer).await?.into_inner();
        ensure!(found.count == 1, "the write is missing: {found:?}");
        ensure!(client.status().await?.leader != 0, "it would end watches that require a leader");
        Ok(())
    });
}

#[test]
fn leader_that_is_killed_takes_nothing_with_it() {
    run(kill_and_restart(3, |leader, _| vec![leader]));
}

#[test]
fn follower_that_is_killed_takes_nothing_with_it() {
    run(kill_and_restart(3, |leader, _| vec![(leader + 1) % 3]));
}

#[test]
fn members_that_are_all_killed_lose_nothing() {
    run(kill_and_restart(3, |_, _| vec![0, 1, 2]));
}

#[test]
fn two_of_five_may_be_killed() {
    run(kill_and_restart(5, |leader, random| {
        let other = usize::try_from(1 + random.below(4)).expect("small");
        vec![leader, (leader + other) % 5]
    }));
}

#[test]
fn leader_that_is_paused_sees_no_past_when_it_returns() {
    run(async {
        let mut scene = Scene::start(Options::new(server(), 3)).await?;
        for _ in 0..rounds(2) {
            let leader = scene.cluster.leader().await?;
            scene.cluster.process_mut(leader)?.pause()?;
            scene.work.progress(WRITES).await.context("while the leader was paused")?;
            scene.cluster.process_mut(leader)?.resume()?;
            scene.work.progress(WRITES).await.context("after it continued")?;
        }
        scene.finish().await
    });
}

#[test]
fn members_that_are_restarted_in_turn_lose_nothing() {
    run(async {
        let mut scene = Scene::start(Options::new(server(), 3).flags(&FEW_ENTRIES)).await?;
        for at in (0..3).cycle().take(usize::try_from(3 * rounds(1))?) {
            scene.cluster.stop(at)?;
            scene.work.progress(WRITES).await.with_context(|| format!("without {at}"))?;
            scene.cluster.start_member(at)?;
            scene.work.progress(WRITES).await.with_context(|| format!("again with {at}"))?;
        }
        scene.finish().await
    });
}
