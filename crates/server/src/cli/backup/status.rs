//! `holdfast backup status`: shows what can be restored.

use std::io::Write;

use anyhow::Result;
use backup::reader::{ReadError, Reader};
use backup_core::choice::Summary;
use backup_core::clock::text;
use backup_core::history::{History, Range};
use backup_core::listing::Depth;
use backup_core::pins::{Named, Pin};
use ctl::{Format, Printer, block_on, table};
use serde_json::{Value, json};
use settings::RepositoryConfig;

use super::{Access, warn};

/// Headings of the table, which has one row for each range.
const HEADINGS: [&str; 9] = [
    "CLUSTER",
    "FROM",
    "UNTIL",
    "LAST REVISION",
    "SNAPSHOTS",
    "TOTAL SIZE",
    "HISTORY",
    "KEYS",
    "RESTORED FROM",
];

const KEPT_HEADINGS: [&str; 6] =
    ["KEPT SNAPSHOT", "HISTORY", "TAKEN", "REVISION", "SIZE", "KEPT UNTIL"];

pub(super) fn run(config: &RepositoryConfig, access: &Access, out: &mut Printer<'_>) -> Result<()> {
    let (reader, pins) = block_on(async {
        let mut reader = access.open(config, Depth::All).await?;
        if reader.listing.histories.is_empty() {
            match reader.empty().await {
                empty @ ReadError::Empty { .. } => warn(&empty.to_string()),
                error @ ReadError::Failed(_) => return Err(error.into()),
            }
        }
        reader.exclude_unreadable()?;
        let pins = reader.pins().await?;
        Ok((reader, pins))
    })?;
    reader.clock_warning.iter().for_each(|warning| warn(warning));
    let histories = &reader.listing.histories;
    let kept: Vec<Vec<String>> = histories
        .iter()
        .flat_map(|history| kept(history, &pins).map(|one| kept_cells(history, one)))
        .collect();
    let rows: Vec<Vec<String>> = histories.iter().flat_map(rows).collect();
    match out.chosen.unwrap_or(Format::Table) {
        Format::Json => {
            let objects: Vec<_> =
                histories.iter().map(|history| to_json(&reader, history, &pins)).collect();
            writeln!(out, "{}", json!(objects))?;
            return Ok(());
        }
        // The warning says it all. Scripts still get the headings.
        Format::Table if histories.is_empty() && out.is_terminal() => {}
        Format::Table => {
            out.table(table::print, &HEADINGS, &rows)?;
            if !kept.is_empty() {
                out.table(table::print, &KEPT_HEADINGS, &kept)?;
            }
        }
        Format::Simple | Format::Fields => table::print_lines(out, &rows)?,
    }
    for history in histories {
        for problem in problems(&reader, history, &pins) {
            warn(&format!("lineage {}: {problem}", history.id));
        }
    }
    Ok(())
}

/// Returns the kept snapshots of a history whose files are there.
fn kept<'a>(history: &'a History, pins: &'a [Named]) -> impl Iterator<Item = (&'a str, &'a Pin)> {
    let whole = pins.iter().filter_map(|named| Some((named.name.as_str(), named.pin.as_ref()?)));
    whole.filter(|(_, pin)| history.can_restore(&pin.snapshot))
}

/// Describes gaps, missing files and lost snapshots.
fn problems(reader: &Reader, history: &History, pins: &[Named]) -> Vec<String> {
    let gap = |pair: &[Range]| {
        format!("there is a gap from {} to {}", text(pair[0].until), text(pair[1].from))
    };
    let ranges = history.ranges();
    // The retention keeps many of these, and one line is enough for all.
    let single = ranges.windows(2).take_while(|pair| pair[0].from == pair[0].until).count();
    let mut problems: Vec<String> = ranges[single..].windows(2).map(gap).collect();
    if single > 0 {
        let from = text(ranges[single].from);
        problems.insert(0, format!("there are gaps before {from}: only full backups are left"));
    }
    problems.extend(history.shortfall().map(|shortfall| shortfall.to_string()));
    problems.extend(reader.broken(pins, history.id));
    problems
}

fn rows(history: &History) -> Vec<Vec<String>> {
    let Summary { id, cluster_id, keys, .. } = Summary::of(history);
    let (snapshots, bytes) = totals(history);
    let known = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let ranges = history.ranges();
    let row = |range: Option<&Range>| {
        let is_last = range == ranges.last() && history.shortfall().is_none();
        vec![
            format!("{cluster_id:x}"),
            known(range.map(|range| text(range.from).to_string())),
            known(range.map(|range| text(range.until).to_string())),
            known(range.map(|range| range.last.to_string())),
            snapshots.to_string(),
            table::size(bytes),
            id.to_string(),
            known(keys.filter(|_| is_last).map(|keys| keys.to_string())),
            known(history.parent.map(|parent| parent.to_string())),
        ]
    };
    if ranges.is_empty() { vec![row(None)] } else { ranges.iter().map(Some).map(row).collect() }
}

fn kept_cells(history: &History, (name, pin): (&str, &Pin)) -> Vec<String> {
    vec![
        name.to_owned(),
        history.id.to_string(),
        text(pin.taken).to_string(),
        pin.revision.to_string(),
        table::size(pin.bytes),
        text(pin.until).to_string(),
    ]
}

/// Returns the number of snapshots, and the size of all files in bytes.
fn totals(history: &History) -> (usize, u64) {
    let files = history.files();
    (
        files.iter().filter(|file| file.is_snapshot()).count(),
        files.iter().map(|file| file.bytes).sum(),
    )
}

fn to_json(reader: &Reader, history: &History, pins: &[Named]) -> Value {
    let (ranges, (snapshots, bytes)) = (history.ranges(), totals(history));
    let time = |time| text(time).to_string();
    let range = |range: &Range| {
        json!({
            "from": time(range.from), "until": time(range.until),
            "firstRevision": range.first.0, "lastRevision": range.last.0,
        })
    };
    let pin = |(name, pin): (&str, &Pin)| {
        json!({
            "name": name, "taken": time(pin.taken), "revision": pin.revision, "size": pin.bytes,
            "keptUntil": time(pin.until),
        })
    };
    json!({
        "cluster": format!("{:x}", history.cluster_id),
        "history": history.id.to_string(),
        "restoredFrom": history.parent.map(|parent| parent.to_string()),
        // These two are the last range, so that every moment between them can be restored.
        "from": ranges.last().map(|range| time(range.from)),
        "until": ranges.last().map(|range| time(range.until)),
        "lastRevision": history.latest().map(|latest| latest.revision.0),
        "keys": Summary::of(history).keys.filter(|_| history.shortfall().is_none()),
        "snapshots": snapshots,
        "totalSize": bytes,
        "ranges": ranges.iter().map(range).collect::<Vec<_>>(),
        "kept": kept(history, pins).map(pin).collect::<Vec<_>>(),
        "problems": problems(reader, history, pins),
    })
}
