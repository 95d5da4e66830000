//! `usage`: shows which prefixes fill the store.

use std::ffi::OsString;
use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use etcd_api::holdfast::prefix_row::Kind;
use etcd_api::holdfast::usage_client::UsageClient;
use etcd_api::holdfast::{Amount, PrefixRow, PrefixesRequest, PrefixesResponse};
use settings::escaped;
use tonic::{Code, Status};

use crate::client::{Client, rpc};
use crate::failure::note;
use crate::output::fields::Fields;
use crate::output::json::{self, Object, base64};
use crate::output::{Format, Printer};
use crate::past::{Archive, revision};
use crate::quoting::{hex, quoted};
use crate::range::bytes;
use crate::table;

const HEADINGS: [&str; 5] = ["PREFIX", "KEYS", "LIVE", "HISTORY", "WRITES"];

/// Most characters of a prefix in the table. The other formats have all of them.
const PREFIX_CHARS_MAX: usize = 64;

#[derive(Args, Debug)]
pub(super) struct Usage {
    /// Count only the keys with this prefix. You need the permission to read them.
    #[arg(long)]
    prefix: Option<OsString>,
    /// Number of rows, at most 1000. The largest prefixes are split at the next `/` to fill them.
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
    rows: u32,
    /// Count the keys as of this revision in the backups.
    #[arg(long, value_parser = revision, hide_short_help = true)]
    revision: Option<i64>,
}

impl Usage {
    pub(super) async fn run(
        self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let prefix = self.prefix.as_ref().map(bytes).unwrap_or_default();
        let request = PrefixesRequest { prefix, rows: self.rows, one_level: false };
        let code = |error: &anyhow::Error| error.downcast_ref().map(Status::code);
        let counted = match (archive, self.revision) {
            (Some(archive), revision) => {
                let stored = archive.open(revision, None).await?;
                note(&format!("As of {}.", stored.moment()));
                stored.usage(&request)
            }
            (None, Some(_)) => bail!(
                "members report only their current usage: with --revision, also give --backup-url"
            ),
            (None, None) => rpc!(client, Local, UsageClient.prefixes(request)),
        };
        let usage = match counted {
            Err(error) if code(&error) == Some(Code::Unimplemented) => {
                bail!(
                    "only etcd or an older Holdfast answers, which cannot report usage: give an \
                     upgraded member in --endpoints"
                )
            }
            Err(error) if code(&error) == Some(Code::PermissionDenied) => {
                bail!("permission denied: give a --prefix under which the user may read all keys")
            }
            usage => usage?,
        };
        let is_hex = out.is_hex;
        let rows = |chars_max| {
            Vec::from_iter(usage.rows.iter().map(|row| {
                let text = if is_hex { hex(&row.prefix) } else { readable(&row.prefix) };
                cells(label(&shortened(text, chars_max), row.kind()), row.amount)
            }))
        };
        match out.chosen.unwrap_or(Format::Table) {
            Format::Json => writeln!(out, "{}", to_json(&usage))?,
            Format::Simple => table::print_lines(out, &rows(usize::MAX))?,
            Format::Fields => out.fields(|fields| usage.rows.iter().fold(fields, to_fields))?,
            Format::Table => {
                out.table(table::print, &HEADINGS, &rows(PREFIX_CHARS_MAX))?;
                let total = usage.total.unwrap_or_default();
                writeln!(
                    out,
                    "Total: {} keys, {} live, {} of history, {} writes.\n\
                     History and writes count from revision {}. The latest is {}.",
                    total.keys,
                    table::size(total.live_bytes),
                    table::size(total.history_bytes),
                    total.writes,
                    usage.compacted_revision.max(1),
                    usage.revision
                )?;
            }
        }
        Ok(())
    }
}

fn readable(prefix: &[u8]) -> String {
    str::from_utf8(prefix).map_or_else(|_| quoted(prefix), |text| escaped(text).into_owned())
}

/// Leaves out the middle of a text that is too long. Its ends tell it from others.
fn shortened(text: String, chars_max: usize) -> String {
    let chars = Vec::from_iter(text.chars());
    if chars.len() <= chars_max {
        return text;
    }
    let (begin, end) = (&chars[..chars_max / 2], &chars[chars.len() - chars_max / 2..]);
    begin.iter().chain(&['…']).chain(end).collect()
}

fn label(text: &str, kind: Kind) -> String {
    match kind {
        Kind::Prefix => format!("{text}*"),
        Kind::Key => text.to_owned(),
        Kind::Others => format!("{text}* (others)"),
    }
}

fn cells(label: String, amount: Option<Amount>) -> Vec<String> {
    let Amount { keys, live_bytes, history_bytes, writes } = amount.unwrap_or_default();
    let (live, history) = (table::size(live_bytes), table::size(history_bytes));
    vec![label, keys.to_string(), live, history, writes.to_string()]
}

fn to_fields(fields: Fields, row: &PrefixRow) -> Fields {
    let amount = row.amount.unwrap_or_default();
    fields
        .text("Prefix", &row.prefix)
        .value("Kind", row.kind().as_str_name())
        .value("Keys", amount.keys)
        .value("LiveBytes", amount.live_bytes)
        .value("HistoryBytes", amount.history_bytes)
        .value("Writes", amount.writes)
        .end()
}

fn to_json(usage: &PrefixesResponse) -> Object {
    let with_amount = |json: Object, amount: Option<Amount>| {
        let amount = amount.unwrap_or_default();
        json.always("keys", amount.keys)
            .always("liveBytes", amount.live_bytes)
            .always("historyBytes", amount.history_bytes)
            .always("writes", amount.writes)
    };
    let row = |row: &PrefixRow| {
        let json = Object::default()
            .always("prefix", String::from_utf8_lossy(&row.prefix))
            .always("prefixBase64", base64(&row.prefix))
            .always("kind", row.kind().as_str_name().to_lowercase());
        with_amount(json, row.amount)
    };
    Object::default()
        .always("revision", usage.revision)
        .always("compactedRevision", usage.compacted_revision)
        .raw("total", with_amount(Object::default(), usage.total))
        .raw("rows", json::array(usage.rows.iter().map(row)))
}
