//! Tests that the checks use the current state of the API server, and not the observed one.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use planner::crd::{RaftClusterSpec, RaftClusterStatus};
use planner::observed::{
    ClusterId, Health, LeaderReport, MemberId, Observed, ObservedAuth, ObservedCluster,
    ObservedMember, ObservedRecovery,
};
use serde_json::{Value, json};

use super::*;
use crate::fake_api::FakeApi;
use crate::members::Member;
use crate::names::ClusterContext;
use crate::observe::View;

pub(in crate::apply) fn view() -> View {
    let cluster = ObservedCluster {
        name: "demo".to_owned(),
        namespace: "shop".to_owned(),
        uid: Uid("u".to_owned()),
        generation: 2,
        is_deleting: false,
        status: RaftClusterStatus::default(),
    };
    let observed = Observed {
        now: Timestamp::UNIX_EPOCH,
        cluster,
        wanted: BTreeMap::new(),
        wanted_pods: String::new(),
        wanted_claims: String::new(),
        children: BTreeMap::new(),
        budget: None,
        stateful_set: None,
        pods: BTreeMap::new(),
        volumes: BTreeMap::new(),
        certificates: BTreeMap::new(),
        issued: BTreeMap::new(),
        issuer_error: None,
        clients: BTreeMap::new(),
        platform: Default::default(),
        auth: ObservedAuth::default(),
        follow: None,
        adoption: None,
        backup: None,
        rehearsal: Default::default(),
        revert: Default::default(),
        problems: BTreeMap::new(),
        failures: Vec::new(),
        is_plain: None,
        recover: ObservedRecovery::default(),
        leader_report: None,
    };
    View {
        observed,
        wanted: BTreeMap::new(),
        templates: Default::default(),
        outdated_metadata: Vec::new(),
        members: BTreeMap::new(),
        answers: None,
        unfenced: Vec::new(),
    }
}

/// Returns the view of a cluster that consists of one member.
pub(in crate::apply) fn view_of_one(member: Member) -> View {
    let health = Health::Serving { lag_entries: 0, version: "0.1.0".to_owned() };
    let observed =
        ObservedMember { ordinal: Some(Ordinal(0)), has_started: true, is_learner: false, health };
    let mut view = view();
    view.members.insert(Ordinal(0), member);
    view.observed.leader_report = Some(LeaderReport {
        cluster_id: ClusterId(1),
        leader: MemberId(1),
        term: 1,
        members: BTreeMap::from([(MemberId(1), observed)]),
        alarm: None,
    });
    view
}

/// Returns the result of a check against an API server with these objects.
async fn check(api: FakeApi, what: impl AsyncFnOnce(&Executor<'_>) -> Result<()>) -> String {
    let mut cluster = RaftCluster::new("demo", RaftClusterSpec::default());
    cluster.metadata.uid = Some("u".to_owned());
    cluster.metadata.generation = Some(2);
    let context = ClusterContext::demo();
    let (client, view) = (api.client(), view());
    let executor = Executor { client: &client, cluster: &cluster, context: &context, view: &view };
    match what(&executor).await {
        Ok(()) => "continues".to_owned(),
        Err(error) => {
            assert!(error.downcast_ref::<StaleObservation>().is_some(), "{error:#}");
            error.to_string()
        }
    }
}

#[tokio::test]
async fn nothing_is_removed_for_a_specification_that_was_replaced() {
    let path = "/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftclusters/demo";
    let with = |metadata: Value| {
        let object = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
            "metadata": metadata});
        check(FakeApi::default().with(path, object), async |executor| {
            executor.ensure_current().await
        })
    };
    let changed = "the RaftCluster was changed meanwhile";
    assert_eq!(with(json!({"name": "demo", "uid": "u", "generation": 2})).await, "continues");
    assert_eq!(with(json!({"name": "demo", "uid": "u", "generation": 3})).await, changed);
    assert_eq!(with(json!({"name": "demo", "uid": "v", "generation": 2})).await, changed);
    let goes = json!({"name": "demo", "uid": "u", "generation": 2,
        "deletionTimestamp": "2026-01-01T00:00:00Z"});
    assert_eq!(with(goes).await, changed);
}

#[tokio::test]
async fn data_is_lost_only_if_its_claim_or_its_node_is_gone_now() {
    let claim = |label: Value| {
        json!({"metadata": {"name": "data-demo-1", "namespace": "shop", "uid": "c",
            "labels": label}, "spec": {"volumeName": "pv-1"}})
    };
    let volume = |key: &str| {
        let asked = json!({"key": key, "operator": "In", "values": ["node-1"]});
        json!({"metadata": {"name": "pv-1"}, "spec": {"nodeAffinity": {"required":
            {"nodeSelectorTerms": [{"matchExpressions": [asked]}]}}}})
    };
    let none = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadataList",
        "metadata": {}, "items": []});
    let api = || FakeApi::default().with("/api/v1/nodes", none.clone());
    let with = |api| check(api, async |executor| executor.ensure_lost(Ordinal(1)).await);
    let claims = "/api/v1/namespaces/shop/persistentvolumeclaims/data-demo-1";
    let volumes = "/api/v1/persistentvolumes/pv-1";

    assert_eq!(with(api()).await, "continues", "there is no claim");
    let zone = api().with(claims, claim(json!({}))).with(volumes, volume("zone"));
    assert_eq!(with(zone).await, "the volume was found meanwhile");
    let local = api().with(claims, claim(json!({})));
    let local = local.with(volumes, volume("kubernetes.io/hostname"));
    assert_eq!(with(local.clone()).await, "continues", "its node is gone");
    let node = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
        "metadata": {"name": "node-1"}});
    let back = local.with("/api/v1/nodes/node-1", node);
    assert_eq!(with(back).await, "the node of the volume came back meanwhile");
}
