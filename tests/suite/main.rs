//! Tests of whole processes, for everything that needs a real kernel, network or client.
//!
//! A test that needs etcd, Go or root is in the module of a higher level: see `xtask::levels`.

#![cfg_attr(not(feature = "all-levels"), allow(unused, reason = "the higher levels use it"))]

mod calls;
mod cli;
mod clients;
mod conformance;
mod consumers;
mod differential;

mod draw;
mod kubernetes;
mod manual;
mod page;
mod process;
mod using;
mod watchers;
