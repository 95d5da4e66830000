//! Reads and writes the objects of an adoption.

use anyhow::{Context as _, Result};
use futures_util::future::try_join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Endpoints, Pod, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Resource;
use kube::api::{DeleteParams, Patch, PatchParams};
use serde_json::{Value, json};

use crate::adoption::{Record, Routes, SERVICE_NAME, has_pod, name_of};
use crate::api::{self, Kubernetes, MANAGER, explain, has_code, valid_name};

/// A kind of object.
pub(super) trait Kind: Resource<DynamicType = ()> {}

impl<K: Resource<DynamicType = ()>> Kind for K {}

pub(super) async fn find<K: Kind>(kubernetes: &Kubernetes, name: &str) -> Result<Option<Value>> {
    let found = kubernetes.untyped::<K>().get_opt(valid_name(name)?).await.map_err(explain)?;
    Ok(found.map(|object| json!(object)))
}

pub(super) async fn list<K: Kind>(kubernetes: &Kubernetes, labels: &str) -> Result<Vec<Value>> {
    let found = api::list(&kubernetes.untyped::<K>(), labels).await.map_err(explain)?;
    Ok(found.iter().map(|object| json!(object)).collect())
}

pub(super) async fn merge<K: Kind>(
    kubernetes: &Kubernetes,
    name: &str,
    patch: &Value,
) -> Result<()> {
    let parameters = PatchParams { field_manager: Some(MANAGER.to_owned()), ..Default::default() };
    let patched = kubernetes.untyped::<K>().patch(name, &parameters, &Patch::Merge(patch)).await;
    patched.map(drop).map_err(explain)
}

/// Deletes an object if it exists. A pod gets one second: etcd would wait for its watchers.
pub(super) async fn delete<K: Kind>(kubernetes: &Kubernetes, name: &str) -> Result<()> {
    match kubernetes.untyped::<K>().delete(name, &DeleteParams::default().grace_period(1)).await {
        Err(error) if !has_code(&error, 404) => Err(explain(error)),
        _ => Ok(()),
    }
}

pub(super) async fn delete_pods(kubernetes: &Kubernetes, pods: &[Value]) -> Result<()> {
    try_join_all(pods.iter().map(|pod| delete::<Pod>(kubernetes, name_of(pod)))).await.map(drop)
}

/// Reads the objects that the record of a cluster names.
pub(crate) async fn routes(
    kubernetes: &Kubernetes,
    cluster: &str,
    record: &Record,
) -> Result<Routes> {
    let names = &record.names;
    let all: Vec<&str> = names.services.iter().chain([&names.headless]).map(|it| &**it).collect();
    let of_services = format!("{SERVICE_NAME} in ({})", all.join(","));
    let (own, set, mut pods, services, headless, slices) = tokio::try_join!(
        find::<Service>(kubernetes, cluster),
        find::<StatefulSet>(kubernetes, &record.source),
        list::<Pod>(kubernetes, &record.selector),
        try_join_all(names.services.iter().map(|name| find::<Service>(kubernetes, name))),
        find::<Service>(kubernetes, &names.headless),
        list::<EndpointSlice>(kubernetes, &of_services),
    )?;
    pods.retain(|pod| has_pod(&record.source, pod));
    let (record, cluster) = (record.clone(), cluster.to_owned());
    let services = services.into_iter().flatten().collect();
    Ok(Routes { record, cluster, own, set, pods, services, headless, slices })
}

pub(super) async fn redirect(kubernetes: &Kubernetes, routes: &Routes) -> Result<()> {
    for service in routes.services.iter().filter(|it| !routes.route(it).is_redirected) {
        merge::<Service>(kubernetes, name_of(service), &routes.redirect(service)).await?;
    }
    Ok(())
}

/// Fails if a policy would refuse a redirection that is still to come.
pub(super) async fn try_redirect(kubernetes: &Kubernetes, routes: &Routes) -> Result<()> {
    let (api, parameters) = (kubernetes.untyped::<Service>(), PatchParams::default().dry_run());
    for service in routes.services.iter().filter(|it| !routes.route(it).is_redirected) {
        let patch = Patch::Merge(routes.redirect(service));
        api.patch(name_of(service), &parameters, &patch).await.map_err(explain)?;
    }
    Ok(())
}

pub(super) async fn restore(kubernetes: &Kubernetes, routes: &Routes) -> Result<()> {
    for service in routes.services.iter().filter(|it| routes.route(it).is_redirected) {
        merge::<Service>(kubernetes, name_of(service), &Routes::restore(service)?).await?;
    }
    Ok(())
}

pub(super) async fn stop(kubernetes: &Kubernetes, routes: &Routes) -> Result<()> {
    // The pods come first, so that the kubelet never begins with their own, long grace period.
    let deleted = delete_pods(kubernetes, &routes.pods).await;
    if let Some(set) = &routes.set {
        let mut patch =
            json!({"metadata": {"uid": set["metadata"]["uid"]}, "spec": {"replicas": 0}});
        // An upgrade of its chart may have brought back what the inspection has refused.
        let policy = "persistentVolumeClaimRetentionPolicy";
        if set["spec"][policy]["whenScaled"] == "Delete" {
            patch["spec"][policy]["whenScaled"] = json!("Retain");
        }
        merge::<StatefulSet>(kubernetes, name_of(set), &patch).await?;
    }
    deleted
}

pub(super) async fn keep_names(kubernetes: &Kubernetes, routes: &Routes) -> Result<()> {
    let Some(headless) = &routes.headless else { return Ok(()) };
    let (name, uid) = (name_of(headless), &headless["metadata"]["uid"]);
    let missing = || format!("the Service {} has no address", routes.cluster);
    let mut slice = routes.slice().with_context(missing)?;
    slice["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "v1", "kind": "Service", "name": name, "uid": uid}]);
    let (api, parameters) = (kubernetes.untyped::<EndpointSlice>(), PatchParams::apply(MANAGER));
    api.patch(name_of(&slice), &parameters.force(), &Patch::Apply(&slice))
        .await
        .map_err(explain)?;
    merge::<Service>(kubernetes, name, &routes.redirect(headless)).await?;
    // Kubernetes would mirror the old addresses from here into a new slice.
    delete::<Endpoints>(kubernetes, name).await?;
    for stale in routes.stale_slices() {
        delete::<EndpointSlice>(kubernetes, stale).await?;
    }
    Ok(())
}
