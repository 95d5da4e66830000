//! Rows: the fields of Kubernetes objects that the caches keep.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::api::core::v1::{
    Node, NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim, Secret,
};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::{ObjectMeta, PartialObjectMeta};
use kube::{Resource, ResourceExt};
use planner::Version;
use planner::crd::{REPLACE, SERVER_SECRET, in_bytes};
use planner::observed::{
    ClusterId, MemberId, ObservedBudget, ObservedChild, ObservedRehearsal, ObservedStatefulSet,
    ObservedStorage, Record, Uid,
};

use super::storage::storage_of;
use crate::certificates::SecretSummary;
use crate::children::{self, inherited, is_owned};
use crate::names::ours;

/// The fields of an object that the operator uses. Only changes of these matter.
pub(crate) trait Row<K>: PartialEq + Send + Sync + Sized + 'static {
    /// Extracts the row. `None` if the object lacks a field that every object has.
    fn of(object: &K) -> Option<Self>;
}

/// A StatefulSet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SetRow {
    /// The object.
    pub(crate) observed: ObservedStatefulSet,
    /// The record of the last template that worked.
    pub(crate) working: Option<Arc<str>>,
    /// The record of its own template, if that is another one.
    pub(crate) on_trial: Option<Arc<str>>,
    /// Whether its pods mount the servers' own Secret.
    pub(crate) mounts_server_secret: bool,
}

/// A volume claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClaimRow {
    /// UID of the claim.
    pub(crate) uid: Uid,
    /// Whether the claim is being deleted.
    pub(crate) is_deleting: bool,
    /// Recorded cluster.
    pub(crate) cluster_id: Option<ClusterId>,
    /// Recorded member.
    pub(crate) member_id: Option<MemberId>,
    /// Whether the record says that this member was chosen to bootstrap the cluster.
    pub(crate) is_founder: bool,
    /// What was copied from the status.
    pub(crate) record: Record,
    /// Whether the user has asked to replace the member.
    pub(crate) is_to_be_replaced: bool,
    /// UIDs of the `RaftCluster`s with which the claim is deleted.
    pub(crate) clusters: Vec<Uid>,
    /// Whether Kubernetes reports the volume as lost.
    pub(crate) is_lost: bool,
    /// Volume that the claim is bound to.
    pub(crate) volume: Option<String>,
    /// Whether the volume is a copy of another one.
    pub(crate) has_source: bool,
    /// Whether the claim selects among existing volumes.
    pub(crate) has_selector: bool,
    /// Cluster in the claim's label.
    pub(crate) label: Option<String>,
    /// Node that the scheduler chose for the volume, if any.
    pub(crate) selected_node: Option<String>,
    /// Size of the volume.
    pub(crate) size: Option<String>,
    /// Requested size and StorageClass.
    pub(crate) storage: ObservedStorage,
    /// Record of the inherited metadata.
    pub(crate) inherited: Option<String>,
}

/// A PodDisruptionBudget.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BudgetRow {
    /// The object.
    pub(crate) observed: ObservedBudget,
    /// Record of the inherited metadata.
    pub(crate) inherited: Option<String>,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeRow {
    /// Labels of the node.
    pub(crate) labels: BTreeMap<String, String>,
}

/// A volume.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct VolumeRow {
    /// Nodes that can reach the volume. `None` means all.
    pub(crate) terms: Option<Vec<NodeSelectorTerm>>,
    /// StorageClass and size in bytes, if a claim can have the volume now.
    pub(crate) offer: Option<(String, u64)>,
    /// Whether the volume stays out of use after its claim is deleted.
    pub(crate) is_retained: bool,
    /// The claim for which it is reserved and to which it is not bound yet, as `NAMESPACE/NAME`.
    pub(crate) reserved_for: Option<String>,
}

/// The CronJob that rehearses restores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RehearsalRow {
    /// The object.
    pub(crate) child: ObservedChild,
    /// Its last rehearsals.
    pub(crate) observed: ObservedRehearsal,
}

/// Maximum length of texts from other programs, in characters.
const TEXT_MAX: usize = 400;

/// Maximum length of errors, in characters.
const ERROR_MAX: usize = 2000;

/// Annotation with the node that the scheduler chose for a volume.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

/// Returns the digest in an object's annotation. Empty if the object must be applied again.
fn digest(metadata: &ObjectMeta) -> String {
    if is_owned(metadata) { children::signed(metadata) } else { String::new() }
}

impl<K> Row<PartialObjectMeta<K>> for ObservedChild
where
    K: Resource<DynamicType = ()> + 'static,
{
    fn of(object: &PartialObjectMeta<K>) -> Option<ObservedChild> {
        Some(ObservedChild { uid: Uid(object.uid()?), digest: digest(object.meta()) })
    }
}

impl Row<StatefulSet> for SetRow {
    fn of(set: &StatefulSet) -> Option<SetRow> {
        let spec = set.spec.as_ref()?;
        let status = set.status.as_ref();
        let is_current =
            status.and_then(|status| status.observed_generation) == set.metadata.generation;
        let revision = status.and_then(|status| status.update_revision.clone());
        let observed = ObservedStatefulSet {
            uid: Uid(set.uid()?),
            digest: digest(&set.metadata),
            replicas: u32::try_from(spec.replicas.unwrap_or(1)).unwrap_or_default(),
            revision: revision.filter(|_| is_current),
            claims: set.annotations().get(&ours("claims")).cloned(),
            follows_size: set.annotations().contains_key(&ours("volumes-follow-size")),
        };
        let volumes = spec.template.spec.iter().flat_map(|pod| pod.volumes.iter().flatten());
        let sources = volumes.filter_map(|it| it.projected.as_ref()?.sources.as_ref()).flatten();
        let mut secrets = sources.filter_map(|source| source.secret.as_ref());
        let server_secret = set.name_any() + SERVER_SECRET;
        Some(SetRow {
            observed,
            working: set.annotations().get(&ours("working")).map(|record| record.as_str().into()),
            on_trial: set.annotations().get(&ours("on-trial")).map(|record| record.as_str().into()),
            mounts_server_secret: secrets.any(|secret| secret.name == server_secret),
        })
    }
}

impl Row<CronJob> for RehearsalRow {
    fn of(job: &CronJob) -> Option<RehearsalRow> {
        let child = ObservedChild { uid: Uid(job.uid()?), digest: digest(&job.metadata) };
        let status = job.status.clone().unwrap_or_default();
        let observed = ObservedRehearsal {
            created: job.creation_timestamp().map(|time| time.0),
            is_active: status.active.is_some_and(|active| !active.is_empty()),
            began: status.last_schedule_time.map(|time| time.0),
            succeeded: status.last_successful_time.map(|time| time.0),
            ..ObservedRehearsal::default()
        };
        Some(RehearsalRow { child, observed })
    }
}

impl Row<PodDisruptionBudget> for BudgetRow {
    fn of(budget: &PodDisruptionBudget) -> Option<BudgetRow> {
        let spec = budget.spec.as_ref();
        let available_min = match spec.and_then(|spec| spec.min_available.as_ref()) {
            Some(IntOrString::Int(count)) => u32::try_from(*count).ok(),
            Some(IntOrString::String(_)) | None => None,
        };
        let is_ours = is_owned(&budget.metadata) && children::others(&budget.metadata).is_none();
        let available_min = available_min.filter(|_| is_ours);
        let observed = ObservedBudget { uid: Uid(budget.uid()?), available_min };
        Some(BudgetRow { observed, inherited: inherited::found(&budget.metadata) })
    }
}

impl Row<Secret> for SecretSummary {
    fn of(secret: &Secret) -> Option<SecretSummary> {
        SecretSummary::of(secret)
    }
}

impl Row<PartialObjectMeta<Node>> for NodeRow {
    fn of(node: &PartialObjectMeta<Node>) -> Option<NodeRow> {
        Some(NodeRow { labels: node.labels().clone() })
    }
}

impl Row<PersistentVolume> for VolumeRow {
    fn of(volume: &PersistentVolume) -> Option<VolumeRow> {
        let affinity = volume.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref());
        let required = affinity.and_then(|affinity| affinity.required.as_ref());
        let spec = volume.spec.as_ref();
        let offer = spec.filter(|spec| spec.claim_ref.as_ref().is_none_or(|it| it.uid.is_none()));
        let reserved_for = offer.and_then(|spec| {
            let claim = spec.claim_ref.as_ref()?;
            Some(format!("{}/{}", claim.namespace.as_ref()?, claim.name.as_ref()?))
        });
        let offer = offer.and_then(|spec| {
            let size = in_bytes(&spec.capacity.as_ref()?.get("storage")?.0)?;
            Some((spec.storage_class_name.clone().unwrap_or_default(), size))
        });
        let policy = spec.and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
        Some(VolumeRow {
            terms: required.map(|required| required.node_selector_terms.clone()),
            offer,
            reserved_for,
            is_retained: policy == Some("Retain"),
        })
    }
}

impl Row<PersistentVolumeClaim> for ClaimRow {
    fn of(claim: &PersistentVolumeClaim) -> Option<ClaimRow> {
        let note = |key: &str| claim.annotations().get(&ours(key)).map(String::as_str);
        let status = claim.status.as_ref();
        let volume = claim.spec.as_ref().and_then(|spec| spec.volume_name.clone());
        let capacity = status.and_then(|status| status.capacity.as_ref());
        let owners = claim.owner_references().iter();
        let clusters = owners.filter(|owner| owner.kind == "RaftCluster");
        let former = note("former-cluster-ids").unwrap_or_default();
        Some(ClaimRow {
            uid: Uid(claim.uid()?),
            is_deleting: claim.metadata.deletion_timestamp.is_some(),
            cluster_id: note("cluster-id").and_then(ClusterId::parse),
            member_id: note("member-id").and_then(MemberId::parse),
            is_founder: note("founder").is_some(),
            record: Record {
                has_segments: note("storage-format") == Some("Segments"),
                floor: note("version-floor").and_then(Version::parse),
                has_token: note("needs-token").is_some(),
                former: former.split(',').filter_map(ClusterId::parse).collect(),
                saved: note("status")
                    .and_then(|it| serde_json::from_str(it).ok())
                    .unwrap_or_default(),
            },
            is_to_be_replaced: claim.annotations().get(REPLACE).is_some_and(|it| it == "true"),
            clusters: clusters.map(|owner| Uid(owner.uid.clone())).collect(),
            is_lost: status.and_then(|status| status.phase.as_deref()) == Some("Lost"),
            volume: volume.filter(|name| !name.is_empty()),
            has_source: claim
                .spec
                .as_ref()
                .is_some_and(|spec| spec.data_source.is_some() || spec.data_source_ref.is_some()),
            has_selector: claim.spec.as_ref().is_some_and(|spec| spec.selector.is_some()),
            label: claim.labels().get(&ours("cluster")).cloned(),
            selected_node: claim.annotations().get(SELECTED_NODE).cloned(),
            size: capacity.and_then(|sizes| sizes.get("storage").cloned()).map(|size| size.0),
            storage: storage_of(claim),
            inherited: inherited::found(&claim.metadata),
        })
    }
}

/// Puts a text from another program on one line, and truncates it.
pub(crate) fn one_line(text: &str) -> String {
    line_of(text, TEXT_MAX)
}

/// The same for an error, which may list the backups to choose from.
pub(crate) fn error_line(text: &str) -> String {
    line_of(text, ERROR_MAX)
}

fn line_of(text: &str, len_max: usize) -> String {
    let words: Vec<&str> = text
        .split(|c: char| c.is_whitespace() || c.is_control())
        .filter(|w| !w.is_empty())
        .collect();
    let text = words.join(" ");
    match text.char_indices().nth(len_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
