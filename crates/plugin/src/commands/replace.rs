//! `replace`: asks the operator, by an annotation of the volume claim, to replace one member.
//!
//! The operator checks the quorum and the new volume first. Until then, nothing is deleted.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt as _;
use kube::api::{Patch, PatchParams};
use planner::crd::{REPLACE, ours};
use serde_json::json;

use super::steer::show;
use crate::api::{self, Kubernetes, Progress, explain};
use crate::change;
use crate::cluster::Cluster;
use crate::flags::Replace;
use crate::members::Members;
use crate::quorum::{Downtime, State};

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Replace) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.change.name).await?;
    let pod = cluster.pod_name(&flags.member)?;
    let (claims, name) = (kubernetes.api::<PersistentVolumeClaim>(), format!("data-{pod}"));
    let claim = claims.get_opt(&name).await.map_err(explain)?;
    let claim = claim
        .with_context(|| format!("{pod} has no volume claim: see {}", cluster.command("status")))?;
    if flags.cancel {
        let is_requested = claim.annotations().contains_key(REPLACE);
        let is_open = is_requested && claim.metadata.deletion_timestamp.is_none();
        ensure!(is_open, "no replacement of {pod} is waiting");
    } else {
        let checked = ensure_spare(kubernetes, &cluster, &pod).await;
        checked.with_context(|| format!("{pod} is not replaced"))?;
    }
    let annotations = json!({REPLACE: (!flags.cancel).then_some("true")});
    let patch = Patch::Merge(json!({"metadata": {"uid": claim.uid(), "annotations": annotations}}));
    claims.patch(&name, &PatchParams::default(), &patch).await.map_err(explain)?;

    let text = if flags.cancel {
        "is no longer asked to replace"
    } else if flags.change.waiting.wait {
        let look = async || progress(kubernetes, &cluster, &pod, &claim).await;
        let cancel = cluster.kubectl(&format!("raft replace {} {pod} --cancel", cluster.name()));
        let waited = api::wait(flags.change.waiting.timeout, look).await;
        waited
            .with_context(|| format!("the replacement stays requested until you run {cancel}"))?;
        "has replaced"
    } else {
        "is replacing"
    };
    show(
        flags.change.output,
        &kubernetes.again(&cluster).await?,
        &format!("{text} its member {pod}"),
    )
}

/// Fails if the cluster needs the member at this moment.
async fn ensure_spare(kubernetes: &Kubernetes, cluster: &Cluster, pod: &str) -> Result<()> {
    change::ensure_replaceable(cluster)?;
    let members = Members::open(kubernetes, cluster, None, None).await?;
    let survey = members.survey(kubernetes, cluster).await?.survey;
    let voters = survey.members.values().filter(|member| !member.is_learner).count();
    ensure!(
        voters > 1 || survey.leader != pod,
        "it is the only voter: wait until others have joined"
    );
    // The others already do without a member that is down, and the operator checks that again.
    if survey
        .members
        .get(pod)
        .is_some_and(|member| matches!(member.state, State::Fit | State::Behind))
    {
        survey.restart(pod, Downtime::Refused)?;
    }
    Ok(())
}

/// Returns whether a new member serves in the pod, from another claim than `old`.
async fn progress(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    pod: &str,
    old: &PersistentVolumeClaim,
) -> Result<Progress<()>> {
    let claim = kubernetes.api::<PersistentVolumeClaim>().get_opt(&old.name_any()).await;
    let claim = claim.map_err(explain)?.filter(|claim| claim.uid() != old.uid());
    let id = claim.as_ref().and_then(|claim| claim.annotations().get(&ours("member-id")));
    let cluster = kubernetes.again(cluster).await?;
    let member = cluster.status.members.iter().find(|member| member.name == pod);
    let is_new = member.is_some_and(|it| it.member_id.as_ref() == id && it.ready == Some(true));
    Ok(match id {
        Some(_) if is_new => Progress::Done(()),
        _ if cluster.status.operation.is_some() => Progress::Waiting(cluster.activity()),
        _ => Progress::Waiting(format!("waiting for the new member {pod}")),
    })
}
