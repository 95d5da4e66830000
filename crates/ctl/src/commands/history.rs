//! `history`: shows which revisions changed keys.

use std::io::Write;

use anyhow::Result;
use bytes::Bytes;
use clap::Args;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::RangeRequest;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::mvccpb::KeyValue;
use jiff::Timestamp;
use serde_json::{Value, json};
use undo::{Accident, Event, Kind, Object, Pair, Row, Selection, Start};

use crate::client::{Client, rpc};
use crate::failure::{BAD_ARGUMENTS, describe_all, exit, note};
use crate::output::{Format, Printer};
use crate::past::state::{Members, is_refusal, pair};
use crate::past::wording::{key_form, key_json, object_text, set_bytes};
use crate::past::{Archive, Extent, Invocation, Only, Scope, events};
use crate::table;

#[derive(Args, Debug)]
pub(super) struct History {
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    only: Only,
    /// Number of revisions to show; 0 for all.
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: usize,
    /// For one key, also show its values. They may hold secrets.
    #[arg(long)]
    values: bool,
}

fn request(key: &Bytes, revision: i64) -> RangeRequest {
    RangeRequest { key: key.clone(), revision, ..RangeRequest::default() }
}

/// Reads a key at a revision. Returns `None` also if that is compacted.
async fn get(client: &mut Client, key: &Bytes, revision: i64) -> Result<Option<KeyValue>> {
    match rpc!(client, Read, KvClient.range(request(key, revision))) {
        Err(error) if is_refusal(&error, Refusal::Compacted) => Ok(None),
        found => Ok(found?.kvs.pop()),
    }
}

fn time_text(millis: u64) -> String {
    format!("{:.3}", Timestamp::from_millisecond(millis.cast_signed()).unwrap_or_default())
}

fn earlier_sources(archive: Option<&dyn Archive>) -> &'static str {
    match archive.is_some_and(|archive| !archive.has_moment()) {
        true => "Give an earlier --since.",
        false => {
            "For earlier changes, give --backup-url, or --snapshot-file with an older snapshot."
        }
    }
}

fn change(row: &Row) -> &'static str {
    if row.version == 0 { "deleted" } else { "put" }
}

impl History {
    pub(super) async fn run(
        self,
        client: &mut Client,
        invocation: &Invocation<'_>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let selection = self.only.narrow(self.scope.selection()?);
        let is_one_key = selection.key().is_some();
        if self.values && !is_one_key {
            return Err(exit(
                BAD_ARGUMENTS,
                "--values needs one key: for more, use `diff --values`",
            ));
        }
        let (history, extent) = self.read(client, invocation.archive, &selection).await?;
        let mut rows = history.rows();
        if let Err(error) = self.name_deleted(client, invocation.archive, &mut rows).await {
            note(&format!("warning: deleted objects are not named: {}", describe_all(error)));
        }
        let initial = self.initial(client, invocation.archive, &history, extent.first).await;
        let initial = initial.unwrap_or_else(|error| {
            note(&format!("warning: the suggestion is not checked: {}", describe_all(error)));
            Vec::new()
        });
        let accidents = history.deletions().accidents(extent.first, &initial);
        let advice = Vec::from_iter(accidents.into_iter().map(|it| self.advice(it, invocation)));
        if out.format() == Format::Json {
            let rows = Vec::from_iter(rows.iter().map(|row| self.row_json(row, is_one_key)));
            let json = json!({
                "changes": rows, "more": history.is_cut(), "firstRevision": extent.first,
                "lastRevision": extent.last, "undo": advice.last().map(|(_, command)| command),
            });
            return Ok(writeln!(out, "{json}")?);
        }
        match rows.is_empty() {
            true => writeln!(out, "There are no such changes.")?,
            false => self.print_table(&rows, is_one_key, out)?,
        }
        if history.is_cut() {
            writeln!(out, "A higher --limit shows earlier changes.")?;
        }
        let Extent { first, last, times } = extent;
        match times.map(|times| times.map(time_text)) {
            None => writeln!(out, "The history begins at revision {first}.")?,
            Some([from, until]) => writeln!(
                out,
                "The backups were read from revision {first} ({from}, see --since) to {last} \
                 ({until}). They lag behind the cluster."
            )?,
        }
        if advice.is_empty() && times.is_none() && first > 1 {
            writeln!(out, "{}", earlier_sources(None))?;
        }
        for (text, command) in advice {
            writeln!(out, "{text}{}", command.unwrap_or_default())?;
        }
        Ok(())
    }

    /// Returns what to say about a deletion, and the command that undoes it.
    fn advice(&self, accident: Accident, invocation: &Invocation<'_>) -> (String, Option<String>) {
        let at = match accident.start {
            Start::At(at) => at,
            Start::Earlier => {
                let sources = earlier_sources(invocation.archive);
                return (format!("The deletion began before that. {sources}"), None);
            }
            Start::Hidden => {
                let text = "The Namespace is encrypted. Its deletion began with the put of its key \
                            that precedes the deletions: revert to the revision before that.";
                return (text.to_owned(), None);
            }
        };
        let text = match accident.is_of_namespace {
            true => format!("To bring back the namespace, whose deletion began at {at}: "),
            false => format!("To bring back what {at} deleted: "),
        };
        (
            text,
            Some(invocation.revert(
                &self.scope,
                (at - 1, invocation.archive),
                None,
                &[Kind::Deleted],
            )),
        )
    }

    /// Reads the keys of the last deletions as they were when the history begins.
    async fn initial(
        &self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        history: &undo::History,
        first: i64,
    ) -> Result<Vec<Pair>> {
        let (keys, mut found) = (Vec::from_iter(history.deletions().keys()), Vec::new());
        match archive {
            None => {
                for key in keys {
                    found.extend(get(client, key, first).await?);
                }
            }
            // Opening an archive takes long, and only Kubernetes deletes in several steps.
            Some(archive) if keys.iter().any(|key| self.scope.is_of_kubernetes(key)) => {
                let stored = archive.open(Some(first), None).await?;
                for key in keys {
                    found.extend(stored.range(request(key, stored.revision()))?.kvs);
                }
            }
            Some(_) => {}
        }
        Ok(found.into_iter().map(pair).collect())
    }

    async fn read(
        &self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        selection: &Selection,
    ) -> Result<(undo::History, Extent)> {
        let limit = if self.limit == 0 { usize::MAX } else { self.limit };
        if let Some(archive) = archive {
            let mut history = undo::History::new(selection.clone(), limit, i64::MAX);
            history.keeps_values = self.values;
            let extent = archive.changes(&mut history).await?;
            return Ok((history, extent));
        }
        let last = Members::now(client, selection).await?.revision;
        let mut empty = undo::History::new(selection.clone(), limit, last);
        empty.keeps_values = self.values;
        let (mut history, first) = events::read(client, selection.spans(), &empty).await?;
        // A compaction keeps the version that was in force, but no watch delivers it.
        if let Some(key) = selection.key()
            && let Some(kept) = get(client, key, first).await?.filter(|it| it.mod_revision < first)
        {
            let KeyValue { mod_revision: revision, version, ref value, .. } = kept;
            history.add(Event {
                revision,
                key,
                value,
                version,
                is_leased: kept.lease != 0,
                time: None,
            });
        }
        Ok((history, Extent { first, last, times: None }))
    }

    /// Finds the objects that rows have deleted. A deletion itself has no value.
    async fn name_deleted(
        &self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        rows: &mut [Row],
    ) -> Result<()> {
        let mut opened = None;
        for row in rows.iter_mut().rev().filter(|row| row.version == 0) {
            let before = row.revision - 1;
            let found = match archive {
                None => get(client, &row.key, before).await?,
                // Opening an archive takes long, so one state serves all rows.
                Some(archive) if self.scope.is_of_kubernetes(&row.key) => {
                    let stored = match &opened {
                        Some(stored) => stored,
                        None => opened.insert(archive.open(Some(before), None).await?),
                    };
                    stored.range(request(&row.key, stored.revision()))?.kvs.pop()
                }
                Some(_) => None,
            };
            let object = found.and_then(|pair| Object::decode(&pair.value));
            row.object = object.map(|object| Object { is_terminating: false, ..object });
        }
        Ok(())
    }

    fn row_json(&self, row: &Row, is_one_key: bool) -> Value {
        let mut json = key_json(&row.key, row.object.as_ref());
        (json["revision"], json["keys"]) = (row.revision.into(), row.keys.into());
        json["change"] = change(row).into();
        row.time.into_iter().for_each(|time| json["time"] = time_text(time).into());
        if is_one_key && row.version > 0 {
            (json["version"], json["size"]) = (row.version.into(), row.size.into());
            if self.values {
                set_bytes(&mut json, "value", &row.value);
            }
        }
        json
    }

    fn print_table(&self, rows: &[Row], is_one_key: bool, out: &mut Printer<'_>) -> Result<()> {
        let form = key_form(out.is_hex);
        let has_objects = rows.iter().any(|row| row.object.is_some());
        let cells = |row: &Row| {
            let of_put = |text: String| if row.version > 0 { text } else { String::new() };
            let all = [
                (true, "REVISION", row.revision.to_string()),
                (row.time.is_some(), "TIME", row.time.map(time_text).unwrap_or_default()),
                (true, "CHANGE", change(row).to_owned()),
                (is_one_key, "VERSION", of_put(row.version.to_string())),
                (is_one_key, "SIZE", of_put(table::size(row.size as u64))),
                (!is_one_key, "KEYS", format!("{:>4}", row.keys)),
                (!is_one_key, "FIRST KEY", form(&row.key)),
                (has_objects, "OBJECT", row.object.as_ref().map(object_text).unwrap_or_default()),
                (self.values, "VALUE", form(if self.values { &row.value } else { &[] })),
            ];
            all.into_iter().filter(|(is_shown, ..)| *is_shown)
        };
        let headings = Vec::from_iter(cells(&rows[0]).map(|(_, heading, _)| heading));
        let rows = rows.iter().map(|row| cells(row).map(|(.., cell)| cell).collect());
        Ok(table::print_plain(out, &headings, &Vec::from_iter(rows))?)
    }
}
