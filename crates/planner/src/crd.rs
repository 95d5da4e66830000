//! The custom resource `RaftCluster`: its specification and its status.
//!
//! The types here are the only source of the CustomResourceDefinition: [`definition()`] generates
//! it, `manifests/crd/` holds a copy, and a test compares both. Validation rules (CEL) are beside
//! the field that they check, with messages that say what to do. The API server evaluates them, so
//! invalid specifications are refused without a webhook, and also while the operator is down.

mod adoption;
mod auth;
mod backup;
mod cause;
mod clients;
mod condition;
mod definition;
mod follow;
mod image;
mod object_condition;
mod platform;
mod pod_template;
mod raft_backup;
mod raft_user;
mod recover;
mod remedy;
mod restore;
mod revert;
mod rule;
mod serving;
mod status;
mod storage;
mod tls;

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rule::rules;

pub use adoption::{AdoptedSource, AdoptionSpec};
pub use auth::{AuthSpec, PasswordRef};
pub use backup::{
    AwsRole, AzureApplication, BackupAuth, BackupSpec, BackupStatus, BucketLookup, CaRef,
    Compression, EncryptionKeyRef, KeepSpec, KeysRef, OtherHistory, PlatformIdentity, Rehearsal,
    RestorableRange, ServerSideEncryption,
};
pub use cause::{Alarm, HeldChange, HoldReason, StorageCause, Symptom, TrialStatus};
pub(crate) use clients::own_secrets;
pub use clients::{ClientSecret, ClientSpec, SERVER_SECRET, client_secrets, shared_secret};
pub use condition::{ConditionStatus, ConditionType, Reason};
pub use definition::{
    DEFINITION_DIRECTORIES, backup_definition, definition, definition_yaml, definitions,
    user_definition,
};
pub use follow::{
    FollowLogin, FollowSpec, FollowState, FollowStatus, FollowTls, SourcePasswordRef,
};
pub use image::{ImageSpec, ImageStatus, PullPolicy};
pub use object_condition::ObjectCondition;
pub use platform::{InheritedMetadata, NetworkPolicySpec, ServiceSpec, ServiceType};
pub use pod_template::{PodMetadata, PodTemplateSpec};
pub use raft_backup::{BackupReason, KeepReason, RaftBackup, RaftBackupSpec, RaftBackupStatus};
pub use raft_user::{
    Access, Permission, PreviousUser, REVOKE, RaftUser, RaftUserSpec, RaftUserStatus, RotationSpec,
    UserReason, UserSecretSpec, UsersStatus,
};
pub use recover::{EmptyVolume, ObstacleReason, ObstacleStatus, ProposalStatus, RecoveryStatus};
pub use remedy::{Remedy, RemedyAction, RemedyTarget};
pub use restore::{
    OriginStatus, RestorePhase, RestoreResult, RestoreSpec, RestoreStatus, SourceRepository,
};
pub use revert::{RevertPhase, RevertSpec, RevertStatus, RevertTask, RevertedChange};
pub use serving::{AutoCompaction, CompactionMode, ServerSpec};
pub use status::{
    CertificateTimes, Claim, Condition, DivergenceStatus, LeaderStatus, MemberPhase, MemberRole,
    MemberStatus, Operation, OperationType, QuorumStatus, RaftClusterStatus, VersionStatus,
    VolumeGrowth, VolumeStatus,
};
pub use storage::{Retention, RetentionSpec, StorageFormat, StorageSpec, in_bytes, quantity_of};
pub use tls::{IssuerRef, OwnCertificates, Plaintext, SecretRef, TlsSource, TlsSpec};

/// API group of `RaftCluster`, and prefix of the operator's labels and annotations.
pub const GROUP: &str = "raft.holdfast.dev";

/// Annotation of a volume claim that asks the operator to replace its member.
pub const REPLACE: &str = "raft.holdfast.dev/replace";

/// Returns a label or annotation name in the operator's group.
#[must_use]
pub fn ours(name: &str) -> String {
    format!("{GROUP}/{name}")
}

/// A Holdfast cluster: a replicated key-value store with etcd's API. The operator runs its members,
/// and replaces those that are lost.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "raft.holdfast.dev",
    version = "v1alpha1",
    kind = "RaftCluster",
    namespaced,
    status = "RaftClusterStatus",
    derive = "PartialEq",
    shortname = "raft",
    category = "all",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    selectable = ".spec.version",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.ready"),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(
        name = "Leader",
        type_ = "string",
        json_path = ".status.members[?(@.role==\"Leader\")].name"
    ),
    printcolumn(
        name = "Term",
        type_ = "string",
        json_path = ".status.members[?(@.role==\"Leader\")].term"
    ),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.versions.current"),
    printcolumn(
        name = "Backup",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"BackupReady\")].reason"
    ),
    printcolumn(
        name = "Desired",
        type_ = "integer",
        json_path = ".spec.replicas",
        priority = 1
    ),
    printcolumn(
        name = "Voters",
        type_ = "integer",
        json_path = ".status.quorum.voters",
        priority = 1
    ),
    printcolumn(
        name = "Learners",
        type_ = "integer",
        json_path = ".status.quorum.learners",
        priority = 1
    ),
    printcolumn(
        name = "Quorum",
        type_ = "string",
        json_path = ".status.quorum.summary",
        priority = 1
    ),
    printcolumn(
        name = "Operation",
        type_ = "string",
        json_path = ".status.operation.type",
        priority = 1
    ),
    printcolumn(
        name = "Storage",
        type_ = "string",
        json_path = ".status.volumes.desired",
        priority = 1
    ),
    printcolumn(
        name = "Restorable",
        type_ = "string",
        json_path = ".status.backup.restorable",
        priority = 1
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.size() <= 40").message(
        "metadata.name is longer than 40 characters, and names of pods and labels are derived from \
         it: choose a shorter name"
    ),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')").message(
        "metadata.name is not a valid Service name: start with a letter, and use only lower-case \
         letters, digits and hyphens"
    )
)]
#[serde(default, rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::SPEC)))]
pub struct RaftClusterSpec {
    /// Number of members: 1, 3, 5, 7 or 9. 0 hibernates the cluster: the pods are deleted, and the
    /// volumes are kept.
    #[schemars(range(min = 0))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REPLICAS)))]
    pub replicas: u32,
    /// Version of Holdfast. It is also the tag of the image, unless `image.digest` is set.
    #[schemars(length(max = 32))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::VERSION)))]
    pub version: String,
    /// Container image of the members.
    pub image: ImageSpec,
    /// Volume of each member.
    #[schemars(extend("x-kubernetes-validations" = rules(rule::STORAGE)))]
    pub storage: StorageSpec,
    /// Resource requests and limits of each member's container. With the storage format `Segments`,
    /// a member uses up to half of the memory limit for the store, and reads the rest from disk.
    #[schemars(extend("x-kubernetes-validations" = rules(rule::RESOURCES)))]
    pub resources: ResourceRequirements,
    /// Additions to the members' pods: metadata, scheduling, environment variables, volumes and
    /// sidecars. The pods of the Jobs for rehearsals and reverts get them too, except for
    /// `topologySpreadConstraints`.
    #[schemars(extend("x-kubernetes-validations" = rules(rule::pods::TEMPLATE)))]
    pub pod_template: PodTemplateSpec,
    /// Labels and annotations for every object that the operator creates for this cluster,
    /// including volume claims and pods. A change causes a rolling restart.
    #[serde(skip_serializing_if = "is_default")]
    pub inherited_metadata: InheritedMetadata,
    /// The Service that clients connect to.
    #[serde(skip_serializing_if = "is_default")]
    pub service: ServiceSpec,
    /// NetworkPolicies that allow the cluster's traffic. Use them in a namespace that denies all
    /// traffic by default.
    #[serde(skip_serializing_if = "is_default")]
    pub network_policy: NetworkPolicySpec,
    /// How members are spread over nodes or zones.
    pub scheduling: SchedulingSpec,
    /// TLS for client connections and for peer connections between members.
    pub tls: TlsSpec,
    /// Clients that get their own client certificate in a Secret. The operator issues and renews
    /// it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub clients: Vec<ClientSpec>,
    /// Client authentication with etcd's users and roles. Adding it causes a rolling restart.
    /// Afterwards, the certificate in the Secret `NAME-client-tls` works only if a user `NAME`
    /// exists. Removing this field does not turn authentication off: set `enabled: false` for that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth: Option<AuthSpec>,
    /// Makes this cluster a standby of another etcd or Holdfast cluster, the source. The standby
    /// copies every revision of the source, and takes no writes of its own until you promote it.
    /// Can only be set when the cluster is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<FollowSpec>,

    /// The etcd StatefulSet that this cluster replaces. `kubectl raft adopt` writes this field. The
    /// operator changes only those of etcd's objects that have the label
    /// `raft.holdfast.dev/adopted-by` with this cluster's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adoption: Option<AdoptionSpec>,

    /// If true, adding or removing members requires the operator's token, which `kubectl raft ctl`
    /// also uses. Defaults to true after an adoption. A change causes a rolling restart. Needs
    /// version 0.4.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect_membership: Option<bool>,
    /// Continuous backups for point-in-time recovery. Adding or changing this field causes a
    /// rolling restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSpec>,
    /// The backup to restore when this cluster is created without existing volumes. `{}` restores
    /// the latest backup of the cluster with this namespace and name, or starts an empty cluster if
    /// there is none. Keep `restore: {}` in the manifest: applying it again then restores a lost
    /// cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreSpec>,
    /// Reverts keys of the running cluster to an earlier point in time, with ordinary writes. The
    /// operator first reports what would change, and waits for `spec.approve`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revert: Option<RevertSpec>,
    /// Settings of the Holdfast server in each pod.
    pub server: ServerSpec,
    /// If true, each member serves a read-only web page at `/ui` on its client port. `kubectl raft
    /// ui` opens it. A change causes a rolling restart.
    #[serde(skip_serializing_if = "is_default")]
    pub ui: bool,
    /// How rolling restarts are carried out.
    pub update: UpdateSpec,
    /// When the operator replaces a lost member.
    pub repair: RepairSpec,
    /// PodDisruptionBudget, which limits evictions so that a quorum remains.
    pub disruption_budget: DisruptionBudgetSpec,
    /// Approves a proposed recovery or revert. Set it to `status.proposal.id` or
    /// `status.revert.id`. Any other value has no effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::APPROVE)))]
    pub approve: Option<String>,
    /// Pods, such as `demo-0`, whose members you declare permanently lost, so that a recovery from
    /// a lost majority can go ahead. These members must never start again with their old data, or
    /// there can be a split brain. Remove them from the list after the recovery.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9), inner(length(max = 63)))]
    pub lost: Vec<String>,
    /// If true, the operator neither repairs nor changes the cluster. It still updates the status,
    /// and applies `storage.retention.whenDeleted: Retain`.
    pub paused: bool,
    /// Seconds after which an unfinished operation is reported as stalled.
    #[schemars(range(min = 30, max = 86400))]
    pub progress_deadline_seconds: u32,
}

impl RaftClusterSpec {
    /// Returns whether changes of the membership are to need the operator's token.
    #[must_use]
    pub fn protects_membership(&self, status: &RaftClusterStatus) -> bool {
        self.protect_membership.unwrap_or(status.adopted_source.is_some())
    }
}

/// How members are spread over nodes or zones.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct SchedulingSpec {
    /// Whether members are kept on different nodes, or in different zones if `topologyKey` is a
    /// zone label: `Preferred` where there is room, `Required` always, or `None`.
    pub anti_affinity: AntiAffinity,
    /// Node label by which members are kept apart, such as `kubernetes.io/hostname` or
    /// `topology.kubernetes.io/zone`.
    #[schemars(length(max = 317))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::TOPOLOGY_KEY)))]
    pub topology_key: String,
}

/// Whether two members may run in the same topology domain.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum AntiAffinity {
    /// Only if no other domain has room.
    Preferred,
    /// Never. A member without a domain of its own stays pending.
    Required,
    /// Yes, without restriction.
    None,
}

/// How rolling restarts are carried out.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct UpdateSpec {
    /// Whether the operator restarts the pods (`Automatic`), or waits for you to delete them
    /// (`Supervised`).
    pub strategy: UpdateStrategy,
    /// Number of log entries by which a member may lag behind the leader and still count as caught
    /// up.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_learner_lag_entries: u32,
    /// Seconds that a restarted pod must be ready before the next one is restarted.
    #[schemars(range(min = 0, max = 3600))]
    pub stabilization_seconds: u32,
    /// Seconds that the first restarted pod must be ready before the second one is restarted. Use
    /// it to try a new version on one member. `stabilizationSeconds` applies to the other pods.
    #[schemars(range(min = 0, max = 604_800))]
    pub canary_seconds: u32,
}

/// Who restarts pods that are out of date.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateStrategy {
    /// The operator: broken pods first, the leader last, one at a time.
    Automatic,
    /// You do, by deleting pods. The status reports which pod is next.
    Supervised,
}

/// When the operator replaces a lost member.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct RepairSpec {
    /// Whether the operator replaces members whose volume or node is lost, or whose data is
    /// damaged.
    pub enabled: bool,
    /// Seconds for which such a member may be missing before the operator replaces it.
    #[schemars(range(min = 10, max = 604_800))]
    pub replace_after_seconds: u32,
}

/// PodDisruptionBudget, which limits evictions so that a quorum remains.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct DisruptionBudgetSpec {
    /// Whether the operator creates a PodDisruptionBudget. It allows as many evictions as leave a
    /// quorum. A cluster of one member gets none, because it would block every drain of the node.
    pub enabled: bool,
}

// === Defaults: a cluster fit for production ===

/// Keeps a field that is not used out of the stored object.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Default for RaftClusterSpec {
    fn default() -> RaftClusterSpec {
        let quantities = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter();
            Some(
                pairs
                    .map(|(name, size)| ((*name).to_owned(), Quantity((*size).to_owned())))
                    .collect(),
            )
        };
        RaftClusterSpec {
            replicas: 3,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            image: ImageSpec::default(),
            storage: StorageSpec::default(),
            resources: ResourceRequirements {
                requests: quantities(&[("cpu", "250m"), ("memory", "512Mi")]),
                limits: quantities(&[("memory", "4Gi")]),
                claims: None,
            },
            pod_template: PodTemplateSpec::default(),
            inherited_metadata: InheritedMetadata::default(),
            service: ServiceSpec::default(),
            network_policy: NetworkPolicySpec::default(),
            scheduling: SchedulingSpec::default(),
            tls: TlsSpec::default(),
            clients: Vec::new(),
            auth: None,
            follow: None,
            adoption: None,
            protect_membership: None,
            backup: None,
            restore: None,
            revert: None,
            server: ServerSpec::default(),
            update: UpdateSpec::default(),
            repair: RepairSpec::default(),
            disruption_budget: DisruptionBudgetSpec::default(),
            approve: None,
            lost: Vec::new(),
            ui: false,
            paused: false,
            progress_deadline_seconds: 600,
        }
    }
}

impl Default for SchedulingSpec {
    fn default() -> SchedulingSpec {
        SchedulingSpec {
            anti_affinity: AntiAffinity::Preferred,
            topology_key: "kubernetes.io/hostname".to_owned(),
        }
    }
}

impl Default for UpdateSpec {
    fn default() -> UpdateSpec {
        UpdateSpec {
            strategy: UpdateStrategy::Automatic,
            max_learner_lag_entries: 1000,
            stabilization_seconds: 30,
            canary_seconds: 0,
        }
    }
}

impl Default for RepairSpec {
    fn default() -> RepairSpec {
        RepairSpec { enabled: true, replace_after_seconds: 600 }
    }
}

impl Default for DisruptionBudgetSpec {
    fn default() -> DisruptionBudgetSpec {
        DisruptionBudgetSpec { enabled: true }
    }
}
