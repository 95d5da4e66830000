//! `holdfast recover`, and the accidents after which it is needed or not.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options, Server, pages, programs};
use tonic::Code;

use super::comparison::{DIFFERS, await_status, check_quarantine};
use super::copied_disks::{await_key, copy};
use super::run;
use super::split_brain::add;

const PATIENCE: Duration = Duration::from_secs(60);

fn options(members: usize) -> Options {
    Options::new(Server::Holdfast, members)
}

/// Runs a command. Both the result and the error have all that it has said.
pub(super) fn holdfast(words: &[&str]) -> Result<String> {
    let output = Command::new(programs::holdfast()?).args(words).output()?;
    let said = String::from_utf8([output.stderr, output.stdout].concat())?;
    ensure!(output.status.success(), "{said}");
    Ok(said)
}

pub(super) fn recover(cluster: &Cluster, at: usize, flags: &[&str]) -> Result<String> {
    holdfast(&[&["recover", "--data-dir", &cluster.data(at).to_string_lossy()], flags].concat())
}

#[test]
fn backups_of_a_copy_do_not_pass_for_those_of_its_original() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let mut cluster = Cluster::start(options(1).flags(&["--backup-url", &url]))?;
        for name in ["original", "copy"] {
            if name == "copy" {
                recover(&cluster, 0, &["--copy", "--yes"])?;
                cluster.start_member(0)?;
            }
            cluster.client(0)?.put(name, "").await?;
            holdfast(&["backup", "create", name, "--endpoints", &cluster.client_url(0)])?;
            cluster.stop(0)?;
        }
        let restored = cluster.directory().join("restored");
        refuses(
            holdfast(&["backup", "restore", &url, "--data-dir", &restored.to_string_lossy()]),
            "--history",
        )
    });
}

#[test]
fn survivor_gives_up_no_write_of_the_backups_unasked() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let mut cluster = Cluster::start(options(3).flags(&["--backup-url", &url]))?;
        cluster.client(1)?.put("early", "").await?;
        await_key(&cluster.client(0)?, "early").await?;
        cluster.stop(0)?;
        let leader = cluster.leader_among(&[1, 2]).await?;
        cluster.client(leader)?.put("late", "").await?;
        holdfast(&["backup", "create", "late", "--endpoints", &cluster.client_url(leader)])?;
        cluster.kill(1);
        cluster.kill(2);
        let settings = cluster.directory().join("settings");
        let name = |url: &str| {
            let written = std::fs::write(&settings, format!("HOLDFAST_BACKUP_URL={url}\n"));
            written.map(|()| format!("--settings={}", settings.display()))
        };
        let unmounted = tempfile::tempdir()?;
        let empty = format!("file://{}", unmounted.path().display());
        for other in [format!("{empty}/absent"), empty] {
            refuses(recover(&cluster, 0, &[&name(&other)?, "--yes"]), "it is not known")?;
        }
        let settings = name(&url)?;
        refuses(recover(&cluster, 0, &[&settings, "--yes"]), "the backups reach revision 3")?;
        ensure!(recover(&cluster, leader, &["--dry-run"])?.contains("it is not known"));
        ensure!(!recover(&cluster, leader, &[&settings, "--yes"])?.contains("backups"));
        recover(&cluster, 0, &[&settings, "--yes", "--accept-loss"]).map(drop)
    });
}

pub(super) fn refuses(result: Result<String>, text: &str) -> Result<()> {
    ensure!(result.as_ref().is_err_and(|it| it.to_string().contains(text)), "{result:?}");
    Ok(())
}

/// Adds a second member to a cluster whose only one is the first.
pub(super) async fn grow(cluster: &mut Cluster) -> Result<usize> {
    let at = cluster.join_these(&[0])?;
    let request =
        pb::MemberAddRequest { peer_ur_ls: vec![cluster.peer_url(at)], is_learner: false };
    cluster.client(0)?.cluster().member_add(request).await?;
    cluster.start_member(at)?;
    cluster.client(at)?.put("grown", "").await?;
    Ok(at)
}

#[test]
fn survivor_goes_on_only_without_its_majority_and_repeats_no_revision() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        cluster.client(0)?.put("kept", "").await?;
        refuses(recover(&cluster, 0, &["--yes"]), "it must be stopped")?;
        cluster.stop(0)?;
        await_key(&cluster.client(1)?, "kept").await?;
        let seen = cluster.client(1)?.put("lost", "").await?;
        cluster.kill(2);
        refuses(recover(&cluster, 0, &["--yes"]), "these members answer: m1")?;
        let plan = recover(&cluster, 0, &["--copy", "--dry-run"])?;
        ensure!(plan.contains("at revision 2 "), "{plan}");
        cluster.kill(1);
        refuses(recover(&cluster, 0, &[]), "add --yes")?;
        recover(&cluster, 0, &["--yes"])?;
        refuses(recover(&cluster, 0, &["--yes"]), "recovered already")?;

        cluster.launch(1)?;
        cluster.start_member(0)?;
        let old = pb::RangeRequest { key: "kept".into(), revision: seen + 1, ..Default::default() };
        let old = cluster.client(0)?.kv().range(old).await.unwrap_err();
        ensure!(old.code() == Code::OutOfRange && old.message().contains("compacted"), "{old}");
        let second = grow(&mut cluster).await?;
        cluster.kill(0);
        cluster.start_member(0)?;
        await_key(&cluster.client(second)?, "kept").await
    });
}

#[test]
fn all_members_move_and_stay_one_cluster() {
    run(async {
        let mut old = Cluster::start(options(3))?;
        let mut new = Cluster::prepare(options(3))?;
        let revision = old.client(0)?.put("before", "").await?;
        let addresses = [0, 1, 2].map(|at| format!("m{at}={}", new.peer_url(at))).join(",");
        let flags = ["--addresses", &addresses, "--yes"];
        old.stop(0)?;
        refuses(recover(&old, 0, &flags), "answer at their old addresses: m1, m2")?;
        refuses(recover(&old, 0, &["--addresses=typo=http://a:1"]), "not the name or ID")?;
        (1..3).for_each(|at| old.kill(at));
        for at in 0..3 {
            copy(&old.data(at), &new.data(at))?;
            recover(&new, at, &flags)?;
        }
        for round in 1..=2 {
            new.start_all()?;
            ensure!(new.client(2)?.put("after", "").await? == revision + round, "revisions jump");
            (0..3).for_each(|at| new.kill(at));
        }
        Ok(())
    });
}

#[test]
fn leftover_flag_is_ignored_and_found() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        (0..3).for_each(|at| cluster.kill(at));
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.await_ready(0)?;
        let second = grow(&mut cluster).await?;
        cluster.kill(0);
        cluster.launch_with(0, &["--force-new-cluster"], &[])?;
        cluster.await_ready(0)?;
        cluster.client(0)?.put("together", "").await?;
        await_key(&cluster.client(second)?, "together").await?;
        let url = cluster.client_url(0);
        let finds_flag = || {
            format!("{:?}", holdfast(&["check", "--endpoints", &url])).contains("m0 has --force")
        };
        ensure!(finds_flag(), "check does not find the flag");
        cluster.kill(0);
        cluster.start_member(0)?;
        ensure!(!finds_flag(), "the flag is gone");
        Ok(())
    });
}

#[test]
fn founder_without_its_disk_serves_nothing_until_it_is_told_to_go_on_alone() {
    run(async {
        let mut cluster = Cluster::start(options(1))?;
        add(&mut cluster, false).await?;
        cluster.wipe(0)?;
        for _ in 0..2 {
            cluster.launch_with(0, &["--initial-cluster-token=another"], &[])?;
            cluster.process_mut(0)?.wait_for("has bootstrapped an empty cluster", PATIENCE)?;
            check_quarantine(&cluster, 0).await?;
            cluster.kill(0);
        }
        recover(&cluster, 0, &["--yes"])?;
        cluster.start_member(0)?;
        Ok(cluster.client(0)?.put("alone", "").await.map(drop)?)
    });
}

#[test]
fn newest_machine_that_boots_last_stops_only_itself() {
    run(async {
        let mut cluster = Cluster::start(options(3))?;
        let images = [0, 1].map(|at| cluster.directory().join(format!("image{at}")));
        (0..3).for_each(|at| cluster.kill(at));
        (0..2).try_for_each(|at| copy(&cluster.data(at), &images[at]))?;
        cluster.start_all()?;
        cluster.client(2)?.put("only here", "").await?;
        cluster.stop(2)?;
        (0..2).try_for_each(|at| cluster.wipe(at))?;
        for (at, image) in images.iter().enumerate() {
            copy(image, &cluster.data(at))?;
            cluster.launch(at)?;
        }
        cluster.await_ready(0)?;
        cluster.client(0)?.put("new", "").await?;
        await_key(&cluster.client(1)?, "new").await?;
        cluster.launch(2)?;
        cluster.process_mut(2)?.wait_for(DIFFERS, PATIENCE)?;
        check_quarantine(&cluster, 2).await?;
        await_status(
            &[cluster.client_url(0)],
            "stopped. Only it has the writes of its revision 2",
        )?;
        for at in 0..2 {
            await_key(&cluster.client(at)?, "new").await?;
            let health = pages::get(&cluster.client_url(at), "/health")?;
            ensure!(health.contains("\"true\""), "{health}");
        }
        Ok(())
    });
}
