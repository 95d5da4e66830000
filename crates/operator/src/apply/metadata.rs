//! Writes `spec.inheritedMetadata` to the objects that are not built again when it changes.

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{Patch, PatchParams};
use serde_json::Value;

use super::{Executor, Kind};
use crate::children::inherited;
use crate::names::MANAGER;
use crate::observe::Inheritor;

impl Executor<'_> {
    pub(super) async fn update_metadata(&self) -> Result<()> {
        for (kind, name, record) in &self.view.outdated_metadata {
            let patch = inherited::patch(self.context, record.as_deref());
            match kind {
                Inheritor::Secret => self.merge::<Secret>(name, &patch).await?,
                Inheritor::Claim => self.merge::<PersistentVolumeClaim>(name, &patch).await?,
                Inheritor::Budget => self.merge::<PodDisruptionBudget>(name, &patch).await?,
            }
        }
        Ok(())
    }

    async fn merge<K: Kind>(&self, name: &str, patch: &Value) -> Result<()> {
        let parameters =
            PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        match self.api::<K>().patch_metadata(name, &parameters, &Patch::Merge(patch)).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(error) => Err(error).with_context(|| format!("{} {name}", K::kind(&()))),
        }
    }
}
