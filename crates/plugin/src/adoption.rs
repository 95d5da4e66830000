//! What `adopt` concludes from objects, without I/O. `planner::adopt` orders its steps.

mod certificate;
mod manifest;
mod policies;
pub(crate) mod record;
mod refusals;
mod settings;
mod source;
#[cfg(test)]
mod tests;

use planner::crd::AdoptionSpec;

use crate::cluster::Cluster;
use crate::text::quoted;
pub(crate) use manifest::{manifest, password_secret, remarks};
pub(crate) use refusals::{Refusal, of_copy, of_members, of_objects};
pub(crate) use settings::{Mounted, Provider, references};
pub(crate) use source::{Answers, Source, has_old_volumes};

/// Returns the command that continues an adoption.
pub(crate) fn command(cluster: &Cluster, spec: &AdoptionSpec) -> String {
    let set = quoted(&format!("statefulset/{}", spec.stateful_set));
    cluster.kubectl(&format!("raft adopt {set} {}", cluster.name()))
}
