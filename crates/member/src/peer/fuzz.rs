//! Decodes bytes in every way in which bytes from a peer are decoded. This is for the fuzz targets
//! in `tests/fuzz`, which can call only public functions of this crate.

use std::fmt::Debug;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;

use super::bytes::WireError;
use super::frame::{PeerFrame, read_frame};
use super::hello;
use super::net::Frames;
use super::wire::put_message;

/// Decodes bytes as a greeting, as a verdict, as the body of a frame, and as frames. Returns how
/// many of these succeed.
///
/// # Panics
///
/// If a decoded value changes when it is encoded and decoded again.
pub fn read_as_peer(data: &[u8]) -> usize {
    let body = Bytes::copy_from_slice(data);
    let greeting = is_sent_on_alike(&body, hello::hello, hello::put_hello);
    let verdict = is_sent_on_alike(&body, hello::verdict, hello::put_verdict);
    let message = match read_frame(body.clone()) {
        Ok(PeerFrame::Message(_)) => is_sent_on_alike(&body, super::wire::message, |out, read| {
            let mut frame = Vec::new();
            put_message(&mut frame, read);
            out.extend_from_slice(&frame[super::wire::FRAME_HEAD_BYTES..]);
        }),
        Ok(_) => true,
        Err(_) => false,
    };
    let mut rest = data;
    let mut frames = Frames::default();
    let read = pin!(frames.read(&mut rest)).poll(&mut Context::from_waker(Waker::noop()));
    let is_frame = matches!(read, Poll::Ready(Ok(Some(_))));
    [greeting, verdict, message, is_frame]
        .into_iter()
        .filter(|is_understood| *is_understood)
        .count()
}

/// Returns whether the bytes can be decoded. Asserts that the value survives encoding and decoding.
fn is_sent_on_alike<T: Debug + PartialEq>(
    body: &Bytes,
    read: fn(Bytes) -> Result<T, WireError>,
    put: impl FnOnce(&mut Vec<u8>, &T),
) -> bool {
    let Ok(understood) = read(body.clone()) else { return false };
    let mut own = Vec::new();
    put(&mut own, &understood);
    assert_eq!(read(own.into()), Ok(understood), "the value changed when it was encoded");
    true
}
