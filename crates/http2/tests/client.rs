//! The client of `h2` sends random requests to a connection that echoes them.

use std::collections::BTreeMap;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use fastrand::Rng;
use h2::client::{Builder, ResponseFuture};
use h2::{RecvStream, SendStream};
use http::{HeaderMap, HeaderName, HeaderValue, Request, StatusCode};
use http2::{Connection, Event, StreamId};

use crate::oracle::{LIMITS, Wire};

/// A call as the client sees it.
struct Call {
    headers: HeaderMap,
    body: Vec<u8>,
    _sending: SendStream<Bytes>,
    response: ResponseFuture,
    receiving: Option<RecvStream>,
    echoed: Vec<u8>,
}

/// For each stream, what is left to echo and whether its request is complete.
type Echoes = BTreeMap<StreamId, (Vec<u8>, bool)>;

fn draw_headers(rng: &mut Rng) -> HeaderMap {
    let draw = |_| {
        let name = ["token", "x-one", "content-type", "grpc-status"][rng.usize(..4)];
        let value = match rng.u8(..20) {
            0..5 => b"application/grpc".to_vec(),
            5..10 => b"0".to_vec(),
            10 => vec![b'{'; rng.usize(..20_000)],
            _ => (0..rng.usize(..200)).map(|_| rng.u8(33..)).filter(|it| *it != 127).collect(),
        };
        (HeaderName::from_static(name), HeaderValue::from_bytes(&value).unwrap())
    };
    (0..3).map(draw).collect()
}

fn echo(server: &mut Connection, echoes: &mut Echoes, input: &mut Vec<u8>) {
    let mut rest = &input[..];
    while let Some(event) = server.receive(&mut rest).unwrap() {
        match event {
            Event::Request { stream, head, is_end, .. } => {
                server.send_head(stream, StatusCode::OK, &head.headers, false);
                echoes.insert(stream, (Vec::new(), is_end));
            }
            Event::Data { stream, bytes, is_end } => {
                let (left, is_complete) = echoes.get_mut(&stream).unwrap();
                left.extend(bytes);
                *is_complete = is_end;
                server.release(stream, bytes.len());
            }
            Event::Reset(stream) => drop(echoes.remove(&stream)),
            Event::Window(_) | Event::Windows => {}
        }
    }
    *input = rest.to_vec();
    echoes.retain(|stream, (left, is_complete)| {
        left.drain(..server.send_data(*stream, left, *is_complete));
        server.has_stream(*stream)
    });
}

impl Call {
    /// Returns whether the echo is complete.
    fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        if self.receiving.is_none()
            && let Poll::Ready(response) = Pin::new(&mut self.response).poll(cx)
        {
            let (head, body) = response.unwrap().into_parts();
            assert_eq!(head.headers, self.headers);
            self.receiving = Some(body);
        }
        let Some(body) = &mut self.receiving else { return false };
        while let Poll::Ready(piece) = body.poll_data(cx) {
            let Some(piece) = piece.transpose().unwrap() else {
                assert!(self.echoed == self.body, "the echo differs");
                return true;
            };
            body.flow_control().release_capacity(piece.len()).unwrap();
            self.echoed.extend(piece);
        }
        false
    }
}

/// Runs `calls_len` calls, of which a few are cancelled. Returns all that the client has sent.
pub(crate) fn converse(rng: &mut Rng, calls_len: usize, body_max: usize) -> Vec<u8> {
    let (wire, mut cx) = (Wire::default(), Context::from_waker(Waker::noop()));
    let mut builder = Builder::new();
    builder.initial_window_size([1000, 65_535, 1 << 20][rng.usize(..3)]);
    builder.header_table_size([0, 100, 200, 4096, 1 << 16][rng.usize(..5)]);
    let handshake = pin!(builder.handshake::<_, Bytes>(wire.clone())).poll(&mut cx);
    let Poll::Ready(Ok((mut requests, mut client))) = handshake else { panic!("h2 fails") };
    let (mut server, mut echoes) = (Connection::new(LIMITS), Echoes::new());
    let (mut calls, mut input, mut sent) = (Vec::<Call>::new(), Vec::new(), Vec::new());
    for round in 0..10_000 {
        if round < calls_len {
            let (headers, mut body) = (draw_headers(rng), vec![0; rng.usize(..body_max)]);
            rng.fill(&mut body);
            let mut request = Request::post("http://member/echo").body(()).unwrap();
            *request.headers_mut() = headers.clone();
            let (response, mut _sending) = requests.send_request(request, false).unwrap();
            _sending.send_data(body.clone().into(), true).unwrap();
            let (receiving, echoed) = (None, Vec::new());
            calls.push(Call { headers, body, _sending, response, receiving, echoed });
        } else if calls.is_empty() {
            return sent;
        }
        assert!(Pin::new(&mut client).poll(&mut cx).is_pending(), "the client has given up");
        let bytes = std::mem::take(&mut *wire.from_h2.lock().unwrap());
        sent.extend(&bytes);
        input.extend(bytes);
        echo(&mut server, &mut echoes, &mut input);
        wire.send(&std::mem::take(server.output()));
        calls.retain_mut(|call| !call.poll(&mut cx) && (calls_len <= round || rng.u8(..50) != 0));
    }
    panic!("{} calls are stuck", calls.len());
}

#[test]
fn headers_and_bodies_come_back_through_all_windows_and_tables() {
    for seed in 0..40 {
        converse(&mut Rng::with_seed(seed), 20, 100_000);
    }
}
