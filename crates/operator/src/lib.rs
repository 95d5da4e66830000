//! The Kubernetes operator: observes each `RaftCluster` and everything that belongs to it, and
//! executes one step at a time until nothing is left to do. The crate [`planner`] chooses the steps
//! and states the invariants; this crate does all I/O.
//!
//! ```text
//!   Kubernetes ─► cache ───┐                           ┌─► step ───► apply ─► Kubernetes, members
//!                          ├─► observe ─► planner ─────┼─► status ─► Kubernetes
//!   members ────► members ─┘                           └─► events ─► recorder
//!
//!   controller                     runs this loop for each cluster, paced by backoff
//!   preflight, placement           ask Kubernetes whether the result of a step can work
//!   children, certificates, auth   build the objects that apply writes
//!   users                          compares the store's users with the RaftUsers, beside the loop
//! ```
//!
//! # Contract
//!
//! 1. Only the [`planner`] makes decisions. Everything is observed again after each step, so
//!    the operator may crash at any moment.
//! 2. Kubernetes objects come from caches, and may be stale. A step that deletes something first
//!    reads the relevant state again, without caches (`apply::recheck`).
//! 3. Before a step or a new status, the member list is read linearizably, or it is absent. Earlier
//!    answers of the members only serve to find that there is nothing to do (`idle`).
//! 4. The status is written only if it differs, and on the condition that the object has not
//!    changed.
//!
//! # Decisions
//!
//! - **Rows instead of objects.** `cache` keeps only the fields that the operator uses, a few
//!   hundred bytes of 10 KB, sorted by cluster. Changes of other fields trigger nothing. Of all
//!   private keys, only that of the client certificate is kept.
//! - **Growing pauses.** Changes of Kubernetes objects arrive as watch events, so `backoff` only
//!   paces the polling of everything else. A cluster with a leader is polled every 2 s or faster,
//!   because members do not announce a new leader; one whose processes run without a leader every
//!   0.5 s to 8 s; one without running processes every 1 s to 30 s. Any change resets the pause.
//!   Idle clusters get one question each, and rarely in a large fleet (`idle`).
//! - **No work on replaced objects.** After a status has been written, the older version of the
//!   object is not reconciled again. Writes that are refused nevertheless are retried after 0.1 s
//!   to 5 s, and counted by kind as `holdfast_operator_retries_total`. After a minute they count as
//!   errors.
//! - **The operator owns the fields that it sets.** If others change such a field, the operator
//!   restores it: Kubernetes records who set which field. Fields that others add stay, and reach
//!   the pods like any change, one at a time; this is how `kubectl rollout restart` works. An
//!   object with a needed name that belongs to another owner is left alone, and an event reports
//!   it.
//!
//! # Not implemented
//!
//! - Waiting when a `RaftCluster` is deleted: there is no finalizer, so the deletion never hangs.

mod apply;
mod auth;
mod backoff;
mod cache;
mod cert_manager;
mod certificates;
mod children;
mod controller;
mod errors;
#[cfg(test)]
mod fake_api;
#[cfg(test)]
mod fake_member;
mod flags;
mod http;
mod idle;
mod image;
mod lease;
mod members;
mod metrics;
#[cfg(test)]
mod model;
mod names;
mod observe;
mod placement;
mod platform;
mod preflight;
mod recorder;
#[cfg(test)]
mod reference;
mod restore_source;
mod template;
mod trial;
mod users;

pub use controller::{Settings, run};
pub use errors::describe;
pub use flags::{Command, Flags, LogFormat, TrialFlags};
pub use http::{Pages, Parts, serve, short_page};
pub use image::DefaultImage;
pub use lease::LeaderElector;
pub use metrics::Metrics;
pub use platform::{assigns_users, install_kinds};
pub use trial::Trial;
