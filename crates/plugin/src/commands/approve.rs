//! `revert` and `recover`: show a proposal, ask, approve it, and wait for the result.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;

use crate::api::{self, Kubernetes, Progress};
use crate::approval::{self, Stage, Subject};
use crate::cluster::{Cluster, RevertRequest};
use crate::flags::{Approval, Recover, Revert};
use crate::output::{confirm, note, print};
use crate::text::{WARNING, paragraph};

/// How following a revert or a recovery ended.
enum End {
    /// It is over. Says how it ended.
    Finished(String),
    Declined,
}

pub(super) async fn revert(kubernetes: &Kubernetes, flags: &Revert) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    let name = cluster.name();
    if flags.cancel {
        let request = cluster.spec.revert.clone();
        let request = request.with_context(|| format!("no revert of {name} is requested"))?;
        let subject = Subject::Revert(request);
        kubernetes.change(&cluster, |it| Ok(subject.withdraw(it))).await?;
        return print("the revert is withdrawn; keys that it has already written stay");
    }
    let (request, is_own) = request(kubernetes, &cluster, flags).await?;
    note(&format!("Putting {} in {name}.", approval::describe(&request)));
    if let Some(doubt) = request.time.and_then(|time| cluster.doubt_about(time)) {
        note(&paragraph(&format!("{WARNING} "), &doubt));
    }
    let subject = Subject::Revert(request);
    let end = follow(kubernetes, &cluster, &subject, &flags.approval).await?;
    if is_own || matches!(end, End::Finished(_)) {
        kubernetes.change(&cluster, |it| Ok(subject.withdraw(it))).await?;
    }
    match end {
        End::Finished(text) => print(&format!("{name} is reverted: {text}")),
        End::Declined if is_own => bail!("the revert is not approved, and is withdrawn"),
        End::Declined => bail!("the revert is not approved, and stays requested"),
    }
}

/// Makes sure that a revert is requested. Also returns whether this call has requested it.
async fn request(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    flags: &Revert,
) -> Result<(RevertRequest, bool)> {
    if flags.to.is_none() && flags.revision.is_none() {
        let request = cluster.spec.revert.clone();
        return Ok((request.context("no revert is requested: add --to or --revision")?, false));
    }
    // A finished revert may still be in the object, and its result must not count for this one.
    let look = async || {
        let seen = kubernetes.again(cluster).await?;
        let is_finished = seen.status.revert.as_ref().is_some_and(|revert| revert.finished);
        if seen.is_observed() && !is_finished {
            return Ok(Progress::Done(()));
        }
        if let Some(old) = seen.spec.revert.clone().filter(|_| seen.is_observed()) {
            let old = Subject::Revert(old);
            kubernetes.change(cluster, |it| Ok(old.withdraw(it))).await?;
        }
        Ok(Progress::Waiting("waiting for the operator".to_owned()))
    };
    api::wait(flags.approval.timeout, look).await?;
    let now = kubernetes.clock().await.now();
    let request = RevertRequest {
        time: flags.to.as_ref().map(|moment| moment.at(now)).transpose()?,
        revision: flags.revision.map(|revision| revision.to_string()),
        prefix: flags.prefix.clone().unwrap_or_default(),
        accept_loss: flags.accept_loss,
    };
    let changed = kubernetes.change(cluster, |it| approval::request_revert(it, &request)).await?;
    Ok((request, changed.is_some()))
}

pub(super) async fn recover(kubernetes: &Kubernetes, flags: &Recover) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    let declare = |it: &Cluster| approval::request_recovery(it, &flags.lost);
    let declared = kubernetes.change(&cluster, declare).await?;
    let subject = Subject::Recovery(cluster.status.cluster_id.clone());
    match follow(kubernetes, &cluster, &subject, &flags.approval).await? {
        End::Finished(text) => {
            // The names in `spec.lost` now belong to new members.
            kubernetes.change(&cluster, |it| Ok(subject.withdraw(it))).await?;
            print(&format!(
                "{text}\nWait for all members with: {} --wait",
                cluster.command("status")
            ))
        }
        End::Declined => {
            if declared.is_some() {
                let before = Some(&cluster.spec.lost).filter(|lost| !lost.is_empty());
                kubernetes.change(&cluster, |_| Ok(Some(json!({"lost": before})))).await?;
            }
            bail!("the recovery is not approved")
        }
    }
}

/// Shows each proposal and approves it if the user does, until it is over.
async fn follow(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    subject: &Subject,
    flags: &Approval,
) -> Result<End> {
    let mut is_first = true;
    loop {
        let look = async || {
            Ok(match subject.stage(&kubernetes.again(cluster).await?)? {
                Stage::Waiting(text) => Progress::Waiting(text),
                Stage::Proposed(proposal) => Progress::Done(Ok(proposal)),
                Stage::Finished(text) => Progress::Done(Err(text)),
            })
        };
        let proposal = match api::wait(flags.timeout, look).await? {
            Ok(proposal) => proposal,
            Err(text) => return Ok(End::Finished(text)),
        };
        print(&format!("Proposal {}:\n{}", proposal.id, paragraph("  ", &proposal.text)))?;
        // A second `yes` that was meant for an earlier proposal may still wait in the terminal.
        let word = if std::mem::take(&mut is_first) { "yes" } else { &proposal.id };
        if !is_approved(cluster, subject, (&proposal.id, word), flags).await? {
            return Ok(End::Declined);
        }
        match kubernetes.change(cluster, |it| subject.approve(it, &proposal)).await? {
            Some(_) => note(&format!("{} is approved.", proposal.id)),
            None => note(&format!("{} is not approved: the facts have changed.", proposal.id)),
        }
    }
}

/// Returns whether the user approves the proposal `id`, by the flag or by typing `word`.
async fn is_approved(
    cluster: &Cluster,
    subject: &Subject,
    (id, word): (&str, &str),
    flags: &Approval,
) -> Result<bool> {
    let command = format!("{} --yes={id}", subject.command(cluster));
    if let Some(given) = &flags.yes {
        ensure!(given == id, "the proposal is {id}, not {given}. To approve it, run {command}");
        return Ok(true);
    }
    let answer = confirm(&format!("Approve {id}?"), word).await?;
    answer.with_context(|| format!("there is no terminal to ask. To approve it, run {command}"))
}
