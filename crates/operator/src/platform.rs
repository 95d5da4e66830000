//! Setup before the controller starts: detects the platform, and installs the
//! CustomResourceDefinition.

use anyhow::{Context as _, Result};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Api, PostParams};
use kube::{Client, ResourceExt as _};
use planner::crd::{backup_definition, definition, user_definition};
use serde_json::Value;
use tracing::warn;

use crate::errors::describe;
use crate::names::MANAGER;

/// API group that exists only on OpenShift.
const OPENSHIFT: &str = "security.openshift.io";

/// Returns whether the platform assigns user IDs to pods, as OpenShift does.
///
/// # Errors
///
/// If the API server does not answer. A wrong guess would restart every member of every cluster.
pub async fn assigns_users(client: &Client) -> Result<bool> {
    let groups = client.list_api_groups().await.context("cannot list the APIs of Kubernetes")?;
    Ok(groups.groups.iter().any(|group| group.name == OPENSHIFT))
}

/// Creates the CustomResourceDefinitions, or replaces them with those of this version. Existing
/// labels and annotations stay.
///
/// # Errors
///
/// If the API server refuses that of `RaftCluster`. Roles of earlier versions may not allow the
/// operator to install the others, and clusters work without them.
pub async fn install_kinds(client: &Client) -> Result<()> {
    install_kind(client, definition()).await?;
    for (kind, definition) in [("RaftBackup", backup_definition()), ("RaftUser", user_definition())]
    {
        if let Err(error) = install_kind(client, definition).await {
            let error = describe(&*error);
            warn!(kind, error, "cannot install a definition: apply install.yaml again");
        }
    }
    Ok(())
}

async fn install_kind(client: &Client, definition: Value) -> Result<()> {
    let mut wanted: CustomResourceDefinition = serde_json::from_value(definition)?;
    let name = wanted.name_any();
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    match api.get_opt(&name).await? {
        Some(found) => {
            wanted.metadata = found.metadata;
            wanted.metadata.managed_fields = None;
            api.replace(&name, &parameters, &wanted).await?;
        }
        None => {
            api.create(&parameters, &wanted).await?;
        }
    }
    Ok(())
}
