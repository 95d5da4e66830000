//! Tests of the Jobs of rehearsals and reverts.

use planner::crd::{BackupStatus, RevertPhase, RevertStatus};
use planner::observed::Child;

use super::*;
use crate::children::{revert, wanted};

/// Returns a cluster with data, whose revert is about to be counted.
fn cluster(spec: &str) -> RaftCluster {
    let mut cluster = RaftCluster::new("demo", serde_yaml::from_str(spec).unwrap());
    let revert = cluster.spec.revert.as_ref().map(|spec| RevertStatus {
        request: revert::request(spec),
        phase: Some(RevertPhase::Counting),
        run: "r1".to_owned(),
        ..RevertStatus::default()
    });
    let cluster_id = Some("c1".to_owned());
    cluster.status = Some(RaftClusterStatus { cluster_id, revert, ..RaftClusterStatus::default() });
    cluster
}

/// Returns the Job of a child.
fn job(cluster: &RaftCluster, child: Child) -> Option<Value> {
    let object = wanted(cluster, &ClusterContext::demo()).remove(&child)?;
    Some(object["spec"].get("jobTemplate").unwrap_or(&object).clone())
}

fn arguments(cluster: &RaftCluster, child: Child) -> Vec<String> {
    let job = job(cluster, child).unwrap();
    serde_json::from_value(job["spec"]["template"]["spec"]["containers"][0]["args"].clone())
        .unwrap()
}

fn has(cluster: &RaftCluster, child: Child, flag: &str) -> bool {
    arguments(cluster, child).iter().any(|argument| argument.starts_with(flag))
}

#[test]
fn rehearsal_reads_the_backups_of_its_cluster_and_is_no_member() {
    let cluster = cluster("backup: {url: 's3://b/eu', auth: {secretRef: {name: keys}}}");
    let job = job(&cluster, Child::Rehearsal).unwrap();
    let template = &job["spec"]["template"];
    let labels = json!({"raft.holdfast.dev/rehearsal": "demo",
        "sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none"});
    assert_eq!(template["metadata"]["labels"], labels);
    assert_eq!(job["metadata"]["labels"]["raft.holdfast.dev/cluster"], "demo", "it is watched");
    let container = &template["spec"]["containers"][0];
    assert_eq!(container["args"][2], "s3://b/eu/shop/demo");
    assert_eq!(container["volumeMounts"][0]["name"], "backup-keys");
    assert_eq!(container["livenessProbe"], Value::Null);
    assert_eq!(template["spec"]["securityContext"]["runAsNonRoot"], true);
}

#[test]
fn rehearsals_can_be_turned_off() {
    let off = cluster("backup: {url: 'pvc://nfs', rehearsal: Never}");
    assert_eq!(job(&off, Child::Rehearsal), None);
}

#[test]
fn jobs_have_the_pod_template_and_a_deadline() {
    let cluster = cluster(
        "{backup: {url: 'pvc://nfs'}, revert: {revision: '7'}, podTemplate: {
          metadata: {labels: {team: shop}, annotations: {cost: a}}, priorityClassName: high,
          affinity: {nodeAffinity: {}, podAntiAffinity:
            {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}}}}",
    );
    for child in [Child::Rehearsal, Child::Revert] {
        let job = job(&cluster, child).unwrap();
        let template = &job["spec"]["template"];
        assert_eq!(job["metadata"]["labels"]["team"], "shop");
        assert_eq!(job["spec"]["activeDeadlineSeconds"], JOB_DEADLINE_SECONDS);
        assert_eq!(template["metadata"]["labels"]["team"], "shop");
        assert_eq!(template["metadata"]["annotations"]["cost"], "a");
        let priority = (child == Child::Revert).then_some("high");
        assert_eq!(template["spec"]["priorityClassName"].as_str(), priority);
        let preferred = json!({"preferredDuringSchedulingIgnoredDuringExecution":
            [{"weight": 100, "podAffinityTerm": {"topologyKey": "zone"}}]});
        let affinity = json!({"nodeAffinity": {}, "podAntiAffinity": preferred});
        assert_eq!(template["spec"]["affinity"], affinity);
    }
}

#[test]
fn jobs_name_the_history_once_the_leader_has_reported_it() {
    let mut cluster = cluster("{backup: {url: 'pvc://nfs'}, revert: {revision: '7'}}");
    for child in [Child::Rehearsal, Child::Revert] {
        assert!(has(&cluster, child, "--cluster-id=c1") && !has(&cluster, child, "--history"));
    }
    let backup = BackupStatus { history: Some("00b1".to_owned()), ..BackupStatus::default() };
    cluster.status.as_mut().unwrap().backup = Some(backup);
    for child in [Child::Rehearsal, Child::Revert] {
        assert!(has(&cluster, child, "--history=00b1") && !has(&cluster, child, "--cluster-id"));
    }
}

#[test]
fn revert_writes_only_the_approved_plan() {
    let mut cluster = cluster("{backup: {url: 'pvc://nfs'}, revert: {revision: '7'}}");
    assert!(has(&cluster, Child::Revert, "--dry-run=true"));
    let status = cluster.status.as_mut().unwrap().revert.as_mut().unwrap();
    status.phase = Some(RevertPhase::Writing);
    (status.id, status.plan) = (Some("revert-1".to_owned()), Some("f1".to_owned()));
    assert_eq!(job(&cluster, Child::Revert), None, "the approval is withdrawn");
    cluster.spec.approve = Some("revert-1".to_owned());
    assert!(has(&cluster, Child::Revert, "--dry-run=false"));
    assert!(has(&cluster, Child::Revert, "--expect=f1"));
    assert_eq!(job(&cluster, Child::Revert).unwrap()["spec"]["backoffLimit"], 0);
    cluster.spec.revert.as_mut().unwrap().accept_loss = true;
    assert_eq!(job(&cluster, Child::Revert), None, "this is another request");
}

#[test]
fn requests_differ_by_fractions_of_a_second() {
    let of =
        |time: &str| revert::request(&serde_json::from_value(json!({ "time": time })).unwrap());
    assert_ne!(of("2026-12-18T03:00:00.1Z"), of("2026-12-18T03:00:00.9Z"));
}

#[test]
fn prefix_to_revert_is_not_expanded_by_kubernetes() {
    let revert = "{revision: '7', prefix: '/$$/$(A)', acceptLoss: true}";
    let cluster = cluster(&format!("{{backup: {{url: 'pvc://nfs'}}, revert: {revert}}}"));
    assert!(has(&cluster, Child::Revert, "--prefix=/$$$$/$$(A)"));
    assert!(has(&cluster, Child::Revert, "--accept-loss"));
}

#[test]
fn revert_has_scratch_space_on_disk() {
    let cluster = cluster("{backup: {url: 's3://b'}, revert: {revision: '7'}}");
    let pod = &job(&cluster, Child::Revert).unwrap()["spec"]["template"]["spec"];
    let last = |list: &Value| list.as_array().unwrap().last().unwrap().clone();
    assert_eq!(last(&pod["volumes"]), json!({"name": "scratch", "emptyDir": {}}));
    assert_eq!(last(&pod["containers"][0]["volumeMounts"])["mountPath"], "/tmp");
}
