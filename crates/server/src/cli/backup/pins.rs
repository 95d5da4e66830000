//! `holdfast backup create` and `release`: snapshots that are kept for long.

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow};
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{CreateBackupRequest, ReleaseBackupRequest};
use settings::flag::{Kind, flag};
use settings::{Environment, Group};
use tokio::time::timeout;
use tonic::{Code, Status};
use transport::channel::{Channel, Endpoint};

use super::super::options::{CALLING, Options};
use super::super::{block_on, only_word, table};

const CREATE_USAGE: &str = "backup create NAME --keep 365d --endpoints URLS\n    Store a snapshot \
                            beside the other backups, and keep it.";
const RELEASE_USAGE: &str = "backup release NAME --endpoints URLS\n    Keep a snapshot no longer \
                             than the retention says.";

const CREATING: &[Group] = &[
    Group {
        title: "Snapshot",
        flags: &[flag("keep", Kind::Text, "30d", "How long it is kept, such as 12h or 365d.")],
    },
    CALLING[0],
    CALLING[1],
];

/// Time limit for storing a snapshot. The members have limits of their own.
const CREATE_MAX: Duration = Duration::from_secs(3600);

/// Stores a snapshot and keeps it.
pub(super) fn create(
    arguments: &[OsString],
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<ExitCode> {
    let Some(options) = Options::read(CREATE_USAGE, CREATING, arguments, environment, out)? else {
        return Ok(ExitCode::SUCCESS);
    };
    let text = options.settings().text("keep");
    let keep = humantime::parse_duration(&text)
        .with_context(|| format!("--keep {text} is no duration: write it like 12h or 365d"))?;
    let request = CreateBackupRequest { name: name(&options)?, keep_seconds: keep.as_secs() };
    let stored = block_on(call_leader(&options, async |mut client| {
        Ok(client.create(request.clone()).await?.into_inner())
    }))?;
    let taken = UNIX_EPOCH + Duration::from_millis(stored.taken_milliseconds);
    writeln!(
        out,
        "Stored revision {} as of {} ({}), kept for {}",
        stored.revision,
        humantime::format_rfc3339_millis(taken),
        table::size(stored.size_bytes),
        humantime::format_duration(keep)
    )?;
    Ok(ExitCode::SUCCESS)
}

/// Keeps a snapshot no longer.
pub(super) fn release(
    arguments: &[OsString],
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<ExitCode> {
    let Some(options) = Options::read(RELEASE_USAGE, CALLING, arguments, environment, out)? else {
        return Ok(ExitCode::SUCCESS);
    };
    let request = ReleaseBackupRequest { name: name(&options)? };
    block_on(call_leader(&options, async |mut client| {
        Ok(client.release(request.clone()).await?.into_inner())
    }))?;
    writeln!(out, "Released {}", request.name)?;
    Ok(ExitCode::SUCCESS)
}

fn name(options: &Options) -> Result<String> {
    let name = only_word(options, "the name of the backup")?;
    Ok(name.to_str().context("the name of the backup is not valid text")?.to_owned())
}

/// Calls one member after the other, until one leads.
async fn call_leader<T>(
    options: &Options,
    call: impl AsyncFn(BackupsClient<Channel>) -> Result<T, Status>,
) -> Result<T> {
    let mut failure = None;
    for endpoint in &options.endpoints()? {
        let client = match client(options, endpoint).await {
            Ok(client) => client,
            Err(error) => {
                failure = Some(error);
                continue;
            }
        };
        match timeout(CREATE_MAX, call(client)).await.context("the request timed out")? {
            Ok(answer) => return Ok(answer),
            Err(status) => {
                let message = status.message();
                let message = message.strip_prefix("holdfast: ").unwrap_or(message);
                failure = Some(anyhow!("{message}"));
                // Followers refuse with this code.
                if status.code() != Code::FailedPrecondition {
                    break;
                }
            }
        }
    }
    Err(failure.context("--endpoints is empty")?)
}

async fn client(options: &Options, endpoint: &Endpoint) -> Result<BackupsClient<Channel>> {
    let (channel, origin) = options.connect(endpoint).await?;
    Ok(BackupsClient::with_origin(channel, origin))
}
