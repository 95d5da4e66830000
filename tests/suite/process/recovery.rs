//! Tests of clusters that lose their majority for good: a survivor begins a new cluster, and
//! members that return from the old one are refused.

mod from_backups;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use etcd_api::holdfast::{RecoverRequest, RetireRequest, StateRequest, StateResponse};
use tests::cluster::READY;
use tests::{Cluster, Options, Server, wait};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Code;

use super::admission::{awaits, client, order};
use super::run;

const APPROVAL: &str = "recover-7c1f9a20";
/// Number of clients that write.
const WRITERS: usize = 8;
/// Number of writes of each client before the majority is lost.
const WRITES_MIN: usize = 50;
/// Time limit for a member to change its state.
const CHANGE_MAX: Duration = Duration::from_secs(30);

/// An acknowledged write of a unique key.
type Written = (String, i64);

/// Writes unique keys to one member until it fails. Returns the acknowledged ones.
async fn write(
    cluster: &Cluster,
    at: usize,
    is_under_way: &Arc<AtomicBool>,
) -> Result<JoinSet<Vec<Written>>> {
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let (client, is_under_way) = (cluster.client(at)?, is_under_way.clone());
        writers.spawn(async move {
            let mut written = Vec::new();
            loop {
                let key = format!("{writer}/{}", written.len());
                let put = timeout(Duration::from_secs(2), client.put(&key, "value")).await;
                let Ok(Ok(revision)) = put else { return written };
                written.push((key, revision));
                if written.len() == WRITES_MIN {
                    is_under_way.store(true, Ordering::Relaxed);
                }
            }
        });
    }
    Ok(writers)
}

/// Waits until the state of a running member fits.
async fn state(
    cluster: &Cluster,
    at: usize,
    what: &str,
    fits: impl Fn(&StateResponse) -> bool,
) -> Result<StateResponse> {
    let mut client = client(cluster, at)?;
    wait::until_async(format!("{at} to report {what}"), CHANGE_MAX, async || {
        let state = client.state(StateRequest {}).await.ok()?.into_inner();
        fits(&state).then_some(state)
    })
    .await
}

fn recover(state: &StateResponse) -> RecoverRequest {
    RecoverRequest {
        cluster_id: state.cluster_id,
        member_id: state.member_id,
        approval: APPROVAL.to_owned(),
        skip_revisions: 0,
        last_term: state.last_term,
        last_index: state.last_index,
        backup_revision: 0,
    }
}

/// Founds a cluster of three members that were started with `--join`.
async fn found(flags: &[&str]) -> Result<Cluster> {
    let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 0).flags(flags))?;
    (0..3).try_for_each(|_| cluster.ask_for_admission(&[0, 1, 2]).map(|_| ()))?;
    (0..3).try_for_each(|at| cluster.launch(at))?;
    for at in 0..3 {
        awaits(&cluster, at, "no peer answers").await?;
    }
    // Check all three first: once two have a leader, the third reports a different reason.
    for at in 0..3 {
        client(&cluster, at)?.form(order(&cluster, 3, "tests")).await?;
    }
    (0..3).try_for_each(|at| cluster.await_ready(at))?;
    Ok(cluster)
}

#[test]
fn survivor_of_a_lost_majority_begins_a_new_cluster_and_the_old_one_is_refused() {
    run(async {
        let mut cluster = found(&[]).await?;
        let leader = cluster.leader().await?;
        let (survivor, returning) = ((leader + 1) % 3, (leader + 2) % 3);
        let led = state(&cluster, survivor, "a leader", |state| state.has_leader).await?;
        let refused = client(&cluster, survivor)?.recover(recover(&led)).await;
        let code = refused.map(|_| ()).map_err(|status| status.code());
        ensure!(code == Err(Code::FailedPrecondition), "with a leader the answer is {code:?}");

        // The majority is destroyed while clients write. Only one of its members returns.
        let is_under_way = Arc::default();
        let writers = write(&cluster, leader, &is_under_way).await?;
        let begun = async || is_under_way.load(Ordering::Relaxed).then_some(());
        wait::until_async("clients to write", CHANGE_MAX, begun).await?;
        cluster.kill(returning);
        cluster.wipe(leader)?;
        let written = writers.join_all().await.concat();
        let lost = state(&cluster, survivor, "no leader", |state| !state.has_leader).await?;
        ensure!(lost.voters.len() == 3 && lost.leader_heard_at > 0, "{lost:?}");

        let outdated = RecoverRequest { last_index: lost.last_index - 1, ..recover(&lost) };
        let refused = client(&cluster, survivor)?.recover(outdated).await;
        ensure!(refused.is_err(), "the log has changed, and the answer is {refused:?}");
        let founded = client(&cluster, survivor)?.recover(recover(&lost)).await?.into_inner();
        cluster.await_end(survivor)?;
        cluster.start_member(survivor)?;
        let alone = state(&cluster, survivor, "a leader", |state| state.has_leader).await?;
        ensure!(alone.cluster_id == founded.cluster_id, "{alone:x?} instead of {founded:x?}");
        ensure!(alone.voters == [lost.member_id], "{alone:x?} is not alone");
        let again = client(&cluster, survivor)?.recover(recover(&lost)).await?.into_inner();
        ensure!(again == founded, "a repeated request gives {again:x?} instead of {founded:x?}");

        // Everything up to the announced revision is there, and no revision is given out again.
        let store = cluster.client(survivor)?;
        for (key, revision) in &written {
            let found = store.range(key).await?;
            ensure!(found.count == 1 || lost.revision < *revision, "{key} at {revision} is lost");
        }
        let highest = written.iter().map(|(_, revision)| *revision).max().context("no write")?;
        println!("{} of {highest} revisions were announced to remain", lost.revision);
        let next = store.put("new", "value").await?;
        ensure!(highest + 1_000_000 < next, "revision {next} after {highest}");
        let past = pb::RangeRequest { key: "new".into(), revision: highest, ..Default::default() };
        let past = store.kv().range(past).await.map(|_| ()).map_err(|status| status.code());
        ensure!(past == Err(Code::OutOfRange), "history is not compacted: {past:?}");

        // The member that returns finds no majority, and joins the new cluster after it retired.
        cluster.launch(returning)?;
        let returned = |state: &StateResponse| state.cluster_id == lost.cluster_id;
        let old = state(&cluster, returning, "its old cluster", returned).await?;
        let put = timeout(Duration::from_secs(3), cluster.client(returning)?.put("old", "")).await;
        ensure!(!matches!(put, Ok(Ok(_))), "two clusters take writes");
        let RecoverRequest { cluster_id, member_id, .. } = recover(&old);
        client(&cluster, returning)?.retire(RetireRequest { cluster_id, member_id }).await?;
        // Whether it ends by itself or is killed: the decision is on disk.
        cluster.kill(returning);
        cluster.launch(returning)?;
        awaits(&cluster, returning, "add it").await?;
        let url = cluster.peer_url(returning);
        let request = pb::MemberAddRequest { peer_ur_ls: vec![url], is_learner: true };
        store.cluster().member_add(request).await?;
        cluster.process_mut(returning)?.wait_for(READY, CHANGE_MAX)?;
        let joined = |state: &StateResponse| state.cluster_id == founded.cluster_id;
        state(&cluster, returning, "the new cluster", joined).await?;
        let kept = std::fs::read_dir(cluster.data(returning))?.filter_map(Result::ok);
        let mut kept = kept.filter_map(|entry| entry.file_name().into_string().ok());
        ensure!(kept.any(|name| name.starts_with("member.old-")), "the old data is gone");
        Ok(())
    });
}
