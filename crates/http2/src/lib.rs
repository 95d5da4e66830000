//! The server's side of HTTP/2 as a state machine without I/O: bytes in, events and bytes out.
//!
//! ```text
//!  socket ─► Connection::receive ─► frame ─► hpack ─► head ─► Event ─► the caller's calls
//!  socket ◄─ Connection::output ◄─ send_head, send_data, send_trailers, reset ◄───┘
//! ```
//!
//! # Contract
//!
//! - The caller passes all bytes of the client to [`Connection::receive`], from the preface on, and
//!   sends [`Connection::output`]. It stops reading while much output is unsent.
//! - The bytes of a request count against the window of its stream until the caller calls
//!   [`Connection::release`].
//! - Responses are not buffered: [`Connection::send_data`] takes what the windows allow.
//! - After an [`Error`], the caller sends the rest of the output and disconnects.
//! - Sending on a stream that is closed does nothing.
//!
//! # Floods
//!
//! | flood | CVE | limit |
//! | --- | --- | --- |
//! | pings, settings, priorities, empty frames | 2019-9512, -9513, -9515, -9518 | credit |
//! | windows of a few bytes | 2019-9511 | credit |
//! | streams that are cancelled or reset | 2023-44487, 2019-9514, 2025-8671 | credit |
//! | headers that expand, or are many and empty | 2016-6581, 2019-9516 | their size, and credit |
//! | headers that never end | 2024-27316 | their size, and credit |
//! | responses that are never read | 2019-9517 | none are buffered here |
//!
//! Frames that ask for no response use up a connection's credit. Responses and time restore it.
//!
//! # Decisions
//!
//! - **Not the library `h2`.** It builds maps of headers for each request and each response, and
//!   queues each frame. Here equal headers share one [`Head`], and a response is written straight
//!   into the output. `docs/internals/performance.md` has the difference. `h2` is the oracle of the
//!   tests.
//! - **Any authority is accepted.** Many gRPC clients send whatever they were told to dial: a list
//!   of addresses, a URL, or the path of a socket. etcd ignores it.
//! - **`grpc-timeout` is not in the head.** It differs in each call, so it comes with the event.
//!
//! # Left out
//!
//! Priorities, server push, and the trailers of requests, which are checked and dropped.
//!
//! References: RFC 9113 (HTTP/2), RFC 7541 (HPACK), gRPC over HTTP/2.

mod connection;
mod credit;
mod error;
mod frame;
mod head;
mod hpack;
mod window;

pub use connection::{Connection, Event, Limits};
pub use error::{Code, Error};
pub use frame::{FRAME_BYTES_MAX, PAYLOAD_BYTES_MAX, StreamId};
pub use head::{Head, parse_timeout};
