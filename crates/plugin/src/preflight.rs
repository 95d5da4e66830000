//! Checks before a pod is stopped: no data goes with it, and Kubernetes can create the next one.

use anyhow::{Result, bail, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use kube::ResourceExt as _;
use kube::api::PostParams;
use planner::replacement::{self, quota};
use serde_json::json;

use crate::api::{Kubernetes, explain, has_code};
use crate::cluster::Cluster;
use crate::output::note;

/// Fails if only a pod keeps some data, as it does that of a claim which is being deleted.
pub(crate) async fn ensure_lasting(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    pod: &Pod,
) -> Result<()> {
    if let Some(text) = cluster.last_copy().filter(|_| cluster.voters() == Some(1)) {
        bail!("{text}");
    }
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    for name in volumes.filter_map(|it| Some(&it.persistent_volume_claim.as_ref()?.claim_name)) {
        let is_deleting = match kubernetes.api::<PersistentVolumeClaim>().get_opt(name).await {
            Ok(found) => found.is_some_and(|it| it.metadata.deletion_timestamp.is_some()),
            // The rights for version 0.2.0 did not include claims.
            Err(error) if has_code(&error, 403) => cluster.lost_volumes().is_some(),
            Err(error) => return Err(explain(error)),
        };
        ensure!(
            !is_deleting,
            "the volume claim {name} is being deleted, and its data would be lost with the pod \
             {}: see {}",
            pod.name_any(),
            cluster.command("status")
        );
    }
    Ok(())
}

/// Fails if Kubernetes would refuse the pod that replaces this one, or could not start it.
pub(crate) async fn ensure_returning(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    pod: &Pod,
) -> Result<()> {
    let unchecked =
        |error| note(&format!("the new pod is not checked first: {:#}", explain(error)));
    let (uid, set) = match kubernetes.api::<StatefulSet>().get(cluster.name()).await {
        Ok(set) => (set.uid(), json!(set)),
        Err(error) if has_code(&error, 403) => {
            unchecked(error);
            return Ok(());
        }
        Err(error) => return Err(explain(error)),
    };
    for secret in replacement::secrets(&set) {
        match kubernetes.api::<Secret>().get_opt(secret.name).await.map(|it| secret.flaw(it)) {
            Ok(None) => {}
            Ok(Some(flaw)) => bail!("{flaw}"),
            Err(error) => unchecked(error),
        }
    }
    let next = serde_json::from_value(replacement::pod(&set, uid.as_deref(), &pod.name_any()))?;
    let parameters = PostParams { dry_run: true, field_manager: None };
    let Err(error) = kubernetes.api::<Pod>().create(&parameters, &next).await else {
        return Ok(());
    };
    let kube::Error::Api(status) = &error else { return Err(explain(error)) };
    if replacement::lacks_right(status.code, &status.message) {
        unchecked(error);
    } else if status.reason != "AlreadyExists" && !quota::fits_instead(&status.message, &json!(pod))
    {
        bail!("Kubernetes would refuse the new pod: {}", status.message);
    }
    Ok(())
}
