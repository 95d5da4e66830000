//! Tests the requests of an adoption, where a mistake deletes data or changes a foreign object.

use planner::adopt::objects::MARK;
use planner::crd::{RaftCluster, RaftClusterSpec};
use planner::observed::ObservedAdoption;
use planner::step::{FollowStep, Step};
use serde_json::{Value, json};

use super::*;
use crate::apply::recheck::tests::view_of_one;
use crate::fake_api::FakeApi;
use crate::fake_member;
use crate::names::ClusterContext;

const SET: &str = "/apis/apps/v1/namespaces/shop/statefulsets/etcd";

fn metadata(name: &str, cluster: &str) -> Value {
    json!({"name": name, "uid": name, "labels": {MARK: cluster}})
}

/// Returns the objects that a step changes, each with the body of its request.
async fn changes(api: FakeApi, step: Step) -> Vec<(String, Value)> {
    let policy = json!({"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}});
    let objects = json!({
        "cluster": "demo",
        "set": {"metadata": metadata("etcd", "demo"), "spec": policy},
        "pods": [
            {"metadata": {"name": "etcd-0", "ownerReferences": [{"uid": "etcd"}]}},
            {"metadata": {"name": "etcd-1", "ownerReferences": [{"uid": "other"}]}},
        ],
        "services": [{"metadata": metadata("ours", "demo")}, {"metadata": metadata("other", "b")}],
    });
    let objects = serde_json::from_value(objects).unwrap();
    let (member, calls) = fake_member::start(None, |_| Ok(&[])).await;
    let mut view = view_of_one(member);
    view.observed.adoption = Some(Ok(Box::new(ObservedAdoption { objects, evidence: None })));
    let cluster = RaftCluster::new("demo", RaftClusterSpec::default());
    let executor = Executor {
        client: &api.client(),
        cluster: &cluster,
        context: &ClusterContext::demo(),
        view: &view,
    };
    println!("{:?}", executor.execute(&step).await);
    assert_eq!(*calls.lock(), []);
    let name = |request: String| request.rsplit('/').next().unwrap().to_owned();
    api.recorded().into_iter().map(|(request, body)| (name(request), body)).collect()
}

fn names(changes: &[(String, Value)]) -> Vec<&str> {
    changes.iter().map(|(name, _)| &**name).collect()
}

#[tokio::test]
async fn stop_keeps_claims_and_foreign_pods_and_needs_the_mark() {
    let api =
        |cluster| FakeApi::default().with(SET, json!({"metadata": metadata("etcd", cluster)}));
    let stop = || Step::Adoption(AdoptionStep::Stop);
    let made = changes(api("demo"), stop()).await;
    assert_eq!(names(&made), ["etcd", "etcd-0", "etcd"]);
    assert_eq!(made[2].1["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"], "Retain");
    assert_eq!(names(&changes(api("demo").refusing("no"), stop()).await), ["etcd"]);
    assert_eq!(changes(api("other"), stop()).await, []);
}

#[tokio::test]
async fn only_marked_services_are_redirected() {
    let made = changes(FakeApi::default(), Step::Adoption(AdoptionStep::Redirect)).await;
    assert_eq!(names(&made), ["ours"]);
}

#[tokio::test]
async fn copy_is_not_promoted_if_a_service_cannot_be_redirected() {
    let made = changes(FakeApi::default().refusing("no"), Step::Follow(FollowStep::Promote)).await;
    assert_eq!(names(&made), ["ours"]);
}
