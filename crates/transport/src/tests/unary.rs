//! Unary calls are answered alike however their bytes arrive and leave.

use bytes::Bytes;
use etcd_api::Encoded;
use etcd_api::etcdserverpb::{RangeRequest, RangeResponse};
use h2::SendStream;
use h2::client::{Builder, ResponseFuture, SendRequest};
use prost::Message;
use tokio::net::TcpStream;

use super::harness::Harness;
use crate::request::HEAD_BYTES;
use crate::unary::framed;

async fn connect(stream: TcpStream, window: u32) -> SendRequest<Bytes> {
    let handshake = Builder::new().initial_window_size(window).handshake(stream);
    let (requests, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    requests
}

async fn begin(requests: &SendRequest<Bytes>) -> (ResponseFuture, SendStream<Bytes>) {
    let head = http::Request::post("http://member/etcdserverpb.KV/Range");
    let head = head.header("content-type", "application/grpc").body(()).unwrap();
    requests.clone().ready().await.unwrap().send_request(head, false).unwrap()
}

/// Keeps a paused clock from jumping to the next ping while bytes are on their way.
fn slow_the_clock() {
    tokio::spawn(async {
        loop {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    });
}

fn request(value_len: i64) -> Bytes {
    let request = RangeRequest { key: "large".into(), limit: value_len, ..Default::default() };
    framed(&Encoded::of(request))
}

async fn value_len(response: ResponseFuture) -> usize {
    let (mut body, mut bytes) = (response.await.unwrap().into_body(), Vec::new());
    while let Some(piece) = body.data().await.transpose().unwrap() {
        body.flow_control().release_capacity(piece.len()).unwrap();
        bytes.extend(piece);
    }
    assert_eq!(body.trailers().await.unwrap().unwrap()["grpc-status"], "0");
    RangeResponse::decode(&bytes[HEAD_BYTES..]).unwrap().kvs[0].value.len()
}

#[tokio::test]
async fn request_may_be_split_anywhere_and_the_window_may_be_smaller_than_the_answer() {
    let harness = Harness::plain().await;
    for window in [100, 65_535] {
        let requests = connect(harness.dial().await, window).await;
        for at in 0..=request(500).len() {
            let ((response, mut body), mut rest) = (begin(&requests).await, request(500));
            body.send_data(rest.split_to(at), false).unwrap();
            body.send_data(rest, true).unwrap();
            assert_eq!(value_len(response).await, 500, "split at {at}");
        }
    }
}

#[tokio::test]
async fn many_answers_share_a_small_window_of_the_connection() {
    let harness = Harness::plain().await;
    let (requests, mut responses) = (connect(harness.dial().await, 65_535).await, Vec::new());
    for _ in 0..300 {
        let (response, mut body) = begin(&requests).await;
        body.send_data(request(10_000), true).unwrap();
        responses.push(value_len(response));
    }
    assert_eq!(futures_util::future::join_all(responses).await, [10_000; 300]);
}

#[tokio::test(start_paused = true)]
async fn request_that_never_ends_is_refused() {
    let harness = Harness::plain().await;
    let requests = connect(harness.dial().await, 65_535).await;
    let (response, mut body) = begin(&requests).await;
    body.send_data(request(1), false).unwrap();
    slow_the_clock();
    assert_eq!(response.await.unwrap().headers()["grpc-status"], "4");
}

#[tokio::test(start_paused = true)]
async fn request_for_a_page_that_never_ends_is_reset_after_its_answer() {
    let harness = Harness::plain().await;
    let mut requests = connect(harness.dial().await, 65_535).await.ready().await.unwrap();
    let head = http::Request::get("http://member/version").body(()).unwrap();
    let (response, mut body) = requests.send_request(head, false).unwrap();
    slow_the_clock();
    assert_eq!(response.await.unwrap().status(), 200);
    let reason = std::future::poll_fn(|cx| body.poll_reset(cx)).await.unwrap();
    assert_eq!(reason, h2::Reason::NO_ERROR);
}
