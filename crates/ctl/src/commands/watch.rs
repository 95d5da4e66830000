//! `watch`: prints changes, and continues on another member where the last one stopped.

use std::cell::RefCell;
use std::ffi::OsString;
use std::io::Write;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser};
use etcd_api::Refusal;
use etcd_api::etcdserverpb::{WatchCreateRequest, WatchResponse};
use etcd_api::mvccpb::Event;
use futures_util::stream::{FuturesUnordered, StreamExt};
use settings::Environment;
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;
use tonic::Status;

use crate::arguments::parse_line;
use crate::client::retry::is_about_token;
use crate::client::stream::{Stream, open};
use crate::client::{Client, PAUSE, is_transient, probe, within};
use crate::failure::{BAD_ARGUMENTS, INTERRUPTED, INVALID_INPUT, describe_all, exit, note};
use crate::output::json::{self, Object};
use crate::output::{Format, Printer};
use crate::password::read_line;
use crate::quoting::quoted;
use crate::range::Range;

/// The ID in the answer to a request for progress.
const ALL_WATCHES: i64 = -1;

#[derive(Args, Debug)]
pub(super) struct Watch {
    /// The key, or the first one of a range. Default: ETCDCTL_WATCH_KEY.
    key: Option<OsString>,
    /// The end of the range (exclusive). Default: ETCDCTL_WATCH_RANGE_END.
    range_end: Option<OsString>,
    /// All keys that begin with KEY.
    #[arg(long)]
    prefix: bool,
    /// Begin with the changes of this revision.
    #[arg(long, value_name = "REVISION")]
    rev: Option<i64>,
    /// Also print each key as it was before.
    #[arg(long)]
    prev_kv: bool,
    /// Also print the current revision periodically while nothing changes.
    #[arg(long)]
    progress_notify: bool,
    /// Read lines with `watch …` or `progress` from the standard input.
    #[arg(long, short, conflicts_with_all = ["key", "prefix", "rev", "prev_kv"])]
    interactive: bool,
    /// A command to run for each change. It gets ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
    /// ETCD_WATCH_KEY and ETCD_WATCH_VALUE.
    #[arg(last = true)]
    command: Vec<OsString>,
}

/// A line in the interactive mode.
#[derive(Parser)]
enum Typed {
    Watch(Watch),
    Progress,
}

/// What the watches of one command share.
struct Shared<'s, 'o> {
    out: RefCell<&'s mut Printer<'o>>,
    /// Wakes the watches when the user asks for their progress.
    progress: Notify,
}

impl Watch {
    pub(super) async fn run(
        self,
        client: &mut Client,
        environment: &Environment,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let shared = Shared { out: RefCell::new(out), progress: Notify::new() };
        if !self.interactive {
            return self.follow(client.clone(), environment, &shared).await;
        }
        client.prepare()?;
        let (sender, mut lines) = mpsc::channel(1);
        std::thread::spawn(move || {
            while let Ok(Some(line)) = read_line()
                && sender.blocking_send(line).is_ok()
            {}
        });
        let mut watches = FuturesUnordered::new();
        while !shared.out.borrow().is_closed() {
            let done = tokio::select! {
                Some(done) = watches.next() => done,
                line = lines.recv() => {
                    let line = line.ok_or_else(|| exit(INVALID_INPUT, "the input has ended"))?;
                    parse_line(&line).map(|typed| match typed {
                        Typed::Progress => shared.progress.notify_waiters(),
                        Typed::Watch(mut watch) => {
                            watch.progress_notify |= self.progress_notify;
                            if watch.command.is_empty() {
                                watch.command.clone_from(&self.command);
                            }
                            watches.push(watch.follow(client.clone(), environment, &shared));
                        }
                    })
                }
            };
            done.unwrap_or_else(|error| note(&describe_all(error)));
        }
        Ok(())
    }

    fn request(&self, environment: &Environment) -> Result<WatchCreateRequest> {
        let variable =
            |name: &str| environment.get(name).filter(|value| !value.is_empty()).cloned();
        let refuse = |text| Err(exit(BAD_ARGUMENTS, text));
        let ends = (variable("ETCDCTL_WATCH_KEY"), variable("ETCDCTL_WATCH_RANGE_END"));
        let (key, range_end) = match (self.key.clone(), ends) {
            (Some(key), (None, None)) => (key, self.range_end.clone()),
            (None, (Some(key), range_end)) => (key, range_end),
            (Some(_), _) => return refuse("ETCDCTL_WATCH_… is set: unset it, or give no key"),
            (None, (None, _)) => return refuse("the key is missing: name what to watch"),
        };
        if self.prefix && range_end.is_some() {
            return refuse("--prefix and the end of a range exclude each other: give one");
        }
        let (key, range_end) =
            Range { key, range_end, prefix: self.prefix, from_key: false }.ends();
        Ok(WatchCreateRequest {
            key,
            range_end,
            start_revision: self.rev.unwrap_or(0),
            prev_kv: self.prev_kv,
            progress_notify: self.progress_notify,
            ..WatchCreateRequest::default()
        })
    }

    /// Prints changes until the watch is canceled or nobody reads them.
    async fn follow(
        self,
        mut client: Client,
        environment: &Environment,
        shared: &Shared<'_, '_>,
    ) -> Result<()> {
        let mut request = self.request(environment)?;
        let mut stream = open(&mut client, &request).await?;
        loop {
            let Some(status) = self.read(&client, &mut stream, &mut request, shared).await? else {
                return Ok(());
            };
            let (endpoint, why) = (client.endpoint(), status.message());
            note(&format!("warning: the watch at {endpoint} was interrupted, reconnecting: {why}"));
            client.move_on();
            stream = loop {
                sleep(PAUSE).await;
                match open(&mut client, &request).await {
                    Err(error) if is_transient(&error) => {}
                    opened => break opened?,
                }
            };
        }
    }

    /// Prints what one member sends, and advances `request` past it. Returns why another member
    /// must continue, or `None` if nobody reads the output.
    async fn read(
        &self,
        client: &Client,
        stream: &mut Stream,
        request: &mut WatchCreateRequest,
        shared: &Shared<'_, '_>,
    ) -> Result<Option<Status>> {
        let (silence, limit) = (client.flags().keepalive_time, client.flags().keepalive_timeout);
        let (mut is_progress_wanted, mut is_accepted) = (false, false);
        while !shared.out.borrow().is_closed() {
            let received = tokio::select! {
                received = stream.responses.message() => received,
                () = shared.progress.notified() => {
                    is_progress_wanted = true;
                    stream.ask_for_progress();
                    continue;
                }
                () = sleep(silence), if !silence.is_zero() => {
                    // A quiet watch must not fall behind a compaction.
                    stream.ask_for_progress();
                    let (channel, origin) = stream.connection.clone();
                    match within(limit, probe(channel, origin)).await {
                        Ok(()) => continue,
                        Err(status) => Err(status),
                    }
                }
            };
            // Only a token that was good once is worth a new login.
            let has_expired =
                |text: &str| is_accepted && is_about_token(text) && client.can_log_in();
            let response = match received {
                Ok(Some(response)) => response,
                Ok(None) => {
                    return Ok(Some(Status::unavailable("the member has closed the stream")));
                }
                Err(status) if has_expired(status.message()) => return Ok(Some(status)),
                Err(status) if is_transient(&status.clone().into()) => return Ok(Some(status)),
                Err(status) => return Err(canceled(status.message())),
            };
            if response.canceled && has_expired(&response.cancel_reason) {
                return Ok(Some(Refusal::InvalidAuthToken.into()));
            }
            let out = &mut **shared.out.borrow_mut();
            if response.canceled || response.compact_revision != 0 {
                print(&response, out)?;
                return Err(cancellation(&response));
            }
            request.start_revision = resume_at(request.start_revision, &response);
            is_accepted = true;
            let is_answer = response.watch_id == ALL_WATCHES;
            if !response.created && (!is_answer || std::mem::take(&mut is_progress_wanted)) {
                print(&response, out)?;
                response.events.iter().try_for_each(|event| self.execute(&response, event))?;
            }
        }
        Ok(None)
    }

    /// Runs the user's command for a change.
    fn execute(&self, response: &WatchResponse, event: &Event) -> Result<()> {
        let Some((program, arguments)) = self.command.split_first() else { return Ok(()) };
        let pair = event.kv.clone().unwrap_or_default();
        let status = Command::new(program)
            .args(arguments)
            .env("ETCD_WATCH_REVISION", response.header.unwrap_or_default().revision.to_string())
            .env("ETCD_WATCH_EVENT_TYPE", quoted(event.r#type().as_str_name()))
            .env("ETCD_WATCH_KEY", quoted(pair.key))
            .env("ETCD_WATCH_VALUE", quoted(pair.value))
            .stdin(std::process::Stdio::null())
            .status()
            .with_context(|| format!("cannot run {}", program.display()))?;
        ensure!(status.success(), "{} has failed ({status})", program.display());
        Ok(())
    }
}

/// Returns the first revision that a watch from `start` has not delivered after this response. A
/// response holds whole revisions, because the watch does not allow fragments.
fn resume_at(start: i64, response: &WatchResponse) -> i64 {
    let after_header = response.header.unwrap_or_default().revision.saturating_add(1);
    match response.events.last().and_then(|event| event.kv.as_ref()) {
        // The header may be ahead of a watch that is catching up.
        Some(last) => last.mod_revision.saturating_add(1),
        None if response.created && start != 0 => start,
        None => after_header.max(start),
    }
}

fn cancellation(response: &WatchResponse) -> anyhow::Error {
    match response.compact_revision {
        0 => canceled(&response.cancel_reason),
        oldest => canceled(&format!(
            "{}; read the keys again, or watch from --rev {oldest}",
            Refusal::Compacted.text()
        )),
    }
}

fn canceled(reason: &str) -> anyhow::Error {
    exit(INTERRUPTED, format!("the member has canceled the watch: {reason}"))
}

fn print(response: &WatchResponse, out: &mut Printer<'_>) -> Result<()> {
    let WatchResponse { header, events, canceled, .. } = response;
    if events.is_empty() && !canceled && out.format() != Format::Json {
        writeln!(out, "progress notify: {}", header.unwrap_or_default().revision)?;
    }
    let event_json = |event: &Event| {
        Object::default()
            .value("type", event.r#type)
            .object("kv", event.kv.as_ref().map(Object::of_pair))
            .object("prev_kv", event.prev_kv.as_ref().map(Object::of_pair))
    };
    out.answer(
        |out| {
            events.iter().try_for_each(|event| {
                out.line(event.r#type().as_str_name())?;
                out.pairs(event.prev_kv.iter().chain(&event.kv))
            })
        },
        || {
            Object::default()
                .raw("Header", Object::of_header(*header))
                .raw("Events", json::list(events.iter().map(event_json)))
                .always("CompactRevision", response.compact_revision)
                .always("Canceled", *canceled)
                .always("Created", false)
                .always("CancelReason", &*response.cancel_reason)
        },
        |fields| {
            events.iter().fold(fields.header(*header), |fields, event| {
                let fields = fields.value("Type", event.r#type().as_str_name());
                fields.pairs("Prev", &event.prev_kv).pairs("", &event.kv)
            })
        },
    )?;
    Ok(out.flush()?)
}

#[cfg(test)]
mod tests {
    use etcd_api::etcdserverpb::ResponseHeader;
    use etcd_api::mvccpb::KeyValue;

    use super::*;

    #[test]
    fn watch_resumes_after_what_it_has_delivered() {
        let header = Some(ResponseHeader { revision: 10, ..ResponseHeader::default() });
        let progress = WatchResponse { header, ..WatchResponse::default() };
        let created = WatchResponse { created: true, ..progress.clone() };
        let kv = Some(KeyValue { mod_revision: 7, ..KeyValue::default() });
        let events = vec![Event { kv, ..Event::default() }];
        assert_eq!(resume_at(0, &created), 11);
        assert_eq!(resume_at(5, &created), 5);
        assert_eq!(resume_at(5, &WatchResponse { events, ..progress.clone() }), 8);
        assert_eq!(resume_at(5, &progress), 11);
        assert_eq!(resume_at(20, &progress), 20, "this member is behind the last one");
    }
}
