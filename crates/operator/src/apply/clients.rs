//! Executes steps that change the Secrets for `spec.clients`.

use std::time::SystemTime;

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;

use planner::observed::Audience;
use planner::step::ClientStep;

use super::{Executor, StaleObservation, is_labelled};
use crate::certificates::clients;
use crate::names::ours;

impl Executor<'_> {
    pub(super) async fn client_secret(&self, step: &ClientStep) -> Result<()> {
        let (name, keeps) = match step {
            ClientStep::Issue(name) => (name, false),
            ClientStep::Update(name) => (name, true),
            ClientStep::Delete(name, uid) => {
                self.ensure_current().await?;
                return self.delete::<Secret>(name, uid).await;
            }
        };
        let secrets = self.context.client_secrets(self.cluster);
        let wanted = secrets.iter().find(|secret| secret.name == *name);
        let wanted = wanted.ok_or(StaleObservation("spec.clients was changed"))?;
        let api = self.api::<Secret>();
        let authority = api.get(&self.context.authority_secret(Audience::Client)).await?;
        let found = api.get_opt(name).await?;
        // A client may have read the certificate that the cache does not show yet.
        let is_new = found.as_ref().is_some_and(|found| {
            is_labelled(&found.metadata, self.context)
                && found.annotations().contains_key(&ours("client-labels"))
                && !self.view.observed.clients.contains_key(name)
        });
        ensure!(!is_new, StaleObservation("the Secret was created"));
        let kept = found.as_ref().filter(|_| keeps);
        let made = clients::make(self.context, wanted, (&authority, kept), SystemTime::now())?;
        self.apply::<Secret>(&made).await
    }
}
