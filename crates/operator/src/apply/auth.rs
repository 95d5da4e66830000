//! Executes steps that change authentication.

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use planner::observed::AppliedPassword;
use planner::step::AuthStep;
use serde_json::json;

use super::{Executor, StaleObservation};
use crate::auth;
use crate::names::MANAGER;

impl Executor<'_> {
    pub(super) async fn auth(&self, step: AuthStep) -> Result<()> {
        match step {
            AuthStep::ApplyToken => {
                let found = self.api::<Secret>().get_opt(&self.context.token_secret()).await?;
                let made = auth::token_secret(self.context, found.as_ref());
                self.apply::<Secret>(&made.context("the system has no random numbers")?).await
            }
            AuthStep::AddRoot => {
                let (password, digest) = self.root_password().await?.unzip();
                self.any()?.add_root(password.as_deref()).await?;
                self.record(&digest.map_or(AppliedPassword::NoPassword, AppliedPassword::Digest))
                    .await
            }
            AuthStep::DeleteRoot => self.any()?.delete_root().await,
            AuthStep::ChangePassword => {
                let (password, digest) =
                    self.root_password().await?.context("spec.auth names no password")?;
                let has_password = self.any()?.change_root_password(&password).await?;
                let applied = if has_password {
                    AppliedPassword::Digest(digest)
                } else {
                    AppliedPassword::NoPassword
                };
                self.record(&applied).await
            }
            AuthStep::GrantRoot => self.any()?.grant_root().await,
            AuthStep::Enable => self.any()?.enable_auth().await,
            AuthStep::Disable => self.any()?.disable_auth().await,
        }
    }

    /// Returns the password from the Secret that the specification names, and its keyed hash.
    /// `None` if it names none.
    async fn root_password(&self) -> Result<Option<(String, String)>> {
        let auth = self.cluster.spec.auth.as_ref();
        let Some(from) = auth.and_then(|auth| auth.root_password_secret_ref.as_ref()) else {
            return Ok(None);
        };
        let secrets = self.api::<Secret>();
        let token = secrets.get_opt(&self.context.token_secret()).await?;
        let token = token.as_ref().and_then(auth::token);
        let token = token.context(StaleObservation("the operator's token was deleted"))?;
        let found = secrets.get_opt(&from.name).await?;
        let password = auth::password(found.as_ref(), from);
        let password = password.ok().context(StaleObservation("the password was removed"))?;
        let digest = auth::digest(&token, &password);
        Ok(Some((password, digest)))
    }

    /// Records which password the user `root` has. If the operator stops before, the step is
    /// repeated.
    async fn record(&self, applied: &AppliedPassword) -> Result<()> {
        let note = json!({ auth::applied_key(): auth::applied_text(applied) });
        let patch = json!({"metadata": { "annotations": note }});
        let parameters =
            PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        let name = self.context.token_secret();
        self.api::<Secret>().patch_metadata(&name, &parameters, &Patch::Merge(&patch)).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use planner::crd::{AuthSpec, PasswordRef, RaftCluster, RaftClusterSpec};
    use serde_json::Value;
    use tonic::Code;

    use super::*;
    use crate::apply::recheck::tests::view_of_one;
    use crate::fake_api::{FakeApi, RecordedRequest};
    use crate::fake_member::{Answer, start};
    use crate::names::{ClusterContext, ours};

    /// Executes a step on a cluster of one member. Returns the requests to the member, and the
    /// changes of objects.
    async fn execute(step: AuthStep, answer: Answer) -> (Vec<String>, Vec<RecordedRequest>) {
        let secret = |data: Value| json!({"metadata": {"name": "s"}, "data": data});
        let api = FakeApi::default()
            .with(
                "/api/v1/namespaces/shop/secrets/demo-operator-token",
                secret(json!({"token": "MDEyMzQ1Njc4OWFiY2RlZg=="})),
            )
            .with(
                "/api/v1/namespaces/shop/secrets/demo-root",
                secret(json!({"password": "aHVudGVyMg=="})),
            );
        let (member, recorded) = start(None, move |_| answer).await;
        let view = view_of_one(member);
        let from = PasswordRef { name: "demo-root".to_owned(), key: "password".to_owned() };
        let auth = AuthSpec { enabled: true, root_password_secret_ref: Some(from) };
        let spec = RaftClusterSpec { auth: Some(auth), ..RaftClusterSpec::default() };
        let (client, cluster) = (api.client(), RaftCluster::new("demo", spec));
        let context = ClusterContext::demo();
        let executor =
            Executor { client: &client, cluster: &cluster, context: &context, view: &view };
        assert_eq!(executor.auth(step).await.is_ok(), answer.is_ok());
        let asked = recorded.lock().iter().map(|(method, _)| method.clone()).collect();
        (asked, api.recorded())
    }

    #[tokio::test]
    async fn password_is_recorded_as_a_hash_once_the_user_has_it() {
        for (step, methods) in [
            (AuthStep::AddRoot, &["UserAdd"][..]),
            (AuthStep::ChangePassword, &["UserChangePassword", "Authenticate"]),
        ] {
            let (asked, changed) = execute(step, Ok(&[])).await;
            assert_eq!(asked, methods);
            let [(request, body)] = &changed[..] else { panic!("{changed:?}") };
            assert_eq!(request, "PATCH /api/v1/namespaces/shop/secrets/demo-operator-token");
            let digest = auth::digest("0123456789abcdef", "hunter2");
            assert_eq!(body["metadata"]["annotations"][ours("root-password")], digest);

            let (_, changed) = execute(step, Err((Code::Unavailable, ""))).await;
            assert_eq!(changed, [], "the step is repeated");
        }
    }
}
