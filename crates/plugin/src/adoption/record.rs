//! Where a RaftCluster keeps the names of the etcd that it adopts.

use anyhow::{Context as _, Result};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use planner::adopt::command::Record;
use planner::crd::AdoptionSpec;
use serde::Deserialize;

use crate::cluster::Cluster;

/// The annotation in which version 0.3.0 recorded an adoption.
pub(crate) const ANNOTATION: &str = "raft.holdfast.dev/adopted";

#[derive(Deserialize)]
struct Annotation {
    source: String,
    /// Names and number of the port for clients.
    targets: Vec<IntOrString>,
    release: Option<String>,
    pods: Vec<String>,
    headless: String,
    services: Vec<String>,
}

/// Returns where the record is.
pub(crate) fn place(cluster: &Cluster) -> Record {
    if cluster.field("/adoption").is_some() {
        Record::Spec
    } else if cluster.annotation(ANNOTATION).is_some() {
        Record::Annotation
    } else {
        Record::Absent
    }
}

/// Returns the record, wherever it is. A cluster that was created again has it only in its status.
pub(crate) fn of(cluster: &Cluster) -> Result<Option<AdoptionSpec>> {
    match cluster.field("/adoption").or(cluster.object["status"].get("foundAdoption")) {
        Some(spec) => {
            Ok(Some(AdoptionSpec::deserialize(spec).context("cannot read spec.adoption")?))
        }
        None => in_annotation(cluster),
    }
}

/// Returns the record of version 0.3.0, which has no domain.
pub(crate) fn in_annotation(cluster: &Cluster) -> Result<Option<AdoptionSpec>> {
    let Some(text) = cluster.annotation(ANNOTATION) else { return Ok(None) };
    let old: Annotation = serde_json::from_str(text)
        .with_context(|| format!("the annotation {ANNOTATION} of {} is damaged", cluster.name()))?;
    let mut spec = AdoptionSpec {
        stateful_set: old.source,
        pods: old.pods,
        headless_service: old.headless,
        services: old.services,
        release: old.release,
        ..AdoptionSpec::default()
    };
    for target in old.targets {
        match target {
            IntOrString::Int(port) => spec.port = port,
            IntOrString::String(name) => spec.port_names.push(name),
        }
    }
    Ok(Some(spec))
}
