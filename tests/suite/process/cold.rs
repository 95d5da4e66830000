//! A store that is many times as large as its budget of memory, so that values are read from the
//! disk.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use etcd_api::etcdserverpb as pb;
use etcd_api::mvccpb::KeyValue;
use tests::{Client, Cluster, Options, Server, converge, pages, programs};
use tokio_stream::StreamExt;
use tonic::{Code, Status, Streaming};

use super::run;

const FLAGS: [&str; 2] = ["--memory-budget-bytes=100000", "--unsafe-no-fsync"];

/// Number of keys. Each round writes them all with 3.4 MB, one revision for each.
const KEYS: i64 = 300;

fn key(number: i64) -> Bytes {
    format!("k/{number:03}").into()
}

/// Returns a value. The values of a round descend with their keys.
fn value(round: i64, number: i64) -> Bytes {
    let len = match number {
        7 => 40_000,
        _ => [1, 200, 3_000][usize::try_from(number % 3).expect("it is not negative")],
    };
    format!("{round}-{:03}-val-", KEYS - number).repeat(len).into()
}

fn all(revision: i64) -> pb::RangeRequest {
    pb::RangeRequest { key: "k/".into(), range_end: "k0".into(), revision, ..Default::default() }
}

fn one(number: i64, revision: i64) -> pb::RangeRequest {
    pb::RangeRequest { key: key(number), revision, ..Default::default() }
}

fn is_round<'k>(found: impl IntoIterator<Item = &'k KeyValue>, round: i64) -> bool {
    let found = found.into_iter().map(|kv| (kv.key.clone(), kv.value.clone()));
    found.eq((0..KEYS).map(|number| (key(number), value(round, number))))
}

/// Writes all keys, and waits until nearly all values are evicted. Returns the previous versions.
async fn write(cluster: &Cluster, round: i64) -> Result<Vec<KeyValue>> {
    let (mut kv, mut previous) = (cluster.client(0)?.kv(), Vec::new());
    for number in 0..KEYS {
        let (key, value) = (key(number), value(round, number));
        let put = pb::PutRequest { key, value, prev_kv: true, ..Default::default() };
        previous.extend(kv.put(put).await?.into_inner().prev_kv);
    }
    let urls = [cluster.client_url(0)];
    let resident_max = 2.0 * pages::metric(&urls, "holdfast_memory_budget_bytes")?;
    converge::metric(&urls, "holdfast_segment_bytes", |bytes| bytes > 3e6).await?;
    converge::metric(&urls, "holdfast_resident_value_bytes", |bytes| bytes < resident_max).await?;
    Ok(previous)
}

/// Starts a watch of all keys with their previous versions.
async fn watch(client: &Client, start_revision: i64) -> Result<Streaming<pb::WatchResponse>> {
    let pb::RangeRequest { key, range_end, .. } = all(0);
    let create = pb::WatchCreateRequest {
        key,
        range_end,
        start_revision,
        prev_kv: true,
        ..Default::default()
    };
    let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
    let requests = tokio_stream::once(pb::WatchRequest { request_union });
    let mut responses = client.watch().watch(requests).await?.into_inner();
    ensure!(responses.message().await?.is_some_and(|first| first.created), "no watch is created");
    Ok(responses)
}

/// Checks that a watch sends the second round next.
async fn check_events(responses: &mut Streaming<pb::WatchResponse>) -> Result<()> {
    let mut events = Vec::new();
    while events.len() < usize::try_from(KEYS)? {
        let next = tokio::time::timeout(Duration::from_secs(60), responses.message()).await;
        let response = next.with_context(|| format!("only {} events came", events.len()))??;
        events.extend(response.context("the watch has ended")?.events);
    }
    ensure!(is_round(events.iter().flat_map(|event| &event.kv), 2), "the events differ");
    ensure!(is_round(events.iter().flat_map(|event| &event.prev_kv), 1), "prev_kv differs");
    Ok(())
}

/// Reads the keys of a round in all ways.
async fn check_reads(client: &Client, round: i64) -> Result<()> {
    let (mut kv, revision) = (client.kv(), 1 + round * KEYS);
    let found = kv.range(all(revision)).await?.into_inner().kvs;
    ensure!(is_round(&found, round), "the list differs");

    let (mut pages, mut page) = (Vec::new(), pb::RangeRequest { limit: 40, ..all(revision) });
    loop {
        let found = kv.range(page.clone()).await?.into_inner();
        page.key = [&found.kvs.last().context("a page is empty")?.key[..], b"\0"].concat().into();
        pages.extend(found.kvs);
        if !found.more {
            break;
        }
    }
    ensure!(is_round(&pages, round), "the pages differ");

    let parts: Result<Vec<_>, _> =
        kv.range_stream(all(revision)).await?.into_inner().collect().await;
    let parts = parts?.into_iter().flat_map(|part| part.range_response).flat_map(|part| part.kvs);
    ensure!(is_round(&parts.collect::<Vec<_>>(), round), "the parts of the stream differ");

    let sort_target = pb::range_request::SortTarget::Value.into();
    let sorted = kv.range(pb::RangeRequest { sort_target, ..all(revision) }).await?.into_inner();
    ensure!(is_round(sorted.kvs.iter().rev(), round), "the list is not sorted by value");

    let mut gets = Vec::new();
    for number in 0..KEYS {
        gets.extend(kv.range(one(number, revision)).await?.into_inner().kvs);
    }
    ensure!(is_round(&gets, round), "the gets differ");
    Ok(())
}

/// Executes an operation if a key has its value of a round.
async fn transact(
    client: &Client,
    (number, round): (i64, i64),
    request: pb::request_op::Request,
) -> Result<Option<pb::response_op::Response>> {
    let compare = pb::Compare {
        key: key(number),
        target: pb::compare::CompareTarget::Value.into(),
        target_union: Some(pb::compare::TargetUnion::Value(value(round, number))),
        ..Default::default()
    };
    let success = vec![pb::RequestOp { request: Some(request) }];
    let txn = pb::TxnRequest { compare: vec![compare], success, failure: Vec::new() };
    Ok(client.kv().txn(txn).await?.into_inner().responses.pop().and_then(|done| done.response))
}

async fn check_transactions(client: &Client) -> Result<()> {
    use pb::request_op::Request::{RequestDeleteRange, RequestRange};
    use pb::response_op::Response::{ResponseDeleteRange, ResponseRange};
    ensure!(transact(client, (1, 1), RequestRange(all(0))).await?.is_none(), "an old value holds");
    let read = transact(client, (2, 2), RequestRange(all(0))).await?;
    ensure!(matches!(read, Some(ResponseRange(found)) if is_round(&found.kvs, 2)), "reads differ");
    let pb::RangeRequest { key, range_end, .. } = all(0);
    let delete = RequestDeleteRange(pb::DeleteRangeRequest { key, range_end, prev_kv: true });
    ensure!(transact(client, (4, 1), delete.clone()).await?.is_none(), "an old value holds");
    let deleted = transact(client, (5, 2), delete).await?;
    let is_whole = matches!(deleted, Some(ResponseDeleteRange(it)) if is_round(&it.prev_kvs, 2));
    ensure!(is_whole, "the deleted versions differ");
    Ok(())
}

/// Saves a snapshot of a cluster, and starts another one from it.
fn copy_by_snapshot(cluster: &Cluster) -> Result<Cluster> {
    let file = cluster.directory().join("snapshot.db");
    let mut save = Command::new(programs::holdfast()?);
    let saved = save.args(["snapshot", "save", "--endpoints", &cluster.client_url(0)]).arg(&file);
    let saved = saved.output()?;
    ensure!(saved.status.success(), "the snapshot was not saved: {saved:?}");
    let mut copy = Cluster::prepare(Options::new(Server::Holdfast, 1).flags(&FLAGS))?;
    super::formats::restore(&file, &copy)?;
    copy.start_all()?;
    Ok(copy)
}

#[test]
fn store_many_times_its_budget_is_read_in_all_ways_also_after_a_restart() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1).flags(&FLAGS))?;
        write(&cluster, 1).await?;
        let mut live = watch(&cluster.client(0)?, 0).await?;
        ensure!(is_round(&write(&cluster, 2).await?, 1), "prev_kv of the puts differs");
        check_events(&mut live).await.context("a watcher that was synced")?;
        drop(live);
        for when in ["at first", "after a restart"] {
            let client = cluster.client(0)?;
            for round in [1, 2] {
                check_reads(&client, round)
                    .await
                    .with_context(|| format!("round {round} {when}"))?;
            }
            check_events(&mut watch(&client, 2 + KEYS).await?).await.context(when)?;
            let cold = pages::metric(&[cluster.client_url(0)], "holdfast_cold_read_values_total")?;
            ensure!(cold > 2_000.0, "only {cold} values were read from the disk {when}");
            cluster.kill(0);
            cluster.start_all()?;
        }
        let copy = copy_by_snapshot(&cluster)?;
        check_reads(&copy.client(0)?, 1).await.context("the snapshot")?;
        check_transactions(&cluster.client(0)?).await
    });
}

fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        found.extend(if path.is_dir() { files(&path)? } else { vec![path] });
    }
    Ok(found)
}

/// Changes one bit of a value in the segments of a member that does not run.
fn damage(data: &Path, value: &[u8]) -> Result<()> {
    for path in files(data)? {
        let mut bytes = fs::read(&path)?;
        if bytes.starts_with(b"HOLDFSEG")
            && let Some(at) = bytes.windows(value.len()).position(|part| part == value)
        {
            bytes[at] ^= 1;
            fs::write(&path, bytes)?;
        }
    }
    Ok(())
}

fn check_unreadable<T>(what: &str, result: Result<T, Status>) -> Result<()> {
    let status = result.err().with_context(|| format!("{what} has succeeded"))?;
    let is_clear = status.message().contains("cannot be read from the disk");
    ensure!(status.code() == Code::Unavailable && is_clear, "{what} has failed with {status}");
    Ok(())
}

/// Reads a stream to its end, and returns how it ended.
async fn drain<T>(mut stream: Streaming<T>) -> Result<(), Status> {
    while stream.message().await?.is_some() {}
    Ok(())
}

#[test]
fn damaged_value_makes_only_the_reads_that_need_it_unavailable() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1).flags(&FLAGS))?;
        write(&cluster, 1).await?;
        cluster.stop(0)?;
        damage(&cluster.data(0), &value(1, 202))?;
        let verified =
            Command::new(programs::holdfast()?).arg("verify").arg(cluster.data(0)).output()?;
        let text = String::from_utf8_lossy(&verified.stdout);
        ensure!(!verified.status.success() && text.contains("try to start the member"), "{text}");
        cluster.start_all()?;
        let client = cluster.client(0)?;
        let mut kv = client.kv();
        check_unreadable("a get", kv.range(one(202, 0)).await)?;
        check_unreadable("a list", kv.range(pb::RangeRequest { key: key(200), ..all(0) }).await)?;
        // This response has begun when the damage is found, so the client chooses the code.
        ensure!(kv.range(all(0)).await.is_err(), "a list of all keys has succeeded");
        check_unreadable("a stream", drain(kv.range_stream(all(0)).await?.into_inner()).await)?;
        check_unreadable("a watch", drain(watch(&client, 1).await?).await)?;
        let snapshot = client.maintenance().snapshot(pb::SnapshotRequest {}).await?.into_inner();
        check_unreadable("a snapshot", drain(snapshot).await)?;
        let keys = kv.range(pb::RangeRequest { keys_only: true, ..all(0) }).await?.into_inner();
        ensure!(keys.kvs.len() == usize::try_from(KEYS)?, "keys are missing");
        let other = kv.range(one(203, 0)).await?.into_inner().kvs;
        ensure!(other[0].value == value(1, 203), "another value differs");

        // Nobody could repair the value, so a write that needs it must not get into the log.
        let put =
            |ignore_value| pb::PutRequest { key: key(202), ignore_value, ..Default::default() };
        let compare = vec![pb::Compare {
            key: key(202),
            target: pb::compare::CompareTarget::Value.into(),
            target_union: Some(pb::compare::TargetUnion::Value(value(1, 202))),
            ..pb::Compare::default()
        }];
        let request = Some(pb::request_op::Request::RequestPut(put(false)));
        let swap =
            pb::TxnRequest { compare, success: vec![pb::RequestOp { request }], failure: vec![] };
        check_unreadable("a swap", kv.txn(swap.clone()).await)?;
        check_unreadable("a put that keeps the value", kv.put(put(true)).await)?;
        kv.put(put(false)).await?;
        ensure!(!kv.txn(swap).await?.into_inner().succeeded, "the old value is still there");
        Ok(())
    });
}

/// Makes the segments of a running member unusable, and restarts it at once.
async fn check_restart_during_repair(
    members: usize,
    ruin: fn(&Path) -> io::Result<()>,
) -> Result<()> {
    // A member replaces one segment in a tick, so there must not be hundreds.
    let flags = ["--memory-budget-bytes=1000000", "--unsafe-no-fsync"];
    let mut cluster = Cluster::start(Options::new(Server::Holdfast, members).flags(&flags))?;
    write(&cluster, 1).await?;
    let mut segments = files(&cluster.data(0))?;
    segments.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with("segment-") && !name.ends_with(".tmp")
    });
    // The member may have merged some of them since, and deleted them itself.
    ensure!(segments.iter().filter(|path| ruin(path).is_ok()).count() > 0, "there is no segment");
    cluster.stop(0)?;
    cluster.start_member(0)?;
    let found = cluster.client(0)?.kv().range(all(0)).await?.into_inner().kvs;
    ensure!(is_round(&found, 1), "the list differs");
    Ok(())
}

#[test]
fn only_member_writes_deleted_segments_again_before_it_stops() {
    run(check_restart_during_repair(1, |path| fs::remove_file(path)));
}

#[test]
fn member_fetches_truncated_segments_before_it_stops() {
    run(check_restart_during_repair(3, |path| {
        fs::File::options().write(true).open(path)?.set_len(0)
    }));
}
