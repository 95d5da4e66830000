//! Converts between etcd's messages about keys and the types of the store.
//!
//! Requests become commands and reads of the store. Responses with versions are encoded by hand,
//! field by field: the store holds each version in its encoded form, so a response is assembled by
//! copying. Where this saves nothing, services build the messages of `etcd_api` themselves.

mod answer;
mod header;
mod request;
#[cfg(test)]
mod tests;
pub mod wire;

pub use answer::{
    KeyForm, Listed, Listing, Loaded, Part, Parts, Pieces, RangeAnswer, delete_range_answer,
    fields_len, put_answer, txn_answer,
};
pub use header::Header;
pub use request::{TxnLimits, TxnRequest, alarm_kind, delete_range, put, range, txn};
