//! Evicts the pod of a member that serves, so that the PodDisruptionBudget has the last word.

use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;
use kube::api::PostParams;
use planner::observed::{Ordinal, Uid};
use serde_json::{Value, json};

use super::Executor;
use crate::members::TooEarly;

/// Time after which an eviction is decided again. The client repeats a refused one for minutes.
const EVICTION_LIMIT: Duration = Duration::from_secs(12);

impl Executor<'_> {
    pub(super) async fn evict(&self, ordinal: Ordinal, uid: &Uid) -> Result<()> {
        self.ensure_current().await?;
        let name = ordinal.pod_name(&self.site.name);
        // The library's own request for an eviction loses the precondition.
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction",
            "metadata": {"name": name}, "deleteOptions": {"preconditions": {"uid": uid.0}}});
        let pods = self.api::<Pod>();
        let parameters = PostParams::default();
        let request =
            pods.create_subresource::<_, Value>("eviction", &name, &parameters, &eviction);
        let refusal = || TooEarly("waiting until the PodDisruptionBudget allows it".to_owned());
        let status =
            match tokio::time::timeout(EVICTION_LIMIT, request).await.map_err(|_| refusal())? {
                Ok(_) => return Ok(()),
                Err(kube::Error::Api(status)) => status,
                Err(error) => return Err(error.into()),
            };
        // The API server has no code of its own for a pod that two budgets select.
        let is_impossible =
            status.code == 403 || status.message.contains("more than one PodDisruptionBudget");
        match status.code {
            404 => Ok(()),
            429 => Err(refusal().into()),
            _ if is_impossible => {
                tracing::warn!(error = status.message, "eviction not possible: deleting the pod");
                self.delete::<Pod>(&name, uid).await
            }
            _ => Err(kube::Error::Api(status).into()),
        }
    }
}
