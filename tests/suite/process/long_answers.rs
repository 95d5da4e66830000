//! Answers that are many times as long as the memory budget leave a member's memory small.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::{Buf as _, Bytes};
use etcd_api::etcdserverpb as pb;
use etcd_api::mvccpb::KeyValue;
use pb::request_op::Request::{RequestPut, RequestRange};
use serde_json::Value;
use tests::{Client, Cluster, Options, alone, converge};
use tonic::{Code, Streaming};

use super::run;

/// The election timeout also sets how long a write may take, and some here read all values.
const FLAGS: [&str; 3] =
    ["--memory-budget-bytes=4000000", "--unsafe-no-fsync", "--election-timeout=30000"];

/// Number of keys. Their values take 100 MB.
const KEYS: usize = 1_000;

/// What an answer may add to the highest memory of a member, in MB.
const GROWTH_MAX: f64 = 50.0;

/// The keys from `k/` on, in JSON.
const ALL: &str = r#""key":"ay8=","range_end":"azA=""#;

/// What lists that are not read may add, in MB: their windows, and about 1.5 MB that the
/// allocator keeps for each thread that has read their values.
const STALLED_GROWTH_MAX: f64 = 120.0;

fn options() -> Options {
    super::budget::with_exact_rss(&FLAGS)
}

fn key(number: usize) -> Bytes {
    format!("k/{number:04}").into()
}

/// Returns a value. They descend with their keys, and differ only at their ends.
fn value(number: usize) -> Bytes {
    format!("{}{:04}", "v".repeat(100_000), KEYS - number).into()
}

fn all() -> pb::RangeRequest {
    pb::RangeRequest { key: "k/".into(), range_end: "k0".into(), ..Default::default() }
}

fn check<'k>(found: impl Iterator<Item = &'k KeyValue>) -> Result<()> {
    let found = found.map(|kv| (kv.key.clone(), kv.value.clone()));
    ensure!(found.eq((0..KEYS).map(|at| (key(at), value(at)))), "the versions differ");
    Ok(())
}

fn check_json<'v>(found: impl Iterator<Item = &'v Value>) -> Result<()> {
    let bytes = |text: &Value| BASE64_STANDARD.decode(text.as_str()?).ok().map(Bytes::from);
    let kv = |kv: &Value| {
        let (key, value) = (bytes(&kv["key"])?, bytes(&kv["value"])?);
        Some(KeyValue { key, value, ..Default::default() })
    };
    check(found.map(kv).collect::<Option<Vec<_>>>().context("a version is invalid")?.iter())
}

fn list(json: &Value) -> impl Iterator<Item = &Value> {
    json.as_array().into_iter().flatten()
}

/// A member whose values are cold, and its highest memory so far in MB.
struct Member {
    cluster: Cluster,
    peak: f64,
}

impl Member {
    /// Starts a member that has some small keys before the large ones.
    async fn start() -> Result<Member> {
        let mut cluster = Cluster::start(options())?;
        let mut kv = cluster.client(0)?.kv();
        let small = (0..2_600).map(|at| (format!("j{at}").into(), Bytes::new()));
        for (key, value) in small.chain((0..KEYS).map(|at| (key(at), value(at)))) {
            kv.put(pb::PutRequest { key, value, ..Default::default() }).await?;
        }
        converge::metric(&cluster.client_urls(), "holdfast_resident_value_bytes", |it| it < 5e6)
            .await?;
        cluster.stop(0)?;
        cluster.start_all()?;
        let peak = alone::memory(cluster.process_mut(0)?.id())?.peak;
        Ok(Member { cluster, peak })
    }

    fn check_memory(&mut self, what: &str) -> Result<()> {
        let growth = alone::memory(self.cluster.process_mut(0)?.id())?.peak - self.peak;
        println!("{what}: {growth:.0} MB");
        ensure!(growth < GROWTH_MAX, "the member has grown by {growth:.0} MB after {what}");
        Ok(())
    }

    /// Sends a request with these last headers and body, and reads the head of the response.
    fn request(&self, line: &str, rest: &[u8]) -> Result<BufReader<TcpStream>> {
        let url = self.cluster.client_url(0);
        let address = url.strip_prefix("http://").context("the URL has another scheme")?;
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(120)))?;
        stream.write_all(&[format!("{line}\r\nHost: {address}\r\n").as_bytes(), rest].concat())?;
        let mut reader = BufReader::new(stream);
        while !read_line(&mut reader)?.trim().is_empty() {}
        Ok(reader)
    }

    /// Calls the gateway with HTTP/1.0, whose responses have no chunks.
    fn post(&self, path: &str, document: &str) -> Result<BufReader<TcpStream>> {
        let rest = format!("Content-Length: {}\r\n\r\n{document}", document.len());
        self.request(&format!("POST {path} HTTP/1.0"), rest.as_bytes())
    }

    /// Calls the gateway over a WebSocket with a document of less than 126 bytes.
    fn websocket(&self, path: &str, document: &str) -> Result<BufReader<TcpStream>> {
        let headers = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                       Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
        let mut reader = self.request(&format!("GET {path} HTTP/1.1"), headers.as_bytes())?;
        let head = [0x81, 0x80 | u8::try_from(document.len())?, 0, 0, 0, 0];
        reader.get_mut().write_all(&[&head, document.as_bytes()].concat())?;
        Ok(reader)
    }
}

fn read_line(reader: &mut impl BufRead) -> Result<String> {
    let mut line = String::new();
    reader.read_line(&mut line)?;
    Ok(line)
}

fn next_line(reader: &mut impl BufRead) -> Result<Value> {
    Ok(serde_json::from_str(&read_line(reader)?)?)
}

/// Reads the fragments of a message of a WebSocket.
fn next_message(reader: &mut impl Read) -> Result<Value> {
    let mut text = Vec::new();
    loop {
        let (mut head, mut len) = ([0; 2], [0; 8]);
        reader.read_exact(&mut head)?;
        ensure!(head[0] & 0x7f == u8::from(text.is_empty()), "a frame begins with {head:?}");
        match head[1] {
            126 => reader.read_exact(&mut len[6..])?,
            127 => reader.read_exact(&mut len)?,
            short => len[7] = short,
        }
        Read::take(&mut *reader, (&len[..]).get_u64()).read_to_end(&mut text)?;
        if head[0] & 0x80 != 0 {
            return Ok(serde_json::from_slice(&text)?);
        }
    }
}

fn txn(operations: impl IntoIterator<Item = pb::request_op::Request>) -> pb::TxnRequest {
    let success = operations.into_iter().map(|it| pb::RequestOp { request: Some(it) }).collect();
    pb::TxnRequest { success, ..Default::default() }
}

#[test]
fn alone_gateway_converts_lists_while_they_are_read() {
    run(async {
        let mut member = Member::start().await?;
        let found = next_line(&mut member.post("/v3/kv/range", &format!("{{{ALL}}}"))?)?;
        check_json(list(&found["kvs"]))?;
        ensure!(
            found["count"].as_str() == Some(&KEYS.to_string()),
            "the count is {}",
            found["count"]
        );
        member.check_memory("a list")?;

        let txn = format!(r#"{{"success":[{{"request_range":{{{ALL}}}}}]}}"#);
        let done = next_message(&mut member.websocket("/v3/kv/txn", &txn)?)?;
        check_json(list(&done["responses"][0]["response_range"]["kvs"]))?;
        member.check_memory("a transaction over a WebSocket")
    });
}

#[test]
fn alone_sorting_by_value_holds_no_values_even_in_a_write() {
    run(async {
        let mut member = Member::start().await?;
        let mut kv = member.cluster.client(0)?.kv().max_decoding_message_size(usize::MAX);
        let sorted = pb::RangeRequest {
            sort_target: pb::range_request::SortTarget::Value.into(),
            sort_order: pb::range_request::SortOrder::Ascend.into(),
            ..all()
        };
        let put = pb::PutRequest { key: "other".into(), ..Default::default() };
        let done = kv.txn(txn([RequestPut(put), RequestRange(sorted.clone())])).await?;
        let found = done.into_inner().responses.pop().and_then(|last| last.response);
        let Some(pb::response_op::Response::ResponseRange(found)) = found else {
            anyhow::bail!("the transaction has no range")
        };
        check(found.kvs.iter().rev())?;
        member.check_memory("a write")?;

        let sort_order = pb::range_request::SortOrder::Descend.into();
        check(kv.range(pb::RangeRequest { sort_order, ..sorted }).await?.into_inner().kvs.iter())?;
        member.check_memory("a read")
    });
}

#[test]
fn alone_parts_of_a_range_and_lists_of_a_transaction_are_limited() {
    run(async {
        let mut member = Member::start().await?;
        let mut kv = member.cluster.client(0)?.kv().max_decoding_message_size(usize::MAX);
        let small_first = pb::RangeRequest { key: "j".into(), ..all() };
        let mut parts = kv.range_stream(small_first.clone()).await?.into_inner();
        let mut found = Vec::new();
        while let Some(part) = parts.message().await? {
            found.extend(part.range_response.context("a part is empty")?.kvs);
        }
        check(found.iter().filter(|kv| kv.key.starts_with(b"k")))?;
        member.check_memory("a stream")?;

        let lists = |limit| {
            let list = pb::RangeRequest { keys_only: true, limit, ..small_first.clone() };
            txn(vec![RequestRange(list); 128])
        };
        kv.txn(lists(10)).await?;
        let refusal = kv.txn(lists(0)).await.err().context("all lists are answered")?;
        let is_clear = refusal.message().contains("set limits");
        ensure!(refusal.code() == Code::ResourceExhausted && is_clear, "{refusal}");
        Ok(())
    });
}

async fn watch(client: &Client, fragment: bool) -> Result<Streaming<pb::WatchResponse>> {
    let pb::RangeRequest { key, range_end, .. } = all();
    let create =
        pb::WatchCreateRequest { key, range_end, prev_kv: true, fragment, ..Default::default() };
    let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
    let requests = tokio_stream::once(pb::WatchRequest { request_union });
    let mut client = client.watch().max_decoding_message_size(usize::MAX);
    let mut responses = client.watch(requests).await?.into_inner();
    ensure!(responses.message().await?.is_some_and(|first| first.created), "no watch is created");
    Ok(responses)
}

#[test]
fn alone_events_of_a_large_deletion_are_encoded_while_they_are_read() {
    run(async {
        let mut member = Member::start().await?;
        // Each has a connection of its own, because they are read one after the other.
        let mut watches = Vec::new();
        for fragment in [false, true] {
            watches.push((fragment, watch(&member.cluster.client(0)?, fragment).await?));
        }
        let create = format!(r#"{{"create_request":{{{ALL},"prev_kv":true}}}}"#);
        let mut lines = member.post("/v3/watch", &create)?;
        ensure!(next_line(&mut lines)?["result"]["created"] == true, "no watch is created");

        let client = member.cluster.client(0)?;
        let mut kv = client.kv().max_decoding_message_size(usize::MAX);
        let pb::RangeRequest { key, range_end, .. } = all();
        let deleted = kv.delete_range(pb::DeleteRangeRequest { key, range_end, prev_kv: true });
        check(deleted.await?.into_inner().prev_kvs.iter())?;
        let after = client.put("k/after", "").await?;

        for (fragment, mut responses) in watches {
            let mut events = Vec::new();
            while events.len() < KEYS {
                let response = responses.message().await?.context("the watch has ended")?;
                events.extend(response.events);
                ensure!(response.fragment == (events.len() < KEYS), "a revision is split");
                ensure!(fragment || !response.fragment, "the client allows no fragments");
            }
            check(events.iter().flat_map(|event| &event.prev_kv))?;
            let next = responses.message().await?.and_then(|next| next.header);
            ensure!(next.is_some_and(|it| it.revision == after), "the watch does not continue");
        }
        check_json(list(&next_line(&mut lines)?["result"]["events"]).map(|it| &it["prev_kv"]))?;
        let next = next_line(&mut lines)?;
        ensure!(
            next["result"]["header"]["revision"].as_str() == Some(&after.to_string()),
            "{next}"
        );
        member.check_memory("a deletion")
    });
}

/// Opens a connection that sends a call of the gateway, and never reads.
fn stall(member: &Member, path: &str, document: &str) -> Result<TcpStream> {
    let url = member.cluster.client_url(0);
    let address = url.strip_prefix("http://").context("the URL has another scheme")?;
    let (mut stream, len) = (TcpStream::connect(address)?, document.len());
    write!(stream, "POST {path} HTTP/1.0\r\nContent-Length: {len}\r\n\r\n{document}")?;
    Ok(stream)
}

#[test]
fn alone_lists_that_are_not_read_take_little_memory_and_delay_no_other() {
    run(async {
        let mut member = Member::start().await?;
        let stalled = (0..40).map(|_| stall(&member, "/v3/kv/range", &format!("{{{ALL}}}")));
        let _stalled = stalled.collect::<Result<Vec<_>>>()?;
        let urls = member.cluster.client_urls();
        converge::metric(&urls, "holdfast_cold_read_values_total", |read| read > 200.0).await?;
        let mut kv = member.cluster.client(0)?.kv().max_decoding_message_size(usize::MAX);
        check(kv.range(all()).await?.into_inner().kvs.iter())?;
        let growth = alone::memory(member.cluster.process_mut(0)?.id())?.peak - member.peak;
        println!("lists that are not read: {growth:.0} MB");
        ensure!(growth < STALLED_GROWTH_MAX, "the member has grown by {growth:.0} MB");
        Ok(())
    });
}

#[test]
fn alone_deletion_of_cold_keys_takes_memory_only_for_its_history() {
    const DELETED: usize = 128 * 1_500;
    run(async {
        let mut cluster = Cluster::start(options())?;
        let mut kv = cluster.client(0)?.kv();
        for first in (0..DELETED).step_by(128) {
            let put =
                |at| pb::PutRequest { key: format!("k/{at:030}").into(), ..Default::default() };
            kv.txn(txn((first..first + 128).map(|at| RequestPut(put(at))))).await?;
        }
        cluster.stop(0)?;
        cluster.start_all()?;
        let peak = alone::memory(cluster.process_mut(0)?.id())?.peak;
        let pb::RangeRequest { key, range_end, .. } = all();
        let request = pb::DeleteRangeRequest { key, range_end, prev_kv: false };
        let deleted = cluster.client(0)?.kv().delete_range(request).await?.into_inner().deleted;
        ensure!(usize::try_from(deleted) == Ok(DELETED), "{deleted} keys were deleted");
        Member { cluster, peak }.check_memory("a deletion")
    });
}
