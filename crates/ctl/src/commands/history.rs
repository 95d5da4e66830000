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
use undo::{Accident, Kind, Object, Pair, Remedy, Row, Selection};

use crate::client::{Client, rpc};
use crate::failure::{BAD_ARGUMENTS, describe_all, exit, note};
use crate::output::{Format, Printer};
use crate::past::state::{Members, is_refusal, pair};
use crate::past::wording::{counted, key_form, key_json, object_text, revisions_text, set_bytes};
use crate::past::{Archive, Extent, Invocation, Only, Scope, Since, events};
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
    /// Also show the values, if a single key is selected. They may contain secrets.
    #[arg(long)]
    values: bool,
}

/// What is said about a burst of deletions.
struct Advice {
    text: String,
    /// The command that follows the text.
    command: Option<String>,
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

fn burst_json(accident: &Accident, advice: &Advice) -> Value {
    let mut json = key_json(&accident.key, None);
    json["undo"] = advice.command.clone().into();
    if let Remedy::Undo(revisions) = &accident.remedy {
        json["keys"] = accident.keys.into();
        json["revisions"] = revisions.to_string().into();
    }
    json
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
                "--values works only with a single key: for several keys, use `diff --values`",
            ));
        }
        let (history, extent) = self.read(client, invocation.archive, &selection).await?;
        let mut rows = history.rows();
        if let Err(error) = self.name_deleted(client, invocation.archive, &mut rows).await {
            note(&format!(
                "warning: the names of deleted Kubernetes objects cannot be shown: {}",
                describe_all(error)
            ));
        }
        let initial = self.initial(client, invocation.archive, &history, extent.first).await;
        let initial = initial.unwrap_or_else(|error| {
            note(&format!(
                "warning: the suggested undo command could not be verified: {}",
                describe_all(error)
            ));
            Vec::new()
        });
        let accidents = history.deletions().accidents(extent.first, &initial);
        let advice = Vec::from_iter(accidents.iter().map(|it| self.advice(it, invocation)));
        if out.format() == Format::Json {
            let rows = Vec::from_iter(rows.iter().map(|row| self.row_json(row, is_one_key)));
            let bursts =
                accidents.iter().zip(&advice).rev().map(|(it, advice)| burst_json(it, advice));
            let json = json!({
                "changes": rows, "more": history.is_cut(), "firstRevision": extent.first,
                "lastRevision": extent.last, "undo": advice.last().map(|it| &it.command),
                "deletions": Vec::from_iter(bursts),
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
        let Extent { first, last, times, .. } = extent;
        match times.map(|times| times.map(time_text)) {
            None => writeln!(out, "The history begins at revision {first}.")?,
            Some([from, until]) => writeln!(
                out,
                "The backups were read from revision {first} ({from}, see --since) to {last} \
                 ({until}). They lag behind the cluster, whose own history has the latest changes."
            )?,
        }
        if advice.is_empty() && times.is_none() && first > 1 {
            writeln!(out, "{}", earlier_sources(None))?;
        }
        for (accident, Advice { text, command }) in accidents.iter().zip(advice) {
            if let Remedy::Undo(revisions) = &accident.remedy {
                let is_row = |row: &Row| {
                    row.version == 0 && revisions.bounds() == Some((row.revision, row.revision))
                };
                if !rows.iter().any(is_row) {
                    let keys = counted(accident.keys, "key");
                    let key = key_form(out.is_hex)(&accident.key);
                    writeln!(out, "Deleted by {}: {keys}, first {key}", revisions_text(revisions))?;
                }
            }
            writeln!(out, "{text}{}", command.unwrap_or_default())?;
        }
        Ok(())
    }

    fn advice(&self, accident: &Accident, invocation: &Invocation<'_>) -> Advice {
        let of_namespace =
            |at| format!("To bring back the namespace, whose deletion began at {at}: ");
        match &accident.remedy {
            Remedy::Undo(revisions) => Advice {
                text: match revisions.bounds() {
                    Some(_) if accident.preceding > 0 => format!(
                        "To bring back the namespace, and also {} deleted shortly before it, \
                         perhaps on purpose: ",
                        counted(accident.preceding, "key")
                    ),
                    Some((first, _)) if accident.is_of_namespace => of_namespace(first),
                    Some(_) | None => {
                        format!("To bring back what {} deleted: ", revisions_text(revisions))
                    }
                },
                command: Some(invocation.undo(
                    revisions,
                    &self.scope,
                    &[Kind::Deleted],
                    invocation.archive,
                )),
            },
            // The revisions that will delete the rest are not known yet.
            Remedy::Unfinished(at) => Advice {
                text: format!(
                    "To bring back the namespace, and all that is deleted in it from {at} on: "
                ),
                command: Some(invocation.revert(at - 1, &self.scope)),
            },
            Remedy::Earlier => {
                let sources = earlier_sources(invocation.archive);
                Advice { text: format!("The deletion began before that. {sources}"), command: None }
            }
            Remedy::Hidden => {
                let text = "The Namespace is encrypted. Its deletion began with the put of its key \
                            that precedes the deletions: revert to the revision before that.";
                Advice { text: text.to_owned(), command: None }
            }
        }
    }

    /// Reads the keys of the last deletions as they were when the history begins.
    async fn initial(
        &self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        history: &undo::History,
        first: i64,
    ) -> Result<Vec<Pair>> {
        let keys = &history.deletions().keys();
        let mut found = Vec::new();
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
            let extent =
                archive.changes(selection, Since::Flags, &mut |it| history.add(it)).await?;
            return Ok((history, extent));
        }
        let last = Members::now(client, selection).await?.revision;
        let mut empty = undo::History::new(selection.clone(), limit, last);
        empty.keeps_values = self.values;
        let mut history = empty.clone();
        let mut first = 1;
        while let Some(oldest) =
            events::read(client, selection.spans(), first..=last, &mut |it| history.add(it)).await?
        {
            history = empty.clone();
            first = oldest;
        }
        // A compaction keeps the version that was in force, but no watch delivers it.
        if let Some(key) = selection.key()
            && let Some(kept) = get(client, key, first).await?.filter(|it| it.mod_revision < first)
        {
            history.add(events::event_of(&kept));
        }
        Ok((history, Extent { first, last, ..Extent::default() }))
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
        json["revision"] = row.revision.into();
        json["keys"] = row.keys.into();
        json["change"] = change(row).into();
        row.time.into_iter().for_each(|time| json["time"] = time_text(time).into());
        if is_one_key && row.version > 0 {
            json["version"] = row.version.into();
            json["size"] = row.size.into();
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
        Ok(out.table(table::print_plain, &headings, &Vec::from_iter(rows))?)
    }
}
