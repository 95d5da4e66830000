//! `revert` and `recover`: show a proposal, ask, approve it, and wait for the result.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use crate::api::{self, Kubernetes, Progress};
use crate::approval::{self, Obstructed, Stage, Subject};
use crate::cluster::{Cluster, RevertRequest};
use crate::flags::{Approval, Recover, Revert};
use crate::members::Members;
use crate::output::{confirm, note, print};
use crate::text::{WARNING, paragraph};

/// Time within which a running operator shows a change in the status.
const OBSERVATION_LIMIT: Duration = Duration::from_secs(10);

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
        withdraw(kubernetes, &cluster, &subject).await?;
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
        withdraw(kubernetes, &cluster, &subject).await?;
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
        only: flags.only.clone(),
        kubernetes_namespace: flags.kubernetes_namespace.clone(),
    };
    let changed = kubernetes.change(cluster, |it| approval::request_revert(it, &request)).await?;
    Ok((request, changed.is_some()))
}

pub(super) async fn recover(kubernetes: &Kubernetes, flags: &Recover) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let result = tokio::select! {
        result = recover_with(kubernetes, &cluster, flags) => result,
        _ = interrupt.recv() => Err(anyhow!("interrupted")),
        _ = terminate.recv() => Err(anyhow!("terminated")),
    };
    // Members are declared lost before the question, because the proposal depends on that.
    if result.is_err() && !flags.lost.is_empty() {
        let undo =
            kubernetes.change(&cluster, |it| Ok(approval::take_back(it, &cluster.spec.lost)));
        tokio::select! {
            undone = undo => match undone {
                Ok(Some(_)) => note("spec.lost is as it was before."),
                Ok(None) => {}
                Err(error) => note(&format!("Could not restore spec.lost: {error:#}")),
            },
            _ = interrupt.recv() => note("Interrupted while restoring spec.lost: check it."),
        }
    }
    result
}

async fn recover_with(kubernetes: &Kubernetes, cluster: &Cluster, flags: &Recover) -> Result<()> {
    let declares = !flags.lost.is_empty() || !cluster.spec.lost.is_empty();
    let alive = if declares { answering(kubernetes, cluster).await? } else { Vec::new() };
    kubernetes.change(cluster, |it| approval::request_recovery(it, &flags.lost, &alive)).await?;
    approval::ensure_none_is_wrongly_lost(cluster, &alive)?;
    let subject = Subject::Recovery(cluster.status.cluster_id.clone());
    let End::Finished(text) = follow(kubernetes, cluster, &subject, &flags.approval).await? else {
        bail!("the recovery is not approved");
    };
    // The names in `spec.lost` now belong to new members.
    withdraw(kubernetes, cluster, &subject).await?;
    print(&format!("{text}\nWait for all members with: {} --wait", cluster.command("status")))
}

/// Removes a request, and gives the operator a moment to see that. A `status` that follows would
/// otherwise show the state before.
async fn withdraw(kubernetes: &Kubernetes, cluster: &Cluster, subject: &Subject) -> Result<()> {
    kubernetes.change(cluster, |it| Ok(subject.withdraw(it))).await?;
    let began = Instant::now();
    let is_behind = async || kubernetes.again(cluster).await.is_ok_and(|it| !it.is_observed());
    while began.elapsed() < OBSERVATION_LIMIT && is_behind().await {
        sleep(api::POLL_INTERVAL).await;
    }
    Ok(())
}

/// Returns the members that answer at this moment.
async fn answering(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<Vec<String>> {
    note("… asking which members still answer");
    let members = Members::prepare(kubernetes, cluster, None, None).await;
    Ok(members.context("cannot check that the lost members do not answer")?.answering().await)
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
        let mut obstructed_since = None;
        let look = async || {
            let seen = kubernetes.again(cluster).await?;
            let stage = subject.stage(&seen);
            let is_obstructed = stage.as_ref().is_err_and(anyhow::Error::is::<Obstructed>);
            obstructed_since = obstructed_since.or(Some(Instant::now())).filter(|_| is_obstructed);
            // The user may just have removed the obstacle, for example by deleting a node.
            if obstructed_since.is_some_and(|since| since.elapsed() < OBSERVATION_LIMIT) {
                return Ok(Progress::Waiting("waiting for the operator".to_owned()));
            }
            Ok(match stage? {
                Stage::Waiting(text) => Progress::Waiting(text),
                Stage::Proposed(proposal) => Progress::Done(Ok((proposal, seen))),
                Stage::Finished(text) => Progress::Done(Err(text)),
            })
        };
        let (proposal, seen) = match api::wait(flags.timeout, look).await? {
            Ok(proposed) => proposed,
            Err(text) => return Ok(End::Finished(text)),
        };
        if matches!(subject, Subject::Recovery(_)) && !seen.spec.lost.is_empty() {
            approval::ensure_none_is_wrongly_lost(&seen, &answering(kubernetes, &seen).await?)?;
        }
        print(&format!("Proposal {}:\n{}", proposal.id, paragraph("  ", &proposal.text)))?;
        // A second `yes` that was meant for an earlier proposal may still wait in the terminal.
        let word = if std::mem::take(&mut is_first) { "yes" } else { &proposal.id };
        if !is_approved(&seen, subject, (&proposal.id, word), flags).await? {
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
