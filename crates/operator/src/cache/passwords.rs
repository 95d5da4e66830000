//! Passwords in Secrets that specifications name. Only their keyed hashes are kept. The Secrets
//! lack the operator's label, so they are not watched but polled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;
use planner::crd::PasswordRef;
use planner::observed::{Password, Uid};

use crate::auth;
use crate::names::Site;

/// Age at which a Secret is read again.
const READ_AGAIN: Duration = Duration::from_secs(10);

/// The passwords of the users `root`, by namespace and cluster.
#[derive(Debug, Default)]
pub(crate) struct RootPasswords {
    clusters: Mutex<BTreeMap<(String, String), KnownPassword>>,
}

#[derive(Debug)]
struct KnownPassword {
    from: PasswordRef,
    /// Secret with the operator's token, which is the key of the hash.
    token: Uid,
    read_at: Instant,
    digest: String,
}

impl RootPasswords {
    /// Returns the password for a cluster, as a hash that `token` is the key of. A password that
    /// was read recently is not read again.
    ///
    /// # Errors
    ///
    /// If a Secret cannot be read.
    pub(crate) async fn ask(
        &self,
        client: &Client,
        site: &Site,
        from: &PasswordRef,
        token: &Uid,
    ) -> Result<Password> {
        let key = (site.namespace.clone(), site.name.clone());
        let is_fresh = |known: &&KnownPassword| {
            known.from == *from && known.token == *token && known.read_at.elapsed() < READ_AGAIN
        };
        if let Some(known) = self.clusters.lock().get(&key).filter(is_fresh) {
            return Ok(Password::Digest(known.digest.clone()));
        }
        let api: Api<Secret> = Api::namespaced(client.clone(), &site.namespace);
        let read = async |name: &str| {
            let found = api.get_opt(name).await;
            found.with_context(|| format!("cannot read Secret {name}"))
        };
        let operator = read(&site.token_secret()).await?;
        let operator = operator.as_ref().and_then(auth::token);
        let operator = operator.context("the Secret with the operator's token has just changed")?;
        let password = match auth::password(read(&from.name).await?.as_ref(), from) {
            Ok(password) => password,
            Err(why) => return Ok(Password::Missing(why)),
        };
        let digest = auth::digest(&operator, &password);
        let (from, token) = (from.clone(), token.clone());
        let known = KnownPassword { from, token, read_at: Instant::now(), digest: digest.clone() };
        self.clusters.lock().insert(key, known);
        Ok(Password::Digest(digest))
    }

    /// Forgets a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, name: &str) {
        self.clusters.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }
}
