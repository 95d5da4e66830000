//! Tests of the planner from outside.
#![expect(clippy::unwrap_used, reason = "what a test does not expect, ends it")]

mod adoption;
mod definition;
mod model;
mod on_demand;
mod ownership;
mod purity;
mod reference;
mod scripts;
mod users;
