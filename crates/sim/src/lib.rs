//! Deterministic simulation of whole Holdfast clusters. One number, the seed, determines a run.
//!
//! The seed determines the cluster, its settings, faults, clients and all events: two runs of a
//! seed are identical. Members run the product's core unchanged. Disks, network, clocks and time
//! are simulated in one thread, so that minutes of simulated time take milliseconds.
//!
//! ```text
//!                      seed ──► options: cluster, settings, faults, clients
//!                                  │
//!            ┌─────────────────────▼─── cluster: one queue of events ─────────────────────┐
//!   clients  │  workload ──ask──► member ◄──arrives── network ◄──sends── member ──► …      │
//!   faults   │  nemesis ──crash, pause, part, change──►  │                                 │
//!            │                 core ── effects ──► disk, service, network                  │
//!            └──────────────────────────────┬──────────────────────────────────────────────┘
//!                                           │ every step
//!                             checker: oracles     probe: situations     trace: timeline
//! ```
//!
//! # Two phases
//!
//! In the first phase faults strike, and the oracles check only safety. In the second phase a
//! random quorum is healed, while the other members keep their faults or are cut off. Within ten
//! election timeouts there must be a leader, a new command must be acknowledged, and every healed
//! member must be up to date and able to answer a read ([`run`]).
//!
//! # Contract
//!
//! A member's process keeps the contract in [`raft`] exactly, and uses all the freedom that it
//! leaves: writes finish late, together, or not at all; acknowledgements are skipped; messages that
//! promise nothing overtake writes; entries are applied late; logs are trimmed lazily; a process
//! may die between any two effects.
//!
//! # Invariants
//!
//! - All random numbers come from the seed. Each part of a run has its own generator, so that
//!   switching off one fault does not change the numbers of other parts.
//! - Nothing depends on the time of day, the order of a hash table, or threads.
//! - Synced data is never lost.
//! - With leader leases, clocks keep within the margin that leases need, and a process learns of a
//!   pause before anything else. Under this condition, reads from a lease must be linearizable.
//!
//! # Not simulated
//!
//! - *Corrupt or full disks*: bit rot, misdirected writes, no space. The simulation of whole
//!   members ([`replica`]) covers errors of the log on disk.
//! - *Byzantine members.* Raft does not tolerate them.
//! - *Two processes of one member at one address.* The operator must prevent this. [`replica`] has
//!   clones at other addresses, and disks that are put back.
//! - *Thread scheduling.* The simulated code has no threads.
//!
//! # Scripts and timeline
//!
//! [`test_cluster`] and [`script`] control a cluster step by step, for readable tests. [`html`]
//! renders the [`trace`] of a run or a script.

pub mod accidents;
mod checker;
mod clock;
mod cluster;
mod disk;
mod event;
mod executor;
pub mod html;
pub mod linearizability;
mod member;
mod nemesis;
mod network;
pub mod options;
pub mod probe;
pub mod replica;
mod rng;
pub mod run;
pub mod script;
pub mod shrink;
mod state_machine;
pub mod test_cluster;
pub mod trace;
mod workload;

pub use checker::Violation;
pub use clock::Shape;
