//! `holdfast follow`: shows how far a cluster is behind the one that it follows, and promotes it.

use std::io::Write;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::Subcommand;
use ctl::{Calling, Channel, Client, Format, Printer, block_on, table};
use etcd_api::holdfast::following_client::FollowingClient;
use etcd_api::holdfast::{
    CancelPromotionRequest, FollowState, FollowStatusRequest, FollowStatusResponse, PromoteRequest,
    PromoteResponse, RestartRequest,
};
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;
use tonic::{Code, Response, Status};

#[derive(Subcommand)]
pub(super) enum Follow {
    /// Show how far each member lags behind the source cluster.
    Status(Calling),
    /// Make this cluster independent of its source, so that it takes writes.
    ///
    /// The command blocks writes to the source, waits until the last revision is copied, and then
    /// promotes this cluster. Clients cannot write during that pause.
    Promote {
        /// Only check whether the promotion would succeed, and estimate the pause in writes.
        #[arg(long)]
        dry_run: bool,
        /// Promote without contacting the source, because it is lost for good. Writes that were not
        /// copied yet are lost. If the source comes back, you have a split brain.
        #[arg(long)]
        source_lost: bool,
        #[command(flatten)]
        calling: Calling,
    },
    /// Cancel an unfinished promotion, and let the source take writes again.
    Cancel(Calling),
    /// Copy the source again from the start, replacing all data in this cluster.
    Restart(Calling),
    /// Print a static pod manifest for a member that follows kubeadm's etcd.
    Manifest(super::kubeadm::Manifest),
}

const HEADINGS: [&str; 7] =
    ["ENDPOINT", "STATE", "REVISION", "SOURCE", "BEHIND", "COMPARED AT", "EXPLANATION"];

/// Time limit for a promotion. The members have limits of their own.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(600);

const PROMOTION_CONTINUES: &str = "the promotion continues if the member has received the request: \
                                   see `holdfast follow status`, or stop it with `holdfast follow \
                                   cancel`";

const STOP_THE_SOURCE: &str = "The move is not finished until you stop the source cluster. Its \
                               clients read stale data, and it takes writes again if its alarm is \
                               disarmed. Keep --follow until the source is stopped: the flag \
                               protects the leases of those clients.";

impl Follow {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<u8> {
        match self {
            Follow::Status(calling) => return status(&Client::new(calling, None)?, out),
            Follow::Promote { dry_run, source_lost, calling } => {
                let request = PromoteRequest { dry_run, source_lost };
                let done = {
                    let sequel = if dry_run { "nothing has changed" } else { PROMOTION_CONTINUES };
                    call(calling, sequel, async |mut service| service.promote(request).await)?
                };
                let json = json!({
                    "dryRun": dry_run, "sourceLost": source_lost, "revision": done.revision,
                    "pauseMilliseconds": done.pause_milliseconds, "warnings": done.warnings,
                });
                out.either(describe(request, &done), json)?;
                done.warnings.iter().for_each(|it| ctl::failure::note(&format!("warning: {it}")));
                if !dry_run && !source_lost {
                    ctl::failure::note(STOP_THE_SOURCE);
                }
            }
            Follow::Manifest(manifest) => manifest.run(out)?,
            Follow::Cancel(calling) => {
                let request = CancelPromotionRequest {};
                let sequel = "the promotion may not be canceled: run this again";
                call(calling, sequel, async |mut service| service.cancel_promotion(request).await)?;
                out.either(
                    "The followed cluster takes writes again.",
                    json!({ "canceled": true }),
                )?;
            }
            Follow::Restart(calling) => {
                let sequel = "the new copy may still begin: see `holdfast follow status`";
                call(calling, sequel, async |mut service| {
                    service.restart(RestartRequest {}).await
                })?;
                out.either("Copying the followed cluster anew.", json!({ "restarted": true }))?;
            }
        }
        Ok(0)
    }
}

/// Calls the first member that can be reached. Each of them can do it, and continues when the
/// caller has gone: `sequel` tells the user what that means.
fn call<T>(
    calling: Calling,
    sequel: &str,
    send: impl AsyncFnOnce(FollowingClient<Channel>) -> Result<Response<T>, Status>,
) -> Result<T> {
    block_on(async {
        let service = connect(&Client::new(calling, None)?).await?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let answer = tokio::select! {
            answer = timeout(PROMOTION_TIMEOUT, send(service)) => answer,
            _ = interrupt.recv() => bail!("interrupted; {sequel}"),
            _ = terminate.recv() => bail!("terminated; {sequel}"),
        };
        match answer {
            Ok(Ok(answer)) => Ok(answer.into_inner()),
            // Errors of the connection have a source.
            Ok(Err(status)) if std::error::Error::source(&status).is_some() => {
                bail!("the connection failed ({}); {sequel}", status.message())
            }
            Ok(Err(status)) => Err(explain(status)),
            Err(_) => bail!("the request timed out; {sequel}"),
        }
    })
}

fn explain(status: Status) -> anyhow::Error {
    if status.code() == Code::Unimplemented {
        return anyhow!(
            "this is etcd, or a Holdfast that cannot follow: give the members of the new cluster \
             in --endpoints, not those of its source"
        );
    }
    status.into()
}

fn describe(request: PromoteRequest, done: &PromoteResponse) -> String {
    let (revision, pause) = (done.revision, done.pause_milliseconds);
    if request.source_lost {
        let state = if request.dry_run { "Ready:" } else { "Promoted" };
        format!(
            "{state} at revision {revision}. The other cluster is not asked or stopped: make sure \
             that it never takes writes again."
        )
    } else if request.dry_run {
        format!(
            "Ready: at revision {revision}, with the same contents. Nobody could write for about \
             {pause} ms."
        )
    } else {
        format!(
            "Promoted at revision {revision}. Clients can write to this cluster. Nobody could \
             write for {pause} ms.\nThe other cluster takes no writes any more: stop its members, \
             and keep their data until you are sure."
        )
    }
}

async fn connect(client: &Client) -> Result<FollowingClient<Channel>> {
    let (channel, origin) = client.connect().await?;
    Ok(FollowingClient::with_origin(channel, origin))
}

/// Prints how far each member is behind. Fails if a member does not answer, or has parted from its
/// source.
fn status(client: &Client, out: &mut Printer<'_>) -> Result<u8> {
    client.prepare()?;
    let members = client.each();
    let answers = block_on(async {
        let mut answers = Vec::new();
        for member in &members {
            answers.push((member.endpoint(), ask(member).await));
        }
        Ok(answers)
    })?;
    let rows: Vec<_> = answers.iter().map(|(of, answer)| row(of, answer)).collect();
    match out.chosen.unwrap_or(Format::Table) {
        Format::Json => {
            let all = answers.iter().map(|(endpoint, answer)| to_json(endpoint, answer));
            writeln!(out, "{}", Value::from_iter(all))?;
        }
        Format::Table => out.table(table::print, &HEADINGS, &rows)?,
        Format::Simple | Format::Fields => table::print_lines(out, &rows)?,
    }
    let is_well = |answer: &Result<FollowStatusResponse>| {
        answer.as_ref().is_ok_and(|status| status.state() != FollowState::Parted)
    };
    Ok(u8::from(!answers.iter().all(|(_, answer)| is_well(answer))))
}

async fn ask(member: &Client) -> Result<FollowStatusResponse> {
    let mut service = connect(member).await?;
    let answered = timeout(member.command_timeout(), service.status(FollowStatusRequest {})).await;
    let answered = answered.context("the request timed out")?;
    Ok(answered.map_err(explain).map_err(ctl::failure::explained)?.into_inner())
}

/// Returns the name of a state as people read it.
fn name(status: &FollowStatusResponse) -> String {
    let is_new = !status.source.is_empty() && status.revision <= 1;
    if status.state() == FollowState::NotFollowing && is_new {
        return "waiting".to_owned();
    }
    status.state().as_str_name().to_lowercase().replace('_', " ")
}

fn row(endpoint: &str, answer: &Result<FollowStatusResponse>) -> Vec<String> {
    let status = match answer {
        Ok(status) => status,
        Err(error) => {
            let mut row = vec![String::new(); HEADINGS.len()];
            endpoint.clone_into(&mut row[0]);
            row[HEADINGS.len() - 1] = table::one_cell(&format!("{error:#}"));
            return row;
        }
    };
    let unless_zero = |number: i64| if number == 0 { String::new() } else { number.to_string() };
    let behind = Duration::from_millis(status.lag_milliseconds);
    // Changes arrive more often than the source is asked for its revision.
    let source = match status.state() == FollowState::Following {
        true => status.source_revision.max(status.revision),
        false => status.source_revision,
    };
    vec![
        endpoint.to_owned(),
        name(status),
        status.revision.to_string(),
        unless_zero(source),
        if behind.is_zero() { String::new() } else { format!("{behind:.1?}") },
        unless_zero(status.compared_revision),
        table::one_cell(&status.explanation),
    ]
}

fn to_json(endpoint: &str, answer: &Result<FollowStatusResponse>) -> Value {
    match answer {
        Ok(status) => json!({
            "endpoint": endpoint,
            "state": name(status),
            "explanation": status.explanation,
            "source": status.source,
            "revision": status.revision,
            "sourceRevision": status.source_revision,
            "lagMilliseconds": status.lag_milliseconds,
            "copiedBytes": status.copied_bytes,
            "comparedRevision": status.compared_revision,
        }),
        Err(error) => json!({ "endpoint": endpoint, "error": format!("{error:#}") }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_is_shown_behind_the_copy_only_if_it_is_not_followed() {
        for (state, shown) in [(FollowState::Following, "9"), (FollowState::Parted, "7")] {
            let (state, revision, source_revision) = (state.into(), 9, 7);
            let status =
                FollowStatusResponse { state, revision, source_revision, ..Default::default() };
            assert_eq!(row("m0", &Ok(status))[2..4], ["9", shown]);
        }
    }
}
