//! Reads the history of a cluster with watches.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use etcd_api::etcdserverpb::{WatchCreateRequest, WatchResponse};
use etcd_api::holdfast::StateRequest;
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::mvccpb::KeyValue;
use tokio::time::timeout;
use tonic::Status;
use undo::{Event, Span};

use super::archive::Visit;
use crate::client::stream::{Stream, open};
use crate::client::{Client, is_transient, probe, rpc, within};
use crate::failure::note;
use crate::progress::Counter;

/// Silence after which the member is asked whether it has sent everything. etcd ignores that
/// question while a watcher lags, and serves such watchers every 100 ms.
const SILENCE: Duration = Duration::from_millis(250);

const NO_PROGRESS: &str = "Waiting for the member to confirm that it has sent all changes. A \
                           proxy, or etcd before 3.4.31 or 3.5.13, may never confirm that: connect \
                           directly to a member, or use --snapshot-file.";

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
        let response = received?
            .ok_or_else(|| Status::unavailable("the member has closed the watch stream"))?;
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

/// Visits each change of some revisions once. If the first of them is compacted, stops and returns
/// the oldest one.
pub(crate) async fn read(
    client: &mut Client,
    spans: &[Span],
    revisions: RangeInclusive<i64>,
    visit: Visit<'_>,
) -> Result<Option<i64>> {
    if revisions.is_empty() {
        return Ok(None);
    }
    let counter = Counter::new("Reading changes", None);
    let mut interruptions = 0;
    for span in spans {
        let mut visited = 0_u64;
        loop {
            // A repeated watch delivers the same changes in the same order.
            let mut delivered = 0;
            let mut visit_new = |event: Event<'_>| {
                delivered += 1;
                if visited < delivered {
                    visited = delivered;
                    counter.advance(1);
                    visit(event);
                }
            };
            match read_span(client, span, &revisions, &mut visit_new).await {
                Ok(None) => break,
                Err(error) if is_transient(&error) && interruptions < INTERRUPTIONS_MAX => {
                    interruptions += 1;
                    client.move_on();
                }
                ended => return ended.context("the history cannot be read"),
            }
        }
    }
    Ok(None)
}

async fn read_span(
    client: &mut Client,
    span: &Span,
    revisions: &RangeInclusive<i64>,
    visit: Visit<'_>,
) -> Result<Option<i64>> {
    let mut stream = watch(client, span, *revisions.start()).await?;
    loop {
        let response = next(client, &mut stream).await?;
        if response.compact_revision != 0 {
            return Ok(Some(response.compact_revision));
        }
        // Only the header of a response without events says how far the watch is.
        let mut reached = response.header.unwrap_or_default().revision;
        for pair in response.events.iter().filter_map(|event| event.kv.as_ref()) {
            if revisions.contains(&pair.mod_revision) {
                visit(event_of(pair));
            }
            reached = pair.mod_revision - i64::from(response.fragment);
        }
        if *revisions.end() <= reached {
            return Ok(None);
        }
    }
}

pub(crate) fn event_of(pair: &KeyValue) -> Event<'_> {
    Event {
        revision: pair.mod_revision,
        key: &pair.key,
        value: &pair.value,
        version: pair.version,
        is_leased: pair.lease != 0,
        time: None,
    }
}
