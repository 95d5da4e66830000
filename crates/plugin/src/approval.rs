//! Decides how a revert and a recovery proceed, and what may be approved.
//!
//! Functions that return a change return a merge patch for `spec`. The caller applies it only to
//! the version of the object that the function saw.

use anyhow::{Result, bail, ensure};
use planner::crd::{ConditionType, Reason, RemedyAction, RemedyTarget};
use planner::{Capability, texts};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Proposal, RevertRequest};
use crate::text::quoted;

/// Number of failed Jobs after which waiting for a revert has no point.
const FAILURES_MAX: u32 = 2;

/// Number of ranges that the status lists at most. There may be older ones then.
const LISTED_RANGES_MAX: usize = 50;

/// Where a revert or a recovery stands.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The operator is at work, or waits. Says for what.
    Waiting(String),
    /// The user must decide.
    Proposed(Proposal),
    /// It is over. Says how it ended.
    Finished(String),
}

/// Only the user can bring a recovery further, as far as the operator has last seen.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Obstructed(String);

/// What the user follows.
#[derive(Clone, Debug)]
pub(crate) enum Subject {
    /// This request in `spec.revert`.
    Revert(RevertRequest),
    /// The recovery of the cluster that had this ID.
    Recovery(Option<String>),
}

impl Subject {
    pub(crate) fn stage(&self, cluster: &Cluster) -> Result<Stage> {
        cluster.ensure_not_paused()?;
        match self {
            Subject::Revert(request) => revert_stage(cluster, request),
            Subject::Recovery(lost_id) => {
                match cluster.condition(ConditionType::ClusterIDConsistent) {
                    Some(consistent) if consistent.is_false() => bail!("{}", consistent.message),
                    Some(_) | None => recovery_stage(cluster, lost_id.as_ref()),
                }
            }
        }
    }

    /// Returns the change that approves `shown`. `None` if that is not the proposal any more.
    pub(crate) fn approve(&self, cluster: &Cluster, shown: &Proposal) -> Result<Option<Value>> {
        let is_same = matches!(self.stage(cluster)?, Stage::Proposed(now) if now.id == shown.id);
        Ok(is_same.then(|| json!({"approve": shown.id})))
    }

    /// Returns the change that removes the request and its approval.
    pub(crate) fn withdraw(&self, cluster: &Cluster) -> Option<Value> {
        match self {
            Subject::Revert(request) => (cluster.spec.revert.as_ref() == Some(request))
                .then(|| without_approval(cluster, "revert-", json!({"revert": null}))),
            Subject::Recovery(_) => {
                Some(without_approval(cluster, "recover-", json!({"lost": null})))
            }
        }
    }

    /// Returns the command that continues.
    pub(crate) fn command(&self, cluster: &Cluster) -> String {
        match self {
            Subject::Revert(_) => cluster.command("revert"),
            Subject::Recovery(_) if cluster.spec.lost.is_empty() => cluster.command("recover"),
            Subject::Recovery(_) => {
                let lost = quoted(&cluster.spec.lost.join(","));
                format!("{} --lost {lost}", cluster.command("recover"))
            }
        }
    }
}

/// Adds to a change that it removes an approval of one kind.
fn without_approval(cluster: &Cluster, kind: &str, mut change: Value) -> Value {
    if cluster.spec.approve.as_ref().is_some_and(|id| id.starts_with(kind)) {
        change["approve"] = Value::Null;
    }
    change
}

/// Returns a proposal without the sentence that says how to approve it by hand.
fn shown(Proposal { id, text }: &Proposal) -> Proposal {
    let text = text.replace(&format!(" To start this, set spec.approve to {id}"), "");
    Proposal { id: id.clone(), text }
}

/// Describes a request.
pub(crate) fn describe(request: &RevertRequest) -> String {
    let mut keys = match (&request.kubernetes_namespace, request.prefix.as_str()) {
        (Some(name), _) => format!("the objects of namespace {}", quoted(name)),
        (None, "") => "all keys".to_owned(),
        (None, prefix) => format!("the keys that begin with {}", quoted(prefix)),
    };
    if !request.only.is_empty() {
        keys += &format!(" (only {} ones)", request.only.join(" and "));
    }
    match (&request.time, &request.revision) {
        (Some(time), _) => format!("{keys} back to {time}"),
        (None, Some(revision)) => format!("{keys} back to revision {revision}"),
        (None, None) => format!("{keys} back"),
    }
}

fn is_selective(request: &RevertRequest) -> bool {
    !request.only.is_empty() || request.kubernetes_namespace.is_some()
}

/// Returns the change that requests a revert. `None` if it is requested already.
pub(crate) fn request_revert(cluster: &Cluster, request: &RevertRequest) -> Result<Option<Value>> {
    cluster.ensure_backups()?;
    cluster.ensure_awake()?;
    cluster.ensure_not_paused()?;
    for (is_given, flags, needed) in [
        (request.accept_loss, "--accept-loss", Capability::AcceptLoss),
        (is_selective(request), "--only and --kubernetes-namespace", Capability::SelectiveReverts),
    ] {
        ensure!(
            !is_given || cluster.supports(needed),
            "the members of version {} do not support {flags}: set spec.version to {} first",
            cluster.spec.version,
            needed.since()
        );
    }
    if let Some(present) = &cluster.spec.revert {
        let command = cluster.command("revert");
        ensure!(
            present == request,
            "another revert is already requested, which puts {}. Continue it with {command}, or \
             add --cancel to that command to cancel it",
            describe(present)
        );
        return Ok(None);
    }
    ensure!(
        cluster.is(ConditionType::Available),
        "{} has no leader, and a revert needs one: see {}",
        cluster.name(),
        cluster.command("status")
    );
    let ranges = &cluster.status.backup.ranges;
    if let Some((time, first)) = request.time.zip(ranges.first()) {
        let (from, backups) = (first.from, cluster.command("backups"));
        let may_be_covered = from <= time || ranges.len() >= LISTED_RANGES_MAX;
        ensure!(may_be_covered, "the backups begin at {from}, after {time}: see {backups}");
    }
    let revert = json!({
        "time": request.time,
        "revision": request.revision,
        "prefix": Some(&request.prefix).filter(|prefix| !prefix.is_empty()),
        "acceptLoss": request.accept_loss.then_some(true),
        "only": Some(&request.only).filter(|only| !only.is_empty()),
        "kubernetesNamespace": request.kubernetes_namespace,
    });
    // Operator 0.1.0 gives equal proposals equal IDs, so an old approval could match the new one.
    Ok(Some(without_approval(cluster, "revert-", json!({"revert": revert}))))
}

fn revert_stage(cluster: &Cluster, request: &RevertRequest) -> Result<Stage> {
    ensure!(
        cluster.spec.revert.as_ref() == Some(request),
        "somebody else changed or removed spec.revert of {}",
        cluster.name()
    );
    let Some(revert) = cluster.status.revert.as_ref().filter(|_| cluster.is_observed()) else {
        return Ok(Stage::Waiting("waiting for the operator".to_owned()));
    };
    ensure!(
        revert.selective || !is_selective(request),
        "this operator would ignore --only and --kubernetes-namespace: run {} --cancel, and \
         upgrade it",
        cluster.command("revert")
    );
    if revert.finished {
        ensure!(revert.problem.is_none(), "{}", revert.text);
        return Ok(Stage::Finished(revert.text.clone()));
    }
    if revert.failures >= FAILURES_MAX {
        let (text, command) = (&revert.text, cluster.command("revert"));
        bail!("{text}\nThe operator keeps trying. To stop that, run {command} --cancel");
    }
    Ok(match cluster.revert_proposal() {
        Some(proposal) => {
            let mut proposal = shown(&proposal);
            if revert.phase.is_none() {
                proposal.text += " This version of the operator does not count again: it also \
                                  puts back keys that change from now on.";
            }
            Stage::Proposed(proposal)
        }
        None if revert.id.is_some() && revert.phase.as_deref() == Some("Proposed") => {
            Stage::Waiting("waiting for the approved changes to be written".to_owned())
        }
        None => Stage::Waiting(revert.text.clone()),
    })
}

/// Returns the change that declares members lost. Fails if there is nothing to recover.
/// `answering` are the members that answer at this moment.
pub(crate) fn request_recovery(
    cluster: &Cluster,
    lost: &[String],
    answering: &[String],
) -> Result<Option<Value>> {
    cluster.ensure_awake()?;
    cluster.ensure_not_paused()?;
    let name = cluster.name();
    ensure!(!cluster.has_quorum(), "{name} has a quorum: nothing needs recovery");
    let mut all = cluster.spec.lost.clone();
    for member in lost {
        let pod = cluster.pod_name(member)?;
        ensure!(!answering.contains(&pod), "{pod} is running and answers, so it is not lost");
        ensure!(
            !all.contains(&pod) || !cluster.status.stale_lost.contains(&pod),
            "the entry {pod} in spec.lost is older than this loss. First remove it: {}",
            cluster.undeclare_command(&cluster.status.stale_lost)
        );
        if !all.contains(&pod) {
            all.push(pod);
        }
    }
    if all == cluster.spec.lost {
        return Ok(None);
    }
    let is_needed = cluster.status.recovery.is_none() || cluster.status.obstacle.is_some();
    ensure!(is_needed, "a recovery is in progress: leave out --lost");
    // The same facts give the same ID, so an old approval could match the new proposal.
    Ok(Some(without_approval(cluster, "recover-", json!({"lost": all}))))
}

/// Fails if `spec.lost` names a member that answers. A survivor restarts to continue alone, and
/// the operator would take that for its loss, and forget the cluster that it has begun.
pub(crate) fn ensure_none_is_wrongly_lost(cluster: &Cluster, answering: &[String]) -> Result<()> {
    let wrong: Vec<_> =
        cluster.spec.lost.iter().filter(|pod| answering.contains(pod)).cloned().collect();
    ensure!(
        wrong.is_empty(),
        "spec.lost lists {}, which is running and answers. First correct that: {}",
        wrong.join(" and "),
        cluster.undeclare_command(&wrong)
    );
    Ok(())
}

/// Returns the change that puts `spec.lost` back to `before`, unless a recovery relies on it.
pub(crate) fn take_back(cluster: &Cluster, before: &[String]) -> Option<Value> {
    let is_approved = cluster.spec.approve.as_ref().is_some_and(|id| id.starts_with("recover-"));
    let stays = is_approved || cluster.status.recovery.is_some() || cluster.spec.lost == before;
    (!stays).then(|| json!({"lost": Some(before).filter(|before| !before.is_empty())}))
}

fn recovery_stage(cluster: &Cluster, lost_id: Option<&String>) -> Result<Stage> {
    let (name, status) = (cluster.name(), &cluster.status);
    let available = cluster.condition(ConditionType::Available);
    if !cluster.is_observed() {
        return Ok(Stage::Waiting("waiting for the operator".to_owned()));
    }
    if cluster.is(ConditionType::Available) && status.recovery.is_none() {
        return Ok(Stage::Finished(match &status.cluster_id {
            Some(id) if Some(id) != lost_id => format!("{name} serves again, as cluster {id}"),
            _ => format!("{name} has a quorum again"),
        }));
    }
    ensure_no_obstacle(cluster)?;
    let is_recovering = available.is_some_and(|it| it.has_reason(Reason::Recovering));
    Ok(match &status.proposal {
        Some(proposal) if cluster.spec.approve.as_ref() == Some(&proposal.id) => {
            Stage::Waiting("waiting for the operator".to_owned())
        }
        None if status.recovery.is_some() && !is_recovering => {
            Stage::Waiting("waiting for the operator".to_owned())
        }
        Some(proposal) if !is_recovering => Stage::Proposed(shown(proposal)),
        _ => Stage::Waiting(available.map_or_else(|| cluster.activity(), |it| it.message.clone())),
    })
}

/// Fails with the remedy if only the user can bring a recovery further.
fn ensure_no_obstacle(cluster: &Cluster) -> Result<()> {
    // Operator 0.1.0 has only the message.
    let message = || {
        let available = cluster.condition(ConditionType::Available)?;
        let is_due = cluster.status.recovery.is_none()
            && texts::tells_that_members_may_return(&available.message);
        is_due.then_some(&available.message)
    };
    let Some(text) = cluster.status.obstacle.as_ref().map(|it| &it.text).or_else(message) else {
        return Ok(());
    };
    let by_hand = RemedyAction::DeclareLost.text(RemedyTarget::default());
    let text = text.replace(&by_hand, "run this again with --lost POD");
    let command = cluster.obstacle_command().unwrap_or_else(|| cluster.command("check"));
    bail!(Obstructed(format!(
        "{} cannot be recovered now: {text}\nNext: {command}",
        cluster.name()
    )))
}
