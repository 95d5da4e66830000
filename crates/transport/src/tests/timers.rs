//! Deadlines, pings, and HTTP/1 connections that are idle or half closed.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::harness::{Harness, Setup};
use super::limits::{PREFACE, frame};
use super::*;

const MINUTE: Duration = Duration::from_secs(60);

/// Returns the payload of the next frame of a kind.
async fn next_frame(stream: &mut (impl AsyncRead + Unpin), kind: u8) -> Vec<u8> {
    loop {
        let mut head = [0; 9];
        timeout(MINUTE, stream.read_exact(&mut head)).await.unwrap().unwrap();
        let mut payload = vec![0; usize::from(head[1]) * 256 + usize::from(head[2])];
        stream.read_exact(&mut payload).await.unwrap();
        if head[3] == kind {
            return payload;
        }
    }
}

/// Returns all bytes of a connection that sends this range request with a deadline.
fn range_with_deadline(timeout: &str, message: &[u8]) -> Vec<u8> {
    // `POST` and `http` from HPACK's static table, and then literals.
    let mut block = vec![0x83, 0x86];
    for field in [
        [":path", "/etcdserverpb.KV/Range"],
        ["content-type", "application/grpc"],
        ["grpc-timeout", timeout],
    ] {
        block.push(0);
        for text in field {
            block.push(text.len().try_into().unwrap());
            block.extend(text.bytes());
        }
    }
    let body = [&[0, 0, 0, 0, message.len().try_into().unwrap()], message].concat();
    [PREFACE, &frame(1, 4, 1, &block), &frame(0, 1, 1, &body)].concat()
}

#[tokio::test]
async fn deadline_in_the_middle_of_a_message_cancels_the_stream() {
    const CANCEL: [u8; 4] = [0, 0, 0, 8];
    let harness = Harness::plain().await;
    let mut stream = harness.dial().await;
    // The answer has 128 KiB, and the window ends after half of them.
    stream.write_all(&range_with_deadline("2S", b"\x0a\x05large\x18\x80\x80\x08")).await.unwrap();
    assert_eq!(next_frame(&mut stream, 3).await, CANCEL);
}

#[tokio::test]
async fn call_ends_at_its_deadline_although_its_client_does_not_cancel_it() {
    let harness = Harness::plain().await;
    let mut stream = harness.dial().await;
    stream.write_all(&range_with_deadline("100m", b"\x0a\x04wait")).await.unwrap();
    let head = next_frame(&mut stream, 1).await.escape_ascii().to_string();
    assert!(head.contains("deadline"), "{head}");
    assert_eq!(harness.stub.waiting(), 0);
}

#[tokio::test]
async fn client_that_answers_is_pinged_at_the_interval_whatever_the_timeout_is() {
    let options = Options {
        keepalive_interval: Some(Duration::from_millis(20)),
        keepalive_timeout: Duration::MAX,
        ..Options::default()
    };
    let harness = Harness::start(Setup { options, ..Setup::default() }).await;
    let mut stream = harness.dial().await;
    stream.write_all(PREFACE).await.unwrap();
    for _ in 0..3 {
        let ping = next_frame(&mut stream, 6).await;
        assert_eq!(ping.len(), 8);
        stream.write_all(&frame(6, 1, 0, &ping)).await.unwrap();
    }
}

#[tokio::test]
async fn request_is_answered_after_an_idle_hour_although_its_client_has_closed_its_side() {
    let (harness, request) = (Harness::plain().await, b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n");
    let (mut stream, mut answers) = (harness.dial().await, String::new());
    stream.write_all(request).await.unwrap();
    stream.read_u8().await.unwrap();
    tokio::time::pause();
    sleep(60 * MINUTE).await;
    tokio::time::resume();
    stream.write_all(request).await.unwrap();
    stream.shutdown().await.unwrap();
    stream.read_to_string(&mut answers).await.unwrap();
    assert_eq!(answers.matches(" 200 OK").count(), 2, "{answers}");
}

#[tokio::test]
async fn kernel_probes_quiet_connections_every_half_minute() {
    let listener = crate::listen(([127, 0, 0, 1], 0).into(), crate::Sharing::Alone).unwrap();
    let _client = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (accepted, _) = listener.accept().await.unwrap();
    assert_eq!(socket2::SockRef::from(&accepted).tcp_keepalive_time().unwrap(), MINUTE / 2);
}
