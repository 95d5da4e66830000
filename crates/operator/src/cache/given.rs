//! Secrets that specifications name. They lack the operator's label, so they are not watched but
//! polled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;

use crate::certificates::{SecretSummary, flaw, missing_extra_name};
use crate::names::ClusterContext;

/// Age at which a Secret is read again. Nodes take longer than this to update it in pods.
const READ_AGAIN: Duration = Duration::from_secs(30);

/// Age at which a Secret is forgotten because no cluster needs it any more.
const FORGET_AFTER: Duration = Duration::from_secs(300);

/// The Secrets that were read.
#[derive(Debug, Default)]
pub(crate) struct UserSecrets {
    read: Mutex<BTreeMap<Key, UserSecret>>,
}

/// Namespace, cluster, and name of the Secret.
type Key = (String, String, String);

fn key(context: &ClusterContext, name: &str) -> Key {
    (context.namespace.clone(), context.name.clone(), name.to_owned())
}

/// A Secret as one cluster needs it.
#[derive(Clone, Debug)]
pub(crate) struct UserSecret {
    read_at: Instant,
    /// The fields that are kept.
    pub(crate) summary: SecretSummary,
    /// Why members cannot use the Secret, if that is known.
    pub(crate) flaw: Option<String>,
    /// One of `spec.service.extraNames` that its certificate lacks.
    pub(crate) missing_name: Option<String>,
}

impl UserSecrets {
    /// Reads a Secret, unless a usable one was read recently. Checks that it suits a cluster of
    /// `replicas` members.
    ///
    /// # Errors
    ///
    /// If the Secret cannot be read.
    pub(crate) async fn refresh(
        &self,
        client: &Client,
        context: &ClusterContext,
        name: &str,
        replicas: u32,
    ) -> Result<()> {
        let key = key(context, name);
        let is_fresh =
            |given: &UserSecret| given.flaw.is_none() && given.read_at.elapsed() < READ_AGAIN;
        if self.read.lock().get(&key).is_some_and(is_fresh) {
            return Ok(());
        }
        let api: Api<Secret> = Api::namespaced(client.clone(), &context.namespace);
        let found = api.get_opt(name).await;
        let found = found.with_context(|| format!("cannot read Secret {name}"))?;
        let mut read = self.read.lock();
        match found.and_then(|secret| Some((SecretSummary::of(&secret)?, secret))) {
            Some((summary, secret)) => {
                let flaw = flaw(&secret, context, replicas);
                let missing_name = missing_extra_name(&secret, context);
                read.insert(
                    key,
                    UserSecret { read_at: Instant::now(), summary, flaw, missing_name },
                );
            }
            None => drop(read.remove(&key)),
        }
        read.retain(|_, given| given.read_at.elapsed() < FORGET_AFTER);
        Ok(())
    }

    /// Returns the Secret as it was last read. `None` if it does not exist.
    #[must_use]
    pub(crate) fn get(&self, context: &ClusterContext, name: &str) -> Option<UserSecret> {
        self.read.lock().get(&key(context, name)).cloned()
    }
}
