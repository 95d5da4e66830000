//! The simulated clusters, and what Kubernetes' controllers do for them.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::objects::Objects;

/// Number of members of each cluster.
pub(crate) const MEMBERS: u32 = 3;

/// Name of each cluster. Each has a namespace of its own.
pub(crate) const NAME: &str = "store";

/// Address of the first pod. The others follow it.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 0);

/// Number of pods on a node.
const PODS_PER_NODE: u32 = 30;

/// The world, for all tasks.
pub(crate) type Shared = Arc<Mutex<World>>;

/// Numbers of what the operator has done.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    /// Requests to Kubernetes.
    pub(crate) api_requests: u64,
    /// Those of them that patched an object.
    pub(crate) patches: u64,
    /// Connections to members.
    pub(crate) connections: u64,
    /// Calls to members.
    pub(crate) calls: u64,
    /// Those of them that went to a leader and asked for its state.
    pub(crate) questions: u64,
}

/// The members of one cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    /// Ordinal of the leader, or of the winner of the running election.
    pub(crate) leader: u32,
    pub(crate) term: u64,
    /// When the running election ends.
    pub(crate) elected_at: Option<Instant>,
    /// The member that has failed.
    pub(crate) failed: Option<u32>,
    /// Whether the status of the RaftCluster says `Healthy`.
    pub(crate) shown_healthy: bool,
    /// The leader in that status.
    pub(crate) shown_leader: Option<u32>,
}

#[derive(Default)]
pub(crate) struct World {
    pub(crate) objects: Objects,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) counts: Counts,
    /// The clusters whose leader was asked for its state since the counts were reset.
    pub(crate) asked: BTreeSet<usize>,
    /// Number of clusters whose status says `Healthy`.
    pub(crate) healthy: usize,
}

pub(crate) fn namespace(cluster: usize) -> String {
    format!("tenant-{cluster}")
}

fn cluster_of(key: &str) -> Option<usize> {
    key.strip_prefix("tenant-")?.split_once('/')?.0.parse().ok()
}

fn pod_number(cluster: usize, ordinal: u32) -> u32 {
    u32::try_from(cluster).expect("there are few clusters") * MEMBERS + ordinal
}

/// Returns cluster and ordinal of the pod with an address.
pub(crate) fn pod_at(address: Ipv4Addr) -> Option<(usize, u32)> {
    let number = address.to_bits().checked_sub(FIRST_ADDRESS.to_bits())?;
    Some(((number / MEMBERS) as usize, number % MEMBERS))
}

impl World {
    pub(crate) fn reset_counts(&mut self) {
        (self.counts, self.asked) = Default::default();
    }

    /// Creates a RaftCluster with the default specification.
    pub(crate) fn add_cluster(&mut self) {
        let key = format!("{}/{NAME}", namespace(self.clusters.len()));
        let object =
            json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftCluster", "spec": {}});
        self.objects.merge("raftclusters", &key, &object);
        self.clusters.push(Cluster { term: 1, ..Cluster::default() });
    }

    /// Notes a new status of a RaftCluster.
    pub(crate) fn show(&mut self, key: &str, status: &Value) {
        let Some(cluster) = cluster_of(key).and_then(|at| self.clusters.get_mut(at)) else {
            return;
        };
        self.healthy -= usize::from(cluster.shown_healthy);
        cluster.shown_healthy = status["summary"] == "Healthy";
        self.healthy += usize::from(cluster.shown_healthy);
        let leader = status["leader"]["name"].as_str().and_then(|name| name.rsplit_once('-'));
        cluster.shown_leader = leader.and_then(|(_, ordinal)| ordinal.parse().ok());
    }

    /// Changes or creates an object. A StatefulSet gets its pods and volumes at once.
    pub(crate) fn patch(&mut self, kind: &str, key: &str, patch: &Value) -> Value {
        self.counts.patches += 1;
        let is_new = self.objects.get(kind, key).is_none();
        if kind == "statefulsets" {
            // A server-side apply removes the annotations that it omits.
            self.objects.merge(kind, key, &json!({"metadata": {"annotations": null}}));
        }
        let object = self.objects.merge(kind, key, patch);
        let Some(cluster) = cluster_of(key).filter(|_| kind == "statefulsets" && is_new) else {
            return object;
        };
        for ordinal in 0..MEMBERS {
            self.add_pod(cluster, ordinal, &object["spec"]);
        }
        let status = json!({"replicas": MEMBERS, "observedGeneration": 1, "updateRevision": "r1"});
        self.objects.merge(kind, key, &json!({ "status": status }))
    }

    fn add_pod(&mut self, cluster: usize, ordinal: u32, set: &Value) {
        let (namespace, number) = (namespace(cluster), pod_number(cluster, ordinal));
        let node = format!("node-{}-{ordinal}", number / MEMBERS / PODS_PER_NODE);
        let labels = json!({"kubernetes.io/hostname": node, "kubernetes.io/os": "linux",
            "kubernetes.io/arch": "amd64",
            "topology.kubernetes.io/zone": format!("zone-{ordinal}")});
        self.objects.merge("nodes", &format!("/{node}"), &json!({"metadata": {"labels": labels}}));

        let volume = format!("pvc-{number:036}");
        let term = json!({"matchExpressions":
            [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]});
        let spec = json!({"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}});
        self.objects.merge("persistentvolumes", &format!("/{volume}"), &spec);

        let mut claim = set["volumeClaimTemplates"][0].clone();
        let name = format!("data-{NAME}-{ordinal}");
        claim["metadata"]["name"] = json!(name);
        claim["metadata"]["labels"] = set["selector"]["matchLabels"].clone();
        claim["spec"]["volumeName"] = json!(volume);
        claim["spec"]["storageClassName"] = json!("local");
        claim["status"] =
            json!({"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]});
        self.objects.merge("persistentvolumeclaims", &format!("{namespace}/{name}"), &claim);

        let mut pod = set["template"].clone();
        pod["metadata"]["labels"]["controller-revision-hash"] = json!("r1");
        pod["spec"]["nodeName"] = json!(node);
        pod["status"] = json!({"podIP": Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + number)
            .to_string()});
        self.objects.merge("pods", &format!("{namespace}/{NAME}-{ordinal}"), &pod);
        self.report_pod(cluster, ordinal, Process::Running);
    }

    /// Writes the status of a pod, as its kubelet does.
    pub(crate) fn report_pod(&mut self, cluster: usize, ordinal: u32, process: Process) {
        let (ready, state) = match process {
            Process::Running => ("True", json!({"running": {}})),
            Process::Failed => ("False", json!({"terminated": {"exitCode": 137}})),
        };
        let container = json!({"name": "holdfast", "image": "holdfast", "imageID": "",
            "ready": ready == "True", "restartCount": 0, "state": state});
        let ready =
            json!({"type": "Ready", "status": ready, "lastTransitionTime": "2020-01-01T00:00:00Z"});
        let status = json!({"status": {"conditions": [ready], "containerStatuses": [container]}});
        self.objects.merge("pods", &format!("{}/{NAME}-{ordinal}", namespace(cluster)), &status);
    }
}

/// The state of a pod's process.
#[derive(Clone, Copy)]
pub(crate) enum Process {
    Running,
    Failed,
}
