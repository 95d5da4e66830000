//! Backups and restores of stores whose values are not in memory.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use etcd_api::holdfast::{FormRequest, RestoredMoment};
use tests::programs::require;
use tests::{Client, Cluster, Options, Server, alone, programs, wait};

use super::super::admission::{awaits, client, order};
use super::super::run;
use super::{STORED_MAX, await_files, backup, shown};

const VALUE_BYTES: usize = 15_000;
const KEYS: usize = 10_000;
const PUTS_AT_ONCE: usize = 64;

/// Number of puts: 190 MB, of which a fifth is history.
const PUTS: usize = 12_800;

/// The most memory that a command may take, in megabytes. The program itself takes 45 of them.
const MEMORY_MAX: f64 = 150.0;

/// The same with the buffers for files with changes. The current values would add 150 more.
const REPLAY_MEMORY_MAX: f64 = 210.0;

const KEEP_HISTORY: [&str; 2] = ["--bump-revision=0", "--mark-compacted=false"];

/// Writes keys in another order than they are sorted.
async fn fill(client: &Client) -> Result<()> {
    for first in (0..PUTS).step_by(PUTS_AT_ONCE) {
        let put = |number: usize| {
            let key = format!("key{:05}", number * 7919 % KEYS).into();
            let value = format!("{number:05}").repeat(VALUE_BYTES / 5).into();
            let put = pb::PutRequest { key, value, ..Default::default() };
            pb::RequestOp { request: Some(pb::request_op::Request::RequestPut(put)) }
        };
        let success = (first..first + PUTS_AT_ONCE).map(put).collect();
        client.kv().txn(pb::TxnRequest { success, ..Default::default() }).await?;
    }
    Ok(())
}

async fn hash(cluster: &Cluster) -> Result<u32> {
    let hash = cluster.client(0)?.maintenance().hash_kv(pb::HashKvRequest { revision: 0 }).await?;
    Ok(hash.into_inner().hash)
}

/// Runs a command that must succeed with little memory. Returns its output.
fn frugal(args: &[&str]) -> Result<String> {
    let mut command = Command::new(programs::holdfast()?);
    let child = command.args(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let mut peak = 0.0;
    // A process that has ended shows no memory.
    while let Ok(memory) = alone::memory(child.id()) {
        peak = memory.peak;
        std::thread::sleep(Duration::from_millis(2));
    }
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "{args:?}: {output:?}");
    let is_replay = args.contains(&"verify") || args.iter().any(|it| it.starts_with("--revision"));
    let allowed = if is_replay { REPLAY_MEMORY_MAX } else { MEMORY_MAX };
    ensure!(peak < allowed, "{args:?} took {peak} MB");
    Ok(String::from_utf8(output.stdout)?)
}

/// Creates a member with a command, and starts it.
fn created(args: &[&str], more: &[&str]) -> Result<Cluster> {
    let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
    let (data, peer) = (shown(&cluster.data(0)), cluster.peer_url(0));
    let member = ["--name=m0", "--data-dir", &data, "--initial-advertise-peer-urls", &peer];
    frugal(&[args, more, &member].concat())?;
    cluster.start_member(0)?;
    Ok(cluster)
}

/// Checks that a member begins with a backup, and then keeps no temporary file open.
async fn check_restore_at_start(url: &str, value: &[u8]) -> Result<()> {
    let flag = format!("--backup-url={url}");
    let flags = [&*flag, "--backup-prefix=new", "--memory-budget-bytes=33554432"];
    let mut new = Cluster::prepare(Options::new(Server::Holdfast, 0).flags(&flags))?;
    new.ask_for_admission(&[0])?;
    new.launch(0)?;
    awaits(&new, 0, "no peer answers").await?;
    let restore = Some(RestoredMoment { prefix: "old".to_owned(), ..Default::default() });
    client(&new, 0)?.form(FormRequest { restore, ..order(&new, 1, "tests") }).await?;
    new.await_ready(0)?;
    let process = new.process_mut(0)?.id();
    let peak = alone::memory(process)?.peak;
    ensure!(peak < MEMORY_MAX, "the member took {peak} MB");
    ensure!(new.client(0)?.range("key00000").await?.kvs[0].value == value, "a value differs");
    for descriptor in fs::read_dir(format!("/proc/{process}/fd"))? {
        let file = shown(&fs::read_link(descriptor?.path()).unwrap_or_default());
        let name = file.rsplit('/').next().unwrap_or_default();
        ensure!(!name.starts_with('#') && !name.starts_with(".holdfast"), "{file} is still open");
    }
    Ok(())
}

/// Checks that a restore whose files may have only a megabyte blames those, and leaves nothing.
fn check_restore_without_space(url: &str, dir: &Path) -> Result<()> {
    let output = Command::new("sh")
        .args(["-c", r#"trap "" XFSZ; ulimit -f 2048; exec "$@""#, "sh"])
        .arg(programs::holdfast()?)
        .args(["backup", "restore", url, "--accept-loss", "--data-dir", &shown(&dir.join("new"))])
        .output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    let cause = format!("a temporary file in {} cannot be written", shown(&dir.join("new")));
    ensure!(said.contains(&cause) && said.contains("--temp-dir"), "{output:?}");
    ensure!(fs::read_dir(dir)?.count() == 0, "files are left in {}", dir.display());
    Ok(())
}

#[test]
fn alone_backups_are_restored_verified_and_reverted_with_little_memory() {
    run(async {
        let (repository, temporary) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let root = format!("file://{}", repository.path().display());
        let (url, flag) = (format!("{root}/old"), format!("--backup-url={root}"));
        let flags = [&*flag, "--backup-prefix=old", "--backup-max-loss=2s"];
        let source = Cluster::start(Options::new(Server::Holdfast, 1).flags(&flags))?;
        await_files(&repository.path().join("old"), "snapshots")?;
        fill(&source.client(0)?).await?;
        let expected = hash(&source).await?;
        let endpoints = format!("--endpoints={}", source.client_url(0));
        backup(&["create", "full", &endpoints])?;

        // The revision before the second snapshot is reached by the changes after the first one.
        let earlier = format!("--revision={}", PUTS / PUTS_AT_ONCE);
        let replayed = created(&["backup", "restore", &url, &earlier], &[])?;
        let found = replayed.client(0)?.range("key00000").await?;
        let value = &found.kvs.first().context("a key is lost")?.value;
        ensure!(*value == "10000".repeat(VALUE_BYTES / 5), "a key has another value");
        drop(replayed);
        let loaded = created(&["backup", "restore", &url, "--snapshot=full"], &KEEP_HISTORY)?;
        ensure!(hash(&loaded).await? == expected, "the snapshot gives other contents");
        drop(loaded);
        let said = frugal(&["backup", "verify", &url])?;
        ensure!(said.contains(&format!("with {KEYS} keys")), "{said}");
        check_restore_without_space(&url, temporary.path())?;
        check_restore_at_start(&root, value).await?;

        let (key, range_end) = ("key".into(), "key01".into());
        let deletion = pb::DeleteRangeRequest { key, range_end, ..Default::default() };
        source.client(0)?.kv().delete_range(deletion).await?;
        let dir = format!("--temp-dir={}", shown(temporary.path()));
        let said = frugal(&["backup", "revert", &url, "--snapshot=full", &endpoints, &dir])?;
        ensure!(said.contains("1000 keys were put back and 0 deleted"), "{said}");
        ensure!(source.client(0)?.range("key00000").await?.kvs[0].value == *value, "not reverted");
        Ok(())
    });
}

#[test]
fn snapshot_with_a_value_that_cannot_be_read_is_not_stored() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flags = [&*format!("--backup-url={url}"), "--memory-budget-bytes=65536"];
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1).flags(&flags))?;
        await_files(repository.path(), "snapshots")?;
        cluster.client(0)?.put("k", &"value".repeat(20_000)).await?;
        let member = cluster.data(0).join("member");
        let segment = wait::until("a checkpoint with a segment", STORED_MAX, || {
            let mut paths = fs::read_dir(&member).ok()?.flatten().map(|entry| entry.path());
            paths.find(|path| shown(path).contains("/segment-") && path.extension().is_none())
        })?;
        let (endpoints, mut bytes) = (cluster.client_url(0), fs::read(&segment)?);
        bytes[1_000] ^= 1;
        fs::OpenOptions::new().write(true).open(&segment)?.write_all(&bytes)?;
        // Until the value is evicted, snapshots get it from memory.
        let mut names = 0..;
        let refusal = wait::until("a snapshot to fail", STORED_MAX, || {
            backup(&["create", &format!("n{}", names.next()?), "--endpoints", &endpoints]).err()
        })?;
        ensure!(refusal.to_string().contains("cannot be read from the disk"), "{refusal}");
        cluster.kill(0);
        backup(&["verify", &url, "--all"]).map(drop)
    });
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn alone_files_of_etcd_are_restored_and_imported_with_little_memory() {
        run(async {
            let mut source = Cluster::start(Options::new(Server::Holdfast, 1))?;
            fill(&source.client(0)?).await?;
            let (expected, path) = (hash(&source).await?, source.directory().join("large.db"));
            let file = shown(&path);
            frugal(&["snapshot", "save", &file, "--endpoints", &source.client_url(0)])?;
            source.kill(0);
            let restored = created(&["snapshot", "restore", &file], &KEEP_HISTORY)?;
            ensure!(hash(&restored).await? == expected, "the restore gives other contents");
            drop(restored);

            let etcdutl = require(programs::etcdutl());
            let etcd = Cluster::prepare(Options::new(Server::Etcd, 1))?;
            crate::process::etcd_files::restore(&etcdutl, &path, &etcd, &[])?;
            let imported = created(&["import", &shown(&etcd.data(0))], &[])?;
            ensure!(hash(&imported).await? == expected, "the import gives other contents");
            Ok(())
        });
    }
}
