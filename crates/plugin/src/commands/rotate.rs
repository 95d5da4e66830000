//! `rotate`: new credentials for a RaftUser.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use kube::api::{Api, Patch, PatchParams};
use planner::crd::{REVOKE, RaftUser};
use planner::users::{is_settled, overlap_end};
use serde_json::{Value, json};

use crate::api::{self, Kubernetes, Progress, explain, has_code, valid_name};
use crate::flags::Rotate;
use crate::output::print;

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Rotate) -> Result<()> {
    let name = valid_name(flags.raft_user.trim_start_matches("raftuser/"))?;
    let api = kubernetes.api::<RaftUser>();
    let read = async || {
        api.get_opt(name).await.map_err(explain)?.with_context(|| {
            format!("there is no RaftUser {name} in this namespace: see kubectl get raftusers")
        })
    };
    let request = async || {
        let user = read().await?;
        let status = user.status.clone().unwrap_or_default();
        let Some(current) = status.username.clone() else {
            anyhow::bail!("{name} has no credentials yet: {}", obstacle(&user));
        };
        let old = status.previous.into_iter().map(|it| it.username).chain([current]);
        // After a revert in Git, the Secret may have the higher number.
        let generation = user.spec.rotation.generation.max(status.rotation_generation.unwrap_or(0));
        let spec = json!({"rotation": {"generation": generation.saturating_add(1)}});
        Ok(match change(&api, &user, spec, old.filter(|_| flags.now).collect()).await? {
            true => Progress::Done(user.metadata.uid),
            false => Progress::Waiting(format!("{name} was changed meanwhile")),
        })
    };
    let uid = api::wait(flags.waiting.timeout, request).await?;
    if !flags.waiting.wait {
        return print(&format!("the rotation of {name} is requested"));
    }
    let look = async || {
        let user = read().await?;
        ensure!(user.metadata.uid == uid, "{name} was deleted and created again");
        let status = user.status.clone().unwrap_or_default();
        if !is_settled(&user) {
            return Ok(Progress::Waiting(obstacle(&user)));
        }
        // Another rotation may have come in between.
        if flags.now && !status.previous.is_empty() {
            let old = status.previous.into_iter().map(|it| it.username);
            change(&api, &user, json!({}), old.collect()).await?;
            return Ok(Progress::Waiting("waiting until the old users are deleted".to_owned()));
        }
        Ok(Progress::Done(outcome(&user)))
    };
    print(&api::wait(flags.waiting.timeout, look).await?)
}

/// Changes the specification, and revokes users. Returns false if the object has changed.
async fn change(
    api: &Api<RaftUser>,
    user: &RaftUser,
    spec: Value,
    mut revoked: BTreeSet<String>,
) -> Result<bool> {
    let version = &user.metadata.resource_version;
    let mut patch = json!({"metadata": {"resourceVersion": version}, "spec": spec});
    if !revoked.is_empty() {
        // Earlier names stay, so that an old copy of the Secret cannot bring them back.
        revoked.extend(user.revoked().map(str::to_owned));
        patch["metadata"]["annotations"] = json!({REVOKE: Vec::from_iter(revoked).join(",")});
    }
    let name = user.metadata.name.as_deref().unwrap_or_default();
    match api.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await {
        Err(error) if has_code(&error, 409) => Ok(false),
        changed => changed.map(|_| true).map_err(explain),
    }
}

fn obstacle(user: &RaftUser) -> String {
    user.ready().map_or("waiting for the operator".to_owned(), |ready| ready.message.clone())
}

fn outcome(user: &RaftUser) -> String {
    let status = user.status.clone().unwrap_or_default();
    let is_rotated = status.rotation_generation >= Some(user.spec.rotation.generation);
    let username = status.username.unwrap_or_default();
    let new = format!("Secret {} has the new user {username}", user.secret_name());
    match status.previous.iter().map(|it| overlap_end(user, it)).max() {
        None => format!("{new}; the old ones are deleted"),
        Some(end) if is_rotated => format!("{new}; the old credentials work until {end:.0}"),
        Some(end) => format!(
            "the rotation is requested, and waits until the last overlap ends at {end:.0}; --now \
             does not wait"
        ),
    }
}
