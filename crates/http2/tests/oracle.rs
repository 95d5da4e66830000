//! Gives the same frames to a connection and to the server of `h2`, and compares their requests.
//! Also used by the fuzz target `frames`.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use http::{HeaderMap, Method};
use http2::{Connection, Event, Limits};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The preface, and empty settings.
pub(crate) const OPENING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

pub(crate) const LIMITS: Limits = Limits {
    streams_max: u32::MAX,
    stream_window: 65_535,
    connection_window: 65_535,
    header_bytes_max: 1 << 20,
};

/// The bytes between a test and `h2`.
#[derive(Clone, Default)]
pub(crate) struct Wire {
    pub(crate) to_h2: Arc<Mutex<VecDeque<u8>>>,
    pub(crate) from_h2: Arc<Mutex<Vec<u8>>>,
}

/// What a server has made of a stream.
#[derive(Debug, Default, PartialEq)]
struct Seen {
    head: (Method, String, HeaderMap),
    body: Vec<u8>,
}

type Requests = BTreeMap<u32, Seen>;

/// Compares the requests in the frames that follow the opening. Returns how many both accept.
///
/// The servers may refuse different requests, and at different times. What both accept must be the
/// same, and must not depend on how the bytes arrive.
pub(crate) fn compare(frames: &[u8], chunk_len: usize) -> usize {
    let ours = read(frames, usize::MAX);
    assert_eq!(ours, read(frames, chunk_len), "the requests depend on how the bytes arrive");
    let theirs = read_with_h2(frames);
    let both = ours.iter().filter_map(|(stream, ours)| Some((ours, theirs.get(stream)?)));
    let same = both.inspect(|(ours, theirs)| {
        assert_eq!(ours.head, theirs.head, "the heads differ");
        let len = ours.body.len().min(theirs.body.len());
        assert_eq!(ours.body[..len], theirs.body[..len], "the bodies differ");
    });
    same.count()
}

fn read(frames: &[u8], chunk_len: usize) -> Requests {
    let (mut connection, mut requests) = (Connection::new(LIMITS), Requests::new());
    let mut arrived = Vec::new();
    for chunk in [OPENING, frames].concat().chunks(chunk_len) {
        arrived.extend(chunk);
        let mut rest = &arrived[..];
        loop {
            match connection.receive(&mut rest) {
                Ok(Some(Event::Request { stream, head, .. })) => {
                    let head = (head.method.clone(), head.uri.path().into(), head.headers.clone());
                    let before = requests.insert(stream.0, Seen { head, body: Vec::new() });
                    assert!(before.is_none(), "{stream:?} has begun twice");
                }
                Ok(Some(Event::Data { stream, bytes, .. })) => {
                    requests.get_mut(&stream.0).expect("it has begun").body.extend(bytes);
                }
                Ok(Some(Event::Reset(_) | Event::Window(_) | Event::Windows)) => {}
                Ok(None) => break,
                Err(_) => return requests,
            }
        }
        arrived = rest.to_vec();
    }
    requests
}

fn read_with_h2(mut frames: &[u8]) -> Requests {
    let (wire, mut cx) = (Wire::default(), Context::from_waker(Waker::noop()));
    wire.send(OPENING);
    let handshake = pin!(h2::server::Builder::new().handshake::<_, Bytes>(wire.clone()));
    let Poll::Ready(Ok(mut server)) = handshake.poll(&mut cx) else { panic!("h2 does not begin") };
    let (mut requests, mut streams) = (Requests::new(), Vec::new());
    // Frame by frame, because an error drops the requests that h2 has not handed out yet.
    while let [a, b, c, ..] = *frames
        && let Some(frame) = frames.split_off(..9 + u32::from_le_bytes([c, b, a, 0]) as usize)
    {
        wire.send(frame);
        while let Poll::Ready(accepted) = server.poll_accept(&mut cx) {
            let Some(Ok((request, respond))) = accepted else { return requests };
            let (mut head, body) = request.into_parts();
            head.headers.remove("grpc-timeout");
            let (id, head) =
                (body.stream_id(), (head.method, head.uri.path().into(), head.headers));
            requests.insert(id.as_u32(), Seen { head, body: Vec::new() });
            streams.push((id.as_u32(), body, respond));
        }
        for (id, body, _) in &mut streams {
            while let Poll::Ready(Some(Ok(bytes))) = body.poll_data(&mut cx) {
                requests.get_mut(id).expect("it has begun").body.extend(bytes);
            }
        }
    }
    requests
}

impl Wire {
    pub(crate) fn send(&self, bytes: &[u8]) {
        self.to_h2.lock().expect("no thread has panicked").extend(bytes);
    }
}

impl AsyncRead for Wire {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut bytes = self.to_h2.lock().expect("no thread has panicked");
        match io::Read::read(&mut *bytes, buffer.initialize_unfilled())? {
            0 => return Poll::Pending,
            len => buffer.advance(len),
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Wire {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.from_h2.lock().expect("no thread has panicked").extend(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
