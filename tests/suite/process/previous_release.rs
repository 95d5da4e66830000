//! Runs the previous release beside this one: an upgrade under load, and the way back.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::programs::require;
use tests::wait::until_async;
use tests::{Cluster, Options, Server, converge, pages};
use xtask::image::VERSION;
use xtask::released::PREVIOUS;

use super::comparison::{EVERY_SECOND, await_equal};
use super::{Scene, WRITES, formats, run, split_brain};

const OLD: Server = Server::PreviousRelease;
const NEW: Server = Server::Holdfast;
const PATIENCE: Duration = Duration::from_secs(120);

/// Members write checkpoints often and keep little log, so one that was down must be fed.
const FLAGS: [&str; 3] = ["--snapshot-count=50", "--snapshot-catchup-entries=1", "--bcrypt-cost=4"];

/// Runs a command of a version in the cluster's directory, and returns its output.
fn command(server: Server, cluster: &Cluster, line: &str) -> Result<String> {
    let output = Command::new(server.program()?)
        .args(line.split(' '))
        .current_dir(cluster.directory())
        .env("ETCDCTL_ENDPOINTS", cluster.client_url(0))
        .envs(crate::cli::PATIENCE)
        .output()?;
    ensure!(output.status.success(), "`{line}` of {}: {output:?}", server.name());
    Ok(String::from_utf8(output.stdout)?)
}

/// Writes to the log, but no keys, until the members have a checkpoint well after all that was
/// written before.
async fn await_checkpoints(cluster: &Cluster, members: &[usize]) -> Result<()> {
    let client = cluster.client(cluster.leader_among(members).await?)?;
    let wanted = f64::from(u32::try_from(client.status().await?.raft_index + 10)?);
    let has_it = |at: &usize| {
        let index = pages::metric(&[cluster.client_url(*at)], "holdfast_checkpoint_index");
        index.is_ok_and(|index| wanted < index)
    };
    until_async("checkpoints", PATIENCE, async || {
        let key = "-".repeat(20_000).into();
        client
            .kv()
            .delete_range(pb::DeleteRangeRequest { key, ..Default::default() })
            .await
            .ok()?;
        members.iter().all(has_it).then_some(())
    })
    .await
}

/// Restarts each member with a version. The first one is killed, is fed by the other version, and
/// then leads it.
async fn roll(scene: &mut Scene, server: Server, version: &str) -> Result<()> {
    let Scene { cluster, work, .. } = scene;
    cluster.switch_to(server)?;
    for at in 0..3 {
        if at == 0 {
            cluster.kill(at);
            await_checkpoints(cluster, &[1, 2]).await?;
        } else {
            cluster.stop(at)?;
        }
        work.progress(WRITES).await.with_context(|| format!("without {at}"))?;
        cluster.start_member(at)?;
        let series = format!("holdfast_version{{version=\"{version}\"}}");
        converge::metric(&[cluster.client_url(at)], &series, |value| value > 0.0).await?;
        if at == 0 {
            cluster.process_mut(at)?.wait_for("received a snapshot from a peer", PATIENCE)?;
            lead(cluster, at).await?;
        }
        work.progress(WRITES).await.with_context(|| format!("with {version} at {at}"))?;
    }
    await_checkpoints(cluster, &[0, 1, 2]).await
}

/// Makes a member the leader.
async fn lead(cluster: &Cluster, at: usize) -> Result<()> {
    let target_id = cluster.client(at)?.status().await?.header.context("no header")?.member_id;
    until_async(format!("{at} to lead"), PATIENCE, async || {
        let mut leader = cluster.client(cluster.leader().await.ok()?).ok()?.maintenance();
        leader.move_leader(pb::MoveLeaderRequest { target_id }).await.ok().map(drop)
    })
    .await
}

fn upgrade_and_go_back(format: &str) {
    require(OLD.program());
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flags = [
            &*format!("--storage-format={format}"),
            &format!("--backup-url={url}"),
            "--backup-max-loss=2s",
            EVERY_SECOND,
        ];
        let mut scene = Scene::start(Options::new(OLD, 3).flags(&FLAGS).flags(&flags)).await?;
        roll(&mut scene, NEW, VERSION).await.context("the upgrade")?;
        await_equal(&scene.cluster).await?;
        command(NEW, &scene.cluster, "backup create upgraded")?;
        roll(&mut scene, OLD, PREVIOUS.version).await.context("the way back")?;
        for server in [OLD, NEW] {
            command(server, &scene.cluster, &format!("backup verify --all {url}"))?;
        }
        scene.finish().await
    });
}

#[test]
fn members_with_segments_are_upgraded_under_load_and_taken_back() {
    upgrade_and_go_back("segments");
}

#[test]
fn members_with_snapshots_are_upgraded_under_load_and_taken_back() {
    upgrade_and_go_back("snapshots");
}

#[test]
fn members_that_began_with_data_of_the_first_release_are_equal_after_an_upgrade() {
    require(OLD.program());
    run(async {
        let mut cluster = Cluster::prepare(Options::new(OLD, 1).flags(&[EVERY_SECOND]))?;
        formats::copy_version_1(&cluster)?;
        cluster.start_member(0)?;
        let id = cluster.client(0)?.members().await?[0].id;
        command(
            OLD,
            &cluster,
            &format!("member update {id:x} --peer-urls={}", cluster.peer_url(0)),
        )?;
        command(OLD, &cluster, "alarm disarm")?;
        split_brain::add(&mut cluster, false).await?;
        split_brain::add(&mut cluster, false).await?;
        cluster.switch_to(NEW)?;
        for (at, flags) in [&[][..], &["--storage-format=segments"], &[]].iter().enumerate() {
            cluster.stop(at)?;
            cluster.launch_with(at, flags, &[])?;
            cluster.await_ready(at)?;
            command(NEW, &cluster, &format!("compact {}", 40 + at))?;
        }
        await_equal(&cluster).await
    });
}

/// Changes each kind of state. The names of all that it creates are `name`.
fn write_everything(server: Server, cluster: &Cluster, name: &str) -> Result<()> {
    let granted = command(server, cluster, "lease grant 100000")?;
    let lease = granted.split(' ').nth(1).context("no lease")?;
    let lines = format!(
        "put {name} 1;put {name} 2 --lease={lease};put gone 1;del gone;user add {name}:secret;\
         role add {name};role grant-permission {name} read {name};user grant-role {name} {name};\
         user add gone:secret;user delete gone"
    );
    lines.split(';').try_for_each(|line| command(server, cluster, line).map(drop))
}

/// Returns what `write_everything` has left, as sorted lines.
fn contents(server: Server, cluster: &Cluster) -> Result<Vec<String>> {
    let mut text = command(server, cluster, "get late --user=late:secret")?;
    let lines = "get a z -w fields;get a z --rev=4;lease list;user get late --detail;auth status";
    for line in lines.split(';') {
        text += &command(server, cluster, &format!("{line} --user=root:secret"))?;
    }
    // A restore makes a new cluster, in which earlier tokens are invalid.
    let changes =
        |line: &str| ["ID\" :", "RaftTerm", "AuthRevision"].iter().any(|it| line.contains(it));
    let mut lines = Vec::from_iter(text.lines().filter(|it| !changes(it)).map(str::to_owned));
    lines.sort();
    Ok(lines)
}

/// Checks that `reader` opens the data directory, a snapshot and encrypted backups of `writer`.
async fn opens_all_files(writer: Server, reader: Server) -> Result<()> {
    let mut cluster = Cluster::prepare(Options::new(writer, 1).flags(&FLAGS))?;
    let (repository, key) = (cluster.directory().join("backups"), cluster.directory().join("key"));
    fs::create_dir(&repository)?;
    fs::write(&key, "5a".repeat(32))?;
    let url = format!("file://{}", repository.display());
    let key = format!("--backup-encryption-key-file={}", key.display());
    cluster.launch_with(0, &[&format!("--backup-url={url}"), &key], &[])?;
    cluster.await_ready(0)?;
    write_everything(writer, &cluster, "root")?;
    command(writer, &cluster, "compact 3")?;
    await_checkpoints(&cluster, &[0]).await?;
    command(writer, &cluster, "backup create early")?;
    // This part is only in the log, and in the changes of the backups.
    write_everything(writer, &cluster, "late")?;
    command(writer, &cluster, "auth enable")?;
    command(writer, &cluster, "snapshot save all.db --user=root:secret")?;
    let expected = contents(writer, &cluster)?;
    cluster.stop(0)?;

    cluster.switch_to(reader)?;
    let member = format!(
        "--name=m0 --data-dir=m0/data --initial-advertise-peer-urls={} --bump-revision=0 \
         --mark-compacted=false",
        cluster.peer_url(0)
    );
    for line in [
        "verify m0/data".to_owned(),
        format!("snapshot restore all.db {member}"),
        format!("backup restore {url} {key} {member}"),
    ] {
        command(reader, &cluster, &line)?;
        cluster.start_member(0)?;
        let found = contents(reader, &cluster)?;
        ensure!(found == expected, "after `{line}`: {found:?}\ninstead of {expected:?}");
        cluster.wipe(0)?;
    }
    Ok(())
}

#[test]
fn each_version_opens_the_files_of_the_other() {
    require(OLD.program());
    run(opens_all_files(NEW, OLD));
    run(opens_all_files(OLD, NEW));
}
