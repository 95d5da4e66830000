//! Client connections, from the listening address to gRPC services and HTTP pages.
//!
//! ```text
//!  address ─► Listener ─► accept ─► shard ─► opening ─┬─► HTTP/2 ─► Routes (gRPC)
//!                                            │   ▲    │      ├────► Gateway (JSON)
//!                                            ▼   │    │      └────► Pages
//!                                            TLS ┘    └─► HTTP/1 ─► Gateway, Pages
//! ```
//!
//! - One address accepts TLS and plaintext, HTTP/2 and HTTP/1. The first bytes show which
//!   (`opening`).
//! - `0.0.0.0`, `::` and an empty host accept connections over IPv4 and IPv6 (`tcp`).
//! - Refused connections are logged as warnings with address and reason, with a limit for each
//!   client (`refusals`).
//! - Some file descriptors are reserved for the log and for peers. Addresses for metrics accept a
//!   few more connections than others, so that probes are answered.
//! - A connection belongs to one shard until it ends, and all work for it runs on that shard's
//!   thread ([`Shards`]).
//! - A turn is one poll of a connection's task. All responses that become ready in one turn are
//!   sent with one system call (`driver`).
//! - A large response is encoded while its client reads it (`piecewise`, `replies`), and no
//!   connection sends more than a few hundred kilobytes in one turn. After a long turn it gives way
//!   to all others (`slices`).
//! - All connections share one memory, and each has an account of it (`memory`). Long requests are
//!   read a few at a time (`request`), and one that stalls is ended (`arrival`).
//! - What etcd's libraries forgive is forgiven here too (`gzip`).
//! - The calls of a connection run in its task, and begin in the turn that read them (`calls`).
//!   The most frequent ones are answered without tonic (`unary`).
//!
//! The crate knows nothing about keys.
//!
//! # Contract
//!
//! [`bind`] opens the addresses, and [`serve`] accepts connections on them. [`Server::shutdown`]
//! refuses new connections, asks clients to disconnect, and lets calls finish until the deadline.
//! An endless stream, such as a watch, must be ended by its service, or it ends at the deadline.
//!
//! Each request has an `Arc<Peer>` among its extensions.
//!
//! # Decisions
//!
//! - **The crate `http2`, not tonic's server.** The services that tonic generates are used
//!   unchanged. The work of tonic's server around them is done here, because each of its layers
//!   costs one or two allocations per call.
//! - **[`Routes`] instead of tonic's.** tonic's go through a router for web pages, which adds four
//!   boxes per call. Ours compares a few names.
//! - **No dates.** gRPC clients do not read the `date` header.
//!
//! # Left out
//!
//! *Refusing clients that ping more often than etcd allows.* Only floods of pings are refused.
//!
//! References: RFC 9113 (HTTP/2), gRPC over HTTP/2, and `embed/serve.go` of etcd 3.7 for the
//! protocols that share an address.

pub mod addresses;
mod arrival;
mod calls;
mod connection;
mod counters;
pub mod descriptors;
mod dispatch;
mod driver;
pub mod expiring;
pub mod fuzz;
mod gateway;
mod gzip;
mod http1;
mod limit;
mod listener;
mod memory;
pub mod offload;
mod opening;
mod options;
mod oversize;
pub mod pages;
mod peer;
mod peer_pages;
mod piecewise;
mod refusals;
mod replies;
mod request;
mod routes;
mod server;
mod shards;
mod share;
mod slices;
mod socket;
pub mod spans;
mod tcp;
#[cfg(test)]
mod tests;
mod unary;
mod workers;

pub use self::memory::{Account, Charge, Memory, Reserving, UNRESERVED_BYTES_MAX, Use};
pub use counters::ClientMetrics;
pub use gateway::Gateway;
pub use limit::Limit;
pub use listener::{Address, BindError, Listen, Listener, Security, Serves, bind};
pub use options::Options;
pub use oversize::too_large;
pub use peer::{Peer, Remote};
pub use peer_pages::serve_peer_pages;
pub use piecewise::Piecewise;
pub use refusals::Refusals;
pub use replies::Replies;
pub use request::RequestBody;
pub use routes::Routes;
pub use server::{Bound, Plan, Server, Shutdown, serve};
pub use shards::{ShardId, Shards};

pub use tcp::{Sharing, canonical, listen, resolve};
pub use unary::{Reply, UnaryRequest, paced, paced_stream};
pub use workers::Workers;
