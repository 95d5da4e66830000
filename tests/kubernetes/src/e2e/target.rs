//! The cluster under test: a RaftCluster with the operator, or a plain StatefulSet with the same
//! members, which shows what Kubernetes alone does.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::run::{Kubectl, must, wait_for};

use crate::cluster::layout::with_port;
use crate::e2e::helm::Helm;
use crate::e2e::plugin::Plugin;

/// Namespace of the cluster.
pub(super) const NAMESPACE: &str = "e2e";
/// Name of the cluster.
pub(super) const NAME: &str = "subject";
/// Name of the CustomResourceDefinition of `RaftCluster`.
const KIND: &str = "raftclusters.raft.holdfast.dev";
/// Members of the largest cluster in the tests.
pub(super) const MEMBERS_MAX: u32 = 5;

/// What manages the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ManagedBy {
    /// The operator, with a RaftCluster.
    Operator,
    /// Kubernetes alone.
    StatefulSet,
}

/// The cluster under test, and the programs that access it.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) managed_by: ManagedBy,
    /// `spec.tls` as one line of YAML. `None` if clients need no certificates.
    pub(super) tls: Option<String>,
    pub(super) kubectl: Kubectl,
    pub(super) plugin: Plugin,
    pub(super) etcdctl: PathBuf,
    pub(super) helm: Helm,
}

impl Target {
    /// Returns the URLs of the first `members` members, with names that the cluster resolves.
    pub(super) fn urls(&self, members: u32) -> Vec<String> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let host = |ordinal| format!("{NAME}-{ordinal}.{NAME}-peers.{NAMESPACE}.svc.cluster.local");
        (0..members).map(|ordinal| format!("{scheme}://{}:2379", host(ordinal))).collect()
    }

    /// Creates the namespace and the cluster.
    pub(super) fn create(&self) -> Result<()> {
        self.make_namespace()?;
        self.kubectl.apply(&match self.managed_by {
            ManagedBy::Operator => self.raft_cluster(),
            ManagedBy::StatefulSet => stateful_set(),
        })
    }

    /// Creates the namespace, which enforces the restricted pod security standard.
    pub(super) fn make_namespace(&self) -> Result<()> {
        self.kubectl.apply(&namespace())
    }

    /// Runs kubectl in the namespace.
    pub(super) fn ask(&self, words: &[&str]) -> Result<String> {
        self.kubectl.must(&[&["-n", NAMESPACE], words].concat())
    }

    /// Changes the RaftCluster.
    pub(super) fn patch(&self, patch: &str) -> Result<()> {
        self.ask(&["patch", "raftcluster", NAME, "--type=merge", "-p", patch]).map(drop)
    }

    /// Returns a field of the RaftCluster's status.
    pub(super) fn status(&self, field: &str) -> Result<String> {
        self.ask(&["get", "raftcluster", NAME, "-o", &format!("jsonpath={{.status.{field}}}")])
    }

    /// Approves a proposal.
    pub(super) fn approve(&self, id: &str) -> Result<()> {
        self.patch(&format!(r#"{{"spec":{{"approve":"{id}"}}}}"#))
    }

    /// Returns the UIDs of the pods by name.
    pub(super) fn pods(&self) -> Result<BTreeMap<String, String>> {
        let format = "jsonpath={range .items[*]}{.metadata.name} {.metadata.uid}{\"\\n\"}{end}";
        let text = self.ask(&["get", "pods", "-o", format])?;
        Ok(text
            .lines()
            .filter_map(|line| line.split_once(' '))
            .filter(|(name, _)| name.starts_with(&format!("{NAME}-")))
            .map(|(name, uid)| (name.to_owned(), uid.to_owned()))
            .collect())
    }

    /// Returns the addresses of the pods that have one, by name.
    pub(super) fn addresses(&self) -> Result<BTreeMap<String, String>> {
        let format = "jsonpath={range .items[*]}{.metadata.name} {.status.podIP}{\"\\n\"}{end}";
        let text = self.ask(&["get", "pods", "-o", format])?;
        let pods = text.lines().filter_map(|line| line.split_once(' '));
        let pods = pods.filter(|(_, address)| !address.is_empty());
        Ok(pods.map(|(pod, address)| (pod.to_owned(), address.to_owned())).collect())
    }

    /// Returns the node of a pod.
    pub(super) fn node_of(&self, pod: &str) -> Result<String> {
        self.ask(&["get", "pod", pod, "-o", "jsonpath={.spec.nodeName}"])
    }

    /// Returns the leader's pod, according to the members.
    pub(super) fn leader(&self) -> Result<String> {
        wait_for("a leader", Duration::from_secs(30), || {
            let mut pods = self.addresses()?.into_iter();
            Ok(pods.find_map(|(pod, address)| self.leads(&address).then_some(pod)))
        })
    }

    /// Runs etcdctl on the member at an address.
    pub(super) fn etcdctl(&self, address: &str, words: &[&str]) -> Result<String> {
        let etcdctl = self.etcdctl.to_str().context("the path of etcdctl is not text")?;
        let endpoint = format!("--endpoints=http://{}", with_port(address, 2379));
        must(&[&[etcdctl, &endpoint], words].concat())
    }

    fn leads(&self, address: &str) -> bool {
        let words = ["--command-timeout=1s", "endpoint", "status", "-w", "json"];
        let Ok(text) = self.etcdctl(address, &words) else {
            return false;
        };
        serde_json::from_str::<Value>(&text).is_ok_and(|answer| {
            let status = &answer[0]["Status"];
            status["leader"] == status["header"]["member_id"] && status["leader"] != Value::Null
        })
    }

    /// Returns a pod that is not the leader.
    pub(super) fn follower(&self) -> Result<String> {
        let leader = self.leader()?;
        let pods = self.pods()?;
        pods.into_keys().find(|pod| *pod != leader).context("there is no follower")
    }

    /// Waits until there are `members` healthy members, and all pods in `gone` are replaced.
    pub(super) fn wait_until_whole(
        &self,
        members: u32,
        gone: &BTreeMap<String, String>,
        limit: Duration,
    ) -> Result<()> {
        wait_for(&format!("{members} healthy members"), limit, || {
            let pods = self.pods()?;
            let is_renewed = pods.values().all(|uid| !gone.values().any(|old| old == uid));
            let is_whole = is_renewed && self.is_whole(members)?;
            Ok(is_whole.then_some(()))
        })
    }

    fn is_whole(&self, members: u32) -> Result<bool> {
        let kind = match self.managed_by {
            ManagedBy::Operator => "raftcluster",
            ManagedBy::StatefulSet => "statefulset",
        };
        let text = self.ask(&["get", kind, NAME, "-o", "json"])?;
        let object: Value = serde_json::from_str(&text).context("kubectl prints JSON")?;
        let status = &object["status"];
        let is_current = status["observedGeneration"] == object["metadata"]["generation"];
        Ok(is_current
            && match self.managed_by {
                ManagedBy::Operator => {
                    let is_ready = |one: &Value| one["type"] == "Ready" && one["status"] == "True";
                    let conditions = status["conditions"].as_array();
                    status["ready"] == format!("{members}/{members}")
                        && conditions.is_some_and(|all| all.iter().any(is_ready))
                }
                ManagedBy::StatefulSet => status["readyReplicas"] == members,
            })
    }

    /// Deletes the cluster and its namespace.
    pub(super) fn remove(&self) -> Result<()> {
        let kind = ["get", "customresourcedefinition", KIND, "--ignore-not-found", "-o", "name"];
        if !self.kubectl.must(&kind)?.is_empty() {
            let words = ["delete", "raftclusters", "--all", "--timeout=60s", "--ignore-not-found"];
            self.ask(&words)?;
        }
        let words = ["delete", "namespace", NAMESPACE, "--timeout=90s", "--ignore-not-found"];
        self.kubectl.must(&words).map(drop)
    }

    /// Returns the manifest of a small cluster. By default clients need no certificates, so that
    /// any client can inspect it.
    fn raft_cluster(&self) -> String {
        let tls = self.tls.as_deref().unwrap_or("{client: {disabled: {}}}");
        format!(
            "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata:
  name: {NAME}
  namespace: {NAMESPACE}
spec:
  replicas: 3
  storage:
    size: 1Gi
  server:
    quotaBytes: 268435456
  resources:
    requests: {{cpu: 20m, memory: 64Mi}}
    limits: {{memory: 512Mi}}
  tls: {tls}
  repair:
    replaceAfterSeconds: 30
  update:
    stabilizationSeconds: 5
"
        )
    }
}

fn namespace() -> String {
    format!(
        "apiVersion: v1
kind: Namespace
metadata:
  name: {NAMESPACE}
  labels:
    pod-security.kubernetes.io/enforce: restricted
"
    )
}

fn stateful_set() -> String {
    let host =
        |ordinal: &str| format!("{NAME}-{ordinal}.{NAME}-peers.{NAMESPACE}.svc.cluster.local");
    let all: Vec<String> = ["0", "1", "2"]
        .iter()
        .map(|ordinal| format!("{NAME}-{ordinal}=http://{}:2380", host(ordinal)))
        .collect();
    include_str!("stateful-set.yaml")
        .replace("NAMESPACE", NAMESPACE)
        .replace("NAME", NAME)
        .replace("ALL-MEMBERS", &all.join(","))
        .replace("VERSION", env!("CARGO_PKG_VERSION"))
}

/// Checks the number of pods.
pub(super) fn ensure_members(pods: &BTreeMap<String, String>, members: usize) -> Result<()> {
    ensure!(pods.len() == members, "expected {members} pods, found {}", pods.len());
    Ok(())
}
