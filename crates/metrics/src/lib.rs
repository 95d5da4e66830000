//! Counters, gauges and histograms, and their page in Prometheus' text format.
//!
//! ```text
//!   any thread ─► Counter, Gauge, Histogram ──┐
//!                                             ├─► Page ─► text
//!   /proc, statvfs ─► Process, Volume ────────┘
//! ```
//!
//! There is no registry. Each part of a program owns its counters, and has a function `describe`
//! that writes them to a [`Page`]. The program decides what its page consists of.
//!
//! All threads can update a metric without waiting. Events are counted where they happen. State,
//! such as the number of keys, is not counted but read when the page is requested.
//!
//! Numbers are written as Go writes them, so that the bounds of buckets have exactly etcd's text.

mod cell;
mod process;
mod text;
mod volume;

pub use cell::{Counter, Gauge, Histogram, Unit};
pub use process::Process;
pub use text::{Labels, Page, Type};
pub use volume::Volume;
