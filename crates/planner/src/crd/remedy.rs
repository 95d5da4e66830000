//! What users can do about a problem. The words in a message are made from the action, and the
//! user of the operator's model carries out each action.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that you can do about a problem.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct Remedy {
    /// What to do, as a single word.
    pub action: RemedyAction,
    /// The pods to which the action applies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<String>,
    /// The cause, the action, and what to check before you act.
    pub text: String,
}

/// What to do about a problem.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemedyAction {
    /// Correct the specification, or an object that it refers to.
    CorrectSpec,
    /// Remove the cause of a failed change, and have the operator try it again.
    RetryChange,
    /// Resume the paused cluster.
    Resume,
    /// Scale the cluster from one member to three.
    ScaleOut,
    /// Raise the size of the volumes.
    GrowVolumes,
    /// Delete keys, or raise a limit.
    MakeRoom,
    /// Add `spec.auth`, so that the operator gets a token that the members accept.
    AddAuth,
    /// Restart a pod.
    DeletePod,
    /// Restart a pod, although writes stop until it is back.
    AcceptDowntime,
    /// Replace a member. The other members have its data.
    ReplaceMember,
    /// Delete volumes, and abandon the data on them.
    DeleteVolumes,
    /// Set the reclaim policy of a volume to `Retain`, because its claim is being deleted.
    RetainVolume,
    /// Set `spec.backup.url` to another repository.
    ChangeRepository,
    /// Save a snapshot of a member before it stops.
    SaveSnapshot,
    /// Start a node that does not answer, or delete it.
    StartOrDeleteNode,
    /// Start members that do not answer.
    StartMembers,
    /// Declare members permanently lost, in `spec.lost`.
    DeclareLost,
    /// Remove members from `spec.lost`.
    RemoveFromLost,
    /// Declare the source of a standby permanently lost.
    DeclareSourceLost,
    /// Approve the proposed recovery.
    Approve,
    /// Delete the RaftCluster without its volumes, and create it again, so that it continues with
    /// the cluster on those volumes.
    Recreate,
}

/// The names that the words of an action can contain.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemedyTarget<'a> {
    /// Namespace of the cluster.
    pub namespace: &'a str,
    /// Name of the cluster.
    pub cluster: &'a str,
    /// Names of pods.
    pub pods: &'a [String],
    /// PersistentVolumes that are reserved for the claims of these pods, and not bound.
    pub reserved_volumes: &'a [String],
}

impl RemedyAction {
    /// Returns the action as an instruction.
    #[must_use]
    pub fn text(self, target: RemedyTarget<'_>) -> String {
        let RemedyTarget { namespace, cluster, .. } = target;
        let run = |arguments: String| format!("run `kubectl {arguments} -n {namespace}`");
        let pods = target.pods.join(" ");
        match self {
            Self::CorrectSpec => "correct this cause or the specification".to_owned(),
            Self::RetryChange => run(format!("raft restart {cluster} --accept-downtime")),
            Self::Resume => run(format!("raft resume {cluster}")),
            Self::ScaleOut => run(format!("scale raftcluster {cluster} --replicas 3")),
            Self::GrowVolumes => "raise spec.storage.size".to_owned(),
            Self::MakeRoom => format!(
                "delete keys (`kubectl raft top {cluster} -n {namespace}` shows the largest), or \
                 raise spec.server.quotaBytes, spec.storage.size or the memory limit"
            ),
            Self::AddAuth => "add spec.auth".to_owned(),
            Self::DeletePod => run(format!("delete pod {pods}")),
            Self::AcceptDowntime => {
                run(format!("delete pod {pods}")) + ", which stops writes until it is back"
            }
            Self::ReplaceMember => run(format!("raft replace {cluster} {pods}")),
            Self::DeleteVolumes => {
                let volumes = target.reserved_volumes.iter().map(|name| format!(" pv/{name}"));
                let claims = target.pods.iter().map(|pod| format!(" pvc/data-{pod} pod/{pod}"));
                run(format!("delete{}", String::from_iter(volumes.chain(claims))))
            }
            Self::RetainVolume => {
                "set the reclaim policy of the PersistentVolume to Retain".to_owned()
            }
            Self::ChangeRepository => "set spec.backup.url to another repository".to_owned(),
            Self::SaveSnapshot => "run `holdfast snapshot save` against it".to_owned(),
            Self::StartOrDeleteNode => {
                "start the node, or power it off and delete its Node object".to_owned()
            }
            Self::StartMembers => "start the missing members again".to_owned(),
            Self::DeclareLost if !pods.is_empty() => {
                run(format!("raft recover {cluster} --lost {}", target.pods.join(",")))
            }
            Self::DeclareLost => "name the pod in spec.lost".to_owned(),
            Self::RemoveFromLost => "remove it from spec.lost".to_owned(),
            Self::DeclareSourceLost => {
                "set spec.follow.promote and spec.follow.sourceLost to true".to_owned()
            }
            Self::Approve => "set spec.approve".to_owned(),
            Self::Recreate => {
                run(format!("delete raftcluster {cluster} --cascade=orphan"))
                    + " and apply its manifest again"
            }
        }
    }
}
