//! The end-to-end tests ("behaviours"). Each ends when all members are healthy again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xtask::run::wait_for;

use crate::cluster::Cluster;
use crate::e2e::accidents;
use crate::e2e::adopted;
use crate::e2e::backups;
use crate::e2e::certificates;
use crate::e2e::certified::TestRun;
use crate::e2e::divergence;
use crate::e2e::helm;
use crate::e2e::installed;
use crate::e2e::losses;
use crate::e2e::manual;
use crate::e2e::platform;
use crate::e2e::plugin;
use crate::e2e::probe_client::Seen;
use crate::e2e::restores;
use crate::e2e::target::{NAME, NAMESPACE, Target, ensure_members};
use crate::e2e::troubles;
use crate::e2e::undone;
use crate::e2e::upgraded;
use crate::e2e::volumes;

/// Time limit until all members are healthy again.
pub(super) const LIMIT: Duration = Duration::from_secs(120);
/// Time limit for a change of all pods.
pub(super) const ROLL_LIMIT: Duration = Duration::from_secs(300);
/// How long an operator holds the Lease before it is killed. Its start may take longer.
const KILL_AFTER: Duration = Duration::from_secs(1);
/// How long a node is away, so that Kubernetes notices it.
const NOTICE: Duration = Duration::from_secs(16);

/// An end-to-end test.
#[derive(Debug)]
pub(super) struct Behaviour {
    pub(super) name: &'static str,
    pub(super) what: &'static str,
    pub(super) cost: Cost,
    pub(super) stage: Stage,
}

/// Duration of a behaviour, which decides when it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cost {
    /// Also runs with `--quick`.
    Seconds,
    /// Runs with `--quick` only if the sample selects it.
    Minutes,
    /// Compiles earlier releases, and never runs with `--quick`.
    Builds,
}

/// A behaviour on an existing cluster.
pub(super) type Happens = fn(&Target, &Cluster) -> Result<()>;

/// Cluster that a behaviour needs.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stage {
    /// The shared cluster, with or without the operator.
    Common(Happens),
    /// The shared cluster, with the operator.
    Operated(Happens),
    /// Its own cluster, managed by the operator, with a client.
    Own(fn(&TestRun<'_>) -> Result<Seen>),
}

/// All behaviours, in the order in which they run.
pub(super) const BEHAVIOURS: &[Behaviour] = &[
    of(
        "follower-deleted",
        "the pod of a follower is deleted",
        Cost::Seconds,
        Stage::Common(follower_deleted),
    ),
    of(
        "leader-deleted",
        "the pod of the leader is deleted",
        Cost::Seconds,
        Stage::Common(leader_deleted),
    ),
    of(
        "steered",
        "kubectl raft shows the cluster, calls it, moves its leader and restarts a member",
        Cost::Seconds,
        Stage::Operated(plugin::steered),
    ),
    of("rolled", "all pods change, one after the other", Cost::Seconds, Stage::Operated(rolled)),
    of(
        "mistyped",
        "changes that Kubernetes would refuse cost no pod",
        Cost::Seconds,
        Stage::Operated(troubles::mistyped),
    ),
    of(
        "bad-image",
        "the version changes to one without an image, and the operator takes that back",
        Cost::Minutes,
        Stage::Operated(accidents::bad_image),
    ),
    of(
        "scaled",
        "the cluster is scaled from three members to five and back",
        Cost::Seconds,
        Stage::Operated(scaled),
    ),
    of(
        "operator-killed",
        "the same, while the operator is killed repeatedly",
        Cost::Minutes,
        Stage::Operated(killed),
    ),
    of(
        "node-cut",
        "the leader's node loses its network for a while",
        Cost::Seconds,
        Stage::Common(node_cut),
    ),
    of("node-lost", "a node fails and starts again", Cost::Minutes, Stage::Common(node_lost)),
    of(
        "disk-lost",
        "a node fails and its volumes are lost",
        Cost::Minutes,
        Stage::Operated(disk_lost),
    ),
    of(
        "quorum-lost",
        "two of three nodes fail and start again",
        Cost::Minutes,
        Stage::Common(quorum_lost),
    ),
    of("all-deleted", "all pods are deleted at once", Cost::Seconds, Stage::Common(all_deleted)),
    of(
        "meddled",
        "objects of the operator are changed and deleted",
        Cost::Seconds,
        Stage::Operated(meddled),
    ),
    of(
        "claims-deleted",
        "all volume claims are deleted",
        Cost::Minutes,
        Stage::Operated(claims_deleted),
    ),
    of(
        "reinstalled",
        "the operator is uninstalled and installed again with Helm",
        Cost::Seconds,
        Stage::Operated(reinstalled),
    ),
    of(
        "hibernated",
        "the cluster is scaled to zero and back",
        Cost::Minutes,
        Stage::Operated(hibernated),
    ),
    of(
        "recreated",
        "the cluster is deleted and created again on its old volumes",
        Cost::Minutes,
        Stage::Operated(recreated),
    ),
    of(
        "authenticated",
        "the operator turns authentication on and off",
        Cost::Seconds,
        Stage::Operated(authenticated),
    ),
    of(
        "volumes-moved",
        "the members move to volumes of another StorageClass",
        Cost::Minutes,
        Stage::Operated(volumes::moved),
    ),
    // New volumes have the new size, and no local one is so large, so this comes last.
    of(
        "volumes-grown",
        "the volumes grow one after the other",
        Cost::Seconds,
        Stage::Operated(volumes::grown),
    ),
    of(
        "restored",
        "the cluster is backed up, copied from a backup, restored on trial, and reverted",
        Cost::Seconds,
        Stage::Operated(backups::restored),
    ),
    of("everything-gone", "the namespace is deleted", Cost::Minutes, Stage::Own(manual::gone)),
    of("incidents", "keys and a majority are lost", Cost::Minutes, Stage::Own(manual::incidents)),
    of("helm-rollback", "it fails after an adoption", Cost::Minutes, Stage::Own(manual::rollback)),
    of("users-page", "the manual's RaftUser is rotated", Cost::Minutes, Stage::Own(manual::users)),
    of(
        "not-restored",
        "a cluster comes back over kept volumes, and empty beside its backups",
        Cost::Minutes,
        Stage::Own(restores::not_restored),
    ),
    of("named-backups", "backup.url changes", Cost::Minutes, Stage::Own(restores::named::kept)),
    of(
        "jobs-refused",
        "a quota refuses the pods of a rehearsal and of a revert",
        Cost::Minutes,
        Stage::Own(restores::jobs_refused),
    ),
    of(
        "recovery-reverted",
        "the only member is recovered, and reverted to a time before that",
        Cost::Minutes,
        Stage::Own(restores::recovery_reverted),
    ),
    of(
        "plugin-recovers",
        "kubectl raft runs a cluster with TLS and users, through a lost majority and a restore",
        Cost::Minutes,
        Stage::Own(plugin::recovers),
    ),
    of(
        "troubled",
        "a cluster with a damaged log, a full disk or a deleted claim is changed",
        Cost::Minutes,
        Stage::Own(troubles::troubled),
    ),
    of("rebound", "retained volumes mount late", Cost::Minutes, Stage::Own(accidents::rebound)),
    of("token-lost", "token and a disk are lost", Cost::Minutes, Stage::Own(accidents::token)),
    of("standby", "a standby has the last copy", Cost::Minutes, Stage::Own(accidents::standby)),
    of(
        "member-differs",
        "a member returns with other data, stops serving, and is replaced",
        Cost::Minutes,
        Stage::Own(divergence::replaced),
    ),
    of(
        "majority-lost",
        "two of three nodes fail, one for good; the other returns during the recovery",
        Cost::Minutes,
        Stage::Own(losses::majority),
    ),
    of(
        "all-lost",
        "all nodes fail and lose their volumes; the backups are restored",
        Cost::Minutes,
        Stage::Own(losses::all),
    ),
    of(
        "certificates-renewed",
        "the operator renews certificates that expire or are deleted",
        Cost::Minutes,
        Stage::Own(certificates::renewed),
    ),
    of(
        "authorities-turned",
        "the operator replaces old certificate authorities",
        Cost::Minutes,
        Stage::Own(certificates::turned),
    ),
    of(
        "secret-replaced",
        "certificates in the user's own Secret are replaced",
        Cost::Minutes,
        Stage::Own(certificates::replaced),
    ),
    of(
        "demanded",
        "policies demand labels and a user ID, and clients want certificates of their own",
        Cost::Seconds,
        Stage::Own(platform::demanded),
    ),
    of("adopted", "an etcd is adopted under load", Cost::Minutes, Stage::Own(adopted::plain)),
    of("adopted-users", "the same with users", Cost::Minutes, Stage::Own(adopted::with_users)),
    of("adopted-tls", "the same with TLS", Cost::Minutes, Stage::Own(adopted::with_tls)),
    of(
        "etcd-returns",
        "an adoption outlasts its chart",
        Cost::Minutes,
        Stage::Own(adopted::returned),
    ),
    of(
        "way-back",
        "an adopted cluster returns to etcd under load",
        Cost::Minutes,
        Stage::Own(adopted::way_back),
    ),
    of("not-adopted", "an adoption is cancelled", Cost::Minutes, Stage::Own(adopted::cancelled)),
    of(
        "undone",
        "a deleted namespace returns, and runs",
        Cost::Minutes,
        Stage::Own(undone::undone),
    ),
    of(
        "upgraded",
        "chart and images of b0c9229 are upgraded and rolled back, then their cluster is upgraded",
        Cost::Builds,
        Stage::Own(upgraded::upgraded),
    ),
    of(
        "chart-upgraded",
        "the last release's operator is upgraded, and a RaftUser works without a restart",
        Cost::Builds,
        Stage::Own(upgraded::chart_upgraded),
    ),
    of(
        "from-git",
        "RaftUsers are rotated, deleted and restored; clusters begin with outside sources",
        Cost::Minutes,
        Stage::Own(super::from_git::from_git),
    ),
    // It takes the images from the nodes, so this comes last.
    of(
        "installed",
        "the README's commands install everything from a registry with TLS and a password",
        Cost::Seconds,
        Stage::Own(installed::installed),
    ),
];

const fn of(name: &'static str, what: &'static str, cost: Cost, stage: Stage) -> Behaviour {
    Behaviour { name, what, cost, stage }
}

impl Behaviour {
    /// Returns whether the cluster recovers only with the operator.
    pub(super) fn needs_operator(&self) -> bool {
        match self.stage {
            Stage::Common(_) => false,
            Stage::Operated(_) | Stage::Own(_) => true,
        }
    }
}

fn whole(target: &Target) -> Result<()> {
    target.wait_until_whole(3, &BTreeMap::new(), LIMIT)
}

fn follower_deleted(target: &Target, _: &Cluster) -> Result<()> {
    let pod = target.follower()?;
    deleted(target, &[pod])
}

fn leader_deleted(target: &Target, _: &Cluster) -> Result<()> {
    let pod = target.leader()?;
    deleted(target, &[pod])
}

fn all_deleted(target: &Target, _: &Cluster) -> Result<()> {
    let pods: Vec<String> = target.pods()?.into_keys().collect();
    deleted(target, &pods)
}

fn deleted(target: &Target, pods: &[String]) -> Result<()> {
    let mut before = target.pods()?;
    ensure_members(&before, 3)?;
    before.retain(|name, _| pods.contains(name));
    let mut words = vec!["delete", "pod", "--wait=false"];
    words.extend(pods.iter().map(String::as_str));
    target.ask(&words)?;
    target.wait_until_whole(3, &before, LIMIT)
}

fn rolled(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    target.patch(r#"{"spec":{"resources":{"requests":{"memory":"72Mi"}}}}"#)?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)
}

fn scaled(target: &Target, _: &Cluster) -> Result<()> {
    scale(target, 5)?;
    target.wait_until_whole(5, &BTreeMap::new(), ROLL_LIMIT)?;
    scale(target, 3)?;
    target.wait_until_whole(3, &BTreeMap::new(), ROLL_LIMIT)
}

fn scale(target: &Target, members: u32) -> Result<()> {
    let members = format!("--replicas={members}");
    target.ask(&["scale", "raftcluster", NAME, &members]).map(drop)
}

fn killed(target: &Target, _: &Cluster) -> Result<()> {
    let is_over = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        let killer = scope.spawn(|| {
            let mut kills = 0;
            while !is_over.load(std::sync::atomic::Ordering::Relaxed) {
                if active_operator_node(target).is_some() {
                    std::thread::sleep(KILL_AFTER);
                    kills += u32::from(kill_operator(target).is_ok());
                }
                std::thread::sleep(Duration::from_millis(200));
            }
            kills
        });
        let result = scale(target, 5)
            .and_then(|()| target.wait_until_whole(5, &BTreeMap::new(), ROLL_LIMIT))
            .and_then(|()| target.patch(r#"{"spec":{"resources":{"requests":{"cpu":"25m"}}}}"#))
            .and_then(|()| target.wait_until_whole(5, &BTreeMap::new(), ROLL_LIMIT))
            .and_then(|()| scale(target, 3))
            .and_then(|()| target.wait_until_whole(3, &BTreeMap::new(), ROLL_LIMIT));
        is_over.store(true, std::sync::atomic::Ordering::Relaxed);
        let kills = killer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        result.with_context(|| format!("after {kills} kills of the operator"))?;
        ensure!(kills >= 3, "the operator was killed only {kills} times during three changes");
        Ok(())
    })
}

/// Kills all pods of the operator.
fn kill_operator(target: &Target) -> Result<()> {
    let delete = ["delete", "pods", "--all", "--grace-period=0", "--force", "--wait=false"];
    target.kubectl.must(&[&["-n", helm::NAMESPACE], &delete[..]].concat()).map(drop)
}

fn node_cut(target: &Target, cluster: &Cluster) -> Result<()> {
    let node = target.node_of(&target.leader()?)?;
    cluster.cut(&node)?;
    std::thread::sleep(NOTICE);
    cluster.mend(&node)?;
    recovered(target)
}

fn node_lost(target: &Target, cluster: &Cluster) -> Result<()> {
    let node = target.node_of(&target.leader()?)?;
    cluster.lose(&node, false)?;
    std::thread::sleep(NOTICE);
    cluster.bring_back(&node)?;
    recovered(target)
}

fn disk_lost(target: &Target, cluster: &Cluster) -> Result<()> {
    let before = target.pods()?;
    let (pod, node) = alone_on_its_node(target, &before)?;
    let uid = before.get(&pod).context("the pod is in the list")?.clone();
    cluster.lose(&node, true)?;
    // Kubernetes removes a pod of a lost node only when the node object is deleted.
    target.kubectl.must(&["delete", "node", &node])?;
    let gone = BTreeMap::from([(pod, uid)]);
    let result = target.wait_until_whole(3, &gone, ROLL_LIMIT);
    cluster.bring_back(&node)?;
    result
}

/// Returns a pod that is alone on its node, and the node, so that the other members keep a quorum
/// without it. Prefers followers.
fn alone_on_its_node(target: &Target, pods: &BTreeMap<String, String>) -> Result<(String, String)> {
    let mut on: BTreeMap<String, Vec<&String>> = BTreeMap::new();
    for pod in pods.keys() {
        on.entry(target.node_of(pod)?).or_default().push(pod);
    }
    let leader = target.leader()?;
    let alone = on.into_iter().filter_map(|(node, pods)| match *pods {
        [pod] => Some((pod.clone(), node)),
        _ => None,
    });
    let found = alone.min_by_key(|(pod, _)| *pod == leader);
    found.context("no pod is alone on its node, so no node can fail without losing the quorum")
}

fn quorum_lost(target: &Target, cluster: &Cluster) -> Result<()> {
    let operator = active_operator_node(target);
    let nodes = target.pods()?.into_keys().map(|pod| target.node_of(&pod));
    let mut nodes = nodes.collect::<Result<Vec<String>>>()?;
    nodes.sort_by_key(|node| Some(node) == operator.as_ref());
    // Both pods may be on one node, which is also a valid test.
    let nodes: BTreeSet<String> = nodes.into_iter().take(2).collect();
    nodes.iter().try_for_each(|node| cluster.lose(node, false))?;
    std::thread::sleep(NOTICE);
    if operator.is_some_and(|node| !nodes.contains(&node)) {
        wait_for("the status to name the failed nodes", LIMIT, || {
            let text = target.status(r#"conditions[?(@.type=="Ready")]"#)?;
            ensure!(text.contains("QuorumLost"), "the quorum is lost, but the status is {text}");
            Ok(text.contains("does not answer Kubernetes").then_some(()))
        })?;
    }
    nodes.iter().try_for_each(|node| cluster.bring_back(node))?;
    recovered(target)
}

/// Returns the node of the operator that holds the Lease, if there is an operator.
fn active_operator_node(target: &Target) -> Option<String> {
    let field = |object: &str, path: &str| {
        let format = format!("jsonpath={{.spec.{path}}}");
        target.kubectl.must(&["-n", helm::NAMESPACE, "get", object, "-o", &format]).ok()
    };
    field(&format!("pod/{}", field("lease/holdfast-operator", "holderIdentity")?), "nodeName")
}

/// Waits until all nodes are ready, and then until all members are healthy.
fn recovered(target: &Target) -> Result<()> {
    target.kubectl.must(&["wait", "--for=condition=Ready", "nodes", "--all", "--timeout=60s"])?;
    whole(target)?;
    target.leader().map(drop)
}

/// The operator restores all objects without restarting a member.
fn meddled(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    let set = format!("statefulset/{NAME}");
    let container = "jsonpath={.spec.template.spec.containers[0].image}";
    let image = target.ask(&["get", &set, "-o", container])?;
    target.ask(&["set", "image", &set, "holdfast=example.com/other:1"])?;
    wait_for("the operator to restore the image", LIMIT, || {
        Ok((target.ask(&["get", &set, "-o", container])? == image).then_some(()))
    })?;
    let selector = r#"{"spec":{"selector":{"raft.holdfast.dev/cluster":"other"}}}"#;
    target.ask(&["patch", "service", NAME, "--type=merge", "-p", selector])?;
    wait_for("the service to select members again", LIMIT, || {
        let selected = target.ask(&["get", "service", NAME, "-o", "jsonpath={.spec.selector}"])?;
        Ok((!selected.contains("other")).then_some(()))
    })?;
    // The pods stay, and the new StatefulSet adopts them.
    target.ask(&["delete", &set, "--cascade=orphan"])?;
    let kinds = "service,serviceaccount,poddisruptionbudget";
    target.ask(&["delete", kinds, NAME])?;
    wait_for("the operator to create all objects again", LIMIT, || {
        let words = ["get", &format!("{kinds},statefulset"), NAME, "--ignore-not-found"];
        Ok((target.ask(&[&words[..], &["-o", "name"]].concat())?.lines().count() == 4)
            .then_some(()))
    })?;
    whole(target)?;
    ensure!(target.pods()? == before, "members were restarted although their pods did not change");
    Ok(())
}

/// The operator replaces the members one after the other.
fn claims_deleted(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    let label = format!("raft.holdfast.dev/cluster={NAME}");
    target.ask(&["delete", "persistentvolumeclaims", "-l", &label, "--wait=false"])?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)
}

/// The cluster keeps running without the operator. After the new installation, the chart's own test
/// runs.
fn reinstalled(target: &Target, _: &Cluster) -> Result<()> {
    let before = target.pods()?;
    target.helm.uninstall()?;
    deleted_alone(target)?;
    target.helm.install()?;
    whole(target)?;
    target.helm.test()?;
    // The operator also manages clusters that existed before it was installed.
    target.patch(r#"{"spec":{"update":{"stabilizationSeconds":4}}}"#)?;
    whole(target)?;
    let kept = target.pods()?.into_values().filter(|uid| before.values().any(|old| old == uid));
    ensure!(kept.count() == 2, "the operator restarted members after its installation");
    Ok(())
}

/// Deletes the leader's pod while the operator is not there. Kubernetes alone replaces it.
fn deleted_alone(target: &Target) -> Result<()> {
    let leader = target.leader()?;
    target.ask(&["delete", "pod", &leader, "--timeout=60s"])?;
    target.leader().map(drop)
}

fn hibernated(target: &Target, _: &Cluster) -> Result<()> {
    target.plugin.must(&["sleep", NAME])?;
    ensure_members(&target.pods()?, 0)?;
    target.plugin.must(&["wake", NAME])?;
    whole(target)
}

fn recreated(target: &Target, _: &Cluster) -> Result<()> {
    target.ask(&["delete", "raftcluster", NAME, "--timeout=60s"])?;
    wait_for("all pods to be gone", LIMIT, || Ok(target.pods()?.is_empty().then_some(())))?;
    target.create().with_context(|| format!("cannot create the cluster again in {NAMESPACE}"))?;
    whole(target)
}

/// All pods restart to get the operator's token. While authentication is on, the members refuse
/// clients without a user, and so the probe client.
fn authenticated(target: &Target, _: &Cluster) -> Result<()> {
    const KEY: &str = "authenticated";
    let before = target.pods()?;
    target.ask(&["create", "secret", "generic", "root", "--from-literal=password=secret"])?;
    target.patch(r#"{"spec":{"auth":{"rootPasswordSecretRef":{"name":"root"}}}}"#)?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    let members = target.addresses()?;
    for (pod, address) in &members {
        let refused = target.etcdctl(address, &["put", KEY, "by nobody"]);
        ensure!(refused.is_err(), "{pod} takes a write from a client without a user");
        target.etcdctl(address, &["--user=root:secret", "put", KEY, "by root"])?;
    }
    target.plugin.expect(NAME, KEY, "by root")?;
    target.patch(r#"{"spec":{"auth":{"enabled":false}}}"#)?;
    whole(target)?;
    for address in members.values() {
        let found = target.etcdctl(address, &["get", KEY, "--print-value-only"])?;
        ensure!(found.trim() == "by root", "{KEY} is {found:?}");
    }
    Ok(())
}
