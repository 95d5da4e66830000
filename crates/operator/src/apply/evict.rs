//! Evicts the pod of a member that serves, so that the PodDisruptionBudget has the last word.

use std::time::Duration;

use anyhow::{Result, anyhow};
use k8s_openapi::api::core::v1::Pod;
use kube::api::PostParams;
use planner::observed::{Ordinal, Uid};
use serde_json::{Value, json};

use super::Executor;

/// Time after which an eviction is decided again. The client repeats a refused one for minutes.
const EVICTION_LIMIT: Duration = Duration::from_secs(12);

impl Executor<'_> {
    pub(super) async fn evict(&self, ordinal: Ordinal, uid: &Uid) -> Result<()> {
        self.ensure_current().await?;
        let name = ordinal.pod_name(&self.context.name);
        // The library's own request for an eviction loses the precondition.
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction",
            "metadata": {"name": name}, "deleteOptions": {"preconditions": {"uid": uid.0}}});
        let pods = self.api::<Pod>();
        let parameters = PostParams::default();
        let request =
            pods.create_subresource::<_, Value>("eviction", &name, &parameters, &eviction);
        let refusal = || anyhow!("the PodDisruptionBudget does not allow it now");
        let status =
            match tokio::time::timeout(EVICTION_LIMIT, request).await.map_err(|_| refusal())? {
                Ok(_) => return Ok(()),
                Err(kube::Error::Api(status)) => status,
                Err(error) => return Err(error.into()),
            };
        // Admission policies refuse with 400 or 422.
        // The API server has no code of its own for a pod that two budgets select.
        let is_impossible = matches!(status.code, 400 | 403 | 422)
            || status.message.contains("more than one PodDisruptionBudget");
        match status.code {
            404 => Ok(()),
            429 => Err(refusal()),
            _ if is_impossible => {
                tracing::warn!(error = status.message, "eviction not possible: deleting the pod");
                self.delete::<Pod>(&name, uid).await
            }
            _ => Err(kube::Error::Api(status).into()),
        }
    }
}
