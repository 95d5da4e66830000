//! Reads the history of a cluster with watches.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use etcd_api::etcdserverpb::{WatchCreateRequest, WatchResponse};
use etcd_api::holdfast::StateRequest;
use etcd_api::holdfast::admission_client::AdmissionClient;
use tokio::time::timeout;
use tonic::Status;
use undo::{Event, History, Span};

use crate::client::stream::{Stream, open};
use crate::client::{Client, is_transient, probe, rpc, within};
use crate::failure::note;
use crate::progress::Counter;

/// Silence after which the member is asked whether it has sent everything. etcd ignores that
/// question while a watcher lags, and serves such watchers every 100 ms.
const SILENCE: Duration = Duration::from_millis(250);

const NO_PROGRESS: &str = "Waiting for the member to say that it has sent all changes. A proxy, or \
    etcd before 3.4.31 or 3.5.13, may never do so: call a member itself, or use --snapshot-file.";

/// Number of interrupted watches after which the command fails.
const INTERRUPTIONS_MAX: usize = 3;

async fn watch(client: &mut Client, span: &Span, start_revision: i64) -> Result<Stream> {
    let (key, range_end) = (span.start.clone(), span.range_end());
    // A revision can delete millions of keys. etcd takes quadratic time to split it.
    let fragment = rpc!(client, Local, AdmissionClient.state(StateRequest {})).is_ok();
    let in_parts = WatchCreateRequest { fragment, ..Default::default() };
    open(client, &WatchCreateRequest { key, range_end, start_revision, ..in_parts }).await
}

/// Returns the next events, progress or compaction. Waits as long as the member answers.
async fn next(client: &Client, stream: &mut Stream) -> Result<WatchResponse> {
    let (flags, mut heard) = (client.flags(), Instant::now());
    let mut unexplained = Some(heard);
    loop {
        let Ok(received) = timeout(SILENCE, stream.responses.message()).await else {
            stream.ask_for_progress();
            if unexplained.take_if(|since| 20 * SILENCE < since.elapsed()).is_some() {
                note(NO_PROGRESS);
            }
            if !flags.keepalive_time.is_zero() && flags.keepalive_time < heard.elapsed() {
                let (channel, origin) = stream.connection.clone();
                within(flags.keepalive_timeout, probe(channel, origin)).await?;
                heard = Instant::now();
            }
            continue;
        };
        let response = received?.ok_or_else(|| Status::unavailable("the watch has ended"))?;
        if response.canceled && response.compact_revision == 0 {
            let reason = response.cancel_reason.rsplit("desc = ").next().unwrap_or_default();
            bail!(Status::failed_precondition(reason));
        }
        if !response.created || response.canceled {
            return Ok(response);
        }
    }
}

/// Returns the oldest revision that can be read. `key` is any that the user may read.
pub(super) async fn oldest(client: &mut Client, key: &Bytes) -> Result<i64> {
    let mut stream = watch(client, &Span::of_key(key), 1).await?;
    Ok(next(client, &mut stream).await?.compact_revision.max(1))
}

/// Fills an empty history. Returns it, and the revision with which it begins.
pub(crate) async fn read(
    client: &mut Client,
    spans: &[Span],
    empty: &History,
) -> Result<(History, i64)> {
    let (mut first, mut interruptions) = (1, 0);
    loop {
        let mut history = empty.clone();
        match read_from(client, spans, first, &mut history).await {
            Ok(None) => return Ok((history, first)),
            Ok(Some(compacted)) => first = compacted,
            Err(error) if is_transient(&error) && interruptions < INTERRUPTIONS_MAX => {
                interruptions += 1;
                client.move_on();
            }
            Err(error) => return Err(error).context("the history cannot be read"),
        }
    }
}

/// Adds the changes from a revision on. If that is compacted, returns the oldest one instead.
async fn read_from(
    client: &mut Client,
    spans: &[Span],
    first: i64,
    history: &mut History,
) -> Result<Option<i64>> {
    let counter = Counter::new("Reading changes", None);
    for span in spans {
        let mut stream = watch(client, span, first).await?;
        loop {
            let response = next(client, &mut stream).await?;
            if response.compact_revision != 0 {
                return Ok(Some(response.compact_revision));
            }
            // Only the header of a response without events says how far the watch is.
            let mut reached = response.header.unwrap_or_default().revision;
            for pair in response.events.iter().filter_map(|event| event.kv.as_ref()) {
                let (key, value, version) = (&pair.key, &pair.value, pair.version);
                history.add(Event {
                    revision: pair.mod_revision,
                    key,
                    value,
                    version,
                    is_leased: pair.lease != 0,
                    time: None,
                });
                reached = pair.mod_revision - i64::from(response.fragment);
            }
            counter.advance(response.events.len());
            if history.ends_with(reached) {
                break;
            }
        }
    }
    Ok(None)
}
