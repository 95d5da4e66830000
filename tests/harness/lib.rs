//! Framework for tests of whole processes. It uses and breaks servers only from outside, like
//! clients, administrators and power failures.
//!
//! ```text
//!  suite ──► Cluster ──► Process ──► etcd or holdfast     kill -9, stop, continue, full disk
//!    │          └──────► Network ──► network namespaces   cut one way or both
//!    └─────► Client (tonic, the services of etcd's API)   what clients see
//! ```
//!
//! # Contract
//!
//! - A test chooses its server ([`Server`]). Both accept the same flags. If a program or a
//!   permission is missing, [`programs::require`] fails the test and names it.
//! - Processes end when their value is dropped. If a test fails, the last log lines of every member
//!   are printed.
//! - Addresses are never shared: each cluster has its own network below 127.0.0.0/8, reserved by a
//!   listening socket, or its own namespaces.
//! - Tests wait for other processes by polling with a time limit ([`wait`]). Before they read a
//!   member's own state or its metrics, they wait with [`converge`].
//! - A test that measures a process runs [`alone`].
//!
//! # Not provided
//!
//! - Clients do not retry or choose endpoints, because a test must know which request went where.

pub mod address;
pub mod alone;
pub mod cgroup;
pub mod client;
pub mod cluster;
pub mod converge;
pub mod go;
pub mod network;
pub mod options;
pub mod pages;
pub mod programs;
pub mod random;
pub mod wait;

pub use client::Client;
pub use cluster::Cluster;
pub use launcher::process;
pub use network::Network;
pub use options::Options;
pub use programs::Server;
pub use random::Random;
