//! Creates a cluster, waits until it is ready, and deletes it, to test an installation. `helm test`
//! runs this.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use kube::api::{Api, DeleteParams, PostParams};
use kube::{Client, ResourceExt as _};
use planner::crd::{ConditionStatus, ConditionType, RaftCluster, RaftClusterSpec, Retention};
use tokio::time::{Instant, sleep};

use crate::errors::describe;

/// Interval between requests for the status.
const PAUSE: Duration = Duration::from_secs(1);

/// The settings of a trial.
#[derive(Clone, Debug, PartialEq)]
pub struct Trial {
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster. It must not exist yet.
    pub name: String,
    /// Specification of the cluster. Its volumes are always deleted, whatever this says.
    pub spec: RaftClusterSpec,
    /// Time that the cluster may take to become ready, and again to disappear.
    pub limit: Duration,
}

impl Trial {
    /// Creates the cluster, waits until it is ready, and deletes it. Prints its progress on
    /// standard output.
    ///
    /// # Errors
    ///
    /// If a cluster of that name exists, if the new one is not ready within the limit, or if it
    /// does not disappear. The new cluster is deleted in any case.
    pub async fn run(self, client: Client) -> Result<()> {
        let clusters: Api<RaftCluster> = Api::namespaced(client, &self.namespace);
        let made = clusters.create(&PostParams::default(), &self.object()).await;
        let made = made.with_context(|| format!("cannot create RaftCluster {}", self.name))?;
        let uid = made.uid().context("the new RaftCluster has no UID")?;
        println!("created RaftCluster {}/{}", self.namespace, self.name);

        let came = self.wait_until_ready(&clusters).await;
        let parameters = DeleteParams::default().preconditions(kube::api::Preconditions {
            uid: Some(uid.clone()),
            resource_version: None,
        });
        let deleted = clusters.delete(&self.name, &parameters).await;
        // An error of the start is more important than one of the deletion.
        came?;
        deleted.with_context(|| format!("cannot delete RaftCluster {}", self.name))?;
        self.wait_until_gone(&clusters, &uid).await?;
        println!("deleted the RaftCluster");
        Ok(())
    }

    /// Returns the cluster to create, whose volumes are deleted with it.
    fn object(&self) -> RaftCluster {
        let mut spec = self.spec.clone();
        spec.storage.retention.when_deleted = Retention::Delete;
        spec.storage.retention.when_scaled = Retention::Delete;
        RaftCluster::new(&self.name, spec)
    }

    async fn wait_until_ready(&self, clusters: &Api<RaftCluster>) -> Result<()> {
        let deadline = Instant::now() + self.limit;
        let mut said = String::new();
        loop {
            // The API server may be unavailable for a moment.
            let progress = match clusters.get(&self.name).await {
                Ok(cluster) => Progress::of(&cluster),
                Err(error) => Progress::Waits(describe(&error)),
            };
            let now = progress.to_string();
            if now != said {
                println!("{now}");
                said = now;
            }
            match progress {
                Progress::Ready(_) => return Ok(()),
                Progress::Waits(_) if Instant::now() < deadline => sleep(PAUSE).await,
                Progress::Waits(last) => bail!(
                    "RaftCluster {} was not ready within {} s; its last state: {last}; see the \
                     operator's log and the events of the namespace",
                    self.name,
                    self.limit.as_secs()
                ),
            }
        }
    }

    async fn wait_until_gone(&self, clusters: &Api<RaftCluster>, uid: &str) -> Result<()> {
        let deadline = Instant::now() + self.limit;
        loop {
            let found = clusters.get_opt(&self.name).await;
            let is_there = found.is_ok_and(|found| found.is_some_and(|it| is_of(&it, uid)));
            if !is_there {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "RaftCluster {} still exists {} s after its deletion",
                self.name,
                self.limit.as_secs()
            );
            sleep(PAUSE).await;
        }
    }
}

fn is_of(cluster: &RaftCluster, uid: &str) -> bool {
    cluster.uid().is_some_and(|other| other == uid)
}

/// Progress of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Progress {
    /// The cluster is ready. Describes the leader.
    Ready(String),
    /// The cluster is not ready, for this reason.
    Waits(String),
}

impl Progress {
    /// Reads the progress from the status, if the status describes the current specification.
    fn of(cluster: &RaftCluster) -> Progress {
        let Some(status) = &cluster.status else {
            return Progress::Waits("waiting for the operator to write the status".to_owned());
        };
        let ready = status.conditions.iter().find(|is| is.r#type == ConditionType::Ready);
        let Some(ready) = ready else {
            return Progress::Waits("waiting for the condition Ready".to_owned());
        };
        let is_current = cluster.metadata.generation == Some(ready.observed_generation);
        match ready.status {
            ConditionStatus::True if is_current => {
                let leader = status.leader.as_ref();
                let words =
                    leader.map(|it| format!("the leader is {} in term {}", it.name, it.term));
                Progress::Ready(words.unwrap_or_else(|| "the leader is unknown".to_owned()))
            }
            ConditionStatus::True | ConditionStatus::False | ConditionStatus::Unknown => {
                Progress::Waits(format!("{:?}: {}", ready.reason, ready.message))
            }
        }
    }
}

impl std::fmt::Display for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Progress::Ready(words) => write!(f, "ready: {words}"),
            Progress::Waits(why) => write!(f, "not ready: {why}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn cluster(status: Value) -> RaftCluster {
        let mut cluster = RaftCluster::new("trial", RaftClusterSpec::default());
        cluster.metadata.generation = Some(2);
        cluster.status = serde_json::from_value(status).unwrap();
        cluster
    }

    fn with_ready(status: &str, generation: i64) -> RaftCluster {
        cluster(json!({
            "leader": {"name": "trial-0", "memberID": "1", "term": "3",
                "since": "2026-01-01T00:00:00Z"},
            "conditions": [{"type": "Ready", "status": status, "reason": "Bootstrapping",
                "message": "its first member starts", "observedGeneration": generation,
                "lastTransitionTime": "2026-01-01T00:00:00Z"}],
        }))
    }

    #[test]
    fn trial_ends_well_only_when_what_was_asked_for_is_ready() {
        assert!(matches!(Progress::of(&cluster(Value::Null)), Progress::Waits(_)));
        assert!(matches!(Progress::of(&cluster(json!({}))), Progress::Waits(_)));
        let waits = Progress::Waits("Bootstrapping: its first member starts".to_owned());
        assert_eq!(Progress::of(&with_ready("False", 2)), waits);
        assert_eq!(Progress::of(&with_ready("True", 1)), waits, "of another generation");
        let ready = Progress::Ready("the leader is trial-0 in term 3".to_owned());
        assert_eq!(Progress::of(&with_ready("True", 2)), ready);
    }

    #[test]
    fn nothing_of_a_trial_is_kept() {
        let mut spec = RaftClusterSpec::default();
        spec.storage.retention.when_deleted = Retention::Retain;
        let trial = Trial {
            namespace: "default".to_owned(),
            name: "trial".to_owned(),
            spec,
            limit: Duration::from_secs(1),
        };
        let made = trial.object().spec.storage.retention;
        assert_eq!((made.when_deleted, made.when_scaled), (Retention::Delete, Retention::Delete));
    }
}
