//! `holdfast follow`: shows how far a cluster is behind the one that it follows, and promotes it.

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use etcd_api::holdfast::following_client::FollowingClient;
use etcd_api::holdfast::{
    CancelPromotionRequest, FollowState, FollowStatusRequest, FollowStatusResponse, PromoteRequest,
    RestartRequest,
};
use serde_json::{Value, json};
use settings::flag::switch;
use settings::{Group, escaped};
use tokio::time::timeout;
use transport::channel::{Channel, Endpoint};

use super::options::{CALLING, Options, Output};
use super::{Command, block_on, table};

pub(super) const STATUS: Command = Command {
    name: "follow status",
    arguments: "--endpoints URLS [-w table|json|simple]",
    summary: "Show how far each member is behind the followed cluster.",
    flags: CALLING,
    run: status,
};

pub(super) const PROMOTE: Command = Command {
    name: "follow promote",
    arguments: "--endpoints URLS [--dry-run]",
    summary: "End writes to the followed cluster, wait for its last revision, and make this \
              cluster independent.",
    flags: PROMOTING,
    run: |options, out| act(Action::Promote, options, out),
};

pub(super) const CANCEL: Command = Command {
    name: "follow cancel",
    arguments: "--endpoints URLS",
    summary: "Let the followed cluster take writes again, after a promotion that did not end.",
    flags: CALLING,
    run: |options, out| act(Action::Cancel, options, out),
};

pub(super) const RESTART: Command = Command {
    name: "follow restart",
    arguments: "--endpoints URLS",
    summary: "Copy the followed cluster again, and replace everything here.",
    flags: CALLING,
    run: |options, out| act(Action::Restart, options, out),
};

const PROMOTING: &[Group] = &[
    Group {
        title: "Promotion",
        flags: &[
            switch("dry-run", "Only check whether it would succeed, and estimate the pause."),
            switch(
                "source-lost",
                "Go on with what this cluster has, because the other one is lost for good. It must \
                 not come back.",
            ),
        ],
    },
    CALLING[0],
    CALLING[1],
];

const HEADINGS: [&str; 7] =
    ["ENDPOINT", "STATE", "REVISION", "SOURCE", "BEHIND", "COMPARED AT", "EXPLANATION"];

/// Time limit for a promotion. The members have limits of their own.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(600);

/// What to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Promote,
    Cancel,
    Restart,
}

/// Promotes this cluster, or cancels that, or copies the source again.
fn act(action: Action, options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    super::no_words(options)?;
    let promotion = match action {
        Action::Promote => PromoteRequest {
            dry_run: options.settings().switch("dry-run"),
            source_lost: options.settings().switch("source-lost"),
        },
        Action::Cancel | Action::Restart => PromoteRequest::default(),
    };
    let text = block_on(call_first(options, action, promotion))?;
    writeln!(out, "{text}")?;
    Ok(ExitCode::SUCCESS)
}

/// Calls the first member that can be reached. Each of them can do it.
async fn call_first(
    options: &Options,
    action: Action,
    promotion: PromoteRequest,
) -> Result<String> {
    let mut failure = None;
    for endpoint in &options.endpoints()? {
        match client(options, endpoint).await {
            Ok(client) => return call(client, action, promotion).await,
            Err(error) => failure = Some(error),
        }
    }
    Err(failure.context("--endpoints is empty")?)
}

async fn call(
    mut client: FollowingClient<Channel>,
    action: Action,
    promotion: PromoteRequest,
) -> Result<String> {
    let work = async {
        Ok(match action {
            Action::Promote => {
                let done = client.promote(promotion).await?.into_inner();
                let (revision, pause) = (done.revision, done.pause_milliseconds);
                if promotion.source_lost {
                    let state = if promotion.dry_run { "Ready:" } else { "Promoted" };
                    format!(
                        "{state} at revision {revision}. The other cluster is not asked or \
                         stopped: make sure that it never takes writes again."
                    )
                } else if promotion.dry_run {
                    format!(
                        "Ready: at revision {revision}, with the same contents. Nobody could write \
                         for about {pause} ms."
                    )
                } else {
                    format!(
                        "Promoted at revision {revision}. Clients can write to this cluster. \
                         Nobody could write for {pause} ms.\nThe other cluster takes no writes \
                         any more: stop its members, and keep their data until you are sure."
                    )
                }
            }
            Action::Cancel => {
                client.cancel_promotion(CancelPromotionRequest {}).await?;
                "The followed cluster takes writes again.".to_owned()
            }
            Action::Restart => {
                client.restart(RestartRequest {}).await?;
                "Copying the followed cluster anew.".to_owned()
            }
        })
    };
    let done: Result<String, tonic::Status> =
        timeout(PROMOTION_TIMEOUT, work).await.context("the request timed out")?;
    // The program's name is printed before every error.
    done.map_err(|status| {
        let message = status.message();
        anyhow!("{}", message.strip_prefix("holdfast: ").unwrap_or(message).to_owned())
    })
}

async fn client(options: &Options, endpoint: &Endpoint) -> Result<FollowingClient<Channel>> {
    let (channel, origin) = options.connect(endpoint).await?;
    Ok(FollowingClient::with_origin(channel, origin))
}

/// Prints how far each member is behind. Fails if a member does not answer, or has parted from its
/// source.
fn status(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    super::no_words(options)?;
    let endpoints = options.endpoints()?;
    let answers = block_on(async {
        let mut answers = Vec::new();
        for endpoint in &endpoints {
            answers.push((endpoint.text.as_str(), ask(options, endpoint).await));
        }
        Ok(answers)
    })?;
    match options.output(Output::Table) {
        Output::Json => {
            let all = answers.iter().map(|(endpoint, answer)| to_json(endpoint, answer));
            writeln!(out, "{}", Value::from_iter(all))?;
        }
        Output::Table => {
            let rows: Vec<_> = answers.iter().map(|(of, answer)| row(of, answer)).collect();
            table::print(out, &HEADINGS, &rows)?;
        }
        Output::Simple => {
            for (endpoint, answer) in &answers {
                writeln!(out, "{}", escaped(&row(endpoint, answer).join(", ")))?;
            }
        }
    }
    let is_well = |answer: &Result<FollowStatusResponse>| {
        answer.as_ref().is_ok_and(|status| status.state() != FollowState::Parted)
    };
    let all_well = answers.iter().all(|(_, answer)| is_well(answer));
    Ok(if all_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn ask(options: &Options, endpoint: &Endpoint) -> Result<FollowStatusResponse> {
    let mut client = client(options, endpoint).await?;
    let answered = timeout(options.timeouts().1, client.status(FollowStatusRequest {})).await;
    let answered = answered.context("the request timed out")?;
    Ok(answered.map_err(|status| anyhow!("{}", status.message()))?.into_inner())
}

/// Returns the name of a state as people read it.
fn name(state: FollowState) -> String {
    state.as_str_name().to_lowercase().replace('_', " ")
}

fn row(endpoint: &str, answer: &Result<FollowStatusResponse>) -> Vec<String> {
    let status = match answer {
        Ok(status) => status,
        Err(error) => {
            let mut row = vec![String::new(); HEADINGS.len()];
            endpoint.clone_into(&mut row[0]);
            row[HEADINGS.len() - 1] = format!("{error:#}");
            return row;
        }
    };
    let unless_zero = |number: i64| if number == 0 { String::new() } else { number.to_string() };
    let behind = Duration::from_millis(status.lag_milliseconds);
    vec![
        endpoint.to_owned(),
        name(status.state()),
        status.revision.to_string(),
        unless_zero(status.source_revision),
        if behind.is_zero() { String::new() } else { format!("{behind:.1?}") },
        unless_zero(status.compared_revision),
        status.explanation.clone(),
    ]
}

fn to_json(endpoint: &str, answer: &Result<FollowStatusResponse>) -> Value {
    match answer {
        Ok(status) => json!({
            "endpoint": endpoint,
            "state": name(status.state()),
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
