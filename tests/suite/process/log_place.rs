//! Tests of logs that are in a directory of their own, are moved, or are deleted.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use tests::{Cluster, Options, Server, programs, wait};

use super::copied_disks::copy;
use super::run;

const PATIENCE: Duration = Duration::from_secs(30);

fn single() -> Result<Cluster> {
    Cluster::prepare(Options::new(Server::Holdfast, 1))
}

fn launch(cluster: &mut Cluster, log: &Path) -> Result<()> {
    cluster.launch_with(0, &[&format!("--wal-dir={}", log.display())], &[])
}

/// Starts the member, adds a key, and stops it. Returns whether it had `known` before.
async fn visit(cluster: &mut Cluster, log: &Path, known: &str, added: &str) -> Result<bool> {
    launch(cluster, log)?;
    cluster.await_ready(0)?;
    let has_key = cluster.client(0)?.range(known).await?.count == 1;
    cluster.client(0)?.put(added, "").await?;
    cluster.stop(0)?;
    Ok(has_key)
}

fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

fn delete_log(cluster: &Cluster, at: usize) -> Result<()> {
    let mut files = files(&cluster.data(at).join("member/wal"))?;
    files.retain(|file| file.extension().is_some_and(|it| it == "wal"));
    Ok(files.iter().try_for_each(fs::remove_file)?)
}

#[test]
fn copy_of_a_data_directory_needs_a_copy_of_the_log() {
    run(async {
        let (mut original, mut clone) = (single()?, single()?);
        let [log, copied] = [&original, &clone].map(|cluster| cluster.directory().join("log"));
        visit(&mut original, &log, "none", "before").await?;
        copy(&original.data(0), &clone.data(0))?;
        clone.launch(0)?;
        let said = clone.await_end(0)?;
        ensure!(said.contains("copy the directory of its log too"), "{said}");

        copy(&log, &copied)?;
        ensure!(visit(&mut clone, &copied, "before", "cloned").await?, "the copy lacks a key");
        ensure!(!visit(&mut original, &log, "cloned", "after").await?, "the log is shared");
        Ok(())
    });
}

#[test]
fn log_and_data_directory_can_be_moved() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        cluster.client(0)?.put("inside", "").await?;
        cluster.stop(0)?;
        let [first, second] = ["first", "second"].map(|name| cluster.directory().join(name));
        fs::rename(cluster.data(0).join("member/wal"), &first)?;
        ensure!(visit(&mut cluster, &first, "inside", "first").await?, "the move lost a key");

        fs::create_dir(&second)?;
        for file in files(&first)? {
            fs::rename(&file, second.join(file.strip_prefix(&first)?))?;
        }
        launch(&mut cluster, &first)?;
        let said = cluster.await_end(0)?;
        ensure!(said.contains("first, which is empty or missing"), "{said}");
        ensure!(visit(&mut cluster, &second, "first", "second").await?, "the move lost a key");

        let mut moved = single()?;
        fs::rename(cluster.data(0), moved.data(0))?;
        ensure!(visit(&mut moved, &second, "second", "third").await?, "the move lost a key");
        Ok(())
    });
}

#[test]
fn member_whose_log_is_deleted_stops_counting_for_the_majority() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 3))?;
        delete_log(&cluster, 1)?;
        let said = cluster.await_end(1)?;
        ensure!(said.contains("the files of the log were deleted"), "{said}");
        Ok(())
    });
}

#[test]
fn single_member_whose_log_is_deleted_refuses_writes_and_keeps_running() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        delete_log(&cluster, 0)?;
        let client = cluster.client(0)?;
        let refusal = async || client.put("key", "").await.err();
        let refusal = wait::until_async("a refusal", PATIENCE, refusal).await?;
        ensure!(refusal.to_string().contains("corrupt cluster"), "{refusal}");
        ensure!(cluster.is_running(0), "the member has stopped");
        Ok(())
    });
}

#[test]
fn busy_single_member_whose_directory_is_deleted_can_still_be_saved() {
    run(async {
        let options = Options::new(Server::Holdfast, 1).flags(&["--memory-budget-bytes=4194304"]);
        let mut cluster = Cluster::start(options)?;
        let (client, value) = (cluster.client(0)?, "v".repeat(1 << 20));
        client.put("before", &value).await?;
        let gone = cluster.directory().join("gone");
        fs::rename(cluster.data(0), &gone)?;
        // Even commands that the alarm refuses fill the log, until it needs its next file.
        let mut written = vec!["before".to_owned()];
        for number in 0.. {
            ensure!(number < 100, "the log goes on without its files");
            let key = format!("key-{number}");
            match client.put(&key, &value).await {
                Ok(_) => written.push(key),
                Err(refusal) if refusal.message().contains("corrupt cluster") => {}
                Err(blocked) => {
                    ensure!(blocked.message().contains("timed out"), "{blocked}");
                    break;
                }
            }
        }
        ensure!(client.range("before").await?.count == 1, "a linearizable read misses a key");

        let file = cluster.directory().join("snapshot.db");
        let mut save = Command::new(programs::holdfast()?);
        save.args(["snapshot", "save", "--endpoints", &cluster.client_url(0)]).arg(&file);
        let saved = save.output()?;
        ensure!(saved.status.success(), "{}", String::from_utf8_lossy(&saved.stderr));

        // The old process keeps trying to write a checkpoint, and must leave this directory alone.
        super::formats::restore(&file, &cluster)?;
        let restored = files(&cluster.data(0).join("member"))?;
        ensure!(client.put("late", "").await.is_err(), "a write was acknowledged");
        ensure!(files(&cluster.data(0).join("member"))? == restored, "the old process has written");
        cluster.kill(0);
        cluster.start_all()?;
        for key in &written {
            ensure!(cluster.client(0)?.range(key).await?.count == 1, "{key} is missing");
        }
        cluster.client(0)?.put("after", "").await?;
        Ok(())
    });
}
