//! Tests the planner in a model of Kubernetes, the members, and an operator that fails.
//!
//! Each transition runs once without faults, and then once for each write and each kind of fault.

mod auth;
mod canary;
mod faults;
mod follow;
mod membership;
mod recover;
mod storage;
mod transitions;
mod world;
