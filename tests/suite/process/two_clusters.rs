//! A recovery, a restore or a boot without volumes makes a new cluster, and the old one still runs
//! or comes back.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options, Server, converge, pages, programs, wait};
use tonic::{Code, Status};

use super::comparison::{DIFFERS, await_status, check_quarantine};
use super::copied_disks::await_key;
use super::recover::{grow, holdfast, recover, refuses};
use super::run;

const PATIENCE: Duration = Duration::from_secs(60);
const SUPERSEDED: &str = "a recovery has replaced this cluster";

fn options(members: usize) -> Options {
    Options::new(Server::Holdfast, members)
}

/// Returns a stopped cluster of three, whose first member lacks the last write.
async fn lost_majority() -> Result<Cluster> {
    let mut cluster = Cluster::start(options(3))?;
    cluster.client(1)?.put("shared", "").await?;
    await_key(&cluster.client(0)?, "shared").await?;
    cluster.stop(0)?;
    let leader = cluster.leader_among(&[1, 2]).await?;
    cluster.client(leader)?.put("last write", "").await?;
    (1..3).for_each(|at| cluster.kill(at));
    Ok(cluster)
}

/// Starts the two old members, and waits until both have stopped serving.
async fn boot_and_see_stopped(cluster: &mut Cluster) -> Result<()> {
    (1..3).try_for_each(|at| cluster.launch(at))?;
    for at in 1..3 {
        cluster.process_mut(at)?.wait_for(SUPERSEDED, PATIENCE)?;
        check_quarantine(cluster, at).await?;
        check_refusals_tell_of_the_recovery(cluster, at).await?;
    }
    Ok(())
}

/// Checks a call about keys, which is refused at once, and one that Raft refuses.
async fn check_refusals_tell_of_the_recovery(cluster: &Cluster, at: usize) -> Result<()> {
    let client = cluster.client(at)?;
    let list = pb::MemberListRequest { linearizable: true };
    let answers =
        [client.put("key", "").await.map(drop), client.cluster().member_list(list).await.map(drop)];
    for answer in answers {
        let has_cause = |it: &Status| it.message().contains("a recovery has replaced its cluster");
        let is_right = |it: &Status| it.code() == Code::Unavailable && has_cause(it);
        ensure!(answer.as_ref().is_err_and(is_right), "{answer:?}");
    }
    Ok(())
}

/// Starts the two old members, and checks that they take a write.
async fn boot_and_write(cluster: &mut Cluster, key: &str) -> Result<()> {
    (1..3).try_for_each(|at| cluster.launch(at))?;
    (1..3).try_for_each(|at| cluster.await_ready(at))?;
    cluster.client(1)?.put(key, "").await?;
    await_key(&cluster.client(2)?, key).await
}

fn snapshot_has(cluster: &Cluster, at: usize, key: &str) -> Result<bool> {
    let file = cluster.directory().join("saved.db");
    holdfast(&[
        "snapshot",
        "save",
        &file.to_string_lossy(),
        "--endpoints",
        &cluster.client_url(at),
    ])?;
    Ok(fs::read(file)?.windows(key.len()).any(|window| window == key.as_bytes()))
}

/// Waits until these members report a split brain, and checks that they still serve.
async fn await_split_brain(cluster: &Cluster, members: &[usize]) -> Result<()> {
    for &at in members {
        let url = cluster.client_url(at);
        converge::metric(std::slice::from_ref(&url), "holdfast_split_brain", |value| value == 1.0)
            .await?;
        refuses(holdfast(&["check", "--endpoints", &url]), "Split brain")?;
        cluster.client(at)?.put("still serving", "").await?;
        ensure!(pages::get(&url, "/health")?.contains("\"true\""), "member {at} is unhealthy");
    }
    Ok(())
}

/// Replaces the data of a stopped member by a restore for the first `len` members.
fn restore(cluster: &mut Cluster, at: usize, len: usize, snapshot: &str) -> Result<()> {
    cluster.wipe(at)?;
    let initial = Vec::from_iter((0..len).map(|at| format!("m{at}={}", cluster.peer_url(at))));
    let flags = [
        format!("--name=m{at}"),
        format!("--data-dir={}", cluster.data(at).display()),
        format!("--initial-cluster={}", initial.join(",")),
        format!("--initial-advertise-peer-urls={}", cluster.peer_url(at)),
    ];
    let words = ["snapshot", "restore", snapshot].into_iter().chain(flags.iter().map(|it| &**it));
    holdfast(&Vec::from_iter(words)).map(drop)
}

fn save_snapshot(cluster: &Cluster) -> Result<String> {
    let file = cluster.directory().join("backup.db").to_string_lossy().into_owned();
    holdfast(&["snapshot", "save", &file, "--endpoints", &cluster.client_url(0)])?;
    Ok(file)
}

#[test]
fn old_members_stop_after_a_recovery_and_keep_their_writes_until_the_stop_is_undone() {
    run(async {
        let mut cluster = lost_majority().await?;
        refuses(recover(&cluster, 1, &["--resume", "--yes"]), "no recovery has stopped m1")?;
        recover(&cluster, 0, &["--yes"])?;
        cluster.start_member(0)?;
        boot_and_see_stopped(&mut cluster).await?;
        ensure!(
            snapshot_has(&cluster, 1, "last write")? && snapshot_has(&cluster, 2, "last write")?
        );
        let mut save = Command::new(programs::holdfast()?);
        let saved = save.args(["snapshot", "save", "-", "--endpoints", &cluster.client_url(1)]);
        let said = String::from_utf8(saved.output()?.stderr)?;
        ensure!(said.contains("was recovered from this member's cluster"), "{said}");
        for text in ["may lack its writes after revision 2, up to 3", "recover --resume"] {
            refuses(holdfast(&["check", "--endpoints", &cluster.client_url(1)]), text)?;
        }
        cluster.client(0)?.put("recovered", "").await?;
        await_status(&[cluster.client_url(0)], "It may have writes that this cluster lacks")?;
        holdfast(&["check", "--endpoints", &cluster.client_url(0)])?;

        // They stay stopped without their successor, and do not become a second one.
        (0..3).for_each(|at| cluster.kill(at));
        boot_and_see_stopped(&mut cluster).await?;
        cluster.stop(1)?;
        refuses(recover(&cluster, 1, &["--yes"]), "was recovered already")?;

        // One command resumes both, for good.
        refuses(recover(&cluster, 1, &["--resume"]), "add --yes")?;
        recover(&cluster, 1, &["--resume", "--yes"])?;
        cluster.start_member(1)?;
        await_key(&cluster.client(2)?, "last write").await?;
        (1..3).for_each(|at| cluster.kill(at));
        ensure!(recover(&cluster, 2, &["--resume", "--yes"])?.contains("has resumed already"));
        cluster.start_member(0)?;
        boot_and_write(&mut cluster, "resumed").await?;
        await_split_brain(&cluster, &[0, 1]).await
    });
}

#[test]
fn stopped_old_member_can_join_the_recovered_cluster() {
    run(async {
        let mut cluster = lost_majority().await?;
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.await_ready(0)?;
        boot_and_see_stopped(&mut cluster).await?;
        cluster.wipe(1)?;
        let request =
            pb::MemberAddRequest { peer_ur_ls: vec![cluster.peer_url(1)], is_learner: false };
        cluster.client(0)?.cluster().member_add(request).await?;
        cluster.turn_to(1, &[0]);
        cluster.start_member(1)?;
        cluster.stop(1)?;
        cluster.start_member(1)?;
        cluster.client(1)?.put("joined", "").await?;
        await_key(&cluster.client(1)?, "shared").await
    });
}

#[test]
fn member_that_joins_a_recovered_cluster_stops_old_members_too() {
    run(async {
        let mut cluster = lost_majority().await?;
        recover(&cluster, 0, &["--yes"])?;
        cluster.start_member(0)?;
        let second = grow(&mut cluster).await?;
        let file = cluster.data(second).join("member/predecessors");
        wait::until("the new member to learn of it", PATIENCE, || file.exists().then_some(()))?;

        // The new member takes the survivor's address.
        [0, second].into_iter().try_for_each(|at| cluster.stop(at))?;
        cluster.wipe(0)?;
        fs::rename(cluster.data(second), cluster.data(0))?;
        cluster.launch(0)?;
        cluster.process_mut(0)?.wait_for("listening for clients", PATIENCE)?;
        boot_and_see_stopped(&mut cluster).await
    });
}

#[test]
fn majority_that_has_kept_running_is_not_stopped_and_both_sides_report_it() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("shared", "").await?;
        cluster.stop(0)?;
        cluster.leader_among(&[1, 2]).await?;
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.await_ready(0)?;
        await_split_brain(&cluster, &[0, 1, 2]).await?;
        (1..3).for_each(|at| cluster.kill(at));
        boot_and_write(&mut cluster, "after a restart").await
    });
}

#[test]
fn majority_that_has_taken_writes_since_a_recovery_is_not_stopped_after_a_restart() {
    run(async {
        let mut cluster = lost_majority().await?;
        recover(&cluster, 0, &["--yes"])?;
        boot_and_write(&mut cluster, "since").await?;
        (1..3).try_for_each(|at| cluster.stop(at))?;
        cluster.start_member(0)?;
        boot_and_write(&mut cluster, "again").await?;
        await_split_brain(&cluster, &[0, 1]).await
    });
}

#[test]
fn copy_stops_nobody() {
    run(async {
        let mut cluster = lost_majority().await?;
        recover(&cluster, 0, &["--copy", "--yes"])?;
        cluster.start_member(0)?;
        boot_and_write(&mut cluster, "original").await
    });
}

#[test]
fn new_cluster_with_the_id_of_a_predecessor_is_not_stopped() {
    run(async {
        let mut cluster = lost_majority().await?;
        recover(&cluster, 0, &["--yes"])?;
        (1..3).try_for_each(|at| cluster.wipe(at))?;
        (1..3).try_for_each(|at| cluster.launch(at))?;
        (1..3).try_for_each(|at| cluster.await_ready(at))?;
        (1..3).for_each(|at| cluster.kill(at));
        cluster.start_member(0)?;
        boot_and_write(&mut cluster, "new").await
    });
}

#[test]
fn lost_machines_with_empty_disks_do_not_bootstrap_beside_the_recovered_member() {
    run(async {
        let mut cluster = lost_majority().await?;
        recover(&cluster, 0, &["--yes"])?;
        cluster.start_member(0)?;
        (1..3).try_for_each(|at| cluster.wipe(at))?;
        (1..3).try_for_each(|at| cluster.launch(at))?;
        for at in 1..3 {
            let said = cluster.await_end(at)?;
            ensure!(said.contains("To join that cluster, run `holdfast member add`"), "{said}");
        }

        let request =
            pb::MemberAddRequest { peer_ur_ls: vec![cluster.peer_url(1)], is_learner: false };
        cluster.client(0)?.cluster().member_add(request).await?;
        let said = format!("{:?}", holdfast(&["check", "--endpoints", &cluster.client_url(0)]));
        ensure!(!said.contains("no leader is known"), "{said}");
        cluster.turn_to(1, &[0]);
        cluster.start_member(1)?;
        await_key(&cluster.client(1)?, "shared").await
    });
}

#[test]
fn majority_that_has_kept_serving_continues_although_its_leader_has_restarted() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("shared", "").await?;
        cluster.stop(0)?;
        // The old members do not reach the successor yet. It advertises another address, too.
        let unreachable = cluster.peer_url(0).replace(":25380", ":25382");
        let flags = [
            "--force-new-cluster",
            &format!("--listen-peer-urls={unreachable}"),
            &format!("--initial-advertise-peer-urls={unreachable}"),
        ];
        cluster.launch_with(0, &flags, &[])?;
        cluster.await_ready(0)?;
        cluster.stop(1)?;
        cluster.start_member(1)?;
        cluster.leader_among(&[1, 2]).await?;
        cluster.stop(1)?;
        cluster.stop(0)?;
        cluster.start_member(0)?;

        cluster.start_member(1)?;
        await_split_brain(&cluster, &[0, 2]).await?;
        await_status(&[cluster.client_url(0)], "was replaced by cluster")
    });
}

#[test]
fn leftover_force_flag_makes_no_second_successor() {
    run(async {
        let mut cluster = Cluster::start(options(1))?;
        cluster.kill(0);
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.await_ready(0)?;
        let second = grow(&mut cluster).await?;
        let client = cluster.client(second)?;
        let votes = async || client.status().await.ok().filter(|status| !status.is_learner);
        wait::until_async("the second member to vote", PATIENCE, votes).await?;
        [0, second].into_iter().for_each(|at| cluster.kill(at));
        recover(&cluster, second, &["--yes"])?;
        cluster.start_member(second)?;
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.process_mut(0)?.wait_for(SUPERSEDED, PATIENCE)
    });
}

#[test]
fn restore_stops_nobody_and_both_sides_report_it() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("shared", "").await?;
        let snapshot = save_snapshot(&cluster)?;
        (0..3).for_each(|at| cluster.kill(at));
        restore(&mut cluster, 0, 1, &snapshot)?;
        cluster.turn_to(0, &[0]);
        cluster.start_member(0)?;
        boot_and_write(&mut cluster, "old").await?;
        await_split_brain(&cluster, &[0, 1]).await
    });
}

#[test]
fn empty_members_do_not_bootstrap_beside_a_restored_one_until_it_is_stopped() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("restored", "").await?;
        let snapshot = save_snapshot(&cluster)?;
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).try_for_each(|at| restore(&mut cluster, at, 3, &snapshot))?;
        cluster.start_all()?;
        for at in 1..3 {
            cluster.wipe(at)?;
            cluster.launch(at)?;
            let said = cluster.await_end(at)?;
            ensure!(said.contains("refusing to bootstrap a new cluster"), "{said}");
            ensure!(said.contains("To start a new cluster on purpose"), "{said}");
        }

        cluster.wipe(0)?;
        cluster.start_all()?;
        ensure!(cluster.client(0)?.range("restored").await?.count == 0, "it is the old cluster");
        Ok(())
    });
}

#[test]
fn empty_member_does_not_bootstrap_while_a_member_calls_that_its_flags_do_not_name() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        super::split_brain::add(&mut cluster, true).await?;
        cluster.client(0)?.put("kept", "").await?;
        (0..3).try_for_each(|at| cluster.wipe(at))?;
        cluster.launch_with(0, &["--initial-cluster-token=another"], &[])?;
        let said = cluster.await_end(0)?;
        ensure!(said.contains("according to a member that has connected to this one"), "{said}");
        Ok(())
    });
}

#[test]
fn real_disk_that_returns_after_an_empty_start_keeps_its_data_and_stops_nobody() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("precious", "").await?;
        let volumes = [0, 1, 2].map(|at| cluster.directory().join(format!("volume{at}")));
        for (at, volume) in volumes.iter().enumerate() {
            cluster.kill(at);
            fs::rename(cluster.data(at), volume)?;
        }
        cluster.start_all()?;
        cluster.client(1)?.put("stray", "").await?;
        let mount = |cluster: &mut Cluster, at: usize| {
            cluster.wipe(at)?;
            fs::rename(&volumes[at], cluster.data(at))?;
            cluster.launch(at)
        };

        mount(&mut cluster, 0)?;
        cluster.process_mut(0)?.wait_for(DIFFERS, PATIENCE)?;
        check_quarantine(&cluster, 0).await?;
        ensure!(snapshot_has(&cluster, 0, "precious")?);
        await_status(&[cluster.client_url(1)], "has stopped. Only it has the writes")?;
        cluster.client(2)?.put("both go on", "").await?;

        // The remedy: the others get their disks back. One is enough for a majority.
        (0..3).for_each(|at| cluster.kill(at));
        cluster.launch(0)?;
        mount(&mut cluster, 1)?;
        await_key(&cluster.client(0)?, "precious").await?;
        mount(&mut cluster, 2)?;
        await_key(&cluster.client(2)?, "precious").await
    });
}

#[test]
fn real_disk_is_not_sent_away_by_its_removal_from_the_empty_started_cluster() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("precious", "").await?;
        let id = cluster.client(0)?.status().await?.header.context("no header")?.member_id;
        let volume = cluster.directory().join("volume");
        cluster.kill(0);
        fs::rename(cluster.data(0), &volume)?;
        (1..3).try_for_each(|at| cluster.wipe(at))?;
        boot_and_write(&mut cluster, "stray").await?;
        let client = cluster.client(1)?;
        let remove =
            async || client.cluster().member_remove(pb::MemberRemoveRequest { id }).await.ok();
        wait::until_async("the member to be removed", PATIENCE, remove).await?;

        fs::rename(&volume, cluster.data(0))?;
        cluster.launch(0)?;
        cluster.process_mut(0)?.wait_for(DIFFERS, PATIENCE)?;
        ensure!(snapshot_has(&cluster, 0, "precious")?);
        Ok(())
    });
}

#[test]
fn recovery_is_refused_while_a_learner_answers_unless_a_flag_overrides_that() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        super::split_brain::add(&mut cluster, true).await?;
        (0..3).for_each(|at| cluster.kill(at));
        refuses(recover(&cluster, 0, &["--yes"]), "may have writes that this one lacks: m3")?;
        ensure!(recover(&cluster, 0, &["--dry-run"])?.contains("warning: these members answer"));
        recover(&cluster, 0, &["--yes", "--ignore-survivors"])?;
        cluster.start_member(0)?;

        cluster.kill(3);
        refuses(recover(&cluster, 1, &["--yes"]), "was recovered already")
    });
}
