//! What `adopt` concludes from objects, without I/O. `planner::adopt` orders its steps.
//!
//! Objects are plain JSON, in which a missing field reads as null.

mod certificate;
mod manifest;
mod policies;
mod refusals;
mod routes;
mod settings;
mod source;
#[cfg(test)]
mod tests;

use serde_json::Value;

pub(crate) use manifest::{manifest, password_secret, remarks};
pub(crate) use refusals::{Refusal, of_copy, of_members, of_objects};
pub(crate) use routes::{RECORD, Record, Routes, SERVICE_NAME};
pub(crate) use settings::{Mounted, references};
pub(crate) use source::{Answers, Source, has_pod};

/// Returns the elements of a list that may be missing.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the entries of a map that may be missing.
fn entries(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten()
}

/// Returns a text that may be missing.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn name_of(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}
