//! Rows: the fields of Kubernetes objects that the caches keep.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::api::core::v1::{
    ContainerStateTerminated, ContainerStatus, Node, NodeSelectorTerm, PersistentVolume,
    PersistentVolumeClaim, Pod, PodCondition, Secret,
};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::{ObjectMeta, PartialObjectMeta};
use kube::{Resource, ResourceExt};
use planner::Version;
use planner::crd::{REPLACE, in_bytes};
use planner::observed::{
    ClusterId, Domain, MemberId, Membership, ObservedBudget, ObservedChild, ObservedPod,
    ObservedRehearsal, ObservedStatefulSet, ObservedStorage, PodState, Record, StorageFault,
    StorageReport, Uid,
};

use super::storage::storage_of;
use crate::certificates::SecretSummary;
use crate::children::{self, inherited, is_owned};
use crate::names::{CONTAINER, ours};

/// The fields of an object that the operator uses. Only changes of these matter.
pub(crate) trait Row<K>: PartialEq + Send + Sync + Sized + 'static {
    /// Extracts the row. `None` if the object lacks a field that every object has.
    fn of(object: &K) -> Option<Self>;
}

/// A pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PodRow {
    /// The pod as Kubernetes reports it. The process itself has not been asked.
    pub(crate) observed: ObservedPod,
    /// IP address of the pod.
    pub(crate) address: Option<String>,
    /// Version of the server in the pod.
    pub(crate) version: Option<String>,
    /// The volume claim with backups that the pod mounts.
    pub(crate) backup_claim: Option<String>,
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

/// Returns the name of the annotation with a pod's version.
fn version_key() -> String {
    ours("version")
}

impl<K> Row<PartialObjectMeta<K>> for ObservedChild
where
    K: Resource<DynamicType = ()> + 'static,
{
    fn of(object: &PartialObjectMeta<K>) -> Option<ObservedChild> {
        Some(ObservedChild { uid: Uid(object.uid()?), digest: digest(object.meta()) })
    }
}

impl Row<StatefulSet> for ObservedStatefulSet {
    fn of(set: &StatefulSet) -> Option<ObservedStatefulSet> {
        let spec = set.spec.as_ref()?;
        let status = set.status.as_ref();
        let is_current =
            status.and_then(|status| status.observed_generation) == set.metadata.generation;
        let revision = status.and_then(|status| status.update_revision.clone());
        Some(ObservedStatefulSet {
            uid: Uid(set.uid()?),
            digest: digest(&set.metadata),
            replicas: u32::try_from(spec.replicas.unwrap_or(1)).unwrap_or_default(),
            revision: revision.filter(|_| is_current),
            claims: set.annotations().get(&ours("claims")).cloned(),
            follows_size: set.annotations().contains_key(&ours("volumes-follow-size")),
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
        let offer = offer.and_then(|spec| {
            let size = in_bytes(&spec.capacity.as_ref()?.get("storage")?.0)?;
            Some((spec.storage_class_name.clone().unwrap_or_default(), size))
        });
        let policy = spec.and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref());
        Some(VolumeRow {
            terms: required.map(|required| required.node_selector_terms.clone()),
            offer,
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
            },
            is_to_be_replaced: claim.annotations().get(REPLACE).is_some_and(|it| it == "true"),
            clusters: clusters.map(|owner| Uid(owner.uid.clone())).collect(),
            is_lost: status.and_then(|status| status.phase.as_deref()) == Some("Lost"),
            volume: volume.filter(|name| !name.is_empty()),
            has_source: claim
                .spec
                .as_ref()
                .is_some_and(|spec| spec.data_source.is_some() || spec.data_source_ref.is_some()),
            label: claim.labels().get(&ours("cluster")).cloned(),
            selected_node: claim.annotations().get(SELECTED_NODE).cloned(),
            size: capacity.and_then(|sizes| sizes.get("storage").cloned()).map(|size| size.0),
            storage: storage_of(claim),
            inherited: inherited::found(&claim.metadata),
        })
    }
}

// === Pods ===

impl Row<Pod> for PodRow {
    fn of(pod: &Pod) -> Option<PodRow> {
        let status = pod.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_ref());
        let ready = conditions.and_then(|conditions| {
            conditions.iter().find(|found| found.type_ == "Ready" && found.status == "True")
        });
        let ready_since =
            ready.and_then(|found| found.last_transition_time.as_ref().map(|time| time.0));
        let observed = ObservedPod {
            data: None,
            storage: StorageReport { fault: damage(pod), ..StorageReport::default() },
            created: pod.creation_timestamp().map(|time| time.0),
            uid: Uid(pod.uid()?),
            is_deleting: pod.metadata.deletion_timestamp.is_some(),
            revision: pod.labels().get("controller-revision-hash").cloned().unwrap_or_default(),
            state: state(pod),
            problem: problem(pod),
            tls_error: None,
            domain: Domain::Unknown,
            ready_since,
            node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()),
            is_node_silent: silent_node(pod).is_some(),
            is_restoring: false,
            membership: Membership::Silent,
        };
        let address = status.and_then(|status| status.pod_ip.clone());
        let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        let backups = volumes.find(|volume| volume.name == "backups");
        let backup_claim =
            backups.and_then(|it| Some(it.persistent_volume_claim.clone()?.claim_name));
        Some(PodRow {
            observed,
            address,
            backup_claim,
            version: pod.annotations().get(&version_key()).cloned(),
        })
    }
}

fn state(pod: &Pod) -> PodState {
    match own_status(pod) {
        Some(container) => container_state(container),
        None => {
            let reason = unmet(pod).and_then(|found| found.reason.clone());
            PodState::Waiting(reason.unwrap_or_else(|| "Pending".to_owned()))
        }
    }
}

/// Returns the status of the server's container. Kubelets sort containers by name, so it is not
/// always the first.
pub(crate) fn own_status(pod: &Pod) -> Option<&ContainerStatus> {
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    containers.iter().find(|container| container.name == CONTAINER)
}

/// Returns the condition that keeps a pod from starting.
fn unmet(pod: &Pod) -> Option<&PodCondition> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|found| found.status == "False" && found.reason.is_some())
}

fn container_state(container: &ContainerStatus) -> PodState {
    let Some(state) = &container.state else {
        return PodState::Waiting("Unknown".to_owned());
    };
    if state.running.is_some() {
        return PodState::Running;
    }
    let waits = state.waiting.as_ref().and_then(|waits| waits.reason.clone());
    let ended = state.terminated.as_ref().and_then(|ended| ended.reason.clone());
    PodState::Waiting(waits.or(ended).unwrap_or_else(|| "Pending".to_owned()))
}

/// Returns Kubernetes' explanation why a pod is not ready. `None` if the pod is ready or only needs
/// time.
pub(super) fn problem(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let own = own_status(pod);
    if let Some(ended) = own.and_then(last_end) {
        return Some(ended);
    }
    let others = status.init_container_statuses.iter().flatten();
    let named = |it: &ContainerStatus| {
        let field = if it.name == "restore" { "spec.restore" } else { "spec.podTemplate.sidecars" };
        Some(format!("container {}: {}; check {field}", it.name, last_end(it)?))
    };
    if let Some(ended) = others.clone().find_map(named) {
        return Some(ended);
    }
    let mut waits = own.into_iter().chain(others).filter_map(|container| {
        let waits = container.state.as_ref()?.waiting.as_ref()?;
        explanation(waits.reason.as_deref(), waits.message.as_deref())
    });
    let waits = waits.next();
    let evicted = || explanation(status.reason.as_deref(), status.message.as_deref());
    let unmet = || {
        let unmet = unmet(pod).filter(|_| own.is_none())?;
        explanation(unmet.reason.as_deref(), unmet.message.as_deref())
    };
    waits.or_else(evicted).or_else(unmet).or_else(|| silent_node(pod))
}

/// Names the node of a pod if Kubernetes has lost contact with it. Kubernetes then marks the pod as
/// not ready, without a reason, and leaves the state of its containers as it was.
fn silent_node(pod: &Pod) -> Option<String> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let is = |kind: &str, status: &str| {
        conditions
            .iter()
            .any(|found| found.type_ == kind && found.status == status && found.reason.is_none())
    };
    let node = pod.spec.as_ref()?.node_name.as_ref()?;
    (is("Ready", "False") && is("ContainersReady", "True"))
        .then(|| format!("node {node} does not answer Kubernetes"))
}

/// Returns how the process ended, if it failed and is not ready again.
fn failure(container: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    let last = container.last_state.as_ref().and_then(|last| last.terminated.as_ref());
    let now = container.state.as_ref().and_then(|state| state.terminated.as_ref());
    now.or(last).filter(|ended| !container.ready && ended.exit_code != 0)
}

/// Returns the damage that the member reported when it failed. Several lines are the end of its
/// log, which Kubernetes may cut in the middle of a user's text.
fn damage(pod: &Pod) -> Option<(StorageFault, String)> {
    let message = failure(own_status(pod)?)?.message.as_deref()?;
    let is_damaged = message.starts_with(etcd_api::DAMAGED) && !message.contains('\n');
    is_damaged.then(|| (StorageFault::Damaged, one_line(message)))
}

/// Describes a failure of the process.
fn last_end(container: &ContainerStatus) -> Option<String> {
    let ended = failure(container)?;
    let why = ended.reason.as_deref().unwrap_or("Error");
    let text = format!("the process exited with code {} ({why})", ended.exit_code);
    let lines = ended.message.iter().flat_map(|message| message.lines());
    Some(match lines.map(one_line).rfind(|words| !words.is_empty()) {
        Some(words) => format!("{text}: {words}"),
        None => format!("{text}; see its log"),
    })
}

fn explanation(reason: Option<&str>, message: Option<&str>) -> Option<String> {
    let message = message.filter(|message| !message.is_empty())?;
    Some(one_line(&format!("{}: {message}", reason.unwrap_or("Waiting"))))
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

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn row(status: Value) -> ObservedPod {
        let pod = json!({"metadata": {"name": "demo-0", "uid": "p"}, "status": status});
        PodRow::of(&serde_json::from_value(pod).unwrap()).unwrap().observed
    }

    fn status(name: &str, state: Value) -> Value {
        json!({"name": name, "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": state})
    }

    #[test]
    fn failing_sidecar_is_not_taken_for_the_member() {
        let failed = status("proxy", json!({"terminated": {"exitCode": 1}}));
        let problem = row(json!({"initContainerStatuses": [failed]})).problem.unwrap();
        assert!(problem.starts_with("container proxy") && problem.ends_with(".sidecars"));
    }

    #[test]
    fn our_container_is_found_beside_others() {
        let pull = json!({"waiting": {"reason": "ErrImagePull", "message": "no such\nimage"}});
        let runs = json!({"running": {}});
        let found = row(json!({"containerStatuses":
            [status("agent", runs.clone()), status("holdfast", pull.clone())]}));
        assert_eq!(found.state, PodState::Waiting("ErrImagePull".to_owned()));
        assert_eq!(found.problem.as_deref(), Some("ErrImagePull: no such image"));
        let found = row(json!({"containerStatuses":
            [status("agent", pull), status("holdfast", runs)]}));
        assert_eq!((found.state, found.problem), (PodState::Running, None));
    }

    #[test]
    fn words_of_kubernetes_are_passed_on() {
        let problem = |status: Value| row(status).problem;
        let starts = status("holdfast", json!({"waiting": {"reason": "ContainerCreating"}}));
        assert_eq!(problem(json!({"containerStatuses": [starts]})), None, "it takes its time");
        let unplaced = json!([{"type": "PodScheduled", "status": "False",
            "reason": "Unschedulable", "message": "0/3 nodes are available"}]);
        let text = "Unschedulable: 0/3 nodes are available";
        assert_eq!(problem(json!({"conditions": unplaced})).as_deref(), Some(text));
        let evicted = json!({"reason": "Evicted", "message": "The node was low on memory."});
        assert_eq!(problem(evicted).as_deref(), Some("Evicted: The node was low on memory."));
    }

    #[test]
    fn silent_node_is_named() {
        let problem = |ready: Value| {
            let pod = json!({"metadata": {"uid": "p"}, "spec": {"nodeName": "n", "containers": []},
                "status": {"conditions": [ready, {"type": "ContainersReady", "status": "True"}]}});
            PodRow::of(&serde_json::from_value(pod).unwrap()).unwrap().observed.problem
        };
        let silent = problem(json!({"type": "Ready", "status": "False"}));
        assert_eq!(silent.as_deref(), Some("node n does not answer Kubernetes"));
        assert_eq!(problem(json!({"type": "Ready", "status": "True"})), None);
        let gate = json!({"type": "Ready", "status": "False", "reason": "ReadinessGatesNotReady"});
        assert_eq!(problem(gate), None);
    }

    #[test]
    fn crash_loop_is_told_by_how_the_process_ended() {
        let mut crashed = status(
            "holdfast",
            json!({"waiting": {"reason": "CrashLoopBackOff",
            "message": "back-off 5m0s restarting failed container"}}),
        );
        crashed["lastState"] = json!({"terminated": {"exitCode": 2, "reason": "Error",
            "message": "--metrics is \u{1b}[31mnonsense"}});
        let text = "the process exited with code 2 (Error): --metrics is [31mnonsense";
        let found = |status: &Value| row(json!({"containerStatuses": [status]})).problem;
        assert_eq!(found(&crashed).as_deref(), Some(text));
        crashed["state"] = json!({"running": {}});
        assert_eq!(found(&crashed).as_deref(), Some(text), "it was only started again");
        crashed["ready"] = json!(true);
        assert_eq!(found(&crashed), None);
    }
}
