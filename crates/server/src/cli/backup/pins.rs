//! `holdfast backup create` and `release`: snapshots that are kept for long.

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use backup_core::clock::{Millis, SECOND, since_1970};
use clap::Args;
use ctl::{Calling, Channel, Client, Printer, block_on, table};
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{CreateBackupRequest, ReleaseBackupRequest};
use serde_json::json;
use tokio::time::timeout;
use tonic::{Code, Status};

#[derive(Args)]
pub(crate) struct Create {
    /// Name of the backup.
    name: String,
    /// How long to keep the backup, such as 12h or 365d.
    #[arg(long, value_name = "DURATION", default_value = "30d")]
    keep: String,
    /// Store no new backup: only apply --keep to the existing backup with this name.
    #[arg(long)]
    existing: bool,
    #[command(flatten)]
    calling: Calling,
}

#[derive(Args)]
pub(crate) struct Release {
    /// Name of the backup.
    name: String,
    #[command(flatten)]
    calling: Calling,
}

/// Time limit for storing a snapshot. The members have limits of their own.
const CREATE_MAX: Duration = Duration::from_secs(3600);

/// Time limit for releasing one, for which the leader may list the repository.
const RELEASE_MAX: Duration = Duration::from_secs(60);

/// By how much the clocks of this machine and of the leader may differ.
const CLOCKS_DIFFER: Millis = 10 * SECOND;

/// Stores a snapshot and keeps it.
pub(super) fn create(flags: Create, out: &mut Printer<'_>) -> Result<()> {
    let Create { name, keep: text, existing: must_exist, calling } = flags;
    let keep = ctl::moment::duration(&text)
        .with_context(|| format!("--keep {text} is not a duration: write it like 12h or 365d"))?;
    let (keep_seconds, must_be_new) = (keep.as_secs(), !must_exist);
    let request = CreateBackupRequest { name, keep_seconds, must_be_new, must_exist };
    let began = since_1970(SystemTime::now());
    let stored = block_on(call_leader(calling, CREATE_MAX, async |mut client| {
        Ok(client.create(request.clone()).await?.into_inner())
    }))?;
    // A leader of 0.1.0 answers with the snapshot of that name, if there is one.
    let is_earlier = stored.taken_milliseconds + CLOCKS_DIFFER < began;
    ensure!(
        stored.until_milliseconds != 0 || !(must_exist || is_earlier),
        "the leader runs 0.1.0, which can neither replace a named backup nor change how long it \
         is kept: choose another name, or upgrade the cluster"
    );
    let (verb, taken) = (if must_exist { "Keeping" } else { "Stored" }, stored.taken_milliseconds);
    let (revision, size) = (stored.revision, table::size(stored.size_bytes));
    let taken = backup_core::clock::text(taken);
    let json = json!({
        "name": request.name, "revision": revision, "taken": taken.to_string(),
        "size": stored.size_bytes, "keep": text,
    });
    let text = format!("{verb} revision {revision} as of {taken} ({size}), kept for {text}");
    Ok(out.either(text, json)?)
}

/// Keeps a snapshot no longer.
pub(super) fn release(Release { name, calling }: Release, out: &mut Printer<'_>) -> Result<()> {
    let request = ReleaseBackupRequest { name };
    let released = block_on(call_leader(calling, RELEASE_MAX, async |mut client| {
        Ok(client.release(request.clone()).await?.into_inner())
    }))?;
    let text = match released.was_missing {
        true => format!("No snapshot is kept as {}", request.name),
        false => format!("Released {}", request.name),
    };
    Ok(out.either(text, json!({ "name": request.name, "released": !released.was_missing }))?)
}

/// Calls the leader. If it is not found, or has just changed, tries each endpoint.
async fn call_leader<T>(
    calling: Calling,
    limit: Duration,
    call: impl AsyncFn(BackupsClient<Channel>) -> Result<T, Status>,
) -> Result<T> {
    let mut failure = None;
    let mut members = Client::new(calling, None)?;
    members.prepare()?;
    let leader = ctl::leader(&mut members).await.map(|(_, leader)| leader);
    for member in leader.into_iter().chain(members.each()) {
        let client = match member.connect().await {
            Ok((channel, origin)) => BackupsClient::with_origin(channel, origin),
            Err(error) => {
                failure = Some(error);
                continue;
            }
        };
        match timeout(limit, call(client)).await.context("the request timed out")? {
            Ok(answer) => return Ok(answer),
            Err(status) => {
                // Followers refuse with this code.
                let is_final = status.code() != Code::FailedPrecondition;
                failure = Some(status.into());
                if is_final {
                    break;
                }
            }
        }
    }
    Err(failure.context("--endpoints is empty")?)
}
