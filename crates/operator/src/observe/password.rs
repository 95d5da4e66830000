//! Passwords in Secrets that specifications name. Only their keyed hashes are kept. The Secrets
//! lack the operator's label, so they are not watched but polled.

use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;
use planner::crd::PasswordRef;
use planner::observed::{ClusterId, Password, Uid};
use planner::users::Login;
use tokio::time::Instant;

use crate::auth;
use crate::members::Member;
use crate::names::ClusterContext;

/// Age at which a Secret is read again.
const READ_AGAIN: Duration = Duration::from_secs(10);

/// What is known of the password of a cluster's user `root`.
#[derive(Debug, Default)]
pub(crate) struct RootPassword {
    read: Mutex<Option<KnownPassword>>,
    tried: Mutex<Option<(Attempt, Login)>>,
}

/// What the result of a login depends on.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) cluster_id: ClusterId,
    pub(crate) auth_revision: u64,
    pub(crate) digest: String,
}

#[derive(Debug)]
struct KnownPassword {
    from: PasswordRef,
    /// Secret with the operator's token, which is the key of the hash.
    token: Uid,
    read_at: Instant,
    digest: String,
}

impl RootPassword {
    /// Returns the password for a cluster, as a hash that `token` is the key of. A password that
    /// was read recently is not read again.
    ///
    /// # Errors
    ///
    /// If a Secret cannot be read.
    pub(crate) async fn ask(
        &self,
        client: &Client,
        context: &ClusterContext,
        from: &PasswordRef,
        token: &Uid,
    ) -> Result<Password> {
        let is_fresh = |known: &&KnownPassword| {
            known.from == *from && known.token == *token && known.read_at.elapsed() < READ_AGAIN
        };
        if let Some(known) = self.read.lock().as_ref().filter(is_fresh) {
            return Ok(Password::Digest(known.digest.clone()));
        }
        let api: Api<Secret> = Api::namespaced(client.clone(), &context.namespace);
        let read = async |name: &str| {
            let found = api.get_opt(name).await;
            found.with_context(|| format!("cannot read Secret {name}"))
        };
        let operator = read(&context.token_secret()).await?;
        let operator = operator.as_ref().and_then(auth::token);
        let operator = operator.context("the Secret with the operator's token has just changed")?;
        let password = match auth::password(read(&from.name).await?.as_ref(), from) {
            Ok(password) => password,
            Err(why) => return Ok(Password::Missing(why)),
        };
        let digest = auth::digest(&operator, &password);
        let (from, token) = (from.clone(), token.clone());
        let known = KnownPassword { from, token, read_at: Instant::now(), digest: digest.clone() };
        *self.read.lock() = Some(known);
        Ok(Password::Digest(digest))
    }

    /// Returns whether the store accepts the password. `None` if that cannot be found out now.
    pub(crate) async fn try_login(
        &self,
        secrets: &Api<Secret>,
        from: &PasswordRef,
        member: &Member,
        attempt: Attempt,
    ) -> Option<Login> {
        if let Some((tried, login)) = &*self.tried.lock()
            && *tried == attempt
        {
            return Some(*login);
        }
        let secret = secrets.get_opt(&from.name).await.ok()?;
        let password = auth::password(secret.as_ref(), from).ok()?;
        let login = member.login("root".to_owned(), password).await.ok()?;
        *self.tried.lock() = Some((attempt, login));
        Some(login)
    }
}
