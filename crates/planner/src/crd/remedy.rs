//! What users can do about a problem. The words in a message are made from the action, and the
//! user of the operator's model carries out each action.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that the user can do about a problem.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct Remedy {
    /// What to do, as a single word.
    pub action: RemedyAction,
    /// The pods that the action is about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<String>,
    /// The cause, the action, and what to make sure of first.
    pub text: String,
}

/// What to do about a problem.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemedyAction {
    /// Correct the specification, or what it refers to.
    CorrectSpec,
    /// Remove the cause of a failed change, and have it tried again.
    RetryChange,
    /// End the pause.
    Resume,
    /// Give a single member two others.
    ScaleOut,
    /// Raise the size of the volumes.
    GrowVolumes,
    /// Delete keys, or raise a limit.
    MakeRoom,
    /// Give the operator a token.
    AddAuth,
    /// Restart a pod.
    DeletePod,
    /// Restart a pod, although writes stop until it is back.
    AcceptDowntime,
    /// Replace a member. The other members have its data.
    ReplaceMember,
    /// Give up the data on volumes.
    DeleteVolumes,
    /// Keep a volume whose claim is being deleted.
    RetainVolume,
    /// Store the backups elsewhere.
    ChangeRepository,
    /// Save the data of a member before it stops.
    SaveSnapshot,
    /// Start a node that does not answer, or delete it.
    StartOrDeleteNode,
    /// Start members that do not answer.
    StartMembers,
    /// Declare that members will not return.
    DeclareLost,
    /// Take members out of `spec.lost`.
    RemoveFromLost,
    /// Declare that the source of a standby will not return.
    DeclareSourceLost,
    /// Approve the proposed recovery.
    Approve,
    /// Create the RaftCluster again, so that it takes the cluster on its volumes.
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
            Self::CorrectSpec => "correct this or the specification".to_owned(),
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
            Self::ChangeRepository => "name another repository in spec.backup.url".to_owned(),
            Self::SaveSnapshot => "run `holdfast snapshot save` against it".to_owned(),
            Self::StartOrDeleteNode => "start the node, or switch it off and delete it".to_owned(),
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
