//! Large requests and answers take bounded memory.

use etcd_api::etcdserverpb::{RangeRequest, RangeResponse};
use tonic::Status;

use super::harness::{Client, Harness, PIECE_BYTES, Setup, byte_at};
use super::*;

/// Number of bytes that the server may send or buffer before the client reads: the client's
/// flow-control window and the server's buffers.
const SENT_BYTES_MAX: usize = (16 << 20) + (1 << 20);

async fn read_pieces(client: &mut Client, pieces_len: usize) -> Result<RangeResponse, Status> {
    let limit = i64::try_from(pieces_len).unwrap();
    let request = RangeRequest { key: "pieces".into(), limit, ..Default::default() };
    client.kv.range(request).await.map(tonic::Response::into_inner)
}

pub(super) async fn assert_whole(client: &mut Client) {
    let answer = read_pieces(client, 50).await.unwrap();
    let value = &answer.kvs[0].value;
    assert_eq!(value.len(), 50 * PIECE_BYTES);
    assert!(value.iter().enumerate().all(|(at, byte)| *byte == byte_at(at)), "the value is wrong");
}

#[tokio::test]
async fn answer_in_pieces_arrives_whole() {
    let harness = Harness::plain().await;
    let mut client = Client::connect(harness.dial().await).await;
    assert_whole(&mut client).await;
    assert_eq!(client.range("key").await.unwrap().kvs[0].key, "key", "the next call fails");
}

#[tokio::test]
async fn answer_is_made_only_as_far_as_its_client_reads() {
    let harness = Harness::plain().await;
    let slow = Client::connect(harness.dial().await).await;
    let mut other = Client::connect(harness.dial().await).await;
    // A response of 4 GB, which the client does not read.
    let response = slow.call_raw("pieces", 60_000).await;
    let mut made = 0;
    loop {
        for _ in 0..100 {
            other.range("key").await.unwrap();
        }
        let before = std::mem::replace(&mut made, harness.stub.pieces_made());
        if made > 0 && before == made {
            break;
        }
    }
    assert!(
        made * PIECE_BYTES <= SENT_BYTES_MAX,
        "{made} pieces were encoded before the client read them"
    );
    drop(response);
}

#[tokio::test]
async fn long_requests_wait_for_memory_and_short_ones_do_not() {
    // There is memory for one long request.
    let options = one_long_request();
    let harness = Harness::start(Setup { options, ..Setup::default() }).await;
    let mut client = Client::connect(harness.dial().await).await;
    let ask = |client: &Client| {
        let mut client = client.clone();
        let range_end = vec![0; 40_000].into();
        let request = RangeRequest { key: "wait".into(), range_end, ..Default::default() };
        tokio::spawn(async move { client.kv.range(request).await.map(|_| ()) })
    };
    let first = ask(&client);
    harness.stub.entered().await;
    let second = ask(&client);
    for _ in 0..100 {
        client.range("key").await.unwrap();
    }
    assert_eq!(harness.stub.waiting(), 1, "the second request did not wait for memory");
    harness.stub.release();
    first.await.unwrap().unwrap();
    harness.stub.entered().await;
    harness.stub.release();
    second.await.unwrap().unwrap();
}

#[tokio::test]
async fn waiting_requests_do_not_block_their_connection() {
    let options = one_long_request();
    let harness = Harness::start(Setup { options, ..Setup::default() }).await;
    let client = Client::connect(harness.dial().await).await;
    let range_end = vec![0; 60_000].into();
    let request = RangeRequest { key: "key".into(), range_end, ..Default::default() };
    let ask = |_| async { client.clone().kv.range(request.clone()).await };
    futures_util::future::try_join_all((0..1000).map(ask)).await.unwrap();
}

/// Fills a usual window with requests. Returns the window of the next stream, up to 300,000 bytes.
async fn window_after_long_requests(
    harness: &Harness,
    client: &mut h2::client::SendRequest<bytes::Bytes>,
) -> usize {
    let mut open = || {
        let head = http::Request::post("http://localhost/etcdserverpb.KV/Range");
        let head = head.header("content-type", "application/grpc").body(()).unwrap();
        client.send_request(head, false).unwrap()
    };
    let mut send = |key: &'static str, len: usize| {
        let request =
            RangeRequest { key: key.into(), range_end: vec![0; len].into(), ..Default::default() };
        let message = prost::Message::encode_to_vec(&request);
        let head = message.len().to_le_bytes().into_iter().take(5).rev();
        let (response, mut body) = open();
        body.send_data(head.chain(message).collect(), true).unwrap();
        response
    };
    let mut waiting = Vec::new();
    for _ in 0..5 {
        waiting.push(send("wait", 60_000));
        harness.stub.entered().await;
    }
    // The new settings come before this response.
    send("key", 0).await.unwrap();
    let (_response, mut body) = open();
    body.reserve_capacity(300_000);
    std::future::poll_fn(|cx| body.poll_capacity(cx)).await.unwrap().unwrap()
}

#[tokio::test]
async fn window_grows_after_long_requests_for_as_many_connections_as_there_is_room() {
    let mut plan = ::memory::Plan::default();
    plan.clients.requests = plan.clients.requests_of_one;
    let options = Options { memory: crate::Memory::new(&plan), ..Options::default() };
    let harness = Harness::start(Setup { options, ..Setup::default() }).await;
    let mut clients = Vec::new();
    for expected in [300_000, 300_000, 300_000, 300_000, 256 << 10] {
        let (mut client, connection) = h2::client::handshake(harness.dial().await).await.unwrap();
        tokio::spawn(connection);
        assert_eq!(window_after_long_requests(&harness, &mut client).await, expected);
        clients.push(client);
    }
}

fn one_long_request() -> Options {
    let mut plan = ::memory::Plan::default();
    plan.clients.long_requests = 60_000;
    Options { memory: crate::Memory::new(&plan), ..Options::default() }
}
