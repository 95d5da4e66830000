//! All members of a cluster are lost, and it is restored from its backups.

mod access;
mod commands;
mod compression;
mod faults;
mod history;
mod killed;
mod large;
mod lineages;
mod manual;
mod named;
mod protected;
mod repairs;
mod requests;
mod revisions;
mod single;
mod store;
mod unreadable;
mod way;

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb::DeleteRangeRequest;
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{BackupState, BackupStatusRequest, FormRequest, RestoredMoment};
use tests::{Cluster, Options, Server, programs, wait};
use tokio::time::sleep;
use tonic::Code;
use tonic::transport::Endpoint;

use super::admission::{awaits, client, order};
use super::run;

/// How much may be lost.
const LOSS_MAX: Duration = Duration::from_secs(2);

/// Time limit for a change to be stored.
const STORED_MAX: Duration = Duration::from_secs(30);

/// Number of writes, and the pause between two.
const WRITES: u32 = 300;
const PAUSE: Duration = Duration::from_millis(20);

#[test]
fn every_moment_is_restored_after_all_members_were_lost() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flag = format!("--backup-url={url}");
        let options = Options::new(Server::Holdfast, 3).flags(&[&flag, "--backup-max-loss=2s"]);
        let mut cluster = Cluster::start(options)?;
        let mut written = Vec::new();
        let mut client = cluster.client(0)?;
        for number in 0..WRITES {
            if number == WRITES / 2 {
                let leader = cluster.leader().await?;
                cluster.kill(leader);
                client = cluster.client((leader + 1) % 3)?;
                cluster.leader_among(&[(leader + 1) % 3, (leader + 2) % 3]).await?;
            }
            client.put("n", &number.to_string()).await?;
            written.push(SystemTime::now());
            sleep(PAUSE).await;
        }
        let lost_at = SystemTime::now();
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).try_for_each(|at| cluster.wipe(at))?;

        let verified = backup(&["verify", &url, "-o", "json"])?;
        let verified: serde_json::Value = serde_json::from_str(&verified)?;
        ensure!(verified["keys"] == 1, "{verified}");

        let middle = written[written.len() / 4];
        for (time, wanted) in [(None, lost_at), (Some(middle), middle)] {
            let mut restored = Cluster::prepare(Options::new(Server::Holdfast, 3))?;
            (0..3).try_for_each(|at| restore(&restored, at, &url, &[], time).map(drop))?;
            restored.start_all()?;
            let found = restored.client(1)?.range("n").await?;
            let value = &found.kvs.first().context("the key is lost")?.value;
            let last: usize = std::str::from_utf8(value)?.parse()?;
            ensure!(written[last] <= wanted, "write {last} happened after {wanted:?}");
            let next = written.get(last + 1);
            ensure!(
                next.is_none_or(|next| wanted <= *next + LOSS_MAX),
                "write {} is lost, which happened {:?} before",
                last + 1,
                next.map(|next| wanted.duration_since(*next))
            );
            restored.client(2)?.put("n", "goes on").await?;
        }
        Ok(())
    });
}

#[test]
fn living_cluster_is_put_back_to_a_moment() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flag = format!("--backup-url={url}");
        let options = Options::new(Server::Holdfast, 1).flags(&[&flag, "--backup-max-loss=2s"]);
        let cluster = Cluster::start(options)?;
        let client = cluster.client(0)?;
        // Moments before the first snapshot cannot be restored.
        await_files(repository.path(), "snapshots")?;
        for key in ["/a/changed", "/a/deleted", "/a/same", "/b/changed"] {
            client.put(key, "before").await?;
        }
        let revision = client.range("/a/same").await?.header.context("a header")?.revision;
        client.put("/a/changed", "after").await?;
        client.put("/a/new", "after").await?;
        client.put("/b/changed", "after").await?;
        let deletion = DeleteRangeRequest { key: "/a/deleted".into(), ..Default::default() };
        client.kv().delete_range(deletion).await?;
        let revert = |more: &[&str]| -> Result<String> {
            let output = Command::new(programs::holdfast()?)
                .args(["backup", "revert", &url, "--prefix=/a/", "--revision"])
                .arg(revision.to_string())
                .arg(format!("--endpoints={}", cluster.client_url(0)))
                .args(more)
                .output()?;
            let said = String::from_utf8_lossy(&output.stdout).into_owned();
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(said)
        };
        let stored = wait::until("the changes to be stored", STORED_MAX, || {
            revert(&["--dry-run"]).ok().filter(|said| said.contains("2 keys would be put back"))
        })?;
        ensure!(stored.contains("1 deleted"), "{stored}");
        let done = revert(&["-o=json"])?;
        ensure!(done.contains("\"put\":2") && done.contains("\"deleted\":1"), "{done}");
        for (key, value) in [
            ("/a/changed", Some("before")),
            ("/a/deleted", Some("before")),
            ("/a/same", Some("before")),
            ("/a/new", None),
            ("/b/changed", Some("after")),
        ] {
            let found = client.range(key).await?.kvs.into_iter().next();
            let found = found.map(|found| String::from_utf8_lossy(&found.value).into_owned());
            ensure!(found.as_deref() == value, "{key} is {found:?}");
        }
        Ok(())
    });
}

#[test]
fn new_cluster_begins_with_the_backup_of_another_one() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("--backup-url=file://{}", repository.path().display());
        let flags = [&*url, "--backup-max-loss=2s", "--backup-prefix=shop/old"];
        let mut old = Cluster::start(Options::new(Server::Holdfast, 1).flags(&flags))?;
        old.client(0)?.put("k", "v").await?;
        old.stop(0)?;

        let flags = [&*url, "--backup-prefix=shop/new"];
        let mut new = Cluster::prepare(Options::new(Server::Holdfast, 0).flags(&flags))?;
        new.ask_for_admission(&[0])?;
        new.launch(0)?;
        awaits(&new, 0, "no peer answers").await?;
        let wanted = |prefix: &str| FormRequest {
            restore: Some(RestoredMoment { prefix: prefix.to_owned(), ..Default::default() }),
            ..order(&new, 1, "tests")
        };
        let refused = client(&new, 0)?.form(wanted("shop/none")).await;
        let said = refused.err().context("it restored nothing")?;
        ensure!(said.message().contains("no backups at"), "{said}");
        // A caller that has stopped waiting finds the cause in the state.
        awaits(&new, 0, "no backups at").await?;
        let mut above = wanted("shop");
        above.restore.iter_mut().for_each(|restore| restore.or_empty = true);
        let refused = client(&new, 0)?.form(above).await.err().context("it began empty")?;
        ensure!(refused.message().contains("shop/old"), "{refused}");
        let formed = client(&new, 0)?.form(wanted("shop/old")).await?.into_inner();
        let again = client(&new, 0)?.form(wanted("shop/old")).await?.into_inner();
        ensure!(formed == again, "{formed:?} and {again:?}");
        let found = new.client(0)?.range("k").await?;
        ensure!(found.kvs.first().is_some_and(|found| *found.value == *b"v"), "{found:?}");
        let revision = found.header.context("a header")?.revision;
        ensure!(revision > 1_000_000_000, "clients of the old cluster may have seen {revision}");
        Ok(())
    });
}

#[test]
fn backups_of_the_first_format_are_restored() {
    run(async {
        let formats = Path::new(env!("CARGO_MANIFEST_DIR")).join("suite/process/formats");
        let url = format!("file://{}", formats.join("backups-1").display());
        let repository = tempfile::tempdir()?;
        for (time, begin, end) in [
            ("2026-12-21T20:00:41Z", "As of 2026-12-21T20:00:40.034Z, revision 3\n", ", 2 keys\n"),
            ("2026-12-22T00:00:00Z", "As of 2026-12-21T20:00:42.034Z, revision 5\n", ", 1 keys\n"),
        ] {
            let output = Command::new(programs::holdfast()?)
                .args(["backup", "restore", &url, "--time", time])
                .arg(format!("--data-dir={}", repository.path().join(time).display()))
                .output()?;
            let said = String::from_utf8_lossy(&output.stdout);
            ensure!(said.starts_with(begin) && said.ends_with(end), "{said} {output:?}");
        }
        Ok(())
    });
}

/// Commit 8539a95a stored these backups.
#[test]
fn backups_of_the_second_format_are_restored() -> Result<()> {
    let stored = programs::workspace().join("tests/suite/process/formats/backups-2");
    let (url, directory) = (format!("file://{}", stored.display()), tempfile::tempdir()?);
    for (moment, keys) in [("--snapshot=named", 2), ("--revision=5", 4), ("--revision=6", 3)] {
        let data = directory.path().join(moment).display().to_string();
        let said = backup(&["restore", &url, moment, "--data-dir", &data])?;
        ensure!(said.contains(&format!(", {keys} keys\n")), "{moment}: {said}");
    }
    Ok(())
}

#[test]
fn the_last_changes_are_stored_before_a_leader_stops() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flag = format!("--backup-url={url}");
        let options = Options::new(Server::Holdfast, 1).flags(&[&flag, "--backup-max-loss=10h"]);
        let mut cluster = Cluster::start(options)?;
        cluster.process_mut(0)?.wait_for("stored a snapshot", STORED_MAX)?;
        let revision = cluster.client(0)?.put("k", "last").await?;
        cluster.stop(0)?;
        let restored = repository.path().join("restored");
        let said = backup(&["restore", &url, "--data-dir", &restored.display().to_string()])?;
        ensure!(said.contains(&format!(", revision {revision}\n")), "{said}");
        Ok(())
    });
}

#[test]
fn snapshots_are_taken_on_demand_by_the_leader() {
    run(async {
        let repository = tempfile::tempdir()?;
        let flag = format!("--backup-url=file://{}", repository.path().display());
        let options = Options::new(Server::Holdfast, 3).flags(&[&flag, "--backup-max-loss=2s"]);
        let cluster = Cluster::start(options)?;
        let leader = cluster.leader().await?;
        let endpoints = format!("--endpoints={}", cluster.client_urls().join(","));
        let create = || backup(&["create", "before-upgrade", "--keep=365d", &endpoints]);
        let revision = cluster.client(leader)?.put("k", "v").await?;
        let said = create()?;
        ensure!(said.starts_with(&format!("Stored revision {revision} as of ")), "{said}");
        cluster.client(leader)?.put("k", "later").await?;
        let again = create().err().context("a second snapshot with this name is called stored")?;
        ensure!(again.to_string().contains("exists already"), "{again}");
        let kept = backup(&["create", "before-upgrade", "--existing", "--keep=2d", &endpoints])?;
        ensure!(kept.starts_with(&format!("Keeping revision {revision} as of ")), "{kept}");

        let status = async |at: usize| {
            let channel = Endpoint::from_shared(cluster.client_url(at))?.connect_lazy();
            let answer = BackupsClient::new(channel).status(BackupStatusRequest {}).await;
            Ok::<_, anyhow::Error>(answer.map(tonic::Response::into_inner))
        };
        let refusal = status((leader + 1) % 3).await?.err().context("a follower answers")?;
        ensure!(refusal.code() == Code::FailedPrecondition, "{refusal}");
        wait::until_async("current backups", STORED_MAX, async || {
            let status = status(leader).await.ok()?.ok()?;
            let is_complete = status.snapshot_revision == revision
                && status.since_milliseconds > 0
                && status.since_milliseconds <= status.until_milliseconds;
            (status.state() == BackupState::Current && is_complete).then_some(())
        })
        .await?;
        let said = backup(&["release", "before-upgrade", &endpoints])?;
        ensure!(said == "Released before-upgrade\n", "{said}");
        Ok(())
    });
}

/// Runs a subcommand of `holdfast backup`. Returns its output.
fn backup(args: &[&str]) -> Result<String> {
    let output = Command::new(programs::holdfast()?).arg("backup").args(args).output()?;
    ensure!(output.status.success(), "{args:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

/// Waits until a cluster has stored a file in one of its directories.
fn await_files(repository: &Path, directory: &str) -> Result<()> {
    wait::until(format!("{directory} to be stored"), STORED_MAX, || {
        let clusters = std::fs::read_dir(repository).ok()?;
        let mut found =
            clusters.filter_map(|entry| std::fs::read_dir(entry.ok()?.path().join(directory)).ok());
        found.any(|mut files| files.next().is_some()).then_some(())
    })
}

/// Restores a member from the backups at a URL, and returns all that the command has said.
fn restore(
    cluster: &Cluster,
    at: usize,
    url: &str,
    flags: &[String],
    time: Option<SystemTime>,
) -> Result<String> {
    let members = 0..cluster.members_len();
    let peers: Vec<String> = members.map(|at| format!("m{at}={}", cluster.peer_url(at))).collect();
    let mut command = Command::new(programs::holdfast()?);
    command.args(["backup", "restore", url, "--initial-cluster-token=tests"]).args(flags);
    command.arg(format!("--name=m{at}")).arg(format!("--data-dir={}", shown(&cluster.data(at))));
    command.arg(format!("--initial-cluster={}", peers.join(",")));
    command.arg(format!("--initial-advertise-peer-urls={}", cluster.peer_url(at)));
    if let Some(time) = time {
        let millis = time.duration_since(UNIX_EPOCH)?.as_millis();
        command.arg(format!("--time={}", rfc3339(millis)?));
    }
    let output = command.output().context("cannot start holdfast")?;
    let said = String::from_utf8([output.stderr, output.stdout].concat())?;
    ensure!(output.status.success(), "{said}");
    Ok(said)
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}

/// Writes a time as people do.
fn rfc3339(millis: u128) -> Result<String> {
    let time = format!("@{}.{:03}", millis / 1000, millis % 1000);
    let output = Command::new("date").args(["--utc", "--date", &time, "+%FT%T.%3NZ"]).output()?;
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
