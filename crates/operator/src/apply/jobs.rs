//! Ends Jobs whose work is over, and which an injected sidecar keeps running.

use anyhow::Result;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use kube::api::{Patch, PatchParams};
use planner::observed::Uid;
use serde_json::json;

use super::Executor;
use crate::cache::{lingering, newest_pod};

impl Executor<'_> {
    /// Kubernetes counts every pod that is stopped as failed. That is right after a failure, and
    /// keeps the log. A Job that has succeeded is deleted instead.
    pub(super) async fn end_job(&self, name: &str, has_succeeded: bool) -> Result<()> {
        let found = self.api::<Job>().get_metadata_opt(name).await?;
        let Some(uid) = found.and_then(|job| job.uid()).map(Uid) else { return Ok(()) };
        let pod = newest_pod(self.client, self.context, &uid).await?;
        let Some(pod) = pod.filter(|pod| lingering(pod).is_some()) else { return Ok(()) };
        if has_succeeded {
            return self.delete::<Job>(name, &uid).await;
        }
        let patch = Patch::Merge(json!({"spec": {"activeDeadlineSeconds": 1}}));
        self.api::<Pod>().patch(&pod.name_any(), &PatchParams::default(), &patch).await?;
        Ok(())
    }
}
