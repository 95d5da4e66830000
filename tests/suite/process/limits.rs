//! Tests with a client that begins many requests and finishes none.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::{BufMut, Bytes};
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use tests::{Cluster, Options, Server};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::run;

/// Time limit for something that must not wait for the unfinished requests, which end after 30 s.
const PATIENCE: Duration = Duration::from_secs(25);

async fn connect(cluster: &Cluster) -> Result<SendRequest<Bytes>> {
    let stream = TcpStream::connect(cluster.client_url(0).replace("http://", "")).await?;
    let (requests, connection) = h2::client::handshake(stream).await?;
    tokio::spawn(connection);
    Ok(requests)
}

/// Begins a put of `len` bytes, and sends `sent` of them.
async fn begin_put(
    requests: &SendRequest<Bytes>,
    len: u32,
    sent: usize,
) -> Result<(ResponseFuture, SendStream<Bytes>)> {
    let head = http::Request::post("http://member/etcdserverpb.KV/Put");
    let head = head.header("content-type", "application/grpc").body(())?;
    let (response, mut body) = requests.clone().ready().await?.send_request(head, false)?;
    let mut message = vec![0];
    message.put_u32(len);
    message.put_bytes(0, sent);
    // The call may be refused by now, which its response shows.
    drop(body.send_data(message.into(), false));
    Ok((response, body))
}

#[test]
fn large_requests_that_stall_block_no_other_client() {
    run(async {
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        let (requests, mut unfinished) = (connect(&cluster).await?, Vec::new());
        for _ in 0..64 {
            unfinished.push(begin_put(&requests, 1 << 20, 1).await?);
        }
        let client = cluster.client(0)?;
        for _ in 0..10 {
            timeout(PATIENCE, client.put("key", &"v".repeat(40_000))).await??;
        }
        Ok(())
    });
}

#[test]
fn connection_is_refused_at_its_limit_in_memory_and_others_are_served() {
    run(async {
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        let (requests, mut responses, mut bodies) =
            (connect(&cluster).await?, JoinSet::new(), Vec::new());
        let first = loop {
            ensure!(bodies.len() < 30_000, "nothing is refused");
            for _ in 0..50 {
                let (response, body) = begin_put(&requests, 10_001, 10_000).await?;
                responses.spawn(response);
                bodies.push(body);
            }
            // A whole call keeps the client in step: one that ignores many refusals is
            // disconnected.
            let (response, mut body) = begin_put(&requests, 0, 0).await?;
            drop(body.send_data(Bytes::new(), true));
            timeout(PATIENCE, response).await.context("a small call is not answered")??;
            if let Some(first) = responses.try_join_next() {
                break first??;
            }
        };
        let status = first.headers().get("grpc-status");
        ensure!(status.is_some_and(|code| code == "8"), "not ResourceExhausted: {first:?}");
        Ok(cluster.client(0)?.put("key", &"v".repeat(40_000)).await.map(drop)?)
    });
}
