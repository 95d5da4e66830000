//! The operator's own credentials for its registry, which clusters get a copy of. They lack the
//! operator's label, so they are not watched but polled.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use crate::certificates::text;
use crate::errors::describe;
use crate::image::DefaultImage;

/// Age at which the Secrets are read again. Some registries issue credentials for a few hours.
const READ_AGAIN: Duration = Duration::from_secs(30);

/// Key of the credentials in a Secret.
pub(crate) const DOCKER_CONFIG: &str = ".dockerconfigjson";

/// The credentials that were last read, or why they cannot be read.
#[derive(Default)]
pub(crate) struct PullSecrets {
    read: Mutex<Option<(Instant, Result<String, String>)>>,
}

impl PullSecrets {
    /// Returns the credentials of all shared Secrets as one configuration of Docker.
    pub(crate) async fn get(
        &self,
        client: &Client,
        image: &DefaultImage,
    ) -> Result<String, String> {
        let known = self.read.lock().clone();
        if let Some((_, found)) = known.filter(|(at, _)| at.elapsed() < READ_AGAIN) {
            return found;
        }
        let found = read(client, image).await.map_err(|error| describe(&*error));
        if let Err(error) = &found {
            tracing::warn!(error, "cannot share the credentials for the registry");
        }
        *self.read.lock() = Some((Instant::now(), found.clone()));
        found
    }

    /// Returns why the credentials could not be read the last time.
    pub(crate) fn failure(&self) -> Option<String> {
        self.read.lock().as_ref()?.1.as_ref().err().cloned()
    }
}

async fn read(client: &Client, image: &DefaultImage) -> Result<String> {
    let api: Api<Secret> = Api::namespaced(client.clone(), &image.namespace);
    let mut logins = Map::new();
    for name in &image.pull_secrets {
        let shown = format!("Secret {}/{name}", image.namespace);
        let secret = api.get(name).await.with_context(|| format!("cannot read {shown}"))?;
        let config = text(&secret, DOCKER_CONFIG).and_then(|it| it.parse::<Value>().ok());
        let found = config.and_then(|config| config["auths"].as_object().cloned());
        logins.extend(found.with_context(|| format!("{shown} has no valid {DOCKER_CONFIG}"))?);
    }
    Ok(json!({ "auths": logins }).to_string())
}
