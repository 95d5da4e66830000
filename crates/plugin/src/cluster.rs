//! A `RaftCluster` as any version of the operator writes it.
//!
//! The types of `planner` drop conditions and members with words that they do not know, which
//! would hide the state of a later version. Here words are text, and every field may be missing.

mod backup;

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use planner::Capability;
use planner::crd::{ConditionType, ObstacleReason, Reason, RemedyAction};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::text::quoted;
pub(crate) use backup::Backup;

/// A `RaftCluster`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Cluster {
    pub(crate) metadata: Metadata,
    pub(crate) spec: Spec,
    pub(crate) status: Status,
    /// The whole object.
    #[serde(skip)]
    pub(crate) object: Value,
    /// Flags that make a suggested command reach the same Kubernetes, each after a space.
    #[serde(skip)]
    flags: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) uid: String,
    pub(crate) generation: i64,
    pub(crate) resource_version: String,
    pub(crate) creation_timestamp: Option<Timestamp>,
    pub(crate) deletion_timestamp: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Spec {
    pub(crate) replicas: u32,
    pub(crate) version: String,
    pub(crate) paused: bool,
    pub(crate) ui: bool,
    pub(crate) approve: Option<String>,
    pub(crate) lost: Vec<String>,
    pub(crate) revert: Option<RevertRequest>,
}

/// `spec.revert`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RevertRequest {
    pub(crate) time: Option<Timestamp>,
    pub(crate) revision: Option<String>,
    pub(crate) prefix: String,
    pub(crate) accept_loss: bool,
    pub(crate) only: Vec<String>,
    pub(crate) kubernetes_namespace: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    pub(crate) observed_generation: i64,
    pub(crate) replicas: u32,
    pub(crate) ready_members: u32,
    #[serde(rename = "clusterID")]
    pub(crate) cluster_id: Option<String>,
    pub(crate) operator_token: Option<String>,
    pub(crate) leader: Option<Leader>,
    pub(crate) quorum: Option<Quorum>,
    pub(crate) versions: Versions,
    pub(crate) operation: Option<Operation>,
    pub(crate) follow: Option<Follow>,
    pub(crate) adopted_source: Option<String>,
    pub(crate) backup: Backups,
    pub(crate) users: Users,
    pub(crate) revert: Option<Revert>,
    pub(crate) proposal: Option<Proposal>,
    pub(crate) obstacle: Option<Obstacle>,
    pub(crate) recovery: Option<Proposal>,
    /// This and the next two are absent with operators before 0.4.0.
    pub(crate) remedies: Vec<Remedy>,
    pub(crate) alarm: Option<String>,
    pub(crate) stale_lost: Vec<String>,
    pub(crate) members: Vec<Member>,
    pub(crate) volumes: Volumes,
    pub(crate) conditions: Vec<Condition>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default)]
pub(crate) struct Leader {
    pub(crate) name: String,
    pub(crate) term: String,
    pub(crate) since: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Users {
    pub(crate) foreign: u32,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Quorum {
    pub(crate) voters: u32,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Versions {
    pub(crate) current: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Operation {
    pub(crate) r#type: String,
    pub(crate) message: String,
    pub(crate) member: Option<String>,
    pub(crate) started_at: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default)]
pub(crate) struct Follow {
    pub(crate) state: String,
    pub(crate) explanation: String,
}

/// `status.backup`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Backups {
    pub(crate) history: Option<String>,
    pub(crate) others: Vec<OtherHistory>,
    pub(crate) since: Option<Timestamp>,
    pub(crate) until: Option<Timestamp>,
    pub(crate) ranges: Vec<Range>,
    pub(crate) warning: Option<String>,
    pub(crate) rehearsed_at: Option<Timestamp>,
}

/// Backups at the same path that the cluster does not continue.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct OtherHistory {
    pub(crate) history: String,
}

/// An entry of `status.remedies`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Remedy {
    action: String,
    members: Vec<String>,
    pub(crate) text: String,
}

/// `status.obstacle`: what the user must settle before a recovery.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Obstacle {
    pub(crate) reason: String,
    pub(crate) text: String,
    pub(crate) members: Vec<String>,
}

impl Obstacle {
    pub(crate) fn has_reason(&self, reason: ObstacleReason) -> bool {
        self.reason == format!("{reason:?}")
    }
}

/// A span of time of which every moment can be restored.
#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default)]
pub(crate) struct Range {
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
    /// Whether the range reaches beyond `until`, up to the last seconds.
    pub(crate) growing: bool,
}

/// `status.revert`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Revert {
    /// Absent with operator 0.1.0.
    pub(crate) phase: Option<String>,
    pub(crate) id: Option<String>,
    pub(crate) text: String,
    pub(crate) finished: bool,
    pub(crate) failures: u32,
    pub(crate) problem: Option<String>,
    pub(crate) selective: bool,
}

/// A recovery or a revert that waits for an approval.
#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct Proposal {
    pub(crate) id: String,
    pub(crate) text: String,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Member {
    pub(crate) name: String,
    #[serde(rename = "memberID")]
    pub(crate) member_id: Option<String>,
    pub(crate) role: String,
    pub(crate) phase: String,
    /// Whether its pod is ready.
    pub(crate) ready: Option<bool>,
    pub(crate) version: Option<String>,
    pub(crate) lag: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) storage_cause: Option<String>,
    pub(crate) node_name: Option<String>,
    pub(crate) last_seen: Option<Timestamp>,
    /// Size of the volume, from `status.volumes`.
    pub(crate) volume: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Volumes {
    pub(crate) actual: BTreeMap<String, String>,
    /// Absent with operators before 0.3.0.
    #[serde(rename = "whenDeleted")]
    pub(crate) when_deleted: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq)]
#[serde(default)]
pub(crate) struct Condition {
    pub(crate) r#type: String,
    pub(crate) status: String,
    pub(crate) reason: String,
    pub(crate) message: String,
}

impl Condition {
    pub(crate) fn is_true(&self) -> bool {
        self.status == "True"
    }

    pub(crate) fn is_false(&self) -> bool {
        self.status == "False"
    }

    pub(crate) fn has_reason(&self, reason: Reason) -> bool {
        self.reason == format!("{reason:?}")
    }
}

impl Cluster {
    /// Reads an object. `flags` are added to the commands that are suggested for it.
    pub(crate) fn read(object: Value, flags: &str) -> Result<Cluster> {
        let cluster = Cluster::deserialize(&object).with_context(|| {
            format!("cannot read RaftCluster {}: upgrade the plugin", object["metadata"]["name"])
        })?;
        Ok(Cluster { object, flags: flags.to_owned(), ..cluster })
    }

    pub(crate) fn name(&self) -> &str {
        &self.metadata.name
    }

    /// Returns a field of the specification by its path, such as `/backup/url`.
    pub(crate) fn field(&self, path: &str) -> Option<&Value> {
        self.object["spec"].pointer(path)
    }

    /// Returns a field of the specification that is text.
    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.field(path)?.as_str()
    }

    pub(crate) fn annotation(&self, key: &str) -> Option<&str> {
        self.object["metadata"]["annotations"][key].as_str()
    }

    pub(crate) fn condition(&self, kind: ConditionType) -> Option<&Condition> {
        let kind = format!("{kind:?}");
        self.status.conditions.iter().find(|condition| condition.r#type == kind)
    }

    /// Returns whether a condition is true.
    pub(crate) fn is(&self, kind: ConditionType) -> bool {
        self.condition(kind).is_some_and(Condition::is_true)
    }

    /// Returns whether a quorum follows a leader, even if clients of the Service are not served.
    pub(crate) fn has_quorum(&self) -> bool {
        let others = [Reason::Copying, Reason::NoEndpoints, Reason::AlarmRaised, Reason::Mismatch];
        let available = self.condition(ConditionType::Available);
        available.is_some_and(|it| it.is_true() || others.iter().any(|why| it.has_reason(*why)))
    }

    /// Returns the pod for which the status advises an action.
    pub(crate) fn advised_pod(&self, action: RemedyAction) -> Option<&str> {
        let remedy = self.status.remedies.iter().find(|it| it.action == format!("{action:?}"))?;
        remedy.members.first().map(String::as_str)
    }

    /// Returns whether the status has a remedy with this action.
    pub(crate) fn is_advised(&self, action: RemedyAction) -> bool {
        self.status.remedies.iter().any(|it| it.action == format!("{action:?}"))
    }

    /// Returns whether the status describes the present specification.
    pub(crate) fn is_observed(&self) -> bool {
        self.status.observed_generation >= self.metadata.generation
    }

    pub(crate) fn is_supervised(&self) -> bool {
        self.text("/update/strategy") == Some("Supervised")
    }

    /// Returns what the cluster is doing or waiting for.
    pub(crate) fn activity(&self) -> String {
        match (&self.status.operation, self.condition(ConditionType::Ready)) {
            (Some(operation), _) if self.is_observed() => operation.message.clone(),
            (None, Some(ready)) if self.is_observed() => ready.message.clone(),
            _ => "waiting for the operator".to_owned(),
        }
    }

    /// Returns the number of members that the cluster has when it is awake.
    pub(crate) fn size(&self) -> Option<u32> {
        Some(self.spec.replicas).filter(|replicas| *replicas > 0).or_else(|| self.voters())
    }

    /// Returns the last known number of voters, rounded up to one that `spec.replicas` allows.
    pub(crate) fn voters(&self) -> Option<u32> {
        self.status.quorum.as_ref().map(|quorum| quorum.voters | 1)
    }

    /// Returns the moments that can be restored. Operator 0.1.0 reports only the newest range.
    pub(crate) fn ranges(&self) -> Vec<Range> {
        let backups = &self.status.backup;
        match (backups.ranges.is_empty(), backups.since) {
            (true, Some(from)) => {
                let growing = self.is(ConditionType::BackupReady);
                vec![Range { from, until: backups.until.unwrap_or(from), growing }]
            }
            _ => backups.ranges.clone(),
        }
    }

    /// Returns a warning if the status does not list a moment as restorable.
    pub(crate) fn doubt_about(&self, at: Timestamp) -> Option<String> {
        let covers = |range: &Range| range.from <= at && (range.growing || at <= range.until);
        let (ranges, backups) = (self.ranges(), self.command("backups"));
        if ranges.iter().any(covers) {
            return None;
        }
        let is_late = ranges.last().is_some_and(|last| last.from <= at);
        Some(match is_late && !self.has_quorum() {
            true => {
                format!("it is unknown whether the backups reach {at}, because no leader answers")
            }
            false => format!("{at} is outside the restorable time ranges that {backups} shows"),
        })
    }

    /// Returns the proposal of `spec.revert`, unless it is approved.
    pub(crate) fn revert_proposal(&self) -> Option<Proposal> {
        let revert = self.status.revert.as_ref().filter(|revert| !revert.finished)?;
        let is_proposed = revert.phase.as_deref().is_none_or(|phase| phase == "Proposed");
        let id = revert.id.clone().filter(|_| is_proposed && revert.id != self.spec.approve)?;
        Some(Proposal { id, text: revert.text.clone() })
    }

    /// Returns the pod's name for a member that the user names by pod or by ordinal.
    pub(crate) fn pod_name(&self, member: &str) -> Result<String> {
        let by_ordinal = format!("{}-{member}", self.name());
        let names: Vec<&str> = self.status.members.iter().map(|it| it.name.as_str()).collect();
        ensure!(!names.is_empty(), "{} has no members at present", self.name());
        let found = names.iter().find(|name| **name == member || **name == by_ordinal);
        found.map(|name| (*name).to_owned()).with_context(|| {
            format!("{} has no member {member}: choose one of {}", self.name(), names.join(", "))
        })
    }

    /// Returns a command of kubectl in the cluster's namespace.
    pub(crate) fn kubectl(&self, words: &str) -> String {
        format!("kubectl {words} -n {}{}", quoted(&self.metadata.namespace), self.flags)
    }

    /// Returns a command of the plugin for this cluster.
    pub(crate) fn command(&self, verb: &str) -> String {
        self.kubectl(&format!("raft {verb} {}", self.name()))
    }

    /// Returns the command that merges a patch into the specification.
    pub(crate) fn patch_command(&self, spec: &Value) -> String {
        let patch = quoted(&format!(r#"{{"spec":{spec}}}"#));
        self.kubectl(&format!("patch raftcluster {} --type merge -p {patch}", self.name()))
    }

    /// Returns the command that removes members from `spec.lost`.
    pub(crate) fn undeclare_command(&self, members: &[String]) -> String {
        let rest: Vec<_> = self.spec.lost.iter().filter(|pod| !members.contains(pod)).collect();
        self.patch_command(&json!({"lost": rest}))
    }

    /// Returns the command that removes the obstacle of a recovery, if there is one.
    pub(crate) fn obstacle_command(&self) -> Option<String> {
        let obstacle = self.status.obstacle.as_ref().filter(|it| !it.members.is_empty())?;
        if self.advised_pod(RemedyAction::RemoveFromLost).is_some()
            && !self.status.stale_lost.is_empty()
        {
            return Some(self.undeclare_command(&self.status.stale_lost));
        }
        if obstacle.has_reason(ObstacleReason::SurvivorDeclaredLost) {
            return Some(self.undeclare_command(&obstacle.members));
        }
        // Only the user knows which machine is off for good.
        (obstacle.has_reason(ObstacleReason::MembersMayReturn))
            .then(|| self.command("recover") + " --lost POD")
    }

    /// Returns whether the members have a version with a capability.
    pub(crate) fn supports(&self, capability: Capability) -> bool {
        !capability.is_missing_in(&self.spec.version)
    }

    /// Returns what the status says if stopping the pods would lose data. Operators before 0.3.0 do
    /// not tell that from other losses.
    pub(crate) fn last_copy(&self) -> Option<&str> {
        let is_blocked = self.condition(ConditionType::Ready)?.has_reason(Reason::Blocked);
        self.lost_volumes().filter(|_| is_blocked || self.status.volumes.when_deleted.is_none())
    }

    /// Returns what the status says of volumes that are lost or being deleted.
    pub(crate) fn lost_volumes(&self) -> Option<&str> {
        let storage = self.condition(ConditionType::StorageReady)?;
        storage.has_reason(Reason::VolumeLost).then_some(&storage.message)
    }

    /// Fails if the operator would not act on a change.
    pub(crate) fn ensure_not_paused(&self) -> Result<()> {
        let (name, resume) = (self.name(), self.command("resume"));
        ensure!(!self.spec.paused, "{name} is paused, so the operator would not act: run {resume}");
        Ok(())
    }

    /// Fails if the cluster has no pods on purpose.
    pub(crate) fn ensure_awake(&self) -> Result<()> {
        ensure!(
            self.spec.replicas > 0,
            "{} is hibernated: run {}",
            self.name(),
            self.command("wake")
        );
        Ok(())
    }

    /// Fails if the cluster is not backed up.
    pub(crate) fn ensure_backups(&self) -> Result<()> {
        ensure!(self.field("/backup").is_some(), "{} has no backups: set spec.backup", self.name());
        Ok(())
    }
}
