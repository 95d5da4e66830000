//! The row of a pod: what Kubernetes says about it and its containers.

use k8s_openapi::api::core::v1::{
    Container, ContainerStateTerminated, ContainerStatus, Pod, PodCondition, ResourceRequirements,
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use planner::crd::RestoreResult;
use planner::observed::{
    Domain, Membership, ObservedPod, PodState, StorageFault, StorageReport, Uid,
};
use planner::replacement::quota::thousandths;
use planner::texts;
use serde::Deserialize;

use super::row::{Row, one_line};
use crate::names::{CONTAINER, ours};

/// The init containers with which Velero makes a pod wait for its files.
const VELERO_CONTAINERS: [&str; 2] = ["restore-wait", "restic-wait"];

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
    /// Whether an init container that is not the operator's has yet to finish.
    pub(crate) awaits_foreign_container: bool,
    /// What the server's container asks for: see [`resources_of`].
    pub(crate) resources: [u64; 4],
    /// What the container `restore` has restored.
    pub(crate) restore_result: Option<Box<RestoreResult>>,
}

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
            has_started: own_status(pod).is_some_and(|container| container.started == Some(true)),
            is_being_filled: foreign_containers(pod)
                .any(|it| VELERO_CONTAINERS.contains(&&*it.name)),
            membership: Membership::Silent,
        };
        let address = status.and_then(|status| status.pod_ip.clone());
        let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        let backups = volumes.find(|volume| volume.name == "backups");
        let backup_claim =
            backups.and_then(|it| Some(it.persistent_volume_claim.clone()?.claim_name));
        let own = pod.spec.iter().flat_map(|spec| &spec.containers).find(|it| it.name == CONTAINER);
        Some(PodRow {
            observed,
            awaits_foreign_container: foreign_containers(pod).next().is_some(),
            resources: own
                .and_then(|it| it.resources.as_ref())
                .map(resources_of)
                .unwrap_or_default(),
            address,
            backup_claim,
            restore_result: restore_result(pod).map(Box::new),
            version: pod.annotations().get(&ours("version")).cloned(),
        })
    }
}

/// Reads the JSON output of `holdfast backup restore` or `snapshot restore`.
fn restore_result(pod: &Pod) -> Option<RestoreResult> {
    #[derive(Deserialize)]
    struct Output {
        time: Option<Timestamp>,
        keys: u64,
    }
    let containers = pod.status.as_ref()?.init_container_statuses.as_ref()?;
    let state = containers.iter().find(|container| container.name == "restore")?.state.as_ref()?;
    let ended = state.terminated.as_ref().filter(|ended| ended.exit_code == 0)?;
    let Output { time, keys } = serde_json::from_str(ended.message.as_ref()?).ok()?;
    Some(RestoreResult { time: time.map(|time| time.to_string()), keys: keys.to_string() })
}

/// Returns requests and limits of processor time and memory, in thousandths. 0 if there is none.
pub(crate) fn resources_of(resources: &ResourceRequirements) -> [u64; 4] {
    let ResourceRequirements { requests, limits, .. } = resources;
    [(requests, "cpu"), (requests, "memory"), (limits, "cpu"), (limits, "memory")].map(
        |(amounts, name)| {
            let amount = amounts.as_ref().and_then(|amounts| thousandths(&amounts.get(name)?.0));
            u64::try_from(amount.unwrap_or(0)).unwrap_or(u64::MAX)
        },
    )
}

/// Returns the init containers that others have added, and that have not finished.
fn foreign_containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    let has_finished = |name: &String| {
        let mut all = pod.status.iter().flat_map(|it| it.init_container_statuses.iter().flatten());
        let state = all.find(|it| it.name == *name).and_then(|it| it.state.as_ref());
        state.and_then(|it| it.terminated.as_ref()).is_some_and(|ended| ended.exit_code == 0)
    };
    let all = pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten());
    all.filter(move |it| {
        it.restart_policy.is_none() && it.name != "restore" && !has_finished(&it.name)
    })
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

/// Returns the damage that the member reported when it failed.
fn damage(pod: &Pod) -> Option<(StorageFault, String)> {
    let message = failure(own_status(pod)?)?.message.as_deref()?;
    let details = texts::damage_in(message)?;
    Some((StorageFault::Damaged, one_line(&format!("its data is damaged: {details}"))))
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
    fn result_of_a_restore_is_read_from_its_container() {
        let result = |message: &str| {
            let ended =
                status("restore", json!({"terminated": {"exitCode": 0, "message": message}}));
            let pod = json!({"status": {"initContainerStatuses": [ended]}});
            json!(restore_result(&serde_json::from_value(pod).unwrap()))
        };
        let backup = result(r#"{"time": "2026-01-01T00:00:00.5Z", "keys": 7, "restored": true}"#);
        assert_eq!(backup, json!({"time": "2026-01-01T00:00:00.5Z", "keys": "7"}));
        assert_eq!(result(r#"{"keys": 7, "restored": true}"#), json!({"keys": "7"}));
        assert_eq!(result(r#"{"restored": false}"#), Value::Null);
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
