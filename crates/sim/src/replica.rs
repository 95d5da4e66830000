//! Simulation of whole members: unchanged replicas with their disks, driven by one seed.
//!
//! The rest of this crate simulates only the core and checks each of its steps. Here everything
//! below the server runs: core, log, state machine and snapshots. The replica's environment is
//! simulated: disk, connections to peers, driver and time.
//!
//! ```text
//!   clients ─► driver ─► Replica ──► SimDisk: errors, no space, rot, power failures at any call
//!   operator     │ ▲        │
//!   nemesis      ▼ │        └─ published state, messages, answers ──► oracles
//!            connections: in order, at most once, until they break
//!            snapshots: in pieces, beside the messages
//! ```
//!
//! Each seed draws its own faults and features: members that come and go, users, disks that are
//! cloned or put back, a member with other data, backups, and a source to follow. All oracles judge
//! every run. The only excuses are those in [`limits`].
//!
//! # Three phases
//!
//! First faults strike. Then a quorum is healed, while the other members keep their faults or are
//! cut off: every healed member must execute a command, answer a read and renew a lease in time;
//! all must reach the same state; and leases that are not renewed must expire. Finally the disks of
//! that quorum become slow: a stall of one disk must not change a leader whose data is whole, and
//! the members must be able to elect another leader with slow disks.
//!
//! # Contract
//!
//! The driver keeps the contract in [`replica`] and uses the freedom that it leaves: a turn handles
//! everything that arrived during the last sync, a process may die between any two effects,
//! background jobs end late, connections break, and received messages may be read after those of
//! the next connection.

mod clients;
mod cluster;
mod event;
pub mod limits;
mod member;
pub mod options;
mod oracle;
pub mod probe;
pub mod run;
mod wire;

pub use self::cluster::backups;

/// Directory of a member's files on its disk.
const DIR: &str = "/member";
